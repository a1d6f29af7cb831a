//! The moments at which all streams of a machine sync their files.
//!
//! A file system joins syncs that come together, so they cost a flash disk one write of its journal instead of one for each stream.
//! Rounds follow from the time since boot, and so streams meet there without knowing of each other.

use std::time::Duration;

/// The rounds of streams whose fragments have the same length.
///
/// Each round has a *beat* shortly before it. A fragment that ends with the first frame after the beat is in time for the round, and
/// then no frame waits longer for its sync than the length of a fragment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rounds {
    period_us: u64,
    /// From a beat to its round.
    grace_us: u64,
}

impl Rounds {
    pub fn of_fragments(length: Duration) -> Self {
        let length_us = u64::try_from(length.as_micros()).unwrap_or(u64::MAX);
        let grace_us = length_us / 10;
        Self { period_us: (length_us - grace_us).max(1), grace_us }
    }

    /// The first beat after this time.
    pub fn beat_after(self, boot_us: u64) -> u64 {
        (boot_us - boot_us % self.period_us).saturating_add(self.period_us)
    }

    /// The last round that begins within a fragment's length after a frame has arrived.
    pub fn last_for_frame(self, arrival_boot_us: u64) -> u64 {
        self.beat_after(arrival_boot_us).saturating_add(self.grace_us)
    }

    /// The first round after this time.
    pub fn next(self, boot_us: u64) -> u64 {
        self.last_for_frame(boot_us.saturating_sub(self.grace_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frames_round_is_one_of_all_streams_and_comes_within_a_fragments_length() {
        let rounds = Rounds::of_fragments(Duration::from_secs(1));
        let frames = [9_000_000, 9_899_999, 9_900_000];
        assert_eq!(frames.map(|at| rounds.beat_after(at)), [9_900_000, 9_900_000, 10_800_000]);
        assert_eq!(frames.map(|at| rounds.last_for_frame(at)), [10_000_000, 10_000_000, 10_900_000]);
        assert_eq!(
            [9_100_000, 9_999_999, 10_000_000].map(|at| rounds.next(at)),
            [10_000_000, 10_000_000, 10_900_000]
        );
    }
}
