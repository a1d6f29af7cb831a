//! Timeouts of the failure detector. `docs/design/quorum.md` explains how they depend on each other.

use std::time::Duration;

/// Every timer of the detector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DetectorTimers {
    pub heartbeat_interval: Duration,
    /// A recorder counts as running while its last heartbeat is younger than this.
    pub heartbeat_fresh: Duration,
    /// The lower limit of the short timeout: an agent whose UDP is blocked falls back to TCP within this time.
    pub short_silence_min: Duration,
    /// The upper limit of the short timeout, so that a recorder whose cameras answer is taken over within 10 s. An unnecessary
    /// takeover does no harm, a missing one loses footage.
    pub short_silence_max: Duration,
    /// The long timeout, which applies unless cameras have answered without interruption over the recorder's path.
    pub long_silence: Duration,
    /// The time that a recorder gets to reconnect after a path reopened: the longest wait between two attempts plus a handshake, and
    /// at least the idle timeout of a connection that survived the interruption.
    pub reopen_wait: Duration,
    /// The longest time for which a busy voter goes on waiting for a recorder to reconnect.
    pub busy_wait_max: Duration,
    /// Gaps between heartbeats up to this length are always recorded; longer gaps only if the path was up meanwhile.
    pub plain_gap_max: Duration,
    /// Reports of hosts about cameras are ignored when they are older than this.
    pub answers_fresh: Duration,
    /// A camera counts as stalled if nothing new of it has become durable for this long.
    pub stalled_after: Duration,
    /// How long a round waits for votes: within this time a voter that still hears the recorder has received
    /// a heartbeat and its vote is in the log.
    pub vote_time: Duration,
    /// How often a silent recorder is checked again.
    pub recheck_interval: Duration,
}

impl Default for DetectorTimers {
    fn default() -> Self {
        let heartbeat_interval = Duration::from_millis(500);
        Self {
            heartbeat_interval,
            heartbeat_fresh: 3 * heartbeat_interval,
            short_silence_min: Duration::from_secs(2),
            short_silence_max: Duration::from_secs(4),
            long_silence: Duration::from_secs(15),
            reopen_wait: Duration::from_secs(12),
            busy_wait_max: Duration::from_secs(60),
            plain_gap_max: heartbeat_interval + heartbeat_interval / 4,
            answers_fresh: Duration::from_millis(1_500),
            stalled_after: Duration::from_secs(5),
            vote_time: Duration::from_millis(1_200),
            recheck_interval: Duration::from_millis(100),
        }
    }
}

impl DetectorTimers {
    /// Returns the short timeout for a recorder whose gaps between heartbeats have the 99.9th percentile `gap_p999`.
    pub fn short_silence_timeout(&self, gap_p999: Duration) -> Duration {
        (3 * gap_p999).min(self.short_silence_max).max(self.short_silence_min)
    }

    /// Returns how long into the silence the path must be known to have been up for the timeout `short` to apply. Otherwise a path
    /// that broke together with the last heartbeat, but was noticed later, would count as up.
    pub fn required_path_uptime(&self, short: Duration) -> Duration {
        short / 2
    }
}
