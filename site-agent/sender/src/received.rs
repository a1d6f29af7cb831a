//! What the hub has received in the present connection and not acknowledged, because it isn't in its object store yet. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use wire::{LedgerId, RangeSet, UnixMicros};

/// For a hub node that doesn't say how often it uploads.
const USUAL_INTERVAL: Duration = Duration::from_secs(120);
/// Footage is overdue after this many intervals, and [`GRACE`].
const INTERVALS_MAX: u32 = 3;
const GRACE: Duration = Duration::from_secs(60);

/// Has no ledger without entries.
pub type ReceivedEntries = BTreeMap<LedgerId, RangeSet>;

/// Notices entries that the hub doesn't store. It watches one generation of them until that is stored, then the next, so that
/// neither old footage in a backlog nor the storing of newer footage misleads it.
#[derive(Debug, Default)]
pub(crate) struct StoreWait {
    watched: ReceivedEntries,
    since: UnixMicros,
    interval: Option<Duration>,
}

impl StoreWait {
    /// As in the hub's welcome.
    pub(crate) fn set_interval(&mut self, seconds: u32) {
        self.interval = (seconds > 0).then(|| Duration::from_secs(seconds.into()));
    }

    /// Returns since when something waits, if that is too long. Only call it while connected: the wait goes on across connections.
    pub(crate) fn observe(&mut self, now: UnixMicros, received: &ReceivedEntries) -> Option<UnixMicros> {
        let still_waits = |(ledger, seqs): (&LedgerId, &RangeSet)| {
            received.get(ledger).is_some_and(|now| !now.intersection(seqs).is_empty())
        };
        if now < self.since || !self.watched.iter().any(still_waits) {
            (self.watched, self.since) = (received.clone(), now);
        }
        let patience = self.interval.unwrap_or(USUAL_INTERVAL) * INTERVALS_MAX + GRACE;
        (now.since(self.since) > patience).then_some(self.since)
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use archive::fixtures::ledger;

    use super::*;

    /// Returns since which second something is overdue.
    fn observe(wait: &mut StoreWait, second: u64, seqs: Range<u64>) -> Option<i64> {
        let now = UnixMicros(0) + Duration::from_secs(second);
        wait.observe(now, &[(ledger(1), seqs.into())].into()).map(|since| since.0 / 1_000_000)
    }

    #[test]
    fn a_store_that_works_is_never_overdue_although_something_always_waits() {
        let mut wait = StoreWait::default();
        for second in (0..3600).step_by(15) {
            assert_eq!(observe(&mut wait, second, second / 120 * 12..second / 10 + 1), None, "{second} s");
        }
    }

    #[test]
    fn footage_is_overdue_after_three_of_the_hubs_intervals_until_it_is_stored() {
        let mut wait = StoreWait::default();
        assert_eq!(observe(&mut wait, 10, 0..1), None);
        assert_eq!(observe(&mut wait, 430, 0..40), None);
        assert_eq!(observe(&mut wait, 431, 0..2), Some(10), "only newer footage was stored");
        wait.set_interval(3600);
        assert_eq!(observe(&mut wait, 432, 0..2), None);
        wait.set_interval(5);
        assert_eq!(observe(&mut wait, 433, 0..2), Some(10));
        assert_eq!(observe(&mut wait, 434, 40..41), None);
    }
}
