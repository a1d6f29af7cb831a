//! `holdfast-bench fleet`: the load that many sites' heartbeats put on one hub node.
//!
//! The `dc-hub` is real. The sites behave like recording agents with nothing new to send: a QUIC session with heartbeats,
//! plus a TLS connection. Each has its own certificate, sockets and entry in the control log. Their cameras are neither
//! recorded nor probed. The same sites first connect to [`bare`] QUIC, with which the hub is compared.

pub(crate) mod bare;
mod browser;
pub(crate) mod counts;
pub(crate) mod crowd;
pub(crate) mod site;

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;
use testbed::rig::{programs, wait_until};

use crate::cpu::{Snapshot, Usage};
use crate::latency::Latency;
use crate::loopback::{Installation, LoopbackPlan};
use counts::CountsSnapshot;
use crowd::{Crowd, CrowdPlan};

/// Settling time after the last connection.
const SETTLED: Duration = Duration::from_secs(3);
const QUIET_LOG_MAX: Duration = Duration::from_secs(60);

const STATUS_P99_MS_MAX: f64 = 200.0;
/// The hub's processor time, as a multiple of bare QUIC's.
const CPU_RATIO_MAX: f64 = 1.25;
/// With fewer sites the ratio is only shown: it would mostly measure what a hub costs without any.
const RATIO_SITES_MIN: u32 = 2000;

/// Arguments of `holdfast-bench fleet`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Sites
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    sites: u32,
    /// Cameras of each, of which its beats tell
    #[arg(long, default_value_t = 4)]
    cameras: usize,
    /// Between two beats of a site
    #[arg(long, default_value_t = 500)]
    beat_ms: u64,
    /// How many connect in a second at most
    #[arg(long, default_value_t = 100)]
    per_second: u32,
    /// Seconds that are measured
    #[arg(long = "for", default_value_t = 10)]
    for_s: u64,
    /// No hub, only QUIC with nothing behind it: what no hub can be below
    #[arg(long, value_name = "ANSWER")]
    bare: Option<bare::Answer>,
    /// Also measure the web interface, in Chromium
    #[arg(long, conflicts_with = "bare")]
    browser: bool,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

impl Args {
    fn beats_due(&self) -> f64 {
        f64::from(self.sites) * self.for_s as f64 * 1000.0 / self.beat_ms as f64
    }
}

/// Returns whether the targets were met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    ensure!(args.per_second > 0 && args.beat_ms > 0, "--per-second and --beat-ms are at least 1");
    let dir = tempfile::Builder::new().prefix("holdfast-fleet-").tempdir().context("make a folder")?;
    eprintln!("making {} certificates", args.sites);
    let lab = Lab(Installation::make(&LoopbackPlan::new(dir.path(), args.sites))?);
    let bare_args = Args { bare: Some(bare::Answer::Acks), browser: false, ..args.clone() };
    let bare = args.bare.is_none().then(|| lab.measure(&bare_args)).transpose()?;
    Ok(lab.measure(args)?.conclude(bare.as_ref(), args))
}

struct Lab(Installation);

/// What was seen.
struct Measurements {
    hub: Usage,
    resident_mb: u64,
    resident_mb_max: u64,
    taken: CountsSnapshot,
    /// How long `holdfast status` takes, without and with `--json`.
    status: Option<[Latency; 2]>,
    browser: Option<browser::BrowserFigures>,
}

impl Lab {
    fn measure(&self, args: &Args) -> anyhow::Result<Measurements> {
        let Self(installation) = self;
        let bare = args.bare.map(|answer| installation.start_stand_in("fleet-bare", &[answer.name()]));
        let bare = bare.transpose()?;
        let (name, hub) = match &bare {
            Some(bare) => ("bare QUIC", bare.id()),
            None => ("the hub", installation.start_hub()?),
        };
        eprintln!(
            "{name} uses {} MB with nobody there; connecting {} sites",
            resident_mb(hub)?.0,
            args.sites
        );
        let plan = CrowdPlan {
            cameras: args.cameras,
            beat: Duration::from_millis(args.beat_ms),
            per_second: args.per_second,
            is_bare: args.bare.is_some(),
        };
        let crowd = Crowd::connect(installation, plan, |site, hub| async move { site.run(&hub).await })?;
        eprintln!("all sites are registered after {:.1?}; measuring for {} s", crowd.took, args.for_s);
        match args.bare {
            Some(_) => std::thread::sleep(SETTLED),
            None => self.wait_for_quiet_log()?,
        }
        crowd.counts.take();
        let (began, used) = (wire::clock::now(), Snapshot::take(hub));
        std::thread::sleep(Duration::from_secs(args.for_s));
        let usage = Snapshot::take(hub).since(&used, began.elapsed());
        let (resident_mb, resident_mb_max) = resident_mb(hub)?;
        let taken = crowd.counts.take();
        let status = match args.bare {
            Some(_) => None,
            None => Some([self.time_status(&[])?, self.time_status(&["--json"])?]),
        };
        let (http, vault) = (installation.hub.http().to_string(), &installation.hub.store);
        let browser = args.browser.then(|| browser::measure(&http, vault)).transpose()?;
        drop(crowd);
        installation.hub.stop_if_running()?;
        Ok(Measurements { hub: usage, resident_mb, resident_mb_max, taken, status, browser })
    }

    /// Runs the whole command, while the sites go on.
    fn time_status(&self, options: &[&str]) -> anyhow::Result<Latency> {
        let (program, token) = (programs::sibling_binary("holdfast")?, self.0.hub.token_file());
        let http = self.0.hub.http().to_string();
        Latency::of(|| {
            let mut command = Command::new(&program);
            let output =
                command.args(["status", "--at", &http, "--token-file"]).arg(&token).args(options).output()?;
            ensure!(output.stderr.is_empty(), "holdfast status: {}", String::from_utf8_lossy(&output.stderr));
            Ok(())
        })
    }

    /// A site counts as recording before the last steps of its registration, which aren't to be measured.
    fn wait_for_quiet_log(&self) -> anyhow::Result<()> {
        let (client, mut last) = (self.0.hub.client()?, None);
        let is_quiet = || {
            let applied = client.get("/control")?["log"]["applied"].as_u64().context("the log's position")?;
            std::thread::sleep(SETTLED);
            Ok(last.replace(applied) == Some(applied))
        };
        wait_until("the control log is quiet", QUIET_LOG_MAX, is_quiet).map(drop)
    }
}

impl Measurements {
    /// Why its processor time isn't that of the whole load, if so.
    fn shortfall(&self, args: &Args) -> Option<String> {
        let share = self.taken.acked as f64 / args.beats_due();
        let answered = args.bare != Some(bare::Answer::Nothing);
        ((answered && share < 0.98) || self.taken.lost > 0)
            .then(|| format!("{:.1} % of beats acked, {} sites lost", 100.0 * share, self.taken.lost))
    }

    fn conclude(&self, bare: Option<&Self>, args: &Args) -> bool {
        let mut problems = Vec::from_iter(self.shortfall(args));
        let due = args.beats_due();
        let ratio = bare.filter(|bare| bare.hub.cores > 0.0).map(|bare| self.hub.cores / bare.hub.cores);
        if let Some(bare) = bare {
            eprintln!("bare QUIC: {:.3} cores, {} MB at most", bare.hub.cores, bare.resident_mb_max);
            problems.extend(bare.shortfall(args).map(|why| format!("bare QUIC: {why}")));
        }
        if let Some(ratio) = ratio {
            eprintln!("the hub used {ratio:.2} times the processor time of bare QUIC");
            if ratio > CPU_RATIO_MAX && args.sites >= RATIO_SITES_MIN {
                problems.push(format!("the hub may use at most {CPU_RATIO_MAX} times as much as bare QUIC"));
            }
        }
        eprintln!(
            "the hub: {:.3} cores, {} MB ({} at most)",
            self.hub.cores, self.resident_mb, self.resident_mb_max
        );
        for (thread, cores) in &self.hub.threads {
            eprintln!("  {thread}: {cores:.3}");
        }
        eprintln!(
            "{} of {due:.0} beats acked, after {:.1} ms (p50), {:.1} ms (p99)",
            self.taken.acked, self.taken.ack_ms_p50, self.taken.ack_ms_p99
        );
        let [text, json] = self.status.map_or([None; 2], |status| status.map(Some));
        if let Some([text, json]) = self.status {
            eprintln!("holdfast status: {text}; with --json: {json}");
            if text.p99_ms >= STATUS_P99_MS_MAX {
                problems.push(format!("holdfast status took longer than {STATUS_P99_MS_MAX} ms"));
            }
        }
        if let Some(browser) = &self.browser {
            eprintln!("the web interface: {}", browser.figures);
            problems.extend((!browser.ok).then(|| "the web interface missed a target".to_owned()));
        }
        problems.iter().for_each(|problem| eprintln!("{problem}"));
        if args.json {
            let line = json!({
                "sites": args.sites, "cameras": args.cameras, "beat_ms": args.beat_ms, "for_s": args.for_s,
                "cpu_percent": 100.0 * self.hub.cores, "rss_mb": self.resident_mb_max,
                "bare_cpu_percent": bare.map(|bare| 100.0 * bare.hub.cores), "cpu_ratio": ratio,
                "bare_rss_mb": bare.map(|bare| bare.resident_mb_max),
                "beats_per_s": self.taken.acked as f64 / args.for_s as f64, "threads": self.hub.threads,
                "beats_due": due, "beats_acked": self.taken.acked, "sites_lost": self.taken.lost,
                "status_ms_p50": text.map(|took| took.p50_ms), "status_ms_p99": text.map(|took| took.p99_ms),
                "status_json_ms_p99": json.map(|took| took.p99_ms),
                "ack_ms_p50": self.taken.ack_ms_p50, "ack_ms_p99": self.taken.ack_ms_p99,
                "browser": self.browser.as_ref().map(|browser| &browser.figures),
                "ok": problems.is_empty(),
            });
            println!("{line}");
        }
        problems.is_empty()
    }
}

/// A process's current and peak resident memory.
fn resident_mb(process: u32) -> anyhow::Result<(u64, u64)> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).context("read of the hub")?;
    let figure = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name));
        let kb =
            line.and_then(|line| line.split_whitespace().nth(1)).and_then(|word| word.parse::<u64>().ok());
        kb.map(|kb| kb / 1024).with_context(|| format!("{name} of the hub"))
    };
    Ok((figure("VmRSS")?, figure("VmHWM")?))
}
