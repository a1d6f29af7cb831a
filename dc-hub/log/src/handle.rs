//! Handles requests of other nodes.

use std::io;

use bytes::Bytes;
use decide::NodeId;
use openraft::errors::Fatal;

use crate::log::ControlLog;
use crate::message::{Request, Response};
use crate::peer_client::{DiskReplaced, Envelope};
use crate::propose::check_proposal;
use crate::raft::{Snapshot, Types, Vote};
use crate::rollback::Note;
use crate::snapshot_pieces::Piece;
use crate::state_machine::StoredSnapshot;

impl ControlLog {
    /// Answers a request. The caller must have authenticated `from`.
    pub async fn handle(&self, from: NodeId, request: Bytes) -> Bytes {
        let envelope: Result<Envelope<Request>, String> = self.peer_client().open(from, &request);
        let from = envelope.as_ref().ok().and_then(|sent| self.unknown_leader(sent)).unwrap_or(from);
        let named = self.member_disk_id(from);
        let response = match envelope.and_then(|envelope| self.admit(from, envelope)) {
            Ok(Envelope { message, note, .. }) => {
                self.answer(from, message, &note).await.unwrap_or_else(|refused| refused)
            }
            Err(why) => Response::NotDone(why),
        };
        let calls = self.peer_client();
        calls
            .encode_envelope(from, named, &response)
            .or_else(|why| calls.encode_envelope(from, named, Response::Unknown(why)))
            .unwrap_or_default()
    }

    /// A leader that isn't among the members here. A node that went back takes its name for that of the node that it has
    /// replaced, and learns better only from its entries.
    fn unknown_leader(&self, envelope: &Envelope<Request>) -> Option<NodeId> {
        let is_of_leader = matches!(
            envelope.message,
            Request::Introduce | Request::GiveWay { .. } | Request::Append(_) | Request::SnapshotPiece { .. }
        );
        let node = envelope.from_node;
        (is_of_leader && !self.members().borrow().contains_key(&node)).then_some(node)
    }

    /// Checks the disk ids of both ends.
    fn admit(&self, from: NodeId, envelope: Envelope<Request>) -> Result<Envelope<Request>, String> {
        let Envelope { from: disk, to, to_node, .. } = envelope;
        // A sender with an outdated membership means the node that this one has replaced. That says nothing about this disk.
        if to_node != self.me() && to.is_some() {
            return Err(format!("this is {}, not {to_node}", self.me()));
        }
        self.peer_client().check(from, self.member_disk_id(from), disk)?;
        self.peer_client().take_envelope(from, &envelope)?;
        if to.is_some_and(|to| to != self.peer_client().own_disk()) {
            let why = DiskReplaced(self.me()).to_string();
            self.exclude(&why);
            return Err(why);
        }
        Ok(envelope)
    }

    async fn answer(&self, from: NodeId, request: Request, note: &Note) -> Result<Response, Response> {
        if let Some(why) = self.stop_reason() {
            return Err(Response::NotDone(format!("{}'s control log has stopped: {why}", self.me())));
        }
        let raft = self.raft();
        let leader =
            |vote: &Vote| self.speaks_for_itself(from, vote).and_then(|()| self.check_leader(vote, note));
        let candidate =
            |vote: &Vote| self.speaks_for_itself(from, vote).and_then(|()| self.check_candidate(Some(note)));
        Ok(match request {
            Request::Append(rpc) => {
                leader(&rpc.vote)?;
                self.watched().note_leader();
                let (term, was_found) = (rpc.vote.leader_id().term, self.rollbacks().went_back());
                let answer = raft.append_entries(rpc).await.map_err(stopped)?;
                if was_found && answer.is_ok() {
                    self.rollbacks().findings().follow(term);
                }
                Response::Append(answer.into())
            }
            Request::Vote(rpc) => {
                candidate(&rpc.vote)?;
                raft.vote(rpc.into_request(self.own_vote())).await.map_or_else(stopped, Response::Vote)
            }
            Request::PreVote(rpc) => {
                candidate(&rpc.vote)?;
                raft.pre_vote(rpc.into_request(self.own_vote())).await.map_or_else(stopped, Response::Vote)
            }
            Request::SnapshotPiece { vote, piece } => {
                leader(&vote)?;
                self.take_piece(vote, &piece).await.unwrap_or_else(stopped)
            }
            Request::GiveWay { vote, generation } => {
                self.speaks_for_itself(from, &vote)?;
                self.give_way(vote, generation).await
            }
            Request::Transfer(rpc) => {
                self.check_candidate(None)?;
                raft.handle_transfer_leader(rpc).await.map_or_else(stopped, Response::Transfer)
            }
            Request::Propose(command) => match check_proposal(from, &command) {
                Ok(()) => self.propose_if_leader(command).await,
                Err(error) => Response::NotDone(error.to_string()),
            },
            Request::Change(change) => self.change_if_leader(change).await,
            Request::Introduce => Response::Introduced {
                disk: self.peer_client().own_disk(),
                begun: self.has_entries(),
                progress: self.rollbacks().progress().map_err(stopped)?,
            },
        })
    }

    async fn take_piece(&self, vote: Vote, piece: &Piece) -> io::Result<Response> {
        let Some(packed) = self.arrived_pieces().lock().add(piece)? else { return Ok(Response::PieceTaken) };
        let snapshot =
            tokio::task::spawn_blocking(move || packed.unpack()).await.map_err(io::Error::other)??;
        Ok(self.install(vote, snapshot).await)
    }

    async fn install(&self, vote: Vote, StoredSnapshot { meta, state }: StoredSnapshot) -> Response {
        let installed = self.raft().install_full_snapshot(vote, Snapshot { meta, snapshot: state }).await;
        installed.map_or_else(|error: Fatal<Types>| stopped(error), Response::Snapshot)
    }

    /// Rejects a machine that is configured with the id of another node, since it would vote twice.
    fn speaks_for_itself(&self, from: NodeId, vote: &Vote) -> Result<(), Response> {
        let named = NodeId(vote.leader_id().voted_for);
        if named == from {
            return Ok(());
        }
        let why = format!("{from} uses the id of {named}: correct control.node in its configuration");
        tracing::warn!("{why}");
        Err(Response::NotDone(why))
    }
}

/// The request had no effect.
fn stopped(error: impl std::fmt::Display) -> Response {
    Response::NotDone(error.to_string())
}
