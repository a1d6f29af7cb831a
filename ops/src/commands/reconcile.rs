//! `holdfast reconcile`: shows what a site still has to send to its hub, and follows the progress.

use std::time::Duration;

use serde_json::Value;
use wire::{SiteId, UnixMicros};

use super::human;
use super::table::{Table, cell, number};
use super::target::TargetArgs;
use super::time::rfc3339;
use super::{colours, finish, print, print_json, progress};
use crate::client::{Client, clean};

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
    /// Print the result as JSON, on the last line of output
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// `holdfast reconcile`. Returns whether everything recorded before the call was sent; with `--dry-run`,
/// whether nothing will be deleted before it is sent.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    finish(args.json, reconcile(args))
}

fn reconcile(args: &Args) -> anyhow::Result<bool> {
    let target = args.target.open()?;
    let plan = fetch_plan(&target, &args.site, None)?;
    if !args.json {
        print(&(describe(&plan, colours()) + &back(&plan)))?;
    }
    if args.dry_run {
        let whole = plan["lost"].as_array().is_none_or(Vec::is_empty);
        return finish_json(args, plan, whole);
    }
    let equal = follow(&target, args)?;
    finish_json(args, fetch_plan(&target, &args.site, None)?, equal)
}

fn fetch_plan(target: &Client, site: &SiteId, before: Option<UnixMicros>) -> anyhow::Result<Value> {
    let before = before.map(|before| format!("?before_us={}", before.0)).unwrap_or_default();
    target.get(&format!("/sites/{site}/reconcile{before}"))
}

fn finish_json(args: &Args, mut plan: Value, ok: bool) -> anyhow::Result<bool> {
    if args.json {
        plan["ok"] = ok.into();
        print_json(&plan)?;
    }
    Ok(ok)
}

/// Waits until everything recorded before the call is sent. Returns false on timeout.
fn follow(target: &Client, args: &Args) -> anyhow::Result<bool> {
    let (began, before) = (wire::clock::now(), wire::clock::wall());
    let bar = progress();
    let mut most = 0;
    loop {
        let plan = fetch_plan(target, &args.site, Some(before))?;
        let left = amount(&plan["to_hub"]["bytes"]) + amount(&plan["to_site"]["bytes"]);
        // The segment that was open at the start is added later.
        most = most.max(left);
        bar.set_length(most);
        bar.set_position(most - left);
        bar.set_message(if plan["connected"] == true { "sending" } else { "waiting for the connection" });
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

fn describe(plan: &Value, colours: bool) -> String {
    let site = clean(plan["site"].as_str().unwrap_or("?"));
    let (segments, bytes) = (amount(&plan["to_hub"]["segments"]), amount(&plan["to_hub"]["bytes"]));
    if segments == 0 {
        let link = if plan["connected"] == true { "in sync" } else { "nothing to send, but not connected" };
        return format!("{site}: {link}\n");
    }
    let mut text = format!(
        "{site}: {segments} segments ({}) to send to the hub, {}\n",
        human::bytes(bytes),
        duration(plan)
    );
    let mut table = Table::with_heading(&["STREAM", "FROM", "TO", ">SEGMENTS", ">BYTES"]);
    let mut rows = |pieces: &Value| {
        for piece in pieces.as_array().into_iter().flatten() {
            table.row([
                cell(clean(piece["stream"].as_str().unwrap_or("?"))),
                cell(time(&piece["from"])),
                cell(time(&piece["to"])),
                number(amount(&piece["segments"])),
                number(amount(&piece["bytes"])),
            ]);
        }
    };
    rows(&plan["to_hub"]["pieces"]);
    text += &table.render(colours);
    for lost in plan["lost"].as_array().into_iter().flatten() {
        let why = if lost["why"] == "age" { "too old" } else { "disk full" };
        text += &format!(
            "will be deleted before it is sent: {} from {} to {} ({}), beginning {}: {why}\n",
            clean(lost["stream"].as_str().unwrap_or("?")),
            time(&lost["from"]),
            time(&lost["to"]),
            human::bytes(amount(&lost["bytes"])),
            time(&lost["at"]),
        );
    }
    text
}

/// What the hub sends back to the site, if anything.
fn back(plan: &Value) -> String {
    let (segments, bytes) = (amount(&plan["to_site"]["segments"]), amount(&plan["to_site"]["bytes"]));
    if segments == 0 {
        return String::new();
    }
    let waits = clean(plan["to_site"]["waits_for"].as_str().unwrap_or_default());
    let waits = if waits.is_empty() { String::new() } else { format!("; waiting for {waits}") };
    format!("{segments} segments (about {}) to send back to the site{waits}\n", human::bytes(bytes))
}

/// Whether nothing is left to send in either direction, except what waits for something else.
fn is_equal(plan: &Value) -> bool {
    let back = &plan["to_site"];
    let waits = back["waits_for"].as_str().is_some_and(|what| !what.is_empty());
    plan["equal"] == true && (amount(&back["segments"]) == 0 || waits)
}

fn duration(plan: &Value) -> String {
    match (plan["duration_s"].as_f64(), plan["rate_bps"].as_u64()) {
        (Some(seconds), Some(rate)) => format!("in {seconds:.0} s at {:.1} Mbit/s", rate as f64 / 1e6),
        (_, Some(_)) => "which will never finish: live video uses all the bandwidth".to_owned(),
        _ => "bandwidth unknown".to_owned(),
    }
}

fn amount(value: &Value) -> u64 {
    value.as_u64().unwrap_or(0)
}

fn time(value: &Value) -> String {
    value.as_i64().map_or_else(|| "?".to_owned(), |us| rfc3339(UnixMicros(us)))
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
        let plan = json!({"site": "shop-1", "connected": false, "equal": false,
            "to_hub": {"segments": 60, "bytes": 300_000_000, "pieces": [piece]},
            "rate_bps": 8_000_000, "duration_s": 300.0, "lost": [lost]});
        let text = describe(&plan, false);
        assert!(text.starts_with("shop-1: 60 segments (300.0 MB) to send to the hub, "), "{text}");
        assert!(text.contains("in 300 s at 8.0 Mbit/s") && text.contains("till-1/main"), "{text}");
        assert!(
            text.contains("will be deleted before it is sent: till-1/main from 2025-06-15T15:06:40.000000Z"),
            "{text}"
        );
        let equal = json!({"site": "shop-1", "connected": true, "to_hub": {"segments": 0}});
        assert_eq!(describe(&equal, false), "shop-1: in sync\n");
    }

    #[test]
    fn restores_are_shown_and_awaited() {
        let plan = |segments: u64, waits: &str| json!({"equal": true, "to_site": {"segments": segments, "bytes": segments * 1_000_000, "waits_for": waits}});
        assert_eq!(back(&plan(0, "")), "");
        assert_eq!(back(&plan(3, "")), "3 segments (about 3.0 MB) to send back to the site\n");
        assert!(back(&plan(3, "room on the disk")).ends_with("; waiting for room on the disk\n"));
        assert!(is_equal(&plan(0, "")) && is_equal(&plan(3, "room on the disk")) && !is_equal(&plan(3, "")));
        assert!(
            is_equal(&json!({"equal": true, "to_site": null})),
            "a site of an earlier version says nothing"
        );
    }

    #[test]
    fn no_duration_is_estimated_for_an_unknown_or_zero_rate() {
        assert!(duration(&json!({"rate_bps": null})).contains("unknown"));
        assert!(duration(&json!({"rate_bps": 0, "duration_s": null})).contains("never finish"));
    }
}
