//! Tracks the leader, the members and the state of this node's Raft, using openraft's metrics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use decide::{NodeId, Term};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, RaftMetrics};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::disk_discovery::record_member_disk_ids;
use crate::member::Member;
use crate::peer_client::PeerClient;
use crate::raft::Types;
use crate::state_machine::Raft;

/// The leader, as far as this node knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leadership {
    /// Another node, or this node while it is in contact with a majority.
    pub leader: Option<NodeId>,
    /// Set while this node leads, is in contact with a majority and has applied all entries of earlier terms.
    pub own_term: Option<Term>,
}

/// Values that can be watched.
#[derive(Default)]
pub(crate) struct WatchChannels {
    pub(crate) leadership: watch::Sender<Leadership>,
    pub(crate) members: watch::Sender<BTreeMap<NodeId, Member>>,
    pub(crate) stopped: watch::Sender<Option<String>>,
    /// Why the other nodes exclude this one.
    pub(crate) excluded: watch::Sender<Option<String>>,
    /// When this node last led with a majority, or heard from another leader.
    last_led: parking_lot::Mutex<Option<Instant>>,
}

impl WatchChannels {
    pub(crate) fn publish_metrics(&self, metrics: &RaftMetrics<Types>, lease: Duration) {
        let now = leadership(metrics, lease);
        if now.leader == Some(NodeId(metrics.id)) {
            self.note_leader();
        }
        replace(&self.leadership, now);
        let nodes = metrics.membership_config.nodes();
        replace(&self.members, nodes.map(|(id, replica)| (NodeId(*id), replica.member.clone())).collect());
        if let Err(why) = &metrics.running_state {
            self.stop(why.to_string());
        }
    }

    pub(crate) fn note_leader(&self) {
        *self.last_led.lock() = Some(wire::clock::now());
    }

    pub(crate) fn had_leader_within(&self, time: Duration) -> bool {
        self.last_led.lock().is_some_and(|at| wire::clock::since(at) < time)
    }

    pub(crate) fn stop(&self, why: String) {
        replace(&self.leadership, Leadership::default());
        first(&self.stopped, why);
    }

    pub(crate) fn exclude(&self, why: &str) {
        if first(&self.excluded, why.to_owned()) {
            tracing::error!("this node is excluded from the hub's Raft group: {why}");
        }
    }
}

/// Keeps the first reason. Returns whether it is this one.
fn first(reason: &watch::Sender<Option<String>>, why: String) -> bool {
    reason.send_if_modified(|known| {
        let first = known.is_none();
        known.get_or_insert(why);
        first
    })
}

fn replace<T: PartialEq>(sender: &watch::Sender<T>, now: T) {
    sender.send_if_modified(|before| {
        let changed = *before != now;
        *before = now;
        changed
    });
}

/// Runs until Raft ends or its disk has `failed`, which Raft itself would only notice at its next write.
/// `lease` is how long a leader may continue without contact to the others.
pub(crate) async fn watch(
    (raft, calls): (Raft, PeerClient),
    watched: Arc<WatchChannels>,
    mut failed: watch::Receiver<Option<String>>,
    lease: Duration,
) {
    let mut metrics = raft.metrics();
    let mut reign = None;
    loop {
        let left = {
            let now = metrics.borrow_and_update();
            watched.publish_metrics(&now, lease);
            lease_left(&now, lease).unwrap_or(lease)
        };
        let mine = watched.leadership.borrow().own_term;
        if mine.is_some() && mine != reign {
            // The previous leader may have failed during a membership change.
            tokio::spawn(finish_changes(raft.clone(), calls.clone()));
        }
        reign = mine;
        tokio::select! {
            changed = metrics.changed() => if changed.is_err() {
                return watched.stop("it was shut down".to_owned());
            },
            why = wait_for_failure_reason(&mut failed) => {
                watched.stop(why);
                let _ = raft.shutdown().await; // it may have ended for the same reason
                return;
            }
            () = tokio::time::sleep(left.max(Duration::from_millis(10))) => {}
        }
    }
}

async fn finish_changes(raft: Raft, calls: PeerClient) {
    if raft.metrics().borrow_watched().membership_config.get_joint_config().len() > 1
        && let Err(error) =
            raft.change_membership(openraft::ChangeMembers::AddVoterIds(Default::default()), false).await
    {
        tracing::warn!(%error, "a Raft membership change is unfinished; the next leader will complete it");
    }
    record_member_disk_ids(&raft, &calls).await;
}

/// Waits until there is a reason.
pub async fn wait_for_failure_reason(given: &mut watch::Receiver<Option<String>>) -> String {
    loop {
        let why = given.borrow_and_update().clone();
        if let Some(why) = why {
            return why;
        }
        if given.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// The remaining lease of this leader; `None` if it has expired or there is none.
fn lease_left(metrics: &RaftMetrics<Types>, lease: Duration) -> Option<Duration> {
    let acked = metrics.last_quorum_acked.as_ref()?;
    lease.checked_sub(acked.elapsed())
}

fn leadership(metrics: &RaftMetrics<Types>, lease: Duration) -> Leadership {
    if metrics.running_state.is_err() {
        return Leadership::default();
    }
    if !metrics.state.is_leader() {
        let leader = metrics.current_leader.filter(|leader| *leader != metrics.id);
        return Leadership { leader: leader.map(NodeId), own_term: None };
    }
    let alone = metrics.membership_config.voter_ids().eq([metrics.id]);
    if !alone && lease_left(metrics, lease).is_none() {
        return Leadership::default();
    }
    let applied = metrics.last_applied.map(|last| last.leader_id.term);
    let own_term = (applied == Some(metrics.current_term)).then_some(Term(metrics.current_term));
    Leadership { leader: Some(NodeId(metrics.id)), own_term }
}
