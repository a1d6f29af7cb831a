//! Handles requests of other nodes.

use std::io;

use bytes::Bytes;
use decide::NodeId;
use openraft::errors::Fatal;

use crate::log::ControlLog;
use crate::message::{Request, Response};
use crate::peer_client::{DiskReplaced, Envelope, open};
use crate::propose::check_proposal;
use crate::raft::{Snapshot, Types, Vote};
use crate::snapshot_pieces::Piece;
use crate::state_machine::StoredSnapshot;

impl ControlLog {
    /// Answers a request. The caller must have authenticated `from`.
    pub async fn handle(&self, from: NodeId, request: Bytes) -> Bytes {
        let named = self.member_disk_id(from);
        let response = match self.admit(from, &request) {
            Ok(request) => self.answer(from, request).await,
            Err(why) => Response::NotDone(why),
        };
        let calls = self.peer_client();
        calls
            .encode_envelope(from, named, &response)
            .or_else(|why| calls.encode_envelope(from, named, Response::Unknown(why)))
            .unwrap_or_default()
    }

    /// Decodes a request and checks the disk ids of both ends.
    fn admit(&self, from: NodeId, request: &[u8]) -> Result<Request, String> {
        let Envelope { from: disk, to, to_node, reads, message } = open(request)?;
        // A sender with an outdated membership means the node that this one has replaced. That says nothing about this disk.
        if let Some(other) = to_node.filter(|node| *node != self.me() && to.is_some()) {
            return Err(format!("this is {}, not {other}", self.me()));
        }
        self.peer_client().check(from, self.member_disk_id(from), disk)?;
        self.peer_client().note_format(from, reads);
        if to.is_some_and(|to| to != self.peer_client().own_disk()) {
            let why = DiskReplaced(self.me()).to_string();
            self.exclude(&why);
            return Err(why);
        }
        Ok(message)
    }

    async fn answer(&self, from: NodeId, request: Request) -> Response {
        if let Some(why) = self.stop_reason() {
            return Response::NotDone(format!("{}'s control log has stopped: {why}", self.me()));
        }
        let raft = self.raft();
        match request {
            Request::Append(rpc) => match self.speaks_for_itself(from, &rpc.vote) {
                Ok(()) => raft.append_entries(rpc).await.map_or_else(stopped, Response::Append),
                Err(refused) => refused,
            },
            Request::Vote(rpc) => match self.speaks_for_itself(from, &rpc.vote) {
                Ok(()) => raft.vote(rpc).await.map_or_else(stopped, Response::Vote),
                Err(refused) => refused,
            },
            Request::PreVote(rpc) => match self.speaks_for_itself(from, &rpc.vote) {
                Ok(()) => raft.pre_vote(rpc).await.map_or_else(stopped, Response::Vote),
                Err(refused) => refused,
            },
            Request::Snapshot { vote, meta, state } => match self.speaks_for_itself(from, &vote) {
                Ok(()) => self.install(vote, StoredSnapshot { meta, state }).await,
                Err(refused) => refused,
            },
            Request::SnapshotPiece { vote, piece } => match self.speaks_for_itself(from, &vote) {
                Ok(()) => self.take_piece(vote, &piece).await.unwrap_or_else(stopped),
                Err(refused) => refused,
            },
            Request::Transfer(rpc) => {
                raft.handle_transfer_leader(rpc).await.map_or_else(stopped, Response::Transfer)
            }
            Request::Propose(command) => match check_proposal(from, &command) {
                Ok(()) => self.propose_if_leader(command).await,
                Err(error) => Response::NotDone(error.to_string()),
            },
            Request::Change(change) => self.change_if_leader(change).await,
            Request::Introduce => {
                Response::Introduced { disk: self.peer_client().own_disk(), begun: self.has_entries() }
            }
        }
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
