//! Handles files that were deleted so that the archive could be opened at all. The same rules apply as for
//! all others, but the deletion is recorded afterwards.

use archive::segment_files::SegmentFile;
use archive::{ArchiveChange, EmergencyDeletion, Result};
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{OriginKind, RangeSet, TimeRange, UnixMicros, proto};

use super::plan::{CameraKey, DeletionRules, UnackedPolicy};
use super::{Holds, RetentionWorker};

/// Returns whether a file may be deleted because the disk is too full to open the index. The clock isn't used here: no hold has
/// expired, and nothing is too old.
pub fn allows_emergency_deletion(
    rules: &DeletionRules,
    holds: &Holds,
    file: &SegmentFile,
    acked: bool,
) -> bool {
    let holds = holds.lock_for_step();
    let camera = CameraKey::of(&file.site, &file.ledger);
    let keeps = |hold: &super::plan::Hold| hold.keeps(None, &camera, TimeRange::new(file.start, file.end));
    // Without the index it isn't known which files are around events.
    let may_be_owed = rules.withheld.replicate(&file.ledger.stream) == wire::ReplicationMode::Events;
    let is_copy = file.ledger.origin.kind() == OriginKind::Partner;
    let safe = acked || is_copy || !rules.acked_by_hub || (rules.stays_at_site(&file.ledger) && !may_be_owed);
    holds.unknown.is_none()
        && !holds.holds.iter().any(keeps)
        && (safe || rules.unacked == UnackedPolicy::Free)
}

impl RetentionWorker {
    /// Records the files that were deleted to open the archive. If this fails, the next step tries again.
    pub(crate) fn record_emergency_deletions(&mut self, at: UnixMicros) -> Result<()> {
        while let Some(deleted) = self.emergency_deletions.last() {
            let change = self.emergency_tombstone(deleted, at)?;
            self.archive.submit_blocking(change)?;
            self.emergency_deletions.pop();
        }
        Ok(())
    }

    /// Returns the change that records an emergency deletion. If the file has no entry, its tombstone has only its time.
    fn emergency_tombstone(&self, deleted: &EmergencyDeletion, at: UnixMicros) -> Result<ArchiveChange> {
        let file = &deleted.file;
        let safe = deleted.is_spare() || !self.rules.acked_by_hub;
        let cause = if safe { GapCause::Expired } else { GapCause::LostBeforeReplication };
        let ledger = self.settings.writer.ledger_about(&self.archive, &file.site, &file.ledger, at)?;
        let of = file.ledger.clone();
        if let Some(seq) = self.archive.seq_of(&of, file.number)? {
            let seqs = RangeSet::from(seq.0..seq.0 + 1);
            return Ok(ArchiveChange::Free { ledger, at, of, seqs, cause });
        }
        let gone = proto::Tombstone {
            ledger: Some(of.to_proto()),
            seqs: Vec::new(),
            cause: cause.into(),
            start_us: file.start.0,
            end_us: file.end.0,
        };
        Ok(ArchiveChange::Append { ledger, at, kind: Kind::Tombstone(gone), file: None })
    }
}
