//! Measures the delay from the arrival of a fragment's oldest frame at the agent to the hub's confirmation that the fragment
//! is synced to disk. Uses only the agent's clock, so it includes the confirmation's way back.

use std::collections::BTreeMap;
use std::time::Instant;

use api::status::LiveLag;
use hdrhistogram::Histogram;
use wire::{LedgerId, RangeSet, SegmentNumber};

/// Maximum number of unconfirmed parts; the oldest are dropped.
const WAITING_MAX: usize = 10_000;

#[derive(Debug)]
pub(crate) struct Lag {
    waiting: BTreeMap<(LedgerId, SegmentNumber, u32), Instant>,
    histogram: Histogram<u64>,
}

impl Default for Lag {
    fn default() -> Self {
        // Three significant digits; larger values count as the maximum.
        let histogram = Histogram::new_with_bounds(1, 3_600_000, 3);
        Self {
            waiting: BTreeMap::new(),
            histogram: histogram.unwrap_or_else(|_| unreachable!("the bounds are constants")),
        }
    }
}

impl Lag {
    pub(crate) fn sent(&mut self, ledger: &LedgerId, segment: SegmentNumber, part: u32, since: Instant) {
        if self.waiting.len() >= WAITING_MAX {
            self.waiting.pop_first();
        }
        self.waiting.insert((ledger.clone(), segment, part), since);
    }

    /// Returns whether the summary has changed. Parts of the backlog don't change it.
    pub(crate) fn acked(
        &mut self,
        ledger: &LedgerId,
        segment: SegmentNumber,
        parts: &RangeSet,
        now: Instant,
    ) -> bool {
        let before = self.histogram.len();
        for part in parts.values() {
            let key = (ledger.clone(), segment, u32::try_from(part).unwrap_or(u32::MAX));
            // Headers are sent immediately, so they would make the result look better.
            if let Some(since) = self.waiting.remove(&key)
                && part > 0
            {
                let lag = now.saturating_duration_since(since).as_millis();
                self.histogram.saturating_record(u64::try_from(lag).unwrap_or(u64::MAX).max(1));
            }
        }
        self.histogram.len() > before
    }

    /// Must be called when the connection is lost: parts in transit will be sent again as backlog.
    pub(crate) fn clear_in_flight(&mut self) {
        self.waiting.clear();
    }

    pub(crate) fn summary(&self) -> LiveLag {
        LiveLag {
            p50: self.histogram.value_at_quantile(0.5),
            p99: self.histogram.value_at_quantile(0.99),
            max: self.histogram.max(),
            count: self.histogram.len(),
        }
    }
}
