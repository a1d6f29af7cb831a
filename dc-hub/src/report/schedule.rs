//! Which report is due.

use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use wire::backoff::Backoff;
use wire::{TimeRange, UnixMicros};

/// A report that couldn't be sent within this time is given up.
pub(super) const LATE_MAX: Duration = Duration::from_secs(12 * 3600);
const RETRY: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(15 * 60));

pub(super) struct Schedule<'a> {
    pub(super) at: Time,
    pub(super) zone: &'a TimeZone,
}

impl Schedule<'_> {
    /// The period of the report that is to be sent now. `last` is the end of the last one sent. No calendar day has two, even if
    /// `at` is changed, and periods adjoin when the clocks are changed.
    pub(super) fn due(&self, last: Option<UnixMicros>, now: UnixMicros) -> Option<TimeRange> {
        let today = self.day_of(now)?;
        let day = if self.on(today)? <= now { today } else { today.yesterday().ok()? };
        let (from, to) = (self.on(day.yesterday().ok()?)?, self.on(day)?);
        // A mark that is days ahead comes from a clock that was wrong.
        let last = last.filter(|last| last.since(now) < 4 * LATE_MAX);
        let is_sent = last.is_some_and(|last| last >= to || self.day_of(last) == Some(day));
        (!is_sent && now.since(to) < LATE_MAX).then_some(TimeRange::new(from, to))
    }

    fn day_of(&self, at: UnixMicros) -> Option<Date> {
        Some(self.zone.to_datetime(Timestamp::from_microsecond(at.0).ok()?).date())
    }

    /// A time that the clocks skip is an hour later, and one that they repeat is the first.
    fn on(&self, day: Date) -> Option<UnixMicros> {
        Some(UnixMicros(self.zone.to_timestamp(day.to_datetime(self.at)).ok()?.as_microsecond()))
    }
}

/// The pause after so many failures in a row.
pub(super) fn retry_after(failures: u32) -> Duration {
    RETRY.after(failures.saturating_sub(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> UnixMicros {
        UnixMicros(text.parse::<Timestamp>().unwrap().as_microsecond())
    }

    fn berlin() -> TimeZone {
        TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap()
    }

    #[test]
    fn a_year_has_one_report_a_day_and_their_periods_adjoin() {
        // The clocks skip this time in March, and repeat it in October.
        let schedule = Schedule { at: Time::constant(2, 30, 0, 0), zone: &berlin() };
        let (mut now, mut periods) = (at("2026-01-01T00:00Z"), Vec::<TimeRange>::new());
        while now < at("2027-01-01T00:00Z") {
            periods.extend(schedule.due(periods.last().map(|last| last.end), now));
            now = now + Duration::from_secs(1800);
        }
        assert_eq!(periods.len(), 365);
        assert!(periods.windows(2).all(|pair| pair[0].end == pair[1].start));
    }

    #[test]
    fn a_late_report_is_sent_for_twelve_hours_and_no_day_has_two() {
        let schedule = Schedule { at: Time::constant(7, 0, 0, 0), zone: &berlin() };
        let due = |last: &str, now: &str| schedule.due(Some(at(last)), at(now)).map(|time| time.end);
        let morning = Some(at("2026-11-22T06:00Z"));
        assert_eq!(due("2026-11-21T06:00Z", "2026-11-22T05:59Z"), None);
        assert_eq!(due("2026-11-21T06:00Z", "2026-11-22T17:59Z"), morning);
        assert_eq!(due("2026-11-21T06:00Z", "2026-11-22T18:00Z"), None);
        assert_eq!(due("2026-11-22T05:00Z", "2026-11-22T06:00Z"), None);
        assert_eq!(due("2036-11-22T06:00Z", "2026-11-22T06:00Z"), morning);
        assert_eq!([1, 2, 9, u32::MAX].map(|failures| retry_after(failures).as_secs()), [5, 10, 900, 900]);
    }
}
