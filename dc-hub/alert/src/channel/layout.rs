//! A message as plain text and as HTML.

use api::alerts::{AlertEvent, AlertItem, AlertMessage};
use api::events::TypedEvent;
use serde::Serialize;
use wire::UnixMicros;
use wire::text::escape_html;

const LINE_CHARACTERS_MAX: usize = 500;
/// Discord takes 2,000, the least of the common services.
const CHAT_CHARACTERS_MAX: usize = 1_900;

/// Only the three characters that Slack and Telegram decode again.
pub(super) fn escape_markup(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Without anything that begins a line or turns the direction of writing.
pub(super) fn one_line(text: &str) -> String {
    let is_unsafe =
        |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let mut characters = text.chars().map(|c| if is_unsafe(c) { ' ' } else { c });
    let mut line: String = characters.by_ref().take(LINE_CHARACTERS_MAX).collect();
    line.extend(characters.next().map(|_| '…'));
    line
}

/// As in JSON.
pub(super) fn word(value: impl Serialize) -> String {
    serde_json::to_value(value).ok().and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
}

pub(super) fn text(message: &AlertMessage) -> String {
    let items = entries(message).map(|lines| lines.join("\n"));
    let paragraphs: Vec<_> =
        [one_line(&message.subject)].into_iter().chain(items).chain(more(message.more)).collect();
    paragraphs.join("\n\n") + "\n"
}

pub(super) fn html(message: &AlertMessage) -> String {
    let items = entries(message).map(|lines| {
        let lines: Vec<_> = lines.iter().map(|line| escape_html(line)).collect();
        lines.join("<br>\n")
    });
    let body: String = items.chain(more(message.more)).map(|text| format!("<p>{text}</p>\n")).collect();
    let subject = escape_html(&one_line(&message.subject));
    format!(
        "<!doctype html>\n<html lang=\"en\"><body style=\"font-family: sans-serif\">\n<h3>{subject}</h3>\n{body}</body></html>\n"
    )
}

/// The subject, and a line for each item that fits.
pub(super) fn chat_text(message: &AlertMessage) -> String {
    let mut lines = vec![one_line(&message.subject)];
    let mut length = lines[0].chars().count();
    lines.extend(entries(message).map(|lines| format!("- {}", lines[0])).take_while(|line| {
        length += line.chars().count() + 1;
        length <= CHAT_CHARACTERS_MAX
    }));
    let left_out = message.items.len() + message.events.len() + 1 - lines.len();
    lines.extend(more(message.more + left_out));
    lines.join("\n")
}

/// The lines of each item or event, of which the first can stand alone.
fn entries(message: &AlertMessage) -> impl Iterator<Item = Vec<String>> {
    let items = message.items.iter().map(|item| lines(message.event, item));
    items.chain(message.events.iter().map(event_lines))
}

fn event_lines(event: &TypedEvent) -> Vec<String> {
    let TypedEvent { site, camera, start_us, details, .. } = event;
    let label = details.label.as_ref().map(|label| format!(" ({label})")).unwrap_or_default();
    let headline = format!("{}{label} at {site}/{camera}, {}", details.kind, time(*start_us));
    [Some(&headline), details.text.as_ref()].into_iter().flatten().map(|line| one_line(line)).collect()
}

fn headline(event: AlertEvent, item: &AlertItem) -> String {
    let state = if event == AlertEvent::Over { word(event) } else { word(item.severity) };
    format!("{state}: {}", one_line(&item.message))
}

fn lines(event: AlertEvent, item: &AlertItem) -> Vec<String> {
    let when = match item.until_us {
        Some(until) => format!("From {} to {}.", time(item.since_us), time(until)),
        None => format!("Since {}.", time(item.since_us)),
    };
    let advice = (event != AlertEvent::Over && !item.advice.is_empty()).then(|| one_line(&item.advice));
    [headline(event, item), when].into_iter().chain(advice).collect()
}

fn more(count: usize) -> Option<String> {
    (count > 0).then(|| format!("And {count} more."))
}

fn time(at: UnixMicros) -> String {
    let time = jiff::Timestamp::from_microsecond(at.0);
    time.map_or_else(
        |_| "an unknown time".to_owned(),
        |time| time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
    )
}
