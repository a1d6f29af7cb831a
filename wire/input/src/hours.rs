//! Hours of the week, as people write them: `Mon-Fri 18:00-08:00; Sat, Sun`.

use std::ops::Range;

use jiff::civil::DateTime;

use crate::{pasted, time};

const DAY: u16 = 24 * 60;
const WEEK: u16 = 7 * DAY;
const BYTES_MAX: usize = 200;
const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const EXAMPLE: &str = "write, for example, \"18:00-08:00; Sat, Sun\" or \"except Mon-Fri 08:00-18:00\"";

/// Minutes since Monday 00:00: in order, apart from each other, and at least one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hours(Vec<Range<u16>>);

impl Hours {
    /// A time that passes midnight belongs to the day on which it begins. The error continues a sentence about the key.
    pub fn read(typed: &str) -> Result<Self, String> {
        if typed.len() > BYTES_MAX {
            return Err(format!("is longer than {BYTES_MAX} bytes"));
        }
        let text = pasted::plain(typed).to_lowercase().replace(['–', '—'], "-").replace(" to ", "-");
        let (text, is_inverse) =
            text.trim().strip_prefix("except").map_or((text.trim(), false), |rest| (rest, true));
        let mut named = read_periods(text).map_err(|why| format!("{why}; {EXAMPLE}"))?;
        named.sort_by_key(|period| period.start);
        named.dedup_by(|next, before| {
            let touches = next.start <= before.end;
            if touches {
                before.end = before.end.max(next.end);
            }
            touches
        });
        if is_inverse && !named.is_empty() {
            let starts = [0].into_iter().chain(named.iter().map(|period| period.end));
            let ends = named.iter().map(|period| period.start).chain([WEEK]);
            named =
                starts.zip(ends).map(|(start, end)| start..end).filter(|period| !period.is_empty()).collect();
        }
        if named.is_empty() { Err(format!("has no hour at all; {EXAMPLE}")) } else { Ok(Self(named)) }
    }

    pub fn is_always(&self) -> bool {
        self.0.contains(&(0..WEEK))
    }

    pub fn contains(&self, local: DateTime) -> bool {
        let minute =
            u16::from(local.weekday().to_monday_zero_offset().unsigned_abs()) * DAY + minute_of(local.time());
        self.0.iter().any(|period| period.contains(&minute))
    }

    pub fn includes(&self, other: &Self) -> bool {
        other
            .0
            .iter()
            .all(|part| self.0.iter().any(|whole| whole.start <= part.start && part.end <= whole.end))
    }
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

fn minute_of(time: jiff::civil::Time) -> u16 {
    u16::from(time.hour().unsigned_abs()) * 60 + u16::from(time.minute().unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_ways_to_write_the_same_hours_are_equal() {
        let expected = Hours::read("except Mon-Fri 08:00-18:00").unwrap();
        for text in [
            "Mon-Fri 0:00-8:00, 18:00-24:00; Sat, Sun",
            " daily 6pm – 8am; SATURDAY to sunday; ",
            "Su-Fr: 18:00-08:00; Sa.-Su.",
        ] {
            assert_eq!(Hours::read(text).unwrap(), expected, "{text}");
        }
        let always = Hours::read("Always").unwrap();
        assert!(
            always.is_always()
                && always.includes(&expected)
                && !expected.includes(&always)
                && !expected.is_always()
        );
    }

    #[test]
    fn a_night_belongs_to_the_day_on_which_it_begins() {
        let hours = Hours::read("Sun 22:00-06:00").unwrap();
        let times = [
            "2026-11-22T05:00",
            "2026-11-22T21:59:59",
            "2026-11-22T22:00",
            "2026-11-23T05:59:59",
            "2026-11-23T06:00",
        ];
        assert_eq!(
            times.map(|time| hours.contains(time.parse().unwrap())),
            [false, false, true, true, false]
        );
    }

    #[test]
    fn a_mistake_is_named() {
        for (text, cause) in [
            ("", "no hour"),
            ("except", "no hour"),
            ("except always", "no hour"),
            ("Mon-Fry", "`fry`"),
            ("T 8:00-9:00", "`t`"),
            ("8:00-8:00", "`8:00-8:00`"),
            ("Mon 18:00", "`18:00`"),
            ("Mon 8:00-9:00, Tue", "`tue`"),
        ] {
            assert!(Hours::read(text).unwrap_err().contains(cause), "{text}");
        }
    }
}
