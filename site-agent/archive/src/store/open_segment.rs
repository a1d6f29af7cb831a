//! The file of a segment while it is being recorded.
//!
//! In an archive of several disks its parts also stay in memory. If its disk fails or hangs, the whole segment is written to
//! another one, and nothing of it is lost. If the first disk hangs and no other has room, the segment ends with the last part
//! that was written, and can be committed when the disk is back.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Instant;

use bytes::Bytes;
use service::disk_calls::{self, DiskFile, Wait, is_timeout};
use service::failpoint;
use wire::footage_key::FileKey;
use wire::{LedgerId, SegmentNumber};

use super::disks::Disk;
use super::error::means_no_space;
use super::file_syncs::FileSyncs;
use super::{ArchiveError, Inner, Result, layout};
use crate::footage_files::format::Record;
use crate::footage_files::{PartHashes, SegmentEncoder};

/// A longer segment doesn't stay in memory. If its disk fails, it is recovered when that is back.
const KEPT_BYTES_MAX: u64 = 64 << 20;

pub struct OpenSegment {
    path: PathBuf,
    file: Arc<DiskFile>,
    syncs: FileSyncs,
    encoder: SegmentEncoder,
    /// What the last part takes in the file.
    last_bytes: usize,
    /// Set if it belongs to an open archive.
    home: Option<Home>,
    /// All that was appended, if the segment can move to another disk.
    kept: Option<Vec<Bytes>>,
    /// The length of all complete parts.
    length: u64,
    /// Does the file contain exactly what was written? False after a failed sync.
    sound: bool,
    /// The first disk didn't answer a sync or a write, which may still add bytes after `length`.
    has_unanswered_write: bool,
}

struct Home {
    archive: Weak<Inner>,
    disk: Arc<Disk>,
    ledger: LedgerId,
    number: SegmentNumber,
}

/// Where a part can be read again. It keeps the file open.
#[derive(Clone, Debug)]
pub struct WrittenPart(Place, Option<FileKey>);

#[derive(Clone, Debug)]
enum Place {
    File { file: Arc<DiskFile>, offset: u64, length: u64 },
    Memory(Bytes),
}

impl WrittenPart {
    pub fn read(&self) -> std::io::Result<Bytes> {
        let stored = match &self.0 {
            Place::File { file, offset, length } => file.read_at(*offset, *length)?.into(),
            Place::Memory(data) => data.clone(),
        };
        match &self.1 {
            Some(key) => Record::parse(&stored)?.open(key).map(Bytes::from),
            None => Ok(stored),
        }
    }
}

impl OpenSegment {
    /// Creates the file on a disk that has room for `bytes`. If that disk fails or refuses it, it takes another.
    pub(super) fn create_in(
        archive: &Arc<Inner>,
        ledger: &LedgerId,
        number: SegmentNumber,
        bytes: u64,
    ) -> Result<Self> {
        loop {
            let disk = archive.disks.choose(ledger, number, bytes)?;
            let is_last_resort = disk.is_in_use() && !disk.takes_parts();
            let was_refusing = disk.is_refusing();
            let created = Self::create_on(&disk, ledger, number);
            if let Err(ArchiveError::Io { source, .. }) = &created {
                disk.note_write_error(source, bytes);
                if means_no_space(source)
                    && !was_refusing
                    && disk.is_refusing()
                    && archive.disks.is_multi_disk()
                {
                    continue;
                }
            }
            if created.is_ok() || is_last_resort || disk.takes_parts() {
                let kept = archive.disks.is_multi_disk().then(Vec::new);
                let home = Home { archive: Arc::downgrade(archive), disk, ledger: ledger.clone(), number };
                return Ok(Self { home: Some(home), kept, ..created? });
            }
        }
    }

    fn create_on(disk: &Disk, ledger: &LedgerId, number: SegmentNumber) -> Result<Self> {
        let Some(calls) = disk.calls_of_first() else { return Self::create(disk.dir(), ledger, number) };
        let path = layout::open_segment_path(disk.dir(), ledger, number);
        let (dir, new) = (disk.dir().to_owned(), path.clone());
        let created = calls.run(Wait::Limited, move || Ok(create_file(&dir, &new)));
        let file = created.map_err(ArchiveError::io("create a segment file in", disk.dir()))??;
        Ok(Self::of_file(path, file.guarded_by(calls)))
    }

    /// Creates a plain file in the folder of an archive or a disk. It must not exist, since a run never writes
    /// a segment twice.
    pub fn create(archive: &Path, ledger: &LedgerId, number: SegmentNumber) -> Result<Self> {
        let path = layout::open_segment_path(archive, ledger, number);
        let file = create_file(archive, &path)?;
        Ok(Self::of_file(path, file))
    }

    fn of_file(path: PathBuf, file: DiskFile) -> Self {
        let file = Arc::new(file);
        Self {
            syncs: FileSyncs::new(file.clone(), path.parent().map(Path::to_owned)),
            path,
            file,
            encoder: SegmentEncoder::default(),
            last_bytes: 0,
            home: None,
            kept: None,
            length: 0,
            sound: true,
            has_unanswered_write: false,
        }
    }

    pub(super) fn with_encoder(self, encoder: SegmentEncoder) -> Self {
        Self { encoder, ..self }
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
        self.append_with(None, |encoder| encoder.encode(&Bytes::copy_from_slice(part)))
    }

    /// Appends a part without copying or hashing it. Its sync begins by `due`, after this has returned. A failure of that sync is
    /// reported for the next part or the commit.
    pub fn append_part(&mut self, part: &media::SegmentPart, due: Instant) -> Result<()> {
        self.append_with(Some(due), |encoder| {
            encoder.encode_hashed(&part.data, &PartHashes { own: part.hash, running: part.running_hash })
        })
    }

    /// Like [`Self::append`] for several parts, with one sync.
    pub fn append_all(&mut self, parts: &[Bytes]) -> Result<()> {
        self.append_with(None, |encoder| {
            Vec::from_iter(parts.iter().map(|part| encoder.encode(part))).concat().into()
        })
    }

    fn append_with(
        &mut self,
        due: Option<Instant>,
        encode: impl FnOnce(&mut SegmentEncoder) -> Bytes,
    ) -> Result<()> {
        let (mut encoder, head_bytes) = (self.encoder.clone(), self.encoder.head_bytes());
        let stored = encode(&mut encoder);
        self.append_stored(&stored, due)?;
        (self.encoder, self.last_bytes) = (encoder, stored.len().saturating_sub(head_bytes));
        Ok(())
    }

    fn append_stored(&mut self, part: &Bytes, due: Option<Instant>) -> Result<()> {
        loop {
            let done = self.append_here(part, due);
            if done.is_ok() || !self.leave_failed_disk() {
                return done;
            }
        }
    }

    /// Without `due`, it waits for the sync.
    fn append_here(&mut self, part: &Bytes, due: Option<Instant>) -> Result<()> {
        if let Some(why) = self.disk().and_then(|disk| disk.unavailable_reason()) {
            self.sound = false;
            return Err(self.write_error(std::io::Error::other(why)));
        }
        if !self.sound || self.has_unanswered_write {
            return Err(self.write_error(std::io::Error::other("an earlier write has failed")));
        }
        // The sync of an earlier part may have failed since.
        self.check_sync(self.syncs.sync_by(self.length, None), 0)?;
        if let Err(source) = self.file.write_all(part) {
            if self.is_timeout_of_first(&source) {
                self.has_unanswered_write = true;
                return Err(self.write_error(source));
            }
            let length = self.length;
            self.sound = self.file.call(move |file| file.set_len(length)).is_ok();
            if let Some(disk) = self.disk() {
                disk.note_write_error(&source, part.len() as u64);
            }
            return Err(self.write_error(source));
        }
        failpoint::reached("fragment/written");
        let length = self.length + part.len() as u64;
        let synced = match due {
            Some(_) => self.syncs.sync_by(length, due),
            None => self.syncs.sync_now(length),
        };
        self.check_sync(synced, part.len() as u64)?;
        self.length = length;
        match &mut self.kept {
            Some(kept) if self.length <= KEPT_BYTES_MAX => kept.push(part.clone()),
            kept => *kept = None,
        }
        Ok(())
    }

    /// Stops using the file and its disk if a sync has failed while `new_bytes` were being added.
    fn check_sync(&mut self, synced: std::io::Result<()>, new_bytes: u64) -> Result<()> {
        synced.map_err(|source| {
            if self.is_timeout_of_first(&source) {
                self.has_unanswered_write = true;
                return self.write_error(source);
            }
            self.sound = false;
            if let Some(disk) = self.disk() {
                // A network share may report its quota only now.
                disk.note_write_error(&source, new_bytes);
                disk.fail(&source.to_string());
            }
            self.write_error(source)
        })
    }

    fn is_timeout_of_first(&self, error: &std::io::Error) -> bool {
        is_timeout(error) && self.disk().is_some_and(|disk| disk.calls_of_first().is_some())
    }

    fn write_error(&self, source: std::io::Error) -> ArchiveError {
        ArchiveError::io("write segment file", &self.path)(source)
    }

    /// Calls `listener` once the parts so far would survive a power failure, perhaps on another thread. It must be brief. If the
    /// sync fails, it is never called.
    pub fn when_synced(&self, listener: impl FnOnce() + Send + 'static) {
        self.syncs.when_synced(listener);
    }

    /// The syncs of its present file.
    pub fn syncs(&self) -> &FileSyncs {
        &self.syncs
    }

    /// Makes the status say for a while that its disk has cost frames.
    pub fn note_too_slow(&self) {
        if let Some(disk) = self.disk() {
            disk.note_too_slow();
        }
    }

    /// Whether it can't be committed until the first disk answers again.
    pub fn waits_for_disk(&self) -> bool {
        self.has_unanswered_write && self.disk().is_some_and(|disk| !disk.takes_parts())
    }

    /// The disk takes calls again only after the unanswered one has returned, so nothing can follow the cut.
    fn cut_unanswered_write(&mut self) -> Result<()> {
        if self.has_unanswered_write {
            let length = self.length;
            let cut = self.file.call(move |file| file.set_len(length).and_then(|()| file.sync_data()));
            cut.map_err(ArchiveError::io("truncate segment file", &self.path))?;
            self.has_unanswered_write = false;
        }
        Ok(())
    }

    /// If its disk is out of use, writes the segment to another one. Returns whether it did. The old file is deleted when
    /// its disk is back.
    fn leave_failed_disk(&mut self) -> bool {
        let (Some(home), Some(kept)) = (&self.home, &self.kept) else { return false };
        let Some(archive) = home.archive.upgrade().filter(|_| !home.disk.takes_parts()) else { return false };
        let Ok(mut moved) = Self::create_in(&archive, &home.ledger, home.number, self.length) else {
            return false;
        };
        if moved.append_stored(&kept.concat().into(), None).is_err() {
            moved.discard();
            return false;
        }
        tracing::info!(from = %self.path.display(), to = %moved.path.display(), "moved an open segment to another disk");
        (moved.encoder, moved.last_bytes) = (self.encoder.clone(), self.last_bytes);
        let left = std::mem::replace(self, moved);
        if left.disk().is_some_and(|disk| disk.is_in_use()) {
            left.discard(); // nobody searches the first disk when it is back
        }
        true
    }

    /// The part that was appended last, by itself.
    pub fn last_part(&self) -> WrittenPart {
        let length = self.last_bytes as u64;
        let place = match self.kept.as_ref().and_then(|kept| kept.last()) {
            Some(stored) => Place::Memory(stored.slice(stored.len() - self.last_bytes..)),
            None => Place::File { file: self.file.clone(), offset: self.length - length, length },
        };
        WrittenPart(place, self.encoder.key().cloned())
    }

    /// Does the file contain exactly the parts that were appended?
    pub fn is_intact(&self) -> bool {
        self.sound
    }

    /// Deletes the file.
    pub fn discard(self) {
        let disk = self.disk();
        // If this fails, the next start examines it.
        let remove = move || disk_calls::remove_file(&self.path);
        match disk.as_ref().and_then(|disk| disk.calls_of_first()) {
            Some(calls) if calls.is_suspended() => calls.run_later(move || drop(remove())),
            Some(calls) => drop(calls.run(Wait::Limited, remove)),
            None => drop(remove()),
        }
    }

    /// Passes the file's path to `submit`, for [`super::ArchiveChange::Append`]. If its disk fails meanwhile, the segment
    /// moves to another one and is submitted again. Nothing may be appended afterwards.
    pub fn commit<T>(&mut self, mut submit: impl FnMut(PathBuf) -> Result<T>) -> Result<T> {
        self.leave_failed_disk();
        self.cut_unanswered_write()?;
        loop {
            // The commit syncs the file too, but wouldn't learn of an error that a sync of its parts has got.
            let done = self.check_sync(self.syncs.sync_now(self.length), 0).and_then(|()| {
                self.free_spare_blocks();
                submit(self.path.clone())
            });
            if done.is_ok() || !self.leave_failed_disk() {
                return done;
            }
        }
    }

    /// Waits for the round that syncs the last part. Nothing may be appended afterwards.
    pub fn await_round(&self) {
        // Beforehand, so that this needs no sync of its own.
        self.free_spare_blocks();
        self.syncs.wait();
    }

    /// If that fails, they are freed with the file.
    fn free_spare_blocks(&self) {
        let length = self.length;
        if self.syncs.take_spare_blocks() {
            let _ = self.file.call(move |file| file.set_len(length));
        }
    }

    /// Ends writing and returns the path for [`super::ArchiveChange::Append`].
    pub fn close(self) -> PathBuf {
        self.path
    }
}

/// Its name is synced with its first part.
fn create_file(archive: &Path, path: &Path) -> Result<DiskFile> {
    let folder = path.parent().unwrap_or(archive);
    layout::create_folder_synced(archive, folder)?;
    let made =
        DiskFile::open_with(path, File::options().create_new(true).append(true).read(true), Wait::Limited);
    made.map_err(ArchiveError::io("create segment file", path))
}
