//! A simulated site: its session and its heartbeats.

use std::collections::{BTreeMap, VecDeque};
use std::mem::DropGuard;
use std::net::{Shutdown, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::{OnceCell, watch};
use wire::chain::ChainHead;
use wire::proto::{hub_message, site_message};
use wire::seal::SealingKey;
use wire::session::site::{LedgerSummary, SiteAction, SiteSession, SiteSessionLimits};
use wire::transport::{self, Egress, Identity, QuicHandle, TcpDialer, TransportSettings};
use wire::{LedgerId, OriginId, RangeSet, Seq, SiteId, StreamId, frame, proto};

use super::counts::Counts;

/// Handshake timeout while all sites are connecting.
const CONNECT_MAX: Duration = Duration::from_secs(20);
/// The interval of additional heartbeats over TLS while QUIC works.
const OVER_TLS: Duration = Duration::from_secs(4);
/// As an agent's: once the next acknowledgement over QUIC is this late, all heartbeats go over TLS too.
const ACK_OVERDUE: Duration = Duration::from_millis(500);
/// The interval at which a camera's fragments become durable.
const FRAGMENT: Duration = Duration::from_secs(1);
/// As an agent's, so that heartbeats overtake the session's footage.
const HEARTBEAT_PRIORITY: i32 = 30;
const STREAM: &str = "main";

/// The hub that sites connect to.
pub(crate) struct Hub {
    pub(crate) address: SocketAddr,
    pub(crate) quic: QuicHandle,
    pub(crate) counts: Arc<Counts>,
    /// Whether it speaks only QUIC.
    pub(crate) bare: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum HeartbeatTransport {
    Quic,
    Tls,
}

/// A session in which the hub has answered the offer.
pub(crate) struct Session {
    pub(crate) connection: quinn::Connection,
    pub(crate) control: quinn::SendStream,
    pub(crate) answers: frame::Reader<quinn::RecvStream>,
    pub(crate) sealing_key: Bytes,
}

pub(crate) struct Site {
    pub(crate) id: SiteId,
    pub(crate) identity: Identity,
    origin: OriginId,
    cameras: Vec<proto::Camera>,
    every: Duration,
    began: Instant,
    /// Where a standby finds its cameras. Without it, the site has no standby.
    camera_server: Option<SocketAddr>,
    /// One for all its connections, since each takes megabytes.
    endpoint: OnceCell<quinn::Endpoint>,
    /// Until when QUIC counts as working, for each node.
    quic_works_until: Mutex<BTreeMap<SocketAddr, Instant>>,
    /// The index of the node that stores its footage. Only that node registers its cameras, so a session has to follow it.
    pub(crate) keeper: watch::Sender<usize>,
}

/// The certificate in a site's folder.
pub(crate) fn identity(folder: &Path) -> anyhow::Result<Identity> {
    let [ca, certificate, key] = ["ca.pem", "site.pem", "site-key.pem"].map(|name| folder.join(name));
    Ok(Identity::load(&ca, &certificate, &key)?)
}

impl Site {
    /// Loads the certificate from `folder`.
    pub(crate) fn new(id: SiteId, folder: &Path, cameras: usize, every: Duration) -> anyhow::Result<Self> {
        let identity = identity(folder).with_context(|| format!("site {id}"))?;
        let camera = |number| proto::Camera {
            id: format!("camera-{number}"),
            name: String::new(),
            streams: vec![STREAM.to_owned()],
        };
        Ok(Self {
            id,
            identity,
            origin: archive::random_origin_id(),
            cameras: (1..=cameras).map(camera).collect(),
            every,
            began: wire::clock::now(),
            camera_server: None,
            endpoint: OnceCell::new(),
            quic_works_until: Mutex::default(),
            keeper: watch::Sender::default(),
        })
    }

    pub(crate) fn handle_standing(&self, standing: &proto::Standing) -> anyhow::Result<()> {
        if let Some(keeper) = standing.voters.iter().find(|voter| voter.node == standing.owner) {
            self.keeper.send_replace(usize::try_from(keeper.id)? - 1);
        }
        Ok(())
    }

    pub(crate) fn with_standby(self, camera_server: SocketAddr) -> Self {
        Self { camera_server: Some(camera_server), ..self }
    }

    /// Sends heartbeats until an error occurs.
    pub(crate) async fn run(self, hub: &Hub) -> anyhow::Result<()> {
        if hub.bare {
            return self.session(hub).await;
        }
        tokio::try_join!(self.session(hub), self.over_tls(hub)).map(drop)
    }

    pub(crate) async fn connect(&self, hub: &Hub) -> anyhow::Result<quinn::Connection> {
        let settings = TransportSettings::default();
        let bind =
            async || transport::bind_site_endpoint(&Egress::default(), &self.identity, &settings, &hub.quic);
        Ok(transport::connect(self.endpoint.get_or_try_init(bind).await?, hub.address, CONNECT_MAX).await?)
    }

    /// One for each camera.
    pub(crate) fn ledgers(&self) -> anyhow::Result<Vec<LedgerId>> {
        let ledger = |camera: &proto::Camera| {
            Ok(LedgerId { origin: self.origin, stream: StreamId::new(&camera.id, STREAM)? })
        };
        self.cameras.iter().map(ledger).collect()
    }

    /// Connects, and offers these ledgers, which are empty.
    pub(crate) async fn open(&self, hub: &Hub, ledgers: &[LedgerId]) -> anyhow::Result<Session> {
        let connection = self.connect(hub).await?;
        let (mut control, receive) = connection.open_bi().await.context("open control stream")?;
        let mut answers = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
        let empty = |ledger: &LedgerId| LedgerSummary {
            ledger: ledger.clone(),
            next: Seq(0),
            head: ChainHead::genesis(ledger),
            ended: false,
            gone: RangeSet::new(),
            acked: RangeSet::new(),
            opened: wire::clock::wall(),
        };
        let (hello, ledgers) = (self.hello(proto::Purpose::Session), ledgers.iter().map(empty).collect());
        let mut session = SiteSession::new(hello, ledgers, SiteSessionLimits::default());
        let mut sealing_key = Bytes::new();
        while !session.is_running() {
            while let Some(action) = session.poll_output() {
                match action {
                    SiteAction::Control(message) => {
                        frame::write(&mut control, &message).await.context("write control stream")?;
                    }
                    SiteAction::Refused(refuse) => bail!("refused: {}", refuse.detail),
                    _ => {}
                }
            }
            let message: proto::HubMessage =
                answers.next().await.context("read control stream")?.context("the hub hung up")?;
            if let Some(hub_message::Kind::Welcome(welcome)) = &message.kind {
                sealing_key = welcome.sealing_key.clone();
            }
            let head_at = |ledger: &LedgerId, _| Some(ChainHead::genesis(ledger));
            session.handle_message(message, &head_at).context("the hub's message")?;
        }
        Ok(Session { connection, control, answers, sealing_key })
    }

    async fn session(&self, hub: &Hub) -> anyhow::Result<()> {
        let mut session = self.open(hub, &[]).await?;
        let more = async {
            loop {
                let _: proto::HubMessage =
                    session.answers.next().await?.context("the hub ended the control stream")?;
            }
        };
        tokio::select! {
            ended = self.over_quic(hub, &session.connection, &session.sealing_key) => ended,
            ended = more => ended,
        }
    }

    /// Sends the configuration and then heartbeats, once the session runs.
    pub(crate) async fn over_quic(
        &self,
        hub: &Hub,
        connection: &quinn::Connection,
        sealing_key: &Bytes,
    ) -> anyhow::Result<()> {
        let (send, receive) = connection.open_bi().await.context("open stream for beats")?;
        send.set_priority(HEARTBEAT_PRIORITY).context("set priority")?;
        self.configure_and_beat(
            hub,
            (send, frame::Reader::new(receive, frame::CONTROL_BYTES_MAX)),
            sealing_key,
        )
        .await
    }

    pub(crate) async fn configure_and_beat(
        &self,
        hub: &Hub,
        (mut send, mut beats): (quinn::SendStream, frame::Reader<quinn::RecvStream>),
        sealing_key: &Bytes,
    ) -> anyhow::Result<()> {
        let key = SealingKey::from_bytes(sealing_key).context("the hub's key for configurations")?;
        let sealed = key.seal(&self.id, &self.configuration().encode_to_vec())?;
        say(&mut send, site_message::Kind::Configuration(sealed)).await?;
        hub.counts.joined();
        self.beat(&mut send, &mut beats, hub, HeartbeatTransport::Quic).await
    }

    pub(crate) async fn over_tls(&self, hub: &Hub) -> anyhow::Result<()> {
        let dialer = TcpDialer::new(&self.identity)?;
        let (_, stream) = dialer.connect(hub.address, CONNECT_MAX).await?;
        // It ends without a goodbye, as the connection of a killed process does.
        let mut stream =
            DropGuard::new(stream, |stream| drop(SockRef::from(&stream).shutdown(Shutdown::Both)));
        let (receive, mut send) = tokio::io::split(&mut *stream);
        say(&mut send, site_message::Kind::Hello(self.hello(proto::Purpose::Beats))).await?;
        let mut reader = frame::Reader::new(receive, frame::CONTROL_BYTES_MAX);
        self.beat(&mut send, &mut reader, hub, HeartbeatTransport::Tls).await
    }

    /// Sends heartbeats when an agent would, and reads the acks.
    async fn beat<R, W>(
        &self,
        send: &mut W,
        reader: &mut frame::Reader<R>,
        hub: &Hub,
        transport: HeartbeatTransport,
    ) -> anyhow::Result<()>
    where
        R: AsyncRead + Unpin,
        W: AsyncWrite + Unpin,
    {
        let mut every = self.every;
        let mut sent: Option<Instant> = None;
        let mut unacked: VecDeque<(u64, Instant)> = VecDeque::new();
        let due = |sent: Instant, every: Duration| match self.quic_works_until.lock().get(&hub.address) {
            Some(until) if transport == HeartbeatTransport::Tls => {
                (sent + OVER_TLS).min(*until).max(sent + every)
            }
            _ => sent + every,
        };
        loop {
            let next = sent.map_or_else(wire::clock::now, |sent| due(sent, every));
            tokio::select! {
                () = tokio::time::sleep_until(next.into()) => {
                    if sent.is_some_and(|sent| due(sent, every) > next) {
                        continue;
                    }
                    sent = Some(wire::clock::now());
                    let beat = self.at(wire::clock::now());
                    unacked.push_back((beat.number, wire::clock::now()));
                    say(send, site_message::Kind::Beat(beat)).await?;
                }
                message = reader.next::<proto::HubMessage>() => {
                    let message = message.context("read acks")?.context("the hub ended the beats")?;
                    match message.kind {
                        Some(hub_message::Kind::BeatAck(ack)) => {
                            every = if ack.slow_down { wire::SLOW_HEARTBEAT_INTERVAL } else { self.every };
                            if transport == HeartbeatTransport::Quic {
                                self.quic_works_until.lock().insert(hub.address, wire::clock::now() + every + ACK_OVERDUE);
                            }
                            while let Some((number, at)) = unacked.front().copied().filter(|(number, _)| *number <= ack.number) {
                                unacked.pop_front();
                                if transport == HeartbeatTransport::Quic && number == ack.number {
                                    hub.counts.acked(at.elapsed());
                                }
                            }
                        }
                        Some(hub_message::Kind::Standing(standing)) => self.handle_standing(&standing)?,
                        Some(hub_message::Kind::Refuse(refuse)) => bail!("refused: {}", refuse.detail),
                        _ => {}
                    }
                }
            }
        }
    }

    pub(crate) fn hello(&self, purpose: proto::Purpose) -> proto::Hello {
        proto::Hello {
            knows_cards: true,
            knows_pruning: true,
            partner_key: Default::default(),
            protocol_min: wire::PROTOCOL,
            protocol_max: wire::PROTOCOL,
            software: "holdfast-bench fleet".to_owned(),
            origin: Bytes::copy_from_slice(&self.origin.0),
            cameras: self.cameras.clone(),
            purpose: purpose.into(),
            path: "wan".to_owned(),
            policies: Vec::new(),
            hosted: String::new(),
            checks_issuers: false,
            knows_received: false,
            has_modules: false,
            takes_updates: false,
            disk: None,
            position: None,
        }
    }

    fn configuration(&self) -> proto::Configuration {
        let configured = |camera: &proto::Camera| {
            let url = format!("rtsp://{}/{}/{}", self.camera_server?, self.id, camera.id);
            let stream = proto::StreamConfiguration {
                name: STREAM.to_owned(),
                url,
                rate_bps: 10_000,
                ..Default::default()
            };
            Some(proto::CameraConfiguration {
                id: camera.id.clone(),
                streams: vec![stream],
                ..Default::default()
            })
        };
        proto::Configuration {
            revision: 1,
            tier: self.camera_server.map_or("none", |_| "warm").to_owned(),
            segment_ms: 10_000,
            fragment_ms: 1_000,
            cameras: self.cameras.iter().filter_map(configured).collect(),
            log_ins_since: 0,
            hosts: Vec::new(),
            drills: String::new(),
        }
    }

    /// The heartbeat that is due now. Both transports send the latest, so their numbers agree.
    fn at(&self, now: Instant) -> proto::Beat {
        let age = now - self.began;
        let stream = |_| proto::StreamBeat {
            state: proto::RecordingState::Recording.into(),
            last_durable_us: wire::clock::wall().0,
            segment: age.as_secs() / 10,
            // 0 would mean that nothing is on disk.
            fragment: 1 + (age.as_millis() / FRAGMENT.as_millis() % 10) as u32,
            keyframes: age.as_secs(),
            ..Default::default()
        };
        proto::Beat {
            number: (age.as_micros() as u64).max(1),
            sent_us: wire::clock::wall().0,
            streams: self.cameras.iter().map(stream).collect(),
            origin: Bytes::copy_from_slice(&self.origin.0),
            ..Default::default()
        }
    }
}

pub(crate) async fn say(
    send: &mut (impl AsyncWrite + Unpin),
    kind: site_message::Kind,
) -> anyhow::Result<()> {
    frame::write(send, &proto::SiteMessage { kind: Some(kind) }).await.context("write to the hub")?;
    send.flush().await.context("write to the hub")
}
