//! Keeps keys in a file system in memory, so that they outlast the process but not the machine's power.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use wire::footage_key::SiteKey;

/// The file in a tmpfs to which the keys of this boot are appended.
pub(super) struct KeyMemory {
    file: File,
    /// The mapping that keeps the file out of swap space. There is none while the file is empty, or if the system has refused.
    locked: Option<LockedPages>,
}

impl KeyMemory {
    /// Opens or creates the file in `folder`, which must be in a tmpfs. It also returns the keys of earlier runs in this boot, in the
    /// order in which they were added.
    pub(super) fn open(folder: &Path) -> io::Result<(Self, Vec<SiteKey>)> {
        if rustix::fs::statfs(folder)?.f_type != libc::TMPFS_MAGIC {
            return Err(io::Error::other("it is not in memory (tmpfs)"));
        }
        let path = folder.join(format!("footage-keys-{}", wire::clock::boot_id()));
        let mut file = File::options().read(true).append(true).create(true).mode(0o600).open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let mut memory = Self { file, locked: None };
        if !bytes.is_empty() {
            memory.lock();
        }
        Ok((memory, bytes.as_chunks().0.iter().copied().map(SiteKey).collect()))
    }

    /// Appends a key. A failure is only logged, since the next run can ask the hub for the key.
    pub(super) fn add(&mut self, key: &SiteKey) {
        match self.file.write_all(&key.0) {
            Ok(()) => self.lock(),
            Err(error) => {
                tracing::warn!(%error, "can't keep a key for the next run, which will have to ask the hub for it");
            }
        }
    }

    /// Keeps the whole file out of swap space. The system swaps the files of a tmpfs like any other memory, and locking the process's
    /// own memory doesn't cover them.
    fn lock(&mut self) {
        match LockedPages::of(&self.file) {
            Ok(pages) => self.locked = Some(pages),
            Err(error) => tracing::warn!(%error, "can't keep the file with the keys out of swap space"),
        }
    }
}

/// A mapping that keeps all of a file in memory until it is dropped. Nothing reads it.
struct LockedPages {
    address: usize,
    bytes: usize,
}

#[allow(unsafe_code)]
impl LockedPages {
    fn of(file: &File) -> io::Result<Self> {
        let bytes = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
        // SAFETY: the kernel chooses the address, so no other mapping is replaced.
        let start = unsafe {
            libc::mmap(std::ptr::null_mut(), bytes, libc::PROT_READ, libc::MAP_SHARED, file.as_raw_fd(), 0)
        };
        if start == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        let pages = Self { address: start.addr(), bytes };
        // SAFETY: the range is the new mapping, and locking changes no byte.
        if unsafe { libc::mlock(start, bytes) } != 0 {
            return Err(io::Error::last_os_error());
        }
        Ok(pages)
    }
}

#[allow(unsafe_code)]
impl Drop for LockedPages {
    fn drop(&mut self) {
        // SAFETY: the range is this value's own mapping, to which nothing refers.
        unsafe { libc::munmap(std::ptr::without_provenance_mut(self.address), self.bytes) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kilobytes that are locked of the files in `folder`.
    fn locked_kb(folder: &Path) -> u64 {
        let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let locked = |mapping: &str| {
            let line = mapping.lines().find_map(|line| line.strip_prefix("Locked:"))?;
            line.split_whitespace().next()?.parse::<u64>().ok()
        };
        maps.split(folder.to_str().unwrap()).skip(1).filter_map(locked).sum()
    }

    #[test]
    fn the_whole_file_is_locked_while_it_grows_and_in_the_next_run() {
        let folder = tempfile::tempdir_in("/dev/shm").unwrap();
        let (mut memory, _) = KeyMemory::open(folder.path()).unwrap();
        (0..256).for_each(|_| memory.add(&SiteKey::random()));
        assert!(locked_kb(folder.path()) >= 8);
        drop(memory);
        assert_eq!(locked_kb(folder.path()), 0);
        let (_memory, keys) = KeyMemory::open(folder.path()).unwrap();
        assert!(keys.len() == 256 && locked_kb(folder.path()) >= 8);
    }
}
