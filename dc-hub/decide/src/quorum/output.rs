//! Actions for the caller of [`QuorumNode`](super::QuorumNode).

use serde::{Deserialize, Serialize};

use super::verdict::{SiteVerdict, VerdictInputs};
use crate::control::ControlCommand;
use crate::heartbeat::Heartbeat;
use crate::ids::{HostId, NodeId, SiteId};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuorumAction {
    /// Propose this command to the control log. It may be dropped, since it is proposed again while it is
    /// needed.
    Propose(ControlCommand),
    /// Send this to the leader. It may get lost.
    Hint(LeaderHint),
    /// Send this to one node or to all others. It may get lost.
    Gossip {
        /// `None`: to all nodes.
        to: Option<NodeId>,
        gossip: HeartbeatGossip,
    },
    /// The verdict about a site has changed. For display only.
    VerdictChanged(Box<VerdictReport>),
}

/// Messages to the leader that are not in the log. They only make it open a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaderHint {
    /// The sender hasn't heard this recorder for long enough.
    Silent { site: SiteId, holder: HostId },
}

/// Messages between nodes about which recorders they hear, so that every node can tell who records a camera.
/// Not used in decisions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeartbeatGossip {
    /// The sender doesn't hear the own recorders of these sites. Repeated every second; nodes that hear one
    /// answer.
    Unheard(Vec<SiteId>),
    /// The sender hears this site's own recorder.
    Heard { site: SiteId, beat: Heartbeat },
}

/// The verdict about a site, with all facts that it is based on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerdictReport {
    pub site: SiteId,
    #[serde(rename = "line")]
    pub verdict: SiteVerdict,
    /// What it is based on.
    pub facts: VerdictInputs,
}
