//! A message as plain text and as HTML.

use api::alerts::{AlertEvent, AlertItem, AlertMessage, AlertPlace, AlertedEvent};
use serde::Serialize;
use wire::text::escape_html;

use crate::places::{camera_of, kind_of, time_at};

const LINE_CHARACTERS_MAX: usize = 500;
/// Discord takes 2,000, the least of the common services.
const CHAT_CHARACTERS_MAX: usize = 1_900;
const SPARE_LABEL: &str = "If that doesn't open, try another hub node";

/// One item or event.
struct Paragraph<'a> {
    /// The first can stand alone.
    lines: Vec<String>,
    /// What its link does.
    label: &'static str,
    place: &'a AlertPlace,
}

impl Paragraph<'_> {
    /// Labels and addresses.
    fn links(&self) -> impl Iterator<Item = (&'static str, String)> {
        let both = [(self.label, &self.place.link), (SPARE_LABEL, &self.place.spare_link)];
        both.into_iter().filter_map(|(label, link)| Some((label, one_line(link.as_ref()?))))
    }
}

/// Only the three characters that Slack and Telegram decode again.
pub(super) fn escape_markup(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Without anything that begins a line or turns the direction of writing.
pub(super) fn one_line(text: &str) -> String {
    let mut characters = text.chars().map(|c| if wire::text::is_shown(c) { c } else { ' ' });
    let mut line: String = characters.by_ref().take(LINE_CHARACTERS_MAX).collect();
    line.extend(characters.next().map(|_| '…'));
    line
}

/// As in JSON.
pub(super) fn word(value: impl Serialize) -> String {
    serde_json::to_value(value).ok().and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
}

pub(super) fn text(message: &AlertMessage) -> String {
    let items = paragraphs(message).map(|paragraph| {
        let links = paragraph.links().map(|(label, link)| format!("{label}: {link}"));
        Vec::from_iter(paragraph.lines.iter().cloned().chain(links)).join("\n")
    });
    let all: Vec<_> =
        [one_line(&message.subject)].into_iter().chain(items).chain(more(message.more)).collect();
    all.join("\n\n") + "\n"
}

pub(super) fn html(message: &AlertMessage) -> String {
    let items = paragraphs(message).map(|paragraph| {
        let links =
            paragraph.links().map(|(label, link)| format!("<a href=\"{}\">{label}</a>", escape_html(&link)));
        Vec::from_iter(paragraph.lines.iter().map(|line| escape_html(line)).chain(links)).join("<br>\n")
    });
    let body: String = items.chain(more(message.more)).map(|text| format!("<p>{text}</p>\n")).collect();
    let subject = escape_html(&one_line(&message.subject));
    format!(
        "<!doctype html>\n<html lang=\"en\"><body style=\"font-family: sans-serif\">\n<h3>{subject}</h3>\n{body}</body></html>\n"
    )
}

/// The texts of the message's events, in one line.
pub(super) fn event_text(message: &AlertMessage) -> String {
    let texts = message.events.iter().filter_map(|alerted| alerted.event.details.text.as_deref());
    one_line(&Vec::from_iter(texts).join("; "))
}

/// The subject, and a line for each item that fits beside `reserved` other characters.
pub(super) fn chat_text(message: &AlertMessage, reserved: usize) -> String {
    let mut lines = vec![one_line(&message.subject)];
    let mut length = reserved + lines[0].chars().count();
    let line = |paragraph: Paragraph<'_>| {
        let link = paragraph.place.link.as_ref().map(|link| format!(" {}", one_line(link)));
        format!("- {}{}", paragraph.lines[0], link.unwrap_or_default())
    };
    lines.extend(paragraphs(message).map(line).take_while(|line| {
        length += line.chars().count() + 1;
        length <= CHAT_CHARACTERS_MAX
    }));
    let left_out = message.items.len() + message.events.len() + 1 - lines.len();
    lines.extend(more(message.more + left_out));
    lines.join("\n")
}

fn paragraphs(message: &AlertMessage) -> impl Iterator<Item = Paragraph<'_>> {
    let items = message.items.iter().map(|item| of_item(message.event, item));
    items.chain(message.events.iter().map(of_event))
}

fn of_event(alerted: &AlertedEvent) -> Paragraph<'_> {
    let AlertedEvent { event, place } = alerted;
    let label = event.details.label.as_ref().map(|label| format!(" ({label})")).unwrap_or_default();
    let headline =
        format!("{}{label} at {}, {}", kind_of(alerted), camera_of(alerted), time_at(event.start_us, place));
    let lines = [Some(&headline), event.details.text.as_ref()].into_iter().flatten();
    Paragraph { lines: lines.map(|line| one_line(line)).collect(), label: "Play this moment", place }
}

fn of_item(event: AlertEvent, item: &AlertItem) -> Paragraph<'_> {
    let state = if event == AlertEvent::Over { word(event) } else { word(item.severity) };
    // A message that 0.3.0 has left in the control log has no text.
    let text = if item.text.is_empty() { &item.message } else { &item.text };
    let since = time_at(item.since_us, &item.place);
    let when = match item.until_us {
        Some(until) => format!("It lasted from {since} to {}.", time_at(until, &item.place)),
        None => format!("Since {since}."),
    };
    let advice = (event != AlertEvent::Over && !item.advice.is_empty()).then(|| one_line(&item.advice));
    Paragraph {
        lines: [format!("{state}: {}", one_line(text)), when].into_iter().chain(advice).collect(),
        label: if item.site.is_some() { "Open the site" } else { "Open the hub" },
        place: &item.place,
    }
}

fn more(count: usize) -> Option<String> {
    (count > 0).then(|| format!("And {count} more."))
}
