//! The grammar of a time: a day, a time of day and a zone, in any order.

use jiff::civil::{Date, Time, Weekday};
use jiff::fmt::strtime;
use jiff::fmt::temporal::{DateTimeParser, Pieces, TimeZoneAnnotationKind};
use jiff::tz::{Offset, TimeZone};

pub(super) const FORMS: &str =
    "14:05, \"yesterday 14:05\", \"2026-11-22 14:05\", 2026-11-22T14:05:00Z or -2h";

/// What to write instead.
pub(super) type Advice = String;

#[derive(Clone, Debug, Default)]
pub(super) struct Written {
    pub(super) day: Option<Day>,
    pub(super) clock: Option<Clock>,
    pub(super) offset: Option<Offset>,
    pub(super) zone: Option<TimeZone>,
    /// Such as CET. Only a zone can say what it stands for.
    pub(super) abbreviation: Option<String>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Day {
    Date(Date),
    AfterToday(i8),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Clock {
    pub(super) time: Time,
    /// `24:00`, the end of the day.
    pub(super) is_next_day: bool,
}

impl Written {
    pub(super) fn parse(text: &str) -> Result<Self, Advice> {
        match Pieces::parse(text) {
            Ok(pieces) => Self::from_iso(&pieces),
            Err(_) => Self::from_words(text),
        }
    }

    fn from_iso(pieces: &Pieces<'_>) -> Result<Self, Advice> {
        let offset = pieces.to_numeric_offset();
        let zone = match pieces.time_zone_annotation().map(|annotation| annotation.kind()) {
            _ if offset.is_some() => None,
            Some(TimeZoneAnnotationKind::Named(name)) => {
                Some(crate::zone::named(name.as_str()).ok_or_else(zone_advice)?)
            }
            _ => pieces.to_time_zone().map_err(|_| zone_advice())?,
        };
        Ok(Self {
            day: Some(Day::Date(pieces.date())),
            clock: pieces.time().map(|time| Clock { time, is_next_day: false }),
            offset,
            zone,
            abbreviation: None,
        })
    }

    fn from_words(text: &str) -> Result<Self, Advice> {
        let (mut written, mut spelt, mut weekday) = (Self::default(), Vec::new(), None);
        for word in words(text) {
            if let Some(day) = day(&word)? {
                set(&mut written.day, day)?;
            } else if let Some(clock) = clock(&word) {
                set(&mut written.clock, clock)?;
            } else if let Some(offset) = offset(&word).filter(|_| written.clock.is_some()) {
                set(&mut written.offset, offset)?;
            } else if let Some(named) = day_of_week(&word) {
                set(&mut weekday, named)?;
            } else if month(&word).is_some() || word.trim_end_matches('.').parse::<u16>().is_ok() {
                spelt.push(word);
            } else if word.contains('/') && word.starts_with(char::is_alphabetic) {
                set(&mut written.zone, crate::zone::named(&word).ok_or_else(zone_advice)?)?;
            } else if (3..=5).contains(&word.len()) && word.bytes().all(|byte| byte.is_ascii_alphabetic()) {
                set(&mut written.abbreviation, word.to_ascii_uppercase())?;
            } else if word != "at" {
                return Err(FORMS.to_owned());
            }
        }
        if !spelt.is_empty() {
            set(&mut written.day, Day::Date(spelt_date(&spelt).ok_or(FORMS)?))?;
        }
        match (weekday, written.day) {
            (None, None) if written.clock.is_none() => Err(FORMS.to_owned()),
            (None, _) if written.clock.is_none() && written.abbreviation.is_some() => Err(FORMS.to_owned()),
            (None, _) => Ok(written),
            (Some(weekday), Some(Day::Date(date))) if date.weekday() == weekday => Ok(written),
            (Some(_), Some(Day::Date(date))) => {
                Err(format!("it again, since {date} is a {}", date.strftime("%A")))
            }
            (Some(_), _) => Err(FORMS.to_owned()),
        }
    }
}

pub(super) fn zone_advice() -> Advice {
    "its zone as UTC, as an offset such as +01:00, or as a name such as Europe/Berlin".to_owned()
}

fn set<T>(part: &mut Option<T>, value: T) -> Result<(), Advice> {
    if part.replace(value).is_none() { Ok(()) } else { Err(format!("one time, such as {FORMS}")) }
}

/// In lower case. `2:05 PM` becomes one word, and `2025-3-4T14:05+01:00` three.
fn words(text: &str) -> Vec<String> {
    let text = text.to_ascii_lowercase().replace("a.m.", "am").replace("p.m.", "pm");
    let text = text.replace(", ", " ").replace(['(', ')', '[', ']'], " ");
    let mut words: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        // A journal's column for AM and PM may follow a time that has an offset.
        if matches!(word, "am" | "pm")
            && let Some(time) = words.iter_mut().rfind(|earlier| !earlier.starts_with(['+', '-']))
        {
            time.push_str(word);
            continue;
        }
        let is_time = |(date, time): &(&str, &str)| time.contains(':') && !date.contains(char::is_alphabetic);
        let (date, time) = word.split_once('t').filter(is_time).unwrap_or(("", word));
        let zone =
            time.find(':').and_then(|colon| Some(colon + time[colon..].find(['+', '-', 'z', 'u', 'g'])?));
        let (time, zone) = time.split_at(zone.unwrap_or(time.len()));
        words.extend([date, time, zone].into_iter().filter(|word| !word.is_empty()).map(str::to_owned));
    }
    words
}

fn day(word: &str) -> Result<Option<Day>, Advice> {
    if let Some(at) = ["yesterday", "today", "tomorrow"].iter().position(|name| *name == word) {
        return Ok(Some(Day::AfterToday(at as i8 - 1)));
    }
    let Some(separator) = word.chars().find(|c| ['-', '.', '/'].contains(c)) else { return Ok(None) };
    let numbers: Option<Vec<u16>> = word.split(separator).map(|digits| digits.parse().ok()).collect();
    let (year, month, day) = match numbers.as_deref() {
        Some(&[year @ 1000..=9999, month, day]) => (year, month, day),
        Some(&[day, month, year @ 1000..=9999]) if separator == '.' || day > 12 || day == month => {
            (year, month, day)
        }
        Some(&[month, day @ 13..=31, year @ 1000..=9999]) => (year, month, day),
        Some(&[a, b, year @ 1000..=9999]) => {
            return Err(format!(
                "{year}-{a:02}-{b:02} or {year}-{b:02}-{a:02}, since day and month can't be told apart"
            ));
        }
        Some([_, _, _]) => return Err("the year with four digits, as in 2026-11-22".to_owned()),
        _ => return Ok(None),
    };
    let date = format!("{year}-{month:02}-{day:02}");
    date.parse()
        .map(|date| Some(Day::Date(date)))
        .map_err(|_| format!("a day that exists; there is no {date}"))
}

/// `9:05`, `14:05:30.25`, `24:00`, `2pm`, `2:05pm`.
pub(super) fn clock(word: &str) -> Option<Clock> {
    let halves = [("am", 0), ("pm", 12)];
    let half = halves.iter().find_map(|(name, hours)| Some((word.strip_suffix(name)?, *hours)));
    let digits = half.map_or(word, |(digits, _)| digits);
    let (hour, rest) = digits.split_once(':').or(half.map(|_| (digits, "00")))?;
    let hour: u8 = hour.parse().ok().filter(|_| hour.len() <= 2 && !hour.starts_with('+'))?;
    let (hour, is_next_day) = match (half, hour) {
        (None, 24) => (0, true),
        (None, _) => (hour, false),
        (Some((_, hours)), 1..=12) => (hour % 12 + hours, false),
        (Some(_), _) => return None,
    };
    // jiff would skip a zone.
    let is_plain = rest.bytes().all(|byte| byte.is_ascii_digit() || b":.,".contains(&byte));
    let time: Time = format!("{hour:02}:{rest}").parse().ok().filter(|_| is_plain)?;
    (!is_next_day || time == Time::midnight()).then_some(Clock { time, is_next_day })
}

/// `z`, `utc`, `+01:00`, `-0500`, `gmt+1`.
fn offset(word: &str) -> Option<Offset> {
    if ["z", "utc", "gmt"].contains(&word) {
        return Some(Offset::UTC);
    }
    let signed = word.strip_prefix("utc").or(word.strip_prefix("gmt")).unwrap_or(word);
    let (sign, digits) = signed.split_at_checked(1).filter(|(sign, _)| ["+", "-"].contains(sign))?;
    let zero = if digits.split(':').next()?.len() == 1 { "0" } else { "" };
    DateTimeParser::new().parse_time_zone(format!("{sign}{zero}{digits}")).ok()?.to_fixed_offset().ok()
}

fn day_of_week(word: &str) -> Option<Weekday> {
    ["%a", "%A"].iter().find_map(|form| strtime::parse(form, word).ok()?.weekday())
}

fn month(word: &str) -> Option<i8> {
    ["%b", "%B"].iter().find_map(|form| strtime::parse(form, word.trim_end_matches('.')).ok()?.month())
}

/// `26 nov 2025` or `november 26 2025`.
fn spelt_date(words: &[String]) -> Option<Date> {
    let [first, second, year] = words else { return None };
    let (month, day) = month(first).map(|month| (month, second)).or_else(|| Some((month(second)?, first)))?;
    let year = year.parse().ok().filter(|year| *year >= 1000)?;
    Date::new(year, month, day.trim_end_matches('.').parse().ok()?).ok()
}
