//! `holdfast reconcile` forecasts the backlog of an outage at the site, and follows it until both sides are equal.

use anyhow::{Context, ensure};
use holdfast_tests::account::{CameraAccount, stop_and_verify};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, play, site};
use serde_json::Value;
use testbed::rig::wait_until;

use super::disk_full::Disk;

#[test]
fn reconcile_forecasts_the_backlog_and_follows_it_to_the_end() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 4.0)?;
        scene.rig.sites[0].cable.cut()?;
        let cut = wire::clock::wall();
        scene.await_link(0, false)?;
        scene.await_recorded(Side::Site, 0, cut, 20.0)?;
        let plan = reconcile(scene, &["--dry-run"])?;
        let (segments, bytes) = (number(&plan["to_hub"]["segments"])?, number(&plan["to_hub"]["bytes"])?);
        // 20 s at 300 kbit/s in 2 s segments, the newest possibly still open, plus anything recorded since.
        ensure!((8..=40).contains(&segments), "{segments} segments: {plan:#}");
        ensure!((200_000..6_000_000).contains(&bytes), "{bytes} bytes: {plan:#}");
        ensure!(plan["connected"] == false && plan["equal"] == false, "{plan:#}");
        ensure!(plan["lag_s"].as_f64().is_some_and(|lag| lag >= 15.0), "{plan:#}");
        // The rate from before the cut is no longer true, and the disk has room for days.
        ensure!(plan["rate_bps"] == 0 && plan["duration_s"].is_null(), "{plan:#}");
        ensure!(plan["lost"].as_array().is_some_and(Vec::is_empty), "{plan:#}");
        let early = reconcile(scene, &["--timeout", "1"])?;
        ensure!(early["ok"] == false, "equal while the cable is cut: {early:#}");
        scene.rig.sites[0].cable.heal()?;
        let after = reconcile(scene, &["--timeout", "60"])?;
        ensure!(after["ok"] == true && after["connected"] == true, "{after:#}");
        let at_hub = scene.rig.hub()?.get(&format!("/sites/shop-1/reconcile?before_us={}", cut.0))?;
        ensure!(at_hub["equal"] == true, "the hub still waits: {at_hub:#}");
        stop_and_verify(scene)?.iter().try_for_each(CameraAccount::ensure_no_gap)
    });
}

#[test]
#[ignore = "long: the site takes a while to notice a cut line; ops/test.sh --long"]
fn with_a_cut_line_and_a_small_disk_the_status_and_a_dry_run_forecast_the_same_loss() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let _disk = Disk::mount(&scene.rig.sites[0].archive)?;
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 4.0)?;
        scene.rig.sites[0].cable.cut()?;
        scene.await_link(0, false)?;
        let status = || scene.client(Side::Site, 0)?.get("/status");
        let foresees = |status: Value| status["forecast"][0].is_object();
        wait_until("the status forecasts a loss", PATIENCE, || Ok(foresees(status()?)))?;
        let (status, plan, now) = (status()?, reconcile(scene, &["--dry-run"])?, wire::clock::wall());
        ensure!(plan["ok"] == false && plan["lost"][0]["why"] == "room", "{plan:#}");
        let after_s = |loss: &Value| Some((loss["at"].as_i64()? - now.0) as f64 / 1e6);
        let planned_s = after_s(&plan["lost"][0]).context("it says when")?;
        let left_s = status["archive"]["storage"]["days_left"].as_f64().map(|days| days * 86_400.0);
        // The two were made at different moments, from the rate of the few segments that were waiting then.
        for seconds in [after_s(&status["forecast"][0]), left_s] {
            ensure!(
                seconds.is_some_and(|seconds| (seconds / planned_s - 1.0).abs() < 0.2),
                "{plan:#}, {status:#}"
            );
        }
        scene.rig.sites[0].cable.heal()?;
        wait_until("the loss is no longer forecast", PATIENCE, || {
            Ok(!foresees(scene.client(Side::Site, 0)?.get("/status")?))
        })?;
        scene.rig.stop()
    });
}

/// `holdfast reconcile shop-1 …` at the site.
fn reconcile(scene: &Scene, arguments: &[&str]) -> anyhow::Result<Value> {
    scene.holdfast(Side::Site, 0, &[&["reconcile", "shop-1"], arguments].concat())
}
