//! Serves one connection, from its handshake to its end. It begins on the watching threads, and moves to the main ones unless a
//! takeover may wait for it.

use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use archive::LedgerSender;
use cluster::issuers::Issuers;
use cluster::peers::HubPeers;
use cluster::protocol::footage_refusal;
use cluster::relay::Relay;
use cluster::sites::ConnectionTicket;
use cluster::threads::run_on;
use enroll::certificate::MachineCertificate;
use fleet::encryption::Recorder;
use takeover::heartbeats::{self, HeartbeatDecoder};
use tokio_util::task::AbortOnDropHandle;
use wire::session::disk_contents::DiskContents;
use wire::session::hub::Peer;
use wire::transport::names::peer_certificates;
use wire::transport::{
    CertificateSubject, SiteCertificate, explain, is_forwarder_connection, is_gateway_connection,
    is_relay_connection, is_renewal_connection, peer_node, peer_site,
};
use wire::{SiteId, StreamPolicies, frame, proto};

use super::connection_limits::Handshake;
use super::greeting::{HELLO_TIMEOUT, greet, refuse, welcome};
use super::session::{Session, SessionSender};
use super::site_connection::SiteConnection;
use super::{Downlink, fetch, forwarding_hosts, gateway, recall};
use crate::ingest::joining::JoinService;

/// Number of replication policies in a hello message, including those of former streams.
const POLICIES_MAX: usize = 4096;
/// Acknowledgements of heartbeats are sent first.
const BEATS_PRIORITY: i32 = 30;

/// Serve the connections on the sites' port that carry no footage.
#[derive(Clone)]
pub struct ProtocolHandlers {
    pub peers: HubPeers,
    pub relay: Relay,
    pub registrar: Arc<JoinService>,
}

/// Serves one connection and logs why it ended.
pub(super) async fn serve(downlink: Downlink, others: Option<ProtocolHandlers>, handshake: Handshake) {
    let from = handshake.remote_address();
    let connection = match handshake.finish().await {
        Ok(connection) => connection,
        Err(error) => {
            tracing::warn!(%from, why = explain(&error), "rejected a connection");
            return;
        }
    };
    let issuers = others.as_ref().map(|others| others.registrar.issuers().clone());
    let main = downlink.threads.main.clone();
    let _guard = issuers.clone().map(|issuers| {
        let connection = connection.clone();
        AbortOnDropHandle::new(main.spawn(async move { issuers.guard(connection).await }))
    });
    // First, since the certificate of such a connection may have expired.
    if is_renewal_connection(&connection) {
        if let Err(error) = run_on(&main, renew(downlink, others, connection)).await {
            tracing::debug!(%from, %error, "a connection for renewal has failed");
        }
        return;
    }
    if is_gateway_connection(&connection) {
        return gateway::serve(downlink, issuers.as_deref(), connection).await;
    }
    if is_forwarder_connection(&connection) {
        return run_on(&main, forwarding_hosts::serve(downlink, connection)).await;
    }
    // The handshake only accepts this certificate for the protocol between hub nodes.
    if let (Some(others), Ok(node)) = (others, peer_node(&connection)) {
        return match is_relay_connection(&connection) {
            true => {
                run_on(&main, async move { others.relay.serve(&others.peers, &node, connection).await }).await
            }
            false => {
                let serving = async move { others.peers.serve(&node, connection).await };
                run_on(&downlink.threads.control, serving).await
            }
        };
    }
    let shown = match peer_site(&connection) {
        Ok(shown) => shown,
        Err(error) => {
            tracing::warn!(%from, %error, "rejected a connection");
            connection.close(1u32.into(), error.to_string().as_bytes());
            return;
        }
    };
    let Some(_place) = downlink.connection_limits.connect(shown.site.as_str(), shown.issued) else {
        return connection.close(1u32.into(), b"too many connections with one certificate");
    };
    let (sites, site) = (downlink.sites.clone(), shown.site.clone());
    let (ended, ticket) = match take_hello(&downlink, issuers.as_deref(), &shown, &connection).await {
        Err(error) => (Err(error), None),
        Ok(greeting) if greeting.2.purpose() == proto::Purpose::Beats => {
            (serve_heartbeat_connection(downlink, shown, &connection, greeting).await, None)
        }
        Ok(greeting) => {
            let recorder = Arc::new(Recorder::new(shown, from));
            let connection = connection.clone();
            let serving = async move {
                let mut ticket = None;
                (session(downlink, recorder, &connection, greeting, &mut ticket).await, ticket)
            };
            run_on(&main, serving).await
        }
    };
    let why = match (&ended, connection.close_reason()) {
        (_, Some(reason)) if !matches!(reason, quinn::ConnectionError::LocallyClosed) => explain(&reason),
        (Ok(()), _) => "the site closed the connection".to_owned(),
        (Err(error), _) => wire::text::format_error_chain(&**error),
    };
    tracing::info!(%site, why, "site disconnected");
    connection.close(0u32.into(), why.as_bytes());
    if let Some(ticket) = ticket {
        sites.unregister_connection(&site, ticket, &why);
    }
}

async fn renew(
    downlink: Downlink,
    others: Option<ProtocolHandlers>,
    connection: quinn::Connection,
) -> anyhow::Result<()> {
    let registrar = others.context("this node can't renew certificates")?.registrar;
    let shown =
        MachineCertificate::parse(peer_certificates(&connection)?.first().context("no certificate")?)?;
    let machine = format!("renewal of {:?}", shown.holder);
    let _slot = downlink.connection_limits.connect(&machine, shown.issued).context("too many connections")?;
    registrar.serve_renewal(&shown, &connection).await
}

/// A site's first stream, and the message with which it has begun.
type Greeting = (quinn::SendStream, frame::Reader<quinn::RecvStream>, proto::Hello);

async fn take_hello(
    downlink: &Downlink,
    issuers: Option<&Issuers>,
    shown: &SiteCertificate,
    connection: &quinn::Connection,
) -> anyhow::Result<Greeting> {
    if let Some(clock) = &downlink.intake.clock {
        clock.settled().await;
    }
    let greeted = tokio::time::timeout(HELLO_TIMEOUT, greet(connection)).await;
    let (send, reader, hello) = greeted.context("no hello message received")??;
    if let Some(issuers) = issuers {
        issuers.set_enforcing(&CertificateSubject::Site(shown.site.clone()), hello.checks_issuers);
    }
    Ok((send, reader, hello))
}

async fn session(
    downlink: Downlink,
    recorder: Arc<Recorder>,
    connection: &quinn::Connection,
    (mut send, reader, hello): Greeting,
    ticket: &mut Option<ConnectionTicket>,
) -> anyhow::Result<()> {
    let shown = recorder.certificate.clone();
    let is_too_old = api::status::is_too_old(&hello.software);
    if let Some(refusal) = refusal(&downlink, &shown, &hello) {
        return refuse(&mut send, refusal).await;
    }
    if let Some(refusal) = footage_refusal(&hello) {
        downlink.sites.note_refusal(&shown.site, &hello, &refusal.detail);
        return refuse(&mut send, refusal).await;
    }
    // When a crowd reconnects, its heartbeats come before its footage.
    downlink.load.give_way().await;
    let (site, speaker) = (&shown.site, HeartbeatDecoder::new(&shown, &hello)?);
    let standing = downlink.intake.greet(site, &hello);
    if !standing.owner.is_empty() && standing.owner != downlink.node {
        return redirect(&downlink, site, connection, &mut send, standing).await;
    }
    ensure!(
        hello.policies.len() <= POLICIES_MAX,
        "too many replication policies: {} streams",
        hello.policies.len()
    );
    downlink
        .policies
        .set(site, StreamPolicies::from_proto(&hello.policies).context("invalid replication policies")?);
    let (own, replaced) = downlink.sites.register_connection(site, connection, &hello);
    *ticket = Some(own);
    if let Some(replaced) = replaced {
        replaced.close(2u32.into(), b"a newer connection of the same site took over");
    }
    tracing::info!(%site, from = %connection.remote_address(), software = hello.software, "site connected");
    let welcome = welcome(&downlink, site, Some(standing.clone()));
    let who = SessionSender {
        sender: LedgerSender::agent(site),
        origin: speaker.origin(),
        copies_of: None,
        kind: Peer::Site,
        disk: hello.disk.as_ref().and_then(DiskContents::from_proto),
    };
    let mut served = Session::begin(downlink, who, connection, (send, reader), welcome).await?;
    let peer = served.peer.clone();
    let provisioning = peer.downlink.provisioning.clone();
    served.tasks.spawn(provisioning.serve_session(site.clone(), connection.clone(), is_too_old));
    if let Some(updates) = peer.downlink.updates.clone() {
        served.tasks.spawn(updates.serve_session(site.clone(), connection.clone(), hello.takes_updates));
    }
    if hello.has_modules {
        served.tasks.spawn(peer.downlink.intake.clone().serve_modules(site.clone(), connection.clone()));
    }
    if let Some(release) = peer.downlink.key_release.clone() {
        served.tasks.spawn(release.serve_session(recorder.clone(), connection.clone()));
    }
    served.tasks.spawn(serve_streams(peer.clone(), recorder, speaker, standing));
    served.tasks.spawn(async move { peer.downlink.intake.until_revoked(&shown).await });
    served.wait_for_end().await
}

/// A connection for heartbeats only.
async fn serve_heartbeat_connection(
    downlink: Downlink,
    shown: SiteCertificate,
    connection: &quinn::Connection,
    (mut send, mut reader, hello): Greeting,
) -> anyhow::Result<()> {
    let is_too_old = api::status::is_too_old(&hello.software);
    let is_accepted = downlink.intake.refusal(&shown, &hello).is_none();
    let _link = is_accepted.then(|| downlink.provisioning.link(&shown.site, connection, is_too_old));
    let _modules = (is_accepted && hello.has_modules).then(|| {
        let serving = downlink.intake.clone().serve_modules(shown.site.clone(), connection.clone());
        AbortOnDropHandle::new(downlink.threads.main.spawn(serving))
    });
    send.set_priority(BEATS_PRIORITY).context("set priority")?;
    let quic = downlink.threads.quic.clone();
    let hear = async move {
        downlink
            .intake
            .serve_heartbeats(heartbeats::HeartbeatTransport::Quic, &shown, &hello, &mut reader, &mut send)
            .await
    };
    AbortOnDropHandle::new(quic.threads().spawn(hear)).await.context("the task of the connection")?
}

/// Redirects a site to the node that keeps its vault.
async fn redirect(
    downlink: &Downlink,
    site: &SiteId,
    connection: &quinn::Connection,
    send: &mut quinn::SendStream,
    standing: proto::Standing,
) -> anyhow::Result<()> {
    let owner = standing.owner.clone();
    let welcome = welcome(downlink, site, Some(standing));
    heartbeats::write_message(send, proto::hub_message::Kind::Welcome(welcome)).await?;
    let _ = tokio::time::timeout(HELLO_TIMEOUT, connection.closed()).await;
    bail!("redirected to {owner}, which stores the site's footage")
}

/// Serves the bidirectional streams of a session: the first one carries heartbeats, on each later one the
/// site fetches segments or asks what the hub has.
async fn serve_streams(
    peer: Arc<SiteConnection>,
    recorder: Arc<Recorder>,
    speaker: HeartbeatDecoder,
    last_sent: proto::Standing,
) -> anyhow::Result<()> {
    let stream = peer.connection.accept_bi().await.context("accept heartbeat stream")?;
    let quic = peer.downlink.threads.quic.clone();
    let beats = AbortOnDropHandle::new(quic.threads().spawn(receive_heartbeats(
        peer.clone(),
        speaker,
        last_sent,
        stream,
    )));
    let fetches = async {
        let mut recalling = None;
        loop {
            let stream = peer.connection.accept_bi().await.context("accept stream for fetching")?;
            if let Some(asked) = fetch::answer(&peer, &recorder, stream).await {
                drop(
                    recalling
                        .replace(AbortOnDropHandle::new(tokio::spawn(recall::answer(peer.clone(), asked)))),
                );
            }
        }
    };
    tokio::select! {
        ended = beats => ended.context("heartbeat task")?,
        ended = fetches => ended,
    }
}

/// Receives the heartbeats of a session. The session continues if this stream ends.
async fn receive_heartbeats(
    peer: Arc<SiteConnection>,
    speaker: HeartbeatDecoder,
    last_sent: proto::Standing,
    (mut send, receive): (quinn::SendStream, quinn::RecvStream),
) -> anyhow::Result<()> {
    send.set_priority(BEATS_PRIORITY).context("set priority")?;
    peer.downlink
        .intake
        .read_heartbeats(
            &speaker,
            heartbeats::HeartbeatTransport::Session,
            last_sent,
            &mut heartbeats::heartbeat_reader(receive),
            &mut send,
        )
        .await?;
    std::future::pending().await
}

fn refusal(downlink: &Downlink, shown: &SiteCertificate, hello: &proto::Hello) -> Option<proto::Refuse> {
    let refuse = |code: proto::RefuseCode, detail: String| {
        Some(proto::Refuse { code: code.into(), detail, ledger: None })
    };
    if let Some(refusal) = downlink.intake.refusal(shown, hello) {
        return Some(refusal);
    }
    if let Some(why) = downlink.vault.poisoned() {
        return refuse(proto::RefuseCode::Vault, why.to_owned());
    }
    let connected = downlink.sites.count_other_connected(&shown.site);
    if connected >= downlink.limits.sites_max {
        wire::limits::SITES_OF_NODE.note_reached();
        let detail = format!("{connected} sites are connected, limits.sites_max allows no more");
        return refuse(proto::RefuseCode::Limit, detail);
    }
    None
}
