//! The threads that place files. Each disk has its own, so none waits for another disk.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;

use parking_lot::{Condvar, Mutex, MutexGuard};

use super::inbox::Inbox;
use crate::store::disk_number::DiskNumber;
use crate::store::place_files::{self, Placement};
use crate::store::staging::isolate;
use crate::store::{ArchiveError, Inner, Result};

/// The highest number of threads of a disk, and so of its syncs in flight. They are started as they are needed. On the first
/// disk, a sync of the index may have to wait behind all of them.
const THREADS_MAX: usize = 8;

/// A file to place, and what waits for it.
pub(super) struct Task<T> {
    pub(super) placement: Placement,
    pub(super) waiting: T,
}

/// A task with its result. `Ok` means that the file and its name are durable.
pub(super) type Finished<T> = (Task<T>, Result<()>);

/// The threads of all disks. Dropping this waits for them to end.
pub(super) struct DiskWorkers<T> {
    inner: Arc<Inner>,
    finished: Arc<Inbox<Finished<T>>>,
    disks: BTreeMap<DiskNumber, ThreadPool<T>>,
}

/// The threads of one disk.
struct ThreadPool<T> {
    shared: Arc<Shared<T>>,
    threads: Vec<JoinHandle<()>>,
}

/// What the threads of one disk share with the writer.
struct Shared<T> {
    state: Mutex<State<T>>,
    changed: Condvar,
}

struct State<T> {
    steps: Steps<Task<T>>,
    /// The number of threads that wait for a step.
    idle: usize,
    /// Whether the threads end as soon as they find no step.
    is_closed: bool,
}

impl<T: Send + 'static> DiskWorkers<T> {
    pub(super) fn new(inner: Arc<Inner>, finished: Arc<Inbox<Finished<T>>>) -> Self {
        Self { inner, finished, disks: BTreeMap::new() }
    }

    /// Gives a file to the threads of its disk, and never waits for that disk. The task comes back through the inbox.
    pub(super) fn place(&mut self, task: Task<T>) {
        let pool = self.disks.entry(task.placement.disk().number()).or_insert_with(|| {
            let state = Mutex::new(State { steps: Steps::new(), idle: 0, is_closed: false });
            ThreadPool { shared: Arc::new(Shared { state, changed: Condvar::new() }), threads: Vec::new() }
        });
        let mut state = pool.shared.state.lock();
        if state.idle <= state.steps.files.len() && pool.threads.len() < THREADS_MAX {
            let shared = pool.shared.clone();
            let inner = self.inner.clone();
            let finished = self.finished.clone();
            let run = move || shared.work(&inner, &finished);
            match std::thread::Builder::new().name("archive-disk".into()).spawn(run) {
                Ok(thread) => pool.threads.push(thread),
                Err(source) if pool.threads.is_empty() => {
                    let path = task.placement.disk().dir().to_owned();
                    let error = ArchiveError::Io { what: "start a thread for disk", path, source };
                    return self.finished.deliver([(task, Err(error))]);
                }
                Err(_) => {} // the disk's other threads do the work
            }
        }
        state.steps.files.push_back(task);
        pool.shared.changed.notify_one();
    }
}

impl<T> Drop for ThreadPool<T> {
    fn drop(&mut self) {
        self.shared.state.lock().is_closed = true;
        self.shared.changed.notify_all();
        for thread in self.threads.drain(..) {
            let _ = thread.join(); // a thread that has panicked has ended, too
        }
    }
}

impl<T> Shared<T> {
    /// Runs one thread of a disk until the pool is closed. The lock is released during each step.
    fn work(&self, inner: &Inner, finished: &Inbox<Finished<T>>) {
        let mut state = self.state.lock();
        loop {
            match state.steps.take() {
                Some(Step::MoveFile(task)) => {
                    match MutexGuard::unlocked(&mut state, || isolate(|| task.placement.move_synced(inner))) {
                        Ok(()) => state.steps.moved(task.placement.folder().to_owned(), task),
                        Err(error) => finished.deliver([(task, Err(error))]),
                    }
                }
                Some(Step::SyncFolder(folder, tasks)) => {
                    let placements: Vec<_> = tasks.iter().map(|task| &task.placement).collect();
                    let done = MutexGuard::unlocked(&mut state, || {
                        place_files::sync_shared_folder(inner, &folder, &placements)
                    });
                    state.steps.synced(&folder);
                    finished.deliver(tasks.into_iter().zip(done));
                }
                None if state.is_closed => return,
                None => {
                    state.idle += 1;
                    self.changed.wait(&mut state);
                    state.idle -= 1;
                }
            }
        }
    }
}

/// What is left to do on a disk. Pure.
///
/// A folder has one sync at a time, which counts for the files that were there when it began. Files that arrive meanwhile
/// share the next sync.
struct Steps<F> {
    /// The files that have yet to be moved.
    files: VecDeque<F>,
    /// The files that were moved and wait for a sync of their folder to begin, by folder.
    unsynced: BTreeMap<PathBuf, Vec<F>>,
    /// The folders that are being synced.
    syncing: BTreeSet<PathBuf>,
}

#[derive(Debug, PartialEq)]
enum Step<F> {
    MoveFile(F),
    SyncFolder(PathBuf, Vec<F>),
}

impl<F> Steps<F> {
    fn new() -> Self {
        Self { files: VecDeque::new(), unsynced: BTreeMap::new(), syncing: BTreeSet::new() }
    }

    /// Takes the next step. A folder that can be synced comes before the next file.
    fn take(&mut self) -> Option<Step<F>> {
        let Some(folder) = self.unsynced.keys().find(|folder| !self.syncing.contains(*folder)).cloned()
        else {
            return self.files.pop_front().map(Step::MoveFile);
        };
        let files = self.unsynced.remove(&folder).unwrap_or_default();
        self.syncing.insert(folder.clone());
        Some(Step::SyncFolder(folder, files))
    }

    fn moved(&mut self, folder: PathBuf, file: F) {
        self.unsynced.entry(folder).or_default().push(file);
    }

    fn synced(&mut self, folder: &Path) {
        self.syncing.remove(folder);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_that_arrive_during_a_sync_of_their_folder_share_the_next() {
        let sync = |folder: &str, files: &[u8]| Some(Step::SyncFolder(folder.into(), files.to_vec()));
        let mut steps = Steps::new();
        steps.files.push_back(9);
        steps.moved("a".into(), 1);
        assert_eq!(steps.take(), sync("a", &[1]));
        steps.moved("a".into(), 2);
        steps.moved("b".into(), 3);
        steps.moved("a".into(), 4);
        assert_eq!(steps.take(), sync("b", &[3]));
        assert_eq!([steps.take(), steps.take()], [Some(Step::MoveFile(9)), None]);
        steps.synced(Path::new("a"));
        assert_eq!([steps.take(), steps.take()], [sync("a", &[2, 4]), None]);
    }
}
