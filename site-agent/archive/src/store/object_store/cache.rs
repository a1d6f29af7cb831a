//! This machine's disks as a cache of the store: how much they keep, and what sites may use of them.

use std::collections::BTreeMap;

use wire::{LedgerId, RangeSet};

use crate::store::usage::StoreTotals;
use crate::store::{Archive, ArchiveReader, ChangeOutcome, Result, VaultArchive, VaultChange};

/// Unless it is configured, one part of so many of the disks is kept for standbys.
const STANDBY_PART: u64 = 10;
/// Writers stop a little before a disk is full, and a segment needs room twice while it is assembled.
const WRITERS_LEAVE_BYTES: u64 = 16 << 20;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheLimits {
    /// For files of stored footage. Without it they fill the disks.
    pub bytes_max: Option<u64>,
    /// Sites can't use this much of the disks.
    pub standby_room: Option<u64>,
}

impl VaultArchive {
    pub fn set_cache_limits(&self, limits: CacheLimits) {
        *self.inner.store.limits.lock() = limits;
    }
}

impl ArchiveReader {
    pub fn cache_limits(&self) -> CacheLimits {
        *self.inner.store.limits.lock()
    }

    pub fn store_totals(&self) -> StoreTotals {
        self.inner.usages.lock().totals()
    }

    /// Of `free` bytes on all disks, those that only standbys may use. A vault that was nearly full when the hub got its store
    /// must not stop its sites, so what waits for the first upload doesn't count.
    pub fn standby_room(&self, free: u64) -> u64 {
        let totals = self.store_totals();
        let share = free.saturating_add(totals.local().saturating_sub(totals.first_upload)) / STANDBY_PART;
        self.cache_limits().standby_room.unwrap_or(share)
    }

    /// The free bytes that writers can use.
    pub fn free_for_writers(&self) -> u64 {
        self.disks().recent_free_bytes().saturating_sub(WRITERS_LEAVE_BYTES)
    }

    /// What sites can still send while nothing is uploaded.
    pub fn room_for_sites(&self) -> u64 {
        let free = self.disks().recent_free_bytes();
        let kept_free = self.standby_room(free).max(WRITERS_LEAVE_BYTES);
        self.store_totals().cached().saturating_add(free).saturating_sub(kept_free)
    }
}

impl Archive {
    /// For retention, which runs for both roles. Only a vault begins a store, and only what is in one is evicted.
    pub fn evict(&self, files: BTreeMap<&LedgerId, RangeSet>) -> Vec<Result<ChangeOutcome>> {
        let change = |(ledger, seqs): (&LedgerId, RangeSet)| VaultChange::Evict {
            ledger: ledger.clone(),
            seqs: seqs.difference(&self.pinned(ledger)),
        };
        self.writer.submit_all(files.into_iter().map(change))
    }
}
