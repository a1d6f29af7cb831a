//! Reads and shows times, in this machine's time zone.

use anyhow::Context;
use input::time::{Moment, Role};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use wire::UnixMicros;

pub(super) const FORMS: &str = "\
Times:
  14:05, yesterday, \"yesterday 2pm\", \"2026-11-22 14:05\"     if the site is in this machine's zone
  2026-11-22T14:05:00Z, \"yesterday 14:05 Europe/Berlin\"   with a zone
  -2h, \"90 minutes ago\", now                              before now
  +10m, +90d                                              --to: after --from; --until: from now";

/// The current time and the time zone.
#[derive(Clone, Debug)]
pub(super) struct Clock {
    pub(super) now: UnixMicros,
    zone: TimeZone,
}

impl Clock {
    pub(super) fn system() -> Self {
        Self { now: wire::clock::wall(), zone: input::zone::of_machine() }
    }

    /// With another current time, such as the daemon's.
    pub(super) fn at(self, now: UnixMicros) -> Self {
        Self { now, ..self }
    }

    #[cfg(test)]
    pub(super) fn utc(now: UnixMicros) -> Self {
        Self { now, zone: TimeZone::UTC }
    }

    /// The value of `option`. If it names no day and isn't today's, a note on standard error says which day it is.
    pub(super) fn read(&self, option: &'static str, text: &str, role: Role<'_>) -> anyhow::Result<Moment> {
        let moment = input::time::read(text, role, &self.zoned(self.now)).context(option)?;
        moment.notes.iter().for_each(|note| eprintln!("note: {option}: {note}"));
        Ok(moment)
    }

    pub(super) fn can_read(&self, text: &str) -> bool {
        input::time::read(text, Role::Past, &self.zoned(self.now)).is_ok()
    }

    /// `14:05 CET`, with the day if that is another one.
    pub(super) fn minute(&self, at: UnixMicros) -> String {
        let form = if self.same_day(at, self.now) { "%H:%M %Z" } else { "%Y-%m-%d %H:%M %Z" };
        self.zoned(at).strftime(form).to_string()
    }

    /// `14:05:00.250`, for the rows below a line that names day and zone.
    pub(super) fn time(&self, at: UnixMicros) -> String {
        self.zoned(at).strftime("%H:%M:%S%.3f").to_string()
    }

    /// `14:05:00 CET`, with the day if it is not today's.
    pub(super) fn short(&self, at: UnixMicros) -> String {
        let form = if self.same_day(at, self.now) { "%H:%M:%S %Z" } else { "%Y-%m-%d %H:%M:%S %Z" };
        self.zoned(at).strftime(form).to_string()
    }

    /// `2026-11-22 14:05:00.250 CET`. It can be given back as an argument.
    pub(super) fn full(&self, at: UnixMicros) -> String {
        self.zoned(at).strftime("%Y-%m-%d %H:%M:%S%.3f %Z").to_string()
    }

    /// A range; day and zone are shown once if both ends have the same.
    pub(super) fn show_range(&self, from: UnixMicros, to: UnixMicros) -> String {
        self.range_ending(from, to, &self.zoned(to).strftime(" %Z").to_string())
    }

    /// A range with the zone's full name, for the line above a table.
    pub(super) fn heading(&self, from: UnixMicros, to: UnixMicros) -> String {
        format!("{}   ({})", self.range_ending(from, to, ""), self.zone())
    }

    fn range_ending(&self, from: UnixMicros, to: UnixMicros, zone: &str) -> String {
        match self.same_day(from, to) {
            true => format!("{} {} – {}{zone}", self.zoned(from).date(), self.time(from), self.time(to)),
            false => format!("{} – {}", self.full(from), self.full(to)),
        }
    }

    /// Whether both are on the same local day, and clocks weren't changed between them.
    pub(super) fn same_day(&self, from: UnixMicros, to: UnixMicros) -> bool {
        let (from, to) = (self.zoned(from), self.zoned(to));
        (from.date(), from.offset()) == (to.date(), to.offset())
    }

    pub(super) fn zone(&self) -> String {
        let now = self.zoned(self.now);
        now.time_zone().iana_name().map_or_else(|| now.strftime("UTC%:z").to_string(), str::to_owned)
    }

    /// Times that are out of range become the Unix epoch.
    fn zoned(&self, at: UnixMicros) -> ZonedDateTime {
        Timestamp::from_microsecond(at.0).unwrap_or_default().to_zoned_datetime(self.zone.clone())
    }
}

/// For a query. A daemon takes a number before March 1973 for seconds or milliseconds, and a clock that was reset shows such times.
pub(super) fn in_query(at: UnixMicros) -> String {
    const LEAST_MICROS: i64 = 100_000_000_000_000;
    if at.0 < LEAST_MICROS { wire::time::rfc3339(at) } else { at.0.to_string() }
}

pub(super) fn micros(moment: &Moment) -> UnixMicros {
    UnixMicros(moment.at.as_microsecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 14:30 in Berlin on a Sunday after summer time has ended.
    fn clock() -> Clock {
        let now: Timestamp = "2026-10-25T13:30:00Z".parse().unwrap();
        Clock { now: UnixMicros(now.as_microsecond()), zone: input::zone::named("Europe/Berlin").unwrap() }
    }

    #[test]
    fn a_daemon_reads_a_time_of_any_year_as_it_was_meant() {
        for at in [0, 300_000_001, 86_400_000_000 * 700, 1_700_000_000_000_001] {
            assert_eq!(input::time::read_absolute(&in_query(UnixMicros(at))).unwrap().as_microsecond(), at);
        }
    }

    #[test]
    fn every_time_names_its_zone_and_can_be_read_back() {
        let clock = clock();
        let at = |text: &str| micros(&clock.read("--from", text, Role::Start).unwrap());
        let (from, to) = (at("14:05"), at("14:06:01.5"));
        assert_eq!(clock.show_range(from, to), "2026-10-25 14:05:00.000 – 14:06:01.500 CET");
        assert_eq!(clock.heading(from, to), "2026-10-25 14:05:00.000 – 14:06:01.500   (Europe/Berlin)");
        assert_eq!((clock.minute(from).as_str(), clock.short(from).as_str()), ("14:05 CET", "14:05:00 CET"));
        let (first, second) = (at("00:30Z"), at("01:30Z"));
        assert_eq!(
            clock.show_range(first, second),
            "2026-10-25 02:30:00.000 CEST – 2026-10-25 02:30:00.000 CET"
        );
        assert_eq!([first, second].map(|time| at(&clock.full(time))), [first, second]);
        assert_eq!(clock.full(UnixMicros::MAX), "1970-01-01 01:00:00.000 CET");
    }
}
