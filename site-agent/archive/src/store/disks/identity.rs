//! The file that identifies a disk of an archive.
//!
//! It contains the ids of the archive and the disk, and a *mark*, which is drawn again each time the disk
//! is taken into use, and is also stored in the index. So an older copy of the disk can be detected by its
//! different mark.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde::{Deserialize, Serialize};
use service::disk_calls::{DiskFile, NO_ANSWER, Wait, on_disk};
use service::state_file::{StateFile, VersionedState};

use super::Pin;
use crate::store::disks::probe::PROBE;

/// The name of the file in the disk's folder.
pub const FILE: &str = "holdfast-disk.json";
/// The folder that every new file system contains.
const LOST_AND_FOUND: &str = "lost+found";

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    /// The id of its archive.
    pub(super) archive: String,
    /// The id of this disk.
    pub(super) disk: String,
    /// Drawn when the disk was last taken into use. A person can set it to an empty string to confirm that
    /// this is the right disk.
    #[serde(default)]
    pub(super) mark: String,
}

impl VersionedState for Identity {}

/// What was found in a folder.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum FolderIdentity {
    /// A disk of some archive.
    Disk(Identity),
    /// An empty folder.
    Empty,
    /// Not a disk, with the reason.
    Nothing(String),
}

/// A random id.
pub(super) fn new_id() -> String {
    wire::OriginId(wire::clock::random_id()).to_string()
}

/// Examines a folder without changing anything.
pub(super) fn identify(dir: &Path) -> FolderIdentity {
    on_disk(dir, |dir| Ok(examine(dir))).unwrap_or_else(|_| FolderIdentity::Nothing(NO_ANSWER.to_owned()))
}

fn examine(dir: &Path) -> FolderIdentity {
    match StateFile::new(dir.join(FILE)).load() {
        Ok(Some(identity)) => FolderIdentity::Disk(identity),
        Ok(None) => without_file(dir),
        Err(error) => FolderIdentity::Nothing(format!("can't read its {FILE}: {error}")),
    }
}

fn without_file(dir: &Path) -> FolderIdentity {
    let listed = match fs::read_dir(dir) {
        Ok(listed) => listed,
        Err(error) => return FolderIdentity::Nothing(format!("it is missing or can't be read: {error}")),
    };
    // An interrupted start may have left an incomplete file.
    let nothing = |name: &str| name == LOST_AND_FOUND || name.starts_with(PROBE) || name.starts_with(FILE);
    for entry in listed {
        match entry {
            Ok(entry) if nothing(&entry.file_name().to_string_lossy()) => {}
            Ok(entry) => {
                let name = entry.file_name();
                return FolderIdentity::Nothing(format!(
                    "it has no {FILE} and isn't empty (it contains `{}`), so it isn't a disk of this archive",
                    name.to_string_lossy()
                ));
            }
            Err(error) => return FolderIdentity::Nothing(format!("can't list its contents: {error}")),
        }
    }
    FolderIdentity::Empty
}

/// Writes the file.
pub(super) fn write(dir: &Path, identity: &Identity) -> io::Result<()> {
    let identity = identity.clone();
    on_disk(dir, move |dir| StateFile::new(dir.join(FILE)).save(&identity))
}

/// Opens and locks the file, so that no other process uses the disk.
pub(super) fn pin(dir: &Path) -> Result<Pin, String> {
    let path = dir.join(FILE);
    // On NFS an exclusive lock needs a file that is open for writing.
    let opened = match DiskFile::open_with(&path, File::options().read(true).write(true), Wait::Limited) {
        // After root has edited it. It is about to be replaced.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => DiskFile::open(&path),
        opened => opened,
    };
    let file = opened.map_err(|error| format!("can't open its {FILE}: {error}"))?;
    let locked =
        file.call(|file| Ok(file.try_lock())).unwrap_or_else(|error| Err(TryLockError::Error(error)));
    locked.map_err(|error| match error {
        TryLockError::WouldBlock => "another process is using it".to_owned(),
        TryLockError::Error(error) => format!("can't lock its {FILE}: {error}"),
    })?;
    let found = file
        .call(File::metadata)
        .map_err(|error| format!("can't read the attributes of its {FILE}: {error}"))?;
    Ok(Pin { device: found.dev(), inode: found.ino(), file })
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    /// No NFS here. It refuses the lock with the same EBADF as a write of no bytes gets.
    #[test]
    fn a_disk_is_locked_through_a_descriptor_that_nfs_accepts() {
        let dir = tempfile::tempdir().unwrap();
        write(dir.path(), &Identity { archive: new_id(), disk: new_id(), mark: String::new() }).unwrap();
        let pinned = pin(dir.path()).unwrap();
        assert_eq!(pinned.file.call(|mut file| file.write(&[])).unwrap(), 0);
        assert_eq!(pin(dir.path()).err().unwrap(), "another process is using it");
    }
}
