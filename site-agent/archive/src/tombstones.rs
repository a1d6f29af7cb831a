//! Chooses the ledgers that record deletions and losses, and records that a segment is lost.

use wire::proto::GapCause;
use wire::{LedgerId, OriginId, OriginKind, SegmentNumber, SiteId, StreamId, UnixMicros};

use crate::compare::{FileCheckResult, check};
use crate::store::{Archive, ArchiveChange, ArchiveError, LedgerRecord, Result, SegmentEntry};

/// Which ledgers record deletions.
#[derive(Clone, Copy, Debug)]
pub enum TombstoneDestination {
    /// The ledgers of a site's current run.
    Run(OriginId),
    /// The ledgers in which a vault salvages footage.
    Vault(OriginId),
}

impl TombstoneDestination {
    pub fn origin(self) -> OriginId {
        match self {
            Self::Run(origin) | Self::Vault(origin) => origin,
        }
    }

    /// Returns the ledger that records deletions of a stream. It is opened if necessary.
    pub fn ledger(
        self,
        archive: &Archive,
        site: &SiteId,
        stream: &StreamId,
        at: UnixMicros,
    ) -> Result<LedgerId> {
        // Deletions of what this machine recorded for another site are written to a ledger that is
        // forwarded in the same way.
        let is_of_local_standby =
            |record: &LedgerRecord| record.site == site.as_str() && record.is_from_local_standby();
        let hosted = matches!(self, Self::Run(_)) && archive.any_ledger(is_of_local_standby);
        let ledger = match self {
            Self::Run(origin) if !hosted => LedgerId { origin, stream: stream.clone() },
            _ => LedgerId { origin: origin_for_site(self.origin(), site), stream: stream.clone() },
        };
        if archive.ledger(&ledger).is_none() {
            let ledger = ledger.clone();
            let site = site.clone();
            archive.submit_blocking(match self {
                Self::Run(_) if hosted => ArchiveChange::OpenStandby { ledger, site, opened: at },
                Self::Run(_) => ArchiveChange::Open { ledger, site, opened: at },
                Self::Vault(_) => ArchiveChange::OpenSalvage { ledger, site, opened: at },
            })?;
        }
        Ok(ledger)
    }

    /// Returns the ledger that records a deletion in the ledger `of`, and opens it if necessary. A partner records deletions from its
    /// copy in a ledger that is also marked as a partner's, which travels with the copy.
    pub fn ledger_about(
        self,
        archive: &Archive,
        site: &SiteId,
        of: &LedgerId,
        at: UnixMicros,
    ) -> Result<LedgerId> {
        let is_recorded_here = || match archive.ledger(of) {
            Some(record) => record.is_from_local_standby(),
            None => {
                !archive.any_ledger(|record| record.site == site.as_str() && record.is_recorded_by_site())
            }
        };
        let run = match self {
            Self::Run(run) if of.origin.kind() == OriginKind::Partner && is_recorded_here() => run,
            _ => return self.ledger(archive, site, &of.stream, at),
        };
        let ledger = LedgerId {
            origin: origin_for_site(run, site).with_kind(OriginKind::Partner),
            stream: of.stream.clone(),
        };
        if archive.ledger(&ledger).is_none() {
            archive.submit_blocking(ArchiveChange::OpenStandby {
                ledger: ledger.clone(),
                site: site.clone(),
                opened: at,
            })?;
        }
        Ok(ledger)
    }
}

/// Derives the origin of a run's ledgers about another site. They need their own, since that site's streams may have the same names
/// as this site's.
fn origin_for_site(run: OriginId, site: &SiteId) -> OriginId {
    let mut hasher = blake3::Hasher::new_derive_key("holdfast 2026-11 run beside a run v1");
    hasher.update(&run.0).update(site.as_str().as_bytes());
    let mut origin = [0; 16];
    hasher.finalize_xof().fill(&mut origin);
    OriginId(origin).with_kind(run.kind())
}

/// Records that a damaged or missing segment is lost. Its file, if there is one, is then moved to
/// `discarded/`.
///
/// The caller's finding may be out of date, or may be due to a whole disk that has failed. So a segment is spared if it is present by
/// now, if its file is intact after all, or if its disk may come back.
pub fn record_as_lost(
    archive: &Archive,
    destination: TombstoneDestination,
    entry: &SegmentEntry,
    cause: GapCause,
) -> Result<()> {
    let of = entry.ledger.clone();
    let seq = entry.seq;
    let record = archive.ledger(&of).ok_or_else(|| ArchiveError::UnknownLedger(of.clone()))?;
    if record.damaged().contains(seq.0) && !record.away().contains(seq.0) {
        let number = SegmentNumber(entry.segment.number);
        let disk = archive.disk_of(&of, number)?;
        let file = archive.segment_path(&of, number)?;
        let finding = check(&file, &entry.segment, &mut |_, _| true);
        if disk.is_lost() {
            if !archive.disks().is_written_off(disk.number()) {
                return Ok(());
            }
        } else if matches!(finding, FileCheckResult::Intact) {
            return archive.submit_blocking(ArchiveChange::Bytes { ledger: of, seq, file }).map(drop);
        }
    }
    let at = wire::clock::wall();
    let ledger = destination.ledger_about(archive, &record.site()?, &of, at)?;
    archive.submit_blocking(ArchiveChange::GiveUp { ledger, at, of: of.clone(), seq, cause })?;
    if archive.ledger(&of).is_some_and(|record| record.gone().contains(seq.0)) {
        tracing::error!(target: "archive::retention::destination", ledger = %of, %seq, cause = cause.as_str_name(), "no intact copy of this segment exists: recorded it as lost");
    }
    Ok(())
}
