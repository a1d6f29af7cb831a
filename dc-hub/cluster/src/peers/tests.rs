//! Control logs that reach each other over real QUIC on loopback: certificates, folders and all.

use std::collections::BTreeMap;
use std::future::Future;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use control_log::{
    ControlLog, Leadership, LogOptions, Member, PeerError, PeerTransport, RaftTimeouts, TwoVoterPolicy,
};
use decide::control::{ControlCommand, HostKind, HostSpec, LogFormat, NodeRole, RecordingLoad};
use decide::quorum::LeaderHint;
use decide::{HostId, NodeId, SiteId};
use hub_fixtures::authority::Authority;
use service::workers::Workers;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use wire::transport::{QuicHandle, TransportSettings, bind_hub_endpoint, peer_node};

use super::{HubPeers, PeerAddress, PeerMessage, Recipients};

/// For whatever must happen at all: far longer than it takes on a busy machine.
async fn with_timeout<T>(what: &str, happens: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(60), happens)
        .await
        .unwrap_or_else(|_| panic!("{what}: not in 60 s"))
}

/// One hub node, as far as this goes.
struct RunningNode {
    peers: HubPeers,
    peer_messages: mpsc::Receiver<(NodeId, PeerMessage)>,
    log: ControlLog,
    endpoint: quinn::Endpoint,
    accepting: JoinHandle<()>,
}

struct TestCluster {
    authority: Authority,
    addresses: BTreeMap<u64, SocketAddr>,
}

fn name(id: u64) -> String {
    format!("hub-{id}")
}

impl TestCluster {
    /// Finds ports for so many nodes.
    fn new(nodes: u64) -> Self {
        let port = |id| {
            let socket = std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
            (id, socket)
        };
        let sockets: Vec<_> = (1..=nodes).map(port).collect();
        let addresses = sockets.iter().map(|(id, socket)| (*id, socket.local_addr().unwrap())).collect();
        Self { authority: Authority::generate(), addresses }
    }

    fn members(&self) -> BTreeMap<NodeId, Member> {
        let member = |(id, address): (&u64, &SocketAddr)| {
            let member = Member { role: NodeRole::Full, name: name(*id), address: address.to_string() };
            (NodeId(*id), member)
        };
        self.addresses.iter().map(member).collect()
    }

    fn configured(&self) -> BTreeMap<NodeId, PeerAddress> {
        self.members().iter().map(super::peer_address).collect()
    }

    async fn start(&self, id: u64) -> RunningNode {
        let identity = self.authority.hub(&name(id));
        let here = QuicHandle::from(tokio::runtime::Handle::current());
        let endpoint =
            bind_hub_endpoint(self.addresses[&id], &identity, &TransportSettings::default(), &here).unwrap();
        let (peers, peer_messages) = HubPeers::new(NodeId(id), endpoint.clone(), &identity).unwrap();
        let timing = RaftTimeouts::default();
        let dir = self.authority.dir.path().join(format!("node-{id}"));
        let log = ControlLog::open(LogOptions { me: NodeId(id), dir, timing }, Arc::new(peers.clone()))
            .await
            .unwrap();
        peers.attach(&log, self.configured(), &Workers::default());
        let accepting = tokio::spawn(accept(endpoint.clone(), peers.clone()));
        RunningNode { peers, peer_messages, log, endpoint, accepting }
    }

    async fn start_three(&self) -> (BTreeMap<u64, RunningNode>, u64) {
        let mut nodes = BTreeMap::new();
        for id in 1..=3 {
            nodes.insert(id, self.start(id).await);
        }
        nodes[&1].log.bootstrap(self.members(), TwoVoterPolicy::Refuse).await.unwrap();
        let leader = wait_for_leader(nodes.values()).await;
        // No command enters the log before the leader has raised its format.
        with_timeout(
            "the baseline",
            nodes[&leader].log.wait_for(|state| state.format() >= LogFormat::BASELINE),
        )
        .await;
        (nodes, leader)
    }
}

/// As the downlink does.
async fn accept(endpoint: quinn::Endpoint, peers: HubPeers) {
    while let Some(incoming) = endpoint.accept().await {
        let peers = peers.clone();
        tokio::spawn(async move {
            let connection = incoming.await.unwrap();
            let node = peer_node(&connection).unwrap();
            peers.serve(&node, connection).await;
        });
    }
}

impl RunningNode {
    /// Ends at once, as far as the others can see.
    fn cut(&self) {
        self.accepting.abort();
        self.peers.stop();
        self.endpoint.close(0u32.into(), b"");
    }

    async fn kill(self) {
        self.cut();
        self.log.stop().await;
        self.endpoint.wait_idle().await;
        // Frees the port, whoever still holds a clone.
        self.endpoint.rebind(std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap()).unwrap();
    }
}

async fn leadership(log: &ControlLog, want: impl FnMut(&Leadership) -> bool) -> Leadership {
    *with_timeout("leadership", log.leadership().wait_for(want)).await.unwrap()
}

async fn wait_for_leader<'a>(nodes: impl IntoIterator<Item = &'a RunningNode>) -> u64 {
    let waits = nodes.into_iter().map(|node| Box::pin(leadership(&node.log, |now| now.own_term.is_some())));
    futures::future::select_all(waits).await.0.leader.unwrap().0
}

fn host(name: &str) -> ControlCommand {
    let (kind, capacity) = (HostKind::Node(NodeId(1)), RecordingLoad::default());
    let spec = HostSpec { kind, capacity, domain: "here".into(), draining: false, sites_at_once: None };
    ControlCommand::SetHost { host: HostId::new(name).unwrap(), spec }
}

/// Proposes until it is in: on a busy machine a leader may change at any moment, and this command may be repeated.
async fn commit_host(log: &ControlLog, name: &str) {
    let proposing = async {
        while log.propose(host(name)).await.is_err() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    with_timeout("the proposal is in", proposing).await;
}

async fn wait_for_host(log: &ControlLog, name: &str) {
    let (mut follow, host) = (log.follow(), HostId::new(name).unwrap());
    let arrival = async { while !follow.next().await.unwrap().state.hosts().contains_key(&host) {} };
    with_timeout("the entry arrives", arrival).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_replace_a_killed_leader_which_then_catches_up() {
    let site = TestCluster::new(3);
    let (mut nodes, leader) = site.start_three().await;
    let follower = (1..=3).find(|id| *id != leader).unwrap();
    leadership(&nodes[&follower].log, |now| now.leader == Some(NodeId(leader))).await;
    commit_host(&nodes[&follower].log, "first").await;

    nodes.remove(&leader).unwrap().kill().await;
    let next = wait_for_leader(nodes.values()).await;
    commit_host(&nodes[&next].log, "second").await;

    nodes.insert(leader, site.start(leader).await);
    for node in nodes.values() {
        wait_for_host(&node.log, "second").await;
    }
    commit_host(&nodes[&leader].log, "third").await;
    for node in nodes.values() {
        wait_for_host(&node.log, "third").await;
        assert_eq!(node.log.state(), nodes[&next].log.state());
    }
    for node in nodes.into_values() {
        node.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_leader_reports_an_unknown_outcome_then_refuses_proposals() {
    let site = TestCluster::new(3);
    let (mut nodes, leader) = site.start_three().await;
    let followers: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    let log = nodes[&leader].log.clone();
    // Within its lease it believes that it leads.
    followers.iter().for_each(|id| nodes[id].cut());
    let unknown = log.propose(host("alone")).await.unwrap_err();
    assert!(
        unknown.is_unknown(),
        "{unknown}: it is in the leader's own log, and may come to be in the others'"
    );
    leadership(&log, |now| now.leader.is_none()).await;
    let refused = log.propose(host("later")).await.unwrap_err();
    assert!(!refused.is_unknown(), "{refused}");
    assert!(log.state().hosts().is_empty());

    for id in &followers {
        nodes.remove(id).unwrap().kill().await;
    }
    // With one of the others it is a majority again, and what was unknown is decided: here it comes to be.
    let back = site.start(followers[0]).await;
    wait_for_leader([&nodes[&leader], &back]).await;
    wait_for_host(&log, "alone").await;
    nodes.insert(followers[0], back);
    for node in nodes.into_values() {
        node.kill().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn broadcasts_arrive_and_unknown_peers_are_refused() {
    let site = TestCluster::new(3);
    let mut two = (site.start(1).await, site.start(2).await);
    let hint = |site: &str| {
        let site = SiteId::new(site).unwrap();
        PeerMessage::Hint(LeaderHint::Silent { holder: HostId::new("shop").unwrap(), site })
    };
    let heard = async {
        loop {
            // Messages to peers that aren't connected yet are dropped.
            two.0.peers.send(Recipients::All, &hint("shop"));
            let tried = tokio::time::timeout(Duration::from_millis(200), two.1.peer_messages.recv()).await;
            if let Ok(heard) = tried {
                return heard.unwrap();
            }
        }
    };
    assert_eq!(with_timeout("a cast", heard).await, (NodeId(1), hint("shop")));
    two.1.peers.send(Recipients::One(NodeId(1)), &hint("kiosk"));
    assert_eq!(with_timeout("a cast", two.0.peer_messages.recv()).await.unwrap(), (NodeId(2), hint("kiosk")));

    // A node of the same authority that nobody named.
    let stranger = TestCluster { authority: site.authority, addresses: site.addresses.clone() };
    let identity = stranger.authority.hub("hub-9");
    let here = QuicHandle::from(tokio::runtime::Handle::current());
    let loopback = (Ipv4Addr::LOCALHOST, 0).into();
    let endpoint = bind_hub_endpoint(loopback, &identity, &TransportSettings::default(), &here).unwrap();
    let config = wire::transport::quic_config(
        &identity,
        wire::transport::Protocol::Node,
        &TransportSettings::default(),
    )
    .unwrap();
    let address = stranger.addresses[&1];
    let dialled =
        wire::transport::connect_node(&endpoint, config, (Some("hub-1"), address), Duration::from_secs(10))
            .await;
    let ended = with_timeout("it is turned away", dialled.unwrap().closed()).await;
    assert!(wire::transport::explain(&ended).contains("hub-9"), "{ended}");

    let error = two.0.peers.call(NodeId(7), "?".into()).await.unwrap_err();
    assert!(matches!(error, PeerError::NotSent { node: NodeId(7), .. }), "{error}");
    two.0.kill().await;
    two.1.kill().await;
}
