//! A file that is complete or absent: written as `FILE.part`, then renamed.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Seek, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};

/// A file being written. It is deleted if dropped before [`PartFile::finish`].
pub(super) struct PartFile {
    target: PathBuf,
    path: PathBuf,
    file: File,
    force: bool,
    done: bool,
}

impl PartFile {
    /// Creates the file. An existing one is only replaced with `force`.
    pub(super) fn begin(target: &Path, force: bool) -> anyhow::Result<Self> {
        let (Some(name), false) = (target.file_name(), target.is_dir()) else {
            bail!("{} is a folder: name a file in it", target.display())
        };
        refuse_what_exists(target, force)?;
        let mut part = name.to_owned();
        part.push(".part");
        let path = target.with_file_name(part);
        let verb = || format!("write {}", path.display());
        let file =
            OpenOptions::new().create(true).truncate(false).write(true).open(&path).with_context(verb)?;
        // Overwrites the leftover of a killed run, but not the file of a running one.
        if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
            bail!("{} is being written by another export", path.display());
        }
        file.set_len(0).with_context(verb)?;
        Ok(Self { target: target.to_owned(), path, file, force, done: false })
    }

    /// The temporary path.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Discards what was written.
    pub(super) fn start_over(&mut self) -> anyhow::Result<()> {
        let emptied = self.file.set_len(0).and_then(|()| self.file.rewind());
        emptied.with_context(|| format!("write {}", self.path.display()))
    }

    /// Syncs the file and renames it to `target`.
    pub(super) fn finish(mut self) -> anyhow::Result<()> {
        self.file.sync_all().with_context(|| format!("write {}", self.path.display()))?;
        refuse_what_exists(&self.target, self.force)?;
        fs::rename(&self.path, &self.target).with_context(|| format!("make {}", self.target.display()))?;
        self.done = true;
        wire::durable::sync_folder_of(&self.target)
            .with_context(|| format!("sync the folder of {}", self.target.display()))
    }

    /// Keeps the incomplete file as `FILE.part`.
    pub(super) fn keep(mut self) {
        self.done = true;
    }
}

impl Write for PartFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for PartFile {
    fn seek(&mut self, to: io::SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

impl Drop for PartFile {
    fn drop(&mut self) {
        if !self.done {
            let _ = fs::remove_file(&self.path);
        }
    }
}

pub(super) fn refuse_what_exists(target: &Path, force: bool) -> anyhow::Result<()> {
    let exists = target.symlink_metadata().is_ok();
    ensure!(force || !exists, "{} exists already; use --force to overwrite it", target.display());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_target_file_appears_only_when_complete() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("a.mp4");
        let part = dir.path().join("a.mp4.part");
        fs::write(&part, "left by a killed run").unwrap();
        let mut file = PartFile::begin(&target, false).unwrap();
        let error = PartFile::begin(&target, false).err().unwrap();
        assert!(error.to_string().contains("another export"), "{error}");
        file.write_all(b"half").unwrap();
        drop(file);
        assert!(!part.exists() && !target.exists());

        let mut file = PartFile::begin(&target, false).unwrap();
        file.write_all(b"whole").unwrap();
        file.finish().unwrap();
        assert_eq!(fs::read(&target).unwrap(), b"whole");
        assert!(!part.exists());
        assert!(PartFile::begin(&target, false).err().unwrap().to_string().contains("--force"));
        PartFile::begin(&target, true).unwrap().finish().unwrap();
        assert!(PartFile::begin(dir.path(), true).err().unwrap().to_string().contains("is a folder"));
    }
}
