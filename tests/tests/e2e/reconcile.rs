//! `holdfast reconcile` forecasts the backlog of an outage at the site, and follows it until both sides are equal.

use anyhow::ensure;
use holdfast_tests::account::{CameraAccount, stop_and_verify};
use holdfast_tests::scene::{QUICK, Scene, Side, camera, number, play, site};
use serde_json::Value;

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
        // The link was measured before the cut, and is fast enough for one camera.
        ensure!(plan["rate_bps"].is_u64() && plan["lost"].as_array().is_some_and(Vec::is_empty), "{plan:#}");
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

/// `holdfast reconcile shop-1 …` at the site.
fn reconcile(scene: &Scene, arguments: &[&str]) -> anyhow::Result<Value> {
    scene.holdfast(Side::Site, 0, &[&["reconcile", "shop-1"], arguments].concat())
}
