//! The times of a journal. Unlike a typed one, a day such as `03/04/26` can be read by the others of its file.

use input::time::{Moment, Role, spell_offset};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use wire::text::excerpt;

/// The abbreviations that stand for one offset wherever tills use them, each with a zone that tells in which season.
/// `CST`, `BST` and `IST` have several meanings.
const ABBREVIATIONS: [(&str, &str, &str); 14] = [
    ("WET", "+00:00", "Europe/Lisbon"),
    ("WEST", "+01:00", "Europe/Lisbon"),
    ("CET", "+01:00", "Europe/Berlin"),
    ("CEST", "+02:00", "Europe/Berlin"),
    ("MEZ", "+01:00", "Europe/Berlin"),
    ("MESZ", "+02:00", "Europe/Berlin"),
    ("EET", "+02:00", "Europe/Athens"),
    ("EEST", "+03:00", "Europe/Athens"),
    ("EST", "-05:00", "America/New_York"),
    ("EDT", "-04:00", "America/New_York"),
    ("MST", "-07:00", "America/Denver"),
    ("MDT", "-06:00", "America/Denver"),
    ("PST", "-08:00", "America/Los_Angeles"),
    ("PDT", "-07:00", "America/Los_Angeles"),
];

const SITES_TIME: &str = "give --column 'HEADER=ignore' if the times are the site's";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
}

/// A time that begins with two small numbers and a year.
struct Numeric<'a> {
    first: u16,
    second: u16,
    year: u16,
    has_dots: bool,
    rest: &'a str,
}

impl<'a> Numeric<'a> {
    fn of(text: &'a str) -> Option<Self> {
        let (day, rest) = text.split_once(' ').unwrap_or((text, ""));
        let numbers: Option<Vec<u16>> =
            day.trim_end_matches(',').split(['.', '/', '-']).map(|digits| digits.parse().ok()).collect();
        let [first @ 1..=31, second @ 1..=31, year] = numbers?[..] else { return None };
        Some(Self {
            first,
            second,
            year: if year < 100 { 2000 + year } else { year },
            has_dots: day.contains('.'),
            rest,
        })
    }

    fn order(&self) -> Option<DateOrder> {
        let day_first = (self.first > 12 || self.has_dots).then_some(DateOrder::DayFirst);
        (self.second > 12).then_some(DateOrder::MonthFirst).or(day_first)
    }
}

impl DateOrder {
    /// The one that some of these times need, unless others need the other.
    pub(super) fn of(times: impl Iterator<Item = String>) -> Option<Self> {
        let mut needed = times.filter_map(|time| Numeric::of(&time)?.order());
        needed.next().filter(|first| needed.all(|other| other == *first))
    }
}

/// Reads the time of a row. `zone` applies unless the time names its own.
pub(super) fn read(written: &str, zone: Option<&str>, order: Option<DateOrder>) -> Result<Moment, String> {
    let mut text = input::pasted::plain(written);
    if let Some(numeric @ Numeric { first, second, year, rest, .. }) = Numeric::of(&text) {
        let (month, day) = match order.or(numeric.order()) {
            Some(DateOrder::DayFirst) => (second, first),
            None if first != second => {
                return Err(format!(
                    "in `{}`, day and month can't be told apart: give --date-order dmy or mdy",
                    excerpt(written)
                ));
            }
            _ => (first, second),
        };
        text = format!("{year}-{month:02}-{day:02} {rest}");
    }
    let incomplete =
        || format!("`{}` is no day with a time of day, such as 2026-11-22 14:05:30", excerpt(written));
    if !text.contains(':') {
        return Err(incomplete());
    }
    let mut moment = moment_of(&text)?;
    if let Some(zone) = zone.filter(|_| moment.local.is_some()) {
        moment = in_zone(&text, zone).ok_or_else(|| {
            let zone = excerpt(zone);
            format!("`{zone}` names no single time zone: write one such as Europe/Berlin, +01:00 or UTC, or {SITES_TIME}")
        })?;
        check_season(zone, moment.at)?;
    }
    match moment.at.to_zoned_datetime(TimeZone::UTC).year() >= 2000 {
        true => Ok(moment),
        false => Err(incomplete()),
    }
}

/// Refuses an abbreviation such as `EST` in summer, since some tills write it all year for the time on their clock.
fn check_season(zone: &str, at: Timestamp) -> Result<(), String> {
    let Some((name, offset, home)) = abbreviation(zone) else { return Ok(()) };
    match input::zone::named(home).is_none_or(|home| spell_offset(home.to_offset(at)) == offset) {
        true => Ok(()),
        false => {
            Err(format!("`{name}` is out of season on that day: write {offset} or {home}, or {SITES_TIME}"))
        }
    }
}

fn abbreviation(zone: &str) -> Option<(&'static str, &'static str, &'static str)> {
    ABBREVIATIONS.into_iter().find(|(name, ..)| zone.eq_ignore_ascii_case(name))
}

/// Whether a value is surely a time zone. A number with a sign, such as `-5`, may be an amount.
pub(super) fn is_zone(value: &str) -> bool {
    value.contains(|letter: char| letter == ':' || letter.is_alphabetic())
        && in_zone("2026-01-15 12:00", value).is_some()
}

pub(super) fn is_am_or_pm(value: &str) -> bool {
    ["am", "pm", "a.m.", "p.m."].iter().any(|half| value.eq_ignore_ascii_case(half))
}

pub(super) fn is_time_of_day(value: &str) -> bool {
    value.contains(':') && moment_of(&format!("2026-01-15 {value}")).is_ok()
}

fn in_zone(time: &str, zone: &str) -> Option<Moment> {
    let zone = abbreviation(zone).map_or(zone, |(_, offset, _)| offset);
    moment_of(&format!("{time} {zone}")).ok().filter(|moment| moment.local.is_none())
}

fn moment_of(text: &str) -> Result<Moment, String> {
    // A time that counts from now ends up near 1970.
    let never = Timestamp::UNIX_EPOCH.to_zoned_datetime(TimeZone::UTC);
    input::time::read_either(text, Role::Start, &never).map_err(|error| error.to_string())
}
