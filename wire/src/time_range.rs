//! A range of wall-clock time.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time::UnixMicros;

/// The times from `start` up to `end`. It includes `start` and excludes `end`, so consecutive ranges share no time.
///
/// It is stored and sent as a list of those two times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "(UnixMicros, UnixMicros)", into = "(UnixMicros, UnixMicros)")]
pub struct TimeRange {
    pub start: UnixMicros,
    pub end: UnixMicros,
}

impl TimeRange {
    /// Contains every real instant.
    pub const ALL: Self = Self::new(UnixMicros::MIN, UnixMicros::MAX);

    pub const fn new(start: UnixMicros, end: UnixMicros) -> Self {
        Self { start, end }
    }

    /// Makes a range from the plain numbers of an entry or a message.
    pub const fn from_micros(start_us: i64, end_us: i64) -> Self {
        Self::new(UnixMicros(start_us), UnixMicros(end_us))
    }

    /// Returns true also if it ends before it starts.
    pub fn is_empty(self) -> bool {
        self.end <= self.start
    }

    /// Returns zero if it ends before it starts.
    pub fn duration(self) -> Duration {
        self.end.since(self.start)
    }

    pub fn contains(self, at: UnixMicros) -> bool {
        self.start <= at && at < self.end
    }

    /// Returns whether the two share any time. An empty range counts as the instant at its start: after a stall, all frames of
    /// a segment can have one time, and that segment belongs to the range that contains this time.
    pub fn overlaps(self, other: Self) -> bool {
        self.contains(other.start) || other.contains(self.start)
    }

    /// Returns the time that the two share, or `None` if that has no duration.
    pub fn intersect(self, other: Self) -> Option<Self> {
        Some(self.cut_to(other)).filter(|shared| !shared.is_empty())
    }

    /// Returns the part within `bounds`. If there is none, the result is empty, and may end before it starts.
    #[must_use]
    pub fn cut_to(self, bounds: Self) -> Self {
        Self::new(self.start.max(bounds.start), self.end.min(bounds.end))
    }

    /// Returns the shortest range that covers both, with whatever lies between them.
    #[must_use]
    pub fn hull(self, other: Self) -> Self {
        Self::new(self.start.min(other.start), self.end.max(other.end))
    }
}

impl From<(UnixMicros, UnixMicros)> for TimeRange {
    fn from((start, end): (UnixMicros, UnixMicros)) -> Self {
        Self { start, end }
    }
}

impl From<TimeRange> for (UnixMicros, UnixMicros) {
    fn from(range: TimeRange) -> Self {
        (range.start, range.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RANGE: TimeRange = TimeRange::from_micros(10, 20);

    #[test]
    fn a_range_has_its_start_and_not_its_end() {
        let overlaps = |start, end| {
            let other = TimeRange::from_micros(start, end);
            assert_eq!(RANGE.overlaps(other), other.overlaps(RANGE));
            RANGE.overlaps(other)
        };
        assert!(overlaps(0, 11) && overlaps(19, 30) && overlaps(0, 30) && overlaps(12, 13));
        assert!(!overlaps(0, 10) && !overlaps(20, 30));
        assert!(overlaps(10, 10) && overlaps(19, 19) && !overlaps(9, 9) && !overlaps(20, 20));
    }

    #[test]
    fn ranges_that_only_touch_share_nothing() {
        assert_eq!(RANGE.intersect(TimeRange::from_micros(15, 30)), Some(TimeRange::from_micros(15, 20)));
        assert_eq!(RANGE.intersect(TimeRange::from_micros(20, 30)), None);
        assert_eq!(RANGE.hull(TimeRange::from_micros(25, 30)), TimeRange::from_micros(10, 30));
    }

    #[test]
    fn it_is_serialized_as_releases_wrote_a_pair_of_times() {
        assert_eq!(serde_json::to_string(&RANGE).unwrap(), "[10,20]");
        assert_eq!(serde_json::from_str::<TimeRange>("[10,20]").unwrap(), RANGE);
    }
}
