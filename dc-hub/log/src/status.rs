//! The status of this node's replica, for display.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::control::LogFormat;
use decide::{NodeId, Term};
use openraft::Instant;
use openraft::async_runtime::watch::WatchReceiver;
use serde::{Deserialize, Serialize};

use crate::leadership::Leadership;
use crate::log::ControlLog;
use crate::member::{Member, Replica};

/// The status of one replica, with what it knows about the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaStatus {
    pub node: NodeId,
    pub leadership: Leadership,
    /// The latest term that this node knows of.
    pub term: Term,
    pub last: Option<u64>,
    /// The last entry it applied.
    pub applied: Option<u64>,
    /// The last entry in its snapshot.
    pub snapshot: Option<u64>,
    /// What a node must read to take part.
    pub format: LogFormat,
    /// The number of voters, of which a majority must be running. 0 before the log was founded.
    pub voters: usize,
    /// The voters are being changed: a majority of both the old and the new ones is needed.
    pub changing: bool,
    pub members: BTreeMap<NodeId, MemberStatus>,
    /// Why this replica stopped, if it did.
    pub stopped: Option<String>,
    /// Why the other nodes exclude this one, if they do.
    pub excluded: Option<String>,
}

/// One node of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    pub member: Member,
    /// Whether it votes. New nodes only follow at first.
    pub voter: bool,
    /// The newest format that it is known to read, of those that this node reads.
    pub reads_format: LogFormat,
    /// The last entry that it has. Only known on the leader.
    pub has: Option<u64>,
    /// For how long the leader has heard nothing from it. Only known on the leader.
    pub silent_for: Option<Duration>,
}

impl ReplicaStatus {
    /// The names of voters that aren't known to read this log.
    pub fn outdated_voters(&self) -> Vec<String> {
        let needed = self.format.max(LogFormat::BASELINE);
        let outdated = self.members.values().filter(|node| node.voter && node.reads_format < needed);
        outdated.map(|node| node.member.name.clone()).collect()
    }
}

impl ControlLog {
    /// The status of this replica.
    pub fn status(&self) -> ReplicaStatus {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let config = &metrics.membership_config;
        let voters: Vec<u64> = config.voter_ids().collect();
        let member = |(id, replica): (&u64, &Replica)| {
            let matched = metrics.replication.as_ref().and_then(|all| all.get(id)).copied().flatten();
            let heard = metrics.heartbeat.as_ref().and_then(|all| all.get(id)).cloned().flatten();
            let status = MemberStatus {
                member: replica.member.clone(),
                voter: voters.contains(id),
                reads_format: match NodeId(*id) {
                    node if node == self.me() => LogFormat::NEWEST,
                    node => self.peer_client().format_of(node),
                },
                has: matched.map(|log_id| log_id.index),
                silent_for: heard.map(|at| at.elapsed()),
            };
            (NodeId(*id), status)
        };
        ReplicaStatus {
            node: self.me(),
            leadership: *self.leadership().borrow(),
            term: Term(metrics.current_term),
            last: metrics.last_log_index,
            applied: metrics.last_applied.map(|log_id| log_id.index),
            snapshot: metrics.snapshot.map(|log_id| log_id.index),
            format: self.state().format(),
            voters: voters.len(),
            changing: config.get_joint_config().len() > 1,
            members: config.nodes().map(member).collect(),
            stopped: self.stop_reason(),
            excluded: self.excluded().borrow().clone(),
        }
    }
}
