//! Bad days of the store cost a warning with the time that is left, and no frame.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::PATIENCE;
use serde_json::{Value, json};
use testbed::rig::{Weather, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::damage;
use super::run::Run;
use super::stage::{CAMERA, Layout, Stage};

/// In the warning.
const TIME_LEFT: &str = "room left for";
/// Uploads keep up with this.
const SLOW: Duration = Duration::from_millis(300);
/// With this they fall behind by more than the minute that the hub puts up with.
const TOO_SLOW: Duration = Duration::from_secs(25);
/// The hub repeats a refused request several times before it reports it.
const WARNING_MAX: Duration = Duration::from_secs(180);

pub(super) fn play(run: &mut Run) -> anyhow::Result<Value> {
    run.play(Layout { kind: Some(run.server_kind()), ..Layout::ONE_NODE }, |stage, run| {
        stage.start()?;
        stage.await_acked()?;
        let mut days = vec![
            (Weather::Throttling, "throttl"),
            (Weather::Full, "is full"),
            (Weather::ReadOnly, "read-only"),
        ];
        days.extend(run.is_thorough().then_some((Weather::Slow(TOO_SLOW), "store")));
        let mut warnings = Vec::new();
        for (weather, cause) in days {
            warnings.push(endure(stage, weather, cause).with_context(|| format!("{weather:?}"))?);
        }

        stage.store.set_weather(Weather::Slow(SLOW))?;
        stage.await_acked().context("while the store is a little slow")?;
        ensure!(stage.store.requests_hit() > 0, "no request was delayed");
        stage.store.set_weather(Weather::Pages(2))?;
        stage.await_acked().context("while the store lists in pages")?;
        damage::ensure_intact(stage).context("while the store lists in pages")?;
        ensure!(stage.store.requests_hit() > 0, "no listing had several pages");
        stage.store.set_weather(Weather::Fine)?;
        stage.finish().map(|()| json!({ "warnings": warnings }))
    })
}

/// Returns the warning.
fn endure(stage: &mut Stage, weather: Weather, cause: &str) -> anyhow::Result<Value> {
    eprintln!("the store's weather is {weather:?}");
    stage.store.set_weather(weather)?;
    let began = wall();
    let warning = await_warning(stage, cause)?;
    if !matches!(weather, Weather::Slow(_)) {
        ensure_unacked(stage, began)?;
    }
    stage.delete_at_sites()?;
    stage.store.set_weather(Weather::Fine)?;
    stage.await_acked()?;
    stage.await_well()?;
    Ok(warning)
}

/// A server is killed; a directory is unmounted.
pub(super) fn play_outage(run: &mut Run) -> anyhow::Result<Value> {
    run.play(Layout::THREE_NODES, |stage, run| {
        stage.start()?;
        stage.await_acked()?;
        stage.store.take_away()?;
        let began = wall();
        let warning = await_warning(stage, "store")?;
        await_received(stage, began + run.outage / 2)?;
        let keeper = stage.keeper(0)?;
        eprintln!("the store is dead, and now {} is killed", stage.hubs[keeper].name);
        stage.hubs[keeper].kill()?;
        stage.delete_at_sites()?;
        stage.start_node(keeper)?;
        await_received(stage, wall().max(began + run.outage))?;
        await_warning(stage, "store")?;
        ensure_unacked(stage, began)?;
        stage.store.bring_back()?;
        let back = wall();
        stage.await_acked()?;
        let caught_up_s = wall().since(back).as_secs();
        stage.await_well()?;
        stage.finish()?;
        Ok(json!({ "dead_s": back.since(began).as_secs(), "caught_up_s": caught_up_s, "warning": warning }))
    })
}

fn await_warning(stage: &Stage, cause: &str) -> anyhow::Result<Value> {
    let warning = stage.await_problem(&[cause, TIME_LEFT], WARNING_MAX)?;
    let status = stage.hubs[0].store_status()?;
    ensure!(status["state"] != "working" && status["hours_left"].as_f64() > Some(0.0), "{status}");
    Ok(warning)
}

/// Waits until the hub shows footage from after `time`.
fn await_received(stage: &Stage, time: UnixMicros) -> anyhow::Result<()> {
    let path = format!("/sites/{}/cameras/{CAMERA}/coverage", stage.sites[0].name);
    eventually("the hub receives without its store", time.since(wall()) + PATIENCE, || {
        ensure!(wall() > time, "it is too early");
        let coverage = stage.hubs[0].get(&format!("{path}?from={}&to={}", time.0, wall().0))?;
        ensure!(coverage["recorded_s"].as_f64() > Some(0.0), "{coverage}");
        Ok(())
    })
}

/// The store has taken nothing since `time`. Lets the hub receive some segments, and checks that it acknowledges none of them.
fn ensure_unacked(stage: &mut Stage, time: UnixMicros) -> anyhow::Result<()> {
    await_received(stage, time + Duration::from_secs(6))?;
    stage.delete_at_sites()?;
    let latest = stage.acked.latest_start();
    ensure!(
        latest < Some(time),
        "the store fails since {time:?}, and a segment from {latest:?} is acknowledged"
    );
    let status = stage.hubs[0].store_status()?;
    let next_fragment = time + Duration::from_secs(2);
    ensure!(
        status["stored_until_us"].as_i64() <= Some(next_fragment.0),
        "the store fails since {time:?}: {status}"
    );
    Ok(())
}
