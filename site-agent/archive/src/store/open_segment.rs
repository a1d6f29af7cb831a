//! The file of a segment while it is being recorded.
//!
//! On an additional disk its parts also stay in memory. If that disk fails or hangs, the whole segment is written to
//! another one, and nothing of it is lost.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use service::failpoint;
use wire::{LedgerId, SegmentNumber};

use super::disks::{Disk, FIRST};
use super::{ArchiveError, Inner, Result, layout};
use crate::disk_calls::{self, DiskFile, Wait};

/// A longer segment doesn't stay in memory. If its disk fails, it is recovered when that is back.
const KEPT_BYTES_MAX: u64 = 64 << 20;

pub struct OpenSegment {
    path: PathBuf,
    file: Arc<DiskFile>,
    /// Set if it belongs to an open archive.
    home: Option<Home>,
    /// All that was appended, if the segment can move to another disk.
    kept: Option<Vec<Bytes>>,
    /// The length of all complete parts.
    length: u64,
    /// Does the file contain exactly what was written? False after a failed sync.
    sound: bool,
}

struct Home {
    archive: Weak<Inner>,
    disk: Arc<Disk>,
    ledger: LedgerId,
    number: SegmentNumber,
}

/// Where a part can be read again. It keeps the file open.
#[derive(Clone, Debug)]
pub struct WrittenPart(Place);

#[derive(Clone, Debug)]
enum Place {
    File { file: Arc<DiskFile>, offset: u64, length: u64 },
    Memory(Bytes),
}

impl WrittenPart {
    pub fn read(&self) -> std::io::Result<Bytes> {
        match &self.0 {
            Place::File { file, offset, length } => file.read_at(*offset, *length).map(Bytes::from),
            Place::Memory(data) => Ok(data.clone()),
        }
    }
}

impl OpenSegment {
    /// Creates the file on a disk that has room for `bytes`. If that disk fails meanwhile, it takes another.
    pub(super) fn create_in(
        archive: &Arc<Inner>,
        ledger: &LedgerId,
        number: SegmentNumber,
        bytes: u64,
    ) -> Result<Self> {
        loop {
            let disk = archive.disks.choose(ledger, number, bytes)?;
            let created = disk.timed(|| Self::create(disk.dir(), ledger, number));
            if let Err(ArchiveError::Io { source, .. }) = &created {
                disk.suspect_unless_full(source);
            }
            if created.is_ok() || disk.is_in_use() {
                let kept = (disk.number() != FIRST).then(Vec::new);
                let home = Home { archive: Arc::downgrade(archive), disk, ledger: ledger.clone(), number };
                return Ok(Self { home: Some(home), kept, ..created? });
            }
        }
    }

    /// Creates the file in the folder of an archive or a disk. It must not exist, since a run never writes
    /// a segment twice.
    pub fn create(archive: &Path, ledger: &LedgerId, number: SegmentNumber) -> Result<Self> {
        let path = layout::open_segment_path(archive, ledger, number);
        let folder = path.parent().unwrap_or(archive);
        layout::create_folder_synced(archive, folder)?;
        let made = DiskFile::open_with(
            &path,
            File::options().create_new(true).append(true).read(true),
            Wait::Limited,
        );
        let file = made.map_err(ArchiveError::io("create segment file", &path))?;
        layout::sync_folder(folder)?;
        Ok(Self { path, file: Arc::new(file), home: None, kept: None, length: 0, sound: true })
    }

    fn disk(&self) -> Option<Arc<Disk>> {
        self.home.as_ref().map(|home| home.disk.clone())
    }

    /// Is there space for this many more bytes?
    pub fn admits(&self, bytes: u64) -> bool {
        self.disk().is_none_or(|disk| !disk.is_in_use() || disk.disk_space().admits_append(bytes))
    }

    /// Appends and syncs a part, so that it survives a power failure. If there is no space, the file stays
    /// unchanged, and the part can be tried again.
    pub fn append(&mut self, part: &[u8]) -> Result<()> {
        loop {
            let done = match self.disk() {
                Some(disk) => disk.timed(|| self.append_here(part)),
                None => self.append_here(part),
            };
            if done.is_ok() || !self.leave_failed_disk() {
                return done;
            }
        }
    }

    fn append_here(&mut self, part: &[u8]) -> Result<()> {
        let (failed, disk) = (ArchiveError::io("write segment file", &self.path), self.disk());
        if let Some(why) = disk.as_ref().and_then(|disk| disk.unavailable_reason()) {
            self.sound = false;
            return Err(failed(std::io::Error::other(why)));
        }
        if !self.sound {
            return Err(failed(std::io::Error::other("an earlier write has failed")));
        }
        if let Err(source) = self.file.write_all(part) {
            let length = self.length;
            self.sound = self.file.call(move |file| file.set_len(length)).is_ok();
            if let Some(disk) = &disk {
                disk.suspect_unless_full(&source);
            }
            return Err(failed(source));
        }
        failpoint::reached("fragment/written");
        if let Err(source) = self.file.call(File::sync_data) {
            self.sound = false;
            if let Some(disk) = &disk {
                disk.fail(&source.to_string());
            }
            return Err(failed(source));
        }
        failpoint::reached("fragment/synced");
        self.length += part.len() as u64;
        match &mut self.kept {
            Some(kept) if self.length <= KEPT_BYTES_MAX => kept.push(Bytes::copy_from_slice(part)),
            kept => *kept = None,
        }
        Ok(())
    }

    /// If its disk is out of use, writes the segment to another one. Returns whether it did. The old file is deleted when
    /// its disk is back.
    fn leave_failed_disk(&mut self) -> bool {
        let (Some(home), Some(kept)) = (&self.home, &self.kept) else { return false };
        let Some(archive) = home.archive.upgrade().filter(|_| !home.disk.is_in_use()) else { return false };
        let Ok(mut moved) = Self::create_in(&archive, &home.ledger, home.number, self.length) else {
            return false;
        };
        if moved.append(&kept.concat()).is_err() {
            moved.discard();
            return false;
        }
        tracing::info!(from = %self.path.display(), to = %moved.path.display(), "moved an open segment to another disk");
        *self = moved;
        true
    }

    /// The part that was appended last, which has `length` bytes.
    pub fn last_part(&self, length: usize) -> WrittenPart {
        let kept = self.kept.as_ref().and_then(|kept| kept.last()).filter(|part| part.len() == length);
        let (file, length) = (self.file.clone(), length as u64);
        WrittenPart(match kept {
            Some(part) => Place::Memory(part.clone()),
            None => Place::File { file, offset: self.length.saturating_sub(length), length },
        })
    }

    /// Does the file contain exactly the parts that were appended?
    pub fn is_intact(&self) -> bool {
        self.sound
    }

    /// Deletes the file.
    pub fn discard(self) {
        let _ = disk_calls::remove_file(&self.path); // if this fails, the next start examines it
    }

    /// Passes the file's path to `submit`, for [`super::ArchiveChange::Append`]. If its disk fails meanwhile, the segment
    /// moves to another one and is submitted again. Nothing may be appended afterwards.
    pub fn commit<T>(&mut self, mut submit: impl FnMut(PathBuf) -> Result<T>) -> Result<T> {
        self.leave_failed_disk();
        loop {
            let done = submit(self.path.clone());
            if done.is_ok() || !self.leave_failed_disk() {
                return done;
            }
        }
    }

    /// Ends writing and returns the path for [`super::ArchiveChange::Append`].
    pub fn close(self) -> PathBuf {
        self.path
    }
}
