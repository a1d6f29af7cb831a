//! The reader of hours of recording as release 0.5.0 has it. Sites and nodes of that release read what we store and send with it.

use std::ops::Range;

use crate::hours::period::{DAY, WEEK, minute_of_day as minute_of};
use crate::{pasted, time};

const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// Returns for each half hour of the week whether it begins within the hours, or `None` if the release refuses the text.
pub(super) fn half_hours(typed: &str) -> Option<Vec<bool>> {
    let text = pasted::plain(typed).to_lowercase().replace(" to ", "-");
    let excepted = text.strip_prefix("except");
    let named = read_periods(excepted.unwrap_or(&text)).ok().filter(|named| !named.is_empty())?;
    let is_within = |minute| named.iter().any(|period| period.contains(&minute)) != excepted.is_some();
    Some((0..WEEK).step_by(30).map(is_within).collect::<Vec<_>>()).filter(|all| all.contains(&true))
}

fn read_periods(text: &str) -> Result<Vec<Range<u16>>, String> {
    let mut periods = Vec::new();
    for rule in text.split(';').map(str::trim).filter(|rule| !rule.is_empty()) {
        let (days, times) =
            rule.split_at(rule.find(|letter: char| letter.is_ascii_digit()).unwrap_or(rule.len()));
        let days = read_days(days.trim_end_matches([' ', ':', ',']))?;
        for times in if times.is_empty() { "0:00-24:00" } else { times }.split(',') {
            let (from, length) = read_times(times.trim())?;
            for start in days.iter().map(|day| day * DAY + from) {
                periods.extend([start..WEEK.min(start + length), 0..(start + length).saturating_sub(WEEK)]);
            }
        }
    }
    periods.retain(|period| !period.is_empty());
    Ok(periods)
}

fn read_days(text: &str) -> Result<Vec<u16>, String> {
    let day = |name: &str| {
        let name = name.trim().trim_end_matches('.');
        let found = (0..).zip(DAYS).find(|(_, day)| name.len() >= 2 && day.starts_with(name));
        found.map(|(number, _)| number).ok_or_else(|| format!("has `{name}`, which is no day of the week"))
    };
    let mut days = Vec::new();
    for part in if ["", "always", "daily"].contains(&text) { "mon-sun" } else { text }.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let (first, last): (u16, u16) = (day(first)?, day(last)?);
        days.extend((0..=(last + 7 - first) % 7).map(|later| (first + later) % 7));
    }
    Ok(days)
}

/// The first minute, and how many there are.
fn read_times(text: &str) -> Result<(u16, u16), String> {
    let minute = |text: &str| match text.trim() {
        "24:00" => Some(DAY),
        text => time::read_time_of_day(text).ok().filter(|time| time.second() == 0).map(minute_of),
    };
    match text.split_once('-').and_then(|(from, to)| minute(from).zip(minute(to))) {
        Some((0, DAY)) => Ok((0, DAY)),
        Some((from, to)) if from < DAY && from != to => Ok((from, (to + DAY - from) % DAY)),
        _ => Err(format!("has `{text}`, which isn't from one time of day to another")),
    }
}
