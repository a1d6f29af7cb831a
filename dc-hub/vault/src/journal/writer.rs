//! The writer thread: writes all waiting parts, syncs once, and notifies the senders.

use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, IoSlice, Write};
use std::mem::DropGuard;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use archive::{DiskSpace, SpaceReservation};
use parking_lot::Mutex;
use service::failpoint;
use tokio::sync::{mpsc, oneshot};

use super::file::{FILE_HEAD_BYTES, Marker};
use super::{Inner, JournalError, NewJournalPart, file, io};

/// Number of waiting parts. Further senders have to wait, which slows down the site's QUIC stream.
const QUEUE_SIZE: usize = 4096;
/// Approximate limit of bytes that are synced together. Between these, it follows [`FREE_PART`].
const GROUP_BYTES: RangeInclusive<u64> = 16 << 20..=64 << 20;
/// Live parts wait until the last group began this long ago: a sync costs more CPU time than a part.
const LIVE_SYNC_INTERVAL: Duration = Duration::from_millis(50);
/// A file takes at most one part of so many of the free space. It can't be deleted while it is written, and on a small disk it would
/// leave no room for its own segments.
const FREE_PART: u64 = 16;

pub(super) struct Job {
    pub(super) part: NewJournalPart,
    pub(super) is_live: bool,
    pub(super) reply: oneshot::Sender<Result<(), JournalError>>,
}

pub(super) struct Writer {
    inner: Arc<Inner>,
    room: DiskSpace,
    file: File,
    marker: Marker,
    number: u64,
    bytes: u64,
    bytes_max: u64,
    /// Begin a new file: a full disk may have left an incomplete record in this one.
    ended: bool,
}

pub(super) fn start(
    inner: Arc<Inner>,
    bytes_max: u64,
) -> Result<(mpsc::Sender<Job>, Arc<Mutex<Writer>>), JournalError> {
    let number = inner.take_file_number();
    let (jobs, mut waiting) = mpsc::channel::<Job>(QUEUE_SIZE);
    let ((file, marker), room) = (create(&inner, number)?, DiskSpace::new(&inner.dir));
    let writer =
        Writer { inner, room, file, marker, number, bytes: FILE_HEAD_BYTES, bytes_max, ended: false };
    writer.inner.index.write().begin_file(number);
    let dir = writer.inner.dir.clone();
    let writer = Arc::new(Mutex::new(writer));
    let shared = writer.clone();
    let run = move || {
        // If this thread panics, the journal rejects everything, and the hub must be restarted.
        let _guard = DropGuard::new(writer.lock().inner.clone(), |inner| {
            if std::thread::panicking() {
                let _ = inner.poison.set("its writer thread has panicked".to_owned()); // another reason does as well
            }
        });
        let mut last_began = wire::clock::now();
        while let Some(first) = waiting.blocking_recv() {
            let small_disk_max =
                writer.lock().room.recent_free_bytes().map_or(u64::MAX, |free| free / FREE_PART);
            let most = small_disk_max.clamp(*GROUP_BYTES.start(), *GROUP_BYTES.end());
            let mut group = vec![first];
            let is_full = fill(&mut group, &mut waiting, most);
            if !is_full && group.iter().all(|job| job.is_live) {
                std::thread::sleep(LIVE_SYNC_INTERVAL.saturating_sub(last_began.elapsed()));
                fill(&mut group, &mut waiting, most);
            }
            last_began = wire::clock::now();
            writer.lock().commit(group, small_disk_max);
        }
    };
    let spawned = std::thread::Builder::new().name("tail-journal".into()).spawn(run);
    spawned.map_err(|error| io("start writer of", &dir, error))?;
    Ok((jobs, shared))
}

/// Adds waiting jobs to a group. Returns whether it has reached `most` bytes.
fn fill(group: &mut Vec<Job>, waiting: &mut mpsc::Receiver<Job>, most: u64) -> bool {
    let mut bytes = bytes(group);
    while bytes < most
        && let Ok(job) = waiting.try_recv()
    {
        bytes += job.part.data.len() as u64;
        group.push(job);
    }
    bytes >= most
}

/// One system call takes up to 1,024 slices.
fn write_all(mut file: &File, mut slices: &mut [IoSlice]) -> std::io::Result<()> {
    while !slices.is_empty() {
        match file.write_vectored(slices) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(written) => IoSlice::advance_slices(&mut slices, written),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn bytes(group: &[Job]) -> u64 {
    group.iter().map(|job| job.part.data.len() as u64).sum()
}

pub(super) fn create(inner: &Inner, number: u64) -> Result<(File, Marker), JournalError> {
    let (path, marker) = (file::path(&inner.dir, number), wire::clock::seed().to_le_bytes());
    let failed = |error| io("make journal file", &path, error);
    let mut created = OpenOptions::new().create_new(true).append(true).open(&path).map_err(failed)?;
    if let Err(error) = created.write_all(&file::begin(marker)) {
        file::delete(&path); // the next attempt makes it anew
        return Err(failed(error));
    }
    wire::durable::sync_folder(&inner.dir).map_err(|error| io("sync folder", &inner.dir, error))?;
    Ok((created, marker))
}

impl Writer {
    pub(super) fn close_file_with_forgotten_parts(&mut self) -> Result<(), JournalError> {
        self.inner.require_healthy()?;
        let needed = FILE_HEAD_BYTES + self.inner.index.read().content(self.number).needed_bytes;
        if self.bytes > needed && self.room.admits(0, SpaceReservation::Media) {
            self.rotate().inspect_err(|error| self.inner.poison_unless_harmless(error))?;
        }
        Ok(())
    }

    fn commit(&mut self, group: Vec<Job>, small_disk_max: u64) {
        let written = match self.inner.poison.get() {
            Some(why) => Err(JournalError::Poisoned(why.clone())),
            None if !self.room.admits(bytes(&group), SpaceReservation::Media) => {
                Err(JournalError::Full(self.inner.dir.clone()))
            }
            // The disk may fill up between this check and the write.
            None => {
                self.write(&group, small_disk_max).map_err(|error| self.unless_full(error, bytes(&group)))
            }
        };
        if let Err(error) = &written
            && !matches!(error, JournalError::Full(_) | JournalError::Refused(_))
        {
            self.inner.poison(error);
        }
        for job in group {
            let _ = job.reply.send(written.clone()); // whoever asked may be gone
        }
    }

    /// If the disk is full, nothing of the group counts as written, and the next group goes into a new file.
    fn unless_full(&mut self, error: JournalError, bytes: u64) -> JournalError {
        if !error.is_out_of_space() {
            return error;
        }
        self.ended = true;
        match self.room.admits(bytes, SpaceReservation::Media) {
            true => JournalError::Refused(self.inner.dir.clone()),
            false => JournalError::Full(self.inner.dir.clone()),
        }
    }

    fn write(&mut self, group: &[Job], small_disk_max: u64) -> Result<(), JournalError> {
        if self.ended || self.bytes >= self.bytes_max.min(small_disk_max) {
            self.rotate()?;
        }
        let path = file::path(&self.inner.dir, self.number);
        let failed = |error| io("write journal file", &path, error);
        let (mut heads, mut places) = (Vec::new(), Vec::new());
        for job in group {
            let (head, place) = file::encode_head(&job.part, self.marker, self.bytes);
            self.bytes += (head.len() + job.part.data.len()) as u64;
            heads.push(head);
            places.push(place);
        }
        let records = heads.iter().zip(group).flat_map(|(head, job)| [&head[..], &job.part.data[..]]);
        let mut slices: Vec<_> = records.filter(|bytes| !bytes.is_empty()).map(IoSlice::new).collect();
        write_all(&self.file, &mut slices).map_err(failed)?;
        failpoint::reached("journal/written");
        self.file.sync_data().map_err(failed)?;
        failpoint::reached("journal/synced");
        let mut index = self.inner.index.write();
        for (job, place) in group.iter().zip(places) {
            index.insert(&job.part, self.number, place);
        }
        Ok(())
    }

    fn rotate(&mut self) -> Result<(), JournalError> {
        let number = self.inner.take_file_number();
        (self.file, self.marker) = create(&self.inner, number)?;
        (self.number, self.bytes, self.ended) = (number, FILE_HEAD_BYTES, false);
        let unused = self.inner.index.write().begin_file(number);
        if let Some(unused) = unused {
            file::delete(&file::path(&self.inner.dir, unused));
        }
        Ok(())
    }
}
