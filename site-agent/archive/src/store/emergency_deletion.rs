//! Frees space before the index is opened. RocksDB then writes its log to new files, so with a full disk
//! the daemon could never start and delete anything.
//!
//! The ballast is released first. If that isn't enough, the oldest files that may be deleted go,
//! without the index. This is recorded in the index after it has been opened
//! ([`Archive::take_emergency_deletions`]). If the process crashes in between, the scrubber finds entries without
//! files, as after any damage.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use wire::OriginKind;

use super::confirmations::dating_among;
use super::disk_space::DiskSpace;
use super::index::Index;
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
    pub(crate) fn is_spare(&self) -> bool {
        self.acked || self.file.ledger.origin.kind() == OriginKind::Partner
    }
}

impl Archive {
    /// The files that were deleted to open this archive. The caller has to record this in a ledger.
    pub(crate) fn take_emergency_deletions(&self) -> Vec<EmergencyDeletion> {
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

/// Frees as much space as possible to open the archive in `dir`.
pub(super) fn make_room(
    dir: &Path,
    may_delete: &EmergencyDeletionFilter<'_>,
) -> Result<Vec<EmergencyDeletion>> {
    let (room, needed) = (DiskSpace::new(dir), needed(dir)?);
    let mut freed: Vec<EmergencyDeletion> = Vec::new();
    while !room.admits_opening(needed) {
        // A long run leaves an empty folder for each thousand segments, down to `<thousands>`.
        layout::remove_empty_folders(&dir.join("media"), 5);
        let before = freed.len();
        for one in oldest(dir, may_delete)? {
            // There may be more spare files than were examined.
            let after_spare = freed[before..].last().is_some_and(EmergencyDeletion::is_spare);
            if room.admits_opening(needed) || (after_spare && !one.is_spare()) {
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
        if freed.len() == before && !room.admits_opening(needed) {
            tracing::error!(
                archive = %dir.display(), needed_mb = needed.div_ceil(1_000_000),
                free_inodes = room.inodes().map(|inodes| inodes.free),
                "there may be too little space to open the index, and nothing on its disk may be deleted: free some space"
            );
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
            let other_time = seq.and_then(|seq| dating.other_time(seq.0..seq.0 + 1, (file.start, file.end)));
            let under_other_time = other_time.map(|(start, end)| SegmentFile { start, end, ..file.clone() });
            if may_delete(&file, acked) && under_other_time.is_none_or(|file| may_delete(&file, acked)) {
                found.push(EmergencyDeletion { file, acked });
            }
        }
    }
    found.sort_by_key(|one| (!one.is_spare(), one.file.end));
    Ok(found)
}
