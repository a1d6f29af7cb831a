//! Free space on a disk, in bytes and in inodes: how much there is, a reserve for emergencies, and callers who wait
//! for space.
//!
//! The index must always be able to write, or nothing could ever be deleted. So recorders stop before the
//! disk is full ([`SpaceReservation::Media`]), other changes a little later ([`SpaceReservation::Index`]), and changes that free
//! space last ([`SpaceReservation::Freeing`]). In case other programs fill the disk, there is the [`Ballast`].
//! A disk may also have less room than it reports, which only its [`Refusals`] show.
//!
//! This module doesn't decide what is deleted; the crate `retention` does.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use service::disk_calls::{DiskCalls, Wait, briefly, is_timeout, on_disk, while_disk_answers};

use super::ballast::Ballast;
use super::file_system::{FileSystem, Inodes, RecentAnswer};
use super::refusals::Refusals;

const MIB: u64 = 1 << 20;
/// If no space could be freed, this is the wait until the next attempt.
const AGAIN: Duration = Duration::from_secs(1);
/// The reserve file takes at most this fraction of a disk: one part of so many.
const BALLAST_PART: u64 = 64;
/// Enough for a hub to open its index and its control log. They take at most an eighth of a disk's inodes.
const BALLAST_INODES: u64 = 64;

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

    /// The inodes that have to stay free. The index needs about a dozen when it is opened or writes out its log, and
    /// none for appending to the log.
    fn leaves_inodes(self) -> u64 {
        match self {
            Self::Media => 32,
            Self::Index => 16,
            Self::Freeing => 0,
        }
    }
}

impl Inodes {
    /// Retention starts when fewer are free.
    pub fn low_mark(self) -> u64 {
        SpaceReservation::Media.leaves_inodes() + self.margin()
    }

    /// Retention stops when this many are free.
    pub fn high_mark(self) -> u64 {
        self.low_mark() + self.margin()
    }

    fn margin(self) -> u64 {
        (self.total / 32).clamp(8, 4096)
    }
}

pub struct DiskSpace {
    dir: PathBuf,
    ballast: Ballast,
    recent: RecentAnswer,
    /// Those of the first disk, which its path doesn't lead to.
    calls: Option<Arc<DiskCalls>>,
    refusals: Mutex<Refusals>,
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
        Self {
            dir: dir.to_owned(),
            ballast: Ballast::in_dir(dir),
            recent: RecentAnswer::default(),
            calls: None,
            refusals: Mutex::default(),
            state: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    pub(super) fn with_calls(dir: &Path, calls: Option<Arc<DiskCalls>>) -> Self {
        Self { calls, ..Self::new(dir) }
    }

    pub fn free_bytes(&self) -> io::Result<u64> {
        Ok(self.measure()?.free_bytes)
    }

    /// Cheap enough for every part: while a gigabyte is free, the answer may be a quarter of a second old.
    pub fn recent_free_bytes(&self) -> io::Result<u64> {
        Ok(self.recent(0)?.free_bytes)
    }

    pub fn total_bytes(&self) -> io::Result<u64> {
        Ok(self.recent(0)?.total_bytes)
    }

    fn measure(&self) -> io::Result<FileSystem> {
        self.recent.note(wire::clock::now(), on_disk(&self.dir, FileSystem::of))
    }

    /// Cameras on other disks ask too, so the latest answer stands for that of a disk that is slow.
    fn recent(&self, bytes: u64) -> io::Result<FileSystem> {
        let ask = || match (&self.calls, self.dir.clone()) {
            (Some(calls), dir) => calls.run(Wait::Brief, move || FileSystem::of(&dir)),
            (None, dir) => briefly(&dir, FileSystem::of),
        };
        match self.recent.or_ask(wire::clock::now(), bytes, ask) {
            Err(error) if is_timeout(&error) => self.recent.latest().ok_or(error),
            found => found,
        }
    }

    /// The latest answer, however old.
    pub(super) fn latest(&self) -> Option<FileSystem> {
        self.recent.latest()
    }

    /// Filling or deleting it takes long on some file systems.
    fn with_ballast<T: Send + 'static>(
        &self,
        call: impl FnOnce(&Ballast) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let ballast = self.ballast.clone();
        while_disk_answers(&self.dir, move |_| call(&ballast))
    }

    /// `None` if the number of files has no limit, or the disk doesn't answer.
    pub fn inodes(&self) -> Option<Inodes> {
        self.measure().ok()?.inodes
    }

    /// May a new file of this size be written? Releases the ballast if necessary. If the free space is unknown, the
    /// answer is yes. As cheap as [`DiskSpace::recent_free_bytes`]; a refusal rests on an old answer only if the disk gives no new one.
    pub fn admits(&self, bytes: u64, purpose: SpaceReservation) -> bool {
        let needed = (bytes.saturating_add(purpose.leaves()), purpose.leaves_inodes());
        self.has(needed, purpose != SpaceReservation::Media)
    }

    /// May a recording that has its file grow by this much?
    pub(super) fn admits_append(&self, bytes: u64) -> bool {
        self.has((bytes.saturating_add(SpaceReservation::Media.leaves()), 0), false)
    }

    /// Is there room to open an index that then writes this much? A starting daemon creates other small files as
    /// well. Releases the ballast if necessary.
    pub(super) fn admits_opening(&self, bytes: u64) -> bool {
        let bytes = bytes.saturating_add(SpaceReservation::Index.leaves());
        self.has((bytes, SpaceReservation::Media.leaves_inodes()), true)
    }

    fn has(&self, (bytes, inodes): (u64, u64), may_release: bool) -> bool {
        let Ok(found) = self.recent(bytes) else { return true };
        let lacks_bytes = found.free_bytes < bytes;
        let lacks_inodes = found.inodes.is_some_and(|found| found.free < inodes);
        !(lacks_bytes || lacks_inodes)
            || (may_release && self.release(lacks_bytes, lacks_inodes) && self.has((bytes, inodes), false))
    }

    /// Notes that a write of this size has found no space. If the disk reports enough, only this makes retention free some.
    pub fn note_refusal(&self, bytes: u64) {
        if self.admits(bytes, SpaceReservation::Media) {
            self.refusals().note_refusal(wire::clock::now());
        }
    }

    pub fn refusals(&self) -> MutexGuard<'_, Refusals> {
        self.refusals.lock()
    }

    /// Whether it goes on refusing writes although it reports free space, and nothing more may be deleted for that.
    pub fn is_hopeless(&self) -> bool {
        self.refusals().is_hopeless(wire::clock::now())
    }

    /// Returns the most that a disk can be expected to take if it has lately refused a write.
    pub(super) fn room_after_refusal(&self) -> Option<u64> {
        self.refusals().room(wire::clock::now())
    }

    /// Creates the ballast as far as there is enough space, or changes its size. It never takes more than a small
    /// part of the disk. With 0 bytes it takes no inodes either.
    pub fn ensure_ballast_file(&self, bytes: u64) -> io::Result<()> {
        let found = self.measure()?;
        let bytes = bytes.min(found.total_bytes / BALLAST_PART);
        if bytes == 0 {
            return self.with_ballast(|ballast| {
                ballast.release_bytes();
                ballast.release_inodes();
                Ok(())
            });
        }
        if self.room_after_refusal().is_some_and(|room| room < bytes.saturating_mul(2)) {
            return Ok(());
        }
        if let Some(inodes) = found.inodes {
            // Two are for its folder and its file.
            let spare = inodes.free.saturating_sub(inodes.low_mark() + 2);
            let wanted = BALLAST_INODES.min(inodes.total / 8);
            self.with_ballast(move |ballast| ballast.reserve_inodes(wanted, spare))?;
        }
        if self.ballast_bytes() == bytes {
            return Ok(());
        }
        self.with_ballast(|ballast| Ok(ballast.release_bytes()))?;
        match self.admits(bytes.saturating_mul(2), SpaceReservation::Media) {
            true => self.with_ballast(move |ballast| ballast.reserve_bytes(bytes)),
            false => Ok(()),
        }
    }

    /// The bytes that the ballast reserves.
    pub fn ballast_bytes(&self) -> u64 {
        self.with_ballast(|ballast| Ok(ballast.bytes())).unwrap_or(0)
    }

    /// Releases the whole ballast, and returns whether there was any.
    pub(super) fn give_up_ballast(&self) -> bool {
        self.release(true, true)
    }

    /// Returns whether there was any.
    fn release(&self, bytes: bool, inodes: bool) -> bool {
        let released = self.with_ballast(move |ballast| {
            Ok((bytes && ballast.release_bytes(), inodes && ballast.release_inodes()))
        });
        let (bytes, inodes) = released.unwrap_or_default();
        if bytes || inodes {
            tracing::warn!(
                archive = %self.dir.display(), bytes, inodes,
                "the disk is full: released the space reserved for emergencies"
            );
        }
        bytes || inodes
    }

    /// Asks retention for space and waits for the result. Returns `false` immediately if retention isn't
    /// running, or has just failed to free any.
    pub fn request_space(&self, patience: Duration) -> bool {
        let mut state = self.state.lock();
        let now = wire::clock::now();
        let tried = state.at.is_some_and(|at| now.saturating_duration_since(at) < AGAIN);
        if !state.served || (tried && !state.made) {
            return false;
        }
        let before = state.attempts;
        state.wanted = true;
        self.changed.notify_all();
        let answered = |state: &mut State| state.served && state.attempts == before;
        self.changed.wait_while_for(&mut state, answered, patience);
        state.attempts != before && state.made
    }

    /// Sets the message about what fills the disk and can't be deleted.
    pub fn set_held_space_note(&self, full_of: Option<String>) {
        self.state.lock().full_of = full_of;
    }

    /// See [`DiskSpace::set_held_space_note`].
    pub fn held_space_note(&self) -> Option<String> {
        self.state.lock().full_of.clone()
    }

    /// Called by retention when it starts.
    pub fn serve(&self) {
        self.state.lock().served = true;
    }

    /// Waits until somebody needs space, or for `patience`. Returns `false` when retention has to stop.
    pub fn wait(&self, patience: Duration) -> bool {
        let mut state = self.state.lock();
        let idle = |state: &mut State| !state.wanted && !state.ending;
        self.changed.wait_while_for(&mut state, idle, patience);
        state.wanted = false;
        !state.ending
    }

    /// Answers all waiting callers.
    pub fn answer(&self, made: bool) {
        let mut state = self.state.lock();
        (state.attempts, state.made) = (state.attempts + 1, made);
        state.at = Some(wire::clock::now());
        self.changed.notify_all();
    }

    /// Does retention have to stop?
    pub fn is_stopping(&self) -> bool {
        self.state.lock().ending
    }

    /// Stops retention. Waiting callers are answered with no.
    pub fn end(&self) {
        let mut state = self.state.lock();
        (state.ending, state.served) = (true, false);
        self.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use super::*;

    #[test]
    fn the_ballast_file_reserves_space_and_is_released_for_the_index() {
        let dir = tempfile::tempdir().unwrap();
        let room = DiskSpace::new(dir.path());
        room.ensure_ballast_file(3 * MIB).unwrap();
        assert_eq!(room.ballast_bytes(), 3 * MIB);
        let blocks =
            std::os::unix::fs::MetadataExt::blocks(&fs::metadata(dir.path().join("ballast")).unwrap());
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
    fn a_ballast_file_that_only_has_a_length_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let room = DiskSpace::new(dir.path());
        fs::File::create(dir.path().join("ballast")).unwrap().set_len(MIB).unwrap();
        assert_eq!(room.ballast_bytes(), 0);
        room.ensure_ballast_file(MIB).unwrap();
        assert_eq!(room.ballast_bytes(), MIB);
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
