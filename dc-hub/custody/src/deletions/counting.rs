//! Gives the control log what it can't know by itself: this node's file, and the passing of time.

use std::time::{Duration, Instant};

use cluster::{own_wait, sharing};
use decide::control::ControlCommand;
use service::workers::Worker;
use wire::clock::TrustedTime;

use super::Deletions;

const INTERVAL: Duration = Duration::from_millis(250);

/// Both clocks when this node first saw a running time.
#[derive(Clone, Copy)]
struct Reading {
    running_time: Duration,
    monotonic: Instant,
    trusted: TrustedTime,
}

impl Reading {
    /// Time has passed only if it has by both, so neither a clock that is set nor one that races shortens a wait.
    fn since(self, earlier: Self) -> Duration {
        (self.monotonic - earlier.monotonic).min(self.trusted.get().since(earlier.trusted.get()))
    }
}

impl Deletions {
    /// This node's wait, if that is longer than the hub's and the log has no leader to take it.
    pub fn unagreed_wait(&self) -> Option<Duration> {
        own_wait::unagreed(&self.log, &self.config.now())
            .filter(|_| self.log.leadership().borrow().leader.is_none())
    }

    pub(super) async fn keep_telling(&self, worker: &Worker) {
        loop {
            sharing::repeat_unless_done(worker, own_wait::tell(&self.log, &self.config.now()).await);
            worker.rest(INTERVAL).await;
        }
    }

    /// Every node counts. Whichever is first wins, and the others begin anew.
    pub(super) async fn keep_counting(&self, worker: &Worker) {
        let mut first: Option<Reading> = None;
        loop {
            let state = self.log.state();
            let (running_time, monotonic) = (state.waits().running_time, wire::clock::now());
            let now = wire::clock::trusted().map(|trusted| Reading { running_time, monotonic, trusted });
            first = now.map(|now| first.filter(|first| first.running_time == running_time).unwrap_or(now));
            let count = now
                .zip(first)
                .and_then(|(now, first)| state.count_waits(now.since(first), wire::clock::wall()));
            let Some(count) = count else {
                worker.rest(INTERVAL).await;
                continue;
            };
            sharing::repeat_unless_done(worker, sharing::tell(&self.log, ControlCommand::Waits(count)).await);
            worker.rest(Duration::ZERO).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::*;

    #[test]
    fn only_time_that_both_clocks_have_seen_counts() {
        let (began, year) = (wire::clock::now(), 31_536_000);
        let reading = |monotonic_s: u64, trusted_s: i64| Reading {
            running_time: Duration::ZERO,
            monotonic: began + Duration::from_secs(monotonic_s),
            trusted: TrustedTime::assumed(UnixMicros((2 * year + trusted_s) * 1_000_000)),
        };
        let counted = [(5, 5), (5, year), (5, -year), (500, 5)];
        let counted = counted.map(|(monotonic, trusted)| reading(monotonic, trusted).since(reading(0, 0)));
        assert_eq!(counted.map(|time| time.as_secs()), [5, 5, 0, 5]);
    }
}
