//! Messages between nodes, encoded as JSON: the traffic is small, and it is readable.

use decide::NodeId;
use decide::control::{CommandRefusal, ControlCommand, ControlEvent};
use decide::epoch::Generation;
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteResponse,
};
use serde::{Deserialize, Serialize};

use crate::disk_id::DiskId;
use crate::error::MembershipChangeError;
use crate::member::{Member, TwoVoterPolicy};
use crate::raft::{Types, Vote};
use crate::raft_messages::{AppendAnswer, Candidacy};
use crate::rollback::Progress;
use crate::snapshot_pieces::Piece;

/// A command that was committed and applied on the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommittedProposal {
    pub index: u64,
    /// Its changes, or why it was refused.
    pub outcome: Result<Vec<ControlEvent>, CommandRefusal>,
}

/// A requested change of the log's nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum MembershipChange {
    Add { node: NodeId, member: Member, two: TwoVoterPolicy },
    Remove { node: NodeId, two: TwoVoterPolicy },
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(Candidacy),
    PreVote(Candidacy),
    SnapshotPiece {
        vote: Vote,
        piece: Piece,
    },
    Transfer(TransferLeaderRequest<Types>),
    /// To the leader, from another node.
    Propose(ControlCommand),
    /// To the leader: a change of the log's nodes.
    Change(MembershipChange),
    /// Asks for the disk id and the progress.
    Introduce,
    /// From a leader that lacks entries which the receiver has applied.
    GiveWay {
        vote: Vote,
        generation: Generation,
    },
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Response {
    Append(AppendAnswer),
    Vote(VoteResponse<Types>),
    Snapshot(SnapshotResponse<Types>),
    /// To any piece of a snapshot but the last.
    PieceTaken,
    Transfer(TransferLeaderResponse<Types>),
    Proposed(CommittedProposal),
    Changed(Result<(), MembershipChangeError>),
    Introduced {
        disk: DiskId,
        /// Whether it has log entries.
        begun: bool,
        progress: Progress,
    },
    /// Not done, since this node is not the leader.
    NotLeader(Option<u64>),
    /// Not done, permanently.
    NotDone(String),
    /// It may have been done, or be done later.
    Unknown(String),
}
