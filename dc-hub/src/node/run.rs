//! Starts all parts of a hub node and stops them in order.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use archive::disk_recovery::{RestartAfterDiskRecovery, WatchedComponent};
use archive::disks::{self, ArchiveOwner};
use archive::live::LiveSegments;
use archive::retention::plan::{DeletionRules, UnackedPolicy, Watermarks};
use archive::retention::{self, TombstoneDestination};
use archive::scrub::{self, RepairSource};
use archive::settings::defaults::FREE_LOW_MB;
use cluster::config::{HubConfig, RunningConfig};
use cluster::issuers::Issuers;
use cluster::peers::HubPeers;
use cluster::positions::SitePositions;
use cluster::relay::Relay;
use cluster::sites::SiteRegistry;
use cluster::time::NodeClock;
use control_log::ControlLog;
use custody::cases::Cases;
use custody::erasure::Erasure;
use custody::keepers::Keepers;
use custody::retention::HubRetention;
use custody::storage::backups::Backups;
use custody::storage::key_service::KeyService;
use custody::storage::upkeep::{Upkeep, UpkeepParts};
use custody::storage::{Storage, StorageParts};
use custody::{holds, index_rebuild};
use decide::control::{LogFormat, NodeRole};
use decide::quorum::QuorumSettings;
use decide::standby::StandbyRunnerSettings;
use decide::{HostId, PathId};
use fleet::certificates::Certificates;
use fleet::fetch_requests::FetchRequests;
use fleet::policies::SitePolicies;
use fleet::session_reports;
use fleet::updates::Updates;
use people::alerts::Alerts;
use people::audit_log;
use service::signals::Signals;
use service::workers::{Thread, Workers, stop_threads};
use takeover::camera_lists::CameraLists;
use takeover::drills::{self, DrillService, DrillUpdate};
use takeover::forwarding::{self, FootageForwarder};
use takeover::gateways::Gateways;
use takeover::heartbeats::{self, HeartbeatService, InboundMessageSender};
use takeover::quorum::{self, Quorum, SiteAuthorityView};
use takeover::standby::{
    self, SiteStandbySpec, StandbyConfigStore, StandbyHost, StandbyModules, StandbyReportReceivers,
};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use vault::Vault;
use wire::dial::CAMERA_PATH;
use wire::signing::Signer;
use wire::transport::{Identity, QuicHandle, TransportSettings};

use crate::api::node_status::RetentionRules;
use crate::api::routes::{self, HubTails};
use crate::ingest::downlink::{
    ConnectionLimits, Downlink, FetchLimiter, MemoryPools, ProtocolHandlers, SessionLocks, SiteEvents,
};
use crate::ingest::joining::networks::AllowedNetworks;
use crate::ingest::joining::{self, JoinService};
use crate::node::control_log_marker::VaultLogBinding;
use crate::node::reload::Reloader;
use crate::node::{founding, restore};
use crate::overview::HubView;

const MB: u64 = 1_000_000;
/// Disk space that the control log may need when it is opened.
const CONTROL_LOG_BYTES_MAX: u64 = 48 << 20;
/// Subfolder of the vault: configurations of sites, including camera passwords.
const SITE_CONFIGS_DIR: &str = "cameras";
/// Subfolder of the vault: the camera lists that recorders have signed for their gateways.
const CAMERA_LISTS_DIR: &str = "camera-lists";
/// Subfolder of the vault: replication policies of sites.
const POLICIES: &str = "replicate";
/// Subfolder of the vault: reports of drills.
const DRILLS: &str = "drills";

/// Runs a hub node until `stop`.
///
/// At each signal of `reloads`, the configuration is reloaded from the file.
pub async fn run(
    config: HubConfig,
    reloads: (Signals, PathBuf),
    identity: &Identity,
    quic: &QuicHandle,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    crate::node::startup::check_node_identity(&config, identity).map_err(anyhow::Error::msg)?;
    let site_authority =
        Arc::new(SiteAuthorityView::new(&config.hub.name).with_signer(Signer::new(identity)));
    // Before anything is created in `control.dir`.
    let mut admission = VaultLogBinding::new(&config.vault.dir, &config.control, site_authority.clone())?;
    let clock = NodeClock::load(&config.vault.dir);
    let node = Node::open(config, identity, site_authority, Workers::new(stop.clone()))?;
    let (config, workers) = (&*node.config.now(), &node.workers);

    disks::stop_despite_hung_disk(node.vault.archive(), workers)?;
    let disks = disks::watch(node.vault.archive(), ArchiveOwner::Vault, workers)?;
    let retention = node.start_retention()?;
    let scrub = node.start_scrub()?;

    let (accepted, facts) = open_accepted(config, identity)?;
    let config_file = reloads.1.clone();
    node.start_reloader(reloads);
    let (site_messages, heard) = heartbeats::queue(wire::limits::WAITING_HEARTBEATS.max);
    let modules = accepted.clone().map(|accepted| node.start_modules(accepted));
    let downlink = node.downlink(site_messages, accepted.clone(), quic)?;
    let downlink = Downlink {
        intake: downlink.intake.with_modules(modules.clone()).with_clock(clock.clone()),
        ..downlink
    };
    let (endpoint, mut tcp) = Downlink::bind(config, identity, quic)?;
    let (peers, peer_messages) = HubPeers::new(config.control.node, endpoint.first().clone(), identity)?;

    let log = founding::open(&config.control, &peers, workers).await?;
    // Before entries arrive from anywhere, also from the object store.
    node.site_authority.signer().set_revocations(log.state().revocations());
    let relay = Relay::start(&log, config.control.node, &peers, workers);
    clock.start(&log, &relay, config.control.members.len(), workers);
    let storage = node.start_storage(&log, &relay);
    workers.spawn_until_shutdown("clock of the object store", |_| {
        custody::storage::clock::compare(storage.clone(), clock.clone())
    });
    let issuers = Issuers::start(node.config.clone(), identity, &log, &relay, workers)?;
    let store_keys = KeyService::start(node.config.clone(), identity, &log, &relay, workers);
    node.hub_retention.share(&log, &storage, workers);
    downlink.policies.share(&log, config.control.node, workers);
    workers.spawn_until_shutdown("relay over TCP", |_| relay.clone().serve_pipes(tcp.relay_connections()));
    let restart = node.restart_after_disk_recovery(&log);
    let founding = founding::bootstrap_if_new(&config.control, &log, &admission, workers).await?;
    node.site_authority.load(&log);
    let is_known = admission.update(&log.state())?;
    let admitting =
        (!is_known).then(|| workers.spawn_job("cluster identity check", |_| admission.follow(log.clone())));
    let (enforcing, enforced) = tokio::sync::watch::channel(None);
    let positions = SitePositions::new(&log);
    workers.spawn_until_shutdown("positions that sites have seen", |_| positions.clone().check());
    let holds = workers.spawn("holds", |worker| {
        let (positions, log, obeyed) = (positions.clone(), log.clone(), node.holds.clone());
        async move {
            positions.await_sites().await;
            holds::enforce(log, obeyed, enforcing, worker).await;
        }
    });
    workers.spawn_until_shutdown("freshness of the holds", |_| {
        node.freshness.clone().track(log.clone(), clock, enforced)
    });
    let rebuilding = node.vault.archive().is_index_lost().then(|| {
        let (vault, sites, storage) = (node.vault.clone(), downlink.sites.clone(), storage.clone());
        workers.spawn_job("index rebuild", |worker| index_rebuild::run(vault, sites, storage, worker))
    });

    node.compress_index(&log);
    let (vault, sites) = (node.vault.clone(), downlink.sites.clone());
    Erasure { vault, log: log.clone(), sites, rules: node.deletion_rules() }.start(workers);
    let cases = Cases::start(&log, &relay, &storage, node.vault.archive(), workers);
    let sites = downlink.sites.clone();
    let is_connected = Arc::new(move |site: &_| sites.state(site).is_some_and(|site| site.connected));
    let keepers = Keepers::start(&log, &relay, &node.vault, &storage, &cases, is_connected, workers);
    let updates = Updates::start(&log, &relay, node.vault.archive(), workers);
    let downlink = Downlink {
        intake: downlink.intake.with_positions(positions),
        keepers: Some(keepers.clone()),
        storage: Some(storage.clone()),
        updates: Some(updates.clone()),
        ..downlink
    };
    let forwarder = node.start_forwarder(&log, &keepers, endpoint.first())?;
    if let Some(accepted) = &accepted {
        let networks = AllowedNetworks::load(node.config.clone(), log.clone(), accepted.clone()).await;
        workers.spawn_until_shutdown("camera networks", |_| networks.follow());
    }
    if let Some(sharing) = modules.clone().map(|modules| modules.share_with_nodes(relay.clone())) {
        workers.spawn_until_shutdown("module states at other nodes", |_| async { match sharing.await {} });
    }
    let standby = accepted.clone().zip(modules);
    let head_starts = standby::HeadStarts::open(&config.vault.dir);
    let standby = standby
        .map(|(accepted, modules)| node.start_standbys(accepted, modules, head_starts.clone()))
        .transpose()?;
    let (marks, marked) = mpsc::channel(drills::DRILL_UPDATES_MAX);
    let drills = node.start_drills(&log, &relay, marked);
    let parts = quorum::QuorumDependencies {
        me: config.control.node,
        host: HostId::new(&config.hub.name).context("hub.name")?,
        log: log.clone(),
        peers: peers.clone(),
        keepers,
        peer_messages,
        heard,
        standby,
        facts,
        policy: config.policy.clone(),
        site_authority: node.site_authority.clone(),
        marks,
        settings: QuorumSettings { active_min: config.failback_active_min, ..QuorumSettings::default() },
    };
    let (quorum, mut quorum_ended) =
        Quorum::start(parts, downlink.sites.clone(), node.gateways.clone(), workers)?;
    let standbys = quorum.clone();
    drills.set_module_protection(Box::new(move |site| standbys.module_protection(site)));

    let certificates = Certificates::new(identity, &downlink.sites, &log, config.control.node);
    certificates.clone().watch(workers);
    let backups = Backups {
        storage: storage.clone(),
        log: log.clone(),
        issuers: issuers.clone(),
        config: node.config.clone(),
        config_file,
        audit_dir: config.vault.dir.join(audit_log::DIR),
    };
    let registrar = Arc::new(JoinService::new(
        node.config.clone(),
        quorum.clone(),
        issuers,
        node.site_authority.clone(),
        accepted,
        node.gateways.clone(),
        node.camera_lists.clone(),
    ));
    joining::start(&registrar, identity, quic, workers);
    let hub = HubView::new(&downlink, &quorum, &peers, &relay);
    workers.spawn_until_shutdown("sessions at other nodes", |_| {
        session_reports::exchange(peers.clone(), downlink.sites.clone())
    });
    let alerts = Alerts::new(node.config.clone(), &log, Arc::new(hub.clone()));
    let parts = routes::ApiParts {
        alerts,
        cases,
        relay: relay.clone(),
        running_config: node.config.clone(),
        quorum,
        drills,
        forwarder: forwarder.status(),
        registrar: registrar.clone(),
        retention: node.retention.clone(),
        rules: node.retention_rules(),
        hub_retention: node.hub_retention.clone(),
        upkeep: node.start_upkeep(&storage),
        storage,
        scrub: node.scrub.clone(),
        hub,
        certificates,
        audit: audit_log::start(config, &peers, workers)?,
        store_keys,
        head_starts,
        updates,
    };
    backups.start(workers);
    let copying = (config.control.role == NodeRole::Full).then(|| {
        let (log, me, vault) = (log.clone(), config.control.node, config.vault.dir.clone());
        workers.spawn_graceful("copy for a restore", |worker| {
            restore::copy::keep(log, me, vault, worker.stop_token())
        })
    });
    let mut http = routes::start(config, &downlink, parts, workers).await?;
    tracing::info!(hub = config.hub.name, sites = %config.hub.listen, "listening for sites");
    service::systemd::notify_ready();

    let handlers = ProtocolHandlers { peers: peers.clone(), relay: relay.clone(), registrar };
    downlink.run(endpoint, tcp, Some(handlers), stop).await;
    relay.stop();

    log.hand_over().await;
    let _ = quorum_ended.wait_for(|ended| *ended).await; // an error means that it has ended
    // Anything unfinished is completed at the next start.
    forwarder.stop().await;
    peers.stop();
    drop((holds, founding, admitting, rebuilding));
    if let Some(copying) = copying {
        copying.stop().await;
    }
    log.stop().await;
    http.ended().await;
    stop_threads(disks.into_iter().chain([scrub, retention])).await;
    restart.end()
}

/// State shared by the parts of a hub node.
struct Node {
    config: RunningConfig,
    workers: Workers,
    identity: Identity,
    site_authority: Arc<SiteAuthorityView>,
    gateways: Arc<Gateways>,
    camera_lists: Arc<CameraLists>,
    vault: Vault,
    live: Arc<LiveSegments>,
    holds: Arc<retention::Holds>,
    freshness: holds::Freshness,
    retention: Arc<retention::RetentionStatus>,
    hub_retention: HubRetention,
    scrub: Arc<scrub::ScrubStatus>,
}

impl Node {
    fn open(
        config: HubConfig,
        identity: &Identity,
        site_authority: Arc<SiteAuthorityView>,
        workers: Workers,
    ) -> anyhow::Result<Self> {
        let signer = site_authority.signer().clone();
        let vault = Vault::open_signed(
            &config.vault.dir,
            &config.vault.disks,
            config.vault.journal_file_bytes,
            signer,
        )?;
        config.release.remember(&config.vault.dir);
        vault.set_site_quota(config.limits.vault_bytes_per_site_max);
        let (gateways, lists_dir) = (Arc::<Gateways>::default(), config.vault.dir.join(CAMERA_LISTS_DIR));
        let camera_lists = Arc::new(CameraLists::load(&lists_dir, gateways.clone()));
        workers.spawn_until_shutdown("camera lists", |worker| {
            camera_lists.clone().run_save_loop(lists_dir, worker)
        });
        // Holds are in the control log, so it has to be read before anything is deleted.
        let unknown = "the holds are unknown until the control log has been read";
        let live = Arc::new(LiveSegments::bounded(config.limits.memory_bytes / 4));
        let config = RunningConfig::new(config);
        Ok(Self {
            live,
            hub_retention: HubRetention::new(config.clone()),
            config,
            workers,
            identity: identity.clone(),
            site_authority,
            gateways,
            camera_lists,
            vault,
            holds: Arc::new(retention::Holds::unknown(unknown)),
            freshness: holds::Freshness::default(),
            retention: Arc::default(),
            scrub: Arc::default(),
        })
    }

    fn retention_rules(&self) -> RetentionRules {
        let (retention, archive) = (self.hub_retention.clone(), self.vault.archive().clone());
        Arc::new(move || retention_rules(retention.limits(&archive)))
    }

    /// The same, for whatever deletes by them.
    fn deletion_rules(&self) -> RetentionRules {
        let (rules, freshness) = (self.retention_rules(), self.freshness.clone());
        Arc::new(move || freshness.postpone(rules()))
    }

    fn start_retention(&self) -> anyhow::Result<Thread> {
        let settings = retention::RetentionSettings {
            rules: self.deletion_rules(),
            holds: self.holds.clone(),
            ballast_bytes: self.config.now().vault.ballast_bytes,
            writer: TombstoneDestination::Vault(self.vault.origin()),
        };
        retention::start_erasure(self.vault.archive(), settings.clone(), &self.workers);
        Ok(retention::start(self.vault.archive(), settings, self.retention.clone(), &self.workers)?)
    }

    /// Only once this node can't go back to an earlier release anyway.
    fn compress_index(&self, log: &ControlLog) {
        let (log, archive) = (log.clone(), self.vault.archive().clone());
        self.workers.spawn_until_shutdown("compression of the index", |_| async move {
            log.wait_for(|state| state.format() >= LogFormat::COMPRESSED_INDEX).await;
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || archive.compress_index()).await {
                tracing::warn!(%error, "the index stays uncompressed until the next start");
            }
            std::future::pending::<()>().await;
        });
    }

    fn start_scrub(&self) -> anyhow::Result<Thread> {
        let settings = scrub::ScrubSettings {
            rules: self.config.now().vault.scrub,
            repair_source: RepairSource::Site(TombstoneDestination::Vault(self.vault.origin())),
        };
        Ok(scrub::start(self.vault.archive(), settings, self.scrub.clone(), &self.workers)?)
    }

    fn start_reloader(&self, (signal, file): (Signals, PathBuf)) {
        let reloader = Reloader {
            config: self.config.clone(),
            identity: self.identity.clone(),
            vault: self.vault.clone(),
        };
        self.workers
            .spawn_until_shutdown("configuration reload", |worker| reloader.run(signal, file, worker));
    }

    fn downlink(
        &self,
        site_messages: InboundMessageSender,
        accepted: Option<Arc<StandbyConfigStore>>,
        quic: &QuicHandle,
    ) -> anyhow::Result<Downlink> {
        let (config, archive) = (self.config.now(), self.vault.archive());
        let policies = SitePolicies::open(archive.clone(), config.vault.dir.join(POLICIES));
        let policies = Arc::new(policies.context("read replication policies")?);
        let tails = Arc::new(HubTails::new(self.vault.clone(), self.live.clone()));
        let fetch_requests =
            FetchRequests::open(archive.read_only(), tails, policies.clone(), config.vault.dir.clone())
                .like(config.release);
        let sites = Arc::<SiteRegistry>::default();
        Ok(Downlink {
            vault: self.vault.clone(),
            live: self.live.clone(),
            sites: sites.clone(),
            gateways: self.gateways.clone(),
            intake: HeartbeatService::new(site_messages, self.site_authority.clone(), sites, accepted)
                .with_camera_lists(self.camera_lists.clone()),
            node: config.hub.name.clone(),
            limits: config.limits.clone(),
            connection_limits: ConnectionLimits::default(),
            memory: MemoryPools::new(config.limits.memory_bytes, config.limits.sites_max),
            session_locks: SessionLocks::default(),
            events: SiteEvents::default(),
            fetches: FetchLimiter::default(),
            hosts: Arc::default(),
            policies,
            fetch_requests: Arc::new(fetch_requests),
            provisioning: Arc::default(),
            scrubs: Arc::default(),
            keepers: None,
            storage: None,
            updates: None,
            quic: quic.clone(),
            workers: self.workers.clone(),
        })
    }

    fn restart_after_disk_recovery(&self, log: &ControlLog) -> RestartAfterDiskRecovery {
        let (vault, log_stopped) = (self.vault.clone(), log.stopped());
        let control_dir = &self.config.now().control.dir;
        let parts = vec![
            WatchedComponent::archive(vault.archive().for_recorder(), move || vault.poisoned().is_some()),
            WatchedComponent::folder(control_dir, CONTROL_LOG_BYTES_MAX, move || {
                log_stopped.borrow().is_some()
            }),
        ];
        RestartAfterDiskRecovery::watch_all(parts, &self.workers)
    }

    fn start_storage(&self, log: &ControlLog, relay: &Relay) -> Storage {
        let parts = StorageParts {
            config: self.config.clone(),
            identity: self.identity.clone(),
            log: log.clone(),
            relay: relay.clone(),
            vault: self.vault.clone(),
            open_bucket: Box::new(store::Bucket::open),
        };
        Storage::start(parts, &self.workers)
    }

    fn start_upkeep(&self, storage: &Storage) -> Arc<Upkeep> {
        let retention = self.hub_retention.clone();
        let parts = UpkeepParts {
            storage: storage.clone(),
            has_own_retention: Box::new(move |state| retention.is_told(state)),
        };
        Upkeep::start(parts, &self.workers)
    }

    fn start_forwarder(
        &self,
        log: &ControlLog,
        keepers: &Keepers,
        endpoint: &quinn::Endpoint,
    ) -> anyhow::Result<FootageForwarder> {
        let options = forwarding::ForwarderOptions {
            me: self.config.now().control.node,
            log: log.clone(),
            keepers: keepers.clone(),
            archive: self.vault.archive().for_recorder(),
            live: self.live.clone(),
            origin: self.vault.origin(),
            endpoint: endpoint.clone(),
        };
        Ok(FootageForwarder::start(options, &self.identity, &TransportSettings::default(), &self.workers)?)
    }

    /// They follow the configuration from now on.
    fn start_modules(&self, accepted: Arc<StandbyConfigStore>) -> Arc<StandbyModules> {
        let host = modules::ModuleHost::start(&self.config.now().vault.dir, &self.workers);
        let (modules, mut changes) = (StandbyModules::new(host, accepted), self.config.changes());
        let follower = modules.clone();
        let configure =
            move |config: &HubConfig| follower.configure(config.modules.clone(), config.modules_max);
        configure(&changes.borrow_and_update());
        self.workers.spawn_until_shutdown("module settings", |_| async move {
            while changes.changed().await.is_ok() {
                configure(&changes.borrow_and_update());
            }
        });
        modules
    }

    fn start_standbys(
        &self,
        accepted: Arc<StandbyConfigStore>,
        modules: Arc<StandbyModules>,
        head_starts: Arc<standby::HeadStarts>,
    ) -> anyhow::Result<(StandbyHost, StandbyReportReceivers)> {
        let options = standby::StandbyHostOptions {
            host: HostId::new(&self.config.now().hub.name).context("hub.name")?,
            path: PathId::new(CAMERA_PATH).context("invalid path id")?,
            archive: self.vault.archive().for_recorder(),
            live: self.live.clone(),
            accepted,
            gateways: self.gateways.clone(),
            runner: StandbyRunnerSettings::default(),
            modules,
            head_starts,
        };
        Ok(StandbyHost::start(options, &self.workers))
    }

    fn start_drills(
        &self,
        log: &ControlLog,
        relay: &Relay,
        updates: mpsc::Receiver<DrillUpdate>,
    ) -> DrillService {
        let config = self.config.now();
        let running = self.config.clone();
        let parts = drills::DrillDependencies {
            node: config.hub.name.clone(),
            me: config.control.node,
            log: log.clone(),
            relay: relay.clone(),
            archive: self.vault.archive().read_only(),
            dir: config.vault.dir.join(DRILLS),
            scheduled: Arc::new(move || running.now().drills.clone()),
        };
        DrillService::start(parts, updates, &self.workers)
    }
}

/// A full hub stops acknowledging. Acknowledged footage is only deleted by the hub's own retention policy. Copies of footage that
/// other nodes have acknowledged are deleted to make room.
fn retention_rules(limits: DeletionRules) -> DeletionRules {
    DeletionRules {
        marks: Some(Watermarks { low: FREE_LOW_MB * MB, high: 2 * FREE_LOW_MB * MB }),
        unacked: UnackedPolicy::Vaulted,
        ..limits
    }
}

/// Opens the stored configurations of sites, on a node that can run standbys.
fn open_accepted(
    config: &HubConfig,
    identity: &Identity,
) -> anyhow::Result<(Option<Arc<StandbyConfigStore>>, mpsc::Receiver<SiteStandbySpec>)> {
    if config.control.role == NodeRole::Witness {
        return Ok((None, mpsc::channel(1).1));
    }
    let dir = config.vault.dir.join(SITE_CONFIGS_DIR);
    let (accepted, facts) = StandbyConfigStore::open(&dir, config.standby.clone(), identity.opening_key())?;
    Ok((Some(Arc::new(accepted)), facts))
}
