//! Whether this voter may trust what it hears. A voter whose event loop hung or whose control log can't be
//! written in time abstains: missing heartbeats are more likely its own fault than a site's.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time::BootInstant;

/// Measurements of this node's own health.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeHealth {
    /// The longest delay of the event loop since the last report.
    pub loop_lag: Duration,
    /// The duration of the last synced write of the control log; [`Duration::MAX`] if the log has stopped.
    pub sync_time: Duration,
}

/// Why a voter abstains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AbstainReason {
    /// Its event loop was delayed for this long.
    Lag(Duration),
    /// A synced write of the control log took this long.
    Disk(Duration),
}

/// The thresholds at which a voter counts as unhealthy, and as recovered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterHealthLimits {
    /// A longer delay of the event loop counts as a hang.
    pub loop_lag_max: Duration,
    /// A longer hang may have ended connections, so all silence before it is forgotten.
    pub short_hang_max: Duration,
    /// A synced write that takes longer means that the disk is failing or overloaded.
    pub sync_time_max: Duration,
    /// The voter counts as healthy again after this time without further problems.
    pub recovery_time: Duration,
    /// Messages read this soon after a hang had been waiting in a buffer and say nothing about the present.
    pub drain_time: Duration,
}

impl Default for VoterHealthLimits {
    fn default() -> Self {
        Self {
            loop_lag_max: Duration::from_millis(500),
            short_hang_max: Duration::from_secs(2),
            sync_time_max: Duration::from_secs(2),
            recovery_time: Duration::from_secs(2),
            drain_time: Duration::from_millis(500),
        }
    }
}

/// Tracks whether this voter must abstain.
#[derive(Clone, Debug, Default)]
pub struct VoterHealthTracker {
    limits: VoterHealthLimits,
    last_problem: Option<(BootInstant, AbstainReason)>,
    hung_at: Option<BootInstant>,
}

impl VoterHealthTracker {
    pub fn new(limits: VoterHealthLimits) -> Self {
        Self { limits, last_problem: None, hung_at: None }
    }

    /// Records a measurement, and returns whether the event loop had hung. If so, everything that waits in buffers is stale.
    pub fn handle(&mut self, now: BootInstant, health: NodeHealth) -> bool {
        let hung = health.loop_lag > self.limits.loop_lag_max;
        let reason = if hung {
            Some(AbstainReason::Lag(health.loop_lag))
        } else if health.sync_time > self.limits.sync_time_max {
            Some(AbstainReason::Disk(health.sync_time))
        } else {
            None
        };
        if let Some(reason) = reason {
            self.last_problem = Some((now, reason));
        }
        if hung {
            self.hung_at = Some(now);
        }
        hung
    }

    /// Notes that the event loop ran `loop_lag` later than requested, and returns whether that counts as a hang.
    pub fn handle_loop_lag(&mut self, now: BootInstant, loop_lag: Duration) -> bool {
        self.handle(now, NodeHealth { loop_lag, sync_time: Duration::ZERO })
    }

    /// Returns why this voter must abstain now, or `None` if it may vote.
    pub fn abstain_reason(&self, now: BootInstant) -> Option<AbstainReason> {
        let (since, reason) = self.last_problem?;
        (now.since(since) < self.limits.recovery_time).then_some(reason)
    }

    /// Whether messages read now had been waiting while the event loop hung.
    pub fn is_reading_stale_input(&self, now: BootInstant) -> bool {
        self.hung_at.is_some_and(|hung| now.since(hung) < self.limits.drain_time)
    }
}
