//! Proposing commands, directly on the leader or through it.
//!
//! The leader adds its timestamp. Errors only tell whether a command was committed; whether it was refused is
//! in [`CommittedProposal::outcome`].

use std::time::Instant;

use decide::NodeId;
use decide::control::ControlCommand;
use openraft::errors::{ClientWriteError, RaftError};

use crate::error::ProposeError;
use crate::log::ControlLog;
use crate::message::{CommittedProposal, Request, Response};
use crate::options::RaftTimeouts;
use crate::peer_client::CallError;
use crate::peers::PeerError;
use crate::raft::TimestampedCommand;

impl ControlLog {
    /// Proposes a command and waits until the leader has applied it. It waits out an election, or a leader's pause.
    pub async fn propose(&self, command: ControlCommand) -> Result<CommittedProposal, ProposeError> {
        check_proposal(self.me(), &command)?;
        let within = self.timing().propose;
        match tokio::time::timeout(within, self.propose_through_election(command)).await {
            Ok(done) => done,
            Err(_) => Err(ProposeError::Unknown(format!("not committed within {within:?}"))),
        }
    }

    /// Repeats a proposal that found no leader, and so had no effect, for as long as a new one may be about to be elected.
    async fn propose_through_election(
        &self,
        command: ControlCommand,
    ) -> Result<CommittedProposal, ProposeError> {
        let began = wire::clock::now();
        let mut leadership = self.leadership();
        loop {
            let result = self.propose_somewhere(command.clone()).await;
            let found_no_leader =
                matches!(result, Err(ProposeError::NoLeader | ProposeError::Unreachable(_)));
            if !found_no_leader || !self.expects_leader(began) {
                return result;
            }
            // A follower isn't told when its leader has a majority again, or can be reached again.
            let _ = tokio::time::timeout(self.timing().heartbeat, leadership.changed()).await;
        }
    }

    /// Whether a leader was heard of lately, and a proposal that `began` then has time for another attempt. So a node that has long
    /// been without a majority refuses at once.
    fn expects_leader(&self, began: Instant) -> bool {
        let RaftTimeouts { propose, election_max, .. } = *self.timing();
        self.has_heard_leader() && wire::clock::since(began) + election_max < propose
    }

    async fn propose_somewhere(&self, command: ControlCommand) -> Result<CommittedProposal, ProposeError> {
        if let Some(why) = self.stop_reason() {
            return Err(ProposeError::Stopped(why));
        }
        // Also here, since a leader of an earlier version would drop the fields that it doesn't know.
        self.check_readable(&command).await?;
        // A leader of the release before raises its log only for a command that needs it.
        if self.is_below_baseline() && command.keeps_less_below_baseline() {
            self.send_to_leader(ControlCommand::asking_for_baseline()).await?;
        }
        self.send_to_leader(command).await
    }

    async fn send_to_leader(&self, command: ControlCommand) -> Result<CommittedProposal, ProposeError> {
        let leader = self.leader().ok_or(ProposeError::NoLeader)?;
        let answer = self.propose_at(leader, command.clone()).await?;
        match answer {
            // Redirected to another leader. Followed only once, to avoid loops.
            Response::NotLeader(Some(other)) if NodeId(other) != leader => {
                proposed(self.propose_at(NodeId(other), command).await?)
            }
            other => proposed(other),
        }
    }

    async fn propose_at(&self, leader: NodeId, command: ControlCommand) -> Result<Response, ProposeError> {
        if leader == self.me() {
            return Ok(self.propose_if_leader(command).await);
        }
        self.ask(leader, &Request::Propose(command)).await
    }

    /// Sends a request that must not be repeated if its outcome is unknown.
    pub(crate) async fn ask(&self, node: NodeId, request: &Request) -> Result<Response, ProposeError> {
        match self.peer_client().ask(node, self.member_disk_id(node), request).await {
            Ok((_, answer)) => Ok(answer),
            Err(CallError::Encode(why)) => Err(ProposeError::NotTaken(why)),
            Err(CallError::Peer(error @ PeerError::NotSent { .. })) => Err(ProposeError::Unreachable(error)),
            Err(error) => Err(ProposeError::Unknown(error.to_string())),
        }
    }

    /// Proposes a command if this node is the leader.
    pub(crate) async fn propose_if_leader(&self, command: ControlCommand) -> Response {
        if let Err(not_done) = self.prepare_for_commands().await {
            return not_done;
        }
        match self.raise_format_for(&command).await {
            Ok(()) => self.append(command).await,
            Err(not_done) => not_done,
        }
    }

    /// On the leader: commits what has to come before any command.
    pub(crate) async fn prepare_for_commands(&self) -> Result<(), Response> {
        self.raise_to_baseline().await?;
        self.begin_due_generation().await
    }

    pub(crate) async fn append(&self, command: ControlCommand) -> Response {
        let stamped = TimestampedCommand { time: wire::clock::wall(), command };
        match self.raft().client_write(stamped).await {
            Ok(written) => {
                Response::Proposed(CommittedProposal { index: written.log_id.index, outcome: written.data })
            }
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => {
                Response::NotLeader(to.leader_id)
            }
            Err(error) => Response::Unknown(error.to_string()),
        }
    }
}

fn proposed(answer: Response) -> Result<CommittedProposal, ProposeError> {
    match answer {
        Response::Proposed(proposed) => Ok(proposed),
        Response::NotLeader(_) => Err(ProposeError::NoLeader),
        Response::NotDone(why) => Err(ProposeError::NotTaken(why)),
        Response::Unknown(why) => Err(ProposeError::Unknown(why)),
        _ => Err(ProposeError::Unknown("the leader sent an unexpected response".to_owned())),
    }
}

pub(crate) fn check_proposal(from: NodeId, command: &ControlCommand) -> Result<(), ProposeError> {
    command.check_proposer(from).map_err(|why| ProposeError::NotYours { from, why })
}
