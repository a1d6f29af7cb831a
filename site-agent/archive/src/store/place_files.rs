//! Moves a file to its final path, durably.
//!
//! After a failed sync, the kernel no longer knows which pages weren't written, so a retry could falsely succeed. An
//! additional disk is then taken out of use, and only its changes fail. If it is the first disk, the archive is poisoned.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use service::disk_calls::{self, DiskFile};
use service::failpoint;
use wire::{LedgerId, SegmentNumber, SiteId, proto};

use super::damage::move_to_discarded;
use super::disk_number::FIRST;
use super::disks::Disk;
use super::{ArchiveError, Inner, Result, layout};
use crate::compare::{FileCheckResult, check, forget_file};

pub(super) struct Placement {
    disk: Arc<Disk>,
    file: PathBuf,
    target: PathBuf,
    /// Set if the index knows of no file at the target. A lost index may have known one, so whatever is there and doesn't
    /// match this is moved to `discarded/`.
    pub(super) replaces_only: Option<proto::Segment>,
    /// Nobody is about to read the file, and it would push the index out of the page cache.
    pub(super) leaves_cache: bool,
}

impl Placement {
    pub(super) fn new(
        inner: &Inner,
        file: &Path,
        site: &SiteId,
        ledger: &LedgerId,
        number: SegmentNumber,
    ) -> Self {
        let disk = inner.disks.of_path(file);
        let target = layout::segment_path(disk.dir(), site, ledger, number);
        Self { disk, file: file.to_owned(), target, replaces_only: None, leaves_cache: false }
    }

    pub(super) fn disk(&self) -> &Disk {
        &self.disk
    }

    pub(super) fn folder(&self) -> &Path {
        self.target.parent().unwrap_or(self.disk.dir())
    }

    /// Fails if the disk has failed at any time since the placement was made.
    pub(super) fn check_disk(&self, inner: &Inner) -> Result<()> {
        if let Some(why) = inner.poison.get() {
            return Err(ArchiveError::Poisoned(why.clone()));
        }
        if self.disk.accepts_files() {
            return Ok(());
        }
        let source = std::io::Error::other(self.disk.unavailable_reason().unwrap_or_default());
        Err(ArchiveError::Io { what: "move segment file into place", path: self.file.clone(), source })
    }

    /// Syncs the file and renames it. Its folder has yet to be synced.
    pub(super) fn move_synced(&self, inner: &Inner) -> Result<()> {
        self.check_disk(inner)?;
        self.disk.timed(|| {
            self.try_move(inner).inspect_err(|error| {
                if let ArchiveError::Io { source, .. } = error {
                    self.disk.note_write_error(source, 0);
                }
            })
        })
    }

    fn try_move(&self, inner: &Inner) -> Result<()> {
        let io = |what| move |source| ArchiveError::Io { what, path: self.file.clone(), source };
        let opened = DiskFile::open(&self.file).map_err(io("open segment file"))?;
        opened
            .call(File::sync_all)
            .map_err(io("sync segment file"))
            .inspect_err(|error| self.fail_disk(inner, error))?;
        failpoint::reached("commit/file-synced");
        if self.leaves_cache {
            forget_file(&opened);
        }
        self.clear_target()?;
        layout::create_folder_synced(self.disk.dir(), self.folder())?;
        disk_calls::rename(&self.file, &self.target)
            .map_err(ArchiveError::io("move segment file into place", &self.target))?;
        failpoint::reached("commit/moved");
        let room = self.disk.disk_space();
        if room.refusals().awaits_footage() {
            let bytes = disk_calls::length(&self.target).ok().flatten().unwrap_or(0);
            room.refusals().note_stored(bytes, wire::clock::now());
        }
        Ok(())
    }

    fn clear_target(&self) -> Result<()> {
        let Some(segment) = &self.replaces_only else { return Ok(()) };
        if self.file == self.target || !disk_calls::exists(&self.target) {
            return Ok(());
        }
        match check(&self.target, segment, &mut |_, _| true) {
            FileCheckResult::Intact => Ok(()),
            _ => move_to_discarded(self.disk.dir(), &self.target),
        }
    }

    fn fail_disk(&self, inner: &Inner, error: &ArchiveError) {
        match self.disk.number() {
            FIRST => inner.poison(&error.to_string()),
            _ => self.disk.fail(&error.to_string()),
        }
    }
}

/// Syncs the folder into which these files were moved. Returns the result for each.
pub(super) fn sync_shared_folder(inner: &Inner, folder: &Path, moved: &[&Placement]) -> Vec<Result<()>> {
    let Some(first) = moved.first() else { return Vec::new() };
    if let Err(error) = first.disk.timed(|| layout::sync_folder(folder)) {
        moved.iter().for_each(|placement| placement.fail_disk(inner, &error));
    }
    moved.iter().map(|placement| placement.check_disk(inner)).collect()
}
