//! Keeps connections for heartbeats open: TCP to every voter over every network path, and QUIC over the preferred path to
//! voters without a replication session.
//!
//! Connecting works as for the session (`crate::uplink`): attempts overlap, each takes at most 5 s, and the delay between them
//! is at most 5 s.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use service::workers::Worker;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;
use wire::dial::PathIndex;
use wire::dial::{self, ATTEMPT_TIMEOUT, AddressBook, DialFailure, DialIdentity, DialledConnection};
use wire::transport::{CertificateChain, Destination, TcpError, peer_node, probe_when_silent};
use wire::{frame, proto};

use super::dialling::{DialContext, RetryDelays, resolve};
use super::paths::{HeartbeatPath, HeartbeatTransport};
use super::roster::{Member, Roster};
use super::stream::send_heartbeats;
use super::{BYTES_MAX, HeartbeatSender};
use crate::address_cache::cached_discovery;
use crate::cameras::serve_hub;

/// Timeout for the hub's welcome message.
const WELCOME_MAX: Duration = Duration::from_secs(5);
/// How long to wait until the hub knows that a connection is closed.
const CLOSE_MAX: Duration = Duration::from_secs(1);

/// A voter. While no voters are known, the configured hub without a name.
struct Target {
    member: Option<Member>,
    /// The voter's addresses, or those of the configured hub.
    books: Vec<Arc<AddressBook>>,
}

impl HeartbeatSender {
    /// Keeps connections to all voters. A panic in one of them counts against `worker`, and leaves the others alone. Never returns.
    pub(crate) async fn maintain_connections(
        self: &Arc<Self>,
        dialling: DialContext,
        worker: &Worker,
    ) -> std::convert::Infallible {
        let mut roster = self.roster.subscribe();
        let mut reached: Vec<(Option<Member>, AbortOnDropHandle<()>)> = Vec::new();
        loop {
            let wanted = targets(&roster.borrow_and_update());
            reached.retain(|(member, task)| wanted.contains(member) && !task.is_finished());
            for member in wanted {
                if !reached.iter().any(|(other, _)| *other == member) {
                    let (heartbeats, dialling) = (self.clone(), dialling.clone());
                    let target = member.clone();
                    let worker = worker.clone();
                    let task = tokio::spawn(async move {
                        worker
                            .retry_panics(|| heartbeats.clone().keep(target.clone(), dialling.clone()))
                            .await;
                    });
                    reached.push((member, AbortOnDropHandle::new(task)));
                }
            }
            if roster.changed().await.is_err() {
                std::future::pending::<()>().await; // never happens: the sender exists
            }
        }
    }

    /// Addresses for the replication session: those of the node with the site's archive if it is known, and those of the configured
    /// hub if no voter is reachable that could name a newer one. If no node has the archive, because the last one was removed, any
    /// voter will do; the configured hub may be the removed one.
    pub(crate) async fn session_addresses(
        &self,
        configured: &AddressBook,
    ) -> Result<Vec<Destination>, DialFailure> {
        let owner = self.books_of_owner();
        if owner.is_empty() {
            return self.addresses_of_any(configured).await;
        }
        let found = resolve(&owner).await;
        if !self.heard().is_empty() {
            return found;
        }
        either(found, configured.addresses().await)
    }

    /// The addresses of each known node. A further address of the configured hub may be any node's, so it stands alone.
    pub(crate) async fn node_addresses(&self, configured: &AddressBook) -> Vec<Vec<Destination>> {
        let books: Vec<Vec<Arc<AddressBook>>> = self.books.lock().values().cloned().collect();
        let mut lookups = Vec::new();
        for of_node in &books {
            lookups.push(resolve(of_node));
        }
        let mut nodes: Vec<Vec<Destination>> = join_all(lookups).await.into_iter().flatten().collect();
        nodes.retain(|addresses| !addresses.is_empty());
        for address in configured.addresses().await.unwrap_or_default() {
            if !nodes.iter().any(|addresses| addresses.contains(&address)) {
                nodes.push(vec![address]);
            }
        }
        nodes
    }

    /// Addresses of all nodes that aren't revoked.
    async fn addresses_of_any(&self, configured: &AddressBook) -> Result<Vec<Destination>, DialFailure> {
        let configured = configured.addresses().await;
        let voters = self.books_of_voters();
        if voters.is_empty() {
            return configured;
        }
        let announced = resolve(&voters).await;
        match self.roster.borrow().revoked.is_empty() {
            true => either(configured, announced),
            // The node at the configured address may be a revoked one.
            false => either(announced, configured),
        }
    }

    async fn keep(self: Arc<Self>, member: Option<Member>, dialling: DialContext) {
        let announced = member.as_ref().map(|member| member.addresses.as_slice()).unwrap_or_default();
        let node = member.as_ref().map_or("", |member| &member.node);
        let mut books = Vec::new();
        let mut keeping = FuturesUnordered::new();
        for (place, address) in announced.iter().enumerate() {
            let book = Arc::<AddressBook>::default();
            let cache = self.file.with_file_name(format!("hub-addresses-{node}-{place}"));
            let discovery = cached_discovery(address, cache);
            books.push(book.clone());
            let proxy = dialling.proxy.clone();
            keeping.push(async move { book.resolve_on_request(discovery, proxy).await });
        }
        self.put_books(node, books.clone());
        if books.is_empty() {
            books.push(dialling.book.clone());
        }
        let target = Target { member, books };
        tokio::select! {
            _ = join_all(self.paths().map(|(path, _)| self.keep_tcp(path, &target, &dialling))) => {}
            () = self.keep_quic(&target, &dialling) => {}
            Some(never) = keeping.next() => match never {},
        }
    }

    async fn keep_tcp(&self, path: PathIndex, target: &Target, dialling: &DialContext) {
        self.keep_path(HeartbeatPath { path, transport: HeartbeatTransport::Tcp }, target, dialling).await;
    }

    /// Keeps a QUIC connection to a voter while the session isn't connected to it.
    async fn keep_quic(&self, target: &Target, dialling: &DialContext) {
        let heartbeat_path =
            HeartbeatPath { path: PathIndex::default(), transport: HeartbeatTransport::Quic };
        let Some(member) = &target.member else { return std::future::pending().await };
        loop {
            self.until_session_is(true, &member.node).await;
            tokio::select! {
                () = self.keep_path(heartbeat_path, target, dialling) => {}
                () = self.until_session_is(false, &member.node) => {}
            }
        }
    }

    /// Reopens a connection whenever it is lost.
    async fn keep_path(&self, heartbeat_path: HeartbeatPath, target: &Target, dialling: &DialContext) {
        let mut retry_delays = RetryDelays::new();
        loop {
            let (stood, ended) = match heartbeat_path.transport {
                HeartbeatTransport::Tcp => {
                    self.run_tcp(heartbeat_path, &mut retry_delays, target, dialling).await
                }
                HeartbeatTransport::Quic => {
                    self.run_quic(heartbeat_path, &mut retry_delays, target, dialling).await
                }
            };
            if let Err(error) = ended {
                tracing::info!(
                    voter = target.name(),
                    heartbeat_path = self.name_of(heartbeat_path),
                    why = wire::text::format_error_chain(&*error),
                    "lost the heartbeat connection to a hub node"
                );
            }
            retry_delays.backoff.connection_ended(wire::clock::now(), stood);
        }
    }

    /// Connects and sends heartbeats. Returns how long the connection lasted and why it ended.
    async fn run_tcp(
        &self,
        heartbeat_path: HeartbeatPath,
        retry_delays: &mut RetryDelays,
        target: &Target,
        dialling: &DialContext,
    ) -> (Duration, anyhow::Result<()>) {
        let dialler = dialling.tcp.with_egress(&self.path(heartbeat_path.path).egress);
        let dial = |address: Destination| dialler.connect(address, ATTEMPT_TIMEOUT);
        let attempt = |addresses| dial::connect_to_any(addresses, dial, TcpError::is_refusal);
        let (node, stream) = retry_delays.connect_with_backoff(&target.books, attempt).await;
        let began = wire::clock::now();
        let refused = dialling.identity.until_refused(stream.peer_chain());
        let (receive, mut send) = tokio::io::split(stream);
        let ended = tokio::select! {
            biased;
            () = refused => Err(anyhow!("the issuer of its certificate was revoked")),
            ended = self.serve(heartbeat_path, target, &node, dialling, receive, &mut send) => ended,
        };
        (began.elapsed(), ended)
    }

    async fn run_quic(
        &self,
        heartbeat_path: HeartbeatPath,
        retry_delays: &mut RetryDelays,
        target: &Target,
        dialling: &DialContext,
    ) -> (Duration, anyhow::Result<()>) {
        let path = [(heartbeat_path.path, &self.path(heartbeat_path.path).egress)];
        let caller =
            DialIdentity { identity: &dialling.identity, settings: &dialling.settings, quic: &dialling.quic };
        let attempt = |addresses| dial::connect(addresses, &path, caller);
        let DialledConnection { endpoint, connection, carrier, .. } =
            retry_delays.connect_with_backoff(&target.books, attempt).await;
        let began = wire::clock::now();
        self.voter(target.name()).set_quic_carrier(carrier);
        let ended = tokio::select! {
            ended = self.serve_quic(heartbeat_path, target, &connection, dialling) => ended,
            () = probe_when_silent(&connection, &dialling.settings) => Ok(()),
        };
        let stood = began.elapsed();
        connection.close(0u32.into(), b"");
        let _ = timeout(CLOSE_MAX, endpoint.wait_idle()).await;
        (stood, ended)
    }

    async fn serve_quic(
        &self,
        heartbeat_path: HeartbeatPath,
        target: &Target,
        connection: &quinn::Connection,
        dialling: &DialContext,
    ) -> anyhow::Result<()> {
        let node = peer_node(connection)?;
        let (mut send, receive) = connection.open_bi().await.context("open stream for heartbeats")?;
        tokio::select! {
            // A revoked node is turned away before any of its requests is read.
            biased;
            () = dialling.identity.until_refused(CertificateChain::of_peer(connection)) => {
                bail!("the issuer of its certificate was revoked")
            }
            ended = self.serve(heartbeat_path, target, &node, dialling, receive, &mut send) => ended,
            never = serve_hub(dialling.cameras.as_ref(), self.parts.modules.as_ref(), None, connection) => match never {},
        }
    }

    /// Sends hello and heartbeats over a connection that is used for nothing else.
    async fn serve<R, W>(
        &self,
        heartbeat_path: HeartbeatPath,
        target: &Target,
        node: &str,
        dialling: &DialContext,
        receive: R,
        send: &mut W,
    ) -> anyhow::Result<()>
    where
        R: AsyncRead + Unpin,
        W: AsyncWrite + Unpin,
    {
        if let Some(member) = target.member.as_ref().filter(|member| member.node != node) {
            bail!("found {node} at the address of {}", member.node);
        }
        tokio::select! {
            biased;
            () = self.until_revoked(node) => bail!("{node} was revoked"),
            ended = self.serve_trusted(heartbeat_path, node, dialling, receive, send) => ended,
        }
    }

    async fn serve_trusted<R, W>(
        &self,
        heartbeat_path: HeartbeatPath,
        node: &str,
        dialling: &DialContext,
        receive: R,
        send: &mut W,
    ) -> anyhow::Result<()>
    where
        R: AsyncRead + Unpin,
        W: AsyncWrite + Unpin,
    {
        let mut reader = frame::Reader::new(receive, BYTES_MAX);
        let hello = proto::site_message::Kind::Hello(self.hello(proto::Purpose::Beats, heartbeat_path.path));
        let greeted = wire::clock::boot_us();
        frame::write(send, &proto::SiteMessage { kind: Some(hello) }).await.context("send hello")?;
        let welcome = timeout(WELCOME_MAX, reader.next::<proto::HubMessage>()).await;
        let welcome = welcome.context("the hub didn't respond in time")?.context("read welcome")?;
        let sealing_key = match welcome.and_then(|message| message.kind) {
            Some(proto::hub_message::Kind::Welcome(welcome)) => {
                sender::check_welcome(&dialling.site, &welcome)?;
                self.compare_clocks(node, greeted, welcome.hub_us, welcome.doubted_us);
                if let Some(standing) = welcome.standing {
                    self.handle_standing(standing, false);
                }
                welcome.sealing_key
            }
            Some(proto::hub_message::Kind::Refuse(refuse)) => {
                bail!("the hub rejected this site: {}", refuse.detail)
            }
            _ => bail!("the hub's first message wasn't a welcome"),
        };
        tracing::debug!(
            node,
            heartbeat_path = self.name_of(heartbeat_path),
            "opened a connection for heartbeats"
        );
        send_heartbeats(self, &self.voter(node), (heartbeat_path, sealing_key), send, &mut reader).await
    }
}

/// Combines both lists. Fails only if both are errors.
fn either(
    first: Result<Vec<Destination>, DialFailure>,
    second: Result<Vec<Destination>, DialFailure>,
) -> Result<Vec<Destination>, DialFailure> {
    let (mut addresses, second) = match (first, second) {
        (Err(failure), Err(_)) => return Err(failure),
        (first, second) => (first.unwrap_or_default(), second.unwrap_or_default()),
    };
    for address in second {
        if !addresses.contains(&address) {
            addresses.push(address);
        }
    }
    Ok(addresses)
}

impl Target {
    fn name(&self) -> &str {
        self.member.as_ref().map_or("the hub", |member| &member.node)
    }
}

/// The voters to connect to, or `None` for the configured hub if no voters are known.
fn targets(roster: &Roster) -> Vec<Option<Member>> {
    match roster.voters.is_empty() {
        true => vec![None],
        false => roster.voters.iter().cloned().map(Some).collect(),
    }
}
