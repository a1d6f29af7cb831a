//! Errors of the control log.

use std::path::PathBuf;

use decide::NodeId;
use decide::control::CommandRefusal;
use serde::{Deserialize, Serialize};

use crate::peers::PeerError;

/// Why a log could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("open control log {}: {source} (is another process using it, or is the disk damaged?)", dir.display())]
    Database { dir: PathBuf, source: rocksdb::Error },
    /// Without the damaged part, the node might vote twice or forget what it has acknowledged.
    #[error(
        "the control log's file {0}: check this disk. If other nodes have a majority, remove this one there \
         (holdfast node remove NAME --lost) and add it again with an empty control.dir and a control.node that \
         was never used; otherwise run `dc-hub restore`"
    )]
    Damaged(service::startup::database_log::LogDamage),
    /// Its parent folder can't be synced.
    #[error("sync the parent folder of control log {}: {source}", dir.display())]
    Folder { dir: PathBuf, source: std::io::Error },
    #[error(
        "control log {} belongs to {found}, this is {me}: correct the configuration, and never copy a log to \
         another node", dir.display()
    )]
    OtherNode { dir: PathBuf, found: NodeId, me: NodeId },
    /// It was written by a newer version.
    #[error("control log {} has format {found}, this version reads {known}: update this program", dir.display())]
    Format { dir: PathBuf, found: u32, known: u32 },
    /// The timers contradict each other.
    #[error("the control log's timeouts contradict each other: {0}")]
    Timing(String),
    /// It can be opened, but not be read.
    #[error("read control log {}: {why} (restore it from an export, under a new node id)", dir.display())]
    Unreadable { dir: PathBuf, why: String },
}

/// Why a proposal failed. Except for [`Unknown`](ProposeError::Unknown), the command is not in the log and
/// never will be.
#[derive(Debug, thiserror::Error)]
pub enum ProposeError {
    /// This node knows of no leader.
    #[error("the control log has no leader now, which needs a majority of the voters: try again later")]
    NoLeader,
    /// Only another node or the log itself may propose this.
    #[error("{from} may not propose this: {why}")]
    NotYours {
        from: NodeId,
        /// What is wrong with it.
        why: String,
    },
    /// These nodes haven't said that they can read the command.
    #[error(
        "this needs the new version on all hub nodes: update and start {}, or remove what is lost with `holdfast node remove`",
        .0.join(", ")
    )]
    OutdatedNodes(Vec<String>),
    /// The leader can't be reached.
    #[error("the leader of the control log can't be reached: {0}")]
    Unreachable(PeerError),
    /// The leader rejected it.
    #[error("the leader of the control log rejected it: {0}")]
    NotTaken(String),
    /// This node's log has stopped.
    #[error("this node's control log has stopped: {0}")]
    Stopped(String),
    /// It may be in the log, or appear there later.
    #[error("it is unknown whether this took effect ({0}): check the state before trying again")]
    Unknown(String),
}

impl ProposeError {
    /// Whether the command may have been committed.
    pub fn is_unknown(&self) -> bool {
        matches!(self, Self::Unknown(_))
    }
}

/// Why the nodes of the log were not changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum MembershipChangeError {
    /// This node already has a log.
    #[error("this node already has a control log: add nodes to it instead")]
    Founded,
    /// The creating node must be one of the log's nodes.
    #[error("{0} creates the control log, but is not listed among its nodes: add it")]
    FounderMissing(NodeId),
    /// A log with two voters stops whenever one of them does.
    #[error(
        "the control log would have two voters and lose quorum if either fails, which is less available than \
         one voter: use three (one may be a witness), or confirm that you want two with --two-voters"
    )]
    TwoVoters,
    #[error("{0} is the only voter: the control log needs at least one")]
    LastVoter(NodeId),
    /// Names of nodes must be unique.
    #[error("another node of the control log is named `{0}`: each node needs its own certificate")]
    NameTaken(String),
    #[error("{0} is not in the control log")]
    NoNode(NodeId),
    #[error(transparent)]
    Refused(#[from] CommandRefusal),
    /// One of the nodes already belongs to a log.
    #[error(
        "{0} already belongs to a control log, so no new one is created. If this node belonged to it and lost its disk, remove it there (holdfast node remove NAME --lost) and add it again with a control.node that was never used"
    )]
    OtherLog(NodeId),
    /// The node has lost its disk.
    #[error(
        "{0} has lost its control log: remove it, and add it again with a control.node that was never used"
    )]
    DiskReplaced(NodeId),
    /// The new node is too slow or not running.
    #[error(
        "{0} didn't catch up in time: check that it is running and reachable, then add it again with the same id"
    )]
    NotCaughtUp(NodeId),
    /// Another change is in progress.
    #[error("another change of the control log's nodes is in progress: try again")]
    Busy,
    /// It can't be done now.
    #[error("the control log's nodes were not changed: {0}")]
    NotDone(String),
    /// It may have been done, or be done later.
    #[error("it is unknown whether the control log's nodes were changed ({0}): check its status")]
    Unknown(String),
}

impl From<ProposeError> for MembershipChangeError {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Unknown(why) => Self::Unknown(why),
            other => Self::NotDone(other.to_string()),
        }
    }
}
