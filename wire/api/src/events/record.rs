//! A typed event in a ledger. Its members are stored: never rename one.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{UnixMicros, proto};

use super::area::{Area, Cells};
use super::fields::{FieldValue, check_fields};

/// `Event.kind` of the entry. To earlier releases it is an event like any other.
pub const ENTRY_KIND: &str = "typed";
pub const KIND_BYTES_MAX: usize = 32;
pub const LABEL_BYTES_MAX: usize = 64;
pub const TEXT_BYTES_MAX: usize = 1000;
/// A longer event has several records.
pub const RECORD_SECONDS_MAX: usize = 60;
const RECORD_BYTES_MAX: usize = 16 << 10;
const SOURCE_BYTES_MAX: usize = 80;

/// The kinds that Holdfast itself writes. Modules and other devices may use any.
pub mod kinds {
    pub const MOTION: &str = "motion";
    pub const LINE_CROSSING: &str = "line_crossing";
    pub const INTRUSION: &str = "intrusion";
    /// A problem for as long as it lasts. The built-in module's labels are `covered`, `turned` and `frozen`.
    pub const TAMPER: &str = "tamper";
    pub const PERSON: &str = "person";
    pub const VEHICLE: &str = "vehicle";
    pub const ANIMAL: &str = "animal";
    pub const FACE: &str = "face";
    pub const PARCEL: &str = "parcel";
    /// Of a doorbell.
    pub const RING: &str = "ring";
    pub const SOUND: &str = "sound";
    pub const INPUT: &str = "input";
}

/// Unique within a camera. As text: 16 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String", into = "String")]
#[schema(value_type = String)]
pub struct EventId(pub u64);

impl From<EventId> for String {
    fn from(id: EventId) -> Self {
        format!("{:016x}", id.0)
    }
}

impl TryFrom<String> for EventId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        u64::from_str_radix(&text, 16).map(Self).map_err(|_| "the id of an event is 16 hex digits")
    }
}

/// Who has noticed it. As text: `camera`, `module:NAME`, or `api:NAME` with the name of the token or person.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum EventSource {
    Camera,
    Module(String),
    Api(String),
    /// Of a later release.
    Other(String),
}

impl ToSchema for EventSource {}

impl utoipa::PartialSchema for EventSource {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        String::schema()
    }
}

impl fmt::Display for EventSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Camera => f.write_str("camera"),
            Self::Module(name) => write!(f, "module:{name}"),
            Self::Api(name) => write!(f, "api:{name}"),
            Self::Other(text) => f.write_str(text),
        }
    }
}

impl From<EventSource> for String {
    fn from(source: EventSource) -> Self {
        source.to_string()
    }
}

impl From<String> for EventSource {
    fn from(text: String) -> Self {
        match text.split_once(':') {
            Some(("module", name)) => Self::Module(name.to_owned()),
            Some(("api", name)) => Self::Api(name.to_owned()),
            _ if text == "camera" => Self::Camera,
            _ => Self::Other(text),
        }
    }
}

/// What has happened.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EventDetails {
    /// Such as `motion`, `person` or `sale`: up to 32 small letters, digits, `_`, `-` and `.`.
    #[schema(max_length = 32)]
    pub kind: String,
    /// Up to 64 bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 64)]
    pub label: Option<String>,
    /// From 0 to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score: Option<f32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub area: Option<Area>,
    /// Up to 1,000 bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 1000)]
    pub text: Option<String>,
    /// Up to 16 named numbers and texts, such as `{"total": 51.5, "cashier": 7}`. A name has up to 32 bytes, and a text 100.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false)]
    pub fields: BTreeMap<String, FieldValue>,
}

impl EventDetails {
    /// Its text and its fields, for people.
    pub fn words(&self) -> String {
        let fields = self.fields.iter().map(|(name, value)| format!("{name} {value}"));
        self.text.iter().cloned().chain(fields).collect::<Vec<_>>().join(", ")
    }

    pub fn check(&self) -> Result<(), String> {
        check_kind(&self.kind)?;
        check_fields(&self.fields)?;
        for (name, text, most) in
            [("label", &self.label, LABEL_BYTES_MAX), ("text", &self.text, TEXT_BYTES_MAX)]
        {
            if let Some(bytes) = text.as_ref().map(String::len).filter(|bytes| *bytes > most) {
                return Err(format!("`{name}` has {bytes} bytes, and at most {most} are allowed"));
            }
        }
        if self.score.is_some_and(|score| !(0.0..=1.0).contains(&score)) {
            return Err("`score` must be from 0 to 1".to_owned());
        }
        self.area.map(Area::check).transpose().map(drop)
    }
}

pub fn check_kind(kind: &str) -> Result<(), String> {
    let fits = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-' | b'.');
    match (1..=KIND_BYTES_MAX).contains(&kind.len()) && kind.bytes().all(fits) {
        true => Ok(()),
        false => Err(format!("a kind has 1 to {KIND_BYTES_MAX} small letters, digits, `_`, `-` and `.`")),
    }
}

/// A stretch of an event. Entries never change, so an event that lasts has several records with the same id, and ends
/// with the last of them even if its recorder dies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventRecord {
    pub id: EventId,
    pub source: EventSource,
    /// Of the whole event.
    pub start_us: UnixMicros,
    /// The stretch. `from_us` is `start_us` in the first record.
    pub from_us: UnixMicros,
    pub to_us: UnixMicros,
    /// Another record is expected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
    /// The event began just after its module had gone on from a standby's, so it is none of the standby's earlier events.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_standby: bool,
    #[serde(flatten)]
    pub details: EventDetails,
    /// What has moved in each second from `from_us` on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cells: Vec<Cells>,
}

impl EventRecord {
    pub fn check(&self) -> Result<(), String> {
        self.details.check()?;
        if !(UnixMicros(0) <= self.start_us && self.start_us <= self.from_us && self.from_us <= self.to_us) {
            return Err("the event ends before it starts".to_owned());
        }
        let is_short = self.to_us.0 - self.from_us.0 <= RECORD_SECONDS_MAX as i64 * 1_000_000;
        if !is_short || self.cells.len() > RECORD_SECONDS_MAX {
            return Err(format!("a record covers at most {RECORD_SECONDS_MAX} seconds"));
        }
        match self.source.to_string().len() <= SOURCE_BYTES_MAX {
            true => Ok(()),
            false => Err(format!("the name of the source has more than {SOURCE_BYTES_MAX} bytes")),
        }
    }

    pub fn to_entry(&self) -> proto::Event {
        proto::Event {
            at_us: self.from_us.0,
            kind: ENTRY_KIND.to_owned(),
            content_type: "application/json".to_owned(),
            body: serde_json::to_vec(self).expect("a record has only text and numbers").into(),
        }
    }

    /// `None` for other events, and for what no honest recorder writes.
    pub fn from_entry(event: &proto::Event) -> Option<Self> {
        if event.kind != ENTRY_KIND || event.body.len() > RECORD_BYTES_MAX {
            return None;
        }
        let record: Self = serde_json::from_slice(&event.body).ok()?;
        (record.check().is_ok() && record.from_us.0 == event.at_us).then_some(record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORED: &str = r#"{"id":"00000000000000ff","source":"module:motion","start_us":1,"from_us":2,"to_us":3,"open":true,"kind":"motion","label":"door","score":0.5,"area":{"x":0.0,"y":0.0,"width":0.5,"height":1.0},"text":"é","cells":["800000000000000000000000000000000001"]}"#;

    fn entry(body: String) -> proto::Event {
        let (kind, content_type) = (ENTRY_KIND.to_owned(), "application/json".to_owned());
        proto::Event { at_us: 2, kind, content_type, body: body.into() }
    }

    #[test]
    fn the_stored_form_stays() {
        let record = EventRecord::from_entry(&entry(STORED.to_owned())).unwrap();
        assert_eq!((record.id, &record.source), (EventId(255), &EventSource::Module("motion".to_owned())));
        assert_eq!(record.to_entry(), entry(STORED.to_owned()));
    }

    #[test]
    fn a_record_beyond_the_limits_is_no_typed_event() {
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        for (from, to) in
            [("\"to_us\":3", "\"to_us\":1"), ("\"to_us\":3", "\"to_us\":99000000"), ("é", &long)]
        {
            assert_eq!(EventRecord::from_entry(&entry(STORED.replace(from, to))), None, "{to}");
        }
    }
}
