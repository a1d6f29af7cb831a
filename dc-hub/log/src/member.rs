//! Nodes of the log, as stored in Raft's membership.

use decide::control::NodeRole;
use serde::{Deserialize, Serialize};

use crate::disk_id::DiskId;

/// A node of the control log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Both kinds vote.
    pub role: NodeRole,
    /// The node's name in its certificate.
    pub name: String,
    /// Where the others reach it: `host:port`.
    pub address: String,
}

/// A member with its disk id, as stored in Raft's membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(Default))]
pub(crate) struct Replica {
    #[serde(flatten)]
    pub(crate) member: Member,
    /// `None` until the node has sent it, which it does before it votes. Never changes afterwards.
    #[serde(default)]
    pub(crate) disk: Option<DiskId>,
}

/// Whether a log with two voters is allowed. It can't decide anything while one of them is down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TwoVoterPolicy {
    /// Reject the change.
    #[default]
    Refuse,
    /// The operator has confirmed it.
    Accept,
}

impl TwoVoterPolicy {
    /// Whether this number of voters must be rejected.
    pub(crate) fn refuses(self, voters: usize) -> bool {
        voters == 2 && self == Self::Refuse
    }
}

/// Needed by openraft's test suite.
#[cfg(test)]
impl Default for Member {
    fn default() -> Self {
        Self { role: NodeRole::Full, name: "node".into(), address: "node:7443".into() }
    }
}
