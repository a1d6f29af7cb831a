//! The hours in which a camera is recorded, by the time of its site.

use std::time::Duration;

use input::hours::{Hours, WrittenHours};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use wire::{TimeRange, UnixMicros, clock};

const MINUTE_US: i64 = 60_000_000;
/// Recording ends this much early, so that no frame is on its way when the hours do.
const END_MARGIN: Duration = Duration::from_millis(200);
/// A clock can be set or confirmed at any time.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq)]
pub struct Schedule {
    /// The hours as standbys and partners get them, which may be of an earlier release.
    pub(crate) text: String,
    hours: Hours,
    pub zone: TimeZone,
}

impl Schedule {
    /// `None` for all hours.
    pub fn read(text: &str, zone: TimeZone) -> Result<Option<Self>, String> {
        let WrittenHours { hours, portable, .. } = WrittenHours::read(text)?;
        let text = wire::text::excerpt(&input::pasted::plain(&portable));
        Ok((!hours.is_always()).then_some(Self { text, hours, zone }))
    }

    /// Like [`Self::read`], with the zone's IANA name. `None` also if either can't be read.
    pub fn in_zone(text: &str, zone: &str) -> Option<Self> {
        Self::read(text, input::zone::named(zone)?).ok()?
    }

    pub fn fraction_of_week(&self) -> f64 {
        self.hours.fraction_of_week()
    }

    /// The time by which hours are kept. `None` while the machine isn't sure of it.
    pub fn confirmed_time() -> Option<UnixMicros> {
        clock::vouched().filter(|_| clock::setting::unchecked_boot().is_none() && clock::doubt().is_none())
    }

    pub fn contains(&self, at: UnixMicros) -> bool {
        Timestamp::from_microsecond(at.0).ok().is_none_or(|at| self.hours.contains(self.zone.to_datetime(at)))
    }

    /// A machine that isn't sure of the time records.
    pub fn records_now(&self) -> bool {
        Self::confirmed_time().is_none_or(|now| self.contains(now) && self.contains(now + END_MARGIN))
    }

    /// How soon [`Self::records_now`] has to be asked again.
    pub(crate) fn next_check() -> Duration {
        let to_minute =
            |at: UnixMicros| Duration::from_micros((MINUTE_US - at.0.rem_euclid(MINUTE_US)).unsigned_abs());
        CHECK_INTERVAL.min(to_minute(clock::wall())).min(to_minute(clock::wall() + END_MARGIN))
    }

    /// The whole minutes outside the hours that overlap with a period.
    pub(crate) fn pauses(&self, period: TimeRange) -> Vec<TimeRange> {
        let mut pauses: Vec<TimeRange> = Vec::new();
        for minute in period.start.0.div_euclid(MINUTE_US)..=period.end.0.div_euclid(MINUTE_US) {
            let (start, end) = (UnixMicros(minute * MINUTE_US), UnixMicros((minute + 1) * MINUTE_US));
            match pauses.last_mut() {
                _ if self.contains(start) => {}
                Some(last) if last.end == start => last.end = end,
                _ => pauses.push(TimeRange::new(start, end)),
            }
        }
        pauses
    }

    pub(crate) fn why_not_recorded(&self) -> String {
        format!("outside its hours of recording: {}", self.describe())
    }

    /// The hours and their zone, for people.
    pub fn describe(&self) -> String {
        format!("{} ({})", self.text, self.zone.iana_name().unwrap_or("local time"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standby_gets_a_spelling_that_earlier_releases_read() {
        let schedule = Schedule::read("Mon-Fri 8-18, Sat 9-14", TimeZone::UTC).unwrap().unwrap();
        assert_eq!(schedule.text, "Mon-Fri 08:00-18:00; Sat 09:00-14:00");
    }

    #[test]
    fn hours_follow_the_clock_on_the_wall_through_both_changes_of_summer_time() {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let schedule = Schedule::read("except 02:30-04:00", zone).unwrap().unwrap();
        let at =
            |text: &str| UnixMicros(format!("2026-{text}Z").parse::<Timestamp>().unwrap().as_microsecond());
        assert_eq!(
            [
                TimeRange::new(at("03-29T00:00"), at("03-29T12:00")),
                TimeRange::new(at("10-25T00:00"), at("10-25T12:00"))
            ]
            .map(|day| schedule.pauses(day))
            .concat(),
            [
                TimeRange::new(at("03-29T01:00"), at("03-29T02:00")),
                TimeRange::new(at("10-25T00:30"), at("10-25T01:00")),
                TimeRange::new(at("10-25T01:30"), at("10-25T03:00"))
            ]
        );
    }
}
