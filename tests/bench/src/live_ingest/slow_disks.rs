//! `holdfast-bench slow-disks`: how much live footage a hub node takes with one disk that syncs slowly, and with several. Its
//! [site](crate::slow_site) is measured by itself.
//!
//! A disk is the torture tests' file system in memory. It does one sync at a time, in order, and nothing else takes time. The
//! first also has the journal and the index. Segments are short and small, so that few cameras keep the disks busy.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use serde::Serialize;
use serde_json::json;
use torture::disk::Disk;
use wire::clock::now;

use super::load::{Load, LoadPlan};
use super::site::Pace;
use crate::findings::{Aim, Findings};
use crate::loopback::{Installation, LoopbackPlan};

const LOAD: LoadPlan = LoadPlan { cameras: 4, kbit: 50, pace: Pace::Acknowledged };
/// Only what is used takes memory.
const DISK_BYTES: u64 = 1 << 40;
/// Of what as many separate disks would take. Segments don't spread over them exactly evenly.
const SHARE_MIN: f64 = 0.8;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Measure only this machine
    #[arg(long, value_enum)]
    only: Option<Machine>,
    /// Kbit/s of each of the site's four main streams. Their sub streams have a fifth of that
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(100..=4_000))]
    kbit: u32,
    /// Seconds in which the site records with each length of a sync
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..=120))]
    site_s: u64,
    /// How many disks are compared with one
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u8).range(2..=16))]
    disks: u8,
    /// How long a sync takes at the node
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=1000))]
    sync_ms: u64,
    /// Sites with four cameras; each camera offers a segment a second
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=1000))]
    sites: u32,
    /// Seconds with fast syncs, in which each camera gets its folders on each disk
    #[arg(long, default_value_t = 15)]
    warm_s: u64,
    /// Seconds in which the cameras send to slow disks
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=600))]
    for_s: u64,
    /// The folder with `dc-hub`, if it isn't that of this program
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Machine {
    Node,
    Site,
}

#[derive(Serialize)]
struct Capacity {
    disks: u8,
    segments_per_s: f64,
    /// For each disk, the share of the time in which it was syncing.
    busy: Vec<f64>,
    /// Of all disks together.
    syncs_per_segment: f64,
}

/// Returns whether the targets are met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let mut found = Findings::default();
    if args.only != Some(Machine::Site) {
        compare_disks(args, &mut found)?;
    }
    if args.only != Some(Machine::Node) {
        crate::slow_site::measure(args.kbit, Duration::from_secs(args.site_s), &mut found)?;
    }
    Ok(found.conclude(args.json))
}

fn compare_disks(args: &Args, found: &mut Findings) -> anyhow::Result<()> {
    let (one, several) = (measure(1, args)?, measure(args.disks, args)?);
    let (ratio, ratio_min) = (several.segments_per_s / one.segments_per_s, SHARE_MIN * f64::from(args.disks));
    eprintln!("{} disks take {ratio:.2} times what one does; the target is {ratio_min:.1}", args.disks);
    let offered_per_s = f64::from(args.sites * LOAD.cameras);
    if several.segments_per_s > SHARE_MIN * offered_per_s {
        eprintln!("the cameras offer only {offered_per_s} segments a second: try more --sites");
    }
    found.state("ratio", ratio, Some(Aim::AtLeast(ratio_min)));
    found.summarize("sync_ms", json!(args.sync_ms));
    found.summarize("offered_per_s", json!(offered_per_s));
    found.summarize("one", json!(one));
    found.summarize("several", json!(several));
    Ok(())
}

fn measure(count: u8, args: &Args) -> anyhow::Result<Capacity> {
    let dir = tempfile::Builder::new().prefix("holdfast-slow-disks-").tempdir().context("make a folder")?;
    let mount = |number| Disk::mount(&dir.path().join(format!("disk-{number}")), DISK_BYTES);
    let disks = (1..=count).map(mount).collect::<anyhow::Result<Vec<_>>>()?;
    let installation = Installation::make(&LoopbackPlan {
        vault: disks[0].at().join("vault"),
        disks: disks[1..].iter().map(|disk| disk.at().to_owned()).collect(),
        programs: args.programs.clone(),
        ..LoopbackPlan::new(dir.path(), args.sites)
    })?;
    let capacity = saturate(&installation, &disks, args).map_err(|error| installation.with_logs(error))?;
    let busy: Vec<_> = capacity.busy.iter().map(|share| format!("{:.0} %", 100.0 * share)).collect();
    eprintln!(
        "{count} of the disks: {:.1} segments a second, as from {:.0} cameras with segments of 10 s; {:.2} syncs a \
         segment; busy {}",
        capacity.segments_per_s,
        10.0 * capacity.segments_per_s,
        capacity.syncs_per_segment,
        busy.join(", ")
    );
    Ok(capacity)
}

fn saturate(installation: &Installation, disks: &[Disk], args: &Args) -> anyhow::Result<Capacity> {
    installation.start_hub()?;
    let load = Load::start(installation, LOAD)?;
    std::thread::sleep(Duration::from_secs(args.warm_s));
    let (sync, is_over) = (Duration::from_millis(args.sync_ms), AtomicBool::new(false));
    let (began, length) = (now(), Duration::from_secs(args.for_s));
    let syncs_before: Vec<_> = disks.iter().map(Disk::syncs).collect();
    std::thread::scope(|scope| {
        for disk in disks {
            scope.spawn(|| slow_down(disk, sync, &is_over));
        }
        std::thread::sleep(length);
        let drained = load.drain();
        is_over.store(true, Ordering::SeqCst);
        drained
    })?;
    // Until the last acknowledgement: a hub may send hundreds at once.
    let slow = began..now();
    let syncs: Vec<_> = disks.iter().zip(syncs_before).map(|(disk, before)| disk.syncs() - before).collect();
    let segments = load.verify()?.segment_delays(&slow).count as f64;
    let busy = |syncs: &u64| *syncs as f64 * sync.div_duration_f64(slow.end - slow.start);
    Ok(Capacity {
        disks: u8::try_from(disks.len())?,
        segments_per_s: segments / (slow.end - slow.start).as_secs_f64(),
        busy: syncs.iter().map(busy).collect(),
        syncs_per_segment: syncs.iter().sum::<u64>() as f64 / segments,
    })
}

/// Lets each sync take this long, one after the other.
pub(crate) fn slow_down(disk: &Disk, sync: Duration, is_over: &AtomicBool) {
    disk.hold_sync(0);
    while !is_over.load(Ordering::SeqCst) {
        if disk.await_held(sync) {
            std::thread::sleep(sync);
            disk.release_oldest_sync();
        }
    }
    disk.release_syncs(u32::MAX);
}
