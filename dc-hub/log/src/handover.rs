//! Hands over leadership before a leader stops, so that no election timeout is needed.

use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;

use crate::log::ControlLog;

/// After this time an election has to decide.
const HAND_OVER_MAX: Duration = Duration::from_secs(1);

impl ControlLog {
    /// If this node leads, hands over leadership to the voter with the most complete log. Returns when that
    /// is done or has taken too long; this node may stop in either case.
    pub async fn hand_over(&self) {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let me = metrics.id;
        if !metrics.state.is_leader() {
            return;
        }
        let has = |id: &u64| metrics.replication.as_ref().and_then(|all| all.get(id)).copied().flatten();
        let others = metrics.membership_config.voter_ids().filter(|id| *id != me);
        let Some(next) = others.max_by_key(has) else { return };
        if let Err(error) = self.raft().trigger().transfer_leader(next).await {
            tracing::warn!(%error, "can't transfer Raft leadership to another hub node");
            return;
        }
        let waited = self.raft().wait(Some(HAND_OVER_MAX));
        let other = |now: &openraft::RaftMetrics<_>| now.current_leader.is_some_and(|leader| leader != me);
        if waited.metrics(other, "another node leads").await.is_err() {
            tracing::info!(
                "gave up Raft leadership, but no other hub node has taken it yet: an election will follow"
            );
        }
    }
}
