//! Receives heartbeats and other messages of sites, verifies them and passes them on to the deciding core.
//!
//! Heartbeats arrive on a stream of the site's session, on a separate QUIC connection or over TLS. A site can
//! only report about itself. Connections never wait for the deciding core: when the queue is full, heartbeats
//! are dropped and counted.
//!
//! | module | |
//! |---|---|
//! | `authority` | what connections need to know of the hub's state |
//! | `pairings` | what a stream tells its site about pairs, and takes from it |
//! | `incoming` | reads the messages of one stream |
//! | `decoder` | verifies and decodes the messages of one connection (pure) |
//! | `queue` | the bounded queue to the deciding core |
//! | `connections` | connections for heartbeats only, over QUIC and TLS |
//! | `turned_away` | the cameras that turn their site's recorder away (pure) |
//! | `witness` | challenges a recorder through its site's gateway |
//!
//! It must not know what silence means.

mod authority;
mod connections;
mod decoder;
mod incoming;
mod pairings;
mod queue;
mod turned_away;
mod witness;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use cluster::load::NodeLoad;
use cluster::positions::{SitePositions, is_of_earlier_generation};
use cluster::sites::{REPORTS_MAX, SiteRegistry};
use cluster::time::NodeClock;
use decide::heartbeat::{Heartbeat, ShutdownNotice};
use decide::{CameraId, PathId};
use parking_lot::Mutex;
use service::metrics::Encoder;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::runtime::Handle;
use tokio::time::timeout;
use wire::holds::Digest;
use wire::proto::{self, hub_message, site_message};
use wire::text::excerpt;
use wire::transport::SiteCertificate;
use wire::{OriginId, SiteId, frame};

use crate::camera_lists::CameraLists;
use crate::standby::{StandbyConfigStore, StandbyModules};
pub use authority::{SingleNodeAuthority, SiteAuthoritySource};
use connections::HeartbeatConnections;
pub use connections::HeartbeatTransport;
pub use decoder::shorten_texts;
pub use decoder::{ColocatedSiteReport, HeartbeatDecoder, HeartbeatError};
use incoming::{IncomingMessages, ReadError};
use pairings::PairingStream;
pub use queue::{InboundMessageReceiver, InboundMessageSender, queue};
use turned_away::TurnedAway;
pub use witness::GatewayEvidence;
pub(crate) use witness::GatewayWitness;
use witness::WitnessedRecorders;

/// A verified message of a site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SiteMessage {
    Heartbeat {
        site: SiteId,
        path: PathId,
        heartbeat: Heartbeat,
        /// The cameras of which a device turns any stream away.
        turned_away: Vec<CameraId>,
    },
    /// Its recorder is running, but a drill simulates its failure.
    DrillHeartbeat { site: SiteId, path: PathId, heartbeat: Heartbeat },
    /// A connection of its recorder was closed without a goodbye, as happens when the process dies.
    ConnectionLost { site: SiteId, origin: OriginId },
    /// Its machine reports what it does for other sites.
    Colocated {
        machine: SiteId,
        /// The path it arrived on.
        path: PathId,
        reports: Vec<ColocatedSiteReport>,
    },
    /// Its recorder announces its end.
    Goodbye { site: SiteId, origin: OriginId, goodbye: ShutdownNotice },
    /// One of its gateways was heard.
    Gateway { site: SiteId, gateway: Arc<str>, line: PathId, evidence: GatewayEvidence },
    /// It confirms its holds.
    Holds { site: SiteId, digest: Digest },
}

/// Shared by all connections that receive heartbeats.
#[derive(Clone)]
pub struct HeartbeatService {
    /// Where what they hear goes.
    heard: InboundMessageSender,
    pub site_authority: Arc<dyn SiteAuthoritySource>,
    sites: Arc<SiteRegistry>,
    /// Stores configurations of sites, if this node can run standbys.
    accepted: Option<Arc<StandbyConfigStore>>,
    /// Likewise.
    modules: Option<Arc<StandbyModules>>,
    pub clock: Option<NodeClock>,
    positions: Option<SitePositions>,
    lines: Arc<HeartbeatConnections>,
    camera_lists: Arc<CameraLists>,
    witnessed: Arc<WitnessedRecorders>,
    turned_away: Arc<Mutex<TurnedAway>>,
    load: NodeLoad,
    /// The runtime for disk access, since heartbeats may be handled on threads that must not block.
    work: Handle,
}

impl HeartbeatService {
    /// Must be called within a runtime, which is used for disk access.
    ///
    /// # Panics
    /// Outside of a runtime.
    pub fn new(
        heard: InboundMessageSender,
        site_authority: Arc<dyn SiteAuthoritySource>,
        sites: Arc<SiteRegistry>,
        accepted: Option<Arc<StandbyConfigStore>>,
    ) -> Self {
        Self {
            heard,
            site_authority,
            sites,
            accepted,
            modules: None,
            clock: None,
            positions: None,
            lines: Arc::default(),
            camera_lists: Arc::default(),
            witnessed: Arc::default(),
            turned_away: Arc::default(),
            load: NodeLoad::default(),
            work: Handle::current(),
        }
    }

    /// Tells sites when this node holds their footage back.
    #[must_use]
    pub fn with_load(self, load: NodeLoad) -> Self {
        Self { load, ..self }
    }

    /// Stores the camera lists of sites there.
    #[must_use]
    pub fn with_camera_lists(self, camera_lists: Arc<CameraLists>) -> Self {
        Self { camera_lists, ..self }
    }

    /// Tells it the sites' clocks.
    #[must_use]
    pub fn with_clock(self, clock: NodeClock) -> Self {
        Self { clock: Some(clock), ..self }
    }

    #[must_use]
    pub fn with_positions(self, positions: SitePositions) -> Self {
        Self { positions: Some(positions), ..self }
    }

    /// The first standing of a connection.
    pub fn greet(&self, site: &SiteId, hello: &proto::Hello) -> proto::Standing {
        self.positions.iter().for_each(|positions| positions.note_hello(site, hello));
        self.standing(site)
    }

    fn standing(&self, site: &SiteId) -> proto::Standing {
        let (knows_more, position) = (self.knows_more(site), self.position(site));
        let standing = self.site_authority.standing(site);
        let holds = standing.holds.filter(|holds| !knows_more && !is_of_earlier_generation(holds, position));
        proto::Standing { position, holds, ..standing }
    }

    fn knows_more(&self, site: &SiteId) -> bool {
        self.positions.as_ref().is_some_and(|positions| positions.knows_more(site))
    }

    fn position(&self, site: &SiteId) -> Option<proto::LogPosition> {
        self.positions.as_ref().filter(|_| !self.knows_more(site))?.present()
    }

    #[must_use]
    pub fn with_modules(self, modules: Option<Arc<StandbyModules>>) -> Self {
        Self { modules, ..self }
    }

    /// Exchanges the states of modules with a site that has some. Never returns: the connection goes on whatever fails here.
    pub async fn serve_modules(self, site: SiteId, connection: quinn::Connection) -> anyhow::Result<()> {
        if let Some(modules) = &self.modules
            && let Err(error) =
                modules.serve(&site, &connection, || self.site_authority.standby_node(&site)).await
        {
            tracing::debug!(%site, why = wire::text::format_error_chain(&*error), "the module stream has ended");
        }
        std::future::pending().await
    }

    /// The site counts as having a gateway until the result is dropped.
    pub fn witness(&self, site: &SiteId, gateway: &str, line: &PathId) -> GatewayWitness {
        GatewayWitness::new(
            (site, gateway, line),
            self.heard.clone(),
            self.camera_lists.clone(),
            &self.witnessed,
        )
    }

    /// Sites whose cameras this node may not connect to, with the missing configuration.
    pub fn sites_without_allowed_addresses(&self) -> BTreeMap<SiteId, String> {
        self.accepted.as_ref().map(|accepted| accepted.sites_without_allowed_addresses()).unwrap_or_default()
    }

    pub fn sites_with_too_many_cameras(&self) -> BTreeSet<SiteId> {
        self.accepted.as_ref().map(|accepted| accepted.sites_with_too_many_cameras()).unwrap_or_default()
    }

    /// The key with which sites encrypt their configurations for this node, if it can run standbys.
    pub fn sealing_key(&self) -> Option<Bytes> {
        Some(self.accepted.as_ref()?.sealing_key().to_bytes())
    }

    /// Why a site is rejected, if so.
    pub fn refusal(&self, shown: &SiteCertificate, hello: &proto::Hello) -> Option<proto::Refuse> {
        if let Some(detail) = self.site_authority.not_ready() {
            return Some(proto::Refuse { code: proto::RefuseCode::NotReady.into(), detail, ledger: None });
        }
        let code = proto::RefuseCode::Revoked.into();
        let revocation = self.site_authority.revocation(shown);
        let revoked = revocation.map(|detail| proto::Refuse { code, detail, ledger: None });
        revoked.or_else(|| cluster::protocol::protocol_refusal(hello))
    }

    /// Returns an error once the certificate is revoked.
    pub async fn until_revoked(&self, shown: &SiteCertificate) -> anyhow::Result<()> {
        let mut changes = self.site_authority.changes(&shown.site);
        loop {
            if let Some(why) = self.site_authority.revocation(shown) {
                bail!(why);
            }
            changes.changed().await.context("the hub is stopping")?;
        }
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        metrics
            .counter("holdfast_beats_dropped", "Heartbeats that were dropped because this node was too slow.")
            .value(self.heard.dropped());
        self.modules.iter().for_each(|modules| modules.encode_metrics(metrics));
    }

    /// Receives and acknowledges the heartbeats of one stream until the site ends it (`Ok`), or it can't be read. `last_sent` is
    /// the last standing sent to the site. A configuration received in a session is registered in the control log, others are only stored.
    pub async fn read_heartbeats<R, W>(
        &self,
        speaker: &HeartbeatDecoder,
        transport: HeartbeatTransport,
        mut last_sent: proto::Standing,
        reader: &mut frame::Reader<R>,
        send: &mut W,
    ) -> anyhow::Result<()>
    where
        R: AsyncRead + Unpin,
        W: AsyncWrite + Unpin,
    {
        let session = transport == HeartbeatTransport::Session;
        let idle = if session { Duration::MAX } else { IDLE_MAX };
        let mut changes = self.site_authority.changes(speaker.site());
        changes.mark_changed(); // it may have changed since `last_sent`
        let mut messages = IncomingMessages::new(reader);
        let mut next_list = wire::clock::now();
        let mut pairs = PairingStream::begin(&*self.site_authority, speaker);
        let (mut is_withheld, mut told) = (true, last_sent.position);
        loop {
            // Looked at with every heartbeat.
            if std::mem::replace(&mut is_withheld, self.knows_more(speaker.site())) && !is_withheld {
                changes.mark_changed();
            }
            let message = tokio::select! {
                message = timeout(idle, messages.next()) => message.context("no heartbeat received in time")??,
                pairings = pairs.next(), if !is_withheld => {
                    tell(send, hub_message::Kind::Pairings(pairings)).await;
                    continue;
                }
                changed = changes.changed() => {
                    changed.context("the hub is stopping")?;
                    pairs.handle_change();
                    let standing = self.standing(speaker.site());
                    // These also change with news for other sites.
                    let (revision, position) = (standing.revision, standing.position);
                    if standing != (proto::Standing { revision, position, ..last_sent.clone() }) {
                        tell(send, hub_message::Kind::Standing(standing.clone())).await;
                        last_sent = standing;
                    }
                    continue;
                }
            };
            let Some(mut message) = message else { return Ok(()) };
            if self.load.may_be_overloaded() {
                message = messages.skip_to_newest(message);
            }
            if let Some(site_message::Kind::Configuration(configuration)) = message.kind {
                self.store_configuration(speaker.certificate().clone(), configuration, session);
                continue;
            }
            if let Some(site_message::Kind::PartnerOffer(offer)) = message.kind {
                pairs.handle_offer(offer);
                continue;
            }
            if matches!(message.kind, Some(site_message::Kind::CameraList(_))) {
                tokio::time::sleep_until(next_list.into()).await;
                next_list = wire::clock::now() + CAMERA_LIST_INTERVAL;
            }
            let turned_away = self.turned_away_beside(speaker.site(), &message);
            // The takeovers of the sites for which its machine records wait for its heartbeats too.
            let is_alone =
                matches!(&message.kind, Some(site_message::Kind::Beat(beat)) if beat.colocated.is_empty());
            if let Some(number) = self.handle_message(speaker, message)? {
                let has_gateway = self.witnessed.has_gateway(speaker.site());
                let position = self.position(speaker.site()).filter(|now| told.replace(*now) != Some(*now));
                let wire::clock::TimeForSites { hub_us, doubted_us } = wire::clock::for_sites();
                let problems = self.sites.confirm_problems(speaker.site(), speaker.origin());
                let ack = proto::BeatAck {
                    number,
                    hub_us,
                    doubted_us,
                    has_gateway,
                    position,
                    problems,
                    turned_away,
                    holds_back: session && self.load.keeps_holding_back(),
                    slow_down: is_alone && self.wants_fewer_heartbeats(speaker.site()),
                    takes_compressed: !messages.has_had_compressed(),
                };
                tell(send, hub_message::Kind::BeatAck(ack)).await;
                if transport == HeartbeatTransport::Tcp && is_alone && self.has_no_time_for(speaker.site()) {
                    tokio::time::sleep(UNWATCHED_PAUSE).await;
                }
            }
        }
    }

    /// No takeover waits for an unwatched site's heartbeats, and a node that keeps being late allows for longer silences anyway.
    fn wants_fewer_heartbeats(&self, site: &SiteId) -> bool {
        self.site_authority.is_unwatched(site)
            || (self.load.keeps_being_late() && self.site_authority.standby_node(site).is_empty())
    }

    /// Whether reading this site's heartbeats delays those that a takeover may wait for.
    fn has_no_time_for(&self, site: &SiteId) -> bool {
        self.load.keeps_being_late() && self.site_authority.is_unwatched(site)
    }

    /// The cameras that turn their own recorder away, of the sites for which this machine may record.
    fn turned_away_beside(&self, machine: &SiteId, message: &proto::SiteMessage) -> Vec<String> {
        let Some(site_message::Kind::Beat(beat)) = &message.kind else { return Vec::new() };
        let is_host = |site: &SiteId| {
            let config = self.accepted.as_ref().and_then(|accepted| accepted.of(site));
            config.is_some_and(|config| config.hosts.contains(machine))
                || self.site_authority.partner_of(site).as_ref() == Some(machine)
        };
        let named =
            beat.colocated.iter().take(REPORTS_MAX).filter_map(|report| SiteId::new(&report.site).ok());
        let sites: BTreeSet<SiteId> = named.filter(is_host).collect();
        sites.iter().flat_map(|site| self.turned_away.lock().of(wire::clock::now(), site)).collect()
    }

    /// Stores a site's configuration in the background, so that the disk doesn't delay heartbeats.
    fn store_configuration(&self, shown: SiteCertificate, configuration: proto::Sealed, session: bool) {
        let Some(accepted) = self.accepted.clone() else { return };
        self.work.spawn(async move {
            let kept = match session {
                true => accepted.store_and_queue(&shown, &configuration).await,
                false => accepted.store(&shown, &configuration).await.map(drop),
            };
            if let Err(error) = kept {
                tracing::error!(site = %shown.site, %error, "can't store the site's configuration");
            }
        });
    }

    /// Handles a message. Returns the number to acknowledge.
    fn handle_message(
        &self,
        speaker: &HeartbeatDecoder,
        message: proto::SiteMessage,
    ) -> anyhow::Result<Option<u64>> {
        match message.kind {
            Some(site_message::Kind::Beat(mut beat)) => {
                beat.streams.iter_mut().for_each(|stream| stream.detail = excerpt(&stream.detail));
                let typed = speaker.heartbeat(&beat)?;
                let number = typed.number;
                let (site, path) = (speaker.site().clone(), speaker.path().clone());
                let beside = speaker.colocated_reports(&beat, wire::clock::wall());
                if !beat.drilled && !beside.is_empty() {
                    let (machine, path) = (site.clone(), path.clone());
                    self.heard.put(SiteMessage::Colocated { machine, path, reports: beside });
                }
                if !beat.drilled {
                    self.witnessed.handle_heartbeat(&site);
                }
                self.modules.iter().for_each(|modules| modules.handle_heartbeat(&site));
                let turned_away = speaker.turned_away(&beat);
                self.turned_away.lock().note(wire::clock::now(), &site, &turned_away);
                // In a drill the recorder counts as failed, here and at the standby.
                self.heard.put(match beat.drilled {
                    false => SiteMessage::Heartbeat { site, path, heartbeat: typed, turned_away },
                    true => SiteMessage::DrillHeartbeat { site, path, heartbeat: typed },
                });
                // Holds can be confirmed during a drill, too.
                if let Some(digest) = Digest::from_bytes(&beat.holds)
                    && self.site_authority.has_unconfirmed_holds(speaker.site())
                {
                    self.heard.put(SiteMessage::Holds { site: speaker.site().clone(), digest });
                }
                if let Some(clock) = &self.clock {
                    clock.note_site(speaker.certificate(), wire::UnixMicros(beat.sent_us));
                }
                self.sites.handle_heartbeat(speaker.certificate(), speaker.streams(), &beat);
                Ok(Some(number))
            }
            Some(site_message::Kind::Bye(bye)) => {
                let (site, origin) = (speaker.site().clone(), speaker.origin());
                tracing::info!(%site, reason = bye.reason().as_str_name(), "the site's recorder announced a shutdown or restart");
                self.heard.put(SiteMessage::Goodbye { site, origin, goodbye: speaker.goodbye(&bye) });
                Ok(Some(bye.number))
            }
            Some(site_message::Kind::CameraList(list)) => {
                // Ending the connection would make the recorder look dead.
                if let Err(error) =
                    self.camera_lists.accept(speaker.site(), speaker.certificate().issued, list)
                {
                    tracing::debug!(site = %speaker.site(), %error, "ignored the site's camera list");
                }
                Ok(None)
            }
            Some(site_message::Kind::Problems(list)) => {
                self.sites.handle_problems(speaker.site(), speaker.origin(), &list);
                Ok(None)
            }
            Some(_) => bail!("unexpected message on the heartbeat stream"),
            None => Ok(None), // of a later version
        }
    }
}

/// A silent connection for heartbeats only is closed after this time. Sites send something every 4 s.
const IDLE_MAX: Duration = Duration::from_secs(12);
/// A node that keeps being late lets an unwatched site's heartbeats wait this long, and then answers only the newest. They come over
/// TLS by then. After 4 s without an answer, a site would try another of its lines.
const UNWATCHED_PAUSE: Duration = Duration::from_millis(2_500);
/// Verifying a camera list is costly, so a connection's lists are read no faster. An agent sends at most two a second.
const CAMERA_LIST_INTERVAL: Duration = Duration::from_millis(250);
/// The longest message: a heartbeat with 4,096 streams, or a configuration.
const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// Number of items in a hello or a heartbeat: streams, policies, colocated hosts.
pub const ITEMS_MAX: usize = 16 << 10;

/// A reader of a stream of heartbeats.
pub fn heartbeat_reader<R: AsyncRead + Unpin>(stream: R) -> frame::Reader<R> {
    frame::Reader::new(stream, MESSAGE_BYTES_MAX).with_items_max(ITEMS_MAX)
}

/// Writes to a site that may be gone. Its stream must be read to the end all the same: only that shows whether its process has
/// died, and its goodbye may still wait there.
async fn tell(send: &mut (impl AsyncWrite + Unpin), kind: hub_message::Kind) {
    let _ = write_message(send, kind).await;
}

pub async fn write_message(
    send: &mut (impl AsyncWrite + Unpin),
    kind: hub_message::Kind,
) -> anyhow::Result<()> {
    let message = proto::HubMessage { kind: Some(kind) };
    frame::write(send, &message).await.context("write to the site")
}
