//! A line with a budget stops carrying footage when that is used up, and the hub says so.

use anyhow::{Context, ensure};
use holdfast_tests::account::stop_and_verify;
use holdfast_tests::cluster::{Cluster, Layout, play_in};
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, play, site};
use testbed::rig::{CameraPlan, wait_until};
use wire::ReplicationMode;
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
        wait_until("the hub says that 1 GB is less than the line needs without pictures", PATIENCE, || {
            Ok(scene.rig.hubs[0].get("/status")?["problems"].to_string().contains("won't last a month"))
        })?;
        scene.await_acked(0, (from, wall()))?;
        stop_and_verify(scene).map(drop)
    });
}

#[test]
#[ignore = "long: counts a line's bytes for a minute; ops/test.sh --long"]
fn a_site_that_sends_no_pictures_needs_about_its_floor() {
    const MONTH_S: f64 = 30.0 * 24.0 * 3600.0;
    // As many streams as 12 cameras have.
    let cameras = Vec::from_iter((1..=24).map(|number| CameraPlan {
        replicate: ReplicationMode::OnDemand,
        ..CameraPlan::new(format!("till-{number}"), "codec=h264,size=64x48,fps=2,gop=2,kbit=16")
    }));
    let cluster = Cluster::with_cameras(Layout { hubs: 3, sites: 1, ..Layout::default() }, &cameras).unwrap();
    let metered_with_default_lengths = |text: &str| {
        let lines =
            text.lines().filter(|line| !line.starts_with("segment_s") && !line.starts_with("fragment_ms"));
        Vec::from_iter(lines).join("\n") + "\n[[uplink.path]]\nname = \"wan\"\nbudget_gb = 30\n"
    };
    cluster.sites[0].change(metered_with_default_lengths).unwrap();
    play_in(cluster.without_standbys().unwrap(), |cluster| {
        let site = &cluster.sites[0];
        let budget = |key: &str| number(&site.get("/status")?["uplink"]["lines"][0]["budget"][key]);
        cluster.await_recorded(site, 0, wall(), 20.0)?;
        let before = budget("used_bytes")?;
        let from = wall();
        cluster.await_recorded(site, 0, from, 59.0)?;
        let gb = (budget("used_bytes")? - before) as f64 / wall().since(from).as_secs_f64() * MONTH_S / 1e9;
        let floor_gb = budget("floor_bytes")? as f64 / 1e9;
        eprintln!("{gb:.1} GB a month; the floor is {floor_gb:.1}");
        ensure!((0.8..1.2).contains(&(gb / floor_gb)), "the floor is off");
        ensure!(!site.get("/status")?["problems"].to_string().contains("budget"), "30 GB are enough");
        Ok(())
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
