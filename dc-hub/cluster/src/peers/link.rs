//! The outgoing connection to one other node. It is re-established whenever it ends.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control_log::PeerError;
use decide::NodeId;
use service::workers::Worker;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use wire::backoff::Backoff;
use wire::transport::{CertificateChain, Identity, Protocol, TransportSettings, explain};

use super::outbox::Outbox;
use super::{PeerAddress, framing};

/// The longest wait between two connection attempts.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
const RETRY: Backoff = Backoff::new(Duration::from_millis(100), RETRY_DELAY_MAX);
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Messages are sent before requests.
const CASTS_PRIORITY: i32 = 10;
/// Messages gather for this long after some were sent. There are two a second about each site, and a packet costs more than its content.
const GATHERING: Duration = Duration::from_millis(40);

pub(super) struct Link {
    address: PeerAddress,
    current: watch::Receiver<Result<quinn::Connection, String>>,
    outbox: Arc<Outbox>,
    has_called: Arc<Notify>,
    dial_task: JoinHandle<()>,
}

impl Link {
    pub(super) fn start(
        id: NodeId,
        address: PeerAddress,
        endpoint: &quinn::Endpoint,
        (identity, settings): &(Identity, TransportSettings),
    ) -> Self {
        let (state, current) = watch::channel(Err("no connection has been attempted yet".to_owned()));
        let (outbox, has_called) = (Arc::new(Outbox::default()), Arc::new(Notify::new()));
        let dialler = Dialler {
            id,
            address: address.clone(),
            endpoint: endpoint.clone(),
            identity: identity.clone(),
            settings: settings.clone(),
            outbox: outbox.clone(),
            has_called: has_called.clone(),
            state,
        };
        let dial_task = tokio::spawn(async move { Worker::default().retry_panics(|| dialler.run()).await });
        Self { address, current, outbox, has_called, dial_task }
    }

    pub(super) fn peer(&self) -> &PeerAddress {
        &self.address
    }

    pub(super) fn connection(&self) -> Option<quinn::Connection> {
        self.current.borrow().as_ref().ok().cloned()
    }

    /// Why the last connection attempt failed.
    pub(super) fn last_error(&self) -> String {
        self.current.borrow().as_ref().err().cloned().unwrap_or_default()
    }

    /// The node has connected to this one, so it runs and knows this one. That ends the wait before the next attempt.
    pub(super) fn note_call(&self) {
        self.has_called.notify_one();
    }

    pub(super) fn send(&self, cast: Bytes) {
        self.outbox.put(wire::clock::now(), cast);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.dial_task.abort();
        if let Some(connection) = self.connection() {
            connection.close(0u32.into(), b"the link to this node is no longer needed");
        }
    }
}

struct Dialler {
    id: NodeId,
    address: PeerAddress,
    endpoint: quinn::Endpoint,
    /// Read at each attempt, because the certificate may have been replaced.
    identity: Identity,
    settings: TransportSettings,
    outbox: Arc<Outbox>,
    has_called: Arc<Notify>,
    state: watch::Sender<Result<quinn::Connection, String>>,
}

impl Dialler {
    async fn run(&self) {
        let mut retry = RETRY;
        loop {
            match self.dial().await {
                Ok(connection) => {
                    let since = wire::clock::now();
                    let why = self.connected(connection).await;
                    tracing::info!(node = self.address.name, why, "disconnected from a hub node");
                    let _ = self.state.send_replace(Err(why));
                    // A connection that is rejected at once counts as failed.
                    if wire::clock::now().saturating_duration_since(since) > RETRY_DELAY_MAX {
                        retry = RETRY;
                    }
                }
                Err(why) => {
                    // Logged once, not at every attempt.
                    if self.state.send_if_modified(|state| replace(state, &why)) {
                        tracing::warn!(node = self.address.name, why, "can't connect to a hub node");
                    }
                }
            }
            let _ = tokio::time::timeout(retry.advance(), self.has_called.notified()).await;
        }
    }

    async fn dial(&self) -> Result<quinn::Connection, String> {
        let own = (&self.endpoint, &self.identity, &self.settings);
        self.address
            .connect(Protocol::Node, own, CONNECT_TIMEOUT)
            .await
            .map_err(|failure| failure.to_string())
    }

    /// Uses a connection until it ends. Returns the reason.
    async fn connected(&self, connection: quinn::Connection) -> String {
        tracing::info!(node = self.address.name, id = %self.id, "connected to a hub node");
        let _ = self.state.send_replace(Ok(connection.clone()));
        tokio::select! {
            reason = connection.closed() => explain(&reason),
            () = self.identity.until_refused(CertificateChain::of_peer(&connection)) => {
                connection.close(framing::NOT_A_MEMBER, b"the issuer of your certificate was revoked");
                "the issuer of its certificate was revoked".to_owned()
            }
            ended = self.peer_messages(&connection) => match (connection.close_reason(), ended) {
                (Some(reason), _) => explain(&reason),
                (None, Err(error)) => error.to_string(),
                (None, Ok(())) => "no more casts".to_owned(),
            },
        }
    }

    /// Sends messages until the connection ends.
    async fn peer_messages(&self, connection: &quinn::Connection) -> std::io::Result<()> {
        let mut stream = connection.open_uni().await?;
        stream.set_priority(CASTS_PRIORITY)?;
        loop {
            let mut waiting = Some(self.outbox.next().await);
            while let Some(cast) = waiting {
                framing::write(&mut stream, &cast).await?;
                waiting = self.outbox.take(wire::clock::now());
            }
            tokio::time::sleep(GATHERING).await;
        }
    }
}

fn replace(state: &mut Result<quinn::Connection, String>, why: &str) -> bool {
    let changed = state.as_ref().err().is_none_or(|before| before != why);
    if changed {
        *state = Err(why.to_owned());
    }
    changed
}

/// Sends a request on its own stream and waits for the answer.
pub(super) async fn request(
    node: NodeId,
    connection: &quinn::Connection,
    request: Bytes,
) -> Result<Bytes, PeerError> {
    let (mut send, mut receive) =
        connection.open_bi().await.map_err(|error| PeerError::NotSent { node, why: explain(&error) })?;
    let lost = |why: String| PeerError::Lost { node, why };
    framing::write(&mut send, &request).await.map_err(|error| lost(error.to_string()))?;
    let _ = send.finish();
    match framing::read(&mut receive, framing::MESSAGE_MAX).await {
        Ok(Some(answer)) => Ok(answer),
        Ok(None) => Err(lost("it closed the stream".to_owned())),
        Err(error) => Err(lost(error.to_string())),
    }
}
