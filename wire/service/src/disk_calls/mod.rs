//! Calls to a disk that may hang, as a network share does while its server is away.
//!
//! Nothing can interrupt a system call that hangs. So every call to an additional disk runs on a thread of that disk, and
//! its caller waits for a limited time. When that has passed, the disk is *left*: all its calls fail at once
//! ([`is_silence`]), until those that hang have come back and the archive takes the disk again.
//!
//! A call that has failed in this way may still take effect later. A path on no additional disk is used directly.
//!
//! The first disk has such threads too, but only for those who must go on without it: recorders and the status.

mod file;
mod patience;
mod threads;

use std::fs::{self, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

use parking_lot::RwLock;

pub use file::DiskFile;
pub use threads::{DiskCalls, Wait};

/// By folder, because most code that reads or writes a file knows only its path.
static FOLDERS: RwLock<Vec<(PathBuf, Weak<DiskCalls>)>> = RwLock::new(Vec::new());

pub const SILENT: &str = "it doesn't answer";

/// The error of a call that wasn't answered. It says nothing about the file.
pub fn silence() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the disk doesn't answer")
}

pub fn is_silence(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::TimedOut
}

/// Calls for paths in `dir` go through the result, while it is kept or one of them hangs.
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

/// For a few system calls, which a disk that works answers within seconds.
pub fn on_disk<T: Send + 'static>(
    path: &Path,
    call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    run(path, Wait::Limited, call)
}

/// For a caller that can do without the answer. It waits for a second at most, and never has the disk left.
pub fn briefly<T: Send + 'static>(
    path: &Path,
    call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    run(path, Wait::Brief, call)
}

/// For work that may take long on a disk that works. It is waited for while the disk answers other calls.
pub fn at_length<T: Send + 'static>(
    path: &Path,
    call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    run(path, Wait::AtLength, call)
}

pub fn metadata(path: &Path) -> io::Result<Metadata> {
    on_disk(path, |path| fs::metadata(path))
}

/// `None` if there is no such file, or it can't be examined. Fails only if the disk doesn't answer.
pub fn length(path: &Path) -> io::Result<Option<u64>> {
    on_disk(path, |path| Ok(fs::metadata(path).ok().map(|found| found.len())))
}

/// False also if the disk doesn't answer.
pub fn exists(path: &Path) -> bool {
    metadata(path).is_ok()
}

/// False also if the disk doesn't answer.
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
