//! Free space on a disk: how much there is, a reserve for emergencies, and callers who wait for space.
//!
//! The index must always be able to write, or nothing could ever be deleted. So recorders stop before the
//! disk is full ([`SpaceReservation::Media`]), other changes a little later ([`SpaceReservation::Index`]), and changes that free
//! space last ([`SpaceReservation::Freeing`]). In case other programs fill the disk, there is a reserve, the *ballast*:
//! an empty file that is deleted when space runs out, and created again later.
//!
//! This module doesn't decide what is deleted; retention does (`crate::retention`).

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const MIB: u64 = 1 << 20;
/// If no space could be freed, this is the wait until the next attempt.
const AGAIN: Duration = Duration::from_secs(1);
/// The reserve file takes at most this fraction of a disk: one part of so many.
const BALLAST_PART: u64 = 64;

/// The purpose of a reservation. Each kind leaves some space for the following ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpaceReservation {
    Media,
    Index,
    /// Changes that allow or record deletions: acknowledgements, entries about deletions, and the start and
    /// end of ledgers.
    Freeing,
}

impl SpaceReservation {
    /// The space that has to stay free.
    fn leaves(self) -> u64 {
        match self {
            Self::Media => 8 * MIB,
            Self::Index => 4 * MIB,
            Self::Freeing => MIB / 16,
        }
    }
}

pub struct DiskSpace {
    dir: PathBuf,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    /// Is retention running?
    served: bool,
    /// Is anybody waiting for space?
    wanted: bool,
    /// Does retention have to stop?
    ending: bool,
    /// The number of attempts to free space, and whether the last one was successful.
    attempts: u64,
    made: bool,
    /// A message about what fills the disk and can't be deleted.
    full_of: Option<String>,
    /// The time of the last attempt.
    at: Option<Instant>,
}

impl DiskSpace {
    pub fn new(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), state: Mutex::default(), changed: Condvar::new() }
    }

    pub fn free_bytes(&self) -> io::Result<u64> {
        Ok(file_system(&self.dir)?.free_bytes)
    }

    /// May this many bytes be written? Deletes the reserve if necessary. If the free space is unknown, the
    /// answer is yes.
    pub fn admits(&self, bytes: u64, purpose: SpaceReservation) -> bool {
        let enough = || self.free_bytes().map_or(true, |free| free >= bytes.saturating_add(purpose.leaves()));
        enough() || (purpose != SpaceReservation::Media && self.give_up_ballast() && enough())
    }

    /// Creates the reserve file if there is enough space, or changes its size. It never takes more than a small
    /// part of the disk.
    pub fn ensure_ballast_file(&self, bytes: u64) -> io::Result<()> {
        let bytes = bytes.min(file_system(&self.dir)?.total_bytes / BALLAST_PART);
        let file = self.ballast();
        let has = fs::metadata(&file).map(|known| known.len()).unwrap_or(0);
        if has == bytes {
            return Ok(());
        }
        if has > 0 {
            fs::remove_file(&file)?;
        }
        if bytes == 0 || self.free_bytes()? < bytes.saturating_mul(2) + SpaceReservation::Media.leaves() {
            return Ok(());
        }
        let made = File::create(&file)?;
        let done = allocate(&made, bytes).and_then(|()| made.sync_all());
        if done.is_err() {
            let _ = fs::remove_file(&file); // an incomplete file would look complete at the next start
        }
        done
    }

    /// The size of the reserve file.
    pub fn ballast_bytes(&self) -> u64 {
        fs::metadata(self.ballast()).map(|known| known.len()).unwrap_or(0)
    }

    /// Deletes the reserve file. Returns whether it existed.
    pub(super) fn give_up_ballast(&self) -> bool {
        let given = fs::remove_file(self.ballast()).is_ok();
        if given {
            tracing::warn!(
                archive = %self.dir.display(),
                "the disk is full: released the space reserved for emergencies"
            );
        }
        given
    }

    fn ballast(&self) -> PathBuf {
        self.dir.join("ballast")
    }

    /// Asks retention for space and waits for the result. Returns `false` immediately if retention isn't
    /// running, or has just failed to free any.
    pub fn request_space(&self, patience: Duration) -> bool {
        let mut state = self.state();
        let now = wire::clock::now();
        let tried = state.at.is_some_and(|at| now.saturating_duration_since(at) < AGAIN);
        if !state.served || (tried && !state.made) {
            return false;
        }
        let before = state.attempts;
        state.wanted = true;
        self.changed.notify_all();
        let answered = |state: &mut State| state.served && state.attempts == before;
        let waited = self.changed.wait_timeout_while(state, patience, answered);
        let (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        state.attempts != before && state.made
    }

    /// Sets the message about what fills the disk and can't be deleted.
    pub(crate) fn set_held_space_note(&self, full_of: Option<String>) {
        self.state().full_of = full_of;
    }

    /// See [`DiskSpace::set_held_space_note`].
    pub fn held_space_note(&self) -> Option<String> {
        self.state().full_of.clone()
    }

    /// Called by retention when it starts.
    pub(crate) fn serve(&self) {
        self.state().served = true;
    }

    /// Waits until somebody needs space, or for `patience`. Returns `false` when retention has to stop.
    pub(crate) fn wait(&self, patience: Duration) -> bool {
        let state = self.state();
        let idle = |state: &mut State| !state.wanted && !state.ending;
        let waited = self.changed.wait_timeout_while(state, patience, idle);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        state.wanted = false;
        !state.ending
    }

    /// Answers all waiting callers.
    pub(crate) fn answer(&self, made: bool) {
        let mut state = self.state();
        (state.attempts, state.made) = (state.attempts + 1, made);
        state.at = Some(wire::clock::now());
        self.changed.notify_all();
    }

    /// Does retention have to stop?
    pub(crate) fn is_stopping(&self) -> bool {
        self.state().ending
    }

    /// Stops retention. Waiting callers are answered with no.
    pub(crate) fn end(&self) {
        let mut state = self.state();
        (state.ending, state.served) = (true, false);
        self.changed.notify_all();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct FileSystem {
    total_bytes: u64,
    free_bytes: u64,
}

#[allow(unsafe_code)]
fn file_system(dir: &Path) -> io::Result<FileSystem> {
    let path = std::ffi::CString::new(dir.as_os_str().as_bytes())?;
    let mut found = std::mem::MaybeUninit::<libc::statvfs>::zeroed();
    // SAFETY: `path` ends with a zero byte and outlives the call, which writes one statvfs to the address
    // of one.
    let failed = unsafe { libc::statvfs(path.as_ptr(), found.as_mut_ptr()) } != 0;
    if failed {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: it is all zeros, which is a valid statvfs, or was written by the call.
    let found = unsafe { found.assume_init() };
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Ok(FileSystem { total_bytes: bytes(found.f_blocks), free_bytes: bytes(found.f_bavail) })
}

/// Allocates disk space for a file of this length.
#[allow(unsafe_code)]
fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    let bytes = libc::off_t::try_from(bytes).unwrap_or(libc::off_t::MAX);
    // SAFETY: the descriptor is open as long as `file` is borrowed; no memory is passed.
    match unsafe { libc::posix_fallocate(file.as_raw_fd(), 0, bytes) } {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(error)),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn the_ballast_file_reserves_space_and_is_released_for_the_index() {
        let dir = tempfile::tempdir().unwrap();
        let room = DiskSpace::new(dir.path());
        room.ensure_ballast_file(3 * MIB).unwrap();
        assert_eq!(room.ballast_bytes(), 3 * MIB);
        let blocks = std::os::unix::fs::MetadataExt::blocks(&fs::metadata(room.ballast()).unwrap());
        assert!(blocks * 512 >= 3 * MIB, "it is not a hole: {blocks} blocks");
        room.ensure_ballast_file(MIB).unwrap();
        assert_eq!(room.ballast_bytes(), MIB);
        // Recordings never cost the ballast; everything else does before it is refused.
        assert!(!room.admits(u64::MAX, SpaceReservation::Media));
        assert_eq!(room.ballast_bytes(), MIB);
        assert!(!room.admits(u64::MAX, SpaceReservation::Index));
        assert_eq!(room.ballast_bytes(), 0);
    }

    #[test]
    fn space_requests_are_answered_and_return_at_once_without_a_listener() {
        let room = Arc::new(DiskSpace::new(Path::new("/")));
        let minute = Duration::from_secs(60);
        assert!(!room.request_space(minute), "nobody is there");
        room.serve();
        let server = room.clone();
        let thread = std::thread::spawn(move || {
            let mut answers = [true, false].into_iter();
            while server.wait(minute) {
                server.answer(answers.next().unwrap());
            }
        });
        assert!(room.request_space(minute));
        assert!(!room.request_space(minute));
        room.end();
        thread.join().unwrap();
        assert!(!room.request_space(minute));
    }
}
