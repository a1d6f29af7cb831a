//! A standby opens the cameras at the first suspicion, and stores their frames only if the quorum agrees.

use anyhow::{Context, ensure};
use holdfast_tests::account::{open, stop_and_verify_merged};
use holdfast_tests::scene::{CAMERA_SPEC, PATIENCE, STANDBY, Scene, Side, play, site};
use testbed::rig::{CameraPlan, wait_until};
use wire::{ReplicationMode, UnixMicros};

fn camera(id: &str) -> CameraPlan {
    CameraPlan::new(id, format!("{CAMERA_SPEC},start_key=1"))
}

fn counter(scene: &Scene, name: &str) -> anyhow::Result<f64> {
    let metrics = scene.rig.hubs[0].metrics()?;
    metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).context("the metric")
}

/// When each ledger of the standby was opened, by camera.
fn standby_ledgers(scene: &Scene) -> anyhow::Result<Vec<(String, UnixMicros)>> {
    Ok(open(&scene.rig.hubs[0].store)?.map_site_ledgers(&scene.rig.sites[0].id, |ledger, record| {
        record.is_from_local_standby().then(|| (ledger.stream.camera().to_owned(), record.opened()))
    }))
}

#[test]
fn the_standbys_recording_begins_before_the_verdict_unless_the_stream_stays_at_the_site() {
    let office = CameraPlan { replicate: ReplicationMode::Never, ..camera("office") };
    play(&[site("shop-1", vec![camera("till"), office])], &STANDBY, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        let killed = scene.rig.sites[0].kill()?;
        scene
            .await_authority(0, "the standby has authority", |life| life["Standby"]["mode"] == "Recording")?;
        let why = scene.why(0)?;
        let mut decided = why["decided"].as_array().into_iter().flatten();
        let verdict = decided.find(|was| was["event"].get("Authority").is_some()).context("the verdict")?;
        let verdict = UnixMicros(verdict["at_us"].as_i64().context("its time")?);
        scene.await_recorded(Side::Hub, 0, killed, 4.0)?;
        let before = |camera: &str| {
            let (from, to) = (killed.0, verdict.0);
            let path = format!("{}/coverage?from={from}&to={to}", scene.camera_path(0, camera));
            scene.rig.hubs[0].get(&path)?["recorded_s"].as_f64().context("recorded_s")
        };
        let (till, office) = (before("till")?, before("office")?);
        ensure!(till > 0.0 && office == 0.0, "recorded before the verdict: {till} s and {office} s");
        Ok(())
    });
}

#[test]
#[ignore = "long: `ops/test.sh --long`"]
fn a_false_start_stores_nothing() {
    play(&[site("shop-1", vec![camera("till")])], &STANDBY, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        scene.rig.sites[0].freeze()?;
        wait_until("a head start", PATIENCE, || Ok(counter(scene, "holdfast_head_starts_total")? > 0.0))?;
        scene.rig.sites[0].thaw()?;
        wait_until("it is dropped", PATIENCE, || Ok(counter(scene, "holdfast_false_starts_total")? > 0.0))?;
        let dropped = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, dropped, 3.0)?;
        ensure!(scene.authority_changes(0)? == 0, "the site was taken over");
        stop_and_verify_merged(scene)?;
        let ledgers = standby_ledgers(scene)?;
        ensure!(ledgers.iter().all(|(_, opened)| *opened > dropped), "{ledgers:?}");
        Ok(())
    });
}
