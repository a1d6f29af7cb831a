//! Connections for heartbeats only: over QUIC to nodes that don't keep the site's vault, and over TLS to
//! every voter. A site has one of each kind per network path; a newer one replaces it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use decide::PathId;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use wire::proto::{hub_message, site_message};
use wire::transport::{CertificateChain, HubTcpListener, SiteCertificate, TcpIncoming, adopt};
use wire::{OriginId, SiteId, frame, proto};

use super::{
    HeartbeatDecoder, HeartbeatService, ReadError, SiteMessage, heartbeat_reader, shorten_texts,
    write_message,
};

/// Timeout of a handshake, and then of the hello message.
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);
/// Handshakes at the same time. More are rejected at once.
const HANDSHAKES: usize = 1024;
/// Connections of one site: one of each kind per path.
const LINES_MAX: usize = 2 * wire::PATHS_MAX;
/// Pause after a failed accept, probably for lack of file handles.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// What carries a stream of heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HeartbeatTransport {
    /// A stream of the site's session.
    Session,
    Quic,
    Tcp,
}

/// The open connections of one site, with tokens to close them.
type OfSite = BTreeMap<(HeartbeatTransport, PathId), CancellationToken>;

/// All open heartbeat connections.
#[derive(Debug, Default)]
pub(super) struct HeartbeatConnections(Mutex<BTreeMap<SiteId, OfSite>>);

impl HeartbeatConnections {
    /// Registers a connection and closes the one that it replaces.
    fn begin(&self, site: &SiteId, line: (HeartbeatTransport, PathId)) -> anyhow::Result<CancellationToken> {
        let own = CancellationToken::new();
        let mut lines = self.0.lock();
        let lines = lines.entry(site.clone()).or_default();
        if lines.len() >= LINES_MAX && !lines.contains_key(&line) {
            bail!("the site has {LINES_MAX} connections already");
        }
        if let Some(replaced) = lines.insert(line, own.clone()) {
            replaced.cancel();
        }
        Ok(own)
    }

    /// Removes a connection that has ended.
    fn end(&self, site: &SiteId, line: &(HeartbeatTransport, PathId), own: &CancellationToken) {
        let mut lines = self.0.lock();
        // If it was cancelled, another connection has already taken its place.
        if own.is_cancelled() {
            return;
        }
        if let Some(of_site) = lines.get_mut(site) {
            of_site.remove(line);
            if of_site.is_empty() {
                lines.remove(site);
            }
        }
    }
}

impl HeartbeatService {
    /// Accepts TLS connections, and serves them on `threads`.
    pub async fn listen(self, tcp: HubTcpListener, threads: Handle) {
        let handshakes = Arc::new(Semaphore::new(HANDSHAKES));
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                incoming = tcp.accept() => match incoming {
                    Ok(incoming) => {
                        let Ok(permit) = handshakes.clone().try_acquire_owned() else { continue };
                        connections.spawn(self.clone().tcp(incoming, permit, threads.clone()));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "can't accept a TCP connection");
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    }
                },
                Some(_) = connections.join_next() => {}
            }
        }
    }

    async fn tcp(self, incoming: TcpIncoming, permit: tokio::sync::OwnedSemaphorePermit, threads: Handle) {
        let (from, identity) = (incoming.from(), incoming.identity().clone());
        let (shown, mut stream) = match incoming.handshake(HANDSHAKE_MAX).await {
            Ok(Some(shaken)) => shaken,
            Ok(None) => return, // a tunnel
            Err(error) => {
                tracing::debug!(%error, "rejected a TCP connection");
                return;
            }
        };
        adopt(&threads, stream.get_mut().0);
        let chain = CertificateChain::parse(stream.get_ref().1.peer_certificates().unwrap_or_default());
        let (receive, mut send) = tokio::io::split(stream);
        let mut reader = heartbeat_reader(receive);
        let greeted = timeout(HANDSHAKE_MAX, greet(&mut reader)).await;
        drop(permit);
        let origin =
            greeted.as_ref().ok().and_then(|hello| OriginId::from_bytes(&hello.as_ref().ok()?.origin).ok());
        // Not before: anybody can begin a handshake, and must not keep those threads busy with it.
        let serve = async move {
            let ended = match greeted {
                Ok(Ok(hello)) => tokio::select! {
                    biased;
                    () = identity.until_refused(chain) => Err(anyhow::anyhow!("the issuer of its certificate was revoked")),
                    ended = self.serve_heartbeats(HeartbeatTransport::Tcp, &shown, &hello, &mut reader, &mut send) => ended,
                },
                Ok(Err(error)) => Err(error),
                Err(_) => Err(anyhow::anyhow!("no hello message received")),
            };
            let _ = timeout(HANDSHAKE_MAX, send.shutdown()).await;
            if let Err(why) = ended {
                self.note_closed(&shown.site, origin, &why);
                let why = wire::text::format_error_chain(&*why);
                tracing::debug!(site = %shown.site, %from, why, "heartbeat connection over TCP ended");
            }
        };
        let _ = AbortOnDropHandle::new(threads.spawn(serve)).await; // a panic has been logged
    }

    /// If a process dies, its kernel closes its connections. A broken network connection doesn't close them.
    fn note_closed(&self, site: &SiteId, origin: Option<OriginId>, why: &anyhow::Error) {
        let died = why.downcast_ref::<ReadError>().is_some_and(ReadError::is_of_dead_process);
        if let Some(origin) = origin.filter(|_| died) {
            self.modules.iter().for_each(|modules| modules.handle_death(site));
            self.heard.put(SiteMessage::ConnectionLost { site: site.clone(), origin });
        }
    }

    /// Serves a heartbeat connection after its hello message.
    pub async fn serve_heartbeats<R, W>(
        &self,
        kind: HeartbeatTransport,
        shown: &SiteCertificate,
        hello: &proto::Hello,
        reader: &mut frame::Reader<R>,
        send: &mut W,
    ) -> anyhow::Result<()>
    where
        R: AsyncRead + Unpin,
        W: AsyncWrite + Unpin,
    {
        if let Some(refusal) = self.refusal(shown, hello) {
            let detail = refusal.detail.clone();
            write_message(send, hub_message::Kind::Refuse(refusal)).await?;
            bail!("rejected: {detail}");
        }
        let (site, speaker) = (&shown.site, HeartbeatDecoder::new(shown, hello)?);
        self.sites.note_hello(site, hello);
        let standing = self.greet(site, hello);
        let wire::clock::TimeForSites { hub_us, doubted_us } = wire::clock::for_sites();
        let welcome = proto::Welcome {
            protocol: wire::PROTOCOL,
            software: wire::version::HUB_SOFTWARE.to_owned(),
            site: site.as_str().to_owned(),
            standing: Some(standing.clone()),
            // Over TLS only the essential is sent, for networks that block UDP.
            sealing_key: self.sealing_key().filter(|_| kind == HeartbeatTransport::Quic).unwrap_or_default(),
            hub_us,
            doubted_us,
            ..Default::default()
        };
        write_message(send, hub_message::Kind::Welcome(welcome)).await?;
        let line = (kind, speaker.path().clone());
        let own = self.lines.begin(site, line.clone())?;
        let ended = tokio::select! {
            ended = self.read_heartbeats(&speaker, kind, standing, reader, send) => ended,
            revoked = self.until_revoked(shown) => revoked,
            () = own.cancelled() => Err(anyhow::anyhow!("a newer connection of the same site took over")),
        };
        self.lines.end(site, &line, &own);
        ended
    }
}

async fn greet<R: AsyncRead + Unpin>(reader: &mut frame::Reader<R>) -> anyhow::Result<proto::Hello> {
    let first = reader.next::<proto::SiteMessage>().await.context("read hello")?;
    match first.and_then(|message| message.kind) {
        Some(site_message::Kind::Hello(hello)) if hello.purpose() == proto::Purpose::Beats => {
            Ok(shorten_texts(hello))
        }
        Some(site_message::Kind::Hello(_)) => bail!("this connection is for heartbeats only"),
        _ => bail!("the first message was not a hello"),
    }
}
