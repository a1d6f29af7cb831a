//! Replicas in one process, joined by calls that can be cut.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use decide::NodeId;
use decide::control::{ControlCommand, ControlState, HostKind, HostSpec, LogFormat, NodeRole, RecordingLoad};
use decide::ids::HostId;

use crate::{
    CommittedProposal, ControlLog, Leadership, LogOptions, Member, PeerError, PeerResponseFuture,
    PeerTransport, RaftTimeouts, TwoVoterPolicy,
};

/// For whatever must happen at all: far longer than it takes on a busy machine.
pub(super) async fn with_timeout<T>(what: &str, happens: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(60), happens)
        .await
        .unwrap_or_else(|_| panic!("{what}: not in 60 s"))
}

pub(super) fn member(id: u64) -> Member {
    Member { role: NodeRole::Full, name: format!("hub-{id}"), address: format!("hub-{id}:7443") }
}

pub(super) fn members(ids: impl IntoIterator<Item = u64>) -> BTreeMap<NodeId, Member> {
    ids.into_iter().map(|id| (NodeId(id), member(id))).collect()
}

/// A command that is identified by `name` and never refused.
pub(super) fn host(name: &str) -> ControlCommand {
    let (kind, capacity) = (HostKind::Node(NodeId(1)), RecordingLoad::default());
    let spec = HostSpec { kind, capacity, domain: "here".into(), draining: false, sites_at_once: None };
    ControlCommand::SetHost { host: HostId::new(name).unwrap(), spec }
}

pub(super) fn has_host(log: &ControlLog, name: &str) -> bool {
    log.state().hosts().contains_key(&HostId::new(name).unwrap())
}

/// Waits until a replica has applied something that made this host known.
pub(super) async fn wait_for_host(log: &ControlLog, name: &str) {
    let mut follow = log.follow();
    let host = HostId::new(name).unwrap();
    let arrival = async { while !follow.next().await.unwrap().state.hosts().contains_key(&host) {} };
    with_timeout("the entry arrives", arrival).await;
}

pub(super) async fn wait_for_baseline(log: &ControlLog) -> Arc<ControlState> {
    with_timeout("the log is raised", log.wait_for(|state| state.format() == LogFormat::BASELINE)).await
}

/// Waits until a replica says so of who leads.
pub(super) async fn leadership(log: &ControlLog, want: impl Fn(&Leadership) -> bool) -> Leadership {
    let mut leadership = log.leadership();
    *with_timeout("leadership", leadership.wait_for(want)).await.unwrap()
}

/// Proposes until it is in: on a busy machine a leader may change at any moment, and this command may be repeated.
pub(super) async fn commit_host(log: &ControlLog, name: &str) -> CommittedProposal {
    let proposing = async {
        loop {
            match log.propose(host(name)).await {
                Ok(proposed) => return proposed,
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    };
    with_timeout("the proposal is in", proposing).await
}

/// Asks until the node votes: a leader may change at any moment, and every step may be repeated.
pub(super) async fn add_voter(log: &ControlLog, id: u64, two: TwoVoterPolicy) {
    use crate::MembershipChangeError::{Busy, NotDone, Unknown};
    let adding = async {
        while let Err(error) = log.add_node(NodeId(id), member(id), two).await {
            assert!(matches!(error, Busy | NotDone(_) | Unknown(_)), "{error}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        log.wait_for(|state| matches!(&state.membership().sets[..], [all] if all.contains(&NodeId(id))))
            .await;
    };
    with_timeout("the node votes", adding).await;
}

/// Several replicas, their folders, and what joins them.
pub(super) struct Cluster {
    dir: tempfile::TempDir,
    wires: Arc<TestNetwork>,
}

#[derive(Default)]
struct TestNetwork {
    nodes: Mutex<BTreeMap<NodeId, ControlLog>>,
    cut: Mutex<BTreeSet<NodeId>>,
    old: Mutex<BTreeSet<NodeId>>,
}

impl TestNetwork {
    fn as_sent_by(&self, sender: NodeId, message: Bytes) -> Bytes {
        if !self.old.lock().unwrap().contains(&sender) {
            return message;
        }
        let mut envelope: serde_json::Value = serde_json::from_slice(&message).unwrap();
        envelope["reads"] = (u32::from(LogFormat::BASELINE) - 1).into();
        envelope.to_string().into()
    }
}

struct TestTransport {
    me: NodeId,
    all: Arc<TestNetwork>,
}

impl PeerTransport for TestTransport {
    fn call(&self, node: NodeId, request: Bytes) -> PeerResponseFuture<'_> {
        Box::pin(async move {
            let cut = || [self.me, node].iter().any(|end| self.all.cut.lock().unwrap().contains(end));
            let there = self.all.nodes.lock().unwrap().get(&node).cloned();
            let (Some(there), false) = (there, cut()) else {
                return Err(PeerError::NotSent { node, why: "cut".into() });
            };
            let (me, request) = (self.me, self.all.as_sent_by(self.me, request));
            let answer = tokio::spawn(async move { there.handle(me, request).await }).await.unwrap();
            let answer = self.all.as_sent_by(node, answer);
            if cut() { Err(PeerError::Lost { node, why: "cut".into() }) } else { Ok(answer) }
        })
    }
}

impl Cluster {
    pub(super) fn new() -> Self {
        Self { dir: tempfile::tempdir().unwrap(), wires: Arc::default() }
    }

    pub(super) fn folder(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}"))
    }

    /// Opens a node's replica, anew or again.
    pub(super) async fn start(&self, id: u64) -> ControlLog {
        let options = LogOptions { me: NodeId(id), dir: self.folder(id), timing: RaftTimeouts::default() };
        let peers = Arc::new(TestTransport { me: NodeId(id), all: self.wires.clone() });
        let log = ControlLog::open(options, peers).await.unwrap();
        self.wires.nodes.lock().unwrap().insert(NodeId(id), log.clone());
        log
    }

    /// Ends a replica; its folder stays.
    pub(super) async fn stop(&self, id: u64) {
        let log = self.wires.nodes.lock().unwrap().remove(&NodeId(id)).unwrap();
        log.stop().await;
    }

    /// Copies the folder of a replica that is stopped.
    pub(super) fn take_snapshot(&self, id: u64) {
        let copy = self.folder(id).with_extension("snapshot");
        std::fs::create_dir(&copy).unwrap();
        for file in std::fs::read_dir(self.folder(id)).unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), copy.join(file.file_name())).unwrap();
        }
    }

    pub(super) fn put_back(&self, id: u64) {
        std::fs::remove_dir_all(self.folder(id)).unwrap();
        std::fs::rename(self.folder(id).with_extension("snapshot"), self.folder(id)).unwrap();
    }

    /// Nobody reaches these, and they reach nobody.
    pub(super) fn cut(&self, ids: impl IntoIterator<Item = u64>) {
        *self.wires.cut.lock().unwrap() = ids.into_iter().map(NodeId).collect();
    }

    /// These say that they read only the format before the baseline.
    pub(super) fn downgrade(&self, ids: impl IntoIterator<Item = u64>) {
        *self.wires.old.lock().unwrap() = ids.into_iter().map(NodeId).collect();
    }

    pub(super) async fn end(&self) {
        let all = std::mem::take(&mut *self.wires.nodes.lock().unwrap());
        for log in all.values() {
            log.stop().await;
        }
    }

    /// Three that agree, and the id of who leads.
    pub(super) async fn start_three() -> (Self, BTreeMap<u64, ControlLog>, u64) {
        let cluster = Self::new();
        let mut logs = BTreeMap::new();
        for id in 1..=3 {
            logs.insert(id, cluster.start(id).await);
        }
        logs[&1].bootstrap(members(1..=3), TwoVoterPolicy::Refuse).await.unwrap();
        let leader = wait_for_leader(logs.values()).await;
        // No command enters the log before the leader has raised its format.
        wait_for_baseline(&logs[&leader]).await;
        (cluster, logs, leader)
    }
}

/// Waits until one of them leads, with everything of earlier reigns applied.
pub(super) async fn wait_for_leader<'a>(logs: impl IntoIterator<Item = &'a ControlLog>) -> u64 {
    let waits = logs.into_iter().map(|log| Box::pin(leadership(log, |now| now.own_term.is_some())));
    let (leadership, ..) = futures::future::select_all(waits).await;
    leadership.leader.unwrap().0
}
