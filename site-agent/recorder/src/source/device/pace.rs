//! Decides how long to wait for each step of starting a stream. Pure.
//!
//! The wait covers the slowest answer that the device has given. It doubles for a stream whose step has timed out, since a
//! device may be slower than anybody has allowed for.

use std::collections::BTreeMap;
use std::time::Duration;

use wire::StreamId;
use wire::backoff::Backoff;

/// No wait grows beyond this.
const TIMEOUT_MAX: Duration = Duration::from_secs(60);
/// The wait that a device needs is rounded up to a multiple of these seconds, because each new value is sent to the hub.
const STEP_S: u64 = 5;
/// When timeouts are counted for this many streams, all counts start again.
const STREAMS_MAX: usize = 1024;

/// The timeouts of one device's streams, which adapt to how slowly the device answers.
#[derive(Debug, Default)]
pub(super) struct AdaptiveTimeout {
    /// The wait that covers the slowest answer so far; zero while all were quick.
    needed: Duration,
    /// The number of attempts in a row that have timed out, for each stream.
    timeouts: BTreeMap<StreamId, u32>,
}

impl AdaptiveTimeout {
    /// Returns how long to wait for a step of `stream`. That is at least `minimum`, the stream's own timeout.
    pub(super) fn timeout(&self, stream: &StreamId, minimum: Duration) -> Duration {
        let timeouts = self.timeouts.get(stream).copied().unwrap_or(0);
        Backoff::new(minimum.max(self.needed), TIMEOUT_MAX.max(minimum)).after(timeouts)
    }

    pub(super) fn needed(&self) -> Duration {
        self.needed
    }

    /// Records how long an answer took, and returns the wait that the device needs: its slowest answer plus half, rounded up.
    pub(super) fn note_answer(&mut self, took: Duration) -> Duration {
        let with_margin_s = (took + took / 2).as_secs();
        if with_margin_s >= STEP_S {
            let needed = Duration::from_secs((with_margin_s + 1).next_multiple_of(STEP_S));
            self.needed = self.needed.max(needed).min(TIMEOUT_MAX);
        }
        self.needed
    }

    pub(super) fn note_timeout(&mut self, stream: &StreamId) {
        if self.timeouts.len() >= STREAMS_MAX {
            self.timeouts.clear();
        }
        let timeouts = self.timeouts.entry(stream.clone()).or_default();
        *timeouts = timeouts.saturating_add(1);
    }

    pub(super) fn note_success(&mut self, stream: &StreamId) {
        self.timeouts.remove(stream);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_prolongs_one_stream_and_a_slow_answer_all_of_them() {
        let [slow, other] = ["slow/main", "other/main"].map(|id| id.parse::<StreamId>().unwrap());
        let mut pace = AdaptiveTimeout::default();
        let waits = |pace: &AdaptiveTimeout| {
            [&slow, &other].map(|id| pace.timeout(id, Duration::from_secs(5)).as_secs())
        };
        pace.note_answer(Duration::from_secs(3));
        pace.note_timeout(&slow);
        assert_eq!(waits(&pace), [10, 5]);
        pace.note_answer(Duration::from_secs(7));
        pace.note_success(&slow);
        assert_eq!(waits(&pace), [15, 15]);
        (0..99).for_each(|_| pace.note_timeout(&slow));
        assert_eq!(waits(&pace), [60, 15]);
    }
}
