//! Keeps keys in a file system in memory, so that they outlast the process but not the machine's power.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use wire::footage_key::SiteKey;

pub(super) struct KeyMemory(File);

impl KeyMemory {
    /// With the keys of earlier runs in this boot, in the order in which they were added.
    pub(super) fn open(folder: &Path) -> io::Result<(Self, Vec<SiteKey>)> {
        if rustix::fs::statfs(folder)?.f_type != libc::TMPFS_MAGIC {
            return Err(io::Error::other("it is not in memory (tmpfs)"));
        }
        let path = folder.join(format!("footage-keys-{}", wire::clock::boot_id()));
        let (mut file, mut bytes) =
            (File::options().read(true).append(true).create(true).mode(0o600).open(path)?, Vec::new());
        file.read_to_end(&mut bytes)?;
        Ok((Self(file), bytes.as_chunks().0.iter().copied().map(SiteKey).collect()))
    }

    pub(super) fn add(&mut self, key: &SiteKey) {
        if let Err(error) = self.0.write_all(&key.0) {
            tracing::warn!(%error, "can't keep a key for the next run, which will have to ask the hub for it");
        }
    }
}
