//! What carries the control log's messages and the calls between nodes.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::relay::{CallTransport, NodeReach, Relay};
use control_log::{ControlLog, PeerError, PeerResponseFuture, PeerTransport};
use futures::future::BoxFuture;
use hub_decide::NodeId;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::machine::TrueTime;
use crate::chance::Chance;
use crate::time::{Time, secs};

/// As between real nodes: a silent one counts as down after this time.
const IDLE: Duration = secs(3);

pub(super) fn node_id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

pub(super) fn index_of(node: NodeId) -> usize {
    node.0 as usize - 1
}

#[derive(Clone)]
pub(super) struct Listener {
    pub(super) runtime: Handle,
    pub(super) log: ControlLog,
    pub(super) relay: Relay,
}

#[derive(Default)]
pub(super) struct Socket {
    /// `None` while the node is dead or cut off. A paused node finds its questions later.
    pub(super) listener: Option<Listener>,
    pub(super) silent_since: Option<Time>,
}

pub(super) struct Network {
    time: TrueTime,
    /// When messages may be late.
    faults: Range<Time>,
    chance: Mutex<Chance>,
    pub(super) sockets: Vec<Mutex<Socket>>,
}

/// One node's way to the others.
#[derive(Clone)]
pub(super) struct Port {
    pub(super) network: Arc<Network>,
    pub(super) me: usize,
}

impl Network {
    pub(super) fn new(seed: u64, nodes: usize, time: &TrueTime, faults: Range<Time>) -> Arc<Self> {
        let (chance, sockets) = (Chance::of(seed, "network").into(), (0..nodes).map(|_| Mutex::default()));
        Arc::new(Self { time: time.clone(), faults, chance, sockets: sockets.collect() })
    }

    fn lateness(&self) -> Option<Duration> {
        let mut chance = self.chance.lock();
        (self.faults.contains(&self.time.now()) && chance.permille(10))
            .then(|| chance.span(Duration::ZERO, IDLE))
    }
}

impl Port {
    fn is_down(&self, node: usize) -> bool {
        let since = |end: usize| self.network.sockets[end].lock().silent_since;
        [self.me, node]
            .into_iter()
            .filter_map(since)
            .any(|since| self.network.time.now().since(since) >= IDLE)
    }

    fn listener(&self, node: usize) -> Option<Listener> {
        self.network.sockets[self.me].lock().listener.as_ref()?;
        self.network.sockets[node].lock().listener.clone()
    }

    /// Lets `node` answer in its own process. `None` if the question or the answer is lost.
    async fn exchange<F>(&self, node: usize, answer: impl FnOnce(Listener) -> F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        if let Some(lateness) = self.network.lateness() {
            tokio::time::sleep(lateness).await;
        }
        let answering = self.listener(node).map(|listener| listener.runtime.clone().spawn(answer(listener)));
        let Some(mut answering) = answering else {
            tokio::time::sleep(IDLE).await;
            return None;
        };
        while !self.is_down(node) {
            if let Ok(answered) = tokio::time::timeout(IDLE, &mut answering).await {
                return answered.ok().filter(|_| self.listener(node).is_some());
            }
        }
        None
    }
}

impl PeerTransport for Port {
    fn call(&self, node: NodeId, request: Bytes) -> PeerResponseFuture<'_> {
        Box::pin(async move {
            if self.is_down(index_of(node)) {
                return Err(PeerError::NotSent { node, why: "it is down".to_owned() });
            }
            let from = node_id(self.me);
            let answer = |to: Listener| async move { to.log.handle(from, request).await };
            let answered = self.exchange(index_of(node), answer).await;
            answered.ok_or_else(|| PeerError::Lost { node, why: "it has fallen silent".to_owned() })
        })
    }
}

impl CallTransport for Port {
    fn reach(&self, node: NodeId) -> NodeReach {
        if self.is_down(index_of(node)) {
            NodeReach::Down { since: wire::clock::wall() }
        } else {
            NodeReach::Up
        }
    }

    fn ask(
        &self,
        node: NodeId,
        topic: &'static str,
        question: Bytes,
    ) -> BoxFuture<'_, io::Result<Result<Bytes, String>>> {
        Box::pin(async move {
            let answer = |to: Listener| async move { to.relay.handle(topic, question).await };
            self.exchange(index_of(node), answer)
                .await
                .flatten()
                .ok_or_else(|| io::ErrorKind::TimedOut.into())
        })
    }
}
