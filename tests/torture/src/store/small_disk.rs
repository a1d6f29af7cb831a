//! A node whose vault is a small file system keeps and plays five times as much.

use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::disk::Disk;
use holdfast_tests::scene::number;
use serde_json::{Value, json};
use testbed::rig::eventually;

use super::run::Run;
use super::stage::{LARGE_CAMERA, Layout};

const DISK_BYTES: u64 = 64 << 20;
/// Together they fill the disk in 13 s.
const CAMERAS: usize = 10;
const RECORDING_MAX: Duration = Duration::from_secs(300);

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    // The usual reserve file is as large as this disk.
    let layout =
        Layout { camera: LARGE_CAMERA, copies: CAMERAS - 1, vault: "ballast_mb = 1", ..Layout::ONE_NODE };
    run.play(layout, |stage, _| {
        let _disk = Disk::in_memory(&stage.hubs[0].store, DISK_BYTES)?;
        stage.start()?;
        let stored_bytes = eventually("the store has five times the disk", RECORDING_MAX, || {
            let status = stage.hubs[0].store_status()?;
            let stored_bytes = number(&status["stored_bytes"])?;
            ensure!(stored_bytes >= 5 * DISK_BYTES, "{status}");
            Ok(stored_bytes)
        })?;
        stage.finish()?;
        Ok(json!({ "disk_bytes": DISK_BYTES, "stored_bytes": stored_bytes }))
    })
}
