//! Keeps a relay's connection to each other node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use control_log::Member;
use decide::NodeId;
use parking_lot::Mutex;
use service::workers::Worker;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use wire::UnixMicros;
use wire::transport::{Protocol, TransportSettings};

use super::pipes::Pool;
use super::{NodeReach, STREAMS_MAX};
use crate::peers::{HubPeers, IDLE};

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Time for the first connection to a node that is up.
const FIRST_CONTACT: Duration = Duration::from_secs(3);

type Link = Result<Arc<Pool>, NodeReach>;
/// When a node was last lost, and when it was back.
type Outage = (UnixMicros, Option<Instant>);

#[derive(Clone)]
pub(super) struct Links {
    started: UnixMicros,
    by_node: Arc<Mutex<BTreeMap<NodeId, Link>>>,
    outages: Arc<Mutex<BTreeMap<NodeId, Outage>>>,
}

/// Every stream can fill its window, so that a slow viewer holds up nobody else.
pub(super) fn transport_settings() -> TransportSettings {
    let usual = TransportSettings::default();
    let receive_window = usual.stream_receive_window * STREAMS_MAX;
    TransportSettings { idle_timeout: IDLE, keep_alive: IDLE / 6, receive_window, uni_streams: 0, ..usual }
}

impl Links {
    pub(super) fn new() -> Self {
        Self { started: wire::clock::wall(), by_node: Arc::default(), outages: Arc::default() }
    }

    pub(super) fn get(&self, node: NodeId) -> Link {
        self.by_node.lock().get(&node).cloned().unwrap_or(Err(NodeReach::Down { since: self.started }))
    }

    pub(super) async fn await_first_contact(&self, node: NodeId) {
        let contact = async {
            while !self.by_node.lock().contains_key(&node) {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        };
        let _ = tokio::time::timeout(FIRST_CONTACT, contact).await;
    }

    pub(super) fn lost_at(&self, node: NodeId, back_within: Duration) -> Option<UnixMicros> {
        let (lost, back) = self.outages.lock().get(&node).copied().unwrap_or((UnixMicros::MIN, None));
        back.is_none_or(|back| wire::clock::since(back) < back_within).then_some(lost)
    }

    pub(super) async fn keep(
        self,
        me: NodeId,
        peers: HubPeers,
        mut members: watch::Receiver<BTreeMap<NodeId, Member>>,
    ) {
        let mut tasks = BTreeMap::new();
        loop {
            let others: Vec<_> =
                members.borrow_and_update().keys().copied().filter(|node| *node != me).collect();
            tasks.retain(|node, _| others.contains(node));
            self.by_node.lock().retain(|node, _| others.contains(node));
            for node in others {
                let start = || {
                    let links = self.clone();
                    let peers = peers.clone();
                    AbortOnDropHandle::new(tokio::spawn(async move {
                        Worker::default().retry_panics(|| links.keep_one(node, &peers)).await;
                    }))
                };
                tasks.entry(node).or_insert_with(start);
            }
            if members.changed().await.is_err() {
                return;
            }
        }
    }

    async fn keep_one(&self, node: NodeId, peers: &HubPeers) {
        loop {
            if let Some((control, address)) = peers.connection(node) {
                match peers.dial(&address, Protocol::Relay, &transport_settings()).await {
                    Ok(connection) => {
                        let pool = Pool::new(connection.clone(), &address.name, peers.identity());
                        self.by_node.lock().insert(node, Ok(pool));
                        self.outages.lock().entry(node).or_insert((UnixMicros::MIN, None)).1 =
                            Some(wire::clock::now());
                        tokio::select! {
                            _ = connection.closed() => {}
                            _ = control.closed() => connection.close(0u32.into(), b"the node is out of reach"),
                        }
                        self.note_down(node);
                    }
                    Err(failure) => tracing::debug!(node = address.name, %failure, "can't connect the relay"),
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    fn note_down(&self, node: NodeId) {
        let since = wire::clock::wall();
        self.outages.lock().insert(node, (since, None));
        self.by_node.lock().insert(node, Err(NodeReach::Down { since }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_node_that_was_never_reached_is_waited_for() {
        let links = Links::new();
        let within = |time| tokio::time::timeout(time, links.await_first_contact(NodeId(2)));
        assert!(within(FIRST_CONTACT / 2).await.is_err());
        assert!(within(FIRST_CONTACT * 2).await.is_ok());
        links.note_down(NodeId(2));
        assert!(within(Duration::ZERO).await.is_ok());
    }
}
