//! The file that identifies a disk of an archive.
//!
//! It contains the ids of the archive and the disk, and a *mark*, which is drawn again each time the disk
//! is taken into use, and is also stored in the index. So an older copy of the disk can be detected by its
//! different mark.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde::{Deserialize, Serialize};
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
    let nothing = |name: &str| name == LOST_AND_FOUND || name == PROBE || name.starts_with(FILE);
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
    StateFile::new(dir.join(FILE)).save(identity)
}

/// Opens and locks the file, so that no other process uses the disk.
pub(super) fn pin(dir: &Path) -> Result<Pin, String> {
    let file = File::open(dir.join(FILE)).map_err(|error| format!("can't open its {FILE}: {error}"))?;
    file.try_lock().map_err(|_| "another process is using it".to_owned())?;
    let found =
        file.metadata().map_err(|error| format!("can't read the attributes of its {FILE}: {error}"))?;
    Ok(Pin { device: found.dev(), inode: found.ino(), _file: file })
}
