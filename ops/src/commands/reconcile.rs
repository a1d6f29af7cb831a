//! `holdfast reconcile`: shows what a site still has to send to its hub, and follows the progress.

use std::time::Duration;

use api::status::{Backlog, FootagePeriod, LossReason, RestoreProgress, UnsentFootage, UnstoredFootage};
use wire::time::rfc3339;
use wire::{SiteId, UnixMicros};

use super::common::CommonArgs;
use super::human;
use super::table::{Table, cell, number};
use super::{colours, print, progress};
use crate::client::{Client, Verbatim, clean};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `holdfast reconcile`.
#[derive(clap::Args, Clone, Debug)]
pub struct Args {
    /// Site ID
    #[arg(value_name = "SITE", value_parser = |text: &str| SiteId::new(text))]
    site: SiteId,
    /// Only show what would be sent, how long that takes and what would be lost. If the hub is unreachable,
    /// point --at to the site
    #[arg(long)]
    dry_run: bool,
    /// Stop waiting after this many seconds
    #[arg(long, value_name = "SECONDS")]
    timeout: Option<u64>,
    #[command(flatten)]
    common: CommonArgs,
}

/// `holdfast reconcile`. Returns whether everything recorded before the call was sent; with `--dry-run`,
/// whether nothing will be deleted before it is sent.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    let target = args.common.open()?;
    let plan = fetch_plan(&target, &args.site, None)?;
    if !args.common.json {
        print(&(describe(&plan, colours()) + &unstored(&plan) + &back(&plan)))?;
    }
    if args.dry_run {
        return args.common.show(plan.lost.is_empty(), &plan, "");
    }
    let before = wire::clock::wall();
    let equal = follow(&target, args, before)?;
    let mut last = fetch_plan(&target, &args.site, None)?;
    // While cameras record, their newest footage always waits for the store.
    if equal && last.to_store.is_some() {
        last = fetch_plan(&target, &args.site, Some(before))?;
    }
    args.common.show(equal, &last, "")
}

fn fetch_plan(
    target: &Client,
    site: &SiteId,
    before: Option<UnixMicros>,
) -> anyhow::Result<Verbatim<Backlog>> {
    let before = before.map(|before| format!("?before_us={}", before.0)).unwrap_or_default();
    Ok(target.fetch(&format!("/sites/{site}/reconcile{before}"))?.value)
}

/// Waits until everything recorded before `before` is acknowledged. Returns false on timeout.
fn follow(target: &Client, args: &Args, before: UnixMicros) -> anyhow::Result<bool> {
    let began = wire::clock::now();
    let bar = progress();
    let mut most = 0;
    loop {
        let plan = fetch_plan(target, &args.site, Some(before))?;
        let left = plan.to_hub.bytes + plan.to_site.as_ref().map_or(0, |back| back.bytes);
        // The segment that was open at the start is added later.
        most = most.max(left);
        bar.set_length(most);
        bar.set_position(most - left);
        bar.set_message(match (plan.connected, plan.to_hub.segments, plan.to_store) {
            (false, ..) => "waiting for the connection",
            (true, 0, Some(_)) => "waiting for the hub's object store",
            (true, ..) => "sending",
        });
        if is_equal(&plan) {
            bar.finish_and_clear();
            eprint!("{}: in sync after {:.1} s\n{}", args.site, began.elapsed().as_secs_f64(), back(&plan));
            return Ok(true);
        }
        if args.timeout.is_some_and(|seconds| began.elapsed() >= Duration::from_secs(seconds)) {
            bar.abandon();
            return Ok(false);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn describe(plan: &Backlog, colours: bool) -> String {
    let site = clean(&plan.site);
    let UnsentFootage { segments, bytes, .. } = plan.to_hub;
    if segments == 0 && !plan.waits_for.is_empty() {
        return format!("{site}: waiting for {}\n", clean(&plan.waits_for));
    }
    if segments == 0 {
        let link = if plan.connected { "in sync" } else { "nothing to send, but not connected" };
        return format!("{site}: {link}\n");
    }
    let mut text = format!(
        "{site}: {segments} segments ({}) to send to the hub, {}\n",
        human::bytes(bytes),
        duration(plan)
    );
    let mut table = Table::with_heading(&["STREAM", "FROM", "TO", ">SEGMENTS", ">BYTES"]);
    for FootagePeriod { stream, from, to, segments, bytes } in &plan.to_hub.pieces {
        table.row([
            cell(stream.as_str()),
            cell(rfc3339(*from)),
            cell(rfc3339(*to)),
            number(segments),
            number(bytes),
        ]);
    }
    text += &table.render(colours);
    for lost in &plan.lost {
        let why = if lost.why == LossReason::Age { "too old" } else { "disk full, or at its size limit" };
        text += &format!(
            "will be deleted before it is sent: {} from {} to {} ({}), beginning {}: {why}\n",
            lost.period.stream,
            rfc3339(lost.period.from),
            rfc3339(lost.period.to),
            human::bytes(lost.period.bytes),
            rfc3339(lost.at),
        );
    }
    text
}

fn unstored(plan: &Backlog) -> String {
    let Some(UnstoredFootage { segments, bytes }) = plan.to_store else { return String::new() };
    format!("{segments} segments ({}) are on a hub node, and not in the store yet\n", human::bytes(bytes))
}

/// What the hub sends back to the site, if anything.
fn back(plan: &Backlog) -> String {
    let Some(RestoreProgress { segments: segments @ 1.., bytes, waits_for, .. }) = &plan.to_site else {
        return String::new();
    };
    let waits =
        if waits_for.is_empty() { String::new() } else { format!("; waiting for {}", clean(waits_for)) };
    format!("{segments} segments (about {}) to send back to the site{waits}\n", human::bytes(*bytes))
}

/// Whether nothing is left to send in either direction, except what waits for something else.
fn is_equal(plan: &Backlog) -> bool {
    plan.equal && plan.to_site.as_ref().is_none_or(|back| back.segments == 0 || !back.waits_for.is_empty())
}

fn duration(plan: &Backlog) -> String {
    match (plan.duration_s, plan.rate_bps) {
        (_, Some(_)) if !plan.connected => "but the site is not connected".to_owned(),
        (Some(seconds), Some(rate)) => format!("in {seconds:.0} s at {:.1} Mbit/s", rate as f64 / 1e6),
        (_, Some(_)) if !plan.waits_for.is_empty() => format!("waiting for {}", clean(&plan.waits_for)),
        (_, Some(_)) => "which will never finish: live video uses all the bandwidth".to_owned(),
        _ => "bandwidth unknown".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_plan_reads_as_sentences_and_a_table() {
        let piece = json!({"stream": "till-1/main", "from": 1_750_000_000_000_000_i64,
            "to": 1_750_000_600_000_000_i64, "segments": 60, "bytes": 300_000_000});
        let mut lost = piece.clone();
        (lost["at"], lost["why"]) = (json!(1_750_001_000_000_000_i64), json!("room"));
        let plan = json!({"site": "shop-1", "connected": true, "equal": false,
            "to_hub": {"segments": 60, "bytes": 300_000_000, "pieces": [piece], "pieces_more": 0},
            "rate_bps": 8_000_000, "duration_s": 300.0, "lost": [lost], "lost_bytes": 300_000_000, "lag_s": 600.0});
        let text = describe(&serde_json::from_value(plan).unwrap(), false);
        assert!(text.starts_with("shop-1: 60 segments (300.0 MB) to send to the hub, "), "{text}");
        assert!(text.contains("in 300 s at 8.0 Mbit/s") && text.contains("till-1/main"), "{text}");
        assert!(
            text.contains("will be deleted before it is sent: till-1/main from 2025-06-15T15:06:40.000000Z"),
            "{text}"
        );
        let equal = Backlog { site: "shop-1".into(), connected: true, ..Backlog::default() };
        assert_eq!(describe(&equal, false), "shop-1: in sync\n");
        let waiting = Backlog { waits_for: "footage on hub-2".into(), ..equal };
        assert_eq!(describe(&waiting, false), "shop-1: waiting for footage on hub-2\n");
    }

    #[test]
    fn restores_are_shown_and_awaited() {
        let plan = |segments: u64, waits: &str| {
            let back = RestoreProgress {
                segments,
                bytes: segments * 1_000_000,
                waits_for: waits.into(),
                ..Default::default()
            };
            Backlog { equal: true, to_site: Some(back), ..Backlog::default() }
        };
        assert_eq!(back(&plan(0, "")), "");
        assert_eq!(back(&plan(3, "")), "3 segments (about 3.0 MB) to send back to the site\n");
        assert!(back(&plan(3, "room on the disk")).ends_with("; waiting for room on the disk\n"));
        assert!(is_equal(&plan(0, "")) && is_equal(&plan(3, "room on the disk")) && !is_equal(&plan(3, "")));
        assert!(
            is_equal(&Backlog { equal: true, to_site: None, ..Backlog::default() }),
            "a site may have said nothing"
        );
    }

    #[test]
    fn no_duration_is_estimated_for_an_unknown_or_zero_rate() {
        assert!(duration(&Backlog::default()).contains("unknown"));
        let at =
            |connected, rate| duration(&Backlog { connected, rate_bps: Some(rate), ..Backlog::default() });
        assert!(at(true, 0).contains("never finish"));
        assert_eq!([at(false, 0), at(false, 8_000_000)], ["but the site is not connected"; 2]);
    }
}
