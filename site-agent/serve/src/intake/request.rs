//! Reads what a till, a door or an alarm panel sends. Pure.

use std::ops::RangeInclusive;
use std::time::Duration;

use api::events::{Area, EventDetails, EventId, TypedEvent, read_kind};
use input::time::{self, Moment, Role};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use serde_json::{Map, Value};
use wire::text::excerpt;
use wire::{SiteId, UnixMicros};

use super::fields::SentFields;

pub(crate) const EVENT_BYTES_MAX: usize = 16 << 10;
const KEY_BYTES_MAX: usize = 255;
/// The bits in which the ids of events with one key differ.
const VARIANT_BITS: u64 = 0xfff;
const LENGTH_MAX: Duration = Duration::from_secs(3600);
/// A till may send what it has kept during an outage.
const AGE_MAX: Duration = Duration::from_secs(30 * 24 * 3600);
/// A till's clock may be a little ahead.
const AHEAD_MAX: Duration = Duration::from_secs(300);
const EXAMPLE: &str = r#"{"kind": "sale", "text": "receipt 17"}"#;

/// When a request has arrived.
#[derive(Clone, Debug)]
pub struct Arrival {
    pub at: UnixMicros,
    /// The site's. `None` at a hub that hasn't heard it.
    pub zone: Option<TimeZone>,
}

/// A request's event, within all limits.
#[derive(Clone, Debug, PartialEq)]
pub struct Posting {
    pub(super) details: EventDetails,
    pub(super) start: Time,
    pub(super) end: Time,
    /// The reasons why fields were left out.
    pub(super) warnings: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Time {
    pub(super) at: UnixMicros,
    /// It doesn't count from the arrival, so a repeat has the same.
    is_fixed: bool,
}

impl Posting {
    /// Members that it doesn't know are ignored.
    pub fn read(body: &[u8], arrival: &Arrival) -> Result<Self, String> {
        let text = input::file::decode(body).map_err(|error| format!("the body {error}"))?;
        let members: Map<String, Value> = serde_json::from_str(&text).map_err(|error| {
            format!("the body must be a JSON object such as {EXAMPLE}: {}", excerpt(&error.to_string()))
        })?;
        if members.get("dry_run") == Some(&Value::Bool(true)) {
            return Err("dry_run: this operation has no dry run".to_owned());
        }
        let kind = text_of(&members, "kind")?.ok_or_else(|| format!("`kind` is missing; send {EXAMPLE}"))?;
        let score = text_of(&members, "score")?.map(|score| score.parse());
        let fields = SentFields::read(members.get("fields"));
        let details = EventDetails {
            kind: read_kind(&kind)?,
            label: text_of(&members, "label")?,
            score: score.transpose().map_err(|_| "`score` must be a number from 0 to 1")?,
            area: area_of(&members)?,
            text: text_of(&members, "text")?,
            fields: fields.kept,
        };
        details.check()?;
        let (start, end) = times_of(&members, arrival)?;
        let posting = Self { details, start, end, warnings: fields.warnings };
        posting.check_times(arrival.at).map(|()| posting)
    }

    fn check_times(&self, now: UnixMicros) -> Result<(), String> {
        let (start, end) = (self.start.at, self.end.at);
        let too_far = |name: &str, at, limit: String| {
            let [at, now] = [at, now].map(wire::time::rfc3339);
            Err(format!(
                "`{name}` is {at}, more than {limit} now, {now}: check the sender's clock and time zone"
            ))
        };
        if now.since(start) > AGE_MAX {
            return too_far("start", start, format!("{} days before", AGE_MAX.as_secs() / 86_400));
        }
        if let Some((name, at)) =
            [("start", start), ("end", end)].into_iter().find(|(_, at)| at.since(now) > AHEAD_MAX)
        {
            return too_far(name, at, format!("{} minutes after", AHEAD_MAX.as_secs() / 60));
        }
        if end < start {
            return Err("`end` is before `start`".to_owned());
        }
        match end.since(start) <= LENGTH_MAX {
            true => Ok(()),
            false => Err(format!(
                "an event lasts at most {} minutes; send one for its start and one for its end",
                LENGTH_MAX.as_secs() / 60
            )),
        }
    }

    /// The id for this event if its key has others already. It doesn't depend on the sender, whose token may be renewed.
    pub(super) fn id_beside(&self, of_key: EventId, earlier: &[TypedEvent]) -> Option<EventId> {
        let content = serde_json::json!([self.details, self.start.is_fixed.then_some(self.start.at)]);
        let hash = blake3::derive_key("holdfast posted content", content.to_string().as_bytes());
        let first = u64::from(u16::from_be_bytes([hash[0], hash[1]]));
        (first..=first + VARIANT_BITS)
            .map(|variant| EventId((of_key.0 & !VARIANT_BITS) | (variant & VARIANT_BITS)))
            .find(|id| *id != of_key && earlier.iter().all(|event| event.id != *id))
    }

    /// The first member in which an earlier event with the same key differs.
    pub(super) fn difference(&self, earlier: &TypedEvent) -> Option<&'static str> {
        let (ours, theirs) = (&self.details, &earlier.details);
        let differences = [
            ("kind", ours.kind != theirs.kind),
            ("text", ours.text != theirs.text),
            ("label", ours.label != theirs.label),
            ("score", ours.score != theirs.score),
            ("area", ours.area != theirs.area),
            // A daemon of release d11159c3 has taken the event without them.
            ("fields", !theirs.fields.is_empty() && ours.fields != theirs.fields),
            ("start", self.start.is_fixed && self.start.at != earlier.start_us),
            ("end", self.end.is_fixed && self.end.at != earlier.end_us),
        ];
        differences.into_iter().find_map(|(name, differs)| differs.then_some(name))
    }
}

/// The same at the site, at every hub node and in every release. Quotes around the key are no part of it.
pub(super) fn id_of_key(site: &SiteId, camera: &str, key: &[u8]) -> Result<EventId, String> {
    // Hub nodes pass only such headers to each other.
    let is_plain = key.iter().all(|byte| (b' '..=b'~').contains(byte));
    let key = std::str::from_utf8(key).ok().filter(|_| is_plain).map(input::pasted::trim);
    let Some(key) = key.filter(|key| (1..=KEY_BYTES_MAX).contains(&key.len())) else {
        return Err(format!("it must have 1 to {KEY_BYTES_MAX} printable ASCII characters"));
    };
    let hash = blake3::derive_key("holdfast posted event", format!("{site}/{camera}/{key}").as_bytes());
    Ok(EventId(u64::from_be_bytes(std::array::from_fn(|place| hash[place]))))
}

/// Those of all events with the same key.
pub(super) fn ids_beside(of_key: EventId) -> RangeInclusive<EventId> {
    EventId(of_key.0 & !VARIANT_BITS)..=EventId(of_key.0 | VARIANT_BITS)
}

/// A number counts as its digits, and blank text as none.
fn text_of(members: &Map<String, Value>, name: &str) -> Result<Option<String>, String> {
    match members.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => {
            let text = input::pasted::line(text).trim();
            Ok((!text.is_empty()).then(|| text.to_owned()))
        }
        Some(Value::Number(number)) => Ok(Some(number.to_string())),
        Some(_) => Err(format!("`{name}` must be text or a number")),
    }
}

fn area_of(members: &Map<String, Value>) -> Result<Option<Area>, String> {
    match members.get("area") {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => text.parse().map(Some),
        Some(area) => serde_json::from_value(area.clone())
            .map(Some)
            .map_err(|_| "`area` must have the numbers x, y, width and height, from 0 to 1".to_owned()),
    }
}

fn times_of(members: &Map<String, Value>, arrival: &Arrival) -> Result<(Time, Time), String> {
    let now = Timestamp::from_microsecond(arrival.at.0).map_err(|error| error.to_string())?;
    let [start, end] = [text_of(members, "start")?, text_of(members, "end")?];
    let read_at = |now: Timestamp| {
        let now = now.to_zoned_datetime(arrival.zone.clone().unwrap_or(TimeZone::UTC));
        let read = |name: &str, text: &Option<String>, role: Role<'_>| {
            let moment = text.as_deref().map(|text| moment_of(text, role, &now, arrival.zone.is_some()));
            moment.transpose().map_err(|error| format!("`{name}`: {error}"))
        };
        let start = read("start", &start, Role::Past)?;
        let end = read("end", &end, Role::End(start.as_ref()))?;
        let [start, end] = [start, end].map(|moment| moment.map(|moment| moment.at));
        let start = start.or(end).unwrap_or(now.timestamp());
        Ok::<_, String>([start, end.unwrap_or(start)])
    };
    let [start, end] = read_at(now)?;
    let later = now.checked_add(SignedDuration::from_micros(1)).map_err(|error| error.to_string())?;
    let [later_start, later_end] = read_at(later)?;
    let time = |at: Timestamp, later| Time { at: UnixMicros(at.as_microsecond()), is_fixed: at == later };
    Ok((time(start, later_start), time(end, later_end)))
}

fn moment_of(text: &str, role: Role<'_>, now: &ZonedDateTime, knows_zone: bool) -> Result<Moment, String> {
    // Only this reader takes a bare number for Unix time. Before 1973 it is more likely a duration or a day.
    let unix = time::read_absolute(text).ok().filter(|at| at.as_second() >= 100_000_000);
    let text = unix.map_or_else(|| text.to_owned(), |at| format!("@{}", at.as_microsecond()));
    let mut moment = time::read_either(&text, role, now).map_err(|error| error.to_string())?;
    // A time of day from a clock that is a little ahead doesn't mean yesterday.
    if moment.local.is_some()
        && matches!(role, Role::Past)
        && let Ok(soon) = now.checked_add(AHEAD_MAX)
        && let Ok(ahead) = time::read_either(&text, role, &soon)
        && (now.timestamp()..=soon.timestamp()).contains(&ahead.at)
    {
        moment = ahead;
    }
    // Of a time that clocks show twice, the second is meant if that is now, and the first if the second is still to come.
    if let Some(second) = moment.second {
        let ahead = second.duration_since(now.timestamp());
        if ahead.unsigned_abs() <= AHEAD_MAX {
            moment.at = second;
        } else if ahead.is_negative() {
            return time::read(&text, role, now).map_err(|error| error.to_string());
        }
    }
    match moment.local.is_some() && !knows_zone {
        true => {
            Err("the site's time zone isn't known here, so add a zone: 2026-11-22T14:05:30+01:00".to_owned())
        }
        false => Ok(moment),
    }
}

#[cfg(test)]
mod tests {
    use api::events::EventSource;
    use serde_json::json;

    use super::*;

    /// 2023-11-14 22:13:20 UTC, an hour later in Berlin.
    const NOW: UnixMicros = UnixMicros(1_700_000_000_000_000);

    fn arrival(seconds_later: u64) -> Arrival {
        Arrival {
            at: NOW + Duration::from_secs(seconds_later),
            zone: Some(TimeZone::fixed(jiff::tz::offset(1))),
        }
    }

    fn read(body: &Value) -> Result<Posting, String> {
        Posting::read(body.to_string().as_bytes(), &arrival(0))
    }

    #[test]
    fn input_is_read_as_people_type_it() {
        let body = "\u{feff}{\"kind\": \" Door  Open\", \"text\": 17, \"label\": \"\", \"area\": \"0,0,1,1\", \"till\": 2}\r\n";
        let utf_16: Vec<u8> = body.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for body in [body.as_bytes(), &utf_16] {
            let Posting { details, start, end, .. } = Posting::read(body, &arrival(0)).unwrap();
            assert_eq!(
                (&*details.kind, details.text.as_deref(), details.label),
                ("door_open", Some("17"), None)
            );
            assert_eq!((start.at, end.at, details.area.is_some()), (NOW, NOW, true));
        }
    }

    #[test]
    fn a_tills_own_data_under_the_name_fields_does_not_cost_the_event() {
        let posting = read(&json!({ "kind": "sale", "fields": { "items": ["milk"], "total": 2 } })).unwrap();
        assert_eq!(json!(posting.details.fields), json!({ "total": 2 }));
        assert_eq!(posting.warnings.len(), 1);
    }

    #[test]
    fn a_time_has_many_forms() {
        let seconds = |body: Value| {
            let posting = read(&body).unwrap();
            [posting.start, posting.end].map(|time| (time.at.0 - NOW.0) / 1_000_000)
        };
        for start in [
            json!("2023-11-14T22:13:10Z"),
            json!("2023-11-14 23:13:10"),
            json!("23:13:10"),
            json!("-10s"),
            json!(1_699_999_990),
            json!("1699999990000"),
        ] {
            assert_eq!(seconds(json!({ "kind": "SALE", "start": start })), [-10, -10], "{start}");
        }
        assert_eq!(seconds(json!({ "kind": "sale", "start": "-10s", "end": "+4s" })), [-10, -6]);
        assert_eq!(seconds(json!({ "kind": "sale", "start": "23:13:25" })), [5, 5]);
        assert_eq!(seconds(json!({ "kind": "sale", "end": "-3s" })), [-3, -3]);
    }

    #[test]
    fn a_time_that_comes_twice_is_placed_by_its_arrival_or_refused() {
        let start = |arrives: &str| {
            let at = UnixMicros(arrives.parse::<Timestamp>().unwrap().as_microsecond());
            let arrival = Arrival { at, zone: input::zone::named("Europe/Berlin") };
            let body = br#"{"kind": "sale", "start": "2026-10-25 02:30:00", "end": "02:30:01"}"#;
            Posting::read(body, &arrival)
                .map(|posting| Timestamp::from_microsecond(posting.start.at.0).unwrap().to_string())
        };
        assert_eq!(start("2026-10-25T00:30:02Z").unwrap(), "2026-10-25T00:30:00Z");
        assert_eq!(start("2026-10-25T01:10:00Z").unwrap(), "2026-10-25T00:30:00Z");
        assert_eq!(start("2026-10-25T01:30:02Z").unwrap(), "2026-10-25T01:30:00Z");
        let refusal = start("2026-10-25T08:00:00Z").unwrap_err();
        assert!(refusal.contains("2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"), "{refusal}");
    }

    #[test]
    fn what_is_refused_names_the_cause() {
        for (body, cause) in [
            (json!([]), "JSON object"),
            (json!({ "text": "x" }), "`kind` is missing"),
            (json!({ "kind": "a/b" }), "`a/b` can't be a kind"),
            (json!({ "kind": "a", "text": "x".repeat(1001) }), "`text` has 1001 bytes"),
            (json!({ "kind": "a", "text": {} }), "`text` must be text"),
            (json!({ "kind": "a", "score": 2 }), "`score`"),
            (json!({ "kind": "a", "area": { "x": 1 } }), "`area`"),
            (json!({ "kind": "a", "start": "soon" }), "`start`: `soon` is not a time"),
            (json!({ "kind": "a", "start": "-31d" }), "30 days before"),
            (json!({ "kind": "a", "start": "2023-11-14T22:19:00Z" }), "5 minutes after"),
            (json!({ "kind": "a", "start": i64::MAX }), "`start`"),
            (json!({ "kind": "a", "start": "-1m", "end": "-2m" }), "`end` is before"),
            (json!({ "kind": "a", "start": "-61m", "end": "now" }), "at most 60 minutes"),
        ] {
            let error = read(&body).unwrap_err();
            assert!(error.contains(cause), "{body}: {error}");
        }
        let without_zone = Arrival { at: NOW, zone: None };
        let error = Posting::read(br#"{"kind":"a","start":"22:13"}"#, &without_zone).unwrap_err();
        assert!(error.contains("time zone isn't known"), "{error}");
    }

    #[test]
    fn a_repeat_differs_only_in_what_the_sender_has_fixed() {
        let first = read(&json!({ "kind": "sale", "text": "a", "start": "-10s" })).unwrap();
        let earlier = TypedEvent {
            site: String::new(),
            camera: String::new(),
            id: EventId(1),
            source: EventSource::Camera,
            start: String::new(),
            end: String::new(),
            start_us: first.start.at,
            end_us: first.end.at,
            ongoing: false,
            match_us: first.start.at,
            details: first.details,
        };
        let repeat = |body: Value| {
            Posting::read(body.to_string().as_bytes(), &arrival(60)).unwrap().difference(&earlier)
        };
        assert_eq!(repeat(json!({ "kind": "Sale", "text": "a", "start": "-10s" })), None);
        assert_eq!(repeat(json!({ "kind": "sale", "text": "a", "start": "23:13:10" })), None);
        assert_eq!(repeat(json!({ "kind": "sale", "text": "a", "start": "23:13:11" })), Some("start"));
        assert_eq!(
            repeat(json!({ "kind": "sale", "text": "a", "start": "23:13:10", "end": "+1s" })),
            Some("end")
        );
        assert_eq!(repeat(json!({ "kind": "sale", "text": "b" })), Some("text"));
    }

    #[test]
    fn a_key_names_one_event_of_one_camera() {
        let id = |site, camera, key: &str| id_of_key(&SiteId::new(site).unwrap(), camera, key.as_bytes());
        let first = id("shop-1", "till-1", "r-17").unwrap();
        assert_eq!(id("shop-1", "till-1", "\"r-17\""), Ok(first));
        for other in
            [id("shop-2", "till-1", "r-17"), id("shop-1", "door", "r-17"), id("shop-1", "till-1", "R-17")]
        {
            assert_ne!(other.unwrap(), first);
        }
        assert!(["", "é", &"x".repeat(256)].iter().all(|key| id("shop-1", "till-1", key).is_err()));
    }
}
