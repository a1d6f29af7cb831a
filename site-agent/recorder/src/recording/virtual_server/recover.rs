//! Recovers unfinished segments of earlier runs.

use std::collections::{BTreeMap, BTreeSet};

use archive::{Archive, ArchiveChange, ArchiveError, RecoveredFile};
use service::failpoint;
use wire::recovery::{RecoveryPlan, RecoveryStep};
use wire::{LedgerId, OriginId, OriginKind, SegmentNumber, SiteId, StreamId, UnixMicros};

/// Recovers what earlier runs of a site have left, without recording anything. Returns the number of recovered files.
pub fn recover(archive: &Archive, site: &SiteId) -> Result<u64, ArchiveError> {
    recover_standby_runs(archive)?;
    let (_, numbers) = start_run(archive, site, wire::clock::wall(), &[])?;
    for ledger in archive.open_ledgers() {
        archive.submit_blocking(ArchiveChange::End { ledger })?;
    }
    Ok(numbers.values().map(|number| number.0).sum())
}

/// Recovers what earlier standbys have left in the hub's archive. Must run before a standby starts there. Returns the
/// number of recovered files.
pub fn recover_standby_runs(archive: &Archive) -> Result<u64, ArchiveError> {
    let remains = archive::recover_standby_runs(archive)?;
    let now = wire::clock::wall();
    let mut origins: BTreeMap<(SiteId, OriginKind), OriginId> = BTreeMap::new();
    let mut numbers: BTreeMap<LedgerId, SegmentNumber> = BTreeMap::new();
    let mut left = BTreeSet::new();
    for found in remains.files {
        let Some(record) = archive.ledger(&found.ledger).filter(|record| record.is_from_local_standby())
        else {
            tracing::error!(file = %found.file.display(), "can't recover an unfinished segment, because the index has no standby recording for it; the file is kept");
            continue;
        };
        let site = record.site()?;
        let kind = found.ledger.origin.kind();
        let origin = *origins
            .entry((site.clone(), kind))
            .or_insert_with(|| archive::random_origin_id().with_kind(kind));
        let ledger = LedgerId { origin, stream: found.ledger.stream.clone() };
        if !numbers.contains_key(&ledger) {
            archive.submit_blocking(ArchiveChange::OpenStandby {
                ledger: ledger.clone(),
                site,
                opened: now,
            })?;
        }
        let number = numbers.entry(ledger).or_default();
        let before = found.ledger.clone();
        if enter(archive, origin, *number, now, found)? {
            number.0 += 1;
        } else {
            left.insert(before);
        }
    }
    let over = remains.ledgers.into_iter().filter(|ledger| !left.contains(ledger));
    for ledger in numbers.keys().cloned().chain(over) {
        archive.submit_blocking(ArchiveChange::End { ledger })?;
    }
    Ok(numbers.values().map(|number| number.0).sum())
}

/// Ends earlier runs of a site, opens the ledgers of the new one and recovers unfinished segments. Returns the origin of the
/// new run and the next free segment number of each stream.
pub(super) fn start_run(
    archive: &Archive,
    site: &SiteId,
    opened: UnixMicros,
    streams: &[StreamId],
) -> Result<(OriginId, BTreeMap<StreamId, SegmentNumber>), ArchiveError> {
    let remains = archive::recover(archive)?;
    failpoint::reached("recover/collected");
    let (of_cards, live): (Vec<_>, Vec<_>) =
        remains.files.into_iter().partition(|found| found.ledger.origin.kind() == OriginKind::Card);
    let mut left = recover_card_files(archive, site, of_cards)?;
    let files = live.into_iter().map(|found| (found.ledger.stream.clone(), found)).collect();
    let RecoveryPlan { origin, steps, numbers } =
        RecoveryPlan::plan(wire::clock::random_id, streams.iter().cloned(), files, remains.ledgers);
    for step in steps {
        match step {
            RecoveryStep::OpenLedger(ledger) => {
                archive.submit_blocking(ArchiveChange::Open { ledger, site: site.clone(), opened })?;
            }
            RecoveryStep::AddFile { file, number } => {
                let before = file.ledger.clone();
                if enter(archive, origin, number, opened, file)? {
                    failpoint::reached("recover/recorded");
                } else {
                    left.insert(before);
                }
            }
            // Files of an ended ledger aren't searched at the next start.
            RecoveryStep::EndLedger(ledger) if left.contains(&ledger) => {}
            RecoveryStep::EndLedger(ledger) => {
                archive.submit_blocking(ArchiveChange::End { ledger })?;
                failpoint::reached("recover/ended");
            }
        }
    }
    Ok((origin, numbers))
}

/// Enters each file into a ledger that is marked as a card's, too. Returns the ledgers whose files are still left.
fn recover_card_files(
    archive: &Archive,
    site: &SiteId,
    files: Vec<RecoveredFile>,
) -> Result<BTreeSet<LedgerId>, ArchiveError> {
    let (mut left, now) = (BTreeSet::new(), wire::clock::wall());
    for found in files {
        let (before, origin) =
            (found.ledger.clone(), archive::random_origin_id().with_kind(OriginKind::Card));
        let ledger = LedgerId { origin, stream: before.stream.clone() };
        archive.submit_blocking(ArchiveChange::Open {
            ledger: ledger.clone(),
            site: site.clone(),
            opened: now,
        })?;
        if !enter(archive, origin, SegmentNumber::default(), now, found)? {
            left.insert(before);
        }
        archive.submit_blocking(ArchiveChange::End { ledger })?;
    }
    Ok(left)
}

/// Enters a recovered file into the new run's ledger. `false` if the disk is too full: recording starts anyway, and the
/// next start finds the file again.
fn enter(
    archive: &Archive,
    origin: OriginId,
    number: SegmentNumber,
    at: UnixMicros,
    found: RecoveredFile,
) -> Result<bool, ArchiveError> {
    let (ledger, segment) = (found.ledger.clone(), found.number);
    match archive.submit_blocking(found.into_change(origin, number, at)) {
        Ok(_) => {
            tracing::info!(%ledger, %segment, "recovered an unfinished segment");
            Ok(true)
        }
        Err(error) if error.is_out_of_space() => {
            tracing::error!(%ledger, %segment, %error, "disk is too full to recover an unfinished segment; trying again at the next start");
            Ok(false)
        }
        Err(error) => Err(error),
    }
}
