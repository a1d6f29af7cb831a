//! With an object store, retention deletes nothing. It evicts files of stored footage, the oldest first, whatever holds there are.

use std::collections::BTreeMap;
use std::time::Duration;

use wire::{LedgerId, RangeSet};

use super::plan::{DeletionRules, Segment, UnackedPolicy, Watermarks};
use crate::store::{Archive, ArchiveChange, DiskNumber, Result};

/// A backlog fills a small disk in seconds.
pub(super) const EVERY: Duration = Duration::from_secs(1);
/// A cache that has reached its limit shrinks by one part of so many.
const SHRINK_PART: u64 = 10;

/// What the plan is given instead of the vault's rules and the disks' free bytes.
pub(super) struct EvictionInputs {
    pub(super) rules: DeletionRules,
    pub(super) free: BTreeMap<DiskNumber, u64>,
}

pub(super) fn inputs(
    archive: &Archive,
    marks: Option<Watermarks>,
    free: &BTreeMap<DiskNumber, u64>,
) -> EvictionInputs {
    let Watermarks { low, high } = marks.unwrap_or(Watermarks { low: 1, high: 1 });
    let (disks, cache_max) = (free.len().max(1) as u64, archive.cache_limits().bytes_max);
    // Sites stop at the standbys' room. As much again is what they can send between two steps.
    let low_mark = low.saturating_add(archive.standby_room(free.values().sum()).saturating_mul(2) / disks);
    let gap = cache_max.map_or(u64::MAX, |most| most / SHRINK_PART / disks).min(high.saturating_sub(low));
    let cached = archive.store_totals().cached();
    let by_limit = |most: u64| low_mark.saturating_add(most / disks).saturating_sub(cached.div_ceil(disks));
    let limit = cache_max.map_or(u64::MAX, by_limit);
    let marks = Some(Watermarks { low: low_mark, high: low_mark.saturating_add(gap) });
    EvictionInputs {
        rules: DeletionRules { marks, unacked: UnackedPolicy::Vaulted, ..DeletionRules::default() },
        free: free.iter().map(|(disk, free)| (*disk, limit.min(*free))).collect(),
    }
}

/// Having nothing to evict is no problem by itself: a small disk is always below its watermarks.
pub(super) fn has_stopped_sites(archive: &Archive) -> bool {
    archive.room_for_sites() == 0
}

/// Returns the number of segments.
pub(super) fn evict(archive: &Archive, segments: &[Segment]) -> Result<usize> {
    let mut by_ledger = BTreeMap::<&LedgerId, RangeSet>::new();
    for segment in segments {
        by_ledger.entry(&segment.ledger).or_default().insert(segment.from.0..segment.seq.0 + 1);
    }
    let changes =
        by_ledger.into_iter().map(|(ledger, seqs)| ArchiveChange::Evict { ledger: ledger.clone(), seqs });
    for done in archive.submit_all_blocking(changes.collect()) {
        done?;
        service::failpoint::reached("store/evicted");
    }
    Ok(segments.len())
}
