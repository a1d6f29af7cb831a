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
    /// Each with the names of its items. Their values may be about people, and are left out.
    pub(crate) unknown_topics: Vec<String>,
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
        let (now, notifications) = (document.time("CurrentTime"), document.all("NotificationMessage"));
        let (mut signals, mut unknown_topics) = (Vec::new(), Vec::new());
        for notification in notifications.iter().filter_map(|element| Notification::read(element)) {
            let Notification { topic, source, .. } = &notification;
            if topics::is_no_detection(topic) || channel.is_some_and(|channel| !channel.has(topic, source)) {
                continue;
            }
            let (found, unknown) = notification.meanings();
            let found = found.into_iter().map(|(meaning, is_on)| notification.signal(meaning, is_on, now));
            signals.extend(found.take(SIGNALS_MAX - signals.len()));
            unknown_topics.extend(unknown.filter(|_| unknown_topics.len() < SIGNALS_MAX));
        }
        let is_seen = |signal: &Signal| ![kinds::INPUT, kinds::RING, kinds::SOUND].contains(&signal.kind);
        let frames =
            document.first("VideoAnalytics").map(|analytics| analytics.all("Frame")).unwrap_or_default();
        Self {
            is_about_picture: !frames.is_empty() || signals.iter().any(is_seen),
            objects: frames.into_iter().flat_map(objects).take(OBJECTS_MAX).collect(),
            has_notifications: !notifications.is_empty(),
            signals,
            unknown_topics,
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

struct Notification {
    /// Without namespace prefixes.
    topic: String,
    source: Items,
    key: Items,
    data: Items,
    operation: Option<Operation>,
    time: String,
}

/// With its state, if it has one.
type Found = (Meaning, Option<bool>);

impl Notification {
    fn read(element: &Element) -> Option<Self> {
        let levels = element.text("Topic")?.trim_end_matches(['/', '.']).split('/');
        let topic = levels.filter_map(|level| level.rsplit(':').next()).collect::<Vec<_>>().join("/");
        let outer = element.first("Message")?;
        let message = outer.first("Message").unwrap_or(outer);
        let [source, key, data] = ["Source", "Key", "Data"].map(|name| items(message.first(name)));
        let operation = match message.attribute("PropertyOperation").as_deref() {
            Some("Initialized") => Some(Operation::Initialized),
            Some("Changed") => Some(Operation::Changed),
            Some("Deleted") => Some(Operation::Deleted),
            _ => None,
        };
        let time = excerpt(&message.attribute("UtcTime").unwrap_or_default());
        Some(Self { topic: excerpt(&topic), source, key, data, operation, time })
    }

    /// What it says, and a description of what isn't understood.
    fn meanings(&self) -> (Vec<Found>, Option<String>) {
        let Self { topic, source, data, .. } = self;
        let states = data.iter().filter_map(|(name, value)| Some((name.as_str(), state(name, value)?)));
        let states: Vec<_> = states.collect();
        let first_state = states.first().map(|(_, is_on)| *is_on);
        let by_value = |(name, value): &(String, String)| topics::meaning_of_value(topic, name, value);
        if let Some((meaning, is_on)) = source.iter().chain(data).find_map(by_value) {
            return (vec![(meaning, is_on.or(first_state))], None);
        }
        let (mut found, mut unknown): (Vec<Found>, Vec<&str>) = Default::default();
        for (name, is_on) in &states {
            match topics::meaning(topic, Some(name)) {
                Some(new) if found.iter().any(|(old, _)| *old == new) => {}
                Some(new) => found.push((new, Some(*is_on))),
                None => unknown.push(name),
            }
        }
        if states.is_empty() {
            found.extend(topics::meaning(topic, None).map(|meaning| (meaning, None)));
        }
        // A list of the classes that are there now, or a rule that is named after the one that it looks for.
        if let Some(classes) = item(data, "ClassTypes")
            && found.is_empty()
            && topic.contains("ObjectDetection")
        {
            let there: Vec<_> = classes.split([' ', ',']).flat_map(topics::kinds_of_class).collect();
            let is_on = |kind| Some(there.contains(&&kind) && first_state != Some(false));
            return (topics::CLASS_KINDS.map(|kind| (Meaning::of(kind), is_on(kind))).to_vec(), None);
        }
        match found[..] {
            [] => unknown = data.iter().map(|(name, _)| name.as_str()).collect(),
            [(only, is_on)] => {
                let others = item(source, "Rule").into_iter().flat_map(topics::kinds_of_class);
                found
                    .extend(others.filter(|kind| **kind != only.kind).map(|kind| (Meaning::of(kind), is_on)));
            }
            _ => {}
        }
        let unknown = match unknown.is_empty() {
            true => found.is_empty().then(|| topic.clone()),
            false => Some(excerpt(&format!("{topic} ({})", unknown.join(", ")))),
        };
        (found, unknown)
    }

    /// `now` is by the camera's clock.
    fn signal(
        &self,
        Meaning { kind, label }: Meaning,
        is_on: Option<bool>,
        now: Option<Timestamp>,
    ) -> Signal {
        let Self { topic, source, key, operation, time, .. } = self;
        let waited = || Duration::try_from(now?.duration_since(time.parse().ok()?)).ok();
        let age = waited().filter(|age| *age <= AGE_MAX && *operation != Some(Operation::Initialized));
        let place: Vec<_> = source.iter().chain(key).map(|(_, value)| value.as_str()).collect();
        Signal {
            identity: format!("{topic} {} {kind} {}", excerpt(&place.join(" ")), label.unwrap_or_default()),
            kind,
            label: label.or_else(|| name_of(kind, source)).map(short),
            topic: topic.clone(),
            is_on: if *operation == Some(Operation::Deleted) { Some(false) } else { is_on },
            operation: *operation,
            time: time.clone(),
            age: age.unwrap_or_default(),
        }
    }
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
    frame
        .all("Object")
        .into_iter()
        .filter_map(move |object| {
            let appearance = object.child("Appearance")?;
            let own = appearance.child("Transformation");
            let area =
                appearance.first("BoundingBox").and_then(|corners| area(corners, [own, transformation]));
            let known = appearance.child("Class").and_then(class);
            let (kinds, score) = known.unwrap_or((&[kinds::MOTION], None));
            let id = short(&object.attribute("ObjectId").unwrap_or_default());
            let objects = kinds.iter().map(move |kind| Object { id: id.clone(), kind, score, area });
            (area.is_some() || known.is_some()).then_some(objects)
        })
        .flatten()
}

/// The likeliest class, if it has a kind.
fn class(class: &Element) -> Option<(&'static [&'static str], Option<f32>)> {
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
    Some((topics::kinds_of_class(name), score)).filter(|(kinds, _)| !kinds.is_empty())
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
