//! `holdfast-bench events-uplink`: the bytes that a site sends with `replicate = "events"`, beside one with `live`.
//!
//! Both have the same camera and the same events, which are posted so that their share of the time is known. The bytes are
//! counted on the line, with entries, heartbeats and packet headers.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use testbed::rig::{CameraPlan, Rig, Settings, SiteSpec, eventually};
use wire::clock::wall;
use wire::{ReplicationMode, SiteId, UnixMicros};

const CAMERA: &str = "door";
const PATIENCE: Duration = Duration::from_secs(90);

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Events in the run
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=1000))]
    events: u32,
    /// Seconds from one event to the next
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(10..=3600))]
    every: u64,
    /// The share of the time that has events, in percent
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(0..=100))]
    percent: u32,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Fails unless the hub has the footage of every event.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let dir =
        tempfile::Builder::new().prefix("holdfast-events-uplink-").tempdir().context("make a folder")?;
    let site = |replicate: ReplicationMode| {
        let camera = CameraPlan { replicate, ..CameraPlan::new(CAMERA, "codec=h264,size=640x360,kbit=2000") };
        anyhow::Ok(SiteSpec::new(SiteId::new(replicate.name())?, vec![camera]))
    };
    let sites = [site(ReplicationMode::Live)?, site(ReplicationMode::Events)?];
    let rig = Rig::new(dir.path(), &sites, &Settings { tier: "none", ..Settings::default() })?;
    let id = format!("\nid = \"{CAMERA}\"\n");
    rig.sites[1].change(|text| text.replace(&id, &format!("{id}events_posted = true\n")))?;
    let [live_bytes, events_bytes] = measure(&rig, args).inspect_err(|_| rig.print_logs())?;
    let (seconds, ratio) = (args.every * u64::from(args.events), events_bytes as f64 / live_bytes as f64);
    eprintln!(
        "in {seconds} s with events in {} % of the time: {:.1} MB with `live`, {:.1} MB with `events`: {ratio:.2}",
        args.percent,
        live_bytes as f64 / 1e6,
        events_bytes as f64 / 1e6,
    );
    if args.json {
        let figures = json!({
            "seconds": seconds, "events": args.events, "event_percent": args.percent,
            "live_bytes": live_bytes, "events_bytes": events_bytes, "ratio": ratio, "ok": true,
        });
        println!("{figures}");
    }
    Ok(true)
}

fn measure(rig: &Rig, args: &Args) -> anyhow::Result<[u64; 2]> {
    rig.start()?;
    let sent = || anyhow::Ok([rig.sites[0].cable.sent_bytes()?, rig.sites[1].cable.sent_bytes()?]);
    for site in &rig.sites {
        eventually("the site records and is connected", PATIENCE, || {
            let status = site.get("/status")?;
            let stream = &status["streams"][format!("{CAMERA}/main")];
            ensure!(status["uplink"]["connected"] == true && stream["state"] == "recording", "{status}");
            Ok(())
        })?;
    }
    let (began, before, every) = (wall(), sent()?, Duration::from_secs(args.every));
    let length = every * args.percent / 100;
    let starts: Vec<_> =
        (0..args.events).map(|number| began + every * number + (every - length) / 2).collect();
    for start in &starts {
        std::thread::sleep((*start + length).since(wall()));
        let event = json!({ "kind": "alarm", "start": text(*start)?, "end": text(*start + length)? });
        for site in &rig.sites {
            site.post(&format!("/sites/{}/cameras/{CAMERA}/events", site.id), &event)?;
        }
    }
    std::thread::sleep((began + every * args.events).since(wall()));
    let end = wall();
    eventually("the site owes nothing", PATIENCE, || {
        let backlog = rig.sites[1].get(&format!("/sites/events/reconcile?before_us={end}"))?;
        ensure!(backlog["equal"] == true, "{backlog}");
        Ok(())
    })?;
    let after = sent()?;
    for start in starts {
        let range = format!("from={start}&to={}", start + length.max(Duration::from_millis(1)));
        eventually("the hub has the event's footage", PATIENCE, || {
            let coverage = rig.hubs[0].get(&format!("/sites/events/cameras/{CAMERA}/coverage?{range}"))?;
            let spans = coverage["spans"].as_array().context("a timeline has spans")?;
            ensure!(spans.iter().all(|span| span["state"] == "recorded"), "{coverage}");
            Ok(())
        })?;
    }
    Ok([after[0] - before[0], after[1] - before[1]])
}

fn text(time: UnixMicros) -> anyhow::Result<String> {
    Ok(jiff::Timestamp::from_microsecond(time.0)?.to_string())
}
