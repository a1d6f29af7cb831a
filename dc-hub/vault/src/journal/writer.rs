//! The writer thread: writes all waiting parts, syncs once, and notifies the senders.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::sync::Arc;

use archive::{DiskSpace, SpaceReservation};
use service::failpoint;
use tokio::sync::{mpsc, oneshot};

use super::file::{FILE_HEAD_BYTES, Marker};
use super::{Inner, JournalError, NewJournalPart, file, io};

/// Number of waiting parts. Further senders have to wait, which slows down the site's QUIC stream.
const QUEUE_SIZE: usize = 256;
/// Approximate limit of bytes that are synced together.
const GROUP_BYTES: usize = 16 << 20;
/// A file takes at most one part of so many of the free space. It can't be deleted while it is written, and on a small disk it would
/// leave no room for its own segments.
const FREE_PART: u64 = 16;

pub(super) struct Job {
    pub(super) part: NewJournalPart,
    pub(super) reply: oneshot::Sender<Result<(), JournalError>>,
}

struct Writer {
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
    number: u64,
    bytes_max: u64,
) -> Result<mpsc::Sender<Job>, JournalError> {
    let (jobs, mut waiting) = mpsc::channel::<Job>(QUEUE_SIZE);
    let ((file, marker), room) = (create(&inner, number)?, DiskSpace::new(&inner.dir));
    let mut writer =
        Writer { inner, room, file, marker, number, bytes: FILE_HEAD_BYTES, bytes_max, ended: false };
    writer.inner.write().begin_file(number);
    let dir = writer.inner.dir.clone();
    let run = move || {
        let _guard = PoisonOnPanic(writer.inner.clone());
        while let Some(first) = waiting.blocking_recv() {
            let mut bytes = first.part.data.len();
            let mut group = vec![first];
            while bytes < GROUP_BYTES
                && let Ok(job) = waiting.try_recv()
            {
                bytes += job.part.data.len();
                group.push(job);
            }
            writer.commit(group);
        }
    };
    let spawned = std::thread::Builder::new().name("tail-journal".into()).spawn(run);
    spawned.map_err(|error| io("start writer of", &dir, error))?;
    Ok(jobs)
}

/// Makes the journal reject everything if its thread panics. The hub must be restarted then.
struct PoisonOnPanic(Arc<Inner>);

impl Drop for PoisonOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let _ = self.0.poison.set("its writer thread has panicked".to_owned()); // another reason does as well
        }
    }
}

fn bytes(group: &[Job]) -> u64 {
    group.iter().map(|job| job.part.data.len() as u64).sum()
}

fn create(inner: &Inner, number: u64) -> Result<(File, Marker), JournalError> {
    let (path, marker) = (file::path(&inner.dir, number), wire::clock::seed().to_le_bytes());
    let failed = |error| io("make journal file", &path, error);
    let mut created = OpenOptions::new().create_new(true).append(true).open(&path).map_err(failed)?;
    if let Err(error) = created.write_all(&file::begin(marker)) {
        file::delete(&path); // the next attempt makes it anew
        return Err(failed(error));
    }
    let synced = File::open(&inner.dir).and_then(|dir| dir.sync_all());
    synced.map_err(|error| io("sync folder", &inner.dir, error))?;
    Ok((created, marker))
}

impl Writer {
    fn commit(&mut self, group: Vec<Job>) {
        let written = match self.inner.poison.get() {
            Some(why) => Err(JournalError::Poisoned(why.clone())),
            None if !self.room.admits(bytes(&group), SpaceReservation::Media) => {
                Err(JournalError::Full(self.inner.dir.clone()))
            }
            // The disk may fill up between this check and the write.
            None => self.write(&group).map_err(|error| self.unless_full(error)),
        };
        if let Err(error) = &written
            && !matches!(error, JournalError::Full(_))
        {
            // After a failed write it is unknown what was written, so the journal stops.
            if self.inner.poison.set(error.to_string()).is_ok() {
                tracing::error!(
                    %error,
                    "stopped writing to the journal (write-ahead log of incoming footage) after a write \
                     error: check the disk. The daemon restarts once the disk recovers"
                );
            }
        }
        for job in group {
            let _ = job.reply.send(written.clone()); // whoever asked may be gone
        }
    }

    /// If the disk is full, nothing of the group counts as written, and the next group goes into a new file.
    fn unless_full(&mut self, error: JournalError) -> JournalError {
        if !error.is_out_of_space() {
            return error;
        }
        self.ended = true;
        JournalError::Full(self.inner.dir.clone())
    }

    fn write(&mut self, group: &[Job]) -> Result<(), JournalError> {
        let small_disk_max = self.room.free_bytes().map_or(u64::MAX, |free| free / FREE_PART);
        if self.ended || self.bytes >= self.bytes_max.min(small_disk_max) {
            self.rotate()?;
        }
        let path = file::path(&self.inner.dir, self.number);
        let failed = |error| io("write journal file", &path, error);
        let mut places = Vec::with_capacity(group.len());
        for job in group {
            let (record, place) = file::encode(&job.part, self.marker, self.bytes);
            self.file.write_all(&record).map_err(failed)?;
            places.push(place);
            self.bytes += record.len() as u64;
        }
        failpoint::reached("journal/written");
        self.file.sync_data().map_err(failed)?;
        failpoint::reached("journal/synced");
        let mut index = self.inner.write();
        for (job, place) in group.iter().zip(places) {
            index.insert(&job.part, self.number, place);
        }
        Ok(())
    }

    fn rotate(&mut self) -> Result<(), JournalError> {
        let number = self.number + 1;
        (self.file, self.marker) = create(&self.inner, number)?;
        (self.number, self.bytes, self.ended) = (number, FILE_HEAD_BYTES, false);
        if let Some(unused) = self.inner.write().begin_file(number) {
            file::delete(&file::path(&self.inner.dir, unused));
        }
        Ok(())
    }
}
