//! Removes files of footage that is in the object store.

use wire::{LedgerId, RangeSet, SegmentNumber};

use super::Result;
use super::change_group::ChangeGroup;
use super::index::FileDisposal;
use super::records::LedgerRecord;

/// What happens to the file of an evicted segment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Eviction {
    ForRoom,
    Damaged,
    DiskMissing,
}

impl ChangeGroup<'_> {
    /// Only what is stored is evicted. Returns those entries.
    pub(super) fn evict(
        &mut self,
        (ledger, record): (&LedgerId, &mut LedgerRecord),
        seqs: &RangeSet,
        why: Eviction,
    ) -> Result<RangeSet> {
        let (evicted, inner) = (record.mark_evicted(seqs), self.inner);
        for range in evicted.iter() {
            inner.index.walk(ledger, range, |_, _, entry| {
                let Some(segment) = entry.segment() else { return Ok(()) };
                record.in_store.evicted_bytes += segment.bytes;
                let file = (ledger, SegmentNumber(segment.number));
                match why {
                    Eviction::ForRoom => self.batch.put_freed(file, FileDisposal::Delete),
                    Eviction::Damaged => self.batch.put_freed(file, FileDisposal::Discard),
                    Eviction::DiskMissing => self.outdate_file(ledger, file.1)?,
                }
                Ok(())
            })?;
        }
        Ok(evicted)
    }

    /// The file is deleted if its disk ever comes back.
    pub(super) fn outdate_file(&mut self, ledger: &LedgerId, number: SegmentNumber) -> Result<()> {
        let disk = self.inner.index.disk_of(ledger, number)?;
        if !self.inner.disks.is_written_off(disk) {
            self.batch.put_outdated(disk, (ledger, number));
        }
        Ok(())
    }
}
