//! This machine's disks as a cache of the store: how much they keep, and removing files of what is stored.

use wire::{LedgerId, RangeSet, SegmentNumber};

use crate::store::change_group::ChangeGroup;
use crate::store::index::FileDisposal;
use crate::store::records::LedgerRecord;
use crate::store::usage::StoreTotals;
use crate::store::{Archive, Result};

/// Unless it is configured, one part of so many of the disks is kept for standbys.
const STANDBY_PART: u64 = 10;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheLimits {
    /// For files of stored footage. Without it they fill the disks.
    pub bytes_max: Option<u64>,
    /// Sites can't use this much of the disks.
    pub standby_room: Option<u64>,
}

impl Archive {
    pub fn set_cache_limits(&self, limits: CacheLimits) {
        *self.inner.store.limits.lock() = limits;
    }

    pub fn cache_limits(&self) -> CacheLimits {
        *self.inner.store.limits.lock()
    }

    pub fn store_totals(&self) -> StoreTotals {
        self.inner.usages().totals()
    }

    /// Of `free` bytes on all disks, those that only standbys may use.
    pub fn standby_room(&self, free: u64) -> u64 {
        let share = || free.saturating_add(self.store_totals().local()) / STANDBY_PART;
        self.cache_limits().standby_room.unwrap_or_else(share)
    }

    /// What sites can still send while nothing is uploaded.
    pub fn room_for_sites(&self) -> u64 {
        let free = self.disks().in_use().iter().filter_map(|disk| disk.disk_space().free_bytes().ok()).sum();
        self.store_totals().cached().saturating_add(free).saturating_sub(self.standby_room(free))
    }
}

/// What happens to the file of an evicted segment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::store) enum Eviction {
    ForRoom,
    Damaged,
    DiskMissing,
}

impl ChangeGroup<'_> {
    /// Only what is stored is evicted. Returns those entries.
    pub(in crate::store) fn evict(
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
                    Eviction::ForRoom => inner.index.put_freed(&mut self.batch, file, FileDisposal::Delete),
                    Eviction::Damaged => inner.index.put_freed(&mut self.batch, file, FileDisposal::Discard),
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
            self.inner.index.put_outdated(&mut self.batch, disk, (ledger, number));
        }
        Ok(())
    }
}
