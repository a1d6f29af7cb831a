//! Measures the delay from the arrival of a fragment's oldest frame at the agent to the hub's confirmation that the fragment
//! is synced to disk. Uses only the agent's clock, so it includes the confirmation's way back.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use api::status::LiveLag;
use hdrhistogram::Histogram;
use wire::{LedgerId, RangeSet, SegmentNumber};

/// Maximum number of unconfirmed parts; the oldest are dropped.
const WAITING_MAX: usize = 10_000;
/// The present lag is that of the last one or two such periods.
const PERIOD: Duration = Duration::from_secs(30);
/// Several times the usual lag, which includes the length of a fragment.
const LATE_AFTER: Duration = Duration::from_secs(3);
/// A ledger with a part of this age on its way is behind. The end keeps a part that is never confirmed from blocking its stream.
const BEHIND: Range<Duration> = Duration::from_secs(5)..Duration::from_secs(120);

#[derive(Debug)]
pub(crate) struct Lag {
    /// When the newest confirmed part of each ledger was recorded. Earlier ones have arrived too, confirmed or not.
    confirmed: BTreeMap<LedgerId, Instant>,
    waiting: BTreeMap<(LedgerId, SegmentNumber, u32), Instant>,
    since_start: Histogram<u64>,
    /// Of this period and the one before, and of this one alone.
    recent: [Histogram<u64>; 2],
    period_began: Option<Instant>,
    /// When the first part was recorded that the line's limits have held back, until one is sent again.
    held_back_since: Option<Instant>,
}

impl Default for Lag {
    fn default() -> Self {
        // Larger values count as the maximum.
        let histogram = |digits| {
            Histogram::new_with_bounds(1, 3_600_000, digits)
                .unwrap_or_else(|_| unreachable!("the bounds are constants"))
        };
        Self {
            confirmed: BTreeMap::new(),
            waiting: BTreeMap::new(),
            since_start: histogram(3),
            recent: [2, 2].map(histogram),
            period_began: None,
            held_back_since: None,
        }
    }
}

impl Lag {
    pub(crate) fn sent(&mut self, ledger: &LedgerId, segment: SegmentNumber, part: u32, since: Instant) {
        self.held_back_since = None;
        if self.waiting.len() >= WAITING_MAX {
            self.waiting.pop_first();
        }
        self.waiting.insert((ledger.clone(), segment, part), since);
    }

    /// Nothing confirms such a part, so the present lag is the age of the first.
    pub(crate) fn held_back(&mut self, since: Instant, now: Instant) {
        let lag = now.saturating_duration_since(*self.held_back_since.get_or_insert(since)).as_millis();
        self.recent[0].reset();
        self.recent[0].saturating_record(u64::try_from(lag).unwrap_or(u64::MAX).max(1));
    }

    /// Returns whether the summary has changed. Parts of the backlog don't change it.
    pub(crate) fn acked(
        &mut self,
        ledger: &LedgerId,
        segment: SegmentNumber,
        parts: &RangeSet,
        now: Instant,
    ) -> bool {
        let before = self.since_start.len();
        self.forget_old(now);
        for part in parts.values() {
            let key = (ledger.clone(), segment, u32::try_from(part).unwrap_or(u32::MAX));
            // Headers are sent immediately, so they would make the result look better.
            if let Some(since) = self.waiting.remove(&key)
                && part > 0
            {
                self.confirmed.insert(ledger.clone(), since);
                let lag = now.saturating_duration_since(since).as_millis();
                for histogram in self.recent.iter_mut().chain([&mut self.since_start]) {
                    histogram.saturating_record(u64::try_from(lag).unwrap_or(u64::MAX).max(1));
                }
            }
        }
        self.since_start.len() > before
    }

    /// When the newest confirmed part of a ledger was recorded.
    pub(crate) fn confirmed(&self, ledger: &LedgerId) -> Option<Instant> {
        self.confirmed.get(ledger).copied()
    }

    fn forget_old(&mut self, now: Instant) {
        let age = now.saturating_duration_since(*self.period_began.get_or_insert(now));
        for _ in (1..=2).filter(|periods| age >= PERIOD * *periods) {
            self.recent.swap(0, 1);
            self.recent[1].reset();
            self.period_began = Some(now);
        }
    }

    /// Must be called when the connection is lost: parts in transit will be sent again as backlog.
    pub(crate) fn clear_in_flight(&mut self) {
        self.waiting.clear();
        self.confirmed.clear();
    }

    /// Whether a live part has been on its way for much longer than usual.
    pub(crate) fn is_late(&self, now: Instant) -> bool {
        self.under_way(now).any(|(_, age)| age >= LATE_AFTER)
    }

    /// The ledgers that should finish what they have begun before they begin more.
    pub(crate) fn behind(&self, now: Instant) -> BTreeSet<LedgerId> {
        self.under_way(now)
            .filter(|(_, age)| BEHIND.contains(age))
            .map(|(ledger, _)| ledger.clone())
            .collect()
    }

    /// The ledger and the age of each part that hasn't arrived.
    fn under_way(&self, now: Instant) -> impl Iterator<Item = (&LedgerId, Duration)> {
        let parts = self.waiting.iter().map(|((ledger, ..), since)| (ledger, *since));
        parts
            .filter(|&(ledger, since)| self.confirmed.get(ledger).is_none_or(|confirmed| since > *confirmed))
            .map(move |(ledger, since)| (ledger, now.saturating_duration_since(since)))
    }

    /// The present lag, and that since the start.
    pub(crate) fn summary(&self) -> [LiveLag; 2] {
        [&self.recent[0], &self.since_start].map(|histogram| LiveLag {
            p50: histogram.value_at_quantile(0.5),
            p99: histogram.value_at_quantile(0.99),
            max: histogram.max(),
            count: self.since_start.len(),
        })
    }
}

#[cfg(test)]
mod tests {
    use wire::OriginId;

    use super::*;

    #[test]
    fn live_footage_is_late_until_the_part_or_a_later_one_is_confirmed() {
        let (mut lag, began) = (Lag::default(), wire::clock::now());
        let ledger = LedgerId { origin: OriginId([1; 16]), stream: "till/main".parse().unwrap() };
        let at = |second| began + Duration::from_secs(second);
        lag.sent(&ledger, SegmentNumber(0), 1, at(0));
        lag.sent(&ledger, SegmentNumber(1), 1, at(1));
        assert_eq!([2, 3].map(|second| lag.is_late(at(second))), [false, true]);
        lag.acked(&ledger, SegmentNumber(1), &RangeSet::from(1..2), at(4));
        assert!(!lag.is_late(at(9)));
    }

    #[test]
    fn the_lag_grows_while_live_footage_is_held_back() {
        let (mut lag, began) = (Lag::default(), wire::clock::now());
        let ledger = LedgerId { origin: OriginId([1; 16]), stream: "till/main".parse().unwrap() };
        let at = |second| began + Duration::from_secs(second);
        lag.sent(&ledger, SegmentNumber(0), 1, at(0));
        lag.acked(&ledger, SegmentNumber(0), &RangeSet::from(1..2), at(1));
        (1..90).for_each(|second| lag.held_back(at(second), at(second + 2)));
        assert_eq!(lag.summary().map(|summary| summary.p50 / 1000), [90, 1]);
    }

    #[test]
    fn a_stall_shows_for_a_minute_at_most() {
        let (mut lag, began) = (Lag::default(), wire::clock::now());
        let ledger = LedgerId { origin: OriginId([1; 16]), stream: "till/main".parse().unwrap() };
        let mut p99_after = |second: u32| {
            let now = began + Duration::from_secs(second.into()) + PERIOD;
            let delay = Duration::from_millis(if (2..10).contains(&second) { 7000 } else { 100 });
            lag.sent(&ledger, SegmentNumber(0), second, now - delay);
            lag.acked(
                &ledger,
                SegmentNumber(0),
                &RangeSet::from_iter(std::iter::once(u64::from(second)..u64::from(second) + 1)),
                now,
            );
            lag.summary().map(|summary| summary.p99 / 100)
        };
        let all: Vec<_> = (1..=70).map(&mut p99_after).collect();
        assert_eq!((all[20], all[69]), ([70, 70], [1, 70]));
    }
}
