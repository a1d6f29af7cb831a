//! `holdfast-bench apply`: how long `holdfast apply` takes for a fleet, and for one that is ten times as large.
//!
//! Each gets a new `dc-hub` of one node. No site has joined. The times are those of the whole command.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use api::fleet::SITES_MAX;
use ops::init::{self, HubPlan, InstallationPlan};
use serde::Serialize;
use serde_json::{Value, json};
use testbed::rig::{Process, eventually, programs};

use crate::loopback::free_address;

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

#[derive(Clone, Copy, Serialize)]
struct Size {
    sites: usize,
    cameras_per_site: usize,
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

struct Hub {
    process: Process,
    dir: tempfile::TempDir,
    http: String,
}

struct Run {
    seconds: f64,
    result: Value,
}

/// Returns whether the targets were met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    let size = |sites| Size { sites, cameras_per_site: args.cameras };
    let small = Hub::with(|hub| hub.measure(size(args.sites.into())))?;
    let (large, refusal) = Hub::with(|hub| {
        let times = hub.measure(size(usize::from(args.sites) * FACTOR))?;
        Ok((times, hub.apply(&hub.write(Size { sites: SITES_MAX + 1, cameras_per_site: 1 })?, &[])?))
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

impl Hub {
    fn with<T>(work: impl FnOnce(&Self) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let dir = tempfile::Builder::new().prefix("holdfast-apply-").tempdir().context("make a folder")?;
        let http = format!("127.0.0.1:{}", free_address()?.port());
        let mut plan = InstallationPlan::new(dir.path().join("installation"));
        plan.hub = Some(HubPlan {
            listen: Some(free_address()?.to_string()),
            http_listen: Some(http.clone()),
            vault_dir: Some(dir.path().join("vault").display().to_string()),
            control_dir: Some(dir.path().join("control").display().to_string()),
            ..HubPlan::new("hub-1")
        });
        let config = init::init(&plan)?.hub.context("the plan has a hub")?;
        let command = programs::daemon("dc-hub", &config)?;
        let mut process = Process::start("dc-hub", &command, None, &dir.path().join("hub.log"))?;
        process.await_line("serving HTTP", START)?;
        let hub = Self { process, dir, http };
        let tiny = hub.write(Size { sites: 1, cameras_per_site: 1 })?;
        eventually("the hub can plan", START, || hub.apply(&tiny, &["--dry-run"])?.changes())?;
        let result = work(&hub);
        hub.process.stop()?;
        result
    }

    fn measure(&self, size: Size) -> anyhow::Result<Times> {
        let file = self.write(size)?;
        let plan = self.apply(&file, &["--dry-run"])?;
        let (first, second) = (self.apply(&file, &[])?, self.apply(&file, &[])?);
        let (changes, cameras) = (first.changes()?, size.sites * size.cameras_per_site);
        ensure!(
            changes == plan.changes()? && changes >= cameras,
            "{changes} changes aren't those of the plan"
        );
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

    fn write(&self, size: Size) -> anyhow::Result<PathBuf> {
        let mut text = "username = \"viewer\"\npassword_env = \"CAMERA_PASSWORD\"\n\
                        [[profile]]\nname = \"all\"\nkeep_days_max = 30\nhub_keep_days_max = 90\n\
                        [[profile]]\nname = \"slow\"\nlabels = { region = \"r0\" }\nreplicate = \"scheduled\"\n\
                        windows = [{ from = \"22:00\", to = \"06:00\" }]\n"
            .to_owned();
        for site in 0..size.sites {
            writeln!(text, "[[site]]\nid = \"shop-{site}\"\nlabels = {{ region = \"r{}\" }}", site % 8)?;
            writeln!(text, "time_zone = \"UTC\"")?;
            for camera in 0..size.cameras_per_site {
                let host = format!("camera-{camera}.shop-{site}.invalid");
                writeln!(text, "[[site.camera]]\nid = \"camera-{camera}\"\nname = \"Camera {camera}\"")?;
                writeln!(text, "url = \"rtsp://{host}/stream1\"\nsub_url = \"rtsp://{host}/stream2\"")?;
            }
        }
        let path = self.dir.path().join("fleet.toml");
        std::fs::write(&path, text).context("write the fleet's file")?;
        Ok(path)
    }

    fn apply(&self, file: &Path, options: &[&str]) -> anyhow::Result<Run> {
        let mut command = Command::new(programs::sibling_binary("holdfast")?);
        command.arg("apply").arg(file).args(options).args([
            "--yes",
            "--json",
            "--at",
            &self.http,
            "--token-file",
        ]);
        command.arg(self.dir.path().join("vault/http-token")).env("CAMERA_PASSWORD", "of-the-benchmark");
        let began = wire::clock::now();
        let output = command.output().context("start holdfast")?;
        let seconds = began.elapsed().as_secs_f64();
        let result = serde_json::from_slice(&output.stdout)
            .with_context(|| format!("holdfast apply: {}", String::from_utf8_lossy(&output.stderr)))?;
        Ok(Run { seconds, result })
    }
}

impl Run {
    fn changes(&self) -> anyhow::Result<usize> {
        ensure!(self.result["ok"] == true, "holdfast apply: {}", self.result["error"]);
        self.result["changes"].as_array().map(Vec::len).context("holdfast apply lists no changes")
    }
}
