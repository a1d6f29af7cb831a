//! The hours of the week in which events are told.

use jiff::Zoned;
use jiff::civil::Time;
use serde::Serialize;

const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const DAY_MINUTES: u16 = 24 * 60;
const FORMS: &str = "write, for example, \"22:00-06:00\", \"mon-fri 20:00-07:00\" or \"sun\"";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Hours {
    /// On which it begins, from Monday on.
    days: [bool; 7],
    /// Minutes of the day. Unless `to` is later, it ends on the next day.
    from: u16,
    to: u16,
}

impl Hours {
    /// Days, times, or both. The error continues a sentence that begins with the setting's name.
    pub fn parse(typed: &str) -> Result<Self, String> {
        let text = typed.to_lowercase().replace(['–', '—', '−'], "-").replace(" to ", "-");
        let (days, times) = text.split_at(text.find(|c: char| c.is_ascii_digit()).unwrap_or(text.len()));
        let read = || {
            let (from, to) = match times.split_once('-') {
                Some((from, to)) => (minutes(from)?, minutes(to)?),
                None => (times.is_empty() && !days.trim().is_empty()).then_some((0, 0))?,
            };
            Some(Self { days: read_days(days)?, from, to })
        };
        read().ok_or_else(|| format!("has `{}`, which are no hours; {FORMS}", wire::text::excerpt(typed)))
    }

    pub fn contain(&self, at: &Zoned) -> bool {
        let (day, minute) = (at.weekday().to_monday_zero_offset() as usize, of_day(at.time()));
        match self.from < self.to {
            true => self.days[day] && (self.from..self.to).contains(&minute),
            false => self.days[day] && minute >= self.from || self.days[(day + 6) % 7] && minute < self.to,
        }
    }
}

fn of_day(time: Time) -> u16 {
    (time.hour() as u16 * 60 + time.minute() as u16) % DAY_MINUTES
}

fn minutes(text: &str) -> Option<u16> {
    match text.trim() {
        "24:00" => Some(0),
        text => input::time::read_time_of_day(text).ok().map(of_day),
    }
}

fn read_days(text: &str) -> Option<[bool; 7]> {
    let day = |name: &str| {
        let name = name.trim().trim_end_matches(['.', ':']);
        DAYS.iter().position(|day| name.len() >= 2 && day.starts_with(name))
    };
    let mut days = [text.trim().is_empty(); 7];
    for span in text.split(',').filter(|span| !span.trim().is_empty()) {
        let (first, last) = span.split_once('-').unwrap_or((span, span));
        let (first, last) = (day(first)?, day(last)?);
        (0..=(last + 7 - first) % 7).for_each(|later| days[(first + later) % 7] = true);
    }
    days.contains(&true).then_some(days)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 21 December 2026 is a Monday.
    fn contain(hours: &str, day_and_time: &str) -> bool {
        Hours::parse(hours).unwrap().contain(&format!("2026-12-{day_and_time}[UTC]").parse().unwrap())
    }

    #[test]
    fn a_night_belongs_to_the_day_on_which_it_begins() {
        for (at, is_in) in [("25T22:00", true), ("26T05:59", true), ("26T06:00", false), ("26T23:00", false)]
        {
            assert_eq!(contain("mon-fri 22:00-06:00", at), is_in, "{at}");
        }
        assert!(!contain("mon-fri 22:00-06:00", "21T03:00"), "Sunday's night");
        assert!(contain("sat-mon", "21T23:59") && !contain("sat-mon", "22T00:00"));
        assert!(contain("08:00-24:00", "23T23:59") && !contain("08:00-24:00", "23T00:00"));
    }

    #[test]
    fn hours_are_read_as_people_type_them() {
        for typed in ["Mon–Fri 22:00 – 06:00", "monday to friday 10pm to 6am", "mo,tu, we-fr 22:00-6:00"]
        {
            assert_eq!(Hours::parse(typed), Hours::parse("mon-fri 22:00-06:00"), "{typed}");
        }
        for typed in ["", ",", "22:00", "night", "s 08:00-09:00", "25:00-26:00", "mon- 08:00-09:00"] {
            assert!(Hours::parse(typed).is_err(), "{typed}");
        }
    }
}
