//! Tells a backlog that only grows from one that stands still or is being sent. Pure.
//!
//! A backlog rises by whole segments and falls as they arrive, so single steps say little. It grows while it keeps reaching new
//! peaks without returning to where it began.

use std::time::Duration;

use wire::UnixMicros;

/// An outage makes one peak, or two if it is sampled halfway.
const PEAKS_MIN: u32 = 3;
/// From the first peak to the last. Sites measure every 15 s.
const SPAN_MIN: Duration = Duration::from_secs(20);
/// How long the next peak is awaited: twice the usual time between peaks, within these limits. A segment lasts 10 min at most.
const PATIENCE_MIN: Duration = Duration::from_secs(45);
const PATIENCE_MAX: Duration = Duration::from_secs(25 * 60);

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct BacklogTrend {
    /// Where the present rise began. `None` before the first sample.
    floor: Option<u64>,
    peak: u64,
    peaks: u32,
    first_peak: UnixMicros,
    last_peak: UnixMicros,
}

impl BacklogTrend {
    /// `None`: the backlog is meant to grow now.
    pub(super) fn observe(&mut self, now: UnixMicros, bytes: Option<u64>) {
        match (self.floor, bytes) {
            (Some(floor), Some(bytes)) if bytes > floor && !self.has_ended(now, floor, bytes) => {
                if bytes > self.peak {
                    self.first_peak = if self.peaks == 0 { now } else { self.first_peak };
                    (self.peak, self.peaks, self.last_peak) = (bytes, self.peaks.saturating_add(1), now);
                }
            }
            _ => *self = Self { floor: bytes, peak: bytes.unwrap_or(0), ..Self::default() },
        }
    }

    pub(super) fn grows_since(&self) -> Option<UnixMicros> {
        (self.peaks >= PEAKS_MIN && self.last_peak.since(self.first_peak) >= SPAN_MIN)
            .then_some(self.first_peak)
    }

    fn has_ended(&self, now: UnixMicros, floor: u64, bytes: u64) -> bool {
        let Some(gaps) = self.peaks.checked_sub(1) else { return false };
        let usual_gap = self.last_peak.since(self.first_peak).checked_div(gaps).unwrap_or(PATIENCE_MAX);
        let usual_rise = (self.peak - floor) / u64::from(self.peaks);
        now.since(self.last_peak) > usual_gap.saturating_mul(2).clamp(PATIENCE_MIN, PATIENCE_MAX)
            || self.peak.saturating_sub(bytes) / 2 > usual_rise
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The positions of the samples, 15 s apart, at which the backlog counts as growing.
    fn growing(samples: impl IntoIterator<Item = Option<u64>>) -> Vec<i64> {
        let mut trend = BacklogTrend::default();
        let grows = |(at, bytes)| {
            trend.observe(UnixMicros((at + 1) * 15_000_000), bytes);
            trend.grows_since().map(|_| at)
        };
        (0i64..).zip(samples).filter_map(grows).collect()
    }

    #[test]
    fn a_backlog_grows_until_it_falls_or_stands_still() {
        assert_eq!(growing([0, 10, 20, 30, 25, 40, 10, 5].map(Some)), [3, 4, 5]);
        assert_eq!(growing([0, 10, 20, 30, 30, 30, 30, 30].map(Some)), [3, 4, 5, 6]);
        let long_segments = growing((0..200).map(|at| Some(at / 40 * 10)));
        assert_eq!(long_segments, Vec::from_iter(120..200));
    }

    #[test]
    fn catching_up_a_plateau_and_planned_hours_are_no_growth() {
        assert_eq!(growing([0, 500, 900, 880, 890, 860, 870, 840, 850, 820].map(Some)), [0; 0]);
        assert_eq!(growing([0, 10, 0, 12, 0, 14, 0, 16].map(Some)), [0; 0]);
        assert_eq!(growing([Some(0), Some(10), None, None, Some(80), Some(90), Some(70)]), [0; 0]);
    }
}
