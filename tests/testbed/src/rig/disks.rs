//! Folders on disks that fail as real ones do. They need root, and must be mounted before the daemon that uses them
//! starts, since a daemon in a network namespace sees no later mounts.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};

use super::process::Process;
use super::wait::wait_until;

const MOUNTING: Duration = Duration::from_secs(30);

/// A network share whose server can go away: every access then waits, and goes on when the server is back.
pub struct Share {
    dir: PathBuf,
    files: PathBuf,
    server: Process,
}

impl Share {
    /// Mounts it at `dir`. Its server ends with the calling thread.
    pub fn mount(dir: &Path) -> anyhow::Result<Self> {
        let files = Self::files_of(dir);
        for folder in [dir, &files] {
            std::fs::create_dir_all(folder).with_context(|| format!("make {}", folder.display()))?;
        }
        let command = ["bindfs", "-f", &text(&files), &text(dir)].map(String::from);
        let server = Process::start("bindfs", &command, None, &dir.with_extension("log"))?;
        let is_mounted = || Ok(run("mountpoint", &["-q", &text(dir)]).is_ok());
        wait_until("bindfs has mounted the share (ops/setup.sh --tests installs it)", MOUNTING, is_mounted)?;
        Ok(Self { dir: dir.to_owned(), files, server })
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Where the server of a share at `dir` keeps its files.
    pub fn files_of(dir: &Path) -> PathBuf {
        dir.with_extension("served")
    }

    /// The same files as the server has them. This folder never hangs.
    pub fn files(&self) -> &Path {
        &self.files
    }

    pub fn hang(&self) -> anyhow::Result<()> {
        self.server.signal("STOP")
    }

    pub fn answer(&self) -> anyhow::Result<()> {
        self.server.signal("CONT")
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let _ = self.answer();
        let _ = run("umount", &["-l", &text(&self.dir)]);
    }
}

/// An ext4 file system as Debian mounts it: after an error it is read-only.
pub struct FragileDisk {
    dir: PathBuf,
    image: PathBuf,
}

impl FragileDisk {
    /// Mounts it at `dir`. Its image is a sparse file beside that folder.
    pub fn mount(dir: &Path, bytes: u64) -> anyhow::Result<Self> {
        std::fs::create_dir_all(dir).with_context(|| format!("make {}", dir.display()))?;
        let disk = Self { dir: dir.to_owned(), image: dir.with_extension("image") };
        std::fs::File::create(&disk.image).and_then(|file| file.set_len(bytes)).context("make a disk")?;
        run("mkfs.ext4", &["-q", "-F", "-E", "lazy_journal_init=1", &text(&disk.image)])?;
        disk.attach()?;
        Ok(disk)
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Also files that are open take no more writes, and what wasn't synced may be lost.
    pub fn turn_read_only(&self) -> anyhow::Result<()> {
        run("mount", &["-o", "remount,abort", &text(&self.dir)])
    }

    /// Mounts it again, as a reboot does. Only daemons that start afterwards see that.
    pub fn repair(&self) -> anyhow::Result<()> {
        run("umount", &["-l", &text(&self.dir)])?;
        // Each running daemon keeps the failed file system alive in its own list of mounts, so this takes a copy.
        let copy = self.image.with_extension("copy");
        run("cp", &["--sparse=always", &text(&self.image), &text(&copy)])?;
        std::fs::rename(&copy, &self.image).context("replace the disk")?;
        self.attach()
    }

    fn attach(&self) -> anyhow::Result<()> {
        run("mount", &["-o", "loop,errors=remount-ro,noinit_itable", &text(&self.image), &text(&self.dir)])
    }
}

impl Drop for FragileDisk {
    fn drop(&mut self) {
        let _ = run("umount", &["-l", &text(&self.dir)]);
    }
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}

fn run(program: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let output = Command::new(program).args(arguments).output();
    let output = output.with_context(|| format!("start {program}: run ops/setup.sh --tests"))?;
    ensure!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
