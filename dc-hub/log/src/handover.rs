//! Hands over leadership before a leader stops, so that no election timeout is needed.

use std::time::Duration;

use decide::NodeId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::VoteRequest;

use crate::log::ControlLog;
use crate::raft::Vote;

/// After this time an election has to decide.
const HAND_OVER_MAX: Duration = Duration::from_secs(1);
/// The id of no node.
const NOBODY: u64 = u64::MAX;

impl ControlLog {
    /// Ends this node's leadership in `term`, also if no other node can take over.
    pub(crate) async fn call_election(&self, term: u64) {
        self.hand_over().await;
        let Ok(own) = self.rollbacks().progress() else { return };
        if own.term == term {
            // openraft has no call to step down, but a leader does so when it votes for another.
            let vote = Vote::new(term + 1, NOBODY);
            let leadership_transfer_from = Some(self.own_vote());
            let _ =
                self.raft().vote(VoteRequest { vote, last_log_id: own.last, leadership_transfer_from }).await;
        }
    }

    pub(crate) fn own_vote(&self) -> Vote {
        self.raft().metrics().borrow_watched().vote
    }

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
        let others = others.filter(|id| !self.rollbacks().findings().went_back(NodeId(*id)));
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
