//! The same time of day on some days of the week.

use std::ops::Range;

use jiff::civil::{DateTime, Time};

pub(super) const HOUR: u16 = 60;
pub(super) const NOON: u16 = 12 * HOUR;
pub(super) const DAY: u16 = 24 * HOUR;
pub(super) const WEEK: u16 = 7 * DAY;
const SHORT_NAMES: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

/// A stretch of up to 24 hours that begins on each of some days, such as `Mon-Fri 18:00-08:00`.
///
/// The names of alert rules depend on the order of periods, so the order of the members must stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// The days on which it begins, from Monday on.
    pub days: [bool; 7],
    /// The minute of the day at which it begins.
    pub from: u16,
    /// The minute of the day at which it ends. Unless that is later than `from`, it is one of the next day.
    pub to: u16,
}

impl Period {
    pub fn contains(self, local: DateTime) -> bool {
        let minute = minute_of_week(local);
        self.ranges().any(|range| range.contains(&minute))
    }

    /// Returns its minutes since Monday 00:00. What passes the end of the week continues at its beginning.
    pub(super) fn ranges(self) -> impl Iterator<Item = Range<u16>> {
        let length = if self.from < self.to { self.to - self.from } else { self.to + DAY - self.from };
        let starts =
            (0..7u16).filter(move |day| self.days[usize::from(*day)]).map(move |day| day * DAY + self.from);
        starts
            .flat_map(move |start| {
                [start..WEEK.min(start + length), 0..(start + length).saturating_sub(WEEK)]
            })
            .filter(|range| !range.is_empty())
    }

    /// The portable spelling has no time such as `08:00-08:00`, so this cuts one at midnight.
    fn without_equal_ends(self) -> Vec<Self> {
        if self.from != self.to || self.from == 0 {
            return vec![self];
        }
        let mut next_days = self.days;
        next_days.rotate_right(1);
        vec![Self { to: 0, ..self }, Self { days: next_days, from: 0, to: self.to }]
    }
}

/// Returns the minutes of the periods, in order and apart from each other.
pub(super) fn joined(periods: &[Period]) -> Vec<Range<u16>> {
    let mut ranges: Vec<_> = periods.iter().flat_map(|period| period.ranges()).collect();
    ranges.sort_by_key(|range| range.start);
    ranges.dedup_by(|next, before| {
        let touches = next.start <= before.end;
        if touches {
            before.end = before.end.max(next.end);
        }
        touches
    });
    ranges
}

/// The two portable ways to write periods.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Spelling {
    Usual,
    /// Whole days get their times, and times before 13:00 get am or pm, so that nothing is in doubt.
    Explicit,
}

/// Writes periods in a portable spelling.
pub(super) fn spell(periods: &[Period], spelling: Spelling) -> String {
    let periods: Vec<_> = periods.iter().flat_map(|period| period.without_equal_ends()).collect();
    let rule = |alike: &[Period]| {
        let days = alike[0].days;
        let times: Vec<_> =
            alike.iter().map(|period| spell_times(period.from, period.to, spelling)).collect();
        let is_all_day = alike.iter().any(|period| period.from == period.to);
        match (days == [true; 7], is_all_day) {
            (true, true) => "always".to_owned(),
            (true, false) => times.join(", "),
            (false, true) if spelling == Spelling::Usual => spell_days(days),
            (false, _) => format!("{} {}", spell_days(days), times.join(", ")),
        }
    };
    periods.chunk_by(|one, next| one.days == next.days).map(rule).collect::<Vec<_>>().join("; ")
}

/// Writes two minutes of the day as `08:00-18:00`, or as `9:00am-5:00am`.
pub(super) fn spell_times(from: u16, to: u16, spelling: Spelling) -> String {
    if spelling == Spelling::Explicit && [from, to].iter().all(|minute| (HOUR..NOON + HOUR).contains(minute))
    {
        let half = |minute: u16| if minute < NOON { "am" } else { "pm" };
        return [from, to]
            .map(|minute| format!("{}:{:02}{}", minute / 60, minute % 60, half(minute)))
            .join("-");
    }
    let to = if to == 0 { DAY } else { to };
    format!("{:02}:{:02}-{:02}:{:02}", from / 60, from % 60, to / 60, to % 60)
}

fn spell_days(days: [bool; 7]) -> String {
    let chosen: Vec<_> = (0..7).filter(|day| days[*day]).collect();
    let span = |run: &[usize]| match *run {
        [first, .., last] => format!("{}-{}", SHORT_NAMES[first], SHORT_NAMES[last]),
        _ => SHORT_NAMES[run[0]].to_owned(),
    };
    chosen.chunk_by(|day, next| day + 1 == *next).map(span).collect::<Vec<_>>().join(", ")
}

pub(super) fn minute_of_day(time: Time) -> u16 {
    u16::from(time.hour().unsigned_abs()) * 60 + u16::from(time.minute().unsigned_abs())
}

pub(super) fn minute_of_week(local: DateTime) -> u16 {
    u16::from(local.weekday().to_monday_zero_offset().unsigned_abs()) * DAY + minute_of_day(local.time())
}
