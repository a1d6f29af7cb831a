//! A standby on a direct route keeps within the site's line, and a drill needs none of the site's footage.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, camera, ends, play, site, spans};
use testbed::rig::{CameraPlan, eventually, wait_until};
use wire::clock::wall;
use wire::{ReplicationMode, UnixMicros};

#[test]
#[ignore = "long: a takeover of a minute; ops/test.sh --long"]
fn a_takeover_by_route_follows_a_line_that_shrinks_and_grows() {
    during_takeover(1, |scene| {
        for (rate, expected) in
            [("100mbit", "Recorded"), ("500kbit", "SubStreamOnly"), ("100mbit", "Recorded")]
        {
            await_till(scene, rate, expected)?;
        }
        Ok(())
    });
}

#[test]
#[ignore = "long: a takeover of a minute and a half; ops/test.sh --long"]
fn a_main_stream_that_is_a_little_too_large_goes_on_until_the_sub_stream_begins() {
    during_takeover(1, |scene| {
        for change in ["the first change", "a change to a stream that was recorded before"] {
            ensure_seamless_change(scene, &["till-1"], "2500kbit").context(change)?;
        }
        Ok(())
    });
}

#[test]
#[ignore = "long: a takeover of a minute; ops/test.sh --long"]
fn main_streams_that_change_to_sub_streams_together_go_on_until_those_begin() {
    during_takeover(2, |scene| ensure_seamless_change(scene, &["till-1", "till-2"], "3500kbit"));
}

/// Thins the line to `rate`, and checks that each of these cameras' main streams lasts until its sub stream begins.
fn ensure_seamless_change(scene: &Scene, cameras: &[&str], rate: &str) -> anyhow::Result<()> {
    let recorded = |camera: &str, stream: &str, from: UnixMicros| {
        let path = format!("/sites/shop-1/cameras/{camera}/coverage?stream={stream}&from={}", from.0);
        let coverage = scene.rig.hubs[0].get(&path)?;
        let recorded = spans(&coverage)?.iter().filter(|span| span["state"] == "recorded");
        anyhow::Ok(Vec::from_iter(recorded.map(ends)))
    };
    await_till(scene, "100mbit", "Recorded")?;
    for camera in cameras {
        wait_until("only the main stream is recorded", PATIENCE, || {
            Ok(recorded(camera, "sub", wall() - Duration::from_secs(4))?.is_empty())
        })?;
    }
    let from = wall();
    await_till(scene, rate, "SubStreamOnly")?;
    for camera in cameras {
        eventually(&format!("the main stream of {camera} reaches the sub stream"), PATIENCE, || {
            let (main, sub) = (recorded(camera, "main", from)?, recorded(camera, "sub", from)?);
            let (sub_from, _) = sub.first().context("the sub stream is recorded")?;
            // The standby tries the main stream again later.
            let before = main.iter().rfind(|(from, _)| from <= sub_from);
            let (_, main_until) = before.context("the main stream was recorded")?;
            ensure!(main_until >= sub_from, "neither stream has {:?}", sub_from.since(*main_until));
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
fn a_shadow_drill_counts_the_frames_of_a_stream_that_stays_at_the_site() {
    let camera = CameraPlan { replicate: ReplicationMode::OnDemand, ..camera("till-1") };
    play(&[site("shop-1", vec![camera])], &STANDBY, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        let drill = scene.holdfast(Side::Hub, 0, &["drill", "shop-1", "--shadow", "--for", "15s"])?;
        ensure!(drill["ok"] == true && drill["frames_compared"].as_u64() > Some(0), "{drill:#}");
        ensure!(drill.to_string().contains("counted instead of compared"), "{drill:#}");
        Ok(())
    });
}

/// Plays a scene in which a shop's recorder is dead, and each of its `tills` has a main stream of 3 Mbit/s and a sub stream.
fn during_takeover(tills: u32, then: impl FnOnce(&Scene) -> anyhow::Result<()>) {
    let till = |number| CameraPlan::new(format!("till-{number}"), "canned=1,size=64x48,kbit=3000");
    let door = CameraPlan::new("door-1", "size=160x90,kbit=60");
    let cameras = [door].into_iter().chain((1..=tills).map(till)).collect();
    play(&[site("shop-1", cameras)], &STANDBY, |scene| {
        // The first camera's picture serves as the sub stream of the others.
        let config = &scene.rig.sites[0].config;
        let text = std::fs::read_to_string(config)?;
        let url =
            text.lines().find(|line| line.starts_with("url") && line.contains("door-1")).context("a URL")?;
        let with_sub = |line: &str| match line.starts_with("url") && line.contains("till-") {
            true => format!("{line}\n[[camera.stream]]\nname = \"sub\"\n{url}\n"),
            false => format!("{line}\n"),
        };
        std::fs::write(config, String::from_iter(text.lines().map(with_sub)))?;
        scene.rig.start()?;
        scene.await_protected(0)?;
        scene.await_recorded(Side::Hub, 0, wall(), 2.0)?;
        scene.rig.kill_agent(0)?;
        then(scene)
    });
}

/// Sets the line's rate, and waits until the standby records the till as `expected`.
fn await_till(scene: &Scene, rate: &str, expected: &str) -> anyhow::Result<()> {
    set_line(scene, rate)?;
    wait_until(&format!("the till is {expected} at {rate}"), 2 * PATIENCE, || {
        Ok(scene.why(0)?["protection"]["shop-1/till-1"] == expected)
    })?;
    scene.await_recorded(Side::Hub, 0, wall(), 3.0)
}

fn set_line(scene: &Scene, rate: &str) -> anyhow::Result<()> {
    let namespace = &scene.rig.sites[0].cable.namespace;
    let words = format!("-n {namespace} qdisc replace dev wan root tbf rate {rate} burst 16kb latency 300ms");
    ensure!(Command::new("tc").args(words.split(' ')).status()?.success(), "tc {words}");
    Ok(())
}
