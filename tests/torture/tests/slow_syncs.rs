//! A site records on a disk that takes seconds for each sync, as an SD card does.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::account::{CameraAccount, stop_and_verify};
use holdfast_tests::scene::{QUICK, Scene, Side, camera, ends, play, site, spans};
use testbed::rig::Settings;
use torture::disk::Disk;
use wire::clock::wall;

const SYNC: Duration = Duration::from_millis(1600);
/// A recorder that waits for each sync falls behind by several times as much.
const BEHIND_MAX: Duration = Duration::from_secs(5);

/// Completes the waiting syncs together, as a file system's journal does.
fn slow_down(disk: &Disk, is_over: &AtomicBool) {
    disk.hold_sync(0);
    while !is_over.load(Ordering::SeqCst) {
        if disk.await_held(SYNC) {
            std::thread::sleep(SYNC);
            disk.release_syncs(0);
        }
    }
    disk.release_syncs(u32::MAX);
}

/// Returns how old the hub's newest picture is, once it has 25 s more.
fn age_at_hub(scene: &Scene) -> anyhow::Result<Duration> {
    let from = wall();
    scene.await_recorded(Side::Hub, 0, from, 25.0)?;
    let now = wall();
    let coverage = scene.coverage(Side::Hub, 0, "till-1", (from, now))?;
    let newest =
        spans(&coverage)?.iter().rfind(|span| span["state"] == "tail" || span["state"] == "recorded");
    Ok(now.since(ends(newest.with_context(|| coverage.to_string())?).1))
}

#[test]
#[ignore = "long: half a minute on a slow disk; ops/test.sh --long"]
fn slow_syncs_cost_no_frame_and_do_not_delay_the_hub() {
    play(&[site("shop-1", vec![camera("till-1")])], &Settings { segment_s: 10, ..QUICK }, |scene| {
        let disk = Disk::mount(&scene.rig.sites[0].archive, 1 << 30)?;
        scene.start()?;
        let began = wall();
        scene.await_recorded(Side::Hub, 0, began, 2.0)?;
        let is_over = AtomicBool::new(false);
        let age = std::thread::scope(|scope| {
            scope.spawn(|| slow_down(&disk, &is_over));
            let age = age_at_hub(scene);
            is_over.store(true, Ordering::SeqCst);
            age
        })?;
        ensure!(age < BEHIND_MAX, "the hub's newest picture is {age:?} old");
        scene.await_acked(0, (began, wall()))?;
        stop_and_verify(scene)?.iter().try_for_each(CameraAccount::ensure_no_gap)
    });
}
