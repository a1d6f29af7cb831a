//! `holdfast audit`.

use anyhow::{Context, ensure};
use api::audit::{AuditOutcome, AuditRecord, AuditRecords, MissingRecords, RecordId};
use url::form_urlencoded::Serializer;

use super::common::CommonArgs;
use super::range::{Range, RangeArgs};
use super::table::{Table, Tone, cell};
use super::time::{Clock, FORMS};
use crate::client::clean;

/// Further machines whose records may be missing are only counted.
const MISSING_SHOWN: usize = 10;

/// Arguments of `holdfast audit`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct Args {
    #[command(flatten)]
    range: RangeArgs,
    /// Show only actions by this user; for an API token, write "token NAME"
    #[arg(long)]
    who: Option<String>,
    /// Show only actions on this site
    #[arg(long)]
    site: Option<String>,
    /// Show only actions on this camera
    #[arg(long, value_name = "SITE/CAMERA", conflicts_with = "site")]
    camera: Option<String>,
    /// Show who has ever got the footage of this time; a whole minute such as 14:05 stands for its 60 seconds
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with_all = ["from", "to"])]
    footage: Option<String>,
    /// Show only `export`, `play`, `watchLive` or `signIn`, however it was done; or any other operation of the API
    #[arg(long)]
    action: Option<String>,
    /// Show only refused requests
    #[arg(long)]
    refused: bool,
    /// Leave out the still pictures that were shown
    #[arg(long)]
    without_stills: bool,
    #[command(flatten)]
    common: CommonArgs,
}

/// `holdfast audit`. Fails if the log was tampered with.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let clock = Clock::system();
    let camera = args
        .camera
        .as_ref()
        .map(|name| name.split_once('/').context("--camera takes SITE/CAMERA"))
        .transpose()?;
    let site = camera.map(|(site, _)| site).or(args.site.as_deref());
    let range = match &args.footage {
        Some(text) => Range::moment("--footage", text, &clock)?,
        None => args.range.read(&clock)?,
    };
    let target = args.common.open()?;
    let (from, to) = range.of_summary(site, &target, &clock)?;
    let mut query = Serializer::new(String::new());
    let keys = if args.footage.is_some() { ["footage_from", "footage_to"] } else { ["from", "to"] };
    query.append_pair(keys[0], &from.0.to_string()).append_pair(keys[1], &to.0.to_string());
    let filters = [
        ("who", args.who.as_deref()),
        ("site", site),
        ("camera", camera.map(|(_, camera)| camera)),
        ("action", args.action.as_deref()),
        ("outcome", args.refused.then_some("refused")),
        ("without_stills", args.without_stills.then_some("true")),
    ];
    query.extend_pairs(filters.into_iter().filter_map(|(name, value)| Some((name, value?))));
    let found = target.fetch_pages::<AuditRecords>(&format!("/audit?{}", query.finish()))?;

    ensure!(
        found.by_footage || (camera.is_none() && args.footage.is_none()),
        "{} can't search by camera or footage: update it first",
        target.base()
    );
    if let Some((site, camera)) = camera.filter(|_| found.records.is_empty()) {
        // A slip in the name must not look as if nobody had seen it.
        target.fetch::<serde_json::Value>(&format!("/sites/{site}/event-marks?camera={camera}"))?;
    }
    let mut table = Table::with_heading(&["TIME", "WHO", "FROM", "ACTION", "TARGET", "DETAIL"]);
    found.records.iter().for_each(|record| add_to(record, &mut table, &clock));
    let mut text = if found.records.is_empty() {
        match args.footage {
            Some(_) => {
                format!("The audit log names nobody who has got footage of {}.\n", clock.show_range(from, to))
            }
            None => "No audit records in this time range.\n".to_owned(),
        }
    } else {
        table.render(super::colours())
    };
    for MissingRecords { machine, why, .. } in found.missing.iter().take(MISSING_SHOWN) {
        text += &format!("! records of {} may be missing here: {}\n", clean(machine), clean(why));
    }
    if found.missing.len() > MISSING_SHOWN {
        text +=
            &format!("! so may those of {} more, which --json lists\n", found.missing.len() - MISSING_SHOWN);
    }
    for RecordId { log, number } in &found.broken {
        text += &format!("! record {number} of {log} was changed, or the one before it was removed\n");
    }
    // A site is asked for its own log, unless the question is who has seen something.
    let is_about_viewers = camera.is_some() || args.footage.is_some();
    let is_complete = found.missing.iter().all(|missing| missing.machine == "the hub" && !is_about_viewers);
    args.common.show(is_complete && found.broken.is_empty(), &found, &text)
}

fn add_to(record: &AuditRecord, table: &mut Table, clock: &Clock) {
    let place = match (&record.site, &record.camera) {
        (Some(site), Some(camera)) => format!("{site}/{camera}"),
        (site, _) => site.clone().unwrap_or_default(),
    };
    let footage = match (record.footage_from_us, record.footage_to_us) {
        (Some(from), Some(to)) if record.open => {
            format!("{}, and on for up to 10 min", clock.show_range(from, to))
        }
        (Some(from), Some(to)) if from < to => clock.show_range(from, to),
        _ => String::new(),
    };
    let action = match &record.outcome {
        AuditOutcome::Done => record.action.clone(),
        AuditOutcome::Refused => format!("{} REFUSED", record.action),
        AuditOutcome::Failed => format!("{} FAILED", record.action),
        AuditOutcome::Other(outcome) => format!("{} {}", record.action, outcome.to_uppercase()),
    };
    let reported = record
        .reported_by
        .as_ref()
        .zip(record.happened_us)
        .map(|(site, at)| format!("on the machine of {site} at {}", clock.short(at)));
    let detail = [footage, record.detail.clone(), reported.unwrap_or_default()]
        .into_iter()
        .filter(|part| !part.is_empty());
    table.row([
        cell(clock.full(record.at_us)),
        cell(clean(&record.who)),
        cell(record.from.clone().unwrap_or_default()),
        cell(clean(&action)).tone(Tone::of(record.outcome == AuditOutcome::Done)),
        cell(clean(&place)),
        cell(clean(&detail.collect::<Vec<_>>().join("; "))),
    ]);
}
