//! The entries of one stream as they are stored: notes of the recorder, and the camera's own messages. Daemons of all releases
//! list them.

use api::footage::{Body, Events};
use wire::UnixMicros;

use crate::client::{Client, Verbatim, clean};
use crate::commands::camera::SelectedStream;
use crate::commands::table::{Table, cell};
use crate::commands::time::Clock;

/// The most characters shown of an event's data.
const SHOWN_MAX: usize = 160;
/// How the kinds of entries begin.
const FAMILIES: [&str; 6] =
    ["camera.", "clock.", "onvif.", "recorder.", "replication.", api::events::ENTRY_KIND];
/// The camera's XML.
pub(super) const METADATA: &str = "onvif.metadata";

/// Whether kinds of entries begin with this.
pub(super) fn is_kind(text: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    let is_of =
        |family: &&str| family.starts_with(text) || (family.ends_with('.') && text.starts_with(family));
    !text.is_empty() && text.bytes().all(fits) && FAMILIES.iter().any(is_of)
}

pub(super) fn fetch(
    daemon: &Client,
    stream: &SelectedStream,
    (from, to): (UnixMicros, UnixMicros),
    kind: &str,
) -> anyhow::Result<Verbatim<Events>> {
    let kind: String = url::form_urlencoded::byte_serialize(kind.as_bytes()).collect();
    let path = stream.path(&format!("events?from={}&to={}&kind={kind}", from.0, to.0));
    Ok(daemon.get_typed("list of events", &path)?.value)
}

pub(super) fn table(events: &Events, clock: &Clock) -> Table {
    let mut table = Table::new("  ");
    for event in &events.events {
        table.row([cell(clock.full(event.at_us)), cell(clean(&event.kind)), cell(describe(&event.body))]);
    }
    table
}

/// A hint if there are no events, or more.
pub(super) fn rest(events: &Events, clock: &Clock) -> String {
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
    fn what_begins_like_an_entry_is_no_kind_of_typed_event() {
        assert!(["onvif", "camera.", "cam", "replication.forecast", "typed"].into_iter().all(is_kind));
        assert!(!["motion", "sale", "camera_moved", "tamper", ""].into_iter().any(is_kind));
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
