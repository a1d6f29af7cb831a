//! Decides which unfinished segments have to leave the journal although their sender has promised the rest. Pure.
//!
//! On a line that is too thin, the rest never comes. Salvage keeps what has arrived, at the price that the site sends it again.

use std::time::Duration;

/// A segment counts as stalled once it hasn't grown for twice as long as a live part waits at its site.
pub const STALLED_AFTER: Duration = Duration::from_secs(20);
/// A segment that hasn't grown for this long is salvaged however much room there is.
const PROMISE_LASTS: Duration = Duration::from_secs(300);
/// The headroom above the limit is this fraction of it.
const HEADROOM_DIVISOR: u64 = 8;

/// The limit on the bytes of one site's unfinished segments.
///
/// Parts are still admitted in a headroom above it. So segments in progress are completed while stalled ones are salvaged, and
/// a standby can deliver after its site's recorder has filled the journal and died.
#[derive(Clone, Copy, Debug)]
pub struct UnfinishedLimit(pub u64);

impl UnfinishedLimit {
    pub fn is_reached(self, used: u64) -> bool {
        used >= self.0
    }

    /// Whether the headroom is used up too, so that further parts have to wait.
    pub fn is_full(self, used: u64) -> bool {
        used >= self.0.saturating_add(self.0 / HEADROOM_DIVISOR)
    }

    /// Whether to salvage a segment that hasn't grown for `idle`. `was_full` is about the start of this round of salvaging, which
    /// then frees the whole headroom.
    pub fn evicts(self, idle: Duration, used: u64, was_full: bool) -> bool {
        idle >= PROMISE_LASTS || (self.is_reached(used) && (was_full || idle >= STALLED_AFTER))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fuller_the_journal_the_sooner_a_segment_leaves_it() {
        let limit = UnfinishedLimit(800);
        let patience_s =
            |used| (0..1000).find(|idle| limit.evicts(Duration::from_secs(*idle), used, limit.is_full(used)));
        assert_eq!([0, 799, 800, 899, 900].map(patience_s), [300, 300, 20, 20, 0].map(Some));
        assert!(limit.evicts(Duration::ZERO, 800, true) && !limit.evicts(Duration::ZERO, 799, true));
    }
}
