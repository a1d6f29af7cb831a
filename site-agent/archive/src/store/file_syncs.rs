//! Syncs a growing file while its writer goes on.
//!
//! A sync begins as soon as something is written, and what is written meanwhile shares the next one. So a quick disk has each part at
//! once, and a slow one gets larger batches. No file waits for another, and the file system joins the syncs that overlap.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex, MutexGuard};
use service::disk_calls::{DiskFile, timeout_error};
use service::failpoint;

/// The thread only waits. A small stack matters to an agent that locks its memory.
const STACK_BYTES: usize = 256 << 10;

/// A sync is slow if it takes this long, and a recorder waits no longer for it. Within this time, which is half of the shortest
/// fragment, a disk that fails says so for the very part that it has refused.
pub(super) const SLOW_SYNC: Duration = Duration::from_millis(100);
/// After a slow sync, the next one is put off by that time while parts are written, but only this often.
const PAUSES_MAX: usize = 5;

type Listener = Box<dyn FnOnce() + Send>;

#[derive(Clone)]
pub(super) struct FileSyncs {
    file: Arc<DiskFile>,
    shared: Arc<Shared>,
}

struct Shared {
    progress: Mutex<Progress>,
    stopped: Condvar,
}

/// How much of a file is safe. Pure.
#[derive(Default)]
struct Progress {
    written: u64,
    synced: u64,
    /// The file's folder, until the file's name is synced in it.
    folder: Option<PathBuf>,
    /// Whether a thread is syncing.
    is_running: bool,
    /// Whether the last sync was slow.
    is_slow: bool,
    /// The error of a sync. None follows it, since the kernel may have dropped what it couldn't write.
    failure: Option<io::Error>,
    /// Who waits for which length, the shortest first.
    listeners: Vec<(u64, Listener)>,
}

impl Progress {
    fn needs_sync(&self) -> bool {
        self.failure.is_none() && self.synced < self.written
    }

    fn note_synced(&mut self, length: u64) {
        self.synced = length;
        self.listeners.extract_if(.., |(wanted, _)| *wanted <= length).for_each(|(_, listener)| listener());
    }

    fn when_synced(&mut self, listener: Listener) {
        if self.synced >= self.written {
            listener();
        } else {
            self.listeners.push((self.written, listener));
        }
    }

    /// Returns whether all is synced, or why it won't be.
    fn outcome(&self) -> io::Result<bool> {
        if let Some(error) = &self.failure {
            let from_text = || io::Error::new(error.kind(), error.to_string());
            return Err(error.raw_os_error().map_or_else(from_text, io::Error::from_raw_os_error));
        }
        if self.needs_sync() && !self.is_running { Err(timeout_error()) } else { Ok(!self.needs_sync()) }
    }
}

impl FileSyncs {
    /// For a file that was just created in `folder`.
    pub(super) fn new(file: Arc<DiskFile>, folder: Option<PathBuf>) -> Self {
        let progress = Mutex::new(Progress { folder, ..Progress::default() });
        Self { file, shared: Arc::new(Shared { progress, stopped: Condvar::new() }) }
    }

    /// Has the file synced up to `length`, and returns whether that was done within `patience`. Without one, it waits for as long as
    /// the disk answers. With one, it doesn't wait for a disk that is known to be slow. After a timeout, it may be called again.
    pub(super) fn sync_to(&self, length: u64, patience: Option<Duration>) -> io::Result<bool> {
        let mut progress = self.shared.progress.lock();
        progress.written = length;
        if progress.needs_sync() && !progress.is_running {
            progress.is_running = true;
            if patience.is_none() || self.run_in_background().is_err() {
                MutexGuard::unlocked(&mut progress, || self.run());
            }
        }
        let is_running = |progress: &mut Progress| progress.is_running;
        match patience {
            Some(_) if progress.is_slow => {}
            Some(patience) => _ = self.shared.stopped.wait_while_for(&mut progress, is_running, patience),
            None => self.shared.stopped.wait_while(&mut progress, is_running),
        }
        progress.outcome()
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

    /// Syncs until all is safe, a sync fails, or the disk doesn't answer.
    fn run(&self) {
        let mut progress = self.shared.progress.lock();
        while progress.needs_sync() {
            if progress.is_slow {
                let_writer_catch_up(&mut progress);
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
        self.shared.stopped.notify_all();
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
    /// Syncs the folder if that is still to do, or else the file. It notes the result itself, so that an answer counts even if it
    /// comes after its caller has given up.
    fn sync_once(&self, file: &File) {
        let mut progress = self.progress.lock();
        let length = progress.written;
        let folder = progress.folder.clone();
        let began = wire::clock::now();
        let done = MutexGuard::unlocked(&mut progress, || match &folder {
            Some(folder) => wire::durable::sync_folder(folder),
            None => file.sync_data().inspect(|()| failpoint::reached("fragment/synced")),
        });
        progress.is_slow = wire::clock::since(began) >= SLOW_SYNC;
        match done {
            Ok(()) if folder.is_some() => progress.folder = None,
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
        assert!(!progress.outcome().unwrap());
        progress.note_synced(30);
        assert_eq!(Vec::from_iter(told.try_iter()), [20, 30]);
        assert!(progress.outcome().unwrap());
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
            assert!(!syncs.sync_to(length, Some(Duration::ZERO)).unwrap());
        }
        syncs.when_synced(move || tell.send(()).unwrap());

        let _other_end = File::options().read(true).write(true).open(&pipe).unwrap();
        for length in [20, 30] {
            assert_eq!(syncs.sync_to(length, None).unwrap_err().raw_os_error(), Some(libc::EINVAL));
        }
        assert!(told.try_recv().is_err());
    }
}
