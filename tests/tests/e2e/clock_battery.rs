//! A recorder without a clock battery, which records after a power cut before it has the time.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::Clock;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, play, site};
use serde_json::Value;
use testbed::rig::wait_until;
use wire::UnixMicros;

const HOUR: Duration = Duration::from_secs(3600);
const BEHIND: Duration = Duration::from_secs(20_000 * 86_400);

#[test]
fn footage_of_boots_without_a_line_is_found_and_says_what_is_known_of_its_time() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.rig.start_hub()?;
        scene.rig.start_cameras(0)?;
        scene.rig.sites[0].cable.cut()?;
        Clock::new(scene, "clock", "-20000d")?.attach(&scene.rig.sites[0].agent)?;
        let began = wire::clock::wall();
        let stored = (began - BEHIND - HOUR, began - BEHIND + HOUR);
        record(scene, stored)?;
        scene.rig.sites[0].agent.power_off()?;
        let of_second_boot = record(scene, stored)?;
        // Only a later run of the agent hears the hub.
        scene.rig.kill_agent(0)?;
        scene.rig.sites[0].cable.heal()?;
        scene.rig.start_agent(0)?;

        for side in [Side::Site, Side::Hub] {
            let mut shown = Value::Null;
            let is_dated = || {
                shown = coverage(scene, side, stored).unwrap_or_default();
                let has = |state: &str| periods(&shown).any(|period| period["state"] == state);
                let is_measured = periods(&shown).any(|period| {
                    let [from, to] = ["true_from_us", "true_to_us"].map(|key| period[key].as_i64());
                    period["state"] == "measured"
                        && from <= Some(of_second_boot.0.0)
                        && to >= Some(of_second_boot.1.0)
                });
                Ok(has("unknown") && is_measured && !has("unchecked") && shown["arriving_s"] == 0.0)
            };
            let waited = wait_until("both boots are dated", PATIENCE, is_dated);
            waited.with_context(|| format!("{side:?}: {shown:#}"))?;
            for error_us in periods(&shown).filter_map(|period| period["error_us"].as_i64()) {
                ensure!(
                    Duration::from_micros(error_us.unsigned_abs()).abs_diff(BEHIND).as_secs() < 1,
                    "{shown:#}"
                );
            }
            for range in [of_second_boot, (of_second_boot.0 - BEHIND, of_second_boot.1 - BEHIND)] {
                let exported = export(scene, side, range)?;
                let is_measured = exported["clock"][0]["state"] == "measured";
                let is_of_1972 = exported["from"].as_str().is_some_and(|from| from.starts_with("19"));
                ensure!(exported["ok"] == true && is_measured && is_of_1972, "{side:?}: {exported:#}");
            }
        }
        scene.rig.stop()
    });
}

fn coverage(scene: &Scene, side: Side, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<Value> {
    let [from, to] = [from, to].map(wire::time::rfc3339);
    scene.client(side, 0)?.get(&format!("{}/coverage?from={from}&to={to}", scene.camera_path(0, "till-1")))
}

fn periods(coverage: &Value) -> impl Iterator<Item = &Value> {
    coverage["clock"].as_array().into_iter().flatten()
}

/// Starts the agent, and returns a period of true time once it has recorded that.
fn record(scene: &Scene, stored: (UnixMicros, UnixMicros)) -> anyhow::Result<(UnixMicros, UnixMicros)> {
    scene.rig.start_agent(0)?;
    let await_entry_after = |at: UnixMicros| {
        let is_entered = || {
            let shown = coverage(scene, Side::Site, stored)?;
            Ok(periods(&shown).any(|period| period["to_us"].as_i64() > Some((at - BEHIND).0)))
        };
        wait_until("the unchecked clock has dated a segment", PATIENCE, is_entered)
    };
    await_entry_after(wire::clock::wall())?;
    let from = wire::clock::wall();
    let to = from + Duration::from_secs(1);
    await_entry_after(to)?;
    Ok((from, to))
}

fn export(scene: &Scene, side: Side, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<Value> {
    let [from, to] = [from, to].map(wire::time::rfc3339);
    let file = scene.file(&format!("{side:?}-{from}.mp4"));
    let file = file.to_str().context("a path in UTF-8")?;
    scene.holdfast(side, 0, &["export", "shop-1/till-1", "--from", &from, "--to", &to, "-o", file])
}
