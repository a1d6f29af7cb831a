//! The disks of an archive: its own folder, which contains the index and is the first disk, and additional
//! folders with segment files only.
//!
//! An additional disk is identified by a file in its folder ([`identity`]), never by its path. Missing
//! disks, disks of other archives, copies and empty mount points are reported and never written to. If a
//! disk fails, it isn't used any more, the others continue, and its footage is requested from the other
//! side ([`watcher`]) until it is back. A disk that hangs counts as failed ([`disk_calls`]).
//!
//! The first disk is an exception: the archive can't work without its index, so it stops if that disk
//! fails. While it hangs, changes wait for it, but recorders don't ([`super::OpenSegment`]).

mod choose;
mod hung_stop;
#[cfg(test)]
mod hung_tests;
mod identity;
mod place;
pub(crate) mod probe;
mod status;
#[cfg(test)]
mod tests;
pub(super) mod watcher;
mod written_off;

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, RwLock};
use service::disk_calls::{self, DiskCalls, DiskFile, NO_ANSWER, Wait};
use wire::{LedgerId, SegmentNumber};

use super::disk_space::{DiskSpace, SpaceReservation};
use super::error::means_no_space;
use super::index::Index;
use super::{ArchiveError, Result, layout};

pub use super::disk_number::{DiskNumber, FIRST};
pub use hung_stop::stop_despite_hung_disk;
pub use identity::FILE as IDENTITY_FILE;
pub use watcher::{ArchiveOwner, watch};
pub use written_off::{WriteOffError, WrittenOffDisk};

use place::RegisteredDisk;
pub(super) use place::{folders, forget_marks};
pub(super) use status::LastAnswer;

/// The highest number of additional disks.
pub const DISKS_MAX: usize = 64;
/// The number of consecutive segments of a ledger that are stored on the same disk, so that its contents
/// form few ranges.
const TOGETHER: u64 = 1000;
/// A disk that has been busy with one file or folder for this long gets no new files, unless no other has room.
const STALLED_AFTER: Duration = Duration::from_secs(3);

/// The configuration of an additional disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskConfig {
    pub dir: PathBuf,
    /// Allows a folder on a file system that is used for something else, too. Then it can't be detected
    /// whether the disk is mounted.
    pub same_file_system: bool,
}

pub struct Disk {
    number: DiskNumber,
    dir: PathBuf,
    room: DiskSpace,
    /// The index was lost and doesn't know this disk's contents.
    pub(in crate::store) unlisted: bool,
    state: Mutex<State>,
    /// `None` if it was missing at the start. The first disk uses them only for open segments and brief questions.
    calls: Option<Arc<DiskCalls>>,
    /// When frames were last lost because a recorder had to wait for it.
    too_slow_at: Mutex<Option<Instant>>,
    last_glance: Mutex<Option<status::Glance>>,
    /// The number of its segments, while it isn't in use.
    away: LastAnswer<u64>,
    /// What the status says if this folder stands in for a first disk that isn't mounted.
    not_mounted: OnceLock<String>,
}

struct State {
    /// The locked identity file, while the disk is in use. Always `None` for the first disk.
    pin: Option<Pin>,
    /// Its contents are still being checked, so nothing new is stored on it yet.
    returning: bool,
    /// Why it isn't in use.
    why: String,
}

/// Shows that the folder is still the same disk: the open file keeps the file system busy, and its inode
/// can be compared.
struct Pin {
    file: DiskFile,
    device: u64,
    inode: u64,
}

impl Drop for Pin {
    /// The file is closed in the background, which may be too late for whoever takes the disk next.
    fn drop(&mut self) {
        let _ = self.file.call_with(Wait::Brief, File::unlock);
    }
}

impl Disk {
    fn first(dir: &Path) -> Self {
        Self::new(FIRST, dir, None)
    }

    fn new(number: DiskNumber, dir: &Path, pin: Option<Pin>) -> Self {
        let calls = match number {
            FIRST => Some(DiskCalls::of_first_disk(dir)),
            _ => pin.is_some().then(|| disk_calls::guard(dir)),
        };
        let state = State { pin, returning: false, why: "it was missing at the start".to_owned() };
        let state = Mutex::new(state);
        let room = DiskSpace::with_calls(dir, calls.clone().filter(|_| number == FIRST));
        Self {
            number,
            dir: dir.to_owned(),
            room,
            unlisted: false,
            state,
            calls,
            too_slow_at: Mutex::default(),
            last_glance: Mutex::default(),
            away: LastAnswer::new(0),
            not_mounted: OnceLock::new(),
        }
    }

    pub fn number(&self) -> DiskNumber {
        self.number
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn disk_space(&self) -> &DiskSpace {
        &self.room
    }

    /// Can recordings be stored on it? For the first disk, the archive as a whole decides.
    pub fn is_in_use(&self) -> bool {
        self.fail_if_silent();
        let state = self.state.lock();
        self.number == FIRST || (state.pin.is_some() && !state.returning)
    }

    /// May files be moved to their final path on it?
    pub(super) fn accepts_files(&self) -> bool {
        self.fail_if_silent();
        self.number == FIRST || self.state.lock().pin.is_some()
    }

    /// Why it isn't in use, if so.
    pub fn unavailable_reason(&self) -> Option<String> {
        (!self.is_in_use()).then(|| self.state.lock().why.clone())
    }

    /// Can an open segment go on here?
    pub(super) fn takes_parts(&self) -> bool {
        self.is_in_use() && !self.is_silent()
    }

    /// `None` for an additional disk, whose calls are found by their paths.
    pub(super) fn calls_of_first(&self) -> Option<&Arc<DiskCalls>> {
        self.calls.as_ref().filter(|_| self.number == FIRST)
    }

    /// Runs a step that waits for the disk. The first disk's calls are made directly, so only this shows that they hang.
    pub(super) fn timed<T>(&self, step: impl FnOnce() -> T) -> T {
        match self.calls_of_first() {
            Some(calls) => calls.timed(step),
            None => step(),
        }
    }

    /// The age of its oldest unanswered call.
    fn unanswered_for(&self) -> Duration {
        self.calls.as_ref().map_or(Duration::ZERO, |calls| calls.unanswered_for())
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.unanswered_for() >= STALLED_AFTER
    }

    /// Was it suspended because it doesn't answer?
    fn is_silent(&self) -> bool {
        self.calls.as_ref().is_some_and(|calls| calls.is_suspended())
    }

    fn fail_if_silent(&self) {
        if self.is_silent() {
            self.fail(NO_ANSWER);
        }
    }

    /// Is this disk still at its path?
    fn is_there(&self) -> bool {
        let expected = match &self.state.lock().pin {
            Some(pin) => (pin.device, pin.inode),
            None => return self.number == FIRST,
        };
        let found = disk_calls::metadata(&self.dir.join(identity::FILE));
        found.is_ok_and(|found| (found.dev(), found.ino()) == expected)
    }

    /// Checks the disk and returns whether it isn't usable.
    pub fn is_lost(&self) -> bool {
        if self.is_in_use() && !self.is_there() {
            self.fail("it is missing");
        }
        !self.is_in_use()
    }

    /// A disk that no camera records on sees no write that could fail. This writes nothing, so the disk can go on sleeping.
    fn fail_if_read_only(&self) {
        let open = |path: &Path| File::options().write(true).open(path).map(drop);
        // A file system that has had an error doesn't always show the flag of a read-only mount.
        if let Err(error) = disk_calls::on_disk(&self.dir.join(identity::FILE), open)
            && error.kind() == io::ErrorKind::ReadOnlyFilesystem
        {
            self.fail(&probe::why_not_writable(&error));
        }
    }

    /// Stops using the disk. When it is back, a new [`Disk`] replaces this one.
    pub(super) fn fail(&self, why: &str) {
        let why = if self.is_silent() { NO_ANSWER } else { why };
        let mut state = self.state.lock();
        let Some(pin) = state.pin.take() else { return };
        state.returning = false;
        why.clone_into(&mut state.why);
        drop(state);
        layout::forget_synced_folders(&self.dir);
        tracing::error!(
            disk = %self.dir.display(), why,
            "a disk of the archive has failed: recording continues on the other disks"
        );
        drop(pin);
    }

    /// Checks whether an I/O error is caused by a failed disk.
    pub(super) fn suspect(&self, error: &io::Error) {
        // Errors of disks and file systems that have failed.
        const BROKEN: [i32; 8] = [
            libc::EIO,
            libc::EUCLEAN,
            libc::EBADMSG,
            libc::ENODATA,
            libc::EROFS,
            libc::ENODEV,
            libc::ENXIO,
            libc::ENOTCONN,
        ];
        if error.raw_os_error().is_some_and(|code| BROKEN.contains(&code)) || !self.is_there() {
            self.fail(&error.to_string());
        }
    }

    /// Handles the error of a write of this size, which means that the disk is full or may have failed.
    pub(super) fn note_write_error(&self, error: &io::Error, bytes: u64) {
        if means_no_space(error) { self.room.note_refusal(bytes) } else { self.suspect(error) }
    }

    /// Whether it would probably refuse a new file, whatever free space it reports.
    pub(super) fn is_refusing(&self) -> bool {
        self.room.refusals().is_refusing(wire::clock::now())
    }
}

pub struct Disks {
    archive: String,
    first: Arc<Disk>,
    places: Vec<DiskConfig>,
    /// Those of `places`, also while a folder has no usable disk.
    _guards: Vec<Arc<DiskCalls>>,
    /// All disks that ever belonged to the archive.
    known: RwLock<BTreeMap<DiskNumber, Arc<Disk>>>,
    registered: Mutex<Vec<RegisteredDisk>>,
    /// Configured folders without a usable disk, and why.
    trouble: Mutex<BTreeMap<PathBuf, String>>,
    /// Locked while a disk is restored or written off.
    turn: Mutex<()>,
    /// Wakes up the monitoring thread.
    look: (Mutex<Wake>, Condvar),
}

#[derive(Default)]
struct Wake {
    look: bool,
    ending: bool,
}

impl Disks {
    /// Opens all disks. Unusable ones are reported but don't prevent opening the archive. If the index
    /// records missing disks (`away`), they are left to [`watch`], which also restores their contents.
    pub(super) fn open(index: &Index, dir: &Path, places: &[DiskConfig], away: bool) -> Result<Self> {
        let registered = place::registered(index)?;
        let archive = place::archive_id(index, dir, places, !registered.is_empty())?;
        let first = Arc::new(Disk::first(dir));
        let mut known = BTreeMap::from([(FIRST, first.clone())]);
        for one in &registered {
            known.insert(one.number, Arc::new(Disk::new(one.number, &one.dir, None)));
        }
        let disks = Self {
            archive,
            first,
            places: places.to_vec(),
            _guards: places.iter().map(|place| disk_calls::guard(&place.dir)).collect(),
            known: RwLock::new(known),
            registered: Mutex::new(registered),
            trouble: Mutex::default(),
            turn: Mutex::default(),
            look: Default::default(),
        };
        if !away {
            for disk in disks.find_available_disks(index, |_| true)? {
                disks.use_disk(&disks.put(disk));
            }
        }
        Ok(disks)
    }

    /// The disk with the index.
    pub fn first(&self) -> &Arc<Disk> {
        &self.first
    }

    /// Has the archive, or did it ever have, more than one disk?
    pub fn is_multi_disk(&self) -> bool {
        !self.places.is_empty() || self.known.read().len() > 1
    }

    /// All disks of the archive, including failed ones.
    pub fn all(&self) -> Vec<Arc<Disk>> {
        self.known.read().values().cloned().collect()
    }

    /// Disks that can be written to.
    pub fn in_use(&self) -> Vec<Arc<Disk>> {
        self.known.read().values().filter(|disk| disk.is_in_use()).cloned().collect()
    }

    pub fn get(&self, number: DiskNumber) -> Option<Arc<Disk>> {
        self.known.read().get(&number).cloned()
    }

    /// The disk that contains a path.
    pub fn of_path(&self, path: &Path) -> Arc<Disk> {
        let known = self.known.read();
        let on = |disk: &&Arc<Disk>| disk.number != FIRST && path.starts_with(&disk.dir);
        // After a disk was replaced, two have the same folder.
        let ours = known.values().filter(on).min_by_key(|disk| !disk.accepts_files());
        ours.unwrap_or(&self.first).clone()
    }

    /// The sum of [`DiskSpace::recent_free_bytes`] over the disks in use that answer.
    pub fn recent_free_bytes(&self) -> u64 {
        self.in_use().iter().filter_map(|disk| disk.room.recent_free_bytes().ok()).sum()
    }

    /// Is there enough space for a recording of this size on any disk?
    pub fn admit(&self, bytes: u64) -> bool {
        self.in_use().iter().any(|disk| disk.room.admits(bytes, SpaceReservation::Media))
    }

    /// The free bytes on the disk with the most space. One that is short of inodes, or has lately refused a write, has none.
    pub fn max_free_bytes(&self) -> io::Result<u64> {
        let free = self.in_use().into_iter().map(|disk| match disk.glance().map(|seen| seen.file_system) {
            _ if disk.room.room_after_refusal().is_some() => Ok(0),
            Some(found) if found.inodes.is_some_and(|inodes| inodes.free <= inodes.high_mark()) => Ok(0),
            Some(found) => Ok(found.free_bytes),
            None => disk.room.recent_free_bytes(),
        });
        free.max_by_key(|free| *free.as_ref().unwrap_or(&0)).unwrap_or(Ok(0))
    }

    /// Selects the disk for a new file.
    pub(super) fn choose(&self, ledger: &LedgerId, number: SegmentNumber, bytes: u64) -> Result<Arc<Disk>> {
        let key = format!("{ledger} {}", number.0 / TOGETHER);
        let (troubled, working): (Vec<_>, Vec<_>) =
            self.in_use().into_iter().partition(|disk| disk.is_stalled() || disk.is_refusing());
        let chosen =
            self.choose_among(working, &key, bytes).or_else(|| self.choose_among(troubled, &key, bytes));
        chosen.ok_or_else(|| ArchiveError::Full(self.first.dir.clone()))
    }

    fn choose_among(&self, mut disks: Vec<Arc<Disk>>, key: &str, bytes: u64) -> Option<Arc<Disk>> {
        disks.retain(|disk| disk.room.admits(bytes, SpaceReservation::Media));
        // If the free space is unknown, assume that there is little.
        let room = |disk: &Arc<Disk>| (disk.number, disk.room.recent_free_bytes().unwrap_or(1));
        let mut rooms: Vec<_> = disks.iter().map(room).collect();
        loop {
            let chosen = choose::choose(key.as_bytes(), &rooms)?;
            let disk = disks.iter().find(|disk| disk.number == chosen)?;
            if disk.is_there() {
                return Some(disk.clone());
            }
            disk.fail("it is missing");
            self.request_check();
            rooms.retain(|(number, _)| *number != chosen);
        }
    }

    /// Asks the monitoring thread to check the disks now.
    pub(super) fn request_check(&self) {
        self.look.0.lock().look = true;
        self.look.1.notify_all();
    }

    fn end(&self) {
        self.look.0.lock().ending = true;
        self.look.1.notify_all();
    }

    /// Waits for `patience` or until a check is requested. Returns `false` when the thread has to stop.
    fn wait(&self, patience: Duration) -> bool {
        let idle = |wake: &mut Wake| !wake.look && !wake.ending;
        let mut wake = self.look.0.lock();
        self.look.1.wait_while_for(&mut wake, idle, patience);
        wake.look = false;
        !wake.ending
    }

    /// Adds a disk whose contents can be restored, but which isn't used for new files yet.
    fn return_disk(&self, disk: Disk) -> Arc<Disk> {
        disk.state.lock().returning = true;
        self.put(disk)
    }

    fn put(&self, disk: Disk) -> Arc<Disk> {
        let disk = Arc::new(disk);
        let mut known = self.known.write();
        known.insert(disk.number, disk.clone());
        disk
    }
}
