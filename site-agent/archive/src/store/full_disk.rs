//! Handles a disk that has become full between checking for space and writing to the index.
//!
//! RocksDB then accepts no more writes until it has as much free space as its memory buffers; it checks
//! every 5 s and continues by itself. Until then it is unknown whether the rows are durable: they may be,
//! after a crash. So callers aren't answered, and the *same* rows are written again until they are known to
//! be durable. Writing a row twice has no effect.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TryRecvError;

use super::change::Job;
use super::disk_space::SpaceReservation;
use super::index::Batch;
use super::{ArchiveError, Inner, Result};

/// The time between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long changes that arrive meanwhile have to wait. Later ones are rejected, as with any full disk. If
/// the reserve file can be deleted, RocksDB continues within this time.
const PATIENCE: Duration = Duration::from_secs(8);
/// If RocksDB has found no inode for a new log, it never continues. After this long with enough space, the archive
/// gives up, so that the daemon is restarted.
const STUCK_AFTER: Duration = Duration::from_secs(60);

/// Writes rows to the index. If the disk is full, it deletes the reserve file and waits for space, however
/// long that takes. An error means that something else is wrong, or that the archive is being closed.
pub(super) fn write_rows(
    inner: &Inner,
    rows: &Batch,
    syncs: bool,
    waiting: &mut mpsc::Receiver<Job>,
) -> Result<()> {
    let (mut first_failure, mut has_room_since) = (None, None);
    loop {
        match inner.disks.first().timed(|| inner.index.write_with(rows, syncs)) {
            Err(error) if error.is_out_of_space() => {
                let since = *first_failure.get_or_insert_with(|| {
                    tracing::warn!(
                        archive = %inner.dir.display(), %error,
                        "the disk became full while writing the index: waiting for free space"
                    );
                    inner.disks.first().disk_space().note_refusal(0);
                    wire::clock::now()
                });
                let room = inner.disks.first().disk_space();
                room.give_up_ballast();
                let has_room = room.admits(0, SpaceReservation::Media);
                has_room_since = has_room.then(|| has_room_since.unwrap_or_else(wire::clock::now));
                if has_room_since.is_some_and(|since| since.elapsed() >= STUCK_AFTER) {
                    return Err(error);
                }
                if since.elapsed() >= PATIENCE && !refuse_waiting(inner, waiting) {
                    return Err(error);
                }
                std::thread::sleep(RETRY_INTERVAL);
            }
            done => {
                if first_failure.is_some() && done.is_ok() {
                    tracing::info!(archive = %inner.dir.display(), "the disk has free space again: writing to the index continues");
                }
                return done;
            }
        }
    }
}

/// Rejects waiting changes because the disk is full. Returns `false` if the archive is being closed.
fn refuse_waiting(inner: &Inner, waiting: &mut mpsc::Receiver<Job>) -> bool {
    loop {
        match waiting.try_recv() {
            Ok(job) => drop(job.reply.send(Err(ArchiveError::Full(inner.dir.clone())))),
            Err(TryRecvError::Empty) => return true,
            Err(TryRecvError::Disconnected) => return false,
        }
    }
}
