//! Connections between hub nodes: one to each other node for outgoing requests and messages, and one from
//! each for incoming ones. They use the same port as sites, with their own lane and protocol.
//!
//! | module | holds |
//! |---|---|
//! | `link` | the outgoing connection to one node |
//! | `serve` | the incoming connection from one node |
//! | `outbox` | waiting messages, limited by number and age |
//!
//! Only nodes in the control log are accepted, identified by their certificates; until this node is in
//! it, the configured ones. Requests belong to the control log and are answered. Messages are small,
//! not acknowledged, and dropped if they would be late.
//!
//! It must not know what requests and messages mean.

mod link;
mod outbox;
mod serve;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use audit::{LogHead, ReplicationBatch};
use bytes::Bytes;
use control_log::{ControlLog, PeerError, PeerResponseFuture, PeerTransport};
use decide::evidence::CameraProbeResults;
use decide::heartbeat::Heartbeat;
use decide::quorum::{HeartbeatGossip, LeaderHint, VerdictReport};
use decide::standby::StreamRole;
use decide::{CameraId, HostId, NodeId, SiteId};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::workers::{Task, Workers};
use tokio::sync::{broadcast, mpsc};
use wire::transport::{
    Carrier, Egress, HubDialer, Identity, Protocol, TlsError, TransportSettings, quic_config,
};

use super::framing;
use link::Link;

/// Messages about audit logs that can wait. More are dropped, and asked for again.
const AUDIT_QUEUE_SIZE: usize = 16;
/// Reports of sessions that can wait. Older ones are dropped.
const SESSIONS_QUEUE_SIZE: usize = 64;
/// Requests of one node that are handled at the same time. Raft needs two or three, but proposals come in
/// bursts.
pub(crate) const REQUESTS: u32 = 64;
/// The idle timeout. It is shorter than for sites, whose connections are worse.
pub(super) const IDLE: Duration = Duration::from_secs(3);

/// Messages between nodes that are not part of the control log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerMessage {
    /// To the leader: a recorder may have failed.
    Hint(LeaderHint),
    /// Which cameras of a site answer this node.
    Answers(CameraProbeResults),
    /// A heartbeat of a standby on this node.
    Heartbeat {
        site: SiteId,
        host: HostId,
        heartbeat: Heartbeat,
        /// The cameras whose devices turn it away, so that other nodes' probes give way.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        turned_away: Vec<CameraId>,
    },
    /// Which recorders this node hears.
    Gossip(HeartbeatGossip),
    /// From the leader: its verdict about a site, for display on other nodes.
    Verdict(Box<VerdictReport>),
    /// About audit logs.
    Audit(Box<AuditMessage>),
    /// Sites that send their footage to this node now.
    Sessions(Vec<SiteId>),
    /// To the second node that probes a site's cameras: this one has begun a head start with these streams.
    HeadStart { site: SiteId, cameras: BTreeMap<CameraId, StreamRole> },
}

/// Messages between nodes about their audit logs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditMessage {
    /// How far the sender's log goes.
    Head(LogHead),
    /// The sender has the receiver's log up to here.
    Want(LogHead),
    Lines(ReplicationBatch),
}

/// The recipients of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recipients {
    One(NodeId),
    All,
}

/// Where another node is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAddress {
    /// Its name, as in its certificate.
    pub name: String,
    /// `host:port`.
    pub address: String,
}

impl PeerAddress {
    /// Races the node's addresses: over UDP from the endpoint on which this node listens, or else over TCP.
    pub async fn connect(
        &self,
        protocol: Protocol,
        (endpoint, identity, settings): (&quinn::Endpoint, &Identity, &TransportSettings),
        timeout: Duration,
    ) -> Result<quinn::Connection, DialFailure> {
        let Self { name, address } = self;
        let (quic, egress) = (&tokio::runtime::Handle::current().into(), &Egress::default());
        let dialer = HubDialer { protocol, identity, settings, quic, egress, listening: Some(endpoint) };
        let found = tokio::net::lookup_host(address).await;
        let mut attempts = Vec::new();
        for address in found.map_err(|error| DialFailure(format!("look up `{address}`: {error}")))? {
            attempts.push(dialer.connect(Some(name), address, timeout));
        }
        match wire::race::race(attempts, wire::race::NEXT_ADDRESS_DELAY).await {
            Ok(dialled) => Ok(dialled.connection),
            Err(errors) => Err(DialFailure(
                errors.last().map_or_else(|| format!("`{address}` has no address"), ToString::to_string),
            )),
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DialFailure(String);

/// The connections with the other hub nodes. Clones share them.
#[derive(Clone)]
pub struct HubPeers(Arc<Inner>);

struct Inner {
    me: NodeId,
    endpoint: quinn::Endpoint,
    caller: (Identity, TransportSettings),
    received: mpsc::Sender<(NodeId, PeerMessage)>,
    audit: mpsc::Sender<(NodeId, AuditMessage)>,
    audit_messages: Mutex<Option<mpsc::Receiver<(NodeId, AuditMessage)>>>,
    sessions: broadcast::Sender<(NodeId, Vec<SiteId>)>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    links: BTreeMap<NodeId, Link>,
    /// Connections from other nodes, by their names.
    callers: BTreeMap<String, (NodeId, quinn::Connection)>,
    /// Names of revoked nodes.
    revoked: BTreeSet<String>,
    /// Answers requests; `None` before [`HubPeers::attach`] and after [`HubPeers::stop`].
    log: Option<(ControlLog, Task)>,
}

impl HubPeers {
    /// Uses the endpoint that sites connect to. Doesn't connect to any node yet. Messages of other nodes go
    /// to the receiver.
    pub fn new(
        me: NodeId,
        endpoint: quinn::Endpoint,
        identity: &Identity,
    ) -> Result<(Self, mpsc::Receiver<(NodeId, PeerMessage)>), TlsError> {
        let settings =
            TransportSettings { idle_timeout: IDLE, keep_alive: IDLE / 6, ..TransportSettings::default() };
        quic_config(identity, Protocol::Node, &settings)?; // fails early if the identity is invalid
        let caller = (identity.clone(), settings);
        let (received, peer_messages) = mpsc::channel(wire::limits::WAITING_REPORTS.max);
        let (audit, audit_messages) = mpsc::channel(AUDIT_QUEUE_SIZE);
        let audit_messages = Mutex::new(Some(audit_messages));
        let (sessions, state) = (broadcast::Sender::new(SESSIONS_QUEUE_SIZE), Mutex::default());
        let inner = Inner { me, endpoint, caller, received, audit, audit_messages, sessions, state };
        Ok((Self(Arc::new(inner)), peer_messages))
    }

    /// Starts connections with the nodes of `log`, or with the `configured` ones while this node isn't among them. A new node
    /// passes through all earlier memberships, in which the same names may belong to nodes that were replaced since. So does
    /// one that went back or was away, which must not lose its leader in a membership that lacks the leader's name.
    pub fn attach(&self, log: &ControlLog, configured: BTreeMap<NodeId, PeerAddress>, workers: &Workers) {
        self.set_nodes(configured.clone());
        let follow = workers.keep_running_as_task(
            "connections to hub nodes",
            (self.clone(), log.clone(), configured),
            |(peers, log, configured), _| Box::pin(peers.follow_members(log, configured)),
        );
        self.0.state.lock().log = Some((log.clone(), follow));
    }

    async fn follow_members(&self, log: &ControlLog, configured: &BTreeMap<NodeId, PeerAddress>) {
        let mut members = log.members();
        let mut nodes = configured.clone();
        loop {
            let mut now: BTreeMap<_, _> = members.borrow_and_update().iter().map(peer_address).collect();
            let is_catching_up = log.why_behind().is_some();
            if !now.contains_key(&self.0.me) {
                now.clone_from(configured);
            } else if is_catching_up {
                now = with_departed(now, nodes);
            }
            nodes = now;
            self.set_nodes(nodes.clone());
            let caught_up = async {
                let mut entries = log.follow();
                while log.why_behind().is_some() {
                    entries.next().await?;
                }
                Some(())
            };
            tokio::select! {
                changed = members.changed() => if changed.is_err() { return },
                Some(()) = caught_up, if is_catching_up => {}
            }
        }
    }

    /// Sets the revoked nodes and closes all connections with them.
    pub fn revoke(&self, names: BTreeSet<String>) {
        let mut state = self.0.state.lock();
        state.links.retain(|_, link| !names.contains(&link.peer().name));
        state.callers.retain(|name, (_, connection)| {
            let revoked = names.contains(name);
            if revoked {
                connection.close(framing::NOT_A_MEMBER, b"this node is revoked");
            }
            !revoked
        });
        state.revoked = names;
    }

    /// Sets the nodes to connect with.
    fn set_nodes(&self, mut nodes: BTreeMap<NodeId, PeerAddress>) {
        nodes.remove(&self.0.me);
        let mut state = self.0.state.lock();
        nodes.retain(|_, node| !state.revoked.contains(&node.name));
        state.links.retain(|id, link| nodes.get(id) == Some(link.peer()));
        state.callers.retain(|name, (id, connection)| {
            let known = nodes.get(id).is_some_and(|node| node.name == *name);
            if !known {
                connection.close(framing::NOT_A_MEMBER, b"this node is not in the control log any more");
            }
            known
        });
        for (id, neighbour) in nodes {
            let (endpoint, caller) = (&self.0.endpoint, &self.0.caller);
            state.links.entry(id).or_insert_with(|| Link::start(id, neighbour, endpoint, caller));
        }
    }

    /// Sends a message. It is dropped if it can't be sent soon.
    pub fn send(&self, to: Recipients, cast: &PeerMessage) {
        let Ok(line) = serde_json::to_vec(cast).map(Bytes::from) else { return };
        let state = self.0.state.lock();
        match to {
            Recipients::One(node) => {
                state.links.get(&node).into_iter().for_each(|link| link.send(line.clone()))
            }
            Recipients::All => state.links.values().for_each(|link| link.send(line.clone())),
        }
    }

    /// The nodes that this node is connected to.
    pub fn connected(&self) -> Vec<NodeId> {
        let state = self.0.state.lock();
        state.links.iter().filter(|(_, link)| link.connection().is_some()).map(|(id, _)| *id).collect()
    }

    /// The nodes that reach this one through a tunnel.
    pub fn callers_over_tcp(&self) -> Vec<String> {
        let state = self.0.state.lock();
        let callers = state.callers.iter();
        let over_tcp =
            callers.filter(|(_, (_, connection))| Carrier::of(connection.remote_address()) == Carrier::Tcp);
        over_tcp.map(|(name, _)| name.clone()).collect()
    }

    pub fn session_reports(&self) -> broadcast::Receiver<(NodeId, Vec<SiteId>)> {
        self.0.sessions.subscribe()
    }

    /// The control log's connection to another node, and where that node is. It ends when the node is removed or revoked.
    pub(super) fn connection(&self, node: NodeId) -> Option<(quinn::Connection, PeerAddress)> {
        let state = self.0.state.lock();
        let link = state.links.get(&node)?;
        Some((link.connection()?, link.peer().clone()))
    }

    /// `None` unless it is another node of this hub, and not revoked.
    pub(super) fn id_of(&self, name: &str) -> Option<NodeId> {
        self.0.state.lock().links.iter().find(|(_, link)| link.peer().name == name).map(|(id, _)| *id)
    }

    pub(super) fn identity(&self) -> &Identity {
        &self.0.caller.0
    }

    /// Opens another connection to a node.
    pub(super) async fn dial(
        &self,
        node: &PeerAddress,
        protocol: Protocol,
        settings: &TransportSettings,
    ) -> Result<quinn::Connection, DialFailure> {
        node.connect(protocol, (&self.0.endpoint, &self.0.caller.0, settings), link::CONNECT_TIMEOUT).await
    }

    /// The name of another node.
    pub fn name_of(&self, node: NodeId) -> Option<String> {
        self.0.state.lock().links.get(&node).map(|link| link.peer().name.clone())
    }

    /// Received messages about audit logs. They are kept apart from the others, which can't wait. Must be called only once.
    pub fn audit_messages(&self) -> mpsc::Receiver<(NodeId, AuditMessage)> {
        let mut messages = self.0.audit_messages.lock();
        messages.take().unwrap_or_else(|| mpsc::channel(1).1)
    }

    /// Closes every connection and lets go of the log.
    pub fn stop(&self) {
        let state = std::mem::take(&mut *self.0.state.lock());
        for (_, connection) in state.callers.into_values() {
            connection.close(0u32.into(), b"the node is stopping");
        }
    }
}

/// For a report that a newer one will follow.
pub fn report_or_drop<T>(queue: &mpsc::Sender<T>, report: T) {
    if let Err(mpsc::error::TrySendError::Full(_)) = queue.try_send(report) {
        wire::limits::WAITING_REPORTS.note_reached();
    }
}

/// Adds those of the `earlier` nodes whose names the members lack.
fn with_departed(
    members: BTreeMap<NodeId, PeerAddress>,
    mut earlier: BTreeMap<NodeId, PeerAddress>,
) -> BTreeMap<NodeId, PeerAddress> {
    earlier.retain(|_, node| members.values().all(|member| member.name != node.name));
    earlier.into_iter().chain(members).collect()
}

fn peer_address((id, member): (&NodeId, &control_log::Member)) -> (NodeId, PeerAddress) {
    (*id, PeerAddress { name: member.name.clone(), address: member.address.clone() })
}

impl PeerTransport for HubPeers {
    fn call(&self, node: NodeId, request: Bytes) -> PeerResponseFuture<'_> {
        Box::pin(async move {
            let not_sent = |why: &str| PeerError::NotSent { node, why: why.to_owned() };
            let connection = match self.0.state.lock().links.get(&node) {
                None => return Err(not_sent("it is neither in the control log nor in the configuration")),
                Some(link) => link.connection().ok_or_else(|| not_sent(&link.last_error()))?,
            };
            link::request(node, &connection, request).await
        })
    }
}
