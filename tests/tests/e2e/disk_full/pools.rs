//! A pool of mergerfs refuses new files while it reports free space.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use archive::DiskSpace;
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, number, play, site};
use serde_json::Value;
use testbed::rig::{CameraPlan, Daemon, eventually};
use wire::clock::wall;

use super::{Disk, causes};

const MB: i64 = 1_000_000;
/// The disk's size at first. It takes memory only for what is stored.
const SIZE: i64 = 8 << 30;
/// The pool makes no file while less than this is free, which is far more than retention wants.
const FREE_MIN: i64 = 5000 * MB;

/// A pool of one disk.
struct Pool {
    at: PathBuf,
    branch: PathBuf,
    disk: Disk,
}

impl Pool {
    fn mount(at: &Path, branch: PathBuf) -> anyhow::Result<Self> {
        let disk = Disk::mount_with(&branch, &format!("size={SIZE}"))?;
        std::fs::create_dir_all(at)?;
        let mut mergerfs = Command::new("mergerfs");
        mergerfs.args(["-o", &format!("minfreespace={FREE_MIN}")]).args([branch.as_path(), at]);
        ensure!(mergerfs.status().context("start mergerfs")?.success(), "mount a pool at {}", at.display());
        Ok(Self { at: at.to_owned(), branch, disk })
    }

    /// Resizes the disk, so that the pool refuses files after this many more bytes.
    fn leave_room(&self, bytes: i64) -> anyhow::Result<()> {
        self.disk.remount(&format!("size={SIZE}"))?;
        let used = SIZE - i64::try_from(DiskSpace::new(&self.branch).free_bytes()?)?;
        self.disk.remount(&format!("size={}", used + FREE_MIN + bytes))
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.at).status(); // what stays mounted is in a test's folder
    }
}

fn busy_camera() -> CameraPlan {
    CameraPlan { spec: "codec=h264,size=640x360,kbit=4000".to_owned(), ..camera("till-1") }
}

fn retention(agent: &Daemon) -> anyhow::Result<Value> {
    Ok(agent.get("/status")?["archive"]["retention"].take())
}

fn await_problem(daemon: &Daemon, is_expected: bool) -> anyhow::Result<()> {
    eventually(&format!("{} names a refusing disk: {is_expected}", daemon.name), 2 * PATIENCE, || {
        let problems = daemon.get("/problems")?.to_string();
        ensure!(problems.contains("although it reports free space") == is_expected, "{problems}");
        Ok(())
    })
}

#[test]
#[ignore = "long: needs mergerfs"]
fn a_site_makes_room_on_a_pool_and_stops_deleting_when_that_does_not_help() {
    play(&[site("shop-1", vec![busy_camera()])], &QUICK, |scene| {
        let shop = &scene.rig.sites[0];
        let pool = Pool::mount(&shop.archive, scene.file("branch"))?;
        scene.start()?;
        let began = wall();
        scene.await_recorded(Side::Site, 0, began, 15.0)?;
        scene.await_recorded(Side::Site, 0, wall(), 15.0)?;

        pool.leave_room(0)?;
        let full = wall();
        scene.await_recorded(Side::Site, 0, full, 12.0)?;
        let coverage = scene.coverage(Side::Site, 0, "till-1", (full, wall()))?;
        ensure!(causes(&coverage)?.is_empty(), "{coverage:#}");
        let before = retention(shop)?;
        ensure!(number(&before["freed_segments"])? > 0 && before["stuck"] == false, "{before:#}");

        pool.leave_room(-100 * MB)?;
        await_problem(&scene.rig.hubs[0], true)?;
        let stuck = retention(shop)?;
        let deleted = number(&stuck["freed_segments"])? - number(&before["freed_segments"])?;
        ensure!(deleted <= 8 && stuck["lost_segments"] == 0, "{deleted} segments were deleted: {stuck:#}");
        scene.await_recorded(Side::Hub, 0, wall(), 12.0)?;
        ensure!(retention(shop)?["freed_segments"] == stuck["freed_segments"], "deleting goes on");

        pool.leave_room(100 * MB)?;
        scene.await_recorded(Side::Site, 0, wall(), 3.0)?;
        await_problem(&scene.rig.hubs[0], false)?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: needs mergerfs"]
fn a_site_starts_on_a_full_pool_and_deletes_only_so_much_in_vain() {
    play(&[site("shop-1", vec![busy_camera()])], &QUICK, |scene| {
        let shop = &scene.rig.sites[0];
        let pool = Pool::mount(&shop.archive, scene.file("branch"))?;
        let segments = || archive::layout::list_files(&shop.archive.join("media")).map(|files| files.len());
        scene.start()?;
        for _ in 0..4 {
            scene.await_recorded(Side::Hub, 0, wall(), 15.0)?;
        }
        shop.stop()?;
        std::fs::remove_file(shop.archive.join("ballast"))?;
        pool.leave_room(-MB / 2)?;
        shop.start()?;
        scene.await_recorded(Side::Site, 0, wall(), 3.0)?;
        shop.stop()?;

        pool.leave_room(-150 * MB)?;
        ensure!(shop.start().is_err(), "the index can't be opened without new files");
        let left = segments()?;
        ensure!(shop.start().is_err(), "the index can't be opened without new files");
        ensure!(left > 0 && segments()? == left, "each start deletes more than the {left} segments");
        pool.leave_room(100 * MB)?;
        shop.start()?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: needs mergerfs"]
fn a_vault_on_a_full_pool_is_a_problem_and_catches_up_afterwards() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let hub = &scene.rig.hubs[0];
        let pool = Pool::mount(&scene.rig.vault, scene.file("branch"))?;
        scene.start()?;
        let began = wall();
        scene.await_recorded(Side::Hub, 0, began, 4.0)?;
        pool.leave_room(-100 * MB)?;
        await_problem(hub, true)?;
        pool.leave_room(100 * MB)?;
        let relieved = wall();
        scene.await_acked(0, (began, relieved))?;
        await_problem(hub, false)?;
        let coverage = scene.coverage(Side::Hub, 0, "till-1", (began, relieved))?;
        ensure!(causes(&coverage)?.is_empty(), "{coverage:#}");
        scene.rig.stop()
    });
}
