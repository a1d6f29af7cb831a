//! The file of a segment while it is being recorded.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use service::failpoint;
use wire::{LedgerId, SegmentNumber};

use super::disks::Disk;
use super::{ArchiveError, Result, layout};

pub struct OpenSegment {
    path: PathBuf,
    file: Arc<File>,
    /// The file's disk, if it belongs to an open archive.
    disk: Option<Arc<Disk>>,
    /// The length of all complete parts.
    length: u64,
    /// Does the file contain exactly what was written? False after a failed sync.
    sound: bool,
}

/// Where a part is in its file. It keeps the file open.
#[derive(Clone, Debug)]
pub struct WrittenPart {
    file: Arc<File>,
    offset: u64,
    length: usize,
}

impl WrittenPart {
    pub fn read(&self) -> std::io::Result<Bytes> {
        let mut data = vec![0; self.length];
        self.file.read_exact_at(&mut data, self.offset)?;
        Ok(data.into())
    }
}

impl OpenSegment {
    /// Creates the file on a disk.
    pub(super) fn create_on(disk: Arc<Disk>, ledger: &LedgerId, number: SegmentNumber) -> Result<Self> {
        let created = Self::create(disk.dir(), ledger, number);
        if let Err(ArchiveError::Io { source, .. }) = &created {
            disk.suspect_unless_full(source);
        }
        Ok(Self { disk: Some(disk), ..created? })
    }

    /// Creates the file in the folder of an archive or a disk. It must not exist, since a run never writes
    /// a segment twice.
    pub fn create(archive: &Path, ledger: &LedgerId, number: SegmentNumber) -> Result<Self> {
        let path = layout::open_segment_path(archive, ledger, number);
        let folder = path.parent().unwrap_or(archive);
        layout::create_folder_synced(archive, folder)?;
        let made = OpenOptions::new().create_new(true).append(true).read(true).open(&path);
        let file = made.map_err(ArchiveError::io("create segment file", &path))?;
        layout::sync_folder(folder)?;
        Ok(Self { path, file: Arc::new(file), disk: None, length: 0, sound: true })
    }

    /// Is there space for this many more bytes?
    pub fn admits(&self, bytes: u64) -> bool {
        self.disk.as_ref().is_none_or(|disk| disk.disk_space().admits_append(bytes))
    }

    /// Appends and syncs a part, so that it survives a power failure. If there is no space, the file stays
    /// unchanged, and the part can be tried again.
    pub fn append(&mut self, part: &[u8]) -> Result<()> {
        let failed = ArchiveError::io("write segment file", &self.path);
        if let Some(why) = self.disk.as_ref().and_then(|disk| disk.unavailable_reason()) {
            self.sound = false;
            return Err(failed(std::io::Error::other(why)));
        }
        if !self.sound {
            return Err(failed(std::io::Error::other("an earlier write has failed")));
        }
        if let Err(source) = (&*self.file).write_all(part) {
            self.sound = self.file.set_len(self.length).is_ok();
            if let Some(disk) = &self.disk {
                disk.suspect_unless_full(&source);
            }
            return Err(failed(source));
        }
        failpoint::reached("fragment/written");
        if let Err(source) = self.file.sync_data() {
            self.sound = false;
            if let Some(disk) = &self.disk {
                disk.fail(&source.to_string());
            }
            return Err(failed(source));
        }
        failpoint::reached("fragment/synced");
        self.length += part.len() as u64;
        Ok(())
    }

    /// The last `length` bytes that were appended.
    pub fn last_part(&self, length: usize) -> WrittenPart {
        WrittenPart { file: self.file.clone(), offset: self.length.saturating_sub(length as u64), length }
    }

    /// Does the file contain exactly the parts that were appended?
    pub fn is_intact(&self) -> bool {
        self.sound
    }

    /// Deletes the file.
    pub fn discard(self) {
        let _ = std::fs::remove_file(&self.path); // if this fails, the next start examines it
    }

    /// Ends writing and returns the path for [`super::ArchiveChange::Append`].
    pub fn close(self) -> PathBuf {
        self.path
    }
}
