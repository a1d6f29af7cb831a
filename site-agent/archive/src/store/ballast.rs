//! The reserve for when other programs fill a disk: one file for its bytes, and a folder of empty files for their
//! inodes. Both are deleted when space runs out, and created again later.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate};

#[derive(Clone)]
pub(super) struct Ballast {
    file: PathBuf,
    folder: PathBuf,
}

impl Ballast {
    pub(super) fn in_dir(dir: &Path) -> Self {
        Self { file: dir.join("ballast"), folder: dir.join("ballast-inodes") }
    }

    /// What deleting the file would free: nothing if it only has a length.
    pub(super) fn bytes(&self) -> u64 {
        let reserved = |mut file: File| {
            let known = file.metadata()?;
            // ZFS counts the blocks of written data only some seconds later.
            let mut first = [0; 8];
            let is_real = known.blocks() * 512 >= known.len()
                || (file.read_exact(&mut first).is_ok() && first != [0; 8]);
            Ok(if is_real { known.len() } else { 0 })
        };
        File::open(&self.file).and_then(reserved).unwrap_or(0)
    }

    pub(super) fn reserve_bytes(&self, bytes: u64) -> io::Result<()> {
        self.reserve_bytes_with(bytes, allocate)
    }

    /// ZFS allocates nothing in advance and compresses zeros away, and NFS may not know the call. There the file is
    /// filled with random bytes.
    fn reserve_bytes_with(&self, bytes: u64, allocate: fn(&File, u64) -> io::Result<()>) -> io::Result<()> {
        let mut file = File::create(&self.file)?;
        let mut reserve = || {
            if allocate(&file, bytes).is_err() || self.bytes() < bytes {
                file.set_len(0)?;
                let noise = blake3::Hasher::new().update(&wire::clock::random_id()).finalize_xof();
                io::copy(&mut io::BufReader::with_capacity(1 << 20, noise.take(bytes)), &mut file)?;
            }
            file.sync_all()
        };
        let done = reserve();
        if done.is_err() {
            self.release_bytes();
        }
        done
    }

    /// Returns whether there was a file.
    pub(super) fn release_bytes(&self) -> bool {
        fs::remove_file(&self.file).is_ok()
    }

    /// Takes inodes until it has `wanted`, but at most `spare` more.
    pub(super) fn reserve_inodes(&self, wanted: u64, spare: u64) -> io::Result<()> {
        let has = fs::read_dir(&self.folder).map_or(0, |files| files.count() as u64);
        (has..wanted.min(has.saturating_add(spare))).try_for_each(|number| {
            fs::create_dir_all(&self.folder)?;
            File::create(self.folder.join(number.to_string())).map(drop)
        })
    }

    /// Returns whether there were any.
    pub(super) fn release_inodes(&self) -> bool {
        fs::remove_dir_all(&self.folder).is_ok()
    }
}

/// Where the file system lacks this call, `posix_fallocate` would write to each block by itself, which takes minutes over a network.
fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    Ok(fallocate(file, FallocateFlags::empty(), 0, bytes)?)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const BYTES: u64 = 1 << 20;

    /// No ZFS and no NFS here: their answers to `fallocate` are injected.
    #[test]
    fn where_nothing_is_allocated_in_advance_the_ballast_is_incompressible() {
        let like_zfs: fn(&File, u64) -> io::Result<()> = |file, bytes| file.set_len(bytes);
        for allocate in [like_zfs, |_, _| Err(io::ErrorKind::Unsupported.into())] {
            let dir = tempfile::tempdir().unwrap();
            let ballast = Ballast::in_dir(dir.path());
            ballast.reserve_bytes_with(BYTES, allocate).unwrap();
            assert_eq!(ballast.bytes(), BYTES);
            let compressed = Command::new("gzip").arg("-1c").arg(&ballast.file).output().unwrap().stdout;
            assert!(compressed.len() as u64 >= BYTES, "{} bytes", compressed.len());
        }
    }
}
