//! Streams with `replicate = "events"`: what reaches the hub, and what stays at the site.

use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, ends, play, site, spans};
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually};
use wire::clock::wall;
use wire::{ReplicationMode, UnixMicros};

const MARGIN: Duration = Duration::from_secs(1);
const SEGMENT: Duration = Duration::from_secs(QUICK.segment_s);
/// The timeline and an entry may differ by a frame about where a segment ends.
const FRAME: Duration = Duration::from_millis(150);

pub(super) fn around_events(id: &str) -> CameraPlan {
    CameraPlan { replicate: ReplicationMode::Events, ..camera(id) }
}

/// The events of `door` are posted.
pub(super) fn configure(text: &str) -> String {
    let keys = "events_posted = true\nevent_before_s = 1\nevent_after_s = 1\nevent_kinds = [\"alarm\"]";
    text.replace("\nid = \"door\"\n", &format!("\nid = \"door\"\n{keys}\n"))
}

#[test]
fn only_footage_around_events_arrives_and_all_of_a_camera_without_a_detector() {
    play(&[site("shop-1", vec![around_events("door"), around_events("yard")])], &QUICK, |scene| {
        let (hub, shop, line) = (&scene.rig.hubs[0], &scene.rig.sites[0].agent, &scene.rig.sites[0].cable);
        let failing = "[[module]]\nname = \"broken\"\ncommand = [\"/bin/false\"]\ncameras = [\"yard\"]\n";
        shop.change(|text| format!("{}\n{failing}", configure(text)))?;
        scene.start()?;
        let began = wall();
        for daemon in [shop, hub] {
            eventually("it is a problem that the yard has no detector", PATIENCE, || {
                let problems = problems(daemon, "sent_without_detector")?;
                ensure!(matches!(&problems[..], [one] if one["camera"] == "yard"), "{problems:?}");
                Ok(())
            })?;
        }
        ensure!(hub.get("/status")?["replicate"]["shop-1"]["door/main"] == "events");
        post(shop, "sale", began)?;
        scene.await_recorded(Side::Site, 0, began, 7.0)?;
        await_only(hub, "door", (began, began + 2 * SEGMENT), &[])?;

        let first = post(shop, "alarm", wall())?;
        await_only(hub, "door", (began, first + MARGIN), &[first])?;

        line.cut()?;
        let cut = wall();
        scene.await_recorded(Side::Site, 0, cut, 2.0)?;
        let second = post(shop, "alarm", wall())?;
        scene.await_recorded(Side::Site, 0, second, 5.0)?;
        let backlog = shop.get("/sites/shop-1/reconcile")?;
        let pieces = backlog["to_hub"]["pieces"].as_array().context("a backlog has pieces")?;
        let door: Vec<_> = pieces.iter().filter(|piece| piece["stream"] == "door/main").collect();
        let is_around =
            |piece: &&Value| piece["to"].as_i64() < Some((second + MARGIN + SEGMENT + 8 * FRAME).0);
        ensure!(!door.is_empty() && door.iter().all(is_around), "{backlog:#}");
        let killed = shop.kill()?;
        line.heal()?;
        shop.start()?;
        await_only(hub, "door", (began, killed - MARGIN), &[first, second])?;
        eventually("all of the yard has arrived", PATIENCE, || {
            let coverage = coverage(hub, "yard", (began + MARGIN, killed - MARGIN))?;
            ensure!(spans(&coverage)?.iter().all(|span| span["state"] == "recorded"), "{coverage:#}");
            Ok(())
        })?;

        // Posted at the hub, and about the run that has ended.
        let late = post(hub, "alarm", began + MARGIN)?;
        await_only(hub, "door", (began, killed - MARGIN), &[first, second, late])?;
        for daemon in [shop, hub] {
            await_in_sync(daemon, killed)?;
        }
        Ok(())
    });
}

#[test]
#[ignore = "long"]
fn what_was_recorded_of_an_event_reaches_the_hub_before_its_segment_ends() {
    let settings = testbed::rig::Settings { segment_s: 60, ..QUICK };
    play(&[site("shop-1", vec![around_events("door")])], &settings, |scene| {
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0].agent);
        shop.change(configure)?;
        scene.start()?;
        let states = |daemon, range| -> anyhow::Result<Vec<Value>> {
            Ok(spans(&coverage(daemon, "door", range)?)?.iter().map(|span| span["state"].clone()).collect())
        };
        // Longer than a part may wait to be sent live.
        let start = eventually("a segment has been open for 12 s", 2 * PATIENCE, || {
            let start = wall() - Duration::from_secs(12);
            let states = states(shop, (start, wall() - MARGIN))?;
            ensure!(states == ["tail"], "{states:?}");
            Ok(start)
        })?;
        ensure!(shop.get("/status")?["uplink"]["live_bytes"] == 0);
        let event = post(shop, "alarm", wall())?;
        eventually("the hub has the open segment", PATIENCE, || {
            let states = states(hub, (start, event + MARGIN))?;
            ensure!(states == ["tail"], "{states:?}");
            Ok(())
        })
    });
}

#[test]
#[ignore = "long"]
fn one_switch_in_a_profile_starts_motion_and_a_rollback_ends_it() {
    play(&[site("shop-1", vec![camera("door")])], &QUICK, |scene| {
        scene.start()?;
        let file = scene.file("fleet.toml");
        let apply = |keys: &str| {
            std::fs::write(
                &file,
                format!("[[profile]]\nname = \"all\"\n{keys}\n\n[[site]]\nid = \"shop-1\"\n"),
            )?;
            let applied = scene.holdfast(Side::Hub, 0, &["apply", &file.to_string_lossy(), "--yes"])?;
            ensure!(applied["ok"] == true, "{applied:#}");
            Ok(applied["changes"].to_string())
        };
        let await_door = |replicate: Value, detectors: &[&str]| {
            eventually("the site has applied it", PATIENCE, || {
                let status = scene.rig.sites[0].get("/status")?;
                let all = status["streams"]["door/main"]["detectors"].as_array().cloned().unwrap_or_default();
                let working =
                    all.iter().filter(|one| one["state"] == "working").flat_map(|one| one["source"].as_str());
                ensure!(all.len() == detectors.len() && working.eq(detectors.iter().copied()), "{all:?}");
                ensure!(status["replicate"]["door/main"] == replicate, "{}", status["replicate"]);
                ensure!(status["uplink"]["sent_without_detector"] == json!([]), "{}", status["uplink"]);
                Ok(())
            })
        };
        apply("priority = 7")?;
        let changes = apply("motion = true\nmotion_masks = [[0, 0, 1, 0.25]]\nreplicate = \"events\"")?;
        ensure!(changes.contains("motion_masks") && changes.contains("events"), "{changes}");
        await_door(json!("events"), &["module:motion"])?;
        let rolled_back = scene.holdfast(Side::Hub, 0, &["fleet", "rollback", "--yes"])?;
        ensure!(rolled_back["ok"] == true, "{rolled_back:#}");
        await_door(Value::Null, &[])
    });
}

/// Returns the time.
pub(super) fn post(at: &Daemon, kind: &str, time: UnixMicros) -> anyhow::Result<UnixMicros> {
    let start = jiff::Timestamp::from_microsecond(time.0)?.to_string();
    at.post("/sites/shop-1/cameras/door/events", &json!({ "kind": kind, "start": start })).map(|_| time)
}

fn coverage(at: &Daemon, camera: &str, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<Value> {
    at.get(&format!("/sites/shop-1/cameras/{camera}/coverage?from={from}&to={to}"))
}

pub(super) fn problems(at: &Daemon, kind: &str) -> anyhow::Result<Vec<Value>> {
    let status = at.get("/status")?;
    let all = status["problems"].as_array().context("a status has problems")?;
    Ok(all.iter().filter(|problem| problem["kind"] == kind).cloned().collect())
}

/// Waits until the hub has the segments around `events`, and knows that all others are at the site.
pub(super) fn await_only(
    hub: &Daemon,
    camera: &str,
    (from, to): (UnixMicros, UnixMicros),
    events: &[UnixMicros],
) -> anyhow::Result<()> {
    eventually("the hub has what is around events, and nothing else", PATIENCE, || {
        let coverage = coverage(hub, camera, (from, to))?;
        for span in spans(&coverage)? {
            let (start, end) = ends(span);
            let touches =
                |margin: Duration| events.iter().any(|at| start < *at + margin && *at - margin < end);
            // The first and the last span are only a part of their segments.
            let reach = if start == from || end == to { MARGIN + SEGMENT + MARGIN } else { MARGIN + FRAME };
            let is_right = match span["state"].as_str() {
                Some("recorded") => touches(reach),
                Some("at_site") => !touches(MARGIN - FRAME),
                _ => false,
            };
            ensure!(is_right, "{span} with events at {events:?}: {coverage:#}");
        }
        Ok(())
    })
}

pub(super) fn await_in_sync(at: &Daemon, until: UnixMicros) -> anyhow::Result<()> {
    eventually("nothing is left to send", PATIENCE, || {
        let backlog = at.get(&format!("/sites/shop-1/reconcile?before_us={until}"))?;
        ensure!(backlog["equal"] == true, "{backlog:#}");
        Ok(())
    })
}
