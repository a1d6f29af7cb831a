//! Moves files to their final paths, durably.
//!
//! Files on additional disks are moved first, before any entry of the group is written. If one of them
//! fails, only that change fails and its disk is taken out of use; the archive and the other disks aren't
//! affected.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use service::failpoint;
use wire::proto::entry::Kind;
use wire::{LedgerId, SegmentNumber, Seq, proto};

use super::change::ArchiveChange;
use super::change::Job;
use super::damage::move_to_discarded;
use super::disk_number::{DiskNumber, FIRST};
use super::disks::Disk;
use super::records::LedgerRecord;
use super::staging::isolate;
use super::{ArchiveError, Inner, Result, layout};
use crate::compare::{FileCheckResult, check};

/// Files that were moved, by their former paths, and their disks.
pub(super) type PlacedFiles = BTreeMap<PathBuf, DiskNumber>;

/// Why a file could not be moved.
pub(super) enum MoveError {
    /// Syncing failed, so the content on the disk is unknown.
    Sync(ArchiveError),
    Other(ArchiveError),
}

impl MoveError {
    fn error(self) -> ArchiveError {
        match self {
            Self::Sync(error) | Self::Other(error) => error,
        }
    }
}

/// Syncs a file and moves it to `target`. Returns the folder that has to be synced.
pub(super) fn move_synced(root: &Path, file: &Path, target: &Path) -> Result<PathBuf, MoveError> {
    let folder = target.parent().unwrap_or(root).to_owned();
    let io = |what| move |source| ArchiveError::Io { what, path: file.to_owned(), source };
    let opened = File::open(file).map_err(io("open segment file")).map_err(MoveError::Other)?;
    opened.sync_all().map_err(io("sync segment file")).map_err(MoveError::Sync)?;
    failpoint::reached("commit/file-synced");
    layout::create_folder_synced(root, &folder).map_err(MoveError::Other)?;
    fs::rename(file, target).map_err(|source| {
        let path = target.to_owned();
        MoveError::Other(ArchiveError::Io { what: "move segment file into place", path, source })
    })?;
    failpoint::reached("commit/moved");
    Ok(folder)
}

/// Prepares `target` for footage that arrives. If there is already another file, which a lost index knew
/// about, it is moved to `discarded/`.
pub(super) fn clear_target(
    root: &Path,
    target: &Path,
    file: &Path,
    (record, seq, segment): (&LedgerRecord, Seq, &proto::Segment),
) -> Result<()> {
    let was_here = record.held().contains(seq.0) || record.damaged().contains(seq.0);
    if was_here || file == target || !target.exists() {
        return Ok(());
    }
    match check(target, segment, &mut |_, _| true) {
        FileCheckResult::Intact => Ok(()),
        _ => move_to_discarded(root, target),
    }
}

/// Moves one file on an additional disk, durably.
pub(super) fn place_one(disk: &Arc<Disk>, target: &Path, file: &Path) -> Result<DiskNumber> {
    let folder = move_on(disk, target, file)?;
    sync_folder(disk, &folder)?;
    Ok(disk.number())
}

/// Moves the files of a group that are on additional disks. Changes whose files can't be moved are answered
/// with an error and removed.
pub(super) fn place_group(inner: &Inner, group: Vec<Job>) -> (Vec<Job>, PlacedFiles) {
    let mut placed = PlacedFiles::new();
    if !inner.disks.is_multi_disk() {
        return (group, placed);
    }
    let mut moved: BTreeMap<PathBuf, BTreeSet<PathBuf>> = BTreeMap::new();
    let mut left = Vec::with_capacity(group.len());
    for job in group {
        let (disk, file, target) = match isolate(|| wanted(inner, &job.change)) {
            Ok(Some(wanted)) => wanted,
            Ok(None) => {
                left.push(job);
                continue;
            }
            Err(error) => {
                let _ = job.reply.send(Err(error)); // the caller may be gone
                continue;
            }
        };
        match move_on(&disk, &target, &file) {
            Ok(folder) => {
                placed.insert(file.clone(), disk.number());
                moved.entry(folder).or_default().insert(file);
                left.push(job);
            }
            Err(error) => drop(job.reply.send(Err(error))),
        }
    }
    for (folder, files) in moved {
        let disk = inner.disks.of_path(&folder);
        if let Err(error) = sync_folder(&disk, &folder) {
            placed.retain(|file, _| !files.contains(file));
            refuse(&mut left, &files, &error);
        }
    }
    (left, placed)
}

/// Answers the changes that these files belong to with an error.
fn refuse(jobs: &mut Vec<Job>, files: &BTreeSet<PathBuf>, error: &ArchiveError) {
    let theirs = |job: &mut Job| file_of(&job.change).is_some_and(|file| files.contains(file));
    for job in jobs.extract_if(.., theirs) {
        let source = std::io::Error::other(error.to_string());
        let path = file_of(&job.change).cloned().unwrap_or_default();
        let _ = job.reply.send(Err(ArchiveError::Io { what: "move segment file into place", path, source }));
    }
}

fn file_of(change: &ArchiveChange) -> Option<&PathBuf> {
    match change {
        ArchiveChange::Append { file, .. } => file.as_ref(),
        ArchiveChange::Bytes { file, .. } => Some(file),
        _ => None,
    }
}

/// The disk, the file of a change and its final path, if it is on an additional disk and the change seems
/// valid. The final check is made when the change is applied.
fn wanted(inner: &Inner, change: &ArchiveChange) -> Result<Option<(Arc<Disk>, PathBuf, PathBuf)>> {
    let Some(file) = file_of(change) else { return Ok(None) };
    let disk = inner.disks.of_path(file);
    if disk.number() == FIRST {
        return Ok(None);
    }
    let Some((ledger, number)) = segment_of(inner, &disk, change)? else { return Ok(None) };
    let Some(site) = inner.read_ledgers().get(ledger).and_then(|record| record.site().ok()) else {
        return Ok(None);
    };
    let target = layout::segment_path(disk.dir(), &site, ledger, number);
    Ok(Some((disk, file.clone(), target)))
}

fn segment_of<'a>(
    inner: &Inner,
    disk: &Disk,
    change: &'a ArchiveChange,
) -> Result<Option<(&'a LedgerId, SegmentNumber)>> {
    let index = &inner.index;
    match change {
        ArchiveChange::Append { ledger, kind, .. } => {
            let segment = match kind {
                Kind::Segment(segment) => Some(segment),
                Kind::Salvage(salvage) => salvage.segment.as_ref(),
                _ => None,
            };
            let Some(number) = segment.map(|segment| SegmentNumber(segment.number)) else { return Ok(None) };
            let ended = inner.read_ledgers().get(ledger).is_none_or(|record| record.ended);
            Ok((!ended && index.seq_of(ledger, number)?.is_none()).then_some((ledger, number)))
        }
        ArchiveChange::Bytes { ledger, seq, file } => {
            let entry = index.entry(ledger, *seq)?;
            let Some(segment) = entry.as_ref().and_then(|(_, entry)| entry.segment()) else {
                return Ok(None);
            };
            let number = SegmentNumber(segment.number);
            let is_its_own = index.seq_of(ledger, number)? == Some(*seq);
            let freed =
                index.is_freed(ledger, number)? || index.is_outdated(disk.number(), ledger, number)?;
            if !is_its_own || freed {
                return Ok(None);
            }
            let record = inner.read_ledgers().get(ledger).cloned();
            if let Some(record) = record {
                let target = layout::segment_path(disk.dir(), &record.site()?, ledger, number);
                clear_target(disk.dir(), &target, file, (&record, *seq, segment))?;
            }
            Ok(Some((ledger, number)))
        }
        _ => Ok(None),
    }
}

fn move_on(disk: &Arc<Disk>, target: &Path, file: &Path) -> Result<PathBuf> {
    if !disk.accepts_files() {
        let source = std::io::Error::other(disk.unavailable_reason().unwrap_or_default());
        return Err(ArchiveError::Io { what: "move segment file into place", path: file.to_owned(), source });
    }
    move_synced(disk.dir(), file, target).map_err(|failed| {
        match &failed {
            MoveError::Sync(error) => disk.fail(&error.to_string()),
            MoveError::Other(ArchiveError::Io { source, .. }) => disk.suspect_unless_full(source),
            MoveError::Other(_) => {}
        }
        failed.error()
    })
}

fn sync_folder(disk: &Disk, folder: &Path) -> Result<()> {
    layout::sync_folder(folder).inspect_err(|error| disk.fail(&error.to_string()))
}
