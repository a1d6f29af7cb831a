//! A line with a budget stops carrying footage when that is used up, and the hub says so.

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, play, site};
use testbed::rig::wait_until;
use wire::clock::wall;

const SMALL: &str = "budget_gb = 0.0001\n";

#[test]
fn a_used_up_budget_outlasts_a_crash_and_holds_back_all_footage_but_what_is_asked_for() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let agent = &scene.rig.sites[0];
        agent.change(|text| format!("{text}\n[[uplink.path]]\nname = \"wan\"\n{SMALL}"))?;
        scene.start()?;
        await_used_up(scene, true)?;
        let used = || number(&scene.uplink(0)?["lines"][0]["budget"]["used_bytes"]);
        let on_disk = || std::fs::read(agent.archive.join("line-budgets")).ok();
        wait_until("the count is on disk", PATIENCE, || {
            let saved = on_disk().and_then(|text| serde_json::from_slice::<serde_json::Value>(&text).ok());
            Ok(saved.and_then(|saved| saved["lines"]["wan"]["used_bytes"].as_u64()) >= Some(100_000))
        })?;

        scene.rig.kill_agent(0)?;
        scene.rig.start_agent(0)?;
        scene.await_link(0, true)?;
        ensure!(used()? >= 100_000, "the count began anew: {:#}", scene.uplink(0)?);
        let from = wall();
        scene.await_recorded(Side::Site, 0, from, 4.0)?;
        let uplink = scene.uplink(0)?;
        ensure!(uplink["live_bytes"] == 0 && uplink["backlog_bytes"] == 0, "{uplink:#}");
        let plan = scene.holdfast(Side::Site, 0, &["reconcile", "shop-1", "--dry-run"])?;
        ensure!(
            plan["duration_s"].is_null() && plan.to_string().contains("budget"),
            "the forecast expects the line to carry the backlog: {plan:#}"
        );

        let range =
            scene.coverage(Side::Site, 0, "till-1", (from, from + std::time::Duration::from_secs(1)))?;
        let end = |name: &str| range[name].as_str().context("a timeline has ends");
        let fetch = ["fetch", "shop-1/till-1", "--timeout", "60", "--from", end("from")?, "--to", end("to")?];
        scene.holdfast(Side::Hub, 0, &fetch)?;
        scene.await_recorded(Side::Hub, 0, from, 0.9)?;

        agent.change(|text| text.replace(SMALL, "budget_gb = 1\n"))?;
        scene.rig.reload_agent(0)?;
        await_used_up(scene, false)?;
        scene.await_acked(0, (from, wall()))?;
        stop_and_verify(scene).map(drop)
    });
}

/// Waits until the site and the hub both have the problem, or neither.
fn await_used_up(scene: &Scene, wanted: bool) -> anyhow::Result<()> {
    for side in [Side::Site, Side::Hub] {
        wait_until(&format!("the budget is used up: {wanted} ({side:?})"), PATIENCE, || {
            let problems = scene.holdfast(side, 0, &["status"])?["problems"].to_string();
            Ok(problems.contains("site shop-1 has used up the budget of its line wan") == wanted)
        })?;
    }
    Ok(())
}
