//! Serves the control stream of a camera gateway.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use cluster::issuers::Issuers;
use takeover::gateways::GatewayLink;
use tokio::time::{MissedTickBehavior, timeout};
use wire::frame;
use wire::proto::{self, gateway_message, hub_to_gateway};
use wire::text::{excerpt, format_error_chain};
use wire::transport::{CertificateSubject, GatewayCertificate, GatewayId, explain, peer_gateway};

use super::Downlink;
use super::greeting::HELLO_TIMEOUT;

/// A gateway sends only short messages.
const MESSAGE_BYTES_MAX: usize = 4096;
/// Messages are read no faster, so that a flood costs little CPU time.
const MESSAGE_INTERVAL: Duration = Duration::from_millis(2);
/// Bounds the memory that one gateway occupies here. Enough for 150 Mbit/s at 200 ms.
const RECEIVE_WINDOW: u32 = 4 << 20;
/// A gateway that doesn't read its control stream for this long is disconnected.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// A revoked gateway has this long to learn why, before its tunnels are cut.
const REVOCATION_GRACE: Duration = Duration::from_millis(500);

/// Serves the connection and logs why it ended.
pub(super) async fn serve(downlink: Downlink, issuers: Option<&Issuers>, connection: quinn::Connection) {
    let Ok(certificate) = peer_gateway(&connection) else { return }; // the handshake has checked it
    let gateway = format!("{}/{}", certificate.site, certificate.name);
    let Some(_slot) = downlink.connection_limits.connect(&gateway, certificate.issued) else {
        return connection.close(1u32.into(), b"too many connections with one certificate");
    };
    let greeted =
        timeout(HELLO_TIMEOUT, GatewaySession::greet(&downlink, issuers, &certificate, &connection)).await;
    let mut session = match greeted.context("no hello message received").flatten() {
        Ok(session) => session,
        Err(error) => {
            let why = excerpt(&format_error_chain(&*error));
            tracing::info!(gateway, why, "rejected a gateway");
            return connection.close(1u32.into(), why.as_bytes());
        }
    };
    let ended = tokio::select! {
        ended = session.run() => ended,
        ended = until_revoked(&downlink, &certificate) => ended,
    };
    let why = excerpt(&match (ended, connection.close_reason()) {
        (_, Some(quinn::ConnectionError::LocallyClosed)) => {
            "it has connected again, or the hub is stopping".to_owned()
        }
        (_, Some(reason)) => explain(&reason),
        (Ok(()), None) => "the gateway closed the connection".to_owned(),
        (Err(error), None) => format_error_chain(&*error),
    });
    let why = downlink.intake.site_authority.gateway_revocation(&certificate).unwrap_or(why);
    tracing::info!(gateway, why, "gateway disconnected");
    session.link.close(&why);
}

/// Runs beside the session, so that a gateway can't put off its revocation by blocking the control stream.
async fn until_revoked(downlink: &Downlink, certificate: &GatewayCertificate) -> anyhow::Result<()> {
    let authority = &downlink.intake.site_authority;
    let mut changes = authority.changes(&certificate.site);
    loop {
        if let Some(why) = authority.gateway_revocation(certificate) {
            tokio::time::sleep(REVOCATION_GRACE).await;
            bail!(why);
        }
        changes.changed().await.context("the hub is stopping")?;
    }
}

struct GatewaySession<'a> {
    downlink: &'a Downlink,
    link: Arc<GatewayLink>,
    send: quinn::SendStream,
    reader: frame::Reader<quinn::RecvStream>,
    /// The last one sent, without its time.
    standing: Option<proto::GatewayStanding>,
}

impl<'a> GatewaySession<'a> {
    async fn greet(
        downlink: &'a Downlink,
        issuers: Option<&Issuers>,
        certificate: &GatewayCertificate,
        connection: &quinn::Connection,
    ) -> anyhow::Result<Self> {
        if let Some(why) = downlink.intake.site_authority.not_ready() {
            bail!(why);
        }
        let (send, receive) = connection.accept_bi().await.context("accept control stream")?;
        let mut reader = frame::Reader::new(receive, MESSAGE_BYTES_MAX);
        let first = reader.next::<proto::GatewayMessage>().await.context("read hello")?;
        let Some(gateway_message::Kind::Hello(hello)) = first.and_then(|message| message.kind) else {
            bail!("the first message was not a hello");
        };
        let (ours, theirs) = (wire::gateway::PROTOCOL, hello.protocol);
        ensure!(
            ours == theirs,
            "this hub supports gateway protocol {ours}, the gateway {theirs}: update the older one"
        );
        if let Some(issuers) = issuers {
            let id = GatewayId { site: certificate.site.clone(), name: certificate.name.clone() };
            issuers.set_enforcing(&CertificateSubject::Gateway(id), hello.checks_issuers);
        }
        let link = Arc::new(GatewayLink::new(certificate.clone(), &hello, connection.clone())?);
        connection.set_receive_window(RECEIVE_WINDOW.into());
        Ok(Self { downlink, link, send, reader, standing: None })
    }

    async fn run(&mut self) -> anyhow::Result<()> {
        let GatewayCertificate { site, name, .. } = self.link.certificate.clone();
        let mut changes = self.downlink.intake.site_authority.changes(&site);
        self.send_standing().await?;
        self.downlink.gateways.register(&self.link)?;
        tracing::info!(%site, gateway = name, line = %self.link.line, "gateway connected");
        let mut witness = self.downlink.intake.witness(&site, &name, &self.link.line);
        let mut pace = tokio::time::interval(MESSAGE_INTERVAL);
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            pace.tick().await;
            tokio::select! {
                message = self.reader.next::<proto::GatewayMessage>() => {
                    let Some(message) = message.context("read control stream")? else { return Ok(()) };
                    match message.kind {
                        Some(gateway_message::Kind::Heartbeat(heartbeat)) => {
                            witness.handle_heartbeat();
                            self.link.set_lacks_proofs(witness.lacks_proofs());
                            self.handle_heartbeat(&heartbeat).await?;
                        }
                        Some(gateway_message::Kind::ChallengeAnswer(answer)) => witness.handle_answer(&answer),
                        Some(gateway_message::Kind::Refusal(refusal)) => self.link.handle_refusal(&refusal),
                        Some(gateway_message::Kind::Hello(_)) => bail!("the gateway sent a second hello"),
                        None => {} // from a later version
                    }
                }
                challenge = witness.next_challenge() => self.send(hub_to_gateway::Kind::Challenge(challenge)).await?,
                Ok(()) = changes.changed() => self.send_standing().await?,
            }
        }
    }

    async fn handle_heartbeat(&mut self, heartbeat: &proto::GatewayHeartbeat) -> anyhow::Result<()> {
        self.link.handle_heartbeat(heartbeat);
        match self.downlink.gateways.take_list_update(&self.link) {
            Some(list) => self.send(hub_to_gateway::Kind::CameraList(list)).await,
            None => Ok(()),
        }
    }

    /// Sends the standing if it has changed. Fails if the gateway is revoked.
    async fn send_standing(&mut self) -> anyhow::Result<()> {
        let standing = standing(self.downlink, &self.link.certificate);
        if self.standing.replace(standing.clone()).as_ref() != Some(&standing) {
            let dated = proto::GatewayStanding { hub_us: wire::clock::wall().0, ..standing.clone() };
            self.send(hub_to_gateway::Kind::Standing(dated)).await?;
        }
        if !standing.revocation.is_empty() {
            tokio::time::sleep(REVOCATION_GRACE).await;
            bail!(standing.revocation);
        }
        Ok(())
    }

    async fn send(&mut self, kind: hub_to_gateway::Kind) -> anyhow::Result<()> {
        let message = proto::HubToGateway { kind: Some(kind) };
        let written = timeout(WRITE_TIMEOUT, frame::write(&mut self.send, &message)).await;
        written.context("the gateway doesn't read its control stream")?.context("write control stream")
    }
}

/// A revoked gateway learns nothing else about the hub.
fn standing(downlink: &Downlink, certificate: &GatewayCertificate) -> proto::GatewayStanding {
    let authority = &downlink.intake.site_authority;
    if let Some(revocation) = authority.gateway_revocation(certificate) {
        return proto::GatewayStanding { revocation, ..Default::default() };
    }
    let of_site = authority.standing(&certificate.site);
    let node = |voter: proto::Voter| proto::GatewayHubNode { name: voter.node, addresses: voter.addresses };
    proto::GatewayStanding {
        nodes: of_site.voters.into_iter().map(node).collect(),
        revoked_nodes: of_site.revoked,
        revoked_issuers: of_site.revoked_issuers,
        ..Default::default()
    }
}
