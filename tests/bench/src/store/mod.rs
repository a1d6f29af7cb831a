//! `holdfast-bench store`: what an object store costs a hub node in speed, processor time, delay and memory.

mod first_picture;
mod intake;

use serde_json::json;
use testbed::rig::StoreKind;

use intake::Intake;

/// Of the rate at which footage is received without a store.
const RATIO_MIN: f64 = 0.75;
const FIRST_PICTURE_MS_MAX: f64 = 1000.0;
const LARGE_BACKLOG_TIMES: u64 = 4;
/// The peak with the large backlog, by that with the small one. Allocators and the index's caches vary by this much.
const MEMORY_RATIO_MAX: f64 = 1.25;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// The backlog that a site sends, in MB; memory is also measured with four times as much
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(20..=100_000))]
    mb: u64,
    /// How often it is sent with and without a store; the median counts
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// The store for rates and memory; a server shares the processor with the hub. The first picture always comes from a server
    #[arg(long, default_value = "dir")]
    store: StoreKind,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

/// Returns whether the targets are met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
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

    let server = if args.store == StoreKind::Directory { StoreKind::s3() } else { args.store };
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

    let ok =
        ratio >= RATIO_MIN && first_ms <= FIRST_PICTURE_MS_MAX && large_peak <= small_peak * MEMORY_RATIO_MAX;
    if args.json {
        let memory = [(small_mb, small_peak), (large_mb, large_peak)];
        let memory =
            memory.map(|(backlog_mb, peak_mb)| json!({ "backlog_mb": backlog_mb, "peak_mb": peak_mb }));
        let line = json!({
            "without_store": without, "with_store": with, "ratio": ratio,
            "first_picture": first, "first_picture_ms": first_ms, "memory": memory, "ok": ok,
        });
        println!("{line}");
    }
    Ok(ok)
}

fn median(mut rounds: Vec<Intake>) -> Intake {
    rounds.sort_by(|one, other| one.received_mb_s.total_cmp(&other.received_mb_s));
    rounds.swap_remove(rounds.len() / 2)
}
