//! `[[alarm]]`: which events are alarms that a guard has to acknowledge.

use std::collections::BTreeMap;

use serde::Deserialize;
use service::config::check::Validator;
use service::config::values::{Number, Text};

use super::events::EventKeys;
use super::rules::{SECTIONS_MAX, places};
use crate::events::AlarmRule;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[alarm]]", default)]
pub struct AlarmSection {
    events: Option<Vec<Text>>,
    sites: Option<Vec<Text>>,
    labels: Option<BTreeMap<String, Text>>,
    cameras: Option<Vec<Text>>,
    hours: Option<Vec<Text>>,
    time_zone: Option<Text>,
    score_min: Option<Number>,
}

/// Returns the usual rule if there is no section.
pub fn check_alarms(sections: Vec<AlarmSection>, check: &mut Validator) -> Vec<AlarmRule> {
    if sections.is_empty() {
        return vec![AlarmRule::usual()];
    }
    if sections.len() > SECTIONS_MAX {
        check.problem(
            "alarm",
            format!("has {} sections, but at most {SECTIONS_MAX} are possible", sections.len()),
        );
        return Vec::new();
    }
    sections
        .into_iter()
        .enumerate()
        .filter_map(|(at, section)| section.check(&format!("alarm[{at}]"), check))
        .collect()
}

impl AlarmSection {
    /// `None` for `events = []`, with which a hub says that nothing is an alarm.
    fn check(self, path: &str, check: &mut Validator) -> Option<AlarmRule> {
        let Self { events, sites, labels, cameras, hours, time_zone, score_min } = self;
        if events.as_ref().is_some_and(Vec::is_empty) {
            return None;
        }
        let usual = || AlarmRule::usual().events.kinds.into_iter().map(Text).collect();
        let events = Some(events.unwrap_or_else(usual));
        let keys = EventKeys { events, cameras, hours, time_zone, score_min, ..EventKeys::default() };
        let (sites, labels) = places(path, sites, labels, check);
        Some(AlarmRule { sites, labels, events: keys.check(path, check)? })
    }
}
