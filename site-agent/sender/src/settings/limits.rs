//! `[[uplink.limit]]`: rate limits of traffic classes by line and time of day.

use input::time::read_time_of_day;
use jiff::civil::Time;
use serde::Deserialize;
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Number, Text};

use super::defaults;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficClass {
    /// Video that is just being recorded.
    Live,
    /// Earlier footage that the hub is missing.
    Backlog,
    /// Footage that somebody has requested.
    Fetch,
}

#[derive(Clone, Debug, PartialEq)]
pub struct TrafficClassLimit {
    pub class: TrafficClass,
    /// The name of the only line on which it applies.
    pub path: Option<String>,
    /// The daily period in which the limit applies; it may span midnight. Always if `None`.
    pub hours: Option<(Time, Time)>,
    pub most: RateAllowance,
}

/// The maximum rate of a traffic class.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum RateAllowance {
    /// Bits per second, including packet headers.
    Rate(f64),
    /// A fraction of the link's measured capacity.
    Share(f64),
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[uplink.limit]]", default)]
pub struct LimitSection {
    pub class: Option<Text>,
    pub path: Option<Text>,
    pub from: Option<Text>,
    pub to: Option<Text>,
    pub rate_mbit_max: Option<Number>,
    pub percent_max: Option<Number>,
}

/// [`TrafficClass`] as written in the configuration. The key is required, but [`EnumSetting`] needs a default.
#[derive(Clone, Copy, Default, PartialEq)]
enum TrafficClassSetting {
    Live,
    #[default]
    Backlog,
    Fetch,
}

impl EnumSetting for TrafficClassSetting {
    const NAMES: &'static [(&'static str, Self)] =
        &[("live", Self::Live), ("backlog", Self::Backlog), ("fetch", Self::Fetch)];
}

/// `path` is the section's key.
pub fn validate_limit(section: LimitSection, path: &str, check: &mut Validator) -> Option<TrafficClassLimit> {
    let at = |key: &str| format!("{path}.{key}");
    let given = check.required(&at("class"), section.class, "class = \"backlog\"");
    let class = given.map(|word| match check.choice(&at("class"), Some(Text(word))) {
        TrafficClassSetting::Live => TrafficClass::Live,
        TrafficClassSetting::Backlog => TrafficClass::Backlog,
        TrafficClassSetting::Fetch => TrafficClass::Fetch,
    });
    let hours = hours(section.from, section.to, path, check);
    let line = section.path.map(|name| name.0);
    // Stopping live video on all lines would only turn it into backlog.
    let least = if class == Some(TrafficClass::Live) && line.is_none() {
        *defaults::RATE_MBIT_RANGE.start()
    } else {
        0.0
    };
    let rate = check.number(&at("rate_mbit_max"), section.rate_mbit_max, least..=defaults::LIMIT_MBIT_MAX);
    let percent = check.number(&at("percent_max"), section.percent_max, defaults::PERCENT_RANGE);
    let most = match (rate, percent) {
        (Some(mbit), None) => RateAllowance::Rate(mbit * 1e6),
        (None, Some(percent)) => RateAllowance::Share(percent / 100.0),
        (Some(_), Some(_)) => {
            check.problem(
                &at("percent_max"),
                "both rate_mbit_max and percent_max are given; keep one of them",
            );
            return None;
        }
        (None, None) => {
            check.missing(&at("rate_mbit_max"), "is missing; add rate_mbit_max = 4 or percent_max = 50");
            return None;
        }
    };
    Some(TrafficClassLimit { class: class?, path: line, hours: hours?, most })
}

/// The outer `None` means that the hours are invalid.
fn hours(
    from: Option<Text>,
    to: Option<Text>,
    path: &str,
    check: &mut Validator,
) -> Option<Option<(Time, Time)>> {
    let at = |key: &str| format!("{path}.{key}");
    match (from, to) {
        (None, None) => Some(None),
        (Some(_), None) => {
            check.missing(&at("to"), "is missing, but `from` is set; add to = \"20:00\"");
            None
        }
        (None, Some(_)) => {
            check.missing(&at("from"), "is missing, but `to` is set; add from = \"08:00\"");
            None
        }
        (Some(from), Some(to)) => {
            let from = check.parsed(&at("from"), &from.0, read_time_of_day);
            let to = check.parsed(&at("to"), &to.0, read_time_of_day);
            let (from, to) = (from?, to?);
            if from == to {
                check.problem(&at("to"), "is the same as from; leave both out for the whole day");
            }
            Some(Some((from, to)))
        }
    }
}
