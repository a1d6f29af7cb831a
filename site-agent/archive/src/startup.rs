//! Checks an archive before it is opened.

use std::fs::{OpenOptions, TryLockError};
use std::path::Path;

/// Folders of an archive that must be writable if they exist.
pub const FOLDERS: &[&str] = &["index", "media", "open", "incoming"];

/// Is this archive open in a daemon? Then that daemon also uses its ports.
pub fn is_open_in_daemon(dir: &Path) -> bool {
    // On NFS a shared lock needs a file that is open for reading.
    let lock = OpenOptions::new().read(true).open(crate::layout::lock_path(dir));
    lock.is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
}
