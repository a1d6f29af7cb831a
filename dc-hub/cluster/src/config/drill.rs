//! `[[drill]]`: what is to be rehearsed again and again.

use std::time::Duration;

use decide::control::{DRILL_MAX, DRILL_MIN, DrillKind};
use serde::Deserialize;
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Flag, Integer, Text};
use wire::SiteId;

/// A scheduled drill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduledDrill {
    /// Empty: all sites.
    pub sites: Vec<SiteId>,
    pub kind: DrillKind,
    /// Only simulate the failure at the hub.
    pub shadow: bool,
    pub length: Duration,
    /// Time between two drills.
    pub every: Duration,
    /// Second of the day in UTC; `None`: at any time.
    pub at_s: Option<u64>,
}

/// `drill.length_s`: long enough for an unreachable site to be noticed.
const LENGTH_S: u64 = 30;
/// `drill.every_h`: a week.
const EVERY_H: u64 = 168;
/// The range of that: an hour to a year.
const EVERY_H_RANGE: std::ops::RangeInclusive<u64> = 1..=8_784;

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[drill]]", default)]
pub(super) struct DrillSection {
    sites: Option<Vec<Text>>,
    kind: Option<Text>,
    shadow: Option<Flag>,
    length_s: Option<Integer>,
    every_h: Option<Integer>,
    at: Option<Text>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum DrillKindSetting {
    #[default]
    Recorder,
    Wan,
    Site,
}

impl EnumSetting for DrillKindSetting {
    const NAMES: &'static [(&'static str, Self)] =
        &[("recorder", Self::Recorder), ("wan", Self::Wan), ("site", Self::Site)];
}

impl From<DrillKindSetting> for DrillKind {
    fn from(word: DrillKindSetting) -> Self {
        match word {
            DrillKindSetting::Recorder => Self::Recorder,
            DrillKindSetting::Wan => Self::Wan,
            DrillKindSetting::Site => Self::Site,
        }
    }
}

/// Checks all of them.
pub(super) fn check(sections: Vec<DrillSection>, check: &mut Validator) -> Vec<ScheduledDrill> {
    let planned = sections.into_iter().enumerate();
    planned.filter_map(|(at, section)| one(section, &format!("drill[{at}]"), check)).collect()
}

fn one(section: DrillSection, path: &str, check: &mut Validator) -> Option<ScheduledDrill> {
    let key = |name: &str| format!("{path}.{name}");
    let sites = section.sites.unwrap_or_default();
    let sites = sites.iter().map(|site| check.parsed(&key("sites"), &site.0, |site| SiteId::new(site)));
    let sites: Option<Vec<SiteId>> = sites.collect();
    let kind: DrillKind = check.choice::<DrillKindSetting>(&key("kind"), section.kind).into();
    let shadow = check.flag(section.shadow, true);
    if kind == DrillKind::Site && !shadow {
        let message =
            "= false is not possible for scheduled drills of kind \"site\": nobody would record the site";
        check.problem(&key("shadow"), message);
    }
    let range = DRILL_MIN.as_secs()..=DRILL_MAX.as_secs();
    let length = Duration::from_secs(check.integer(&key("length_s"), section.length_s, LENGTH_S, range));
    let every = check.integer(&key("every_h"), section.every_h, EVERY_H, EVERY_H_RANGE);
    let at_s = match section.at {
        Some(at) => Some(check.parsed(&key("at"), &at.0, time_of_day)?),
        None => None,
    };
    Some(ScheduledDrill {
        sites: sites?,
        kind,
        shadow,
        length,
        every: Duration::from_secs(every * 3600),
        at_s,
    })
}

/// Seconds after midnight.
fn time_of_day(text: &str) -> Result<u64, &'static str> {
    let wrong = "is not a time of day: write HH:MM in UTC, for example \"03:30\"";
    let time = input::time::read_time_of_day(text).map_err(|_| wrong)?;
    Ok(time.duration_since(jiff::civil::Time::midnight()).unsigned_abs().as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_of_the_day_is_hours_and_minutes() {
        assert_eq!(time_of_day("03:30"), Ok(12_600));
        assert_eq!(time_of_day("23:59"), Ok(86_340));
        for wrong in ["", "25:00", "12:60", "12", "12:3", "-1:00", "12:30:01"] {
            assert!(time_of_day(wrong).is_err(), "{wrong}");
        }
    }
}
