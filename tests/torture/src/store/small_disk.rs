//! A node whose vault is a small file system keeps and plays five times as much, although it is paused once.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::disk::Disk;
use holdfast_tests::scene::number;
use serde_json::{Value, json};
use testbed::rig::eventually;

use super::run::Run;
use super::stage::{LARGE_CAMERA, Layout, Stage};

const DISK_BYTES: u64 = 64 << 20;
/// Together they fill the disk in 13 s.
const CAMERAS: usize = 10;
/// The site then sends more than the disk takes, faster than the node assembles it.
const PAUSE: Duration = Duration::from_secs(12);
const RECORDING_MAX: Duration = Duration::from_secs(300);

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    let layout = Layout { camera: LARGE_CAMERA, copies: CAMERAS - 1, ..Layout::ONE_NODE };
    run.play(layout, |stage, _| {
        let _disk = Disk::in_memory(&stage.hubs[0].store, DISK_BYTES)?;
        stage.start()?;
        await_stored(stage, DISK_BYTES)?;
        stage.hubs[0].freeze()?;
        std::thread::sleep(PAUSE);
        stage.hubs[0].thaw()?;
        let stored_bytes = await_stored(stage, 5 * DISK_BYTES)?;
        stage.finish()?;
        Ok(json!({ "disk_bytes": DISK_BYTES, "stored_bytes": stored_bytes }))
    })
}

fn await_stored(stage: &Stage, bytes: u64) -> anyhow::Result<u64> {
    eventually(&format!("the store has {} MiB", bytes >> 20), RECORDING_MAX, || {
        let status = stage.hubs[0].store_status()?;
        let stored_bytes = number(&status["stored_bytes"])?;
        ensure!(stored_bytes >= bytes, "{status}");
        Ok(stored_bytes)
    })
}
