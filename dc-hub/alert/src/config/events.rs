//! The keys of an `[[alert]]` that tells of events.

use std::ops::RangeInclusive;
use std::time::Duration;

use input::hours::{Period, WrittenHours, doubts_of_list};
use jiff::tz::TimeZone;
use service::config::check::Validator;
use service::config::values::{Flag, Integer, Number, Text};
use wire::StreamId;

use super::values::{self, filter};
use crate::events::EventFilter;

const PAUSE_S: u64 = 300;
/// Site and standby may both find an event, with starts that differ by less than the least.
const PAUSE_S_RANGE: RangeInclusive<u64> = 2..=86_400;
const ALARMS_AFTER_S_RANGE: RangeInclusive<u64> = 0..=43_200;

#[derive(Default)]
pub(super) struct EventKeys {
    pub(super) events: Option<Vec<Text>>,
    pub(super) cameras: Option<Vec<Text>>,
    pub(super) hours: Option<Vec<Text>>,
    pub(super) time_zone: Option<Text>,
    pub(super) score_min: Option<Number>,
    pub(super) pause_s: Option<Integer>,
    pub(super) picture: Option<Flag>,
    pub(super) alarms_after_s: Option<Integer>,
}

impl EventKeys {
    /// `None` for a section about problems.
    pub(super) fn check(self, path: &str, check: &mut Validator) -> Option<EventFilter> {
        let key = |name: &str| format!("{path}.{name}");
        let after_s = |after| check.integer(&key("alarms_after_s"), Some(after), 0, ALARMS_AFTER_S_RANGE);
        let alarms_after = self.alarms_after_s.map(after_s).map(Duration::from_secs);
        if self.events.is_none() && alarms_after.is_none() {
            let set = [
                ("cameras", self.cameras.is_some()),
                ("hours", self.hours.is_some()),
                ("time_zone", self.time_zone.is_some()),
                ("score_min", self.score_min.is_some()),
                ("pause_s", self.pause_s.is_some()),
                ("picture", self.picture.is_some()),
            ];
            for (name, _) in set.into_iter().filter(|(_, is_set)| *is_set) {
                check.problem(&key(name), "is only for events; add, for example, events = [\"motion\"]");
            }
            return None;
        }
        if self.events.as_ref().is_some_and(Vec::is_empty) {
            check.problem(&key("events"), "is empty; name kinds of events, for example [\"motion\"]");
        }
        let time_zone: Option<TimeZone> =
            self.time_zone.and_then(|zone| check.parsed(&key("time_zone"), &zone.0, values::time_zone));
        let hours: Vec<_> = self.hours.iter().flatten().map(|text| text.0.as_str()).collect();
        for doubt in doubts_of_list(&hours) {
            check.doubt(&key("hours"), doubt);
        }
        // Repeats are one alarm already.
        let usual_pause_s = if alarms_after.is_some() { *PAUSE_S_RANGE.start() } else { PAUSE_S };
        Some(EventFilter {
            alarms_after,
            kinds: filter(&key("events"), self.events.filter(|kinds| !kinds.is_empty()), kind, check),
            cameras: filter(&key("cameras"), self.cameras, camera, check),
            hours: filter(&key("hours"), self.hours, periods, check).concat(),
            time_zone,
            score_min: check.number(&key("score_min"), self.score_min, 0.0..=1.0).unwrap_or_default() as f32,
            pause: Duration::from_secs(check.integer(
                &key("pause_s"),
                self.pause_s,
                usual_pause_s,
                PAUSE_S_RANGE,
            )),
            picture: check.flag(self.picture, true),
        })
    }
}

fn periods(text: &str) -> Result<Vec<Period>, String> {
    WrittenHours::read(text).map(|written| written.periods)
}

fn kind(text: &str) -> Result<String, String> {
    let kind = text.trim().to_lowercase().replace(' ', "_");
    api::events::check_kind(&kind)
        .map_err(|why| format!("has `{}`, but {why}", wire::text::excerpt(text)))?;
    Ok(kind)
}

fn camera(text: &str) -> Result<String, String> {
    let stream = StreamId::new(text.trim(), "main").map_err(|error| error.to_string())?;
    Ok(stream.camera().to_owned())
}
