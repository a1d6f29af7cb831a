//! With an object store, retention deletes nothing. It evicts files of stored footage, the oldest first, whatever holds there are.

use std::collections::BTreeMap;
use std::time::Duration;

use archive::{Archive, ArchiveReader, DiskNumber, Result};
use wire::{LedgerId, RangeSet};

use super::plan::{DeletionRules, Segment, UnackedPolicy, Watermarks};

/// How often eviction runs. It is more often than retention, since a backlog fills a small disk in seconds.
pub(crate) const EVERY: Duration = Duration::from_secs(1);
/// A cache that has reached its limit shrinks by at most that limit divided by this.
const SHRINK_PART: u64 = 10;
/// The lower watermark that the plan is given. A disk's free bytes are given as this plus what the disk can spare, which may be
/// negative.
const AT_MARK: u64 = 1 << 62;

/// The size and the limits of a vault's cache, on all disks together.
#[derive(Clone, Copy)]
pub(crate) struct CacheState {
    /// The bytes of footage that is both on this machine's disks and in the store.
    bytes: u64,
    bytes_max: Option<u64>,
    /// The free bytes that only standbys may use.
    standby_room: u64,
}

impl CacheState {
    pub(crate) fn of(archive: &ArchiveReader, free: u64) -> Self {
        let bytes = archive.store_totals().cached();
        let bytes_max = archive.cache_limits().bytes_max;
        Self { bytes, bytes_max, standby_room: archive.standby_room(free) }
    }
}

/// What the plan is given instead of the vault's rules and the disks' free bytes.
pub(crate) struct EvictionInputs {
    pub(crate) rules: DeletionRules,
    pub(crate) free: BTreeMap<DiskNumber, u64>,
}

/// Returns the rules and free bytes with which the plan evicts. A disk evicts if it is short of room itself, if all disks together
/// are, or if the cache is over its limit.
pub(crate) fn inputs(
    marks: Option<Watermarks>,
    free: &BTreeMap<DiskNumber, u64>,
    cache: CacheState,
) -> EvictionInputs {
    let Watermarks { low, high } = marks.unwrap_or(Watermarks { low: 0, high: 0 });
    let disks = free.len().max(1) as u64;
    let share =
        |have: u64, need: u64| (AT_MARK.saturating_add(have / disks)).saturating_sub(need.div_ceil(disks));
    // Sites have to stop when only the standbys' room is free. Eviction begins at twice that, so that they can go on sending
    // between two steps.
    let by_free_space = share(free.values().sum(), cache.standby_room.saturating_mul(2));
    let by_cache_limit = cache.bytes_max.map_or(u64::MAX, |most| share(most, cache.bytes));
    let by_all_disks = by_free_space.min(by_cache_limit);
    let gap =
        cache.bytes_max.map_or(u64::MAX, |most| most / SHRINK_PART / disks).min(high.saturating_sub(low));
    let marks = Some(Watermarks { low: AT_MARK, high: AT_MARK + gap });
    EvictionInputs {
        rules: DeletionRules { marks, unacked: UnackedPolicy::Vaulted, ..DeletionRules::default() },
        free: free
            .iter()
            .map(|(disk, free)| (*disk, by_all_disks.min((AT_MARK + free).saturating_sub(low))))
            .collect(),
    }
}

/// Returns whether the vault has no room left for what sites send. Having nothing to evict is no problem by itself, since a small
/// disk is always below its watermarks.
pub(crate) fn has_stopped_sites(archive: &ArchiveReader) -> bool {
    archive.room_for_sites() == 0
}

/// Evicts the files of these segments, and returns their number.
pub(crate) fn evict(archive: &Archive, segments: &[Segment]) -> Result<usize> {
    let mut by_ledger = BTreeMap::<&LedgerId, RangeSet>::new();
    for segment in segments {
        by_ledger.entry(&segment.ledger).or_default().insert(segment.from.0..segment.seq.0 + 1);
    }
    for done in archive.evict(by_ledger) {
        done?;
        service::failpoint::reached("store/evicted");
    }
    Ok(segments.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether each disk evicts. Their own low mark is 2.
    fn evicting(free: &[u64], cache: CacheState) -> Vec<bool> {
        let free = (0..).zip(free.iter().copied()).collect();
        let inputs = inputs(Some(Watermarks { low: 2, high: 4 }), &free, cache);
        inputs.free.values().map(|free| *free < inputs.rules.marks.unwrap().low).collect()
    }

    #[test]
    fn a_large_disk_evicts_before_sites_have_to_stop_whatever_the_small_ones_do() {
        let cache = CacheState { bytes: 18_000, bytes_max: None, standby_room: 2050 };
        assert_eq!(evicting(&[3600, 240, 240], cache), [true; 3]);
        assert_eq!(evicting(&[4000, 240, 1], cache), [false, false, true]);
        assert_eq!(evicting(&[9000], CacheState { bytes_max: Some(17_999), ..cache }), [true]);
        assert_eq!(evicting(&[9000], CacheState { bytes_max: Some(18_000), ..cache }), [false]);
    }
}
