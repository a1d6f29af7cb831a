//! No worker stays dead after a panic, and a panic that repeats costs a site no footage.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use holdfast_tests::scene::{PATIENCE, QUICK, STANDBY, Scene, Side, camera, play, site};
use serde_json::Value;
use service::failpoint::{PANIC_VARIABLE, pause_file};
use testbed::rig::{Daemon, eventually};

/// Makes these steps panic in the daemons that start from now on, until the returned files are removed.
fn panic_at(scene: &mut Scene, steps: &[&str]) -> anyhow::Result<Vec<PathBuf>> {
    let dir = scene.file("panics");
    std::fs::create_dir_all(&dir)?;
    scene.rig.environment.push(format!("{PANIC_VARIABLE}={}", dir.display()));
    let files: Vec<_> = steps.iter().map(|step| pause_file(&dir, step)).collect();
    files.iter().try_for_each(|file| std::fs::write(file, ""))?;
    Ok(files)
}

/// Waits until a daemon has a problem about each of these workers, which ends its summary with `sequel`.
fn await_failed(daemon: &Daemon, workers: &[&str], sequel: &str) -> anyhow::Result<()> {
    eventually("the workers are problems", PATIENCE, || {
        let problems = daemon.get("/problems")?["problems"].to_string();
        for worker in workers {
            ensure!(problems.contains(&format!("worker `{worker}` has failed, {sequel}")), "{problems}");
        }
        Ok(())
    })
}

#[test]
fn a_site_records_while_its_workers_panic_at_every_start_and_they_recover_without_a_restart() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.rig.start_hub()?;
        scene.rig.start_cameras(0)?;
        let files = panic_at(scene, &["heartbeat/due", "uplink/metered", "retention/due"])?;
        scene.rig.start_agent(0)?;
        let agent = &scene.rig.sites[0].agent;
        let began = wire::clock::wall();
        await_failed(agent, &["heartbeats", "hub connection", "retention"], "and is being tried again")?;
        scene.await_recorded(Side::Site, 0, began, 2.0)?;
        // Retention makes this reserve for a full disk at the end of its first round.
        let ballast = agent.store.join("ballast");
        ensure!(!ballast.exists(), "retention has run");

        files.iter().try_for_each(std::fs::remove_file)?;
        scene.await_recording(0)?;
        scene.await_recorded(Side::Hub, 0, began, 2.0)?;
        eventually("retention has done a round", PATIENCE, || Ok(std::fs::metadata(&ballast).map(drop)?))?;
        let status = agent.get("/status")?;
        ensure!(status["streams"]["till-1/main"]["connects"] == 1, "{status:#}");
        // Only the heartbeats bring a site's problems to the hub.
        await_failed(&scene.rig.hubs[0], &["heartbeats"], "and is being tried again")?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: a node runs for two minutes before it restarts; ops/test.sh --long"]
fn a_node_whose_quorum_has_panicked_says_so_and_ends_in_order() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        panic_at(scene, &[])?;
        scene.start()?;
        scene.await_protected(0)?;
        let hub = &scene.rig.hubs[0];
        std::fs::write(pause_file(&scene.file("panics"), "quorum/tick"), "")?;
        await_failed(hub, &["takeover decisions"], "and the daemon is going to restart")?;
        let status: Value = hub.get("/status")?;
        ensure!(status["protected_cameras"]["protected"] == 0, "{status:#}");

        ensure!(hub.await_end(Duration::from_secs(120) + PATIENCE), "the node is still running");
        let log = std::fs::read_to_string(scene.rig.hub_log())?;
        ensure!(log.contains("`takeover decisions` has failed: restart this program"), "{log}");
        hub.start()?;
        scene.await_protected(0)?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long: a takeover, and perhaps the pause between two restarts; ops/test.sh --long"]
fn a_standby_records_a_stream_again_after_its_recorder_has_panicked() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        panic_at(scene, &[])?;
        scene.start()?;
        scene.await_protected(0)?;
        scene.rig.sites[0].kill()?;
        scene
            .await_authority(0, "the standby has authority", |life| life["Standby"]["mode"] == "Recording")?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)?;

        let file = pause_file(&scene.file("panics"), "fragment/written");
        std::fs::write(&file, "")?;
        eventually("the recorder panics", PATIENCE, || {
            let log = std::fs::read_to_string(scene.rig.hub_log())?;
            ensure!(log.contains("asks for a panic at fragment/written"), "{log}");
            Ok(())
        })?;
        std::fs::remove_file(file)?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 2.0)
    });
}
