//! Reads what a camera has detected from its metadata stream and from the answers of its PullPoint. Pure.

use std::time::Duration;

use api::events::{Area, LABEL_BYTES_MAX, kinds};
use jiff::Timestamp;
use wire::text::excerpt;

use super::super::xml::Element;
use super::topics::{self, Meaning};

/// Of one message; further ones are left out.
const SIGNALS_MAX: usize = 512;
const OBJECTS_MAX: usize = 256;
const ITEMS_MAX: usize = 16;
/// A notification that seems to have waited longer has the time of another clock.
const AGE_MAX: Duration = Duration::from_secs(30);
/// Items that name a video channel, the most reliable first.
const CHANNEL_ITEMS: [&str; 5] = [
    "VideoSourceConfigurationToken",
    "VideoSourceToken",
    "VideoSource",
    "Source",
    "VideoAnalyticsConfigurationToken",
];

#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(super) signals: Vec<Signal>,
    pub(super) objects: Vec<Object>,
    /// It says something about the picture, even if only that nothing is there.
    pub(crate) is_about_picture: bool,
    /// Of any topic and channel.
    pub(super) has_notifications: bool,
}

/// A notification about one thing.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Signal {
    /// The same for its begin and its end.
    pub(super) identity: String,
    pub(super) kind: &'static str,
    pub(super) label: Option<String>,
    pub(super) topic: String,
    /// `None` for something that happens without lasting.
    pub(super) is_on: Option<bool>,
    pub(super) operation: Option<Operation>,
    /// As the camera has written it.
    pub(super) time: String,
    /// How long it has waited at the camera, if that is known.
    pub(super) age: Duration,
}

/// Only a property has one, and promises to report its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Initialized,
    Changed,
    Deleted,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Object {
    pub(super) id: String,
    pub(super) kind: &'static str,
    pub(super) score: Option<f32>,
    pub(super) area: Option<Area>,
}

/// One of the video channels of a device that has several.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Channel {
    /// From 1.
    pub(super) number: usize,
    /// Of its source and its configurations.
    pub(super) tokens: Vec<String>,
}

type Items = Vec<(String, String)>;

impl Report {
    /// Empty if it is too large.
    pub(crate) fn of_metadata(bytes: &[u8], channel: Option<&Channel>) -> Self {
        Element::parse(bytes).map(|document| Self::read(&document, channel)).unwrap_or_default()
    }

    pub(in super::super) fn read(document: &Element, channel: Option<&Channel>) -> Self {
        let now = document.text("CurrentTime").and_then(|time| time.parse().ok());
        let notifications = document.all("NotificationMessage");
        let signals = notifications.iter().filter_map(|notification| signals(notification, channel, now));
        let signals: Vec<_> = signals.flatten().take(SIGNALS_MAX).collect();
        let frames =
            document.first("VideoAnalytics").map(|analytics| analytics.all("Frame")).unwrap_or_default();
        Self {
            is_about_picture: !frames.is_empty() || signals.iter().any(|signal| signal.kind != kinds::INPUT),
            objects: frames.into_iter().flat_map(objects).take(OBJECTS_MAX).collect(),
            has_notifications: !notifications.is_empty(),
            signals,
        }
    }
}

impl Channel {
    /// What names no channel, such as an input, belongs to the first.
    fn has(&self, topic: &str, source: &Items) -> bool {
        if let Some(token) = CHANNEL_ITEMS.iter().find_map(|name| item(source, name)) {
            return self.tokens.iter().any(|own| own == token);
        }
        // Axis: `Camera2Profile1`, `Device2Scenario1`.
        let in_topic = || {
            let last = topic.rsplit('/').next()?;
            let rest = last.strip_prefix("Camera").or(last.strip_prefix("Device"))?;
            rest.split(|letter: char| !letter.is_ascii_digit()).next()
        };
        let number = item(source, "channel").or_else(in_topic).and_then(|number| number.parse().ok());
        number.unwrap_or(1_usize).max(1) == self.number
    }
}

fn signals(notification: &Element, channel: Option<&Channel>, now: Option<Timestamp>) -> Option<Vec<Signal>> {
    let levels = notification.text("Topic")?.trim_end_matches(['/', '.']).split('/');
    let topic = excerpt(&levels.filter_map(|level| level.rsplit(':').next()).collect::<Vec<_>>().join("/"));
    let outer = notification.first("Message")?;
    let message = outer.first("Message").unwrap_or(outer);
    let [source, key, data] = ["Source", "Key", "Data"].map(|name| items(message.first(name)));
    if channel.is_some_and(|channel| !channel.has(&topic, &source)) {
        return None;
    }
    let operation = match message.attribute("PropertyOperation").as_deref() {
        Some("Initialized") => Some(Operation::Initialized),
        Some("Changed") => Some(Operation::Changed),
        Some("Deleted") => Some(Operation::Deleted),
        _ => None,
    };
    let time = excerpt(&message.attribute("UtcTime").unwrap_or_default());
    let waited = || Duration::try_from(now?.duration_since(time.parse().ok()?)).ok();
    let age = waited().filter(|age| *age <= AGE_MAX && operation != Some(Operation::Initialized));
    let place: Vec<_> = source.iter().chain(&key).map(|(_, value)| value.as_str()).collect();
    let signal = |Meaning { kind, label }: Meaning, is_on: Option<bool>| Signal {
        identity: format!("{topic} {} {kind}", excerpt(&place.join(" "))),
        kind,
        label: label.or_else(|| name_of(kind, &source)).map(short),
        topic: topic.clone(),
        is_on: if operation == Some(Operation::Deleted) { Some(false) } else { is_on },
        operation,
        time: time.clone(),
        age: age.unwrap_or_default(),
    };
    let states = data.iter().filter_map(|(name, value)| Some((name.as_str(), Some(state(name, value)?))));
    let mut states: Vec<_> = states.map(|(name, is_on)| (Some(name), is_on)).collect();
    if states.is_empty() {
        states.push((None, None));
    }
    let mut found: Vec<Signal> = Vec::new();
    for (name, is_on) in &states {
        let meaning = topics::meaning(&topic, *name);
        found.extend(
            meaning.filter(|new| found.iter().all(|old| old.kind != new.kind)).map(|new| signal(new, *is_on)),
        );
    }
    // A list of the classes that are there now, or a rule that is named after the one that it looks for.
    let of_class = |kind| Meaning { kind, label: None };
    if let Some(classes) =
        item(&data, "ClassTypes").filter(|_| found.is_empty() && topic.contains("ObjectDetection"))
    {
        for kind in [kinds::PERSON, kinds::VEHICLE] {
            let is_there = classes.split([' ', ',']).any(|class| topics::kind_of_class(class) == Some(kind));
            found.push(signal(of_class(kind), Some(is_there && states[0].1 != Some(false))));
        }
    } else if let Some(kind) = item(&source, "Rule").and_then(topics::kind_of_class)
        && found.len() == 1
        && found[0].kind != kind
    {
        found.push(signal(of_class(kind), found[0].is_on));
    }
    Some(found)
}

fn items(list: Option<&Element>) -> Items {
    let read = |item: &Element| Some((item.attribute("Name")?, item.attribute("Value").unwrap_or_default()));
    list.into_iter().flat_map(|list| list.all("SimpleItem")).filter_map(read).take(ITEMS_MAX).collect()
}

fn item<'a>(items: &'a Items, name: &str) -> Option<&'a str> {
    items.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

fn state(name: &str, value: &str) -> Option<bool> {
    let name = name.to_ascii_lowercase();
    let is_number =
        name.ends_with("id") || ["count", "level", "direction"].iter().any(|word| name.contains(word));
    match value.trim().to_ascii_lowercase().as_str() {
        "true" | "active" | "on" => Some(true),
        "false" | "inactive" | "off" => Some(false),
        "1" if !is_number => Some(true),
        "0" if !is_number => Some(false),
        _ => None,
    }
}

/// Which input or which rule it is.
fn name_of<'a>(kind: &str, source: &'a Items) -> Option<&'a str> {
    let name = match kind {
        kinds::INPUT => source.first().map(|(_, value)| value.trim()),
        kinds::LINE_CROSSING | kinds::INTRUSION => item(source, "Rule").or(item(source, "RuleName")),
        _ => None,
    };
    name.filter(|name| !name.is_empty())
}

fn short(text: &str) -> String {
    let text = excerpt(text);
    text[..text.floor_char_boundary(LABEL_BYTES_MAX)].to_owned()
}

fn objects(frame: &Element) -> impl Iterator<Item = Object> {
    let transformation = frame.child("Transformation");
    frame.all("Object").into_iter().filter_map(move |object| {
        let appearance = object.child("Appearance")?;
        let own = appearance.child("Transformation");
        let area = appearance.first("BoundingBox").and_then(|corners| area(corners, [own, transformation]));
        let (kind, score) = appearance.child("Class").and_then(class).unwrap_or((kinds::MOTION, None));
        let id = short(&object.attribute("ObjectId").unwrap_or_default());
        (area.is_some() || kind != kinds::MOTION).then_some(Object { id, kind, score, area })
    })
}

/// The likeliest class, if it has a kind.
fn class(class: &Element) -> Option<(&'static str, Option<f32>)> {
    let score = |text: &str| {
        let number = text.parse::<f32>().ok()?;
        Some(if number > 1.0 { number / 100.0 } else { number }).filter(|score| (0.0..=1.0).contains(score))
    };
    let older = class.all("ClassCandidate").into_iter();
    let older = older.filter_map(|one| Some((one.text("Type")?, one.text("Likelihood").and_then(score))));
    let newer = class.children().iter().filter(|child| child.name() == "Type");
    let newer = newer.map(|one| (one.own_text(), one.attribute("Likelihood").as_deref().and_then(score)));
    let (name, score) =
        older.chain(newer).max_by(|a, b| a.1.unwrap_or(0.0).total_cmp(&b.1.unwrap_or(0.0)))?;
    Some((topics::kind_of_class(name)?, score))
}

/// After its transformations, the innermost first, ONVIF's picture goes from -1 to 1, and upwards.
fn area(corners: &Element, transformations: [Option<&Element>; 2]) -> Option<Area> {
    let number = |element: &Element, name: &str| element.attribute(name)?.trim().parse::<f32>().ok();
    let share = |side: &str, axis: &str| {
        let mut value = number(corners, side)?;
        for transformation in transformations.into_iter().flatten() {
            let part = |name: &str| number(transformation.first(name)?, axis);
            value = value * part("Scale").unwrap_or(1.0) + part("Translate").unwrap_or(0.0);
        }
        // Far outside, it is in pixels of a picture whose size isn't known.
        (value.abs() <= 1.5)
            .then(|| (if axis == "x" { 1.0 + value } else { 1.0 - value } / 2.0).clamp(0.0, 1.0))
    };
    let (left, right, top, bottom) =
        (share("left", "x")?, share("right", "x")?, share("top", "y")?, share("bottom", "y")?);
    Area { x: left.min(right), y: top.min(bottom), width: (right - left).abs(), height: (bottom - top).abs() }
        .check()
        .ok()
}
