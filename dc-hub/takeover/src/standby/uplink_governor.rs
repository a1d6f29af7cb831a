//! Decides when cameras change to their sub streams because a gateway's uplink is full, and back. Pure.
//!
//! The configured bandwidth of an uplink is a guess. Each change of stream costs the pictures up to the next
//! keyframe, so main streams are tried again rarely, and more rarely after each failure.

use std::time::Duration;

use decide::BootInstant;
use wire::backoff::Backoff;

/// Longer than a burst of keyframes.
const REDUCE_AFTER: Duration = Duration::from_secs(3);
/// A stream that was stopped keeps the uplink busy until its TEARDOWN is answered or given up.
const DRAIN_TIME: Duration = Duration::from_secs(5);
/// An uplink that has room for less than this still counts as full.
const PAUSE_MAX: Duration = Duration::from_millis(1_250);
const RESTORE: Backoff = Backoff::new(Duration::from_secs(120), Duration::from_secs(3600));

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UplinkAdjustment {
    /// Replace the less important half of the main streams with sub streams.
    Reduce,
    /// Give one camera its main stream back.
    Restore,
}

#[derive(Debug, Default)]
pub(super) struct UplinkGovernor {
    /// From when the uplink counts as full, and when it last was.
    full: Option<(BootInstant, BootInstant)>,
    last_adjustment: Option<(UplinkAdjustment, BootInstant)>,
    failed_restores: u32,
}

impl UplinkGovernor {
    pub(super) fn update(&mut self, now: BootInstant, is_full: bool) -> Option<UplinkAdjustment> {
        let adjustment = if is_full { self.reduction(now) } else { self.restoration(now) }?;
        self.last_adjustment = Some((adjustment, now));
        Some(adjustment)
    }

    fn reduction(&mut self, now: BootInstant) -> Option<UplinkAdjustment> {
        let since =
            self.full.filter(|(_, last)| now.since(*last) <= PAUSE_MAX).map_or(now, |(since, _)| since);
        let is_due = now.since(since) >= REDUCE_AFTER;
        self.full = Some((if is_due { now + DRAIN_TIME } else { since }, now));
        if is_due && matches!(self.last_adjustment, Some((UplinkAdjustment::Restore, _))) {
            self.failed_restores += 1;
        }
        is_due.then_some(UplinkAdjustment::Reduce)
    }

    fn restoration(&self, now: BootInstant) -> Option<UplinkAdjustment> {
        let calm_since = self.last_adjustment?.1.max(self.full?.1);
        (now.since(calm_since) >= RESTORE.after(self.failed_restores)).then_some(UplinkAdjustment::Restore)
    }
}

#[cfg(test)]
mod tests {
    use super::UplinkAdjustment::{Reduce, Restore};
    use super::*;

    fn adjustments(is_full: impl Fn(u64) -> bool) -> Vec<(u64, UplinkAdjustment)> {
        let mut governor = UplinkGovernor::default();
        let at = |second| BootInstant(1) + Duration::from_secs(second);
        (0..400).filter_map(|second| Some((second, governor.update(at(second), is_full(second))?))).collect()
    }

    #[test]
    fn bursts_change_nothing() {
        assert_eq!(adjustments(|second| second % 4 < 2), []);
    }

    #[test]
    fn a_failed_return_to_a_main_stream_doubles_the_wait() {
        let found = adjustments(|second| matches!(second, 0..=11 | 132..=135));
        assert_eq!(found, [(3, Reduce), (11, Reduce), (131, Restore), (135, Reduce), (375, Restore)]);
    }
}
