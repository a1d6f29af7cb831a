//! A malicious protocol client that uses a stolen site certificate.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use prost::Message;
use testbed::rig::Site;
use tokio::runtime::Runtime;
use wire::entry::Entry;
use wire::proto::{hub_message, site_message};
use wire::seal::SealingKey;
use wire::session::site::{LedgerSummary, SiteAction, SiteSession, SiteSessionLimits};
use wire::transport::{self, Egress, Identity, QuicThreads, TransportSettings};
use wire::{LedgerId, OriginId, SiteId, StreamId, frame, proto};

use super::forgery::Segment;

const CONNECT_MAX: Duration = Duration::from_secs(10);
/// Timeout for a reply from the hub.
const ANSWER_MAX: Duration = Duration::from_secs(10);

pub(super) struct Thief {
    runtime: Runtime,
    quic: QuicThreads,
    identity: Identity,
    hub: SocketAddr,
}

/// A connection on which the hub has answered the offer of ledgers.
pub(super) struct Session {
    pub(super) connection: quinn::Connection,
    pub(super) welcome: proto::Welcome,
    pub(super) origin: OriginId,
    control: quinn::SendStream,
    reader: frame::Reader<quinn::RecvStream>,
}

impl Thief {
    /// Loads the credentials and hub address from a site's machine.
    pub(super) fn with_machine_of(site: &Site) -> anyhow::Result<Self> {
        Ok(Self {
            runtime: Runtime::new().context("start a runtime")?,
            quic: QuicThreads::start(1).context("start QUIC's threads")?,
            identity: site.load_identity()?,
            hub: site.configured_hub()?,
        })
    }

    /// Runs a future to completion.
    pub(super) fn run<T>(&self, talk: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        self.runtime.block_on(talk)
    }

    /// Connects without sending a hello.
    pub(super) async fn connect(&self) -> anyhow::Result<quinn::Connection> {
        let settings = TransportSettings::default();
        let endpoint = transport::bind_site_endpoint(
            &Egress::default(),
            &self.identity,
            &settings,
            &self.quic.handle(),
        )?;
        Ok(transport::connect(&endpoint, self.hub, CONNECT_MAX).await?)
    }

    /// Logs in as `origin` and offers `ledgers`, as an agent would.
    pub(super) async fn log_in(
        &self,
        origin: OriginId,
        ledgers: Vec<LedgerSummary>,
    ) -> anyhow::Result<Session> {
        self.log_in_with(hello(origin), ledgers).await
    }

    /// Like [`Self::log_in`], with a custom hello.
    pub(super) async fn log_in_with(
        &self,
        hello: proto::Hello,
        ledgers: Vec<LedgerSummary>,
    ) -> anyhow::Result<Session> {
        let origin = OriginId::from_bytes(&hello.origin)?;
        let connection = self.connect().await?;
        let (mut control, receive) = connection.open_bi().await.context("open control stream")?;
        let mut reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
        let heads: Vec<_> =
            ledgers.iter().map(|facts| (facts.ledger.clone(), facts.next, facts.head)).collect();
        let mut session = SiteSession::new(hello, ledgers, SiteSessionLimits::default());
        let mut welcome = None;
        while !session.is_running() {
            while let Some(output) = session.poll_output() {
                if let SiteAction::Control(message) = output {
                    frame::write(&mut control, &message).await.context("write control stream")?;
                }
            }
            let message = read_message(&mut reader).await?;
            match &message.kind {
                Some(hub_message::Kind::Welcome(received)) => welcome = Some(received.clone()),
                Some(hub_message::Kind::Refuse(refuse)) if refuse.ledger.is_none() => {
                    bail!("refused: {}", refuse.detail)
                }
                _ => {}
            }
            let head_at = |ledger: &LedgerId, next| {
                heads.iter().find(|known| (&known.0, known.1) == (ledger, next)).map(|known| known.2)
            };
            session.handle_message(message, &head_at).context("the hub's message")?;
        }
        let welcome = welcome.context("the hub sent no welcome")?;
        Ok(Session { connection, welcome, origin, control, reader })
    }
}

/// The hello that the stolen site's agent would send.
pub(super) fn hello(origin: OriginId) -> proto::Hello {
    proto::Hello {
        protocol_min: wire::PROTOCOL,
        protocol_max: wire::PROTOCOL,
        software: "holdfast site-agent".to_owned(),
        origin: Bytes::copy_from_slice(&origin.0),
        cameras: vec![proto::Camera {
            id: super::STOLEN_CAMERA.to_owned(),
            name: String::new(),
            streams: vec!["main".to_owned()],
        }],
        purpose: proto::Purpose::Session.into(),
        path: "wan".to_owned(),
        knows_received: true,
        ..Default::default()
    }
}

async fn read_message(reader: &mut frame::Reader<quinn::RecvStream>) -> anyhow::Result<proto::HubMessage> {
    let message = tokio::time::timeout(ANSWER_MAX, reader.next::<proto::HubMessage>()).await;
    message.context("the hub doesn't answer")??.context("the hub ended the control stream")
}

impl Session {
    /// Sends a control message.
    pub(super) async fn send_control(&mut self, kind: site_message::Kind) -> anyhow::Result<()> {
        let message = proto::SiteMessage { kind: Some(kind) };
        frame::write(&mut self.control, &message).await.context("write control stream")
    }

    /// Opens a ledger of this run.
    pub(super) async fn open(&mut self, stream: &str) -> anyhow::Result<LedgerId> {
        let ledger = LedgerId { origin: self.origin, stream: stream.parse::<StreamId>()? };
        let state = proto::LedgerState {
            ledger: Some(ledger.to_proto()),
            opened_us: wire::clock::wall().0,
            ..Default::default()
        };
        self.send_control(site_message::Kind::Opened(proto::Opened { ledger: Some(state) })).await?;
        Ok(ledger)
    }

    /// Sends entries, the first of which gets the seq `first`.
    pub(super) async fn entries(
        &mut self,
        ledger: &LedgerId,
        first: u64,
        entries: &[Entry],
    ) -> anyhow::Result<()> {
        let batch = proto::EntryBatch {
            entries: entries.iter().map(|entry| entry.bytes().clone()).collect(),
            receipts: Vec::new(),
        };
        let batch = batch.encode_to_vec();
        let message = proto::Entries {
            ledger: Some(ledger.to_proto()),
            first_seq: first,
            count: u32::try_from(entries.len())?,
            encoding: proto::Encoding::Plain.into(),
            batch_bytes: u32::try_from(batch.len())?,
            batch: batch.into(),
            received_us: Vec::new(),
        };
        self.send_control(site_message::Kind::Entries(message)).await
    }

    /// Sends the bytes of a segment, as its recorder would.
    pub(super) async fn parts(&self, ledger: &LedgerId, segment: &Segment) -> anyhow::Result<()> {
        let mut stream = self.connection.open_uni().await.context("open data stream")?;
        for part in segment.parts(ledger) {
            frame::write(&mut stream, &part).await.context("write data stream")?;
        }
        stream.finish().context("end data stream")
    }

    /// Sends a standby configuration on the heartbeat stream. Returns the stream, which the caller must keep open.
    pub(super) async fn configure(
        &self,
        configuration: &proto::Configuration,
    ) -> anyhow::Result<(quinn::SendStream, quinn::RecvStream)> {
        let site = SiteId::new(&self.welcome.site)?;
        let key =
            SealingKey::from_bytes(&self.welcome.sealing_key).context("the hub sent no valid sealing key")?;
        let sealed = key.seal(&site, &configuration.encode_to_vec())?;
        let (mut send, receive) = self.connection.open_bi().await.context("open stream for heartbeats")?;
        let message = proto::SiteMessage { kind: Some(site_message::Kind::Configuration(sealed)) };
        frame::write(&mut send, &message).await.context("write stream for heartbeats")?;
        Ok((send, receive))
    }

    /// Ends the control stream. The hub closes the connection when it has handled everything that was sent.
    pub(super) fn finish(&mut self) -> anyhow::Result<()> {
        self.control.finish().context("end control stream")
    }

    /// Waits for an ack, a refusal, or the end of the connection.
    pub(super) async fn await_answer(&mut self) -> anyhow::Result<()> {
        loop {
            let heard = tokio::time::timeout(ANSWER_MAX, self.reader.next::<proto::HubMessage>()).await;
            let heard = heard.context("the hub neither acknowledges nor refuses")?;
            let Ok(Some(message)) = heard else { return Ok(()) };
            if let Some(hub_message::Kind::Ack(_) | hub_message::Kind::Refuse(_)) = message.kind {
                return Ok(());
            }
        }
    }
}
