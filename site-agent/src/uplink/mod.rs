//! Keeps the site connected to the hub and replicates its archive.
//!
//! Never delays recording: it follows the archive's events and live parts, and what it misses is sent later.

mod connection;
mod drill;
mod forward;
mod lines;
mod renewal;
mod revision;
mod session_owner;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use archive::Archive;
use archive::TombstoneDestination;
use archive::live::LiveSegments;
use futures::future::OptionFuture;
use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use recorder::settings::CameraMemory;
use recorder::settings::defaults::HOSTS_MAX;
use sender::replication::ReplicationRulesWatch;
use sender::{RecorderKind, ReplicationSource, RestoreSettings, UplinkStatus};
use service::workers::Worker;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use wire::dial::PathIndex;
use wire::dial::{self, AddressBook, DialFailure, DialIdentity, DialledConnection, ReconnectBackoff};
use wire::proto;
use wire::transport::{Destination, Identity, QuicHandle, TcpDialer, TransportSettings};

use crate::address_cache::cached_discovery;
use crate::cameras::CameraService;
use crate::colocated::HostedSites;
use crate::config::{RunningConfig, SiteConfig};
use crate::heartbeats::{DialContext, HeartbeatSender};
use crate::updates::Updates;

use connection::SessionEnd;
use lines::LineWatch;

pub use revision::assign_config_revision;

/// A connection that lasted this long was healthy, so retry delays start again from the shortest.
const HEALTHY_AFTER: Duration = Duration::from_secs(10);
/// Nothing is recorded while the agent stops, and on a full line its goodbye can wait for half a minute.
const GOODBYE_MAX: Duration = Duration::from_secs(3);
/// Without a pause, a quick series of changes would leave no time for heartbeats, and the hub would take over.
const RECONNECT_INTERVAL_MIN: Duration = Duration::from_secs(2);
/// How long heartbeats wait for the disk to number a new configuration. After that, standbys get it later.
const REVISION_PATIENCE: Duration = Duration::from_secs(5);

/// Keeps the connection to the hub.
#[derive(Clone)]
pub struct Uplink {
    pub config: RunningConfig,
    /// Shows whether there is a connection.
    pub worker: Worker,
    /// The rules for what is sent, when and how fast.
    pub replication: Arc<ReplicationRulesWatch>,
    /// The site's certificate and key.
    pub identity: Identity,
    /// The runtime for QUIC.
    pub quic: QuicHandle,
    pub archive: Archive,
    pub live: Arc<LiveSegments>,
    pub heartbeats: Arc<HeartbeatSender>,
    /// Writes entries for footage that is lost permanently.
    pub writer: TombstoneDestination,
    /// Status and control of the archive's verification.
    pub scrub: Arc<scrub::ScrubStatus>,
    /// Updated with the state of the connection.
    pub status: Arc<UplinkStatus>,
    /// Footage recorded for other sites.
    pub hosted: HostedSites,
    /// Answers the hub's requests about cameras.
    pub cameras: Option<CameraService>,
    /// Standbys are told what changes in it.
    pub memory: CameraMemory,
    /// Takes the packages that the hub offers.
    pub updates: Option<Updates>,
}

impl Uplink {
    /// Keeps a connection to the hub until `cancel`, then says goodbye.
    pub async fn run(self, cancel: CancellationToken) {
        self.worker.set_waiting("a connection to the hub");
        let config = self.config.now();
        let Some(hub) = config.hub.clone() else { return };
        let cache = self.archive.dir().join("hub-addresses");
        let discovery = cached_discovery(&hub.address, cache);
        let book = Arc::<AddressBook>::default();
        let settings =
            TransportSettings { congestion: config.uplink.congestion, ..TransportSettings::default() };
        let tcp = match TcpDialer::new(&self.identity) {
            Ok(tcp) => tcp,
            Err(error) => return self.worker.fail(error),
        };
        let dialling = DialContext {
            site: config.site.id.clone(),
            identity: self.identity.clone(),
            tcp,
            quic: self.quic.clone(),
            settings: settings.clone(),
            book: book.clone(),
            proxy: config.proxy.clone(),
            cameras: self.cameras.clone(),
        };
        let mut lines = LineWatch::open(&self).await;
        let goodbye_overdue = async {
            cancel.cancelled().await;
            tokio::time::sleep(GOODBYE_MAX).await;
        };
        tokio::select! {
            () = self.follow_configuration(dialling, &cancel) => {}
            () = goodbye_overdue => tracing::info!("the line is too full to say goodbye to the hub"),
            never = lines.run() => match never {},
            never = book.resolve_on_request(discovery, config.proxy.clone()) => match never {},
            never = self.renew_certificates(&book) => match never {},
            never = self.give_way_in_drills() => match never {},
            never = self.forward(&book, &settings) => match never {},
        }
        lines.close().await;
    }

    /// Keeps all connections to the hub. Reconnects when the configuration is reloaded, since the hub learns which cameras there are only
    /// at the beginning of a connection.
    async fn follow_configuration(&self, mut dialling: DialContext, cancel: &CancellationToken) {
        let mut changes = self.config.changes();
        loop {
            let config = changes.borrow_and_update().clone();
            dialling.settings.congestion = config.uplink.congestion;
            dialling.settings.carrier = config.uplink.transport;
            let mut learnt = self.memory.changes();
            let mut partner = self.heartbeats.parts.pairs.as_ref().map(|pairs| pairs.partner());
            let for_standbys =
                tokio::time::timeout(REVISION_PATIENCE, self.standby_configuration(&config)).await;
            let is_late = for_standbys.is_err();
            self.heartbeats.configure(&config, for_standbys.ok().flatten());
            let reloaded = async {
                tokio::time::sleep(RECONNECT_INTERVAL_MIN).await;
                changes.wait_for(|now| needs_new_connections(&config, now)).await.map(drop)
            };
            let tell_standbys = async {
                if is_late {
                    // Once the disk answers, the connections begin anew with the configuration.
                    self.standby_configuration(&config).await;
                    return;
                }
                loop {
                    tokio::select! {
                        _ = learnt.next() => {}
                        Some(Ok(())) = OptionFuture::from(partner.as_mut().map(watch::Receiver::changed)) => {}
                    }
                    self.heartbeats.update_configuration(self.standby_configuration(&config).await);
                    tokio::time::sleep(RECONNECT_INTERVAL_MIN).await;
                }
            };
            tokio::select! {
                () = tell_standbys => {}
                () = self.keep_linked(dialling.clone(), cancel) => return,
                _ = reloaded => {} // never fails: the sender exists
                () = self.identity.replaced() => {}
            }
            self.set_reconnecting("the configuration was reloaded; reconnecting");
        }
    }

    /// The part of the configuration that standbys need. `None` if its revision can't be saved.
    async fn standby_configuration(&self, config: &Arc<SiteConfig>) -> Option<proto::Configuration> {
        let (mut config, dir) = (SiteConfig::clone(config), self.archive.dir().to_owned());
        let partner = self.heartbeats.parts.pairs.as_ref().and_then(|pairs| pairs.partner().borrow().clone());
        let hosts = &mut config.standby.hosts;
        // A longer list would make the whole configuration invalid.
        let partner = partner.filter(|partner| !hosts.contains(partner) && hosts.len() < HOSTS_MAX);
        hosts.extend(partner);
        let numbered = move || assign_config_revision(&config, &dir, wire::clock::wall());
        let message = tokio::task::spawn_blocking(numbered).await.map_err(io::Error::other).flatten();
        message
            .inspect_err(|error| {
                tracing::error!(
                    %error,
                    "can't save the configuration's revision number, so standbys won't receive configuration \
                     changes"
                );
            })
            .ok()
    }

    /// Keeps all connections to the hub, except while a drill simulates their loss.
    async fn keep_linked(&self, dialling: DialContext, cancel: &CancellationToken) {
        let (book, settings) = (dialling.book.clone(), dialling.settings.clone());
        loop {
            tokio::select! {
                () = self.keep_connected(&book, &settings, cancel) => return,
                never = self.heartbeats.maintain_connections(dialling.clone(), &self.worker) => match never {},
                () = self.heartbeats.until_link(false) => self.set_down("a drill simulates a lost connection"),
            }
            tokio::select! {
                () = self.heartbeats.until_link(true) => {}
                () = cancel.cancelled() => return,
            }
        }
    }

    /// The session prefers the path with the lowest: the first that has some budget left.
    fn rank(&self, path: PathIndex) -> (bool, PathIndex) {
        (self.replication.is_used_up(path), path)
    }

    fn source(&self) -> ReplicationSource {
        ReplicationSource {
            site: self.config.now().site.id.clone(),
            recorder: RecorderKind::Own,
            archive: self.archive.clone(),
            live: self.live.clone(),
            replication: self.replication.clone(),
            status: self.status.clone(),
        }
    }

    fn restoring(&self) -> RestoreSettings {
        let config = self.config.now();
        let kept = &config.archive;
        RestoreSettings {
            restore: kept.restore,
            rate_max: kept.restore_rate_max,
            rules: config.retention(),
            segment: kept.segment,
            writer: self.writer,
        }
    }

    async fn keep_connected(
        &self,
        book: &AddressBook,
        settings: &TransportSettings,
        cancel: &CancellationToken,
    ) {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(wire::clock::seed());
        let mut backoff = ReconnectBackoff::new(wire::clock::now());
        let dialler = Dialler { uplink: self, book, settings };
        let mut better = None;
        loop {
            let dialled = match better.take() {
                Some(dialled) => dialled,
                None => tokio::select! {
                    answered = dialler.connect_with_backoff(&mut backoff, &mut random) => answered,
                    () = cancel.cancelled() => return,
                },
            };
            let began = wire::clock::now();
            let lost = match connection::serve(self, &dialled, &dialler, cancel).await {
                Ok(SessionEnd::Goodbye) => {
                    // Wait until the goodbye is sent.
                    dialled.endpoint.wait_idle().await;
                    return;
                }
                Ok(SessionEnd::BetterPath(dialled)) => {
                    self.set_reconnecting(&format!(
                        "switching to path {}",
                        self.heartbeats.path(dialled.path).name
                    ));
                    better = Some(dialled);
                    continue;
                }
                Ok(SessionEnd::RulesChanged) => {
                    self.set_reconnecting("the replication rules have changed; reconnecting");
                    continue;
                }
                Err(lost) => lost,
            };
            self.worker.record_error(&lost.why);
            self.set_down(&lost.why);
            if began.elapsed() >= HEALTHY_AFTER && !lost.refused {
                backoff = ReconnectBackoff::new(wire::clock::now());
            } else if lost.refused {
                backoff.refused();
            }
        }
    }

    /// Updates the status, and logs the reason if it is new.
    fn set_down(&self, why: &str) {
        self.note_down(why, self.status.set_down(why));
    }

    /// Likewise, if the hub was fine. A shutdown then waits for the new connection.
    fn set_reconnecting(&self, why: &str) {
        self.note_down(why, self.status.set_reconnecting(why));
    }

    fn note_down(&self, why: &str, is_new: bool) {
        self.worker.set_waiting("a connection to the hub");
        if is_new {
            tracing::warn!(why, "disconnected from the hub");
        }
    }
}

/// Whether the hub must know about the change, or it affects how connections are used.
fn needs_new_connections(before: &SiteConfig, now: &SiteConfig) -> bool {
    let used = |config: &SiteConfig| {
        (
            config.uplink.congestion,
            config.uplink.transport,
            config.archive.restore,
            config.archive.restore_rate_max,
        )
    };
    before.cameras != now.cameras || before.standby != now.standby || used(before) != used(now)
}

/// Connects to the hub node for the session.
struct Dialler<'a> {
    uplink: &'a Uplink,
    book: &'a AddressBook,
    settings: &'a TransportSettings,
}

impl Dialler<'_> {
    /// Tries all network paths until one works.
    async fn connect_with_backoff(
        &self,
        backoff: &mut ReconnectBackoff,
        random: &mut Xoshiro256PlusPlus,
    ) -> DialledConnection {
        let heartbeats = &self.uplink.heartbeats;
        let addresses = || heartbeats.session_addresses(self.book);
        let attempt = |addresses| self.attempt(addresses, |_| true);
        let failed = |failure: DialFailure| {
            self.uplink.worker.record_error(&failure.why);
            self.uplink.set_down(&failure.why);
        };
        dial::connect_with_backoff(backoff, random, addresses, attempt, failed).await
    }

    /// Tries the given network paths once.
    async fn over(&self, paths: impl Fn(PathIndex) -> bool) -> Result<DialledConnection, DialFailure> {
        let addresses = self.uplink.heartbeats.session_addresses(self.book).await?;
        self.attempt(addresses, paths).await
    }

    async fn attempt(
        &self,
        addresses: Vec<Destination>,
        paths: impl Fn(PathIndex) -> bool,
    ) -> Result<DialledConnection, DialFailure> {
        let Uplink { identity, quic, heartbeats, .. } = self.uplink;
        let paths =
            heartbeats.paths().filter(|(place, _)| paths(*place)).map(|(place, path)| (place, &path.egress));
        let mut paths: Vec<_> = paths.collect();
        paths.sort_by_key(|(place, _)| self.uplink.rank(*place));
        dial::connect(addresses, &paths, DialIdentity { identity, settings: self.settings, quic }).await
    }
}
