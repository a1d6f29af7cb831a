//! `holdfast-bench live-ingest`: what live footage costs a hub node, and how that grows with the number of cameras.
//!
//! The `dc-hub` is real, and new for each step. The sites are those of `fleet`, with cameras.

pub(crate) mod load;
pub(crate) mod site;
pub(crate) mod slow_disks;
mod tally;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use serde::Serialize;
use serde_json::json;
use testbed::rig::{StoreKind, TestStore};
use wire::clock::now;

use crate::cpu::{MachineTicks, Snapshot, memory_mb};
use crate::loopback::{Installation, LoopbackPlan};
use load::{Load, LoadPlan};
use site::Pace;
use tally::Delays;

/// For each second of a camera with [`JUDGED_KBIT`].
const CPU_MS_MAX: f64 = 2.0;
const JUDGED_KBIT: u32 = 4000;
/// With fewer the cost is only shown: it would mostly be that of a hub without any.
const JUDGED_CAMERAS_MIN: u32 = 100;
const ACK_P99_MS_MAX: f64 = 1500.0;
/// A result counts only if the sites sent this share of their cameras' rate.
const SENT_MIN: f64 = 0.95;
/// With `--store`.
const KEEP: Duration = Duration::from_secs(180);
const UPLOAD_EVERY: Duration = Duration::from_secs(30);
const EXPIRE_EVERY: Duration = Duration::from_secs(30);
/// From the middle of a measurement to its end.
const MEMORY_GROWTH_MAX: f64 = 1.1;
/// Of the hub's work, for one thread.
const THREAD_SHARE_MAX: f64 = 1.0 / 3.0;
const KBIT_MIN: u32 = 10;
/// The cameras go on for this long after the measurement, since they all end a segment when they stop.
const COOL_DOWN: Duration = Duration::from_secs(2);

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Numbers of sites, one for each step
    #[arg(long, value_delimiter = ',', default_value = "25,250", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    sites: Vec<u32>,
    /// Cameras of each site
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=64))]
    cameras: u32,
    /// Bit rate of each camera
    #[arg(long, default_value_t = JUDGED_KBIT, value_parser = clap::value_parser!(u32).range(i64::from(KBIT_MIN)..=50_000))]
    kbit: u32,
    /// What all cameras together may send. If the most sites would exceed it, all steps have a lower rate, and the fewest
    /// sites are also measured at the full one
    #[arg(long, default_value_t = 400, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    mbit_max: u32,
    /// Seconds before each measurement, until every camera has ended a segment
    #[arg(long, default_value_t = 12)]
    warm_s: u64,
    /// Seconds that are measured in each step
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=7200))]
    for_s: u64,
    /// The hub has a directory as its store, and keeps footage for three minutes. Its memory must then stop growing
    #[arg(long)]
    store: bool,
    /// The hub's `hub.network_threads`, as on a machine with twice as many cores. With three or more, no thread may have more than a
    /// third of the work
    #[arg(long)]
    network_threads: Option<u8>,
    /// The folder with `dc-hub`, if it isn't that of this program
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Step {
    sites: u32,
    /// Of all sites.
    cameras: u32,
    kbit: u32,
}

#[derive(Default, Serialize)]
struct Figures {
    #[serde(flatten)]
    step: Step,
    sent_kbit: f64,
    /// The hub's, for each second of each camera.
    cpu_ms: f64,
    /// Cores, by the names of the hub's threads.
    threads: BTreeMap<String, f64>,
    /// The busiest thread's share of them.
    busiest_share: f64,
    halfway_rss_mb: f64,
    rss_mb: f64,
    /// The share of all cores that anything used, the sites included.
    machine_busy: f64,
    /// From a fragment's first frame until it is acknowledged, which includes its length of 1 s.
    lag: Delays,
    /// From a segment's end until it is acknowledged.
    segment_ack: Delays,
    /// All that were sent, also before and after the measurement.
    stored_segments: u64,
}

/// Returns whether the targets are met. Fails unless all that was sent was acknowledged, and is in the vault.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let mut steps = Vec::new();
    for step in plan_steps(args) {
        eprintln!("{step}, at {} sites", step.sites);
        let dir = tempfile::Builder::new().prefix("holdfast-live-").tempdir().context("make a folder")?;
        let plan =
            LoopbackPlan { programs: args.programs.clone(), ..LoopbackPlan::new(dir.path(), step.sites) };
        let installation = Installation::make(&plan)?;
        let figures =
            measure(&installation, dir.path(), step, args).map_err(|error| installation.with_logs(error))?;
        figures.print();
        steps.push(figures);
    }
    let (growth, problems) = (growth(&steps), problems(&steps, args));
    if let Some(growth) = growth {
        eprintln!(
            "with the most cameras, each costs {growth:.2} times what it does with the fewest; the limit is 1"
        );
    }
    problems.iter().for_each(|problem| eprintln!("{problem}"));
    if args.json {
        println!(
            "{}",
            json!({ "for_s": args.for_s, "steps": steps, "growth": growth, "ok": problems.is_empty() })
        );
    }
    Ok(problems.is_empty())
}

/// Growth is measured at one rate, so that the load differs only by the number of cameras.
fn plan_steps(args: &Args) -> Vec<Step> {
    let mut sites = args.sites.clone();
    sites.sort_unstable();
    let (Some(fewest), Some(most)) = (sites.first(), sites.last()) else { return Vec::new() };
    let kbit_of = |sites: u32| (args.mbit_max * 1000 / (sites * args.cameras)).clamp(KBIT_MIN, args.kbit);
    let step = |sites: u32, kbit| Step { sites, cameras: sites * args.cameras, kbit };
    let mut steps = vec![step(*fewest, kbit_of(*fewest))];
    steps.extend(sites.iter().map(|sites| step(*sites, kbit_of(*most))));
    steps.dedup();
    steps
}

fn start_hub(installation: &Installation, dir: &Path, args: &Args) -> anyhow::Result<()> {
    let threads = args.network_threads.map(|threads| format!("HOLDFAST__HUB__NETWORK_THREADS={threads}"));
    let mut environment = Vec::from_iter(threads);
    if !args.store {
        return installation.start_nodes(&environment);
    }
    let store = TestStore::start(StoreKind::Directory, dir)?;
    store.configure(installation.nodes(), "")?;
    environment.extend([
        format!("HOLDFAST__VAULT__KEEP_DAYS_MAX={}", KEEP.as_secs_f64() / 86_400.0),
        format!("HOLDFAST__STORE__UPLOAD_EVERY_S={}", UPLOAD_EVERY.as_secs()),
        format!("HOLDFAST__STORE__EXPIRE_EVERY_S={}", EXPIRE_EVERY.as_secs()),
    ]);
    installation.start_nodes(&environment)?;
    store.init(&installation.hub).map(drop)
}

fn measure(installation: &Installation, dir: &Path, step: Step, args: &Args) -> anyhow::Result<Figures> {
    start_hub(installation, dir, args)?;
    let load =
        Load::start(installation, LoadPlan { cameras: args.cameras, kbit: step.kbit, pace: Pace::Steady })?;
    let hub = installation.hub.process_id()?;
    std::thread::sleep(Duration::from_secs(args.warm_s));
    let (used, machine) = (Snapshot::take(hub), MachineTicks::take());
    let (began, sent) = (now(), load.sent_bytes());
    let half = Duration::from_secs(args.for_s) / 2;
    std::thread::sleep(half);
    let halfway_rss_mb = memory_mb(hub, "Rss:")?;
    std::thread::sleep(half);
    let (period, sent) = (began..now(), load.sent_bytes() - sent);
    let length = period.end - period.start;
    let usage = Snapshot::take(hub).since(&used, length);
    let (machine_busy, rss_mb) = (MachineTicks::take().busy_since(&machine), memory_mb(hub, "Rss:")?);
    std::thread::sleep(COOL_DOWN);
    load.drain()?;
    // A pack goes when all of it has expired, and the deletion has been approved.
    let tally = if args.store {
        load.verify_expiring(KEEP + 2 * (UPLOAD_EVERY + EXPIRE_EVERY))
    } else {
        load.verify()
    }?;
    let cameras = f64::from(step.cameras);
    Ok(Figures {
        step,
        sent_kbit: sent as f64 * 8e-3 / length.as_secs_f64() / cameras,
        cpu_ms: usage.cores * 1000.0 / cameras,
        busiest_share: usage.busiest / usage.cores,
        threads: usage.threads,
        halfway_rss_mb,
        rss_mb,
        machine_busy,
        lag: tally.fragment_delays(&period),
        segment_ack: tally.segment_delays(&period),
        stored_segments: tally.sent_segments,
    })
}

/// The cost of a camera in the last step, by that in the first step with the same rate.
fn growth(steps: &[Figures]) -> Option<f64> {
    let (most, others) = steps.split_last()?;
    let fewest = others.iter().find(|figures| figures.step.kbit == most.step.kbit)?;
    Some(most.cpu_ms / fewest.cpu_ms)
}

fn problems(steps: &[Figures], args: &Args) -> Vec<String> {
    let (mut problems, has_store) = (Vec::new(), args.store);
    for Figures {
        step, sent_kbit, cpu_ms, lag, segment_ack, busiest_share, halfway_rss_mb, rss_mb, ..
    } in steps
    {
        if *sent_kbit < SENT_MIN * f64::from(step.kbit) {
            problems.push(format!("{step}: only {sent_kbit:.0} kbit/s were sent; try a lower --mbit-max"));
        }
        if step.kbit == JUDGED_KBIT && step.cameras >= JUDGED_CAMERAS_MIN && *cpu_ms > CPU_MS_MAX {
            problems.push(format!("{step}: each may cost at most {CPU_MS_MAX} CPU-ms a second"));
        }
        if args.network_threads >= Some(3) && *busiest_share > THREAD_SHARE_MAX {
            problems.push(format!("{step}: one thread has more than a third of the work"));
        }
        if has_store && *rss_mb > MEMORY_GROWTH_MAX * halfway_rss_mb {
            problems.push(format!("{step}: the hub's memory still grows"));
        }
        // With a store, a segment's acknowledgement waits for the next upload.
        if lag.p99_ms.max(if has_store { 0.0 } else { segment_ack.p99_ms }) >= ACK_P99_MS_MAX {
            problems.push(format!("{step}: acknowledgements must take less than {ACK_P99_MS_MAX} ms (p99)"));
        }
    }
    if growth(steps).is_some_and(|growth| growth > 1.0) {
        problems.push("the cost grows faster than the load".to_owned());
    }
    problems
}

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} cameras of {} kbit/s", self.cameras, self.kbit)
    }
}

impl Figures {
    fn print(&self) {
        eprintln!(
            "  the hub: {:.2} CPU-ms for each second of a camera, {:.0} MB halfway, then {:.0} MB; the machine was {:.0} % busy",
            self.cpu_ms,
            self.halfway_rss_mb,
            self.rss_mb,
            100.0 * self.machine_busy
        );
        let threads: Vec<_> = self.threads.iter().map(|(name, cores)| format!("{name} {cores:.2}")).collect();
        eprintln!(
            "  cores by thread: {}; the busiest has {:.0} %",
            threads.join(", "),
            100.0 * self.busiest_share
        );
        for (since, delays) in [("a fragment's first frame", self.lag), ("a segment's end", self.segment_ack)]
        {
            let Delays { p50_ms, p99_ms, max_ms, .. } = delays;
            eprintln!(
                "  acknowledged {p50_ms:.0} ms (p50), {p99_ms:.0} ms (p99), at most {max_ms:.0} ms after {since}"
            );
        }
        eprintln!("  all {} segments were acknowledged, and the vault is intact", self.stored_segments);
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    fn args(options: &str) -> Args {
        Line::parse_from(["live-ingest"].into_iter().chain(options.split_whitespace())).args
    }

    fn planned(options: &str) -> Vec<(u32, u32)> {
        plan_steps(&args(options)).iter().map(|step| (step.cameras, step.kbit)).collect()
    }

    fn figures(cameras: u32, kbit: u32, cpu_ms: f64) -> Figures {
        Figures {
            step: Step { sites: 1, cameras, kbit },
            sent_kbit: kbit.into(),
            cpu_ms,
            ..Figures::default()
        }
    }

    #[test]
    fn growth_is_measured_at_the_rate_that_the_most_sites_allow() {
        assert_eq!(planned(""), [(100, 4000), (100, 400), (1000, 400)]);
        assert_eq!(planned("--sites 250,25 --mbit-max 9000"), [(100, 4000), (1000, 4000)]);
        assert_eq!(planned("--sites 50"), [(200, 2000)]);
    }

    #[test]
    fn each_target_is_judged() {
        let good = || [figures(100, 4000, 2.0), figures(100, 400, 0.5), figures(1000, 400, 0.25)];
        assert_eq!((growth(&good()), problems(&good(), &args("")).len()), (Some(0.5), 0));
        let faults: [fn(&mut [Figures]); 6] = [
            |steps| steps[2].busiest_share = 0.34,
            |steps| steps[0].cpu_ms = 2.1,
            |steps| steps[2].cpu_ms = 0.51,
            |steps| steps[1].lag.p99_ms = 1500.0,
            |steps| steps[1].segment_ack.p99_ms = 1500.0,
            |steps| steps[2].sent_kbit = 300.0,
        ];
        for fault in faults {
            let mut steps = good();
            fault(&mut steps);
            let found = problems(&steps, &args("--network-threads 3"));
            assert_eq!(found.len(), 1, "{found:?}");
        }
        let growing = [Figures { halfway_rss_mb: 100.0, rss_mb: 111.0, ..figures(1000, 400, 0.25) }];
        assert_eq!(["", "--store"].map(|options| problems(&growing, &args(options)).len()), [0, 1]);
    }
}
