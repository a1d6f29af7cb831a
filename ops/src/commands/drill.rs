//! `holdfast drill`: starts a failover drill, waits for the reports and shows them.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use api::Outcome;
use api::drills::{
    DrillDetails, DrillKind, DrillOutcome, DrillRequest, RemoteReport, Report, StopDrill, StoppedDrill,
};
use serde::Serialize;
use ureq::http::Method;
use wire::SiteId;

use super::requests::RequestArgs;
use super::table::{Table, Tone, cell, number};
use super::{colours, print, print_json, print_result};
use crate::client::{Client, Verbatim, clean};
use crate::duration;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long after the end of the drill to wait for the reports. Before a report, the site gets its authority
/// back and sends its recordings to the hub.
const REPORT_TIMEOUT: Duration = Duration::from_secs(480);

/// Arguments of `holdfast drill`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Sites to test, all at the same time
    #[arg(required_unless_present_any = ["all", "stop", "show"], conflicts_with = "all", value_name = "SITE")]
    sites: Vec<String>,
    /// Test all sites at the same time
    #[arg(long)]
    all: bool,
    /// Which failure to test
    #[arg(long, value_enum, default_value_t = Kind::Recorder)]
    kind: Kind,
    /// Only simulate the failure; recording is not affected
    #[arg(long)]
    shadow: bool,
    /// Duration, 5s to 15m
    #[arg(long = "for", value_name = "TIME", default_value = "30s", value_parser = duration::parse)]
    length: Duration,
    /// Accept losing footage: a real (not --shadow) drill of `--kind site` stops all recording at the site
    #[arg(long)]
    accept_loss: bool,
    /// Stop this drill early
    #[arg(long, value_name = "ID", conflicts_with_all = ["sites", "all"])]
    stop: Option<String>,
    /// Show the results of this drill again
    #[arg(long, value_name = "ID", conflicts_with_all = ["sites", "all", "stop"])]
    show: Option<String>,
    /// Save a picture of each site's drill here, as SITE.svg
    #[arg(long, value_name = "FOLDER")]
    svg: Option<PathBuf>,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// The recorder fails but its cameras keep working: a standby must take over
    Recorder,
    /// The site's WAN link fails but its recorder keeps working: the standby must not take over
    Wan,
    /// The recorder and the network both fail: the hub must detect it, but no standby can take over
    Site,
}

/// The results of a drill that this command has started.
#[derive(Serialize)]
struct Finished<'a, T> {
    #[serde(flatten)]
    details: &'a Verbatim<DrillDetails>,
    /// How each site has answered the request.
    asked: T,
}

/// `holdfast drill`. Returns whether it succeeded at every site.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let RequestArgs { dry_run, json, target, .. } = &args.common;
    let (target, by) = (target.open()?, args.common.user());
    if let Some(id) = &args.stop {
        return stop(&target, id, &args.common);
    }
    if let Some(id) = &args.show {
        let details = target.fetch::<DrillDetails>(&format!("/drills/{id}"))?.value;
        let ok = details.summary.ok == Some(true);
        show(&target, args, &details)?;
        if *json {
            print_json(&details)?;
        }
        return Ok(ok);
    }
    let request = DrillRequest {
        sites: args.sites.iter().map(SiteId::new).collect::<Result<_, _>>().context("SITE")?,
        kind: match args.kind {
            Kind::Recorder => DrillKind::Recorder,
            Kind::Wan => DrillKind::Wan,
            Kind::Site => DrillKind::Site,
        },
        shadow: args.shadow,
        length_s: args.length.as_secs(),
        by,
        accept_loss: args.accept_loss,
        dry_run: *dry_run,
    };
    let accepted = target.call::<DrillOutcome>(Method::POST, "/drills", Some(&request))?;
    let begun = print_outcomes(&accepted);
    if *dry_run {
        if *json {
            print_json(&accepted)?;
        }
        return Ok(accepted.ok);
    }
    if begun.is_empty() {
        bail!("the drill could not be started at any site");
    }
    let details = await_reports(&target, &accepted.id, &begun, args.length + REPORT_TIMEOUT)?;
    let ok =
        accepted.ok && details.summary.ok == Some(true) && begun.len() == reported_sites(&details).count();
    show(&target, args, &details)?;
    if *json {
        print_result(ok, &Finished { details: &details, asked: accepted.member("sites") })?;
    }
    Ok(ok)
}

/// Everything but the line of `--json`.
fn show(target: &Client, args: &Args, details: &DrillDetails) -> anyhow::Result<()> {
    if let Some(folder) = &args.svg {
        save_pictures(target, details, folder)?;
    }
    if args.common.json { Ok(()) } else { print(&describe(details, colours())) }
}

fn save_pictures(target: &Client, details: &DrillDetails, folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(folder).with_context(|| format!("make the folder {}", folder.display()))?;
    for Report { site, .. } in reports(details) {
        let (_, mut picture) = target.download(&format!("/drills/{}/{site}.svg", details.summary.id))?;
        let file = folder.join(format!("{site}.svg"));
        let saved = std::fs::File::create(&file).and_then(|mut file| std::io::copy(&mut picture, &mut file));
        saved.with_context(|| format!("write {}", file.display()))?;
        eprintln!("{}", file.display());
    }
    Ok(())
}

fn stop(target: &Client, id: &str, common: &RequestArgs) -> anyhow::Result<bool> {
    let (path, by) = (format!("/drills/{id}/stop?dry_run={}", common.dry_run), common.user());
    let stopped = target.call::<Outcome<StoppedDrill>>(Method::POST, &path, Some(&StopDrill { by }))?;
    if common.json {
        return print_result(true, &stopped).map(|()| true);
    }
    for (site, message) in &stopped.result.sites {
        print(&format!("{site}: {}\n", clean(message)))?;
    }
    Ok(true)
}

/// Prints whether the drill starts at each site. Returns the sites where it does.
fn print_outcomes(accepted: &DrillOutcome) -> BTreeSet<&str> {
    let mut begun = BTreeSet::new();
    for (site, outcome) in &accepted.sites {
        if outcome.ok {
            eprintln!("{}", clean(&outcome.message));
            begun.insert(site.as_str());
        } else {
            eprintln!("{site}: {}", clean(&outcome.message));
        }
    }
    begun
}

/// Waits until the result of every site is known, from its report or from the node that has the report.
fn await_reports(
    target: &Client,
    id: &str,
    sites: &BTreeSet<&str>,
    within: Duration,
) -> anyhow::Result<Verbatim<DrillDetails>> {
    let (began, mut last_message) = (wire::clock::now(), String::new());
    loop {
        let details = target.fetch::<DrillDetails>(&format!("/drills/{id}"))?.value;
        let there: BTreeSet<&str> = reported_sites(&details).collect();
        if sites.is_subset(&there) {
            return Ok(details);
        }
        let (running, measured) = (details.running.len(), details.measured.len());
        let message = format!("{running} running, {measured} being measured, {} done", there.len());
        if message != last_message {
            eprintln!("{message}");
            last_message = message;
        }
        if began.elapsed() > within {
            bail!("drill {id}: reports are missing after {} s; see the log of dc-hub", within.as_secs());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn reports(details: &DrillDetails) -> impl Iterator<Item = &Report> {
    details.reports.iter().map(|site| &site.report)
}

/// Results of sites whose report is at another node.
fn remote_reports(details: &DrillDetails) -> impl Iterator<Item = (&String, &RemoteReport)> {
    details.summary.elsewhere.iter().filter(|(_, at)| at.ok.is_some())
}

/// Sites whose result is known.
fn reported_sites(details: &DrillDetails) -> impl Iterator<Item = &str> {
    let here = reports(details).map(|report| report.site.as_str());
    here.chain(remote_reports(details).map(|(site, _)| site.as_str()))
}

fn describe(details: &DrillDetails, colours: bool) -> String {
    let id = &details.summary.id;
    let headings = [
        "SITE",
        "RESULT",
        ">DETECT",
        ">DECIDE",
        ">FIRST FRAME",
        ">LONGEST GAP",
        ">FAILBACK",
        ">FRAMES MISSING",
        ">DIFFERENT",
    ];
    let mut table = Table::with_heading(&headings);
    let mut problems = String::new();
    for report in reports(details) {
        let times = [report.detect_ms, report.decide_ms, report.record_ms, report.gap_ms, report.failback_ms];
        let frames = format!("{} of {}", report.frames_lost, report.frames_compared);
        // Only a shadow drill knows how many frames fell into its gap.
        let missing: Option<u64> = report.cameras.iter().map(|camera| camera.frames_missing).sum();
        let missing = missing.map_or_else(|| "-".to_owned(), |frames| frames.to_string());
        let figures = times.map(seconds).into_iter().chain([missing, frames]).map(number);
        table.row([cell(report.site.as_str()), result(report.ok)].into_iter().chain(figures));
        for line in report.problems.iter().chain(&report.notes) {
            // Writing to a string can't fail.
            let _ = writeln!(problems, "{}: {}", report.site, clean(line));
        }
        for (camera, modules) in &report.modules {
            for module in modules {
                let line = format!("module {} of {camera}: {}", module.name, module.description());
                let _ = writeln!(problems, "{}: {}", report.site, clean(&line));
            }
        }
    }
    for (site, at) in remote_reports(details) {
        let none = || cell("-");
        let columns =
            [cell(site), result(at.ok == Some(true)), none(), none(), none(), none(), none(), none(), none()];
        table.row(columns);
        let _ = writeln!(problems, "{}", clean(&format!("{site}: {}", remote_report(at, id))));
    }
    format!(
        "{}{problems}drill {}: reports and timelines are kept at the hub\n",
        table.render(colours),
        clean(id)
    )
}

fn result(good: bool) -> super::table::Cell {
    let (word, tone) = if good { ("passed", Tone::Good) } else { ("FAILED", Tone::Bad) };
    cell(word).tone(tone)
}

fn remote_report(at: &RemoteReport, id: &str) -> String {
    let node = at.node.as_deref().unwrap_or("a removed node");
    let interrupted = if at.interrupted { "the hub's leader changed during the drill; " } else { "" };
    match at.unreported {
        true => format!("{interrupted}no report from {node}, which stores its footage"),
        false => format!("{interrupted}its report is at {node}: run `holdfast drill --show {id}` there"),
    }
}

fn seconds(ms: Option<u64>) -> String {
    match ms {
        None => "-".to_owned(),
        Some(ms @ ..1000) => format!("{ms} ms"),
        Some(ms) => format!("{:.2} s", ms as f64 / 1000.0),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_report_stored_on_another_node_names_that_node() {
        let answer: DrillDetails = from_value(json!({
            "id": "d-1", "reports": [], "running": [], "measured": [], "kind": "of-a-later-release",
            "sites": {}, "cameras": 0, "frames_compared": 0, "frames_lost": 0,
            "elsewhere": {
                "shop-1": { "node": "hub-2", "ok": true, "interrupted": false, "untold": false },
                "shop-2": { "node": "hub-3", "ok": false, "interrupted": true, "untold": true },
                "shop-3": { "node": "hub-3", "ok": null, "interrupted": false, "untold": false },
            },
        }))
        .unwrap();
        assert_eq!(
            reported_sites(&answer).collect::<Vec<_>>(),
            ["shop-1", "shop-2"],
            "of the third nothing is known yet"
        );
        let shown = describe(&answer, false);
        assert!(
            shown.contains("shop-1: its report is at hub-2: run `holdfast drill --show d-1` there"),
            "{shown}"
        );
        assert!(
            shown.contains("shop-2: the hub's leader changed during the drill; no report from hub-3"),
            "{shown}"
        );
        assert!(!shown.contains("shop-3"), "{shown}");
    }
}
