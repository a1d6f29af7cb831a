//! Entries that are longer than queries normally look back.
//!
//! They are rare: for example, a gap of a recorder that had nothing to record for weeks, or whose machine
//! was suspended. If they were stored with the others in the time index, each query would have to read
//! weeks of rows to find them. So they have separate rows, grouped by order of magnitude, and a query only
//! reads as far back in each group as its longest entries reach.

use std::time::Duration;

use wire::UnixMicros;

/// The longest normal entry: a segment has at most 3,600 fragments of about one second, a gap that
/// continues is written every minute, and an entry about deletions covers at most an hour.
const USUAL: Duration = Duration::from_secs(2 * 3600);
/// The factor between the longest entries of two magnitudes.
const STEP: u32 = 16;
/// The last magnitude is unlimited: it contains entries of more than 15 years, which occur if a machine's
/// clock began in 1970.
const MAGNITUDES: u8 = 6;

/// The magnitude of an entry; 0 is the normal one.
pub(super) fn magnitude(start: UnixMicros, end: UnixMicros) -> u8 {
    let length = end.since(start);
    (0..MAGNITUDES).find(|magnitude| length <= longest(*magnitude)).unwrap_or(MAGNITUDES - 1)
}

/// All magnitudes, each with the earliest start of entries that can still last at `from`.
pub(super) fn earliest_starts(from: UnixMicros) -> impl Iterator<Item = (u8, UnixMicros)> {
    (0..MAGNITUDES).map(move |magnitude| (magnitude, from - longest(magnitude)))
}

fn longest(magnitude: u8) -> Duration {
    if magnitude + 1 == MAGNITUDES { Duration::MAX } else { USUAL * STEP.pow(magnitude.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_lookups_start_early_enough_for_long_entries() {
        let hour = Duration::from_secs(3600);
        let end = UnixMicros(1_700_000_000_000_000);
        for (hours, expected) in [(0, 0), (2, 0), (3, 1), (32, 1), (21 * 24, 2), (8_000, 3), (1_000_000, 5)] {
            let start = end - hour * hours;
            assert_eq!(magnitude(start, end), expected, "{hours} hours");
            let (_, earliest) = earliest_starts(end - Duration::from_micros(1)).nth(expected.into()).unwrap();
            assert!(earliest <= start, "{hours} hours");
        }
        assert_eq!(magnitude(UnixMicros::MIN, UnixMicros::MAX), MAGNITUDES - 1);
    }
}
