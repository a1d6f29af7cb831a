//! Starts all parts of the agent and stops them in order.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use archive::TombstoneDestination;
use archive::disk_recovery::{self, WatchedComponent};
use archive::disks::{self, ArchiveOwner};
use archive::live::LiveSegments;
use archive::{Archive, ArchiveReader};
use futures::future::LocalBoxFuture;
use modules::ModuleHost;
use recorder::recording::virtual_server::{self, VirtualServer};
use retention::site_holds::SiteHolds;
use retention::{self};
use scrub::{self, RepairSource};
use sender::UplinkStatus;
use sender::event_watch::EventFootageWatch;
use sender::replication::ReplicationRulesWatch;
use service::certificates;
use service::cli::StopSignals;
use service::clock::HubClock;
use service::signals::Signals;
use service::workers::{Task, Thread, Worker, Workers, stop_threads};
use wire::OriginId;
use wire::proto::ByeReason;
use wire::transport::{Identity, QuicThreads};

use crate::access_codes::AccessCodes;
use crate::api_sources::AgentApiSources;
use crate::cameras::{self, CameraService, CameraStore};
use crate::cards::{self, CardSources};
use crate::clock_confirmation::Confirmer;
use crate::colocated::{HostedSites, Recorders};
use crate::config::{LoginHistory, RunningConfig, SiteConfig};
use crate::encryption::Encryption;
use crate::gateway::GatewayService;
use crate::heartbeats::{HeartbeatBuilder, HeartbeatSender};
use crate::hub_settings::HubSettings;
use crate::module_handover::ModuleHandover;
use crate::pairs::{PairSources, Pairs};
use crate::reload::Reloader;
use crate::support::{RestartRequested, Runs, SupportDesk};
use crate::updates::Updates;
use crate::uplink::Uplink;
use crate::{daemon, signing, startup, storage, trial};

/// There is one connection with one task, so more threads would have nothing to do.
const QUIC_THREADS: usize = 1;
/// How long the hub waits for a restarted agent. Recovery on a slow disk and reconnecting have to fit in.
const RESTART_MAX: Duration = Duration::from_secs(30);
/// The agent runs for this long before it restarts for a dead worker, since each restart costs seconds of every camera's footage.
const UPTIME_MIN: Duration = Duration::from_secs(15 * 60);
/// In the archive's folder.
const RECENT_LOG: &str = "recent.log";

/// Runs the agent until `stop`.
///
/// At each signal of `reloads`, the configuration is reloaded from the file.
/// The future is boxed here, or all of it would be compiled with `main.rs`, which changes with each commit and each page.
pub fn run(
    config: SiteConfig,
    reloads: (Signals, PathBuf),
    stop: StopSignals,
) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    service::recent_log::keep_in(config.archive.dir.join(RECENT_LOG));
    Box::pin(async move {
        let ended = run_until(config, reloads, stop).await;
        match &ended {
            Err(error) if !error.is::<RestartRequested>() => {
                service::recent_log::add_last_words(format_args!("{error:#}"))
            }
            _ => service::recent_log::flush(),
        }
        ended
    })
}

async fn run_until(
    mut config: SiteConfig,
    reloads: (Signals, PathBuf),
    stop: StopSignals,
) -> anyhow::Result<()> {
    let installer = update::Places::of(&reloads.1);
    trial::begin_if_due(&installer);
    let workers = Workers::new(stop.token.child_token());
    workers.restart_for_dead_workers(UPTIME_MIN);
    let login_history = LoginHistory::open(&config.archive.dir);
    config.use_login_history(&login_history);
    let hub = HubAccess::load(&config, &workers)?;

    let missing_disk = archive::mount::find_missing_disk(&config.archive.dir, &config.identity.certificate);
    let agent = Agent::open(config, &login_history, hub, workers).await?;
    if let Some(missing) = &missing_disk {
        agent.archive.disks().first().note_not_mounted(missing);
    }
    let runs = Arc::new(Runs::begin(agent.archive.dir()));
    let config_file = reloads.1.clone();
    let disks = agent.watch_disks()?;
    agent.restart_after_disk_recovery();
    let updates = Updates::start(update::Places::of(&reloads.1), agent.config.clone(), &agent.workers);
    startup::watch_unusable_files(&reloads.1, &agent.config.now(), &agent.workers);
    agent.start_reloader(reloads, login_history);
    let started = wire::clock::wall();
    let handover = ModuleHandover::new(agent.config.clone(), agent.modules.clone());
    let mut server = agent.start_recording().await?;
    // After the recovery, so that the first survey has the last seconds before a power cut.
    agent.cameras.encryption.start(&agent.workers);
    let around_events = agent.watch_event_footage(&server, started);
    let hub_clock = agent.hub.as_ref().map(|hub| hub.clock.clone());
    if let Some(hub) = hub_clock.clone() {
        let (archive, site) = (agent.archive.clone(), agent.config.now().site.id.clone());
        Confirmer { archive, site, run: server.origin(), streams: server.statuses(), hub }
            .start(&agent.workers);
    }
    crate::clock_guard::start(agent.archive.dir(), hub_clock, &agent.workers);
    let retention = agent.start_retention(server.origin())?;
    let scrub = agent.start_scrub(server.origin())?;
    let heartbeats = agent.start_heartbeats(&server, handover.clone(), &updates);
    let (heartbeats, _heartbeat_tasks) = heartbeats.unzip();
    let failures = heartbeats.as_ref().map(|heartbeats| heartbeats.simulated_failures());
    let is_paused = move || failures.as_ref().is_some_and(|failures| failures.borrow().recording);
    let followed = (handover.clone(), server.statuses(), is_paused);
    let following = agent.workers.keep_running_as_task(
        "modules at standbys",
        followed,
        |(handover, statuses, is_paused), _| {
            Box::pin(async move { match handover.clone().follow(statuses.clone(), &*is_paused).await {} })
        },
    );
    let colocated = heartbeats.clone().map(|heartbeats| agent.start_colocated(heartbeats));
    let cards = agent.start_cards(&server);
    let surface = agent.surface(&server, heartbeats.clone());
    agent.open_support_desk(surface.clone(), runs.clone(), config_file);
    let mut http = surface.start();
    let uplink =
        heartbeats.clone().and_then(|heartbeats| agent.start_uplink(heartbeats, server.origin(), updates));
    agent.start_health_reports(&server, installer.clone());

    service::systemd::notify_ready();
    daemon::record_until_stopped(&agent.workers, &mut server, &agent.config, heartbeats.as_deref()).await;

    let is_installing = trial::is_installation_under_way(&installer);
    // A signal to stop outranks a request to restart.
    let is_requested = agent.workers.is_restart_requested() && !stop.token.is_cancelled();
    let is_upgraded = stop.is_restart() && is_program_replaced();
    // While this agent still records, so that a standby can take over without a gap.
    if let Some(heartbeats) = &heartbeats {
        let reason = if is_installing || is_upgraded || is_requested {
            ByeReason::Update
        } else if stop.is_restart() || agent.workers.is_restart_due() {
            ByeReason::Restart
        } else {
            ByeReason::Shutdown
        };
        say_goodbye(heartbeats, reason).await;
    }
    runs.end(match agent.workers.restart_reason() {
        Some(reason) => reason.to_owned(),
        None if is_installing || is_upgraded => "the agent was stopped for an update".to_owned(),
        None => "the agent was stopped at its machine".to_owned(),
    });
    cards.stop().await;
    // Before the recorders, whose last entries must be the last ones of their ledgers.
    stop_threads(disks.into_iter().chain([scrub, retention])).await;
    server.stop().await;
    drop(following);
    handover.stop();
    if let Some(colocated) = colocated {
        colocated.stop().await;
    }
    tracing::info!("stopped recording all cameras");
    // After the recorders, so that their last segments still reach the hub.
    if let Some(uplink) = uplink {
        daemon::drain(&agent.archive, &agent.uplink, &agent.replication).await;
        uplink.stop().await;
    }
    around_events.stop().await;
    http.ended().await;
    // The desk and the cameras' service refer to each other, which would keep the archive open.
    agent.cameras.support.send_replace(None);
    match agent.workers.is_restart_requested() {
        true if stop.token.is_cancelled() => Ok(()),
        true => Err(RestartRequested.into()),
        false => agent.workers.outcome(),
    }
}

/// Whether a package has replaced the running program. Linux then adds " (deleted)" to its path.
fn is_program_replaced() -> bool {
    std::env::current_exe().is_ok_and(|program| !program.exists())
}

async fn say_goodbye(heartbeats: &HeartbeatSender, reason: ByeReason) {
    if reason == ByeReason::Restart {
        heartbeats.goodbye(reason, RESTART_MAX).await;
    } else if heartbeats.goodbye(reason, Duration::ZERO).await {
        heartbeats.wait_for_takeover().await;
    }
}

/// What is needed to connect to the hub.
struct HubAccess {
    /// `None` if its files are unusable. The agent then acts as if the hub couldn't be reached.
    identity: Option<Identity>,
    threads: QuicThreads,
    clock: Arc<HubClock>,
}

impl HubAccess {
    /// Returns `None` if no hub is configured.
    fn load(config: &SiteConfig, workers: &Workers) -> anyhow::Result<Option<Self>> {
        if config.hub.is_none() {
            return Ok(None);
        }
        let identity = config.has_usable_identity().then(|| startup::site_identity(config));
        let identity = identity.transpose().map_err(anyhow::Error::msg)?;
        let threads = QuicThreads::start(QUIC_THREADS).context("start QUIC's threads")?;
        // Before anything is recorded, so that the first frame already has the right time.
        wire::clock::setting::begin_tracking();
        let clock = Arc::new(HubClock::load(&config.archive.dir));
        if let Some(own) = identity.clone() {
            certificates::warn_before_expiry(move || certificates::daemon_certificates(&own).into(), workers);
        }
        Ok(Some(Self { identity, threads, clock }))
    }
}

/// State shared by the parts of the agent.
struct Agent {
    config: RunningConfig,
    workers: Workers,
    /// `None` if no hub is configured.
    hub: Option<HubAccess>,
    archive: Archive,
    live: Arc<LiveSegments>,
    modules: ModuleHost,
    replication: Arc<ReplicationRulesWatch>,
    camera_store: Arc<CameraStore>,
    cameras: CameraService,
    holds: Arc<retention::Holds>,
    /// The holds as received from the hub.
    hub_holds: Arc<SiteHolds>,
    /// Who may sign in here.
    access_codes: Arc<AccessCodes>,
    hosted: HostedSites,
    pairs: Arc<Pairs>,
    retention: Arc<retention::RetentionStatus>,
    scrub: Arc<scrub::ScrubStatus>,
    uplink: Arc<UplinkStatus>,
}

impl Agent {
    async fn open(
        config: SiteConfig,
        logins: &LoginHistory,
        hub: Option<HubAccess>,
        workers: Workers,
    ) -> anyhow::Result<Self> {
        let holds = Arc::<retention::Holds>::default();
        // Before opening the archive, which may delete footage to make room.
        let hub_holds = storage::load_hub_holds(&config, &holds);
        let partner_holds = storage::load_partner_holds(&config, &holds);
        let archive = storage::open(&config, &holds)?;
        let identity = hub.as_ref().and_then(|hub| hub.identity.as_ref());
        signing::start(&archive, &config, identity);
        if hub.is_none() && archive.is_index_lost() {
            storage::rebuild_index(&archive, &config.site.id).await?;
        }
        let settings = HubSettings::load(&config.archive.dir);
        let replication = Arc::new(open_replication(&settings.preview(&config), &archive));
        let running = RunningConfig::new(config.clone());
        let camera_store =
            Arc::new(CameraStore::open(running.clone(), replication.clone(), settings, logins, identity));
        workers.keep_running("settings from the hub", camera_store.clone(), |store, worker| {
            Box::pin(cameras::count_time(store.clone(), worker))
        });
        let cameras =
            CameraService::new(camera_store.clone(), Encryption::open(archive.clone(), running.clone()));
        if identity.is_some() {
            cameras.accept_handover().await?;
        }
        let modules = start_modules(&running, &workers);
        let access_codes = Arc::new(AccessCodes::load(&config.archive.dir));
        let hosted = HostedSites::new(&config.hosts);
        let sources = PairSources {
            config: running.clone(),
            archive: archive.clone(),
            replication: replication.clone(),
            holds: partner_holds,
            access_codes: access_codes.clone(),
            devices: logins.hosted(),
            hosted: hosted.clone(),
        };
        Ok(Self {
            pairs: Arc::new(Pairs::open(sources, identity)),
            modules,
            replication,
            cameras,
            camera_store,
            access_codes,
            hosted,
            config: running,
            workers,
            hub,
            archive,
            live: Arc::default(),
            holds,
            hub_holds,
            retention: Arc::default(),
            scrub: Arc::default(),
            uplink: Arc::default(),
        })
    }

    fn watch_disks(&self) -> anyhow::Result<Option<Thread>> {
        let owner = ArchiveOwner::Site(self.config.now().site.id.clone());
        disks::stop_despite_hung_disk(&self.archive, &self.workers)?;
        Ok(disks::watch(&self.archive, owner, &self.workers)?)
    }

    fn restart_after_disk_recovery(&self) {
        let archive = self.archive.clone();
        let failed = move || archive.poisoned().is_some();
        disk_recovery::watch(vec![WatchedComponent::archive(self.archive.clone(), failed)], &self.workers);
    }

    fn start_reloader(&self, (signal, file): (Signals, PathBuf), login_history: LoginHistory) {
        let reloader = Reloader {
            config: self.config.clone(),
            cameras: self.camera_store.clone(),
            login_history,
            identity: self.identity(),
        };
        self.workers
            .spawn_until_shutdown("configuration reload", |worker| reloader.run(signal, file, worker));
    }

    async fn start_recording(&self) -> anyhow::Result<VirtualServer> {
        // Before this run opens files of its own.
        let archive = self.archive.clone();
        let recovered = tokio::task::spawn_blocking(move || virtual_server::recover_standby_runs(&archive));
        recovered.await.context("recover")?.context("recover what was recorded for other sites")?;
        let config = self.config.now();
        let context = config.recorder(self.archive.clone(), self.live.clone(), self.modules.clone());
        let server = VirtualServer::start(context, &config.cameras).await?;
        self.camera_store.statuses.get_or_init(|| server.statuses());
        tracing::info!(site = %config.site.id, origin = %server.origin(), "recording started");
        Ok(server)
    }

    fn watch_event_footage(&self, server: &VirtualServer, started: wire::UnixMicros) -> Task {
        let (config, shutdown) = (self.config.clone(), self.workers.shutdown_token());
        let watch = EventFootageWatch {
            archive: self.archive.read_only(),
            site: config.now().site.id.clone(),
            started,
            replication: self.replication.clone(),
            status: self.uplink.clone(),
            detection: match self.hub {
                Some(_) => crate::around_events::detection(config, server.statuses(), shutdown),
                None => Box::new(|_| None),
            },
        };
        self.workers
            .keep_running_as_task("footage around events", watch, |watch, worker| Box::pin(watch.run(worker)))
    }

    fn start_retention(&self, origin: OriginId) -> anyhow::Result<Thread> {
        let (replication, config, pairs) =
            (self.replication.clone(), self.config.clone(), self.pairs.clone());
        let has_hub = self.hub.is_some();
        let rules = move || {
            let config = config.now();
            let mut rules = config.retention();
            replication.protect_unsent(&config.site.id, &mut rules);
            pairs.add_retention(&mut rules);
            rules.pruning = Some(storage::pruning_rules(has_hub));
            rules
        };
        let settings = retention::RetentionSettings {
            rules: Arc::new(rules),
            holds: self.holds.clone(),
            ballast_bytes: archive::settings::defaults::BALLAST_BYTES,
            writer: TombstoneDestination::Run(origin),
        };
        retention::start_erasure(&self.archive, settings.clone(), &self.workers);
        Ok(retention::start(&self.archive, settings, self.retention.clone(), &self.workers)?)
    }

    fn start_scrub(&self, origin: OriginId) -> anyhow::Result<Thread> {
        let repair_source = match self.hub {
            Some(_) => RepairSource::Hub,
            None => RepairSource::Nobody(TombstoneDestination::Run(origin)),
        };
        let settings = scrub::ScrubSettings { period: self.config.now().archive.scrub, repair_source };
        Ok(scrub::start(&self.archive, settings, self.scrub.clone(), &self.workers)?)
    }

    /// Returns `None` without a hub, or without a certificate for it.
    fn start_heartbeats(
        &self,
        server: &VirtualServer,
        modules: Arc<ModuleHandover>,
        updates: &Updates,
    ) -> Option<(Arc<HeartbeatSender>, [Task; 3])> {
        let (config, hub) = (self.config.now(), self.hub.as_ref()?);
        let link = config.hub.as_ref()?;
        let identity = hub.identity.clone()?;
        let (latest, pairs) = (self.config.clone(), self.pairs.clone());
        let retention = self.retention.clone();
        let facts = HeartbeatBuilder::new(&config, server.origin(), server.statuses(), self.uplink.clone())
            .with_colocated_recorders(Arc::new(self.hosted.clone()))
            .with_retention(move || {
                storage::applied_retention(&latest.now(), pairs.copies_retention(), &retention.snapshot())
            })
            .with_watch_tokens_of(self.config.clone())
            .with_updates(updates.readiness());
        let file = self.archive.dir().join("hub-voters");
        let parts = crate::heartbeats::AgentParts {
            holds: Some(self.hub_holds.clone()),
            access_codes: Some(self.access_codes.clone()),
            identity: Some(identity),
            signer: self.archive.signer(),
            pairs: self.pairs.mailbox(),
            modules: Some(modules),
            clock: Some(hub.clock.clone()),
        };
        let heartbeats =
            Arc::new(HeartbeatSender::new(facts, config.uplink.paths.clone(), link, file, parts));
        let tasks = heartbeats.start(&self.workers);
        let gateways = GatewayService::new(
            self.config.clone(),
            server.statuses(),
            heartbeats.clone(),
            self.archive.signer(),
            self.workers.clone(),
        );
        self.workers.keep_running("gateways", gateways, |gateways, worker| Box::pin(gateways.run(worker)));
        Some((heartbeats, tasks))
    }

    /// Starts a recorder for each other site nearby. They need a hub, which tells them what and when to record.
    fn start_colocated(&self, heartbeats: Arc<HeartbeatSender>) -> Task {
        let context =
            self.config.now().recorder(self.archive.clone(), self.live.clone(), self.modules.clone());
        let recorders = Recorders::new(context, heartbeats, self.workers.clone());
        self.workers.spawn_graceful("pairs", |worker| self.pairs.clone().run(recorders, worker))
    }

    fn start_health_reports(&self, server: &VirtualServer, places: update::Places) {
        let (config, statuses, uplink) = (self.config.clone(), server.statuses(), self.uplink.clone());
        let reports = trial::HealthReports { places, config, statuses, uplink };
        self.workers.keep_running("reports to the installer", Arc::new(reports), |reports, worker| {
            Box::pin(reports.clone().run(worker))
        });
    }

    fn start_cards(&self, server: &VirtualServer) -> Task {
        let sources = CardSources {
            config: self.config.clone(),
            archive: self.archive.clone(),
            statuses: server.statuses(),
            uplink: self.uplink.clone(),
        };
        cards::start(sources, &self.workers)
    }

    /// Returns `None` without a hub, or without a certificate for it.
    fn start_uplink(
        &self,
        heartbeats: Arc<HeartbeatSender>,
        origin: OriginId,
        updates: Updates,
    ) -> Option<Task> {
        let hub = self.hub.as_ref()?;
        let uplink = Uplink {
            config: self.config.clone(),
            worker: Worker::default(),
            replication: self.replication.clone(),
            identity: hub.identity.clone()?,
            quic: hub.threads.handle(),
            archive: self.archive.clone(),
            live: self.live.clone(),
            heartbeats,
            writer: TombstoneDestination::Run(origin),
            scrub: self.scrub.clone(),
            status: self.uplink.clone(),
            hosted: self.hosted.clone(),
            cameras: Some(self.cameras.clone()),
            memory: self.camera_store.memory.clone(),
            updates: Some(updates),
        };
        Some(self.workers.keep_running_graceful("hub connection", uplink, |uplink, worker| {
            if uplink.status.snapshot().connected {
                uplink.status.set_down("the connection's worker has failed, and is started again");
            }
            Box::pin(Uplink { worker: worker.clone(), ..uplink.clone() }.run(worker.stop_token()))
        }))
    }

    fn surface(&self, server: &VirtualServer, heartbeats: Option<Arc<HeartbeatSender>>) -> AgentApiSources {
        AgentApiSources {
            config: self.config.clone(),
            workers: self.workers.clone(),
            replication: self.replication.clone(),
            archive: self.archive.clone(),
            live: self.live.clone(),
            statuses: server.statuses(),
            modules: self.modules.clone(),
            cameras: self.cameras.clone(),
            hosted: self.hosted.clone(),
            pairs: self.pairs.clone(),
            retention: self.retention.clone(),
            footage_checks: crate::footage_checks::FootageChecks::start(
                &self.config,
                self.archive.read_only(),
                &self.cameras,
                &self.retention,
                &self.workers,
            ),
            holds: self.holds.clone(),
            held: self.hub_holds.clone(),
            scrub: self.scrub.clone(),
            uplink: self.uplink.clone(),
            access_codes: self.access_codes.clone(),
            heartbeats,
            clock: self.hub.as_ref().map(|hub| hub.clock.clone()),
            identity: self.identity(),
            origin: server.origin(),
            forecast: Arc::default(),
        }
    }

    fn open_support_desk(&self, surface: AgentApiSources, runs: Arc<Runs>, config_file: PathBuf) {
        let desk = SupportDesk {
            config: self.config.clone(),
            config_file,
            runs,
            statuses: surface.statuses.clone(),
            workers: self.workers.clone(),
            status: Box::new(move || surface.diagnosed_status()),
            restarting: Default::default(),
        };
        self.cameras.support.send_replace(Some(Arc::new(desk)));
    }

    fn identity(&self) -> Option<Identity> {
        self.hub.as_ref()?.identity.clone()
    }
}

/// The host follows the configuration from now on.
fn start_modules(config: &RunningConfig, workers: &Workers) -> ModuleHost {
    let host = ModuleHost::start(&config.now().archive.dir, workers);
    let changes = config.changes();
    host.set_modules(config.now().modules.clone());
    workers.keep_running("module settings", (host.clone(), changes), |(host, changes), _| {
        Box::pin(async move {
            while changes.changed().await.is_ok() {
                host.set_modules(changes.borrow_and_update().modules.clone());
            }
        })
    });
    host
}

/// An unreadable file must not prevent recording. Without it, only streams of configured cameras are sent unrequested.
fn open_replication(config: &SiteConfig, archive: &ArchiveReader) -> ReplicationRulesWatch {
    ReplicationRulesWatch::open(&config.replication_config(), archive.dir()).unwrap_or_else(|error| {
        tracing::error!(
            %error,
            "can't load the saved replication policies: footage of removed cameras is sent to the hub only \
             on request"
        );
        ReplicationRulesWatch::without_stored_policies(
            &config.replication_config(),
            archive.streams().into_iter().map(|(_, stream)| stream),
        )
    })
}
