//! Writes files that only this user may read, atomically.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Creates or replaces `file`. The data is written to a file beside it (`.new`), synced, renamed, and the
/// folder is synced.
pub fn replace(file: &Path, bytes: &[u8]) -> io::Result<()> {
    write_beside(file, bytes)?.sync_all()?;
    fs::rename(beside(file), file)?;
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty());
    File::open(dir.unwrap_or(Path::new(".")))?.sync_all()
}

/// Like [`replace`], without waiting for the disk. After a power cut, the file may be incomplete.
pub(crate) fn replace_unsynced(file: &Path, bytes: &[u8]) -> io::Result<()> {
    write_beside(file, bytes)?;
    fs::rename(beside(file), file)
}

fn beside(file: &Path) -> PathBuf {
    file.with_added_extension("new")
}

fn write_beside(file: &Path, bytes: &[u8]) -> io::Result<File> {
    match fs::remove_file(beside(file)) {
        // Left over from an interrupted attempt, maybe with other permissions.
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut written = OpenOptions::new().write(true).create_new(true).mode(0o600).open(beside(file))?;
    written.write_all(bytes)?;
    Ok(written)
}
