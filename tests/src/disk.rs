//! A disk that can hang: a file-backed file system that is frozen on demand. Writes and syncs block until it is thawed.
//! Or a small one in memory.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};

/// Enough for a control log. The file is sparse.
const BYTES: u64 = 256 << 20;

/// A mounted disk, unmounted on drop.
pub struct Disk {
    at: PathBuf,
}

impl Disk {
    /// Creates and mounts a disk.
    pub fn mount(at: &Path) -> anyhow::Result<Self> {
        Self::in_image(at, &at.with_extension("disk"), BYTES)
    }

    /// Creates a disk of this size in the file `image`, and mounts it.
    pub fn in_image(at: &Path, image: &Path, bytes: u64) -> anyhow::Result<Self> {
        std::fs::create_dir_all(at).with_context(|| format!("make {}", at.display()))?;
        let file = std::fs::File::create(image).context("make a disk")?;
        file.set_len(bytes).context("make a disk")?;
        // Otherwise the kernel fills its tables with zeros while it is in use.
        run("mkfs.ext4", &["-q".as_ref(), "-F".as_ref(), "-Eassume_storage_prezeroed=1".as_ref(), image])?;
        run("mount", &["-o".as_ref(), "loop".as_ref(), image, at])?;
        Ok(Self { at: at.to_owned() })
    }

    /// Mounts a disk of this size, which can't hang.
    pub fn in_memory(at: &Path, bytes: u64) -> anyhow::Result<Self> {
        std::fs::create_dir_all(at).with_context(|| format!("make {}", at.display()))?;
        let size = format!("size={bytes}");
        run("mount", &["-t".as_ref(), "tmpfs".as_ref(), "-o".as_ref(), size.as_ref(), "tmpfs".as_ref(), at])?;
        Ok(Self { at: at.to_owned() })
    }

    /// Blocks all writes.
    pub fn hang(&self) -> anyhow::Result<()> {
        run("fsfreeze", &["-f".as_ref(), self.at.as_ref()])
    }

    /// Lets blocked writes complete.
    pub fn resume(&self) -> anyhow::Result<()> {
        run("fsfreeze", &["-u".as_ref(), self.at.as_ref()])
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // A process that is blocked on a hung disk can't even be killed.
        let _ = self.resume();
        let _ = run("umount", &["-l".as_ref(), self.at.as_ref()]);
    }
}

fn run(program: &str, arguments: &[&Path]) -> anyhow::Result<()> {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .with_context(|| format!("start {program}: run ops/setup.sh --tests"))?;
    ensure!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
