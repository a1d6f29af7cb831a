//! Options for opening a replica.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use decide::NodeId;
use openraft::{Config, SnapshotPolicy};

/// Entries between two snapshots, which limits the entries to apply after a restart.
const SNAPSHOT_EVERY: u64 = 4096;
/// Entries kept before a snapshot, so that a node that was briefly disconnected needs no snapshot.
const ENTRIES_KEPT: u64 = 1024;
/// Timeout for sending a piece of a snapshot, and for installing it after the last.
const SNAPSHOT_MS: u64 = 30_000;

/// Options of [`ControlLog::open`](crate::ControlLog::open).
#[derive(Clone, Debug)]
pub struct LogOptions {
    pub me: NodeId,
    /// A folder that nothing else uses.
    pub dir: PathBuf,
    /// Timeouts.
    pub timing: RaftTimeouts,
}

/// Timeouts, explained in `docs/design/control-log.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftTimeouts {
    /// The interval of the leader's heartbeats.
    pub heartbeat: Duration,
    /// A follower starts an election when it has heard nothing for the lease plus a random time between this…
    pub election_min: Duration,
    /// …and this. This is also the lease: for this long followers don't elect another leader, and a leader
    /// without contact to a majority accepts proposals.
    pub election_max: Duration,
    /// The timeout of a proposal, after which its outcome is unknown.
    pub propose: Duration,
    /// How long a new node may take to catch up.
    pub catch_up: Duration,
}

impl Default for RaftTimeouts {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(250),
            election_min: Duration::from_millis(750),
            election_max: Duration::from_millis(1500),
            propose: Duration::from_secs(5),
            catch_up: Duration::from_secs(60),
        }
    }
}

impl RaftTimeouts {
    pub(crate) fn config(&self, calls_elections: bool) -> Result<Arc<Config>, String> {
        let election_max = millis(self.election_max);
        let config = Config {
            cluster_name: "holdfast".to_owned(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: election_max,
            install_snapshot_timeout: SNAPSHOT_MS,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(SNAPSHOT_EVERY),
            max_in_snapshot_log_to_keep: ENTRIES_KEPT,
            replication_lag_threshold: 2 * SNAPSHOT_EVERY,
            enable_elect: calls_elections,
            // Pre-votes keep a node that was disconnected from deposing a healthy leader when it comes back.
            // The probe makes a leader step down if it can't hear a majority although they hear it.
            enable_pre_vote: Some(true),
            quorum_loss_probe_interval: Some(2 * election_max),
            // A restarted leader needs another election, since its newest commit index may not be on disk.
            enable_leader_restore: Some(false),
            // Retry soon, since there are only a few hub nodes.
            backoff: Some("100ms 200ms ...500ms".to_owned()),
            ..Config::default()
        };
        config.validate().map(Arc::new).map_err(|error| error.to_string())
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
