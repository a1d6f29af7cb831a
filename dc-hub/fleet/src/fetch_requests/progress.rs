//! The progress of a fetch request, from the index and the timeline.

use std::collections::BTreeMap;

use api::fetches::Amount;
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, Result, StoredEntry};
use timeline::coverage::{CoverageState, CoverageTotals, Losses, Viewpoint, totals};
use timeline::{TimelineContext, timeline};
use wire::{LedgerId, OriginKind, RangeSet, ReplicationMode, Seq, TimeRange, UnixMicros};

use super::{FetchRequestRecord, SegmentsToFetch};

/// The progress of a fetch request.
#[derive(Clone, Debug)]
pub struct FetchProgress {
    pub held: Amount,
    /// Segments that only the site has.
    pub missing_amount: Amount,
    /// Segments that neither the hub nor the site has any more.
    pub lost: Amount,
    /// The part of `held` that the hub's object store lacks, if there is one.
    pub unstored: Amount,
    /// Segments that only the object store has, while it fails.
    pub unreadable: Amount,
    /// While the object store fails: the stored segments that have a file here, or that the site can send again.
    pub needed_here: SegmentsToFetch,
    /// The missing segments. Lost ones are among them, since the site's disk may come back.
    pub missing: Vec<(LedgerId, Seq)>,
    /// The site may still send entries for the range, or its partner footage.
    pub pending: bool,
    pub totals: CoverageTotals,
}

impl FetchProgress {
    /// Whether everything that the site has of the range is here, and in the object store if there is one.
    pub fn is_over(&self) -> bool {
        self.missing.is_empty()
            && !self.pending
            && self.unstored.segments == 0
            && self.unreadable.segments == 0
    }

    /// Whether only lost and unreadable segments keep it from being over.
    pub fn lacks_only_what_is_lost(&self) -> bool {
        self.lost.segments + self.unreadable.segments > 0
            && self.missing_amount.segments == 0
            && !self.pending
            && self.unstored.segments == 0
    }
}

pub(super) fn measure(
    archive: &ArchiveReader,
    tails: &dyn UnfinishedSegments,
    fetch: &FetchRequestRecord,
    replicate: ReplicationMode,
    late: Option<String>,
    losses: Losses,
    is_store_unreadable: bool,
) -> Result<FetchProgress> {
    let &FetchRequestRecord { ref site, ref stream, from, to, .. } = fetch;
    let (mut held, mut left, mut missing) = (Amount::default(), Amount::default(), Vec::new());
    let (mut unstored, mut stored) = (Amount::default(), BTreeMap::new());
    let (mut lost, is_lost) =
        (Amount::default(), |one: &StoredEntry| losses.runs.contains(&one.ledger.origin));
    let asked = TimeRange::new(from, to);
    let range = archive.with_lead_in((site, stream), asked)?;
    let entries = archive.query(site, stream, range)?;
    let is_partners = |one: &StoredEntry| one.ledger.origin.kind() == OriginKind::Partner;
    let times = |counts: &dyn Fn(&StoredEntry) -> bool| -> RangeSet {
        let segments = entries.iter().filter(|one| one.entry.segment().is_some() && counts(one));
        segments.map(|one| micros_within(one, range)).collect()
    };
    let is_site_away = late.is_some();
    let from_partner = times(&|one| is_partners(one) && one.present);
    let from_others = times(&|one| {
        one.ledger.origin.kind() == OriginKind::Recorder
            && (one.present || !(one.gone || is_site_away || is_lost(one)))
    });
    let mut awaits_partner = false;
    let mut unreadable = Amount::default();
    let mut needed_here = SegmentsToFetch::new();
    let deleted = match is_store_unreadable {
        true => archive.deleted_somewhere((site, stream), range, &entries)?,
        false => BTreeMap::new(),
    };
    let is_at_site = |one: &StoredEntry| {
        let is_deleted = deleted.get(&one.ledger).is_some_and(|seqs| seqs.contains(one.seq.0));
        let is_own = archive.map_ledger(&one.ledger, |record| record.is_recorded_by_site()) == Some(true);
        is_own && !is_deleted && !is_lost(one) && replicate != ReplicationMode::Never
    };
    for located in &entries {
        let Some(segment) = located.entry.segment().filter(|_| located.time().overlaps(range)) else {
            continue;
        };
        let record = || archive.ledger(&located.ledger);
        if located.present && is_store_unreadable {
            let has_file = archive.has_file(&located.ledger, located.seq);
            if !has_file && !is_at_site(located) {
                unreadable += segment.bytes;
                continue;
            }
            needed_here.entry(located.ledger.clone()).or_default().insert_one(located.seq.0);
            if !has_file {
                left += segment.bytes;
                missing.push((located.ledger.clone(), located.seq));
                continue;
            }
        }
        if located.present || record().is_some_and(|record| record.elsewhere().contains(located.seq.0)) {
            held += segment.bytes;
            let of_ledger = || record().map(|record| record.stored()).unwrap_or_default();
            if archive.has_store()
                && !stored.entry(located.ledger.clone()).or_insert_with(of_ledger).contains(located.seq.0)
            {
                unstored += segment.bytes;
            }
            continue;
        }
        let Some(record) = record() else { continue };
        let is_replaced = match is_partners(located) {
            true => from_others.contains_all(micros_within(located, range)),
            false => {
                (is_site_away || is_lost(located))
                    && !from_partner.is_empty()
                    && from_partner.contains_all(micros_within(located, range))
            }
        };
        if !record.is_written_here() && !record.gone().contains(located.seq.0) && !is_replaced {
            *if is_lost(located) { &mut lost } else { &mut left } += segment.bytes;
            awaits_partner |= is_partners(located) && replicate != ReplicationMode::Never;
            // The site may have changed its replication policy. Standbys send everything without being asked, and a
            // partner is asked in its own session.
            if replicate != ReplicationMode::Never && record.is_recorded_by_site() {
                missing.push((located.ledger.clone(), located.seq));
            }
        }
    }
    let present = TimelineContext {
        viewpoint: Viewpoint::Vault { late },
        replicate,
        // The site may yet bring what a lost node had, so that time stays pending.
        losses: Losses { periods: Vec::new(), ..losses },
        now: wire::clock::wall(),
        ..TimelineContext::default()
    };
    let spans = timeline(archive, tails, (site, stream), asked, present)?.spans;
    let open = |state| matches!(state, CoverageState::Pending | CoverageState::Tail | CoverageState::Future);
    let pending = awaits_partner || spans.iter().any(|span| open(span.what.state()));
    Ok(FetchProgress {
        held,
        missing_amount: left,
        lost,
        unstored,
        unreadable,
        needed_here,
        missing,
        pending,
        totals: totals(&spans),
    })
}

fn micros_within(located: &StoredEntry, range: TimeRange) -> std::ops::Range<u64> {
    let micros = |at: UnixMicros| u64::try_from(at.0).unwrap_or(0);
    micros(located.start.max(range.start))..micros(located.end.min(range.end))
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, open_ledger, record_rare_keyframes, segment, site};
    use archive::unfinished::NoUnfinishedSegments;
    use archive::{VaultArchive, VaultChange};
    use wire::entry::Entry;
    use wire::proto::{self, entry::Kind};

    use super::*;

    /// After a stall, all frames of a segment can have one time. An export of the range needs that segment.
    #[test]
    fn a_segment_without_a_duration_at_the_very_start_is_fetched() {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        let (_, whole) = segment(&ledger(1), 0);
        let at = UnixMicros(whole.start_us);
        let entries = vec![Entry::new(at, Kind::Segment(proto::Segment { end_us: at.0, ..whole }))];
        let received = VaultChange::Entries {
            site: site(),
            ledger: ledger(1),
            first: Seq(0),
            entries,
            receipts: Vec::new(),
        };
        archive.submit_blocking(received).unwrap();
        let to = UnixMicros(at.0 + 1_000_000);
        let fetch = FetchRequestRecord {
            id: 1,
            site: site(),
            stream: ledger(1).stream,
            from: at,
            to,
            at: to,
            done: false,
        };
        let replicate = ReplicationMode::OnDemand;
        let progress =
            measure(&archive, &NoUnfinishedSegments, &fetch, replicate, None, Losses::default(), false);
        assert_eq!(progress.unwrap().missing, [(ledger(1), Seq(0))]);
    }

    #[test]
    fn a_fetch_includes_the_segments_back_to_its_keyframe() {
        let dir = tempfile::tempdir().unwrap();
        let archive = VaultArchive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record_rare_keyframes(&archive, &ledger(1));
        let from = UnixMicros(160_000_000);
        let to = UnixMicros(165_000_000);
        let fetch = FetchRequestRecord {
            id: 1,
            site: site(),
            stream: ledger(1).stream,
            from,
            to,
            at: to,
            done: false,
        };
        let replicate = ReplicationMode::OnDemand;
        let progress =
            measure(&archive, &NoUnfinishedSegments, &fetch, replicate, None, Losses::default(), false)
                .unwrap();
        assert_eq!((progress.held.segments, progress.totals.recorded.as_secs()), (3, 5));
    }
}
