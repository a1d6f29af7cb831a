//! Sites with a wrong clock: footage is recorded, shown, exported, held and fetched under the correct time.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use holdfast_tests::clock::Clock;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, number, play, site, spans};
use media::export::read_export_fragments;
use serde_json::Value;
use testbed::oracle;
use testbed::rig::{CameraPlan, wait_until};
use wire::{ReplicationMode, UnixMicros};

/// Tolerance for the delay from camera to agent, plus one fragment.
const NEAR: Duration = Duration::from_secs(2);

#[test]
fn footage_has_correct_times_despite_a_wrong_site_clock() {
    let asked = CameraPlan { replicate: ReplicationMode::OnDemand, ..camera("yard-1") };
    let sites = [
        site("shop-1", vec![camera("till-1"), asked]),
        site("shop-2", vec![camera("till-2")]),
        site("shop-3", vec![camera("till-3")]),
    ];
    play(&sites, &QUICK, |scene| {
        scene.rig.start_hub()?;
        let mut clocks = Vec::new();
        for (index, (offset, off_s)) in
            [("+2h", 7200.0), ("-20m", -1200.0), ("-20000d", -1_728_000_000.0)].into_iter().enumerate()
        {
            let clock = Clock::new(scene, &format!("clock-{index}"), offset)?;
            scene.rig.start_cameras(index)?;
            clock.start_agent(scene, index)?;
            clocks.push((clock, off_s));
        }
        for (index, (_, off_s)) in clocks.iter().enumerate() {
            scene.await_recording(index)?;
            await_offset(scene, index, |offset| (offset - off_s).abs() < 0.5)?;
            // Earlier footage has the wrong timestamps.
            scene.await_recorded(Side::Site, index, wire::clock::wall(), 3.0)?;
        }
        let began = wire::clock::wall();
        for index in 0..clocks.len() {
            scene.await_recorded(Side::Hub, index, began, 8.0)?;
            is_recorded_throughout(scene, index, began)?;
            warns(scene, index)?;
        }
        let until = wire::clock::wall();
        let range = (began + NEAR, until - NEAR);
        for (index, (_, off_s)) in clocks.iter().enumerate() {
            shows_what_happened_then(scene, index, range)?;
            knows_the_machines_own_time(scene, index, range, *off_s)?;
        }
        is_held_and_fetched(scene, range)?;

        // Restart the agent while it can't get the time from the hub.
        scene.rig.sites[1].cable.cut()?;
        scene.rig.kill_agent(1)?;
        clocks[1].0.start_agent(scene, 1)?;
        let restarted = wire::clock::wall();
        scene.await_recorded(Side::Site, 1, restarted, 4.0)?;
        scene.rig.sites[1].cable.heal()?;

        // Correct the clocks: the warnings stop, and the timeline stays continuous.
        let corrected = wire::clock::wall();
        for (index, (clock, _)) in clocks.iter().enumerate() {
            clock.set("+0")?;
            await_offset(scene, index, |offset| offset.abs() < 0.5)?;
        }
        for index in 0..clocks.len() {
            scene.await_recorded(Side::Hub, index, corrected, 6.0)?;
            is_recorded_throughout(scene, index, corrected)?;
            let status = scene.holdfast(Side::Site, index, &["status"])?;
            ensure!(clock_problems(&status).is_empty(), "{status:#}");
        }
        let status = scene.holdfast(Side::Hub, 0, &["status"])?;
        ensure!(clock_problems(&status).is_empty(), "{status:#}");
        // The bytes of the second camera are at the site only.
        scene.rig.stop()
    });
}

/// Waits until the hub knows how far a site's clock is off, in seconds.
fn await_offset(scene: &Scene, index: usize, right: impl Fn(f64) -> bool) -> anyhow::Result<()> {
    let id = scene.rig.sites[index].id.clone();
    let holds = || {
        let offset = &scene.rig.hub()?.get("/status")?["sites"][id.as_str()]["clock_offset_us"];
        Ok(offset.as_i64().is_some_and(|offset| right(offset as f64 / 1e6)))
    };
    wait_until(&format!("the hub knows the clock of {id}"), PATIENCE, holds).map(drop)
}

/// Checks that both sides show continuous footage from `from` until just now.
fn is_recorded_throughout(scene: &Scene, index: usize, from: UnixMicros) -> anyhow::Result<()> {
    for side in [Side::Site, Side::Hub] {
        let to = wire::clock::wall();
        let coverage = scene.coverage(side, index, till(scene, index), (from, to))?;
        let late = to.since(from).as_secs_f64() - coverage["recorded_s"].as_f64().unwrap_or_default();
        ensure!(coverage["gaps_s"] == 0.0 && late < 3.0, "{side:?} {index}: {coverage:#}");
    }
    Ok(())
}

fn clock_problems(status: &Value) -> Vec<String> {
    let problems = status["problems"].as_array().into_iter().flatten().map(ToString::to_string);
    problems.filter(|problem| problem.contains("the clock of")).collect()
}

/// Checks that both the site and the hub warn about the clock.
fn warns(scene: &Scene, index: usize) -> anyhow::Result<()> {
    let id = &scene.rig.sites[index].id;
    let at_site = scene.holdfast(Side::Site, index, &["status"])?;
    let at_hub = scene.holdfast(Side::Hub, 0, &["status"])?;
    let of_site = clock_problems(&at_hub).iter().filter(|problem| problem.contains(id.as_str())).count();
    ensure!(clock_problems(&at_site).len() == 1 && of_site == 1, "{at_site:#}\n{at_hub:#}");
    let labels = format!("{{site=\"{id}\"}}");
    for (side, labels) in [(Side::Site, ""), (Side::Hub, labels.as_str())] {
        let (text, name) = (metrics(scene, side, index)?, format!("holdfast_clock_offset_seconds{labels} "));
        let value = text.lines().find_map(|line| line.strip_prefix(&name)?.parse::<f64>().ok());
        ensure!(value.is_some_and(|seconds| seconds.abs() > 1000.0), "{side:?} {index}: {value:?}");
    }
    for log in [format!("{id}.log"), "hub.log".to_owned()] {
        let text = std::fs::read_to_string(scene.rig.dir().join("logs").join(&log))?;
        // The site's own log doesn't name it.
        let is_of_site = |line: &&str| log != "hub.log" || line.contains(id.as_str());
        let warnings = text.lines().filter(|line| line.contains("WARN") && line.contains("clock is "));
        let warned = warnings.filter(is_of_site).count();
        ensure!(warned == 1, "{log} tells {warned} times of the clock of {id}");
    }
    Ok(())
}

fn metrics(scene: &Scene, side: Side, index: usize) -> anyhow::Result<String> {
    let text = scene.client(side, index)?.metrics()?;
    let types: Vec<&str> = text.lines().filter(|line| line.starts_with("# TYPE ")).collect();
    ensure!(BTreeSet::from_iter(&types).len() == types.len(), "{side:?}: a metric is there twice: {types:?}");
    Ok(text)
}

/// The site's camera that is sent live.
fn till(scene: &Scene, index: usize) -> &str {
    &scene.rig.sites[index].cameras[0].id
}

/// Checks that an export contains the frames that the camera sent in its range.
fn shows_what_happened_then(
    scene: &Scene,
    index: usize,
    (from, to): (UnixMicros, UnixMicros),
) -> anyhow::Result<()> {
    let site = &scene.rig.sites[index];
    let till = till(scene, index);
    let log = oracle::read_log(&site.camera_logs.join(format!("{till}.log")))?;
    let sent: Vec<_> = log.iter().filter(|frame| frame.t == "video").collect();
    let hashes = oracle::video_hashes(&log)?;
    for side in [Side::Site, Side::Hub] {
        let camera = scene.camera_path(index, till);
        let path = format!("{camera}/export.mp4?from={}&to={}&tail=1", from.0, to.0);
        let mut file = Vec::new();
        std::io::copy(&mut scene.client(side, index)?.download(&path)?.1, &mut file)?;
        let fragments = read_export_fragments(&file.into())?.collect::<Result<Vec<_>, _>>()?;
        let shown: Vec<_> = fragments
            .iter()
            .flat_map(|fragment| {
                fragment.video.iter().map(|one| oracle::frame_hash(fragment.codec, &one.data))
            })
            .collect();
        for (frame, at) in [(shown.first(), from), (shown.last(), to)] {
            let place = hashes.iter().position(|hash| Some(hash) == frame).context("the camera sent it")?;
            let off = (sent[place].wall_us - at.0).unsigned_abs();
            ensure!(Duration::from_micros(off) < NEAR, "{side:?} {index}: a frame is {off} µs off");
        }
    }
    Ok(())
}

/// Checks that the machine's own time is reported along with the corrected time.
fn knows_the_machines_own_time(
    scene: &Scene,
    index: usize,
    range: (UnixMicros, UnixMicros),
    off_s: f64,
) -> anyhow::Result<()> {
    for side in [Side::Site, Side::Hub] {
        let coverage = scene.coverage(side, index, till(scene, index), range)?;
        let entered = spans(&coverage)?.iter().filter(|span| span["state"] == "recorded");
        let offsets: Vec<_> = entered.map(|span| span["clock_offset_us"].as_i64().unwrap_or(0)).collect();
        let right = |offset: &i64| (*offset as f64 / 1e6 - off_s).abs() < 0.5;
        ensure!(!offsets.is_empty() && offsets.iter().all(right), "{side:?} {index}: {coverage:#}");
    }
    let path = format!("{}/events?kind=clock.step", scene.camera_path(index, till(scene, index)));
    let events = scene.rig.hub()?.get(&path)?["events"].clone();
    let by_s = events[0]["json"]["by_us"].as_f64().unwrap_or_default() / 1e6;
    ensure!(events.as_array().is_some_and(|events| events.len() == 1), "{events:#}");
    ensure!((by_s + off_s).abs() < 0.5, "{events:#}");
    Ok(())
}

/// Checks that holds and fetches use the corrected time.
fn is_held_and_fetched(scene: &Scene, (from, to): (UnixMicros, UnixMicros)) -> anyhow::Result<()> {
    let seconds = to.since(from).as_secs_f64();
    scene.await_acked(0, (from, to))?;
    let range = scene.coverage(Side::Hub, 0, "till-1", (from, to))?;
    let (from_text, to_text) = (range["from"].as_str(), range["to"].as_str());
    let range = ["--from", from_text.context("from")?, "--to", to_text.context("to")?];
    let hold = ["hold", "add", "shop-1", "--until", "+2h", "--reason", "a test"];
    let held = scene.holdfast(Side::Hub, 0, &[&hold[..], &range[..]].concat())?;
    let found = &held["found"]["till-1/main"];
    let recorded = found["seconds"]["recorded"].as_f64().unwrap_or_default();
    ensure!((recorded - seconds).abs() < 0.1, "{held:#}");
    ensure!(number(&found["at_site"]["segments"])? > 0 && found["gone"]["segments"] == 0, "{held:#}");
    let fetch = ["fetch", "shop-1/yard-1", "--timeout", "60"];
    let fetched = scene.holdfast(Side::Hub, 0, &[&fetch[..], &range[..]].concat())?;
    ensure!(fetched["ok"] == true && fetched["done"] == true, "{fetched:#}");
    let coverage = scene.coverage(Side::Hub, 0, "yard-1", (from, to))?;
    ensure!(spans(&coverage)?.iter().all(|span| span["state"] == "recorded"), "{coverage:#}");
    Ok(())
}
