//! Which events a rule tells of.

use std::time::Duration;

use api::events::TypedEvent;
use input::hours::Period;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct EventFilter {
    /// At least one, except in a rule about alarms, where none stands for all.
    pub kinds: Vec<String>,
    /// Empty: all, as with `hours`.
    pub cameras: Vec<String>,
    pub hours: Vec<Period>,
    /// `None`: each site's own.
    pub time_zone: Option<TimeZone>,
    /// An event without a score always passes.
    pub score_min: f32,
    /// After an event of a camera was told, its events are left out for this long.
    pub pause: Duration,
    pub picture: bool,
    /// With it, the rule tells only of alarms that nobody has acknowledged for so long.
    pub alarms_after: Option<Duration>,
}

impl EventFilter {
    /// Whether it chooses what has happened, wherever and whenever.
    pub fn is_about(&self, event: &TypedEvent) -> bool {
        (self.kinds.is_empty() || self.kinds.contains(&event.details.kind))
            && (self.cameras.is_empty() || self.cameras.contains(&event.camera))
            && event.details.score.is_none_or(|score| score >= self.score_min)
    }

    /// Without any time zone the hours are unknown, and one message too many is the lesser harm.
    pub fn is_in_hours(&self, event: &TypedEvent, of_site: Option<&TimeZone>) -> bool {
        let start = Timestamp::from_microsecond(event.start_us.0).ok();
        let Some((zone, start)) = self.time_zone.as_ref().or(of_site).zip(start) else { return true };
        let start = zone.to_datetime(start);
        self.hours.is_empty() || self.hours.iter().any(|period| period.contains(start))
    }

    pub(crate) fn describe(&self) -> Value {
        let Self { kinds, cameras, hours, time_zone, score_min, pause, picture, alarms_after } = self;
        let zone = time_zone.as_ref().and_then(TimeZone::iana_name);
        // Its digest is part of a rule's stored name, so this form must stay.
        let period = |Period { days, from, to }: &Period| json!({ "days": days, "from": from, "to": to });
        let hours: Vec<_> = hours.iter().map(period).collect();
        let events = json!([kinds, cameras, hours, zone, score_min, pause.as_secs(), picture]);
        alarms_after.map_or_else(|| events.clone(), |after| json!([events, after.as_secs()]))
    }
}
