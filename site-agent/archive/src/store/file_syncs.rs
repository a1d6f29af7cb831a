//! Syncs a growing file while its writer goes on.
//!
//! The writer says when a sync is due, which is the same [round](media::Rounds) for all files. No file waits for another, and the file
//! system joins the syncs that overlap. What is written during a sync shares the next one, so a slow disk gets larger batches.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};
use service::disk_calls::{DiskFile, timeout_error};
use service::failpoint;

use super::write_ahead::WriteAhead;

/// The thread only waits. A small stack matters to an agent that locks its memory.
const STACK_BYTES: usize = 256 << 10;

/// A sync is slow if it takes this long.
const SLOW_SYNC: Duration = Duration::from_millis(100);
/// After a slow sync, the next one is put off by that time while parts are written, but only this often.
const PAUSES_MAX: usize = 5;

type Listener = Box<dyn FnOnce() + Send>;

/// The syncs of one file. Its clones share them.
#[derive(Clone)]
pub struct FileSyncs {
    file: Arc<DiskFile>,
    shared: Arc<Shared>,
}

struct Shared {
    progress: Mutex<Progress>,
    /// The thread has stopped, or its sync is due earlier.
    changed: Condvar,
}

/// How much of a file is safe. Pure.
#[derive(Default)]
struct Progress {
    written: u64,
    synced: u64,
    ahead: WriteAhead,
    /// The file's folder, until the file's name is synced in it.
    folder: Option<PathBuf>,
    /// How much is synced of a file whose name isn't yet.
    unnamed: Option<u64>,
    /// When the next sync begins. Without a time, it begins at once.
    due: Option<Instant>,
    /// Whether a thread is syncing, or waits until that is due.
    is_running: bool,
    /// When the sync began that is under way.
    began: Option<Instant>,
    /// Whether the last sync was slow, if there was one.
    was_slow: Option<bool>,
    /// The error of a sync. None follows it, since the kernel may have dropped what it couldn't write.
    failure: Option<io::Error>,
    /// Who waits for which length, the shortest first.
    listeners: Vec<(u64, Listener)>,
}

impl Progress {
    fn needs_sync(&self) -> bool {
        self.failure.is_none() && self.synced < self.written
    }

    fn bring_forward(&mut self, due: Instant) {
        self.due = Some(self.due.map_or(due, |known| known.min(due)));
    }

    fn note_synced(&mut self, length: u64) {
        self.synced = length;
        self.folder = None;
        self.unnamed = None;
        self.listeners.extract_if(.., |(wanted, _)| *wanted <= length).for_each(|(_, listener)| listener());
    }

    fn when_synced(&mut self, listener: Listener) {
        if self.synced >= self.written {
            listener();
        } else {
            self.listeners.push((self.written, listener));
        }
    }

    /// Fails if what is written is neither synced nor going to be.
    fn outcome(&self) -> io::Result<()> {
        if let Some(error) = &self.failure {
            let from_text = || io::Error::new(error.kind(), error.to_string());
            return Err(error.raw_os_error().map_or_else(from_text, io::Error::from_raw_os_error));
        }
        if self.needs_sync() && !self.is_running { Err(timeout_error()) } else { Ok(()) }
    }
}

impl FileSyncs {
    /// For a file that was just created in `folder`.
    pub(super) fn new(file: Arc<DiskFile>, folder: Option<PathBuf>) -> Self {
        let progress = Mutex::new(Progress { folder, ..Progress::default() });
        Self { file, shared: Arc::new(Shared { progress, changed: Condvar::new() }) }
    }

    /// Has the file synced up to `length` in the background, beginning no later than `due`. It fails if an earlier sync has. After a
    /// timeout, it tries again.
    pub(super) fn sync_by(&self, length: u64, due: Option<Instant>) -> io::Result<()> {
        let mut progress = self.shared.progress.lock();
        progress.written = length;
        if let Some(due) = due {
            progress.bring_forward(due);
            self.shared.changed.notify_all();
        }
        if progress.needs_sync() && !progress.is_running {
            progress.is_running = true;
            if self.run_in_background().is_err() {
                progress.due = None;
                MutexGuard::unlocked(&mut progress, || self.run());
            }
        }
        progress.outcome()
    }

    /// Syncs the file up to `length`, and waits for as long as the disk answers. After a timeout, it may be called again.
    pub(super) fn sync_now(&self, length: u64) -> io::Result<()> {
        let mut progress = self.shared.progress.lock();
        progress.written = length;
        progress.due = None;
        self.shared.changed.notify_all();
        if progress.needs_sync() && !progress.is_running {
            progress.is_running = true;
            MutexGuard::unlocked(&mut progress, || self.run());
        }
        self.shared.changed.wait_while(&mut progress, |progress| progress.is_running);
        progress.outcome()
    }

    /// Begins the sync that waits for its round.
    pub fn hurry(&self) {
        self.shared.progress.lock().due = None;
        self.shared.changed.notify_all();
    }

    /// Blocks until no sync is due or under way.
    pub(super) fn wait(&self) {
        self.shared.changed.wait_while(&mut self.shared.progress.lock(), |progress| progress.is_running);
    }

    /// Whether the disk syncs too slowly for a recorder to wait for it. `None` until a sync has shown that.
    pub fn is_slow(&self) -> Option<bool> {
        let progress = self.shared.progress.lock();
        let lasts = progress.began.is_some_and(|began| wire::clock::since(began) >= SLOW_SYNC);
        if lasts { Some(true) } else { progress.was_slow }
    }

    /// Calls `listener` once all that is written by now is synced. It must be brief, and must not use the file.
    pub(super) fn when_synced(&self, listener: impl FnOnce() + Send + 'static) {
        self.shared.progress.lock().when_synced(Box::new(listener));
    }

    fn run_in_background(&self) -> io::Result<()> {
        let syncs = self.clone();
        let thread = std::thread::Builder::new().name("segment-sync".into()).stack_size(STACK_BYTES);
        thread.spawn(move || syncs.run()).map(drop)
    }

    /// Meanwhile it has the disk write what the sync is going to need.
    fn await_due(&self, progress: &mut MutexGuard<'_, Progress>) {
        while let Some(left) = progress.due.and_then(|due| due.checked_duration_since(wire::clock::now())) {
            let (ahead, length) = (progress.ahead, progress.written);
            if ahead.started < length {
                let extend = move |file: &File| Ok(ahead.extend(file, length));
                let Ok(ahead) = MutexGuard::unlocked(progress, || self.file.call(extend)) else { return };
                progress.ahead = ahead;
            } else if self.shared.changed.wait_for(progress, left).timed_out() {
                return;
            }
        }
    }

    /// Returns whether the file has blocks beyond what is written. The caller frees them.
    pub(super) fn take_spare_blocks(&self) -> bool {
        let mut progress = self.shared.progress.lock();
        let written = progress.written;
        std::mem::replace(&mut progress.ahead.reserved, written) > written
    }

    /// Syncs until all is safe, a sync fails, or the disk doesn't answer.
    fn run(&self) {
        let mut progress = self.shared.progress.lock();
        while progress.needs_sync() {
            if progress.was_slow == Some(true) {
                let_writer_catch_up(&mut progress);
            } else if progress.unnamed.is_none() {
                self.await_due(&mut progress);
            }
            let shared = self.shared.clone();
            let step = move |file: &File| {
                shared.sync_once(file);
                Ok(())
            };
            if MutexGuard::unlocked(&mut progress, || self.file.call(step)).is_err() {
                break;
            }
        }
        progress.is_running = false;
        self.shared.changed.notify_all();
    }
}

/// Waits while parts are being written. FUSE blocks writes during a sync, so a writer would otherwise get one part into each.
fn let_writer_catch_up(progress: &mut MutexGuard<'_, Progress>) {
    for _ in 0..PAUSES_MAX {
        let before = progress.written;
        MutexGuard::unlocked(progress, || std::thread::sleep(SLOW_SYNC));
        if progress.written == before {
            return;
        }
    }
}

impl Shared {
    /// Syncs the file, or after its first sync the folder. It notes the result itself, so that an answer counts even if it comes after
    /// its caller has given up.
    fn sync_once(&self, file: &File) {
        let mut progress = self.progress.lock();
        let length = progress.unnamed.unwrap_or(progress.written);
        let folder = progress.unnamed.and(progress.folder.clone());
        let began = wire::clock::now();
        progress.began = Some(began);
        if folder.is_none() {
            progress.due = None;
        }
        let done = MutexGuard::unlocked(&mut progress, || match &folder {
            Some(folder) => wire::durable::sync_folder(folder),
            None => file.sync_data().inspect(|()| failpoint::reached("fragment/synced")),
        });
        progress.began = None;
        progress.was_slow = Some(wire::clock::since(began) >= SLOW_SYNC);
        match done {
            Ok(()) if folder.is_none() && progress.folder.is_some() => progress.unnamed = Some(length),
            Ok(()) => progress.note_synced(length),
            Err(error) => progress.failure = Some(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_sync_counts_only_for_what_was_written_before_it_began() {
        let mut progress = Progress { is_running: true, ..Progress::default() };
        let (tell, told) = mpsc::channel();
        for length in [10, 20, 30] {
            let tell = tell.clone();
            progress.written = length;
            progress.when_synced(Box::new(move || tell.send(length).unwrap()));
        }
        progress.note_synced(10);
        assert_eq!(Vec::from_iter(told.try_iter()), [10]);
        assert!(progress.needs_sync());
        progress.note_synced(30);
        assert_eq!(Vec::from_iter(told.try_iter()), [20, 30]);
        assert!(!progress.needs_sync());
    }

    #[test]
    fn a_sync_waits_until_it_is_due_or_hurried() {
        let dir = tempfile::tempdir().unwrap();
        let file = Arc::new(DiskFile::create(&dir.path().join("file")).unwrap());
        let syncs = FileSyncs::new(file, None);
        let (tell, told) = mpsc::channel();
        let due = wire::clock::now() + Duration::from_millis(50);
        syncs.sync_by(10, Some(due)).unwrap();
        syncs.sync_by(20, Some(due + Duration::from_secs(3600))).unwrap();
        syncs.when_synced(move || tell.send(wire::clock::now()).unwrap());
        assert!(told.recv().unwrap() >= due);

        syncs.sync_by(30, Some(due + Duration::from_secs(3600))).unwrap();
        syncs.hurry();
        syncs.wait();
        assert_eq!(syncs.shared.progress.lock().synced, 30);
    }

    /// A named pipe stands for a slow folder: opening it blocks until the test opens its other end, and syncing it fails.
    #[test]
    fn the_writer_goes_on_during_a_sync_and_learns_later_that_it_has_failed() {
        let dir = tempfile::tempdir().unwrap();
        let pipe = dir.path().join("pipe");
        assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        let file = Arc::new(DiskFile::create(&dir.path().join("file")).unwrap());
        let syncs = FileSyncs::new(file, Some(pipe.clone()));
        let (tell, told) = mpsc::channel();
        for length in [10, 20] {
            syncs.sync_by(length, Some(wire::clock::now())).unwrap();
        }
        syncs.when_synced(move || tell.send(()).unwrap());

        let _other_end = File::options().read(true).write(true).open(&pipe).unwrap();
        for length in [20, 30] {
            assert_eq!(syncs.sync_now(length).unwrap_err().raw_os_error(), Some(libc::EINVAL));
        }
        assert!(told.try_recv().is_err());
    }
}
