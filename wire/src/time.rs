//! Wall-clock times as they are stored and sent.

use std::fmt;
use std::ops::{Add, Sub};
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// Microseconds since the Unix epoch, UTC, by some machine's wall clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct UnixMicros(pub i64);

/// 1900-01-01 to 2500-01-01. This includes all times that Linux accepts for a clock (1970 to 2232) and
/// times calculated from them. Differences and sums of such times can't overflow.
const PLAUSIBLE: std::ops::Range<i64> = -2_208_988_800_000_000..16_725_225_600_000_000;

impl UnixMicros {
    /// Later than every real instant.
    pub const MAX: Self = Self(i64::MAX);
    /// Earlier than every real instant.
    pub const MIN: Self = Self(i64::MIN);

    /// Could a machine's clock show this time, even if it is wrong? Received times are checked before they
    /// are stored, and not again afterwards.
    pub fn is_plausible(self) -> bool {
        PLAUSIBLE.contains(&self.0)
    }

    /// The nearest time that a clock could show.
    pub fn clamp_to_plausible(self) -> Self {
        Self(self.0.clamp(PLAUSIBLE.start, PLAUSIBLE.end - 1))
    }

    /// Zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }
}

impl Add<Duration> for UnixMicros {
    type Output = Self;
    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)))
    }
}

impl Sub<Duration> for UnixMicros {
    type Output = Self;
    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)))
    }
}

impl fmt::Display for UnixMicros {
    /// Microseconds as a plain number. The command line and web pages show RFC 3339.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// In UTC, with microseconds. A time that no calendar has is shown as its number.
pub fn rfc3339(at: UnixMicros) -> String {
    with_decimals(at, 6)
}

/// Like [`rfc3339`], without the fraction of the second.
pub fn rfc3339_seconds(at: UnixMicros) -> String {
    with_decimals(at, 0)
}

fn with_decimals(at: UnixMicros, decimals: usize) -> String {
    Timestamp::from_microsecond(at.0).map_or_else(|_| at.to_string(), |at| format!("{at:.decimals$}"))
}

/// How far a clock is ahead of another, in microseconds. Displayed as `2 h ahead` or `20 min behind`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockOffset(pub i64);

impl ClockOffset {
    /// Is it so large that somebody should set the clock? `was` is the previous result: the lower limit for
    /// it prevents switching back and forth.
    pub fn is_notable(self, was: bool) -> bool {
        self.0.unsigned_abs() >= if was { 1_000_000 } else { 2_000_000 }
    }
}

impl fmt::Display for ClockOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.0.unsigned_abs() as f64 / 1e6;
        let (minutes, side) = ((seconds / 60.0).round() as u64, if self.0 < 0 { "behind" } else { "ahead" });
        match (minutes / 60, minutes % 60) {
            _ if seconds < 59.95 => write!(f, "{seconds:.1} s {side}"),
            (0, minutes) => write!(f, "{minutes} min {side}"),
            (hours @ 0..48, 0) => write!(f, "{hours} h {side}"),
            (hours @ 0..48, minutes) => write!(f, "{hours} h {minutes} min {side}"),
            (hours, _) => write!(f, "{} days {side}", (hours + 12) / 24),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_shown_in_utc_and_never_rounded_up() {
        assert_eq!(rfc3339(UnixMicros(1_700_000_000_000_000)), "2023-11-14T22:13:20.000000Z");
        assert_eq!(rfc3339_seconds(UnixMicros(1_700_000_000_999_999)), "2023-11-14T22:13:20Z");
        assert_eq!(rfc3339(UnixMicros::MAX), "9223372036854775807");
    }

    #[test]
    fn clock_offsets_display_as_ahead_or_behind() {
        let offsets =
            [2_340_000, -59_960_000, 7_200_000_000, -8_040_000_000, 1_000_000_000_000_000, -3_599_900_000];
        let offsets = offsets.map(|offset| ClockOffset(offset).to_string());
        let expected = [
            "2.3 s ahead",
            "1 min behind",
            "2 h ahead",
            "2 h 14 min behind",
            "11574 days ahead",
            "1 h behind",
        ];
        assert_eq!(offsets, expected);
    }

    #[test]
    fn only_times_within_a_few_centuries_are_plausible() {
        let year = |year: i64| UnixMicros((year - 1970) * 31_556_952 * 1_000_000);
        assert!([1969, 1970, 2038, 2100, 2232].map(year).iter().all(|at| at.is_plausible()));
        assert!(
            ![UnixMicros::MIN, UnixMicros::MAX, year(1800), year(3000)].iter().any(|at| at.is_plausible())
        );
    }
}
