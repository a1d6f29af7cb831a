//! A module's temporary folder, without which PyTorch doesn't start.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::budget::SCRATCH_BYTES_MAX;

pub(crate) const FILE_BYTES_MAX: u64 = 4 << 20;
/// What a file or folder counts for at least, which also limits their number.
const ENTRY_BYTES: u64 = 64 << 10;

/// Deleted when dropped.
pub(crate) struct Scratch(PathBuf);

impl Scratch {
    pub(crate) fn create() -> io::Result<Self> {
        let path = std::env::temp_dir().join(format!("holdfast-module-{:016x}", wire::clock::seed()));
        let failed = |error: io::Error| io::Error::other(format!("can't create {}: {error}", path.display()));
        fs::DirBuilder::new().mode(0o700).create(&path).map_err(failed)?;
        Ok(Self(path))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// Stops counting beyond the limit. A folder that can't be looked into counts as beyond it.
    pub(crate) fn bytes(&self) -> u64 {
        let (mut folders, mut bytes) = (vec![self.0.clone()], 0);
        while let Some(folder) = folders.pop() {
            let entries = match fs::read_dir(folder) {
                Ok(entries) => entries,
                Err(error)
                    if matches!(
                        error.kind(),
                        io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidFilename
                    ) =>
                {
                    return SCRATCH_BYTES_MAX + 1;
                }
                Err(_) => continue,
            };
            for entry in entries.flatten() {
                bytes += entry.metadata().map_or(FILE_BYTES_MAX, |found| found.len()).max(ENTRY_BYTES);
                if bytes > SCRATCH_BYTES_MAX {
                    return bytes;
                }
                folders.extend(entry.file_type().is_ok_and(|kind| kind.is_dir()).then(|| entry.path()));
            }
        }
        bytes
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            tracing::warn!(%error, folder = %self.0.display(), "can't delete the temporary folder of a module");
        }
    }
}
