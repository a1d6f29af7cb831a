//! `holdfast events`.

use api::footage::{Body, Events};

use super::camera::CameraArgs;
use super::range::RangeArgs;
use super::table::{Table, cell};
use super::target::TargetArgs;
use super::time::{Clock, FORMS};
use super::{finish, print};
use crate::client::{Verbatim, clean};

/// The most characters shown of an event's data.
const SHOWN_MAX: usize = 160;

/// Arguments of `holdfast events`.
#[derive(clap::Args, Clone, Debug)]
#[command(after_help = FORMS)]
pub struct Args {
    #[command(flatten)]
    camera: CameraArgs,
    #[command(flatten)]
    range: RangeArgs,
    /// Only events whose kind starts with this: `onvif`, `camera.`, `replication.forecast`
    #[arg(long, default_value = "", value_parser = kind)]
    kind: String,
    /// Print JSON instead of text, with the full data of each event
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

fn kind(text: &str) -> Result<String, String> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    match text.bytes().all(fits) {
        true => Ok(text.to_owned()),
        false => Err("a kind consists of letters, digits, `.`, `_` and `-`".to_owned()),
    }
}

/// `holdfast events`.
pub fn run(args: &Args) -> anyhow::Result<bool> {
    finish(args.json, show(args))
}

fn show(args: &Args) -> anyhow::Result<bool> {
    let clock = Clock::system();
    let range = args.range.read(&clock)?;
    let target = args.target.open()?;
    let camera = args.camera.choose(&target)?;
    let (from, to) = range.at_site(&camera.site, &target, &clock);
    let path = format!("events?from={}&to={}&kind={}", from.0, to.0, args.kind);
    let events = target.get_typed::<Verbatim<Events>>("list of events", &camera.path(&path))?.value;
    if args.json {
        camera.print_result(true, &events)?;
        return Ok(true);
    }
    let range = clock.heading(from, to);
    let table = table(&events, &clock).render(super::colours());
    print(&format!("{camera}   {range}\n\n{table}{}", rest(&events, &clock)))?;
    Ok(true)
}

fn table(events: &Events, clock: &Clock) -> Table {
    let mut table = Table::new("  ");
    for event in &events.events {
        table.row([cell(clock.full(event.at_us)), cell(clean(&event.kind)), cell(describe(&event.body))]);
    }
    table
}

/// A hint if there are no events, or more.
fn rest(events: &Events, clock: &Clock) -> String {
    if let Some(place) = &events.elsewhere {
        return format!("\nNOT complete: there may be more {}\n", clean(place));
    }
    match events.events.last() {
        None => "no events\n".to_owned(),
        Some(last) if events.more => {
            format!("\nmore events follow: --from '{}'\n", clock.full(last.at_us))
        }
        Some(_) => String::new(),
    }
}

fn describe(body: &Body) -> String {
    let text = match (&body.json, &body.text) {
        (Some(json), _) => json.to_string(),
        (None, Some(text)) => text.split_whitespace().collect::<Vec<_>>().join(" "),
        (None, None) => "(not text)".to_owned(),
    };
    let mut shown: String = clean(&text).chars().take(SHOWN_MAX).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    shown
}

#[cfg(test)]
mod tests {
    use api::footage::Event;
    use serde_json::{Value, json};

    use super::*;

    fn event(value: Value) -> Event {
        let mut whole = json!({
            "at": "", "at_us": 1_750_000_000_000_000_i64, "kind": "onvif.metadata", "content_type": "",
            "origin": wire::OriginId([1; 16]), "seq": 0,
        });
        let more = value.as_object().unwrap().clone();
        whole.as_object_mut().unwrap().extend(more);
        serde_json::from_value(whole).unwrap()
    }

    #[test]
    fn an_event_is_shown_on_one_truncated_line() {
        assert_eq!(describe(&event(json!({ "json": { "lost": [] } })).body), "{\"lost\":[]}");
        assert_eq!(describe(&event(json!({ "text": "<a>\n  <b/>\n</a>" })).body), "<a> <b/> </a>");
        assert_eq!(describe(&event(json!({ "base64": "//4=" })).body), "(not text)");
        let long = describe(&event(json!({ "text": "x".repeat(1000) })).body);
        assert_eq!((long.chars().count(), long.ends_with('…')), (SHOWN_MAX + 1, true));
    }

    #[test]
    fn an_unknown_kind_is_refused() {
        assert_eq!(kind("replication.forecast"), Ok("replication.forecast".to_owned()));
        assert!(kind("a&b").is_err() && kind("a b").is_err());
    }

    #[test]
    fn truncation_is_reported() {
        let clock = Clock::system();
        let events = |more| Events { events: vec![event(json!({ "text": "x" }))], more, ..Events::default() };
        assert!(rest(&events(true), &clock).contains("--from '2025-06-1"));
        assert_eq!(rest(&events(false), &clock), "");
        assert_eq!(rest(&Events::default(), &clock), "no events\n");
    }
}
