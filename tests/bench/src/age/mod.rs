//! `holdfast-bench age`: a vault after one period of retention, beside one after three years, and the report on a year.
//!
//! Both are written through the real archive, with its retention and pruning, on a simulated clock. Then a real `dc-hub` starts
//! on each in turn, with a warm page cache.
//!
//! To be built in minutes, they have few cameras, and long segments of a few bytes. Restarts, outages and takeovers are as frequent
//! as in real life. So what remains of the past weighs more here than in a real vault, whose index of kept footage is larger.

mod aging;
mod camera;
mod history;
mod hub;
mod year;

use anyhow::{Context, ensure};
use serde::Serialize;
use serde_json::json;

use aging::AgedVault;
use history::{HOUR_S, History};
use hub::{Hub, HubFigures};
use year::YearFigures;

/// The old vault's figures, as multiples of the young one's.
const RATIO_MAX: f64 = 1.5;
/// The time of a report on a year.
const REPORT_MS_MAX: f64 = 2000.0;

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// The age of the old vault
    #[arg(long, default_value_t = 1095, value_parser = clap::value_parser!(u64).range(4..=3650))]
    days: u64,
    /// How long footage is kept, which is the age of the young vault
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(3..=365))]
    keep_days: u64,
    /// Cameras
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=100))]
    cameras: u64,
    /// The length of a segment, which must divide an hour; a real one has 10 s
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(10..=1200))]
    segment_s: u64,
    /// Starts of the hub on each vault; the median counts
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=100))]
    rounds: u64,
    /// Sites in the report on a year; 0 leaves that out
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(0..=5000))]
    report_sites: u32,
    /// Build the vaults without pruning, for comparison
    #[arg(long)]
    unpruned: bool,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Figures {
    #[serde(flatten)]
    vault: AgedVault,
    #[serde(flatten)]
    hub: HubFigures,
}

impl Figures {
    fn compared(&self) -> [(&'static str, f64); 5] {
        [
            ("start_ms", self.hub.start_ms),
            ("memory_mb", self.hub.memory_mb),
            ("index_mb", self.vault.index_mb),
            ("coverage_ms", self.hub.coverage_ms),
            ("spans_ms", self.hub.spans_ms),
        ]
    }
}

/// Returns whether the targets were met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    ensure!(HOUR_S.is_multiple_of(args.segment_s), "--segment-s must divide {HOUR_S}");
    ensure!(args.days >= args.keep_days + 2, "--days must be at least 2 more than --keep-days");
    let dir = tempfile::Builder::new().prefix("holdfast-age-").tempdir().context("make a folder")?;
    let end = wire::clock::wall();
    let prepare = |days| {
        let Args { keep_days, cameras, segment_s, .. } = *args;
        let history = History { days, keep_days, cameras, segment_s, end };
        let hub = Hub::install(&dir.path().join(format!("{days}-days")), history)?;
        eprintln!("writing {days} days of {cameras} cameras, in segments of {segment_s} s");
        let vault = aging::build(hub.vault_dir(), history, !args.unpruned)?;
        eprintln!("{vault}");
        anyhow::Ok((hub, vault))
    };
    let ((young_hub, young), (old_hub, old)) = (prepare(args.keep_days)?, prepare(args.days)?);
    young_hub.check()?;
    old_hub.check()?;
    let (mut of_young, mut of_old) = (Vec::new(), Vec::new());
    for _ in 0..args.rounds {
        of_young.push(young_hub.measure()?);
        of_old.push(old_hub.measure()?);
    }
    let young = Figures { vault: young, hub: HubFigures::median(&of_young) };
    let old = Figures { vault: old, hub: HubFigures::median(&of_old) };
    let report = (args.report_sites > 0).then(|| year::measure(&dir.path().join("year"), args.report_sites));
    Ok(conclude(&young, &old, report.transpose()?.as_ref(), args))
}

fn conclude(young: &Figures, old: &Figures, report: Option<&YearFigures>, args: &Args) -> bool {
    let (mut ratios, mut problems) = (serde_json::Map::new(), Vec::new());
    eprintln!("{:12} {:>5} days {:>5} days  ratio", "", args.keep_days, args.days);
    for ((name, young), (_, old)) in young.compared().into_iter().zip(old.compared()) {
        let ratio = old / young;
        eprintln!("{name:12} {young:10.2} {old:10.2} {ratio:6.2}");
        ratios.insert(name.to_owned(), ratio.into());
        if ratio > RATIO_MAX {
            problems.push(format!("{name} grows to {ratio:.2} times as much; the limit is {RATIO_MAX}"));
        }
    }
    if let Some(YearFigures { sites, ms, growth }) = report {
        eprintln!(
            "report on a year of {sites} sites: {ms:.0} ms, {growth:.2} times as much for each as among a quarter of them"
        );
        problems.extend(
            (*ms > REPORT_MS_MAX)
                .then(|| format!("the report takes {ms:.0} ms; the limit is {REPORT_MS_MAX}")),
        );
        problems.extend(
            (*growth > RATIO_MAX).then(|| format!("the report grows {growth:.2} times as fast as the sites")),
        );
    }
    problems.iter().for_each(|problem| eprintln!("missed: {problem}"));
    if args.json {
        let result = json!({
            "ok": problems.is_empty(), "problems": problems, "cameras": args.cameras, "segment_s": args.segment_s,
            "young": young, "old": old, "ratios": ratios, "report": report,
        });
        println!("{result}");
    }
    problems.is_empty()
}
