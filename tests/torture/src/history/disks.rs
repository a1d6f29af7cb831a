//! The disks of a history's machines, and how they fill up, hang and turn read-only.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use testbed::rig::{Daemon, FragileDisk, Share};

pub(super) const FREE_LOW_MB: u64 = 12;
/// Only what is used takes memory.
const FIRST_DISK_SIZE: &str = "size=64g";
/// More than the first disk has, so that a site records there.
const ADDITIONAL_DISK_GB: u64 = 128;
const FILLER: &str = "filler";

/// Each is mounted before its daemon starts.
#[derive(Default)]
pub(super) struct Disks {
    /// The additional disks of sites, by the site's number.
    shares: BTreeMap<usize, Share>,
    fragile: BTreeMap<usize, FragileDisk>,
    /// Mount points.
    in_memory: Vec<PathBuf>,
}

impl Drop for Disks {
    fn drop(&mut self) {
        self.in_memory.iter().for_each(|disk| drop(Command::new("umount").arg("--lazy").arg(disk).status()));
    }
}

impl Disks {
    pub(super) fn add_first(&mut self, daemon: &Daemon) -> anyhow::Result<()> {
        self.mount_in_memory(&daemon.store, FIRST_DISK_SIZE)
    }

    /// Does nothing if the site has one.
    pub(super) fn add_share(&mut self, site: usize, daemon: &Daemon) -> anyhow::Result<()> {
        if !self.shares.contains_key(&site) {
            let dir = add_to_archive(daemon, "share")?;
            self.mount_in_memory(&Share::files_of(&dir), &format!("size={ADDITIONAL_DISK_GB}g"))?;
            self.shares.insert(site, Share::mount(&dir)?);
        }
        Ok(())
    }

    /// Does nothing if the site has one.
    pub(super) fn add_fragile(&mut self, site: usize, daemon: &Daemon) -> anyhow::Result<()> {
        if let Entry::Vacant(place) = self.fragile.entry(site) {
            place.insert(FragileDisk::mount(&add_to_archive(daemon, "fragile")?, ADDITIONAL_DISK_GB << 30)?);
        }
        Ok(())
    }

    fn mount_in_memory(&mut self, dir: &Path, size: &str) -> anyhow::Result<()> {
        std::fs::create_dir_all(dir)?;
        mount(&format!("{size},mode=700"), dir)?;
        self.in_memory.push(dir.to_owned());
        Ok(())
    }

    pub(super) fn share(&self, site: usize) -> anyhow::Result<&Share> {
        self.shares.get(&site).context("the site has no share")
    }

    pub(super) fn fragile(&self, site: usize) -> anyhow::Result<&FragileDisk> {
        self.fragile.get(&site).context("the site has no disk that can turn read-only")
    }

    /// The files on a site's additional disks, in folders that never hang.
    pub(super) fn additional_of(&self, site: usize) -> impl Iterator<Item = PathBuf> {
        let share = self.shares.get(&site).map(Share::files);
        share.into_iter().chain(self.fragile.get(&site).map(FragileDisk::dir)).map(Path::to_owned)
    }

    pub(super) fn keep_copies(&self) {
        for disk in &self.in_memory {
            let mut copy = Command::new("cp");
            drop(copy.arg("-a").arg(disk).arg(disk.with_extension("kept")).status()); // the logs tell most
        }
    }
}

/// Returns the folder of the new disk, which is beside the first.
fn add_to_archive(site: &Daemon, name: &str) -> anyhow::Result<PathBuf> {
    let dir = site.store.with_file_name(format!("{name}-of-{}", site.name));
    site.change(|text| format!("{text}\n[[archive.disk]]\ndir = \"{}\"\n", dir.display()))?;
    Ok(dir)
}

fn mount(options: &str, disk: &Path) -> anyhow::Result<()> {
    let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", options, "tmpfs"]).arg(disk).status()?;
    ensure!(mounted.success(), "can't mount {} with {options}", disk.display());
    Ok(())
}

fn megabytes(disk: &Path, column: &str) -> anyhow::Result<u64> {
    let listed = Command::new("df").args([&format!("--output={column}"), "-m"]).arg(disk).output()?.stdout;
    Ok(String::from_utf8_lossy(&listed).lines().last().unwrap_or_default().trim().parse()?)
}

/// A daemon that releases its ballast after the disk was filled has several times the room that it wants.
pub(super) fn has_room(daemon: &Daemon) -> bool {
    megabytes(&daemon.store, "avail").is_ok_and(|free| free >= FREE_LOW_MB)
}

pub(super) fn fill(disk: &Path) -> anyhow::Result<()> {
    let used_mb = megabytes(disk, "used")?;
    // It is still being written to.
    mount(&format!("remount,size={}m", used_mb + FREE_LOW_MB), disk)?;
    take_free_room(disk)
}

pub(super) fn take_free_room(disk: &Path) -> anyhow::Result<()> {
    let mut filler = std::fs::File::options().create(true).append(true).open(disk.join(FILLER))?;
    drop(std::io::copy(&mut std::io::repeat(0), &mut filler)); // until it is full
    Ok(())
}

/// Undoes [`fill`].
pub(super) fn give_room(disk: &Path) -> anyhow::Result<()> {
    std::fs::remove_file(disk.join(FILLER))?;
    mount(&format!("remount,{FIRST_DISK_SIZE}"), disk)
}
