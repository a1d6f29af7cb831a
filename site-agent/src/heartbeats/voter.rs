//! The state of one voter, shared by all connections to it.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::futures::Notified;
use tokio::sync::{Notify, watch};
use wire::dial::PathIndex;
use wire::proto;
use wire::transport::Carrier;

use super::paths::{ConnectionId, HeartbeatPath, HeartbeatPaths, SwitchReason};

/// A voter, or the configured hub while no voters are known.
#[derive(Debug)]
pub(crate) struct Voter {
    node: String,
    pub(super) heartbeat_paths: Mutex<HeartbeatPaths>,
    /// Of the newest QUIC connection.
    quic_carrier: Mutex<Option<watch::Receiver<Carrier>>>,
    /// Notified when a path is opened or closed, or acknowledges again.
    changed: Notify,
    /// Notified after each acknowledgement.
    acked: Notify,
}

impl Voter {
    pub(super) fn new(node: &str) -> Arc<Self> {
        let heartbeat_paths = Mutex::new(HeartbeatPaths::default());
        Arc::new(Self {
            node: node.to_owned(),
            heartbeat_paths,
            quic_carrier: Mutex::default(),
            changed: Notify::new(),
            acked: Notify::new(),
        })
    }

    pub(super) fn node(&self) -> &str {
        &self.node
    }

    pub(crate) fn set_quic_carrier(&self, carrier: watch::Receiver<Carrier>) {
        *self.quic_carrier.lock() = Some(carrier);
    }

    pub(super) fn is_quic_in_tunnel(&self) -> bool {
        let carrier = self.quic_carrier.lock();
        carrier.as_ref().is_some_and(|carrier| *carrier.borrow() == Carrier::Tcp)
    }

    /// Registers an open connection. It is removed when the returned value is dropped.
    pub(super) fn open(self: &Arc<Self>, heartbeat_path: HeartbeatPath) -> OpenPath {
        let connection_id = self.heartbeat_paths.lock().opened(heartbeat_path, wire::clock::now());
        self.changed.notify_waiters();
        OpenPath { voter: self.clone(), heartbeat_path, connection_id }
    }

    /// Waits until the voter has acknowledged this or a later number.
    pub(super) async fn await_ack(&self, number: u64) {
        loop {
            let acked = self.acked.notified();
            if self.heartbeat_paths.lock().highest_acked() >= number {
                return;
            }
            acked.await;
        }
    }

    /// Waits until a session on this network path should switch to another.
    pub(crate) async fn until_session_leaves(&self, path: PathIndex) -> SwitchReason {
        loop {
            let acked = self.acked.notified();
            if let Some(leave) = self.heartbeat_paths.lock().switch_reason(path, wire::clock::now()) {
                return leave;
            }
            acked.await;
        }
    }
}

/// An open connection for heartbeats.
pub(super) struct OpenPath {
    voter: Arc<Voter>,
    heartbeat_path: HeartbeatPath,
    connection_id: ConnectionId,
}

impl OpenPath {
    pub(super) fn should_send_beat(&self) -> bool {
        self.voter.heartbeat_paths.lock().should_send(self.heartbeat_path, wire::clock::now())
    }

    pub(super) fn note_sent(&self) {
        self.voter.heartbeat_paths.lock().note_sent(self.heartbeat_path, wire::clock::now());
    }

    pub(super) fn acked(&self, ack: &proto::BeatAck) {
        let mut paths = self.voter.heartbeat_paths.lock();
        paths.wants_fewer = ack.slow_down;
        paths.acked(self.heartbeat_path, self.connection_id, ack.number, wire::clock::now());
        drop(paths);
        self.voter.acked.notify_waiters();
    }

    pub(super) fn is_dead(&self) -> bool {
        self.voter.heartbeat_paths.lock().is_dead(self.heartbeat_path, wire::clock::now())
    }

    pub(super) fn next_check(&self) -> Option<Instant> {
        self.voter.heartbeat_paths.lock().next_check(self.heartbeat_path, wire::clock::now())
    }

    pub(super) fn changed(&self) -> Notified<'_> {
        self.voter.changed.notified()
    }

    pub(super) fn heartbeat_path(&self) -> HeartbeatPath {
        self.heartbeat_path
    }
}

impl Drop for OpenPath {
    fn drop(&mut self) {
        self.voter.heartbeat_paths.lock().closed(self.heartbeat_path, self.connection_id);
        self.voter.changed.notify_waiters();
    }
}
