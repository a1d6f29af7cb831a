//! Calls to a disk that may hang, as a network share does while its server is away.
//!
//! Nothing can interrupt a system call that hangs. So every call to an additional disk runs on a thread of that disk, and
//! its caller waits for a limited time. When that has passed, the disk is *suspended*: all its calls fail at once
//! ([`is_timeout`]), until those that hang have returned and the archive resumes the disk.
//!
//! A call that has failed in this way may still take effect later. A path on no additional disk is used directly.
//!
//! The first disk has such threads too, but only for callers that must go on without it: recorders, the status, and the writers
//! of small state files.

mod file;
mod replace;
mod threads;
mod watchdog;

use std::fs::{self, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use parking_lot::RwLock;

pub use file::DiskFile;
pub(crate) use replace::replace_eventually;
pub use threads::{DiskCalls, Wait};

/// The threads of each additional disk. They are found by folder, because most code that reads or writes a file knows only its path.
static FOLDERS: RwLock<Vec<(PathBuf, Weak<DiskCalls>)>> = RwLock::new(Vec::new());

/// Why a suspended disk isn't in use, as its status says it.
pub const NO_ANSWER: &str = "it doesn't answer";

/// Returns the error of a call that wasn't answered. It says nothing about the file.
pub fn timeout_error() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the disk doesn't answer")
}

/// Returns whether the disk hasn't answered the call, which may still take effect.
pub fn is_timeout(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::TimedOut
}

/// Registers `dir` as an additional disk, and returns its threads. Calls for paths in it go through them for as long as the result
/// is kept or a call hangs.
pub fn guard(dir: &Path) -> Arc<DiskCalls> {
    let mut folders = FOLDERS.write();
    folders.retain(|(_, calls)| calls.strong_count() > 0);
    let known = folders.iter().filter(|(folder, _)| folder == dir).find_map(|(_, calls)| calls.upgrade());
    known.unwrap_or_else(|| {
        let calls = DiskCalls::new(dir);
        folders.push((dir.to_owned(), Arc::downgrade(&calls)));
        calls
    })
}

fn guard_of(path: &Path) -> Option<Arc<DiskCalls>> {
    FOLDERS.read().iter().filter(|(dir, _)| path.starts_with(dir)).find_map(|(_, calls)| calls.upgrade())
}

fn run<T: Send + 'static>(
    path: &Path,
    wait: Wait,
    call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let Some(calls) = guard_of(path) else { return call(path) };
    let path = path.to_owned();
    calls.run(wait, move || call(&path))
}

/// Makes a few system calls, which a disk that works answers within seconds. If this one doesn't, it is suspended.
pub fn on_disk<T: Send + 'static>(
    path: &Path,
    call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    run(path, Wait::Limited, call)
}

/// Makes a call whose answer the caller can do without. It waits for a second at most, and never suspends the disk.
pub fn briefly<T: Send + 'static>(
    path: &Path,
    call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    run(path, Wait::Brief, call)
}

/// Does work that may take long on a disk that works, and waits for it as long as the disk answers other calls.
pub fn while_disk_answers<T: Send + 'static>(
    path: &Path,
    call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    run(path, Wait::WhileDiskAnswers, call)
}

pub fn metadata(path: &Path) -> io::Result<Metadata> {
    on_disk(path, |path| fs::metadata(path))
}

/// Returns a file's length, or `None` if there is no such file or it can't be examined. It fails only if the disk doesn't answer.
pub fn length(path: &Path) -> io::Result<Option<u64>> {
    on_disk(path, |path| Ok(fs::metadata(path).ok().map(|found| found.len())))
}

/// Returns whether the path is known to exist, which it isn't while the disk doesn't answer.
pub fn exists(path: &Path) -> bool {
    metadata(path).is_ok()
}

/// Returns whether the path is known to be a folder, which it isn't while the disk doesn't answer.
pub fn is_dir(path: &Path) -> bool {
    metadata(path).is_ok_and(|found| found.is_dir())
}

pub fn remove_file(path: &Path) -> io::Result<()> {
    on_disk(path, |path| fs::remove_file(path))
}

pub fn remove_dir(path: &Path) -> io::Result<()> {
    on_disk(path, |path| fs::remove_dir(path))
}

pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    let to = to.to_owned();
    on_disk(from, move |from| fs::rename(from, to))
}
