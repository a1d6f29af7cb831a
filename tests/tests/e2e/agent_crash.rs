//! The agent dies in mid-stream.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::account::{CameraAccount, ensure_still_held, stop_and_verify};
use holdfast_tests::scene::{
    EntryName, PATIENCE, QUICK, STANDBY, Scene, Side, camera, ends, play, site, spans,
};
use serde_json::Value;
use testbed::oracle;
use testbed::rig::{Settings, wait_until};
use timeline::coverage::GapCause;
use wire::UnixMicros;

/// The maximum length of a fragment, plus a frame's time in transit.
const FRAGMENT: Duration = Duration::from_millis(500 + 500);

#[test]
fn a_killed_agent_loses_at_most_a_fragment_and_explains_the_gap() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        let (mut acked, mut kills) = (BTreeSet::new(), Vec::new());
        for _ in 0..2 {
            let from = wire::clock::wall();
            scene.await_recorded(Side::Hub, 0, from, 5.0)?;
            acked.extend(scene.acked(0, "till-1", began)?);
            in_mid_segment(scene)?;
            let killed = wire::clock::wall();
            scene.rig.kill_agent(0)?;
            scene.rig.start_agent(0)?;
            kills.push((killed, wire::clock::wall()));
            scene.await_recording(0)?;
        }
        let from = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, from, 3.0)?;
        let accounts = stop_and_verify(scene)?;
        ensure_still_held(&scene.rig, 0, &acked)?;
        accounts.iter().try_for_each(|account| explained_by(account, &kills))
    });
}

#[test]
fn the_frames_that_have_waited_for_a_frozen_agent_are_kept_and_hide_no_gap() {
    freeze_agent_for(14);
}

#[test]
#[ignore = "long: the same with a standstill that ends no session; ops/test.sh --long"]
fn a_short_standstill_of_the_agent_hides_no_gap() {
    freeze_agent_for(8);
}

/// The camera goes on sending for the first four seconds.
fn freeze_agent_for(seconds: u64) {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 3.0)?;
        let frozen = wire::clock::wall();
        let await_second = |second| {
            let time = frozen + Duration::from_secs(second);
            wait_until("the time has come", PATIENCE, || Ok(wire::clock::wall() > time))
        };
        scene.rig.sites[0].agent.freeze()?;
        await_second(4)?;
        scene.rig.kill_cameras(0)?;
        let sent_s = wire::clock::wall().since(frozen).as_secs_f64();
        await_second(seconds)?;
        scene.rig.sites[0].agent.thaw()?;
        scene.rig.start_cameras(0)?;
        let back = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, back, 3.0)?;

        let coverage =
            scene.coverage(Side::Site, 0, "till-1", (frozen, frozen + Duration::from_secs(seconds)))?;
        let recorded_s = coverage["recorded_s"].as_f64().context("a timeline has a total")?;
        ensure!((recorded_s - sent_s).abs() < 1.5, "the camera has sent {sent_s} s: {coverage:#}");
        scene.rig.stop()
    });
}

#[test]
fn an_agent_killed_during_a_wan_cut_delivers_both_runs() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 3.0)?;
        scene.rig.sites[0].cable.cut()?;
        let cut = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, cut, 4.0)?;
        in_mid_segment(scene)?;
        let killed = wire::clock::wall();
        scene.rig.kill_agent(0)?;
        scene.rig.start_agent(0)?;
        let restarted = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, restarted, 4.0)?;
        scene.rig.sites[0].cable.heal()?;
        let healed = wire::clock::wall();
        scene.await_recording(0)?;
        scene.await_acked(0, (began, healed))?;
        both_runs_are_at_the_hub(scene, (cut, healed))?;
        let accounts = stop_and_verify(scene)?;
        accounts.iter().try_for_each(|account| explained_by(account, &[(killed, restarted)]))
    });
}

#[test]
fn a_kill_gives_all_cameras_the_same_gap_cause_at_site_and_hub() {
    // Long segments, so that the second run is killed before it closes one.
    let settings = Settings { segment_s: 30, ..STANDBY };
    play(&[site("shop-1", vec![camera("till-1"), camera("door-1")])], &settings, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene
            .await_authority(0, "the standby has authority", |life| life["Standby"]["mode"] == "Recording")?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 3.0)?;
        scene.rig.start_agent(0)?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        scene.await_protected(0)?;
        let from = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, from, 2.0)?;

        // The standby has just let go of both cameras, and takes them again.
        let killed = wire::clock::wall();
        scene.rig.kill_agent(0)?;
        scene
            .await_authority(0, "the standby has authority", |life| life["Standby"]["mode"] == "Recording")?;
        let taken = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, taken, 3.0)?;
        let around = (killed - FRAGMENT, taken + Duration::from_secs(1));
        wait_until("the hub explains the takeover while the site is away", PATIENCE, || {
            Ok(causes(scene, &[Side::Hub], around)?.iter().all(|cause| cause == "host_down"))
        })?;
        let hub = scene.rig.hub()?;
        let gaps = hub.get(&format!("/gaps?from={}&to={}", around.0.0, around.1.0))?;
        ensure!(gaps["gaps"][1]["cause"] == "host_down", "one gap for each camera: {gaps:#}");
        let sites = hub.get("/sites")?;
        ensure!(sites["sites"][0].get("delay_s") == Some(&Value::Null), "nothing is delayed: {sites:#}");

        scene.rig.start_agent(0)?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        let back = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, back, 3.0)?;
        scene.await_acked(0, around)?;
        let causes = causes(scene, &[Side::Site, Side::Hub], around)?;
        ensure!(causes.len() == 1 && causes.contains("host_down"), "both sides and cameras: {causes:?}");

        let response = scene.holdfast(Side::Hub, 0, &["gaps", "--since", "10m", "--min", "1ms"])?;
        let rows = response["gaps"].as_array().context("gaps are listed")?;
        let of_kill = rows.iter().filter(|row| ends(row).1 > killed && ends(row).0 < taken);
        let cameras: BTreeSet<_> = of_kill.filter_map(|row| row["camera"].as_str()).collect();
        ensure!(response["ok"] == true && cameras.len() == 2, "{response:#}");
        let mut long = rows.iter().filter(|row| ends(row).1.since(ends(row).0) >= Duration::from_secs(1));
        ensure!(long.all(|row| row["cause"] == "host_down"), "{response:#}");
        Ok(())
    });
}

/// The causes of gaps that the given sides report, for all cameras.
fn causes(
    scene: &Scene,
    sides: &[Side],
    range: (UnixMicros, UnixMicros),
) -> anyhow::Result<BTreeSet<String>> {
    let mut causes = BTreeSet::new();
    for (side, camera) in sides.iter().flat_map(|side| [(*side, "till-1"), (*side, "door-1")]) {
        let coverage = scene.coverage(side, 0, camera, range)?;
        let missing = spans(&coverage)?.iter().filter(|span| span["origin"].is_null());
        let word = |span: &Value| span["cause"].as_str().or(span["state"].as_str()).map(str::to_owned);
        let found: BTreeSet<_> = missing.filter_map(word).collect();
        ensure!(!found.is_empty(), "{side:?} has all of {camera}: {coverage:#}");
        causes.extend(found);
    }
    Ok(causes)
}

/// Waits for an open segment that has recoverable data and isn't about to close.
fn in_mid_segment(scene: &Scene) -> anyhow::Result<()> {
    let open = || {
        let now = wire::clock::wall();
        let coverage = scene.coverage(Side::Site, 0, "till-1", (now - Duration::from_secs(5), now))?;
        let tail = spans(&coverage)?.iter().find(|span| span["state"] == "tail").map(ends);
        Ok(tail.is_some_and(|(start, end)| end.since(start) < Duration::from_secs(1)))
    };
    wait_until("a segment has begun", PATIENCE, open).map(drop)
}

fn both_runs_are_at_the_hub(scene: &Scene, (cut, healed): (UnixMicros, UnixMicros)) -> anyhow::Result<()> {
    let coverage = scene.coverage(Side::Hub, 0, "till-1", (cut, healed))?;
    let origins: BTreeSet<_> = spans(&coverage)?.iter().filter_map(|span| span["origin"].as_str()).collect();
    ensure!(origins.len() == 2, "of the cut the hub has footage of {origins:?}: {coverage:#}");
    ensure!(coverage["unexplained_s"] == 0.0 && coverage["arriving_s"] == 0.0, "{coverage:#}");
    Ok(())
}

/// Checks that the kills explain all missing footage: each costs at most a fragment plus the restart time.
fn explained_by(account: &CameraAccount, kills: &[(UnixMicros, UnixMicros)]) -> anyhow::Result<()> {
    // A restarted agent has to reconnect, which takes half a second longer if the camera still has the old session.
    let connect = Duration::from_secs(3);
    let gaps = account.inner_gaps();
    for (start, end, cause) in &gaps {
        let near = |(killed, restarted): &(UnixMicros, UnixMicros)| {
            *killed - FRAGMENT <= *start && *end <= *restarted + connect
        };
        ensure!(kills.iter().any(near), "no kill explains {start} to {end}, {cause:?}: {gaps:#?}, {kills:?}");
        ensure!(*cause == GapCause::HostDown, "{cause:?} is none of a killed agent's causes: {gaps:#?}");
    }
    let down = gaps.iter().filter(|(_, _, cause)| *cause == GapCause::HostDown).count();
    ensure!(down == kills.len(), "{} kills, {gaps:#?}", kills.len());
    // The camera keeps logging briefly after the kill. At most a fragment of the earlier frames may be missing.
    for sent in oracle::sent_after_last(&account.log, &account.at_site)? {
        for (killed, _) in kills {
            let early = sent.iter().filter(|at| **at + FRAGMENT < *killed).count();
            let of_this_run = sent.iter().any(|at| *at + Duration::from_secs(2) > *killed);
            ensure!(early == 0 || !of_this_run, "{early} frames sent before the last fragment are missing");
        }
    }
    recovered(account, kills.len())
}

/// Checks that segments left open by a killed run were committed by the next run and marked as recovered.
fn recovered(account: &CameraAccount, kills: usize) -> anyhow::Result<()> {
    let mut recovered = BTreeSet::new();
    for (EntryName { origin, .. }, segment) in &account.segments {
        if let Some(name) = &segment.recovered_from {
            ensure!(name.origin.as_ref() != origin.0, "a run recovered its own segment");
            recovered.insert(name.origin.clone());
        }
    }
    ensure!(recovered.len() == kills, "{kills} kills, and segments of {} runs recovered", recovered.len());
    Ok(())
}
