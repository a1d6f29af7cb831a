//! openraft's network, over [`PeerClient`].

use std::future::Future;
use std::time::Duration;

use decide::NodeId;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};

use crate::disk_id::DiskId;
use crate::member::Replica;
use crate::message::{Request, Response};
use crate::peer_client::{DiskReplaced, PeerClient};
use crate::positions;
use crate::raft::Shared;
use crate::raft::{LogId, RpcError, Snapshot, Types, Vote};
use crate::snapshot_pieces::Packed;
use crate::state_machine::StoredSnapshot;

/// The least timeout of an append. openraft uses the heartbeat interval, which is too short for a slow disk
/// to sync.
const APPEND_MIN: Duration = Duration::from_secs(1);

/// Creates connections for openraft.
pub(crate) struct NetworkFactory(pub(crate) PeerClient);

impl RaftNetworkFactory<Types> for NetworkFactory {
    type Network = Link;

    async fn new_client(&mut self, target: u64, replica: &Replica) -> Link {
        Link {
            target: NodeId(target),
            named: replica.disk,
            first: None,
            is_compared: false,
            calls: self.0.clone(),
        }
    }
}

/// openraft's connection to one node.
pub(crate) struct Link {
    target: NodeId,
    /// Its disk id in the membership.
    named: Option<DiskId>,
    /// If the membership has no disk id yet: the disk that answered first. Others are rejected.
    first: Option<DiskId>,
    /// Whether this leader's log is known to have all that the node has applied.
    is_compared: bool,
    calls: PeerClient,
}

impl Link {
    async fn ask(&mut self, request: Request, within: Duration) -> Result<Response, RpcError> {
        match tokio::time::timeout(within, self.calls.ask(self.target, self.named, &request)).await {
            Ok(Ok((disk, answer))) if *self.first.get_or_insert(disk) == disk => Ok(answer),
            Ok(Ok(_)) => Err(unreachable(DiskReplaced(self.target))),
            Ok(Err(error)) => Err(unreachable(error)),
            Err(_) => Err(unreachable(format!("{} didn't answer within {within:?}", self.target))),
        }
    }

    /// The answer counts only if neither end has gone back since this leader was elected.
    async fn ask_as_leader(
        &mut self,
        vote: Vote,
        request: Request,
        within: Duration,
    ) -> Result<Response, RpcError> {
        self.check_elected(vote)?;
        if !self.is_compared {
            self.compare_logs(vote, within).await?;
        }
        let answer = self.ask(request, within).await?;
        self.check_elected(vote).map(|()| answer)
    }

    fn check_elected(&self, vote: Vote) -> Result<(), RpcError> {
        let (leader, findings) = (vote.leader_id(), self.calls.rollbacks().findings());
        let mut ends = [NodeId(leader.voted_for), self.target].into_iter();
        match ends.find(|end| !findings.is_elected_since(*end, leader.term)) {
            None => Ok(()),
            Some(node) => Err(unreachable(format!("{node} went back, so another leader has to be elected"))),
        }
    }

    /// A leader has all that was committed up to its term, unless nodes that went back have elected it.
    async fn compare_logs(&mut self, vote: Vote, within: Duration) -> Result<(), RpcError> {
        let answer = self.ask(Request::Introduce, within).await?;
        let Response::Introduced { progress, .. } = answer else { return self.not_expected(&answer) };
        self.check_elected(vote)?;
        let own = self.calls.rollbacks().progress().map_err(unreachable)?;
        // A node with a later term deposes this leader with its next answer.
        let is_comparable = progress.term <= vote.leader_id().term && progress.lineage == own.lineage;
        if let Some(applied) = progress.applied.filter(|_| is_comparable)
            && positions::lacks(self.calls.disk(), applied).map_err(unreachable)?
        {
            let answer = self.ask(Request::GiveWay { vote, generation: own.generation }, within).await?;
            return self.not_expected(&answer);
        }
        self.is_compared = true;
        Ok(())
    }

    /// The answer may be the one by which this node finds that it went back.
    async fn ask_as_candidate(
        &mut self,
        last: Option<LogId>,
        request: Request,
        within: Duration,
    ) -> Result<VoteResponse<Types>, RpcError> {
        let calls = self.calls.clone();
        let stand = || match calls.rollbacks().stand(last) {
            true => Ok(()),
            false => Err(unreachable("this node went back, and stands for no election")),
        };
        stand()?;
        match self.ask(request, within).await? {
            Response::Vote(answer) => stand().map(|()| answer),
            other => self.not_expected(&other),
        }
    }

    /// A node that can't read this log gets no heartbeats either, so that both sides report that it doesn't take part.
    async fn check_format(&self) -> Result<(), RpcError> {
        match self.calls.reads_this_log(self.target, self.named).await {
            true => Ok(()),
            false => Err(unreachable(format!(
                "{} is down, or runs a version that can't read this log",
                self.target
            ))),
        }
    }

    async fn send_snapshot(
        &mut self,
        vote: Vote,
        snapshot: StoredSnapshot,
        each_within: Duration,
    ) -> Result<Response, RpcError> {
        let packed = tokio::task::spawn_blocking(move || Packed::of(&snapshot)).await;
        let packed = packed.map_err(unreachable)?.map_err(unreachable)?;
        for piece in packed.pieces() {
            match self.ask_as_leader(vote, Request::SnapshotPiece { vote, piece }, each_within).await? {
                Response::PieceTaken => {}
                last => return Ok(last),
            }
        }
        Ok(Response::PieceTaken)
    }

    fn not_expected<T>(&self, response: &Response) -> Result<T, RpcError> {
        let why = match response {
            Response::NotDone(why) | Response::Unknown(why) => why.as_str(),
            _ => "it sent an unexpected response",
        };
        Err(unreachable(format!("{}: {why}", self.target)))
    }
}

/// openraft handles all errors alike: it waits a little and tries again.
fn unreachable(why: impl ToString) -> RpcError {
    RPCError::Unreachable(Unreachable::from_string(why))
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = Shared;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RpcError> {
        self.check_format().await?;
        let (before, last) = (rpc.prev_log_id, rpc.last_log_id());
        match self.ask_as_leader(rpc.vote, Request::Append(rpc), option.soft_ttl().max(APPEND_MIN)).await? {
            Response::Append(answer) => answer
                .into_result(before, last)
                .ok_or_else(|| unreachable(format!("{} misses an entry before the first", self.target))),
            other => self.not_expected(&other),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        self.ask_as_candidate(rpc.last_log_id, Request::Vote(rpc.into()), option.soft_ttl()).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RpcError> {
        self.ask_as_candidate(rpc.last_log_id, Request::PreVote(rpc.into()), option.soft_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        self.check_format().await?;
        let snapshot = StoredSnapshot { meta: snapshot.meta, state: snapshot.snapshot };
        tokio::select! {
            answer = self.send_snapshot(vote, snapshot, option.soft_ttl()) => match answer? {
                Response::Snapshot(answer) => Ok(answer),
                other => Ok(self.not_expected(&other)?),
            },
            closed = cancel => Err(closed.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RpcError> {
        match self.ask(Request::Transfer(rpc), option.soft_ttl()).await? {
            Response::Transfer(answer) => Ok(answer),
            other => self.not_expected(&other),
        }
    }
}
