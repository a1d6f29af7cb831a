//! Modules go on at the standby with their state, and at the site again.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::events::{EventPage, TypedEvent};
use holdfast_tests::cluster::{Cluster, Layout};
use holdfast_tests::scene::{PATIENCE, STANDBY, Scene, Side, camera, play, site};
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Daemon, eventually, wait_until};
use wire::{ReplicationMode, UnixMicros};

/// Counts every second fragment of its video, so once a second. A count has the time of its fragment, however late the module
/// gets to it. Its state names the camera, so that it can be looked for on a disk.
const COUNTER: &str = r#"
import json, os, sys
count = int(os.environ.get("HOLDFAST_STATE", "0").split()[-1])
fragments = 0
while head := sys.stdin.buffer.read(8):
    body = sys.stdin.buffer.read(int.from_bytes(head[:4], "big") - 8)
    if head[4:] == b"moov":
        box = body.partition(b"mdhd")[2]
        per_second = int.from_bytes(box[20:24] if box[0] else box[12:16], "big")
    if head[4:] == b"moof":
        box = body.partition(b"tfdt")[2]
        at = int.from_bytes(box[4:12] if box[0] else box[4:8], "big") / per_second
    fragments += head[4:] == b"mdat"
    if head[4:] == b"mdat" and fragments % 2:
        count += 1
        state = {"state": "state-of-%s %d" % (os.environ["HOLDFAST_CAMERA"], count)}
        print(json.dumps(state), json.dumps({"kind": "count", "text": str(count), "at": at}), sep="\n", flush=True)
"#;
/// A longer pause between two counts is video that no module has seen.
const PAUSE_MAX: Duration = Duration::from_secs(4);

fn add_counter(daemon: &Daemon, name: &str) -> anyhow::Result<()> {
    let command = json!(["/usr/bin/python3", "-c", COUNTER]);
    daemon.change(|text| format!("{text}\n[[module]]\nname = \"{name}\"\ncommand = {command}\n"))
}

/// The counts of a camera in a range of time, oldest first.
fn counts(
    daemon: &Daemon,
    camera: &str,
    (from, to): (UnixMicros, UnixMicros),
) -> anyhow::Result<Vec<TypedEvent>> {
    let query = format!("site=shop-1&camera={camera}&source=module:count&order=oldest&limit=500");
    let page = daemon.get(&format!("/events?{query}&from={}&to={}", from.0, to.0.max(from.0 + 1)))?;
    Ok(serde_json::from_value::<EventPage>(page)?.events)
}

/// Waits for so many counts from now on, and returns the time of the last.
fn await_counts(daemon: &Daemon, camera: &str, wanted: usize) -> anyhow::Result<UnixMicros> {
    let from = wire::clock::wall();
    eventually(&format!("{} has {wanted} more counts of {camera}", daemon.name), PATIENCE, || {
        let found = counts(daemon, camera, (from, wire::clock::wall()))?;
        found.get(wanted - 1).map(|last| last.start_us).context("too few")
    })
}

/// Waits until all have the same counts, which must go up by one from 1, without a pause, except after each of the `kills`.
fn ensure_one_count(
    daemons: &[&Daemon],
    range: (UnixMicros, UnixMicros),
    kills: &[UnixMicros],
) -> anyhow::Result<()> {
    let events = eventually("all have the same events", PATIENCE, || {
        let all = daemons.iter().map(|daemon| counts(daemon, "till-1", range));
        let mut all = all.collect::<anyhow::Result<Vec<_>>>()?;
        all.dedup();
        ensure!(all.len() == 1, "they have {:?} events", Vec::from_iter(all.iter().map(Vec::len)));
        Ok(all.remove(0))
    })?;
    let number =
        |event: &TypedEvent| Some((event.start_us, event.details.text.as_ref()?.parse::<i64>().ok()?));
    let mut numbers: Vec<_> =
        events.iter().map(number).collect::<Option<_>>().context("a count is a number")?;
    numbers.sort_unstable();
    let shown =
        Vec::from_iter(numbers.iter().map(|(at, count)| format!("{count}@{:.1?}", at.since(range.0))));
    println!("{}", shown.join(" "));
    ensure!(numbers.first().is_some_and(|(_, count)| *count == 1), "it doesn't begin with 1: {shown:?}");
    for (&(before, earlier), &(after, later)) in numbers.iter().zip(&numbers[1..]) {
        // The last state and the last event of a killed machine need not be of the same fragment.
        let is_gap = kills.iter().any(|kill| (before..after).contains(kill));
        let is_right = match is_gap {
            true => (0..=3).contains(&(later - earlier)),
            false => later == earlier + 1 && after.since(before) < PAUSE_MAX,
        };
        ensure!(is_right, "{later} follows {earlier}: {shown:?}");
    }
    Ok(())
}

fn modules_in(why: &Value, camera: &str) -> Value {
    why["standby_cameras"][format!("shop-1/{camera}")]["modules"].clone()
}

fn start_counting(scene: &Scene) -> anyhow::Result<UnixMicros> {
    let began = wire::clock::wall();
    add_counter(&scene.rig.sites[0], "count")?;
    add_counter(&scene.rig.hubs[0], "count")?;
    scene.start()?;
    scene.await_protected(0)?;
    let modules = modules_in(&scene.why(0)?, "till-1");
    ensure!(modules[0]["name"] == "count" && modules[0]["protected"] == true, "{modules:#}");
    // More than a gap may swallow, so that a count which begins again is noticed.
    await_counts(&scene.rig.hubs[0], "till-1", 5)?;
    Ok(began)
}

#[test]
fn a_count_goes_on_at_the_standby_and_again_at_the_site() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let began = start_counting(scene)?;
        let (site, hub) = (&scene.rig.sites[0], &scene.rig.hubs[0]);
        let killed = site.kill()?;
        await_counts(hub, "till-1", 4)?;
        scene.rig.start_agent(0)?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        let ended = await_counts(site, "till-1", 3)?;
        ensure_one_count(&[site, hub], (began, ended), &[killed])?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long"]
fn drills_leave_the_count_as_it_is_and_tell_that_it_is_protected() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let began = start_counting(scene)?;
        let (site, hub) = (&scene.rig.sites[0], &scene.rig.hubs[0]);
        let mut stops = Vec::new();
        for shadow in [true, false] {
            let order = json!({"sites": ["shop-1"], "kind": "recorder", "shadow": shadow, "length_s": 14, "by": "tester"});
            let id = hub.post("/drills", &order)?["id"].as_str().context("the drill has an id")?.to_owned();
            scene.await_authority(0, "the hub doubts the recorder", |life| life != "Home")?;
            stops.extend((!shadow).then(wire::clock::wall));
            let report = eventually("the drill is reported", 2 * PATIENCE, || {
                Some(hub.get(&format!("/drills/{id}"))?["reports"][0].clone())
                    .filter(Value::is_object)
                    .context("none yet")
            })?;
            ensure!(report["modules"]["till-1"][0]["protected"] == true, "{report:#}");
            let course: api::drills::DrillTimeline = serde_json::from_value(report["course"].clone())?;
            let taken_over = course.verdict_us.zip(course.over_us).context("the standby has taken over")?;
            ensure!(!counts(hub, "till-1", taken_over)?.is_empty(), "nobody has counted: {report:#}");
            scene.await_protected(0)?;
        }
        let ended = await_counts(site, "till-1", 3)?;
        ensure_one_count(&[site, hub], (began, ended), &stops)?;
        scene.rig.stop()
    });
}

/// The site's own states are then the newest, but they come from the one before the takeover.
#[test]
#[ignore = "long"]
fn a_site_that_restarts_without_the_hub_takes_the_standbys_count_when_it_hears_of_it() {
    play(&[site("shop-1", vec![camera("till-1")])], &STANDBY, |scene| {
        let began = start_counting(scene)?;
        let (site, hub) = (&scene.rig.sites[0], &scene.rig.hubs[0]);
        let highest = |daemon: &Daemon| -> anyhow::Result<Option<u64>> {
            let events = counts(daemon, "till-1", (began, wire::clock::wall()))?;
            Ok(events.iter().filter_map(|event| event.details.text.as_ref()?.parse().ok()).max())
        };
        site.kill()?;
        await_counts(hub, "till-1", 40)?;
        site.cable.cut()?;
        let at_standby = highest(hub)?;
        scene.rig.start_agent(0)?;
        await_counts(site, "till-1", 3)?;
        ensure!(highest(site)? < at_standby, "the site can't know the standby's count yet");
        site.cable.heal()?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        let at = await_counts(site, "till-1", 3)?;
        let latest = counts(site, "till-1", (at, wire::clock::wall()))?.pop().context("a count")?;
        let latest = latest.details.text.and_then(|text| text.parse().ok());
        ensure!(latest > at_standby, "the site is at {latest:?}, the standby was at {at_standby:?}");
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long"]
fn a_count_survives_the_recorder_and_then_the_standbys_node() -> anyhow::Result<()> {
    let mut cluster = Cluster::new(Layout { hubs: 3, sites: 1, apart: true, ..Layout::default() })?;
    count_on_three_nodes(&cluster).inspect_err(|_| {
        cluster.print_logs();
        cluster.keep_files();
    })
}

fn count_on_three_nodes(cluster: &Cluster) -> anyhow::Result<()> {
    let (began, site, keeper) = (wire::clock::wall(), &cluster.sites[0], &cluster.hubs[0]);
    cluster.hubs.iter().chain([&**site]).try_for_each(|daemon| add_counter(daemon, "count"))?;
    cluster.start()?;
    ensure!(cluster.vault_node(0)? == 0, "the node without room for standbys keeps the site");
    for hub in 0..3 {
        let is_protected = || Ok(modules_in(&cluster.why(hub, 0)?, "till-1")[0]["protected"] == true);
        wait_until("every node says that the module is protected", PATIENCE, is_protected)?;
    }
    await_counts(keeper, "till-1", 5)?;
    let site_killed = site.kill()?;
    let first = cluster.await_standby((0, 0))?;
    await_counts(keeper, "till-1", 8)?;
    let node_killed = cluster.hubs[first].kill()?;
    await_counts(keeper, "till-1", 8)?;
    cluster.start_agent(0)?;
    cluster.await_node_view((0, 0), "authority is back home", |known| known["life"] == "Home")?;
    let ended = await_counts(site, "till-1", 3)?;
    ensure_one_count(&[site, keeper, &cluster.hubs[3 - first]], (began, ended), &[site_killed, node_killed])
}

fn has_text(dir: &Path, text: &str) -> anyhow::Result<bool> {
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        // A file may be gone by now.
        let is_in_file =
            || std::fs::read(&path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text));
        if if path.is_dir() { has_text(&path, text).unwrap_or(false) } else { is_in_file() } {
            return Ok(true);
        }
    }
    Ok(false)
}

#[test]
#[ignore = "long"]
fn the_state_of_a_never_stream_stays_and_why_names_what_is_not_protected() {
    let safe = CameraPlan { replicate: ReplicationMode::Never, ..camera("safe-1") };
    play(&[site("shop-1", vec![camera("till-1"), safe])], &STANDBY, |scene| {
        let (site, hub) = (&scene.rig.sites[0], &scene.rig.hubs[0]);
        add_counter(site, "count")?;
        scene.start()?;
        let status = || Ok(scene.holdfast(Side::Hub, 0, &["status"])?["problems"].to_string());
        let is_problem = || status().map(|problems: String| problems.contains("modules_not_protected"));
        wait_until("the missing module is a problem", PATIENCE, is_problem)?;
        let lacking = modules_in(&scene.why(0)?, "till-1");
        ensure!(lacking[0]["reason"].to_string().contains("[[module]]"), "{lacking:#}");

        add_counter(hub, "count")?;
        hub.signal("HUP")?;
        wait_until("a reload protects it", PATIENCE, || is_problem().map(|is: bool| !is))?;
        let staying = modules_in(&scene.why(0)?, "safe-1");
        ensure!(staying[0]["protected"] == false && staying[0]["needs_attention"] == false, "{staying:#}");

        await_counts(site, "safe-1", 3)?;
        let vault = &scene.rig.vault;
        wait_until("the other camera's state is at the hub", PATIENCE, || {
            has_text(vault, "state-of-till-1")
        })?;
        wait_until("the site has saved the state", PATIENCE, || has_text(&site.archive, "state-of-safe-1"))?;
        let ensure_none_has_left = |camera: &str| {
            let text = format!("state-of-{camera}");
            wait_until("the hub has no such state", PATIENCE, || Ok(!has_text(vault, &text)?))?;
            await_counts(site, camera, 3)?;
            // The hub would drop it, so its disk alone proves nothing.
            let is_zero = |line: &str| line == "holdfast_module_states_refused_total 0";
            ensure!(hub.metrics()?.lines().any(is_zero), "a state of {camera} was sent");
            anyhow::Ok(())
        };
        ensure_none_has_left("safe-1")?;

        let before = std::fs::read_to_string(&site.config)?;
        site.change(|text| text.replace("/till-1\"\n", "/till-1\"\nreplicate = \"never\"\n"))?;
        scene.rig.reload_agent(0)?;
        ensure_none_has_left("till-1")?;
        site.change(|_| before)?;
        scene.rig.reload_agent(0)?;
        wait_until("the state is at the hub again", PATIENCE, || has_text(vault, "state-of-till-1"))?;
        scene.await_protected(0)?;

        let killed = site.kill()?;
        await_counts(hub, "till-1", 4)?;
        ensure!(counts(hub, "safe-1", (killed, wire::clock::wall()))?.is_empty(), "the standby runs it");

        site.change(|text| text.replace("tier = \"warm\"", "tier = \"none\""))?;
        scene.rig.start_agent(0)?;
        ensure_none_has_left("till-1")?;
        scene.rig.stop()
    });
}

#[test]
#[ignore = "long"]
fn what_a_failing_module_says_about_a_never_stream_stays_at_the_site() {
    let safe = CameraPlan { replicate: ReplicationMode::Never, ..camera("safe-1") };
    play(&[site("shop-1", vec![camera("till-1"), safe])], &STANDBY, |scene| {
        let (site, hub) = (&scene.rig.sites[0], &scene.rig.hubs[0]);
        let command = r#"["/bin/sh", "-c", "echo state-of-$HOLDFAST_CAMERA >&2; exit 1"]"#;
        site.change(|text| format!("{text}\n[[module]]\nname = \"broken\"\ncommand = {command}\n"))?;
        scene.start()?;
        wait_until("the site shows it", PATIENCE, || {
            Ok(site.get("/status")?.to_string().contains("state-of-safe-1"))
        })?;
        wait_until("the hub shows both failures", PATIENCE, || {
            let status = hub.get("/status")?.to_string();
            ensure!(!status.contains("state-of-safe-1"), "{status}");
            Ok(status.contains("state-of-till-1") && status.contains("the site's own status names the cause"))
        })?;
        Ok(())
    });
}
