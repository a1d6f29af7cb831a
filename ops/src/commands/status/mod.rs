//! `holdfast status`.

mod cards;
mod detectors;
mod hub;
mod problem;
pub(super) mod rollout;
mod script;
mod site;
#[cfg(test)]
mod tests;
mod workers;

use std::collections::BTreeMap;

use api::names::SiteNames;
use api::pairs::Pair;
use api::status::{CurrentRecorder, SiteRecording, Status, Storage, WorkerState};
use serde_json::json;
use wire::UnixMicros;

use super::recording::sentence;
use super::table::{Table, Tone, cell};
use super::target::TargetArgs;
use super::time::Clock;
use super::{human, print, print_answer};

/// With more cameras than this, a site without problems takes one line.
const CAMERAS_LISTED_MAX: usize = 40;

/// Arguments of `holdfast status`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = "\
The exit status is 0 only if there are no problems: every camera is recorded by its site, all
sites are connected, their clocks are correct, all hub nodes are up, and all archives are writable.
A site that is described and hasn't joined is no problem; it is listed with its next step.")]
pub struct Args {
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    json: bool,
    /// Show the background workers of the daemon instead, with their last errors
    #[arg(long)]
    workers: bool,
    /// List all sites; by default, a hub with more than 40 lists only those with problems, and 10 for each next step
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// `holdfast status`. Returns whether there are no problems.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let target = args.target.open()?;
    let path = if args.all || args.json { "/status" } else { "/status?brief=true" };
    let response = target.get_typed::<Status>("status", path)?;
    let status = response.value;
    let view = View { at: target.base(), clock: Clock::system().at(response.now), colours: super::colours() };
    if args.workers {
        let workers = status.workers();
        let ok = workers.iter().all(|worker| worker.state != WorkerState::Failed);
        let answer = json!({ "at": view.at, "workers": workers });
        return print_answer(args.json, ok, &answer, &workers::describe(workers, &view));
    }
    let ok = status.problems().is_empty();
    match args.json {
        true => print(&(script::to_json(status, view.at)? + "\n"))?,
        false => print(&describe(&status, &view))?,
    }
    Ok(ok)
}

struct View<'a> {
    at: &'a str,
    clock: Clock,
    colours: bool,
}

fn describe(status: &Status, view: &View<'_>) -> String {
    let mut text = match status {
        Status::Hub(hub) => hub::describe(hub, view),
        Status::Site(site) => site::describe(site, view),
    };
    let unfinished = match status {
        Status::Hub(hub) => Some(&hub.rollout).filter(|rollout| !rollout.next_steps.is_empty()),
        Status::Site(_) => None,
    };
    text.extend(unfinished.map(|unfinished| rollout::describe(unfinished, view.colours)));
    text += &pairs(status, view);
    text += &cards::describe(status, view);
    text += &detectors::describe(status, view.colours);
    text.push('\n');
    let problems = problem::summary(status);
    if problems.is_empty() {
        text += &match unfinished.and_then(rollout::progress) {
            Some(progress) => format!("no problems so far: {progress}"),
            None => Tone::Good.paint("all is well", view.colours) + &protected_cameras(status),
        };
        text.push('\n');
    }
    for problem in problems {
        let problem = crate::client::clean(&problem);
        text += &format!("{} {problem}\n", Tone::Bad.paint("!", view.colours));
    }
    text
}

/// The end of a healthy status's last sentence. Empty unless it is of a hub that has cameras.
fn protected_cameras(status: &Status) -> String {
    let Status::Hub(hub) = status else { return String::new() };
    let Some(count) = hub.protected_cameras.filter(|count| count.total > 0) else { return String::new() };
    let verb = if count.protected == 1 || count.total == 1 { "is" } else { "are" };
    format!("; {} of {} {verb} protected", count.protected, human::count(count.total, "camera"))
}

/// Empty if there are none.
fn pairs(status: &Status, view: &View<'_>) -> String {
    let pairs = match status {
        Status::Hub(hub) => &hub.pairs,
        Status::Site(site) => &site.pairs,
    };
    if pairs.is_empty() {
        String::new()
    } else {
        format!("\n{}", super::pairs::table(pairs).render(view.colours))
    }
}

fn cameras<'a>(
    sites: impl Iterator<Item = (&'a String, &'a SiteRecording)> + Clone,
    names: &BTreeMap<String, SiteNames>,
    pairs: &[Pair],
    clock: &Clock,
) -> Table {
    let mut table = Table::with_heading(&["CAMERA", "NAME", "RECORDED NOW?"]);
    let is_long = sites.clone().map(|(_, site)| site.cameras.len()).sum::<usize>() > CAMERAS_LISTED_MAX;
    for (name, site) in sites {
        let called = names.get(name).cloned().unwrap_or_default();
        let is_well = site.cameras.iter().all(|camera| camera.recorder() == CurrentRecorder::Site);
        if is_long && is_well {
            let all = format!("all {} recorded by the site", human::count(site.cameras.len(), "camera"));
            table.row([cell(name), cell(called.site.unwrap_or_default()), cell(all).tone(Tone::Good)]);
            continue;
        }
        let pair = pairs.iter().find(|pair| pair.site == *name);
        for camera in &site.cameras {
            let is_at_partner = |pair: &&Pair| {
                pair.cameras.iter().any(|one| one.id == camera.id && one.at_partner == Some(true))
            };
            let text = match (camera.recorder(), pair.filter(is_at_partner)) {
                (CurrentRecorder::Nobody | CurrentRecorder::Unknown, Some(pair)) => {
                    format!("recorded by partner {}; at the site: {}", pair.partner, camera.reason())
                }
                _ => sentence(camera, clock),
            };
            let tone = Tone::of(camera.is_well());
            let both = Vec::from_iter(called.site.iter().chain(called.cameras.get(&camera.id)).cloned());
            table.row([cell(format!("{name}/{}", camera.id)), cell(both.join(", ")), cell(text).tone(tone)]);
        }
    }
    table.without_empty("NAME")
}

impl View<'_> {
    /// The time since `at`, or a dash if it is 0.
    fn age(&self, at: UnixMicros) -> String {
        if at.0 <= 0 { "–".to_owned() } else { human::duration(self.clock.now.since(at)) }
    }
}

/// `limit` says what the remaining days lead to.
/// To follow the description of a connection. Empty for the usual line.
fn line_remark(path: Option<&str>) -> String {
    let unusual = path.filter(|path| !path.is_empty() && *path != wire::dial::CAMERA_PATH);
    unusual.map(|path| format!(" on line {path}")).unwrap_or_default()
}

fn storage(storage: &Storage, limit: &str) -> String {
    let rate = storage.recording_bps as f64 / 1e6;
    let left = storage.days_left.map(|days| format!("; {days:.1} days {limit}")).unwrap_or_default();
    format!("room for {:.1} days at {rate:.1} Mbit/s{left}", storage.capacity_days)
}
