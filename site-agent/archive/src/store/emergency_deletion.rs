//! Frees space before the index is opened. RocksDB then writes its log to new files, so with a full disk
//! the daemon could never start and delete anything.
//!
//! The ballast is released first. If that isn't enough, the oldest files that may be deleted go,
//! without the index. This is recorded in the index after it has been opened
//! ([`Archive::take_emergency_deletions`]). If the process crashes in between, the scrubber finds entries without
//! files, as after any damage.
//!
//! A disk that [refuses](super::refusals) the index although it reports enough space gets the same help, but only a few
//! times, however often the daemon is started.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use media::{FRAGMENTS_MAX, KEYFRAME_PATIENCE};
use wire::{OriginKind, TimeRange, UnixMicros};

use super::confirmations::dating_among;
use super::disk_space::DiskSpace;
use super::index::Index;
use super::layout::ArchiveLock;
use super::refusals::PORTIONS_MAX;
use super::segment_files::{self, SegmentFile};
use super::{Archive, Result, layout};

/// Needed in addition to the size of the log: for a few small files, and for the first changes of a run.
const MARGIN_BYTES: u64 = 2 << 20;
/// Files examined per ledger.
const FILES_AT_ONCE: usize = 16;

/// May this file be deleted? The second argument says whether the hub has acknowledged it, as far as known.
pub type EmergencyDeletionFilter<'a> = dyn Fn(&SegmentFile, bool) -> bool + 'a;

/// A deleted file.
#[derive(Clone, Debug)]
pub struct EmergencyDeletion {
    pub file: SegmentFile,
    /// Had the hub acknowledged it, as far as known?
    pub acked: bool,
}

impl EmergencyDeletion {
    /// The hub has it, or it is a partner's copy.
    pub fn is_spare(&self) -> bool {
        self.acked || self.file.ledger.origin.kind() == OriginKind::Partner
    }
}

impl Archive {
    /// The files that were deleted to open this archive. The caller has to record this in a ledger.
    pub fn take_emergency_deletions(&self) -> Vec<EmergencyDeletion> {
        let mut freed = self.inner.emergency_deletions.lock();
        std::mem::take(&mut freed)
    }
}

/// The free space needed to open the archive in `dir`.
pub(super) fn needed(dir: &Path) -> Result<u64> {
    let index = dir.join("index");
    let names = layout::list_names(&index)?;
    let logs = names.iter().filter(|name| name.ends_with(".log"));
    let bytes: u64 = logs.filter_map(|name| Some(fs::metadata(index.join(name)).ok()?.len())).sum();
    Ok(bytes + MARGIN_BYTES)
}

/// An index, and what it took to open it.
pub(super) struct OpenedIndex {
    pub(super) index: Index,
    pub(super) deleted: Vec<EmergencyDeletion>,
    /// Whether the disk had less room than it reported.
    pub(super) was_refused: bool,
}

/// Frees the space that the index in `dir` needs, as far as possible, and calls `open`.
pub(super) fn open_index_with_room(
    dir: &Path,
    lock: &ArchiveLock,
    may_delete: &EmergencyDeletionFilter<'_>,
    open: impl Fn() -> Result<Index>,
) -> Result<OpenedIndex> {
    let room = DiskSpace::new(dir);
    let needed = needed(dir)?;
    let mut deleted = delete_until(dir, may_delete, |_| room.admits_opening(needed))?;
    let reports_room = room.admits_opening(needed);
    if !reports_room {
        tracing::error!(
            archive = %dir.display(), needed_mb = needed.div_ceil(1_000_000),
            free_inodes = room.inodes().map(|inodes| inodes.free),
            "there may be too little space to open the index, and nothing on its disk may be deleted: free some space"
        );
    }
    let mut was_refused = false;
    loop {
        let refusal = match open() {
            Ok(index) => {
                let _ = lock.set_vain_deletions(0); // at worst, less is deleted the next time
                return Ok(OpenedIndex { index, deleted, was_refused });
            }
            Err(error) if error.is_out_of_space() && reports_room => error,
            Err(error) => return Err(error),
        };
        was_refused = true;
        if !room.give_up_ballast() {
            let portion = delete_portion(dir, lock, may_delete, needed)?;
            if portion.is_empty() {
                return Err(refusal);
            }
            deleted.extend(portion);
        }
    }
}

/// Deletes as many segments as there are streams, and at least `needed` bytes, unless that was done in vain too often.
fn delete_portion(
    dir: &Path,
    lock: &ArchiveLock,
    may_delete: &EmergencyDeletionFilter<'_>,
    needed: u64,
) -> Result<Vec<EmergencyDeletion>> {
    let before = lock.vain_deletions().unwrap_or(PORTIONS_MAX);
    if before >= PORTIONS_MAX
        || oldest(dir, may_delete)?.is_empty()
        || lock.set_vain_deletions(before + 1).is_err()
    {
        return Ok(Vec::new());
    }
    let ledgers = segment_files::list_ledgers(dir)?;
    let streams = BTreeSet::from_iter(ledgers.iter().map(|(site, ledger)| (site, &ledger.stream))).len();
    delete_until(dir, may_delete, |freed| {
        freed.len() >= streams && freed.iter().map(|one| one.file.bytes).sum::<u64>() >= needed
    })
}

/// Deletes the oldest files until `is_enough` accepts them, or no more may be deleted.
fn delete_until(
    dir: &Path,
    may_delete: &EmergencyDeletionFilter<'_>,
    is_enough: impl Fn(&[EmergencyDeletion]) -> bool,
) -> Result<Vec<EmergencyDeletion>> {
    let mut freed: Vec<EmergencyDeletion> = Vec::new();
    while !is_enough(&freed) {
        // A long run leaves an empty folder for each thousand segments, down to `<thousands>`.
        layout::remove_empty_folders(&dir.join("media"), 5);
        let before = freed.len();
        for one in oldest(dir, may_delete)? {
            // There may be more spare files than were examined.
            let after_spare = freed[before..].last().is_some_and(EmergencyDeletion::is_spare);
            if is_enough(&freed) || (after_spare && !one.is_spare()) {
                break;
            }
            let path = one.file.path.display();
            match fs::remove_file(&one.file.path) {
                Ok(()) => {
                    tracing::warn!(file = %path, "the disk is too full to open the index: deleted an old segment")
                }
                Err(error) => {
                    tracing::error!(file = %path, %error, "can't delete an old segment to free space for the index");
                    continue;
                }
            }
            freed.push(one);
        }
        if freed.len() == before {
            break;
        }
    }
    let folders: BTreeSet<_> = freed.iter().filter_map(|one| one.file.path.parent()).collect();
    folders.into_iter().filter(|folder| folder.is_dir()).try_for_each(layout::sync_folder)?;
    Ok(freed)
}

/// The oldest files that may be deleted, spare ones first.
fn oldest(dir: &Path, may_delete: &EmergencyDeletionFilter<'_>) -> Result<Vec<EmergencyDeletion>> {
    // Reading the index writes nothing. If it is unreadable, nothing counts as acknowledged.
    let index = Index::open_read_only(dir).ok();
    let records = index.as_ref().and_then(|index| index.ledgers().ok()).unwrap_or_default();
    let mut found = Vec::new();
    for (site, ledger) in segment_files::list_ledgers(dir)? {
        let acked = records.get(&ledger).map(|record| record.acked()).unwrap_or_default();
        let dating = dating_among(&records, &ledger);
        for file in segment_files::oldest_files(dir, (&site, &ledger), FILES_AT_ONCE, |_| Ok(true))? {
            let seq = index.as_ref().and_then(|index| index.seq_of(&ledger, file.number).ok()?);
            let acked = seq.is_some_and(|seq| acked.contains(seq.0));
            let other_time =
                seq.and_then(|seq| dating.other_time(seq.0..seq.0 + 1, TimeRange::new(file.start, file.end)));
            let under_other_time =
                other_time.map(|time| SegmentFile { start: time.start, end: time.end, ..file.clone() });
            let end = needed_until(index.as_ref(), &file);
            let while_needed = (end > file.end).then(|| SegmentFile { end, ..file.clone() });
            if may_delete(&file, acked)
                && [under_other_time, while_needed].iter().flatten().all(|file| may_delete(file, acked))
            {
                found.push(EmergencyDeletion { file, acked });
            }
        }
    }
    found.sort_by_key(|one| (!one.is_spare(), one.file.end));
    Ok(found)
}

/// Returns until when later segments may need a file for its keyframe. Their entries may be missing, so a long segment counts as
/// needed for as long as others can continue it.
fn needed_until(index: Option<&Index>, file: &SegmentFile) -> UnixMicros {
    if file.end.since(file.start) >= KEYFRAME_PATIENCE {
        return file.end + Duration::from_secs(FRAGMENTS_MAX as u64);
    }
    index.and_then(|index| index.needed_until(&file.ledger, file.number, file.end).ok()).unwrap_or(file.end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{commit, ledger, open_ledger, record, record_rare_keyframes, segment};

    /// Returns the numbers of the files that may be deleted while one second is held.
    fn deletable(dir: &Path, held_s: i64) -> Vec<u64> {
        let held = UnixMicros(held_s * 1_000_000);
        let is_free = |file: &SegmentFile, _: bool| !TimeRange::new(file.start, file.end).contains(held);
        Vec::from_iter(oldest(dir, &is_free).unwrap().iter().map(|one| one.file.number.0))
    }

    #[test]
    fn a_rare_keyframe_stays_with_its_held_frames() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record_rare_keyframes(&archive, &ledger(1));
        drop(archive);
        assert_eq!(deletable(dir.path(), 70), [3, 4, 5]);
    }

    #[test]
    fn the_keyframe_before_a_hole_stays_with_the_held_frames_after_it() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record(&archive, &ledger(1), 1);
        let (parts, mut after_hole) = segment(&ledger(1), 2);
        after_hole.fragments[0].key = false;
        commit(&archive, &ledger(1), (parts, after_hole));
        record(&archive, &ledger(1), 3);
        drop(archive);
        assert_eq!(deletable(dir.path(), 22), [3]);
        assert_eq!(deletable(dir.path(), 32), [1, 2]);
    }
}
