//! Founding a log, and adding and removing nodes.
//!
//! A node is added in steps: it is registered in the state (`AddNode`), becomes a learner in Raft, gets its
//! disk id stored in the membership, and becomes a voter when it has caught up. Every step can be repeated,
//! so an interrupted change is completed by requesting it again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use decide::NodeId;
use decide::control::{CommandRefusal, ControlCommand};
use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, InitializeError, RaftError};

use crate::disk_discovery::query_disk_id;
use crate::disk_id::DiskId;
use crate::error::MembershipChangeError;
use crate::log::ControlLog;
use crate::member::{Member, Replica, TwoVoterPolicy};
use crate::message::{MembershipChange, Request, Response};
use crate::raft::{StoredMembership, Types};

type Done = Result<(), MembershipChangeError>;

/// Wait between two attempts to reach a node.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

impl ControlLog {
    /// Creates a log with one or more nodes. Call it once, on one of them. Waits until all of them were
    /// reached, since the membership needs their disk ids.
    pub async fn bootstrap(&self, members: BTreeMap<NodeId, Member>, two: TwoVoterPolicy) -> Done {
        if !members.contains_key(&self.me()) {
            return Err(MembershipChangeError::FounderMissing(self.me()));
        }
        if two.refuses(members.len()) {
            return Err(MembershipChangeError::TwoVoters);
        }
        let mut names = BTreeSet::new();
        if let Some(twice) = members.values().find(|member| !names.insert(&member.name)) {
            return Err(MembershipChangeError::NameTaken(twice.name.clone()));
        }
        if self.has_entries() {
            return Err(MembershipChangeError::Founded);
        }
        let mut replicas = BTreeMap::new();
        for (id, member) in members {
            let disk =
                if id == self.me() { self.peer_client().own_disk() } else { self.await_founder(id).await? };
            replicas.insert(id.0, Replica { member, disk: Some(disk) });
        }
        match self.raft().initialize(replicas).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Err(MembershipChangeError::Founded),
            Err(error) => Err(MembershipChangeError::Unknown(error.to_string())),
        }
    }

    /// Waits until a node answers that belongs to the initial nodes.
    async fn await_founder(&self, node: NodeId) -> Result<DiskId, MembershipChangeError> {
        let mut waiting = false;
        loop {
            match query_disk_id(self.peer_client(), node).await? {
                Some((_, true)) => return Err(MembershipChangeError::OtherLog(node)),
                Some((disk, false)) => return Ok(disk),
                None if !std::mem::replace(&mut waiting, true) => {
                    tracing::info!(
                        %node,
                        "creating the hub cluster: waiting for one of its initial nodes to answer"
                    );
                }
                None => {}
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Adds a node, waits until it has caught up, and makes it a voter. Its id must never have been used.
    pub async fn add_node(&self, node: NodeId, member: Member, two: TwoVoterPolicy) -> Done {
        self.change(MembershipChange::Add { node, member, two }).await
    }

    /// Removes a node permanently.
    pub async fn remove_node(&self, node: NodeId, two: TwoVoterPolicy) -> Done {
        self.change(MembershipChange::Remove { node, two }).await
    }

    async fn change(&self, change: MembershipChange) -> Done {
        let leader =
            self.leader().ok_or_else(|| MembershipChangeError::NotDone("nobody leads".to_owned()))?;
        let answer = match leader == self.me() {
            true => self.change_if_leader(change).await,
            false => self.ask(leader, &Request::Change(change)).await?,
        };
        match answer {
            Response::Changed(done) => done,
            Response::NotLeader(_) => {
                Err(MembershipChangeError::NotDone("the leader has just changed".to_owned()))
            }
            Response::NotDone(why) => Err(MembershipChangeError::NotDone(why)),
            _ => Err(MembershipChangeError::Unknown("the leader sent an unexpected response".to_owned())),
        }
    }

    /// Changes the nodes if this node is the leader.
    pub(crate) async fn change_if_leader(&self, change: MembershipChange) -> Response {
        let Ok(_alone) = self.membership_lock().try_lock() else {
            return Response::Changed(Err(MembershipChangeError::Busy));
        };
        Response::Changed(match change {
            MembershipChange::Add { node, member, two } => self.add(node, member, two).await,
            MembershipChange::Remove { node, two } => self.remove(node, two).await,
        })
    }

    async fn add(&self, node: NodeId, member: Member, two: TwoVoterPolicy) -> Done {
        let members = self.current();
        if members.nodes().any(|(id, known)| *id != node.0 && known.member.name == member.name) {
            return Err(MembershipChangeError::NameTaken(member.name));
        }
        let mut voters: BTreeSet<u64> = members.voter_ids().collect();
        if !voters.insert(node.0) {
            return Ok(());
        }
        if two.refuses(voters.len()) {
            return Err(MembershipChangeError::TwoVoters);
        }
        self.add_to_state(node, &member).await?;
        let known = members.get_node(&node.0);
        let mut replica = Replica { member, disk: known.and_then(|known| known.disk) };
        match known {
            None => self.write(ChangeMembers::AddNodes([(node.0, replica.clone())].into())).await?,
            // It has never voted, so its address can still change.
            Some(known) if *known != replica => self.set_node(node, &replica).await?,
            Some(_) => {}
        }
        let disk = self.disk_of(node).await?;
        if replica.disk != Some(disk) {
            if replica.disk.replace(disk).is_some() {
                return Err(MembershipChangeError::DiskReplaced(node));
            }
            self.set_node(node, &replica).await?;
        }
        if !self.peer_client().reads_this_log(node, replica.disk).await {
            return Err(MembershipChangeError::NotDone(format!(
                "{} runs an earlier version, which can't read this control log: update it, then add it again",
                replica.member.name
            )));
        }
        self.caught_up(node).await?;
        self.write(ChangeMembers::AddVoterIds([node.0].into())).await
    }

    async fn set_node(&self, node: NodeId, replica: &Replica) -> Done {
        self.write(ChangeMembers::SetNodes([(node.0, replica.clone())].into())).await
    }

    /// The disk id of a node that was just added. It may take a moment until the node can be reached.
    async fn disk_of(&self, node: NodeId) -> Result<DiskId, MembershipChangeError> {
        let answered = async {
            loop {
                if let Some((disk, _)) = query_disk_id(self.peer_client(), node).await? {
                    return Ok(disk);
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        };
        let answered = tokio::time::timeout(self.timing().catch_up, answered).await;
        answered.unwrap_or(Err(MembershipChangeError::NotCaughtUp(node)))
    }

    async fn add_to_state(&self, node: NodeId, member: &Member) -> Done {
        match self.state().nodes().get(&node) {
            // An earlier attempt was interrupted after this step.
            Some(known) if !known.removed && known.role == member.role => return Ok(()),
            Some(_) => return Err(MembershipChangeError::Refused(CommandRefusal::NodeIdUsed(node))),
            None => {}
        }
        let proposed = self.propose(ControlCommand::AddNode { node, role: member.role }).await?;
        Ok(proposed.outcome.map(drop)?)
    }

    /// Waits until the node has all present entries.
    async fn caught_up(&self, node: NodeId) -> Done {
        let goal = self.raft().metrics().borrow_watched().last_log_index;
        let has = |metrics: &openraft::RaftMetrics<Types>| {
            let matched = metrics.replication.as_ref().and_then(|all| all.get(&node.0)).copied().flatten();
            matched.map(|log_id| log_id.index) >= goal
        };
        let is_over = |now: &openraft::RaftMetrics<Types>| has(now) || !now.state.is_leader();
        match self.raft().wait(Some(self.timing().catch_up)).metrics(is_over, "a node has caught up").await {
            Ok(now) if has(&now) => Ok(()),
            Ok(_) => Err(MembershipChangeError::NotDone("the leader has just changed".to_owned())),
            Err(_) => Err(MembershipChangeError::NotCaughtUp(node)),
        }
    }

    async fn remove(&self, node: NodeId, two: TwoVoterPolicy) -> Done {
        let members = self.current();
        if members.get_node(&node.0).is_none() {
            return Err(MembershipChangeError::NoNode(node));
        }
        let mut voters: BTreeSet<u64> = members.voter_ids().collect();
        if !voters.remove(&node.0) {
            return self.write(ChangeMembers::RemoveNodes([node.0].into())).await;
        }
        if voters.is_empty() {
            return Err(MembershipChangeError::LastVoter(node));
        }
        if two.refuses(voters.len()) {
            return Err(MembershipChangeError::TwoVoters);
        }
        self.write(ChangeMembers::RemoveVoters([node.0].into())).await
    }

    fn current(&self) -> StoredMembership {
        (*self.raft().metrics().borrow_watched().membership_config).clone()
    }

    async fn write(&self, change: ChangeMembers<u64, Replica>) -> Done {
        match self.raft().change_membership(change, false).await {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::InProgress(_),
            ))) => Err(MembershipChangeError::Busy),
            Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error))) => {
                Err(MembershipChangeError::NotDone(error.to_string()))
            }
            Err(RaftError::APIError(error @ ClientWriteError::ForwardToLeader(_))) => {
                Err(MembershipChangeError::NotDone(error.to_string()))
            }
            Err(error) => Err(MembershipChangeError::Unknown(error.to_string())),
        }
    }
}
