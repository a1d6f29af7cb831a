//! `holdfast-bench store`: what an object store costs a hub node in speed, processor time, delay and memory, and how quickly a
//! hub recovers.

mod first_picture;
mod intake;
mod new_node;
mod uploads;

use std::time::Duration;

use serde_json::json;
use testbed::rig::StoreKind;

use crate::findings::{Aim, Findings};
use intake::Intake;

/// Of the rate at which footage is received without a store.
const RATIO_MIN: f64 = 0.75;
const FIRST_PICTURE_MS_MAX: f64 = 1000.0;
const LARGE_BACKLOG_TIMES: u64 = 4;
/// The peak with the large backlog, by that with the small one. Allocators and the index's caches vary by this much.
const MEMORY_RATIO_MAX: f64 = 1.25;
/// The rate of uploads, by that with room for two packs.
const UPLOAD_RATIO_MIN: f64 = 6.0;
const INDEX_BYTES_MAX: f64 = 1300.0;
/// The time until a new node takes its first site, by that until it has all.
const FIRST_SITE_SHARE_MAX: f64 = 0.1;
/// As many streams as the reference shop has.
const CAMERAS: u64 = 16;
/// Two at a time have the same rate for any even number, so a few are enough.
const CAMERAS_FOR_TWO_PACKS: u64 = 4;

#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    /// Receiving with and without a store, the first picture from it, and memory
    Cost,
    /// The rate of uploads over capped connections, and the size of the index
    Uploads,
    /// When a new node takes its first site
    NewNode,
}

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// The backlog that a site sends, in MB; memory is also measured with four times as much
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(20..=100_000))]
    mb: u64,
    /// How often it is sent with and without a store; the median counts
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// The store for rates and memory; a server shares the processor with the hub. All else always uses a server
    #[arg(long, default_value = "dir")]
    store: StoreKind,
    /// What is measured
    #[arg(long, value_delimiter = ',', default_value = "cost,uploads,new-node")]
    parts: Vec<Part>,
    /// The rate of each connection for `uploads`, in MB/s. Sixteen times as much must leave the processor idle
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..))]
    cap_mb_s: u16,
    /// The sites that the new node reads
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=200))]
    sites: u32,
    /// The index objects of each of them
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u32).range(1..=400))]
    objects: u32,
    /// How late each answer of the store reaches the new node, so that the processor isn't the limit
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(0..=5000))]
    delay_ms: u64,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns whether the targets are met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let server = if args.store == StoreKind::Directory { StoreKind::s3() } else { args.store };
    let mut found = Findings::default();
    for part in &args.parts {
        match part {
            Part::Cost => measure_cost(args, server, &mut found)?,
            Part::Uploads => measure_uploads(args, server, &mut found)?,
            Part::NewNode => measure_new_node(args, server, &mut found)?,
        }
    }
    Ok(found.conclude(args.json))
}

fn measure_uploads(args: &Args, server: StoreKind, found: &mut Findings) -> anyhow::Result<()> {
    eprintln!("uploads at {} MB/s for each connection", args.cap_mb_s);
    let before = uploads::measure(server, CAMERAS_FOR_TWO_PACKS, args.cap_mb_s.into(), intake::TWO_PACKS)?;
    let now = uploads::measure(server, CAMERAS, args.cap_mb_s.into(), "")?;
    found.state("two_packs_mb_s", before.mb_s, None);
    found.state("upload_mb_s", now.mb_s, None);
    found.state("upload_ratio", now.mb_s / before.mb_s, Some(Aim::AtLeast(UPLOAD_RATIO_MIN)));
    found.state("plain_index_bytes_per_segment", now.plain_index_bytes, None);
    found.state("index_bytes_per_segment", now.index_bytes, Some(Aim::AtMost(INDEX_BYTES_MAX)));
    found.state("index_ratio", now.index_bytes / now.plain_index_bytes, None);
    Ok(())
}

fn measure_new_node(args: &Args, server: StoreKind, found: &mut Findings) -> anyhow::Result<()> {
    eprintln!("a new node, {} ms from its store", args.delay_ms);
    let plan = new_node::Plan {
        sites: args.sites,
        objects: args.objects,
        delay: Duration::from_millis(args.delay_ms),
    };
    let node = new_node::measure(server, plan)?;
    found.state("first_site_s", node.first_site.as_secs_f64(), None);
    found.state("all_sites_s", node.all_sites.as_secs_f64(), None);
    found.state("moves_before_the_last", f64::from(node.steps), None);
    let share = node.first_site.div_duration_f64(node.all_sites);
    found.state("first_site_share", share, Some(Aim::AtMost(FIRST_SITE_SHARE_MAX)));
    Ok(())
}

fn measure_cost(args: &Args, server: StoreKind, found: &mut Findings) -> anyhow::Result<()> {
    let bytes = args.mb * 1_000_000;
    let (mut without, mut with) = (Vec::new(), Vec::new());
    // In turn, so that a change of the machine's speed hits both.
    for _ in 0..args.rounds {
        without.push(intake::measure(bytes, None)?);
        with.push(intake::measure(bytes, Some(args.store))?);
    }
    let (without, with) = (median(without), median(with));
    let ratio = with.received_mb_s / without.received_mb_s;
    eprintln!(
        "received {:.0} MB/s without a store and {:.0} MB/s with one: {ratio:.2}; the target is {RATIO_MIN}",
        without.received_mb_s, with.received_mb_s
    );
    eprintln!(
        "stored {:.0} MB/s; the hub's CPU time is {:.1} s/GB without a store and {:.1} s/GB with one",
        with.stored_mb_s.unwrap_or_default(),
        without.hub_cpu_s_per_gb,
        with.hub_cpu_s_per_gb
    );

    let first = first_picture::measure(server)?;
    let first_ms = first.still_ms.max.max(first.hls_ms.max);
    eprintln!(
        "the first picture of evicted footage takes at most {:.0} ms as a still and {:.0} ms as HLS; the target is {FIRST_PICTURE_MS_MAX}",
        first.still_ms.max, first.hls_ms.max
    );

    let large = LARGE_BACKLOG_TIMES * bytes;
    let (small_peak, large_peak) = (intake::peak_mb(bytes, args.store)?, intake::peak_mb(large, args.store)?);
    let (small_mb, large_mb) = (args.mb, LARGE_BACKLOG_TIMES * args.mb);
    eprintln!(
        "the hub's memory peaks at {small_peak:.0} MB with a backlog of {small_mb} MB, and at {large_peak:.0} MB with {large_mb} MB"
    );

    let memory = [(small_mb, small_peak), (large_mb, large_peak)];
    let memory = memory.map(|(backlog_mb, peak_mb)| json!({ "backlog_mb": backlog_mb, "peak_mb": peak_mb }));
    found.summarize("without_store", json!(without));
    found.summarize("with_store", json!(with));
    found.summarize("first_picture", json!(first));
    found.summarize("memory", json!(memory));
    found.state("ratio", ratio, Some(Aim::AtLeast(RATIO_MIN)));
    found.state("first_picture_ms", first_ms, Some(Aim::AtMost(FIRST_PICTURE_MS_MAX)));
    found.state("memory_ratio", large_peak / small_peak, Some(Aim::AtMost(MEMORY_RATIO_MAX)));
    Ok(())
}

fn median(mut rounds: Vec<Intake>) -> Intake {
    rounds.sort_by(|one, other| one.received_mb_s.total_cmp(&other.received_mb_s));
    rounds.swap_remove(rounds.len() / 2)
}
