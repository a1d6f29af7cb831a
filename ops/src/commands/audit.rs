//! `holdfast audit`.

use api::audit::{AuditOutcome, AuditRecord, AuditRecords, RecordId};
use url::form_urlencoded::Serializer;

use super::common::CommonArgs;
use super::range::RangeArgs;
use super::table::{Table, Tone, cell};
use super::time::{Clock, FORMS};
use crate::client::clean;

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
    let range = args.range.read(&clock)?;
    let target = args.common.open()?;
    let (from, to) =
        args.site.as_ref().map_or((range.from, range.to), |site| range.at_site(site, &target, &clock));
    let mut query = Serializer::new(String::new());
    query.append_pair("from", &from.0.to_string()).append_pair("to", &to.0.to_string());
    let filters = [
        ("who", args.who.as_deref()),
        ("site", args.site.as_deref()),
        ("action", args.action.as_deref()),
        ("outcome", args.refused.then_some("refused")),
        ("without_stills", args.without_stills.then_some("true")),
    ];
    query.extend_pairs(filters.into_iter().filter_map(|(name, value)| Some((name, value?))));
    let found = target.fetch_pages::<AuditRecords>(&format!("/audit?{}", query.finish()))?;

    let mut table = Table::with_heading(&["TIME", "WHO", "FROM", "ACTION", "TARGET", "DETAIL"]);
    found.records.iter().for_each(|record| add_to(record, &mut table, &clock));
    let mut text = if found.records.is_empty() {
        "No audit records in this time range.\n".to_owned()
    } else {
        table.render(super::colours())
    };
    for RecordId { log, number } in &found.broken {
        text += &format!("! record {number} of {log} was changed, or the one before it was removed\n");
    }
    args.common.show(found.broken.is_empty(), &found, &text)
}

fn add_to(record: &AuditRecord, table: &mut Table, clock: &Clock) {
    let place = match (&record.site, &record.camera) {
        (Some(site), Some(camera)) => format!("{site}/{camera}"),
        (site, _) => site.clone().unwrap_or_default(),
    };
    let footage = match (record.footage_from_us, record.footage_to_us) {
        (Some(from), Some(to)) if from < to => clock.show_range(from, to),
        _ => String::new(),
    };
    let action = match &record.outcome {
        AuditOutcome::Done => record.action.clone(),
        AuditOutcome::Refused => format!("{} REFUSED", record.action),
        AuditOutcome::Failed => format!("{} FAILED", record.action),
        AuditOutcome::Other(outcome) => format!("{} {}", record.action, outcome.to_uppercase()),
    };
    let detail = [footage, record.detail.clone()].into_iter().filter(|part| !part.is_empty());
    table.row([
        cell(clock.full(record.at_us)),
        cell(clean(&record.who)),
        cell(record.from.clone().unwrap_or_default()),
        cell(action).tone(Tone::of(record.outcome == AuditOutcome::Done)),
        cell(place),
        cell(clean(&detail.collect::<Vec<_>>().join("; "))),
    ]);
}
