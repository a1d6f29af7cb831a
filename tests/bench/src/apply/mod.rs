//! `holdfast-bench apply`: how long `holdfast apply` takes for a fleet, and for one that is ten times as large.
//!
//! Each gets a new `dc-hub` of one node. No site has joined. The times are those of the whole command.

mod fleet_file;
pub(crate) mod passwords;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::fleet::SITES_MAX;
use serde::Serialize;
use serde_json::json;
use testbed::rig::{Daemon, eventually};

use crate::loopback::{Installation, LoopbackPlan};
use fleet_file::{FleetFile, Size};

const START: Duration = Duration::from_secs(30);
const FACTOR: usize = 10;

const PLAN_S_MAX: f64 = 2.0;
const APPLY_S_MAX: f64 = 30.0;
/// Between the larger fleet's time and the smaller one's.
const RATIO_MAX: f64 = 15.0;
const REFUSAL_S_MAX: f64 = 2.0;

/// Arguments of `holdfast-bench apply`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// Sites of the smaller fleet
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(1..=500))]
    sites: u16,
    /// Cameras of each
    #[arg(long, default_value_t = 12)]
    cameras: usize,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Times {
    #[serde(flatten)]
    size: Size,
    plan_s: f64,
    apply_s: f64,
    second_apply_s: f64,
    changes: usize,
    second_changes: usize,
}

/// Returns whether the targets were met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let size = |sites| Size { sites, cameras_per_site: args.cameras };
    let small = with_hub(|hub, dir| measure(hub, dir, size(args.sites.into())))?;
    let (large, refusal) = with_hub(|hub, dir| {
        let times = measure(hub, dir, size(usize::from(args.sites) * FACTOR))?;
        Ok((
            times,
            FleetFile::write(dir, Size { sites: SITES_MAX + 1, cameras_per_site: 1 })?.apply(hub, &[])?,
        ))
    })?;
    let (plan_ratio, apply_ratio) = (large.plan_s / small.plan_s, large.apply_s / small.apply_s);
    let is_refused = refusal.result["error"].as_str().is_some_and(|error| error.contains("the limit"));
    eprintln!("{FACTOR} times the sites: {plan_ratio:.1} times as long to plan, {apply_ratio:.1} to apply");
    eprintln!("beyond the limit, after {:.2} s: {}", refusal.seconds, refusal.result["error"]);
    let targets = [
        (small.plan_s < PLAN_S_MAX, format!("planning takes {PLAN_S_MAX} s or more")),
        (small.apply_s < APPLY_S_MAX, format!("applying takes {APPLY_S_MAX} s or more")),
        (small.second_changes + large.second_changes == 0, "a second apply changes something".to_owned()),
        (
            plan_ratio.max(apply_ratio) <= RATIO_MAX,
            format!("the larger fleet costs over {RATIO_MAX} times as much"),
        ),
        (is_refused && refusal.seconds < REFUSAL_S_MAX, "too large a fleet isn't refused at once".to_owned()),
    ];
    let problems: Vec<_> = targets.into_iter().filter(|(is_met, _)| !is_met).map(|(_, what)| what).collect();
    problems.iter().for_each(|problem| eprintln!("missed: {problem}"));
    if args.json {
        let result = json!({
            "ok": problems.is_empty(), "problems": problems, "small": small, "large": large,
            "plan_ratio": plan_ratio, "apply_ratio": apply_ratio, "refusal_s": refusal.seconds,
        });
        println!("{result}");
    }
    Ok(problems.is_empty())
}

fn with_hub<T>(work: impl FnOnce(&Daemon, &Path) -> anyhow::Result<T>) -> anyhow::Result<T> {
    let dir = tempfile::Builder::new().prefix("holdfast-apply-").tempdir().context("make a folder")?;
    let installation = Installation::make(&LoopbackPlan::new(dir.path(), 1))?;
    installation.start_hub()?;
    let tiny = FleetFile::write(dir.path(), Size { sites: 1, cameras_per_site: 1 })?;
    eventually("the hub can plan", START, || tiny.apply(&installation.hub, &["--dry-run"])?.changes())?;
    work(&installation.hub, dir.path())
}

fn measure(hub: &Daemon, dir: &Path, size: Size) -> anyhow::Result<Times> {
    let file = FleetFile::write(dir, size)?;
    let plan = file.apply(hub, &["--dry-run"])?;
    let (first, second) = (file.apply(hub, &[])?, file.apply(hub, &[])?);
    let (changes, cameras) = (first.changes()?, size.sites * size.cameras_per_site);
    ensure!(changes == plan.changes()? && changes >= cameras, "{changes} changes aren't those of the plan");
    eprintln!(
        "{} sites, {cameras} cameras: planned in {:.2} s, applied in {:.2} s, and again in {:.2} s",
        size.sites, plan.seconds, first.seconds, second.seconds
    );
    Ok(Times {
        size,
        plan_s: plan.seconds,
        apply_s: first.seconds,
        second_apply_s: second.seconds,
        changes,
        second_changes: second.changes()?,
    })
}
