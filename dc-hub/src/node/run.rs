//! Starts all parts of a hub node and stops them in order.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use archive::disk_recovery::{self, WatchedComponent};
use archive::disks::{self, ArchiveOwner};
use archive::live::LiveSegments;
use cluster::NodeContext;
use cluster::config::{HubConfig, RunningConfig};
use cluster::issuers::Issuers;
use cluster::load::NodeLoad;
use cluster::peers::HubPeers;
use cluster::positions::SitePositions;
use cluster::relay::Relay;
use cluster::sites::SiteRegistry;
use cluster::threads::{NodeThreads, run_on};
use cluster::time::NodeClock;
use control_log::ControlLog;
use custody::cases::Cases;
use custody::disks::DiskUpkeep;
use custody::index_rebuild;
use custody::keepers::Keepers;
use custody::storage::Storage;
use custody::storage::backups::Backups;
use custody::storage::key_service::KeyService;
use custody::storage::upkeep::Upkeep;
use decide::control::NodeRole;
use decide::standby::StandbyRunnerSettings;
use decide::{HostId, PathId};
use fleet::certificates::Certificates;
use fleet::encryption::{HubKeys, KeyRelease};
use fleet::fetch_requests::FetchRequests;
use fleet::policies::SitePolicies;
use fleet::session_reports;
use fleet::updates::Updates;
use futures::future::LocalBoxFuture;
use people::audit_log;
use service::signals::Signals;
use service::workers::{Workers, stop_threads};
use takeover::camera_lists::CameraLists;
use takeover::drills::{self, DrillService};
use takeover::forwarding::FootageForwarder;
use takeover::gateways::Gateways;
use takeover::heartbeats::{self, HeartbeatService, InboundMessageSender};
use takeover::quorum::{Quorum, QuorumPorts, SiteAuthorityView};
use takeover::standby::{
    self, SiteStandbySpec, StandbyConfigStore, StandbyHost, StandbyModules, StandbyReportReceivers,
};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use vault::Vault;
use wire::dial::CAMERA_PATH;
use wire::signing::Signer;
use wire::transport::Identity;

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

/// Disk space that the control log may need when it is opened.
const CONTROL_LOG_BYTES_MAX: u64 = 48 << 20;
/// Subfolder of the vault: configurations of sites, including camera passwords.
const SITE_CONFIGS_DIR: &str = "cameras";
/// Subfolder of the vault: the camera lists that recorders have signed for their gateways.
const CAMERA_LISTS_DIR: &str = "camera-lists";
/// Subfolder of the vault: replication policies of sites.
const POLICIES: &str = "replicate";
/// A node runs for this long before it restarts for a dead worker. An alert about one that dies at every start needs a minute.
const UPTIME_MIN: Duration = Duration::from_secs(120);

/// Runs a hub node until `stop`.
///
/// At each signal of `reloads`, the configuration is reloaded from the file.
/// The future is boxed here, or all of it would be compiled with `main.rs`, which changes with each commit and each page.
pub fn run<'a>(
    config: HubConfig,
    reloads: (Signals, PathBuf),
    identity: &'a Identity,
    threads: &'a NodeThreads,
    stop: CancellationToken,
) -> LocalBoxFuture<'a, anyhow::Result<()>> {
    Box::pin(run_until(config, reloads, identity, threads, stop))
}

async fn run_until(
    config: HubConfig,
    reloads: (Signals, PathBuf),
    identity: &Identity,
    threads: &NodeThreads,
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

    workers.restart_for_dead_workers(UPTIME_MIN);
    disks::stop_despite_hung_disk(node.vault.archive(), workers)?;
    let disks = disks::watch(node.vault.archive(), ArchiveOwner::Vault, workers)?;
    let (disk_upkeep, upkeep_threads) = DiskUpkeep::start(&node.config, &node.vault, workers)?;

    let (accepted, facts) = open_accepted(config, identity)?;
    let config_file = reloads.1.clone();
    node.start_reloader(reloads);
    let (site_messages, heard) = heartbeats::queue(wire::limits::WAITING_HEARTBEATS.max);
    let modules = accepted.clone().map(|accepted| node.start_modules(accepted));
    let (endpoint, mut tcp) = Downlink::bind(config, identity, threads)?;
    let load = NodeLoad::start(threads, endpoint.backlogs.clone(), workers);
    let downlink = node.downlink(site_messages, accepted.clone(), threads, load)?;
    let downlink = Downlink {
        intake: downlink.intake.with_modules(modules.clone()).with_clock(clock.clone()),
        ..downlink
    };
    let (peers, peer_messages) = HubPeers::new(config.control.node, endpoint.nodes_lane().clone(), identity)?;

    let opening = founding::open(config.control.clone(), peers.clone(), workers.clone());
    let log = run_on(&threads.control, opening).await?;
    // Before entries arrive from anywhere, also from the object store.
    node.site_authority.signer().set_revocations(log.state().revocations());
    let relay = Relay::start(&log, config.control.node, &peers, workers);
    let context = &NodeContext {
        config: node.config.clone(),
        identity: identity.clone(),
        log: log.clone(),
        relay: relay.clone(),
        vault: node.vault.clone(),
        workers: workers.clone(),
    };
    clock.start(context, config.control.members.len());
    let storage = Storage::start(context, Box::new(store::Bucket::open));
    custody::storage::clock::start(context, &storage, &clock);
    let issuers = Issuers::start(context)?;
    let store_keys = KeyService::start(context);
    disk_upkeep.retention.share(context, &storage);
    downlink.policies.share(context);
    workers.keep_running(
        "relay over TCP",
        (relay.clone(), tcp.relay_connections()),
        |(relay, incoming), _| Box::pin(relay.serve_pipes(incoming)),
    );
    node.restart_after_disk_recovery(&log);
    let founding = founding::bootstrap_if_new(&config.control, &log, &admission, workers).await?;
    node.site_authority.load(&log);
    let is_known = admission.update(&log.state())?;
    let admitting =
        (!is_known).then(|| workers.spawn_job("cluster identity check", |_| admission.follow(log.clone())));
    let positions = SitePositions::new(&log);
    workers.keep_running("positions that sites have seen", positions.clone(), |positions, _| {
        Box::pin(positions.check())
    });
    let holds = disk_upkeep.follow_log(context, positions.clone(), clock, downlink.sites.clone());
    let rebuilding = node.vault.archive().is_index_lost().then(|| {
        let (vault, sites, storage) = (node.vault.clone(), downlink.sites.clone(), storage.clone());
        workers.spawn_job("index rebuild", |worker| index_rebuild::run(vault, sites, storage, worker))
    });

    node.compress_index();
    let cases = Cases::start(context, &storage);
    let sites = downlink.sites.clone();
    let is_connected = Arc::new(move |site: &_| sites.state(site).is_some_and(|site| site.connected));
    let keepers = Keepers::start(context, &storage, &cases, is_connected);
    let updates = Updates::start(context);
    let hub_keys = HubKeys::start(context);
    let downlink = Downlink {
        intake: downlink.intake.with_positions(positions),
        keepers: Some(keepers.clone()),
        storage: Some(storage.clone()),
        updates: Some(updates.clone()),
        ..downlink
    };
    let forwarder =
        FootageForwarder::start(context, keepers.clone(), node.live.clone(), endpoint.nodes_lane().clone())?;
    if let Some(accepted) = &accepted {
        let networks = AllowedNetworks::load(node.config.clone(), log.clone(), accepted.clone()).await;
        workers.keep_running("camera networks", networks, |networks, _| Box::pin(networks.follow()));
    }
    if let Some(modules) = &modules {
        modules.share_with_nodes(context);
    }
    let standby = accepted.clone().zip(modules);
    let head_starts = standby::HeadStarts::open(&config.vault.dir);
    let standby = standby
        .map(|(accepted, modules)| {
            let _within = threads.watch.enter();
            node.start_standbys(accepted, modules, head_starts.clone(), &downlink.load)
        })
        .transpose()?;
    let (marks, marked) = mpsc::channel(drills::DRILL_UPDATES_MAX);
    let drills = DrillService::start(context, marked);
    let ports = QuorumPorts {
        load: downlink.load.clone(),
        control: threads.control.clone(),
        peers: peers.clone(),
        peer_messages,
        heard,
        standby,
        facts,
        site_authority: node.site_authority.clone(),
        marks,
    };
    let parts = (context.clone(), keepers.clone(), downlink.sites.clone(), node.gateways.clone());
    let starting = async move {
        let (context, keepers, sites, gateways) = parts;
        Quorum::start(&context, ports, keepers, sites, gateways)
    };
    let (quorum, mut quorum_ended) = run_on(&threads.watch, starting).await?;
    let standbys = quorum.clone();
    drills.set_module_protection(Box::new(move |site| standbys.module_protection(site)));
    let watcher = quorum.clone();
    drills.set_camera_states(Box::new(move || watcher.cameras().latest()));

    let certificates = Certificates::new(identity, &downlink.sites, &log, config.control.node);
    certificates.clone().watch(workers);
    let hub = HubView::new(&downlink, &quorum, &peers, &relay);
    let surveyed = hub.clone();
    let registrar = JoinService::new(
        node.config.clone(),
        quorum.clone(),
        issuers.clone(),
        node.site_authority.clone(),
        accepted,
        node.gateways.clone(),
        node.camera_lists.clone(),
    );
    let registrar = Arc::new(
        registrar.knowing_footage(Box::new(move |site| surveyed.sites().with_footage.contains(site))),
    );
    joining::start(context, &registrar, &threads.quic);
    workers.keep_running(
        "sessions at other nodes",
        (peers.clone(), downlink.sites.clone()),
        |(peers, sites), _| Box::pin(session_reports::exchange(peers.clone(), sites.clone())),
    );
    let viewed = hub.clone();
    let downlink = Downlink {
        key_release: Some(KeyRelease::start(hub_keys.clone(), Box::new(move || viewed.links()))),
        ..downlink
    };
    let retention = disk_upkeep.retention.clone();
    let services = routes::Services {
        cases: cases.clone(),
        keepers,
        disks: disk_upkeep,
        storage: storage.clone(),
        hub_keys,
        store_keys,
        upkeep: Upkeep::start(context, storage.clone(), Box::new(move |state| retention.is_told(state))),
        quorum,
        drills,
        forwarder: forwarder.status(),
        head_starts,
        certificates,
        updates,
        audit: audit_log::start(config, &peers, workers)?,
    };
    Backups::start(context, storage, issuers, config_file, config.vault.dir.join(audit_log::DIR));
    let copying = (config.control.role == NodeRole::Full).then(|| {
        let state = (log.clone(), config.control.node, config.vault.dir.clone());
        workers.keep_running_graceful("copy for a restore", state, |(log, me, vault), worker| {
            Box::pin(restore::copy::keep(log.clone(), *me, vault.clone(), worker.clone()))
        })
    });
    let mut http = routes::start(context, &downlink, registrar.clone(), hub, services).await?;
    tracing::info!(hub = config.hub.name, sites = %config.hub.listen, "listening for sites");
    service::systemd::notify_ready();

    let handlers = ProtocolHandlers { peers: peers.clone(), relay: relay.clone(), registrar };
    downlink.run(endpoint, tcp, Some(handlers), stop).await;
    cases.tell_last_uses().await;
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
    stop_threads(disks.into_iter().chain(upkeep_threads)).await;
    workers.outcome()
}

/// What a node opens before its control log.
struct Node {
    config: RunningConfig,
    workers: Workers,
    identity: Identity,
    site_authority: Arc<SiteAuthorityView>,
    gateways: Arc<Gateways>,
    camera_lists: Arc<CameraLists>,
    vault: Vault,
    live: Arc<LiveSegments>,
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
            cluster::config::defaults::JOURNAL_FILE_BYTES,
            signer,
        )?;
        vault.set_site_quota(config.limits.vault_bytes_per_site_max);
        let (gateways, lists_dir) = (Arc::<Gateways>::default(), config.vault.dir.join(CAMERA_LISTS_DIR));
        let camera_lists = Arc::new(CameraLists::load(&lists_dir, gateways.clone()));
        workers.keep_running("camera lists", (camera_lists.clone(), lists_dir), |(lists, dir), worker| {
            Box::pin(lists.clone().run_save_loop(dir.clone(), worker))
        });
        let live = Arc::new(LiveSegments::bounded(config.limits.memory_bytes / 4));
        let config = RunningConfig::new(config);
        Ok(Self {
            live,
            config,
            workers,
            identity: identity.clone(),
            site_authority,
            gateways,
            camera_lists,
            vault,
        })
    }

    fn compress_index(&self) {
        let archive = self.vault.archive().clone();
        self.workers.spawn_until_shutdown("compression of the index", |worker| async move {
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || archive.compress_index()).await {
                tracing::warn!(%error, "the index stays uncompressed until the next start");
                worker.record_error(error);
            }
            std::future::pending::<()>().await;
        });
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
        threads: &NodeThreads,
        load: NodeLoad,
    ) -> anyhow::Result<Downlink> {
        let (config, archive) = (self.config.now(), self.vault.archive());
        let policies = SitePolicies::open(archive.clone(), config.vault.dir.join(POLICIES));
        let policies = Arc::new(policies.context("read replication policies")?);
        let tails = Arc::new(HubTails::new(self.vault.clone(), self.live.clone()));
        let fetch_requests =
            FetchRequests::open(archive.read_only(), tails, policies.clone(), config.vault.dir.clone());
        let sites = Arc::<SiteRegistry>::default();
        Ok(Downlink {
            vault: self.vault.clone(),
            live: self.live.clone(),
            sites: sites.clone(),
            gateways: self.gateways.clone(),
            intake: HeartbeatService::new(site_messages, self.site_authority.clone(), sites, accepted)
                .with_camera_lists(self.camera_lists.clone())
                .with_load(load.clone()),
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
            key_release: None,
            storage: None,
            updates: None,
            threads: threads.clone(),
            load,
            workers: self.workers.clone(),
        })
    }

    fn restart_after_disk_recovery(&self, log: &ControlLog) {
        let (vault, log_stopped) = (self.vault.clone(), log.stopped());
        let control_dir = &self.config.now().control.dir;
        let parts = vec![
            WatchedComponent::archive(vault.archive().for_recorder(), move || vault.poisoned().is_some()),
            WatchedComponent::folder(control_dir, CONTROL_LOG_BYTES_MAX, move || {
                log_stopped.borrow().is_some()
            }),
        ];
        disk_recovery::watch(parts, &self.workers);
    }

    /// They follow the configuration from now on.
    fn start_modules(&self, accepted: Arc<StandbyConfigStore>) -> Arc<StandbyModules> {
        let host = modules::ModuleHost::start(&self.config.now().vault.dir, &self.workers);
        let (modules, mut changes) = (StandbyModules::new(host, accepted), self.config.changes());
        fn configure(modules: &StandbyModules, config: &HubConfig) {
            modules.configure(config.modules.clone(), config.modules_max);
        }
        configure(&modules, &changes.borrow_and_update());
        self.workers.keep_running("module settings", (modules.clone(), changes), |(modules, changes), _| {
            Box::pin(async move {
                while changes.changed().await.is_ok() {
                    configure(modules, &changes.borrow_and_update());
                }
            })
        });
        modules
    }

    fn start_standbys(
        &self,
        accepted: Arc<StandbyConfigStore>,
        modules: Arc<StandbyModules>,
        head_starts: Arc<standby::HeadStarts>,
        load: &NodeLoad,
    ) -> anyhow::Result<(StandbyHost, StandbyReportReceivers)> {
        let config = self.config.clone();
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
            load: load.clone(),
            configured_uplink: Arc::new(move || {
                decide::control::BitsPerSecond(config.now().policy.uplink_bps)
            }),
        };
        Ok(StandbyHost::start(options, &self.workers))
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
