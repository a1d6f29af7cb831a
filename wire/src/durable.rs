//! Replaces files atomically and syncs folders, so that a power cut leaves the old content or the new. Every call blocks.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Creates or replaces a file that only this user may read. It is on the disk when this returns.
pub fn replace_private(file: &Path, bytes: &[u8]) -> io::Result<()> {
    Replacement::private(file, bytes)?.commit()
}

/// Like [`replace_private`], with exactly this mode whatever the umask is.
pub fn replace_with_mode(file: &Path, content: impl Read, mode: u32) -> io::Result<()> {
    let replacement = Replacement::private(file, content)?;
    replacement.written.set_permissions(Permissions::from_mode(mode))?;
    replacement.commit()
}

/// Makes the names in a folder survive a power cut.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Syncs the folder that `path` is in.
pub fn sync_folder_of(path: &Path) -> io::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    sync_folder(folder.unwrap_or(Path::new(".")))
}

/// A file's next content, under another name in its folder. It is deleted if it is dropped before it is renamed.
///
/// It is always a new file, so no link is followed, and no owner or mode is inherited from a file that was there.
pub struct Replacement<'a> {
    file: &'a Path,
    unfinished: PathBuf,
    written: File,
    is_renamed: bool,
}

impl<'a> Replacement<'a> {
    /// Writes `FILE.new`, for this user only. A file must have one such writer at a time.
    pub fn private(file: &'a Path, content: impl Read) -> io::Result<Self> {
        let unfinished = file.with_added_extension("new");
        // An interrupted attempt may have left one.
        match fs::remove_file(&unfinished) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Self::write(file, unfinished, content, 0o600),
        }
    }

    /// Writes `unfinished`, which must not exist. The umask applies to `mode`.
    pub fn write(file: &'a Path, unfinished: PathBuf, mut content: impl Read, mode: u32) -> io::Result<Self> {
        let written = OpenOptions::new().write(true).create_new(true).mode(mode).open(&unfinished)?;
        let mut replacement = Self { file, unfinished, written, is_renamed: false };
        io::copy(&mut content, &mut replacement.written)?;
        Ok(replacement)
    }

    /// Syncs the content, renames it, and syncs the folder.
    pub fn commit(self) -> io::Result<()> {
        let file = self.file;
        self.synced()?.rename()?;
        sync_folder_of(file)
    }

    /// Waits until the content is on the disk.
    pub fn synced(self) -> io::Result<Self> {
        self.written.sync_all()?;
        Ok(self)
    }

    /// Syncs nothing. Without [`Self::synced`], the file may be incomplete after a power cut.
    pub fn rename(mut self) -> io::Result<()> {
        fs::rename(&self.unfinished, self.file)?;
        self.is_renamed = true;
        Ok(())
    }
}

impl Drop for Replacement<'_> {
    fn drop(&mut self) {
        if !self.is_renamed {
            let _ = fs::remove_file(&self.unfinished);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn mode(file: &Path) -> u32 {
        fs::metadata(file).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn the_mode_is_the_one_asked_for_whatever_was_there() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("state");
        replace_with_mode(&file, &b"old"[..], 0o666).unwrap();
        assert_eq!(mode(&file), 0o666);
        fs::copy(&file, folder.path().join("state.new")).unwrap();
        replace_private(&file, b"new").unwrap();
        assert_eq!((fs::read_to_string(&file).unwrap().as_str(), mode(&file)), ("new", 0o600));
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }

    #[test]
    fn no_link_is_followed() {
        let folder = tempfile::tempdir().unwrap();
        let [file, unfinished, other] = ["state", "state.new", "other"].map(|name| folder.path().join(name));
        replace_private(&other, b"other").unwrap();
        symlink(&other, &file).unwrap();
        symlink(&other, &unfinished).unwrap();
        replace_with_mode(&file, &b"new"[..], 0o644).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "new");
        assert_eq!((fs::read_to_string(&other).unwrap().as_str(), mode(&other)), ("other", 0o600));
    }

    #[test]
    fn content_that_breaks_off_leaves_the_old_file_and_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("state");
        replace_private(&file, b"old").unwrap();
        let unreadable = File::open(&folder).unwrap();
        replace_with_mode(&file, b"half".chain(unreadable), 0o600).unwrap_err();
        assert_eq!(fs::read_to_string(&file).unwrap(), "old");
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }
}
