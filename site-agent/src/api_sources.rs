//! The agent's HTTP and RTSP servers, and the data that they serve.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right};
use api::footage::{CameraCounts, SiteFigures, SiteState};
use api::status::{AgentHolds, AgentStatus, ArchiveStatus, LineLoad, SiteLine, SiteOutlook, Status};
use archive::Archive;
use archive::live::LiveSegments;
use archive::unfinished::{LiveUnfinishedSegments, UnfinishedSegments, UnfinishedSpan};
use audit::AuditLog;
use axum::extract::State;
use axum::{Extension, Json};
use bytes::Bytes;
use recorder::recording::virtual_server::StreamStatuses;
use recorder::settings::Camera;
use retention::plan::DeletionRules;
use retention::site_holds::SiteHolds;
use sender::UplinkStatus;
use sender::forecast::{ForecastCache, Forecaster};
use sender::reconcile::{BacklogCache, BacklogPlanner, LinkConditions, PlannerSide, periods};
use sender::replication::{self, ReplicationRulesWatch};
use serve::{
    ApiSources, CameraInfo, CameraInfoSource, DaemonRole, DaemonRoutes, ListenerInfo, Reach, SiteStatus,
    Token, needs,
};
use service::certificates::{self, Certificate};
use service::clock::HubClock;
use service::metrics::{Encoder, Metrics};
use service::workers::{Task, Worker, Workers};
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::proto::RecordingState;
use wire::transport::Identity;
use wire::{LedgerId, OriginId, ReplicationMode, SegmentNumber, SiteId, StreamId};

use crate::access_codes::{self, AccessCodes, SiteAuthenticator};
use crate::cameras::CameraService;
use crate::colocated::HostedSites;
use crate::config::{DeviceToken, RunningConfig};
use crate::footage_checks::FootageChecks;
use crate::heartbeats::HeartbeatSender;
use crate::pairs::Pairs;
use crate::recorded::{self, stream_info};

/// Subfolder of the archive, and how long it is known who did what.
const AUDIT_DIR: &str = "audit";
const AUDIT_KEEP: Duration = Duration::from_secs(365 * 24 * 3600);

/// The data sources of the HTTP API.
#[derive(Clone)]
pub struct AgentApiSources {
    pub config: RunningConfig,
    pub workers: Workers,
    /// The rules for what is sent to the hub.
    pub replication: Arc<ReplicationRulesWatch>,
    pub archive: Archive,
    /// Footage that is being recorded.
    pub live: Arc<LiveSegments>,
    /// Status of the recorders.
    pub statuses: Arc<StreamStatuses>,
    pub modules: modules::ModuleHost,
    pub cameras: CameraService,
    /// Other sites whose cameras are recorded by this machine.
    pub hosted: HostedSites,
    pub pairs: Arc<Pairs>,
    pub retention: Arc<retention::RetentionStatus>,
    pub footage_checks: FootageChecks,
    /// Footage that retention must not delete.
    pub holds: Arc<retention::Holds>,
    /// The holds as received from the hub.
    pub held: Arc<SiteHolds>,
    /// Status of the archive's verification.
    pub scrub: Arc<scrub::ScrubStatus>,
    /// Status of the connection to the hub.
    pub uplink: Arc<UplinkStatus>,
    /// Who may sign in here.
    pub access_codes: Arc<AccessCodes>,
    /// Present if there is a hub.
    pub heartbeats: Option<Arc<HeartbeatSender>>,
    /// Present if there is a hub.
    pub clock: Option<Arc<HubClock>>,
    /// The site's certificate for the connection to the hub. Present if there is a hub.
    pub identity: Option<Identity>,
    /// Identifies the current run.
    pub origin: OriginId,
    pub forecast: Arc<ForecastCache>,
}

impl AgentApiSources {
    /// Serves until the agent shuts down. Neither recording nor the forecast depends on it. While its address or certificate can't
    /// be used, it is a failed worker in the status, and keeps trying.
    pub fn start(self) -> Task {
        let (workers, stop) = (self.workers.clone(), self.workers.shutdown_token());
        let (view, foreseen) = (Arc::new(self.view()), self.forecast.clone());
        let forecast = Forecaster {
            view: view.clone(),
            site: self.config.now().site.id.clone(),
            replication: self.replication.clone(),
            archive: self.archive.clone(),
            origin: self.origin,
            uplink: self.uplink.clone(),
            retention: self.retention.clone(),
        };
        workers.keep_running("forecast", (forecast, foreseen.clone()), |(forecast, foreseen), worker| {
            Box::pin(forecast.run(foreseen, worker))
        });
        if let Some(heartbeats) = self.heartbeats.clone() {
            let sources = self.clone();
            let look = move || sources.diagnosed_status().problems;
            workers.keep_running(
                "problems for the hub",
                (heartbeats, Arc::new(look)),
                |(heartbeats, look), worker| {
                    Box::pin(async move {
                        worker.fail(heartbeats.keep_reporting_problems(look.clone(), worker).await)
                    })
                },
            );
        }
        workers.spawn_graceful("HTTP API", |worker| async move {
            while !stop.is_cancelled() {
                match self.clone().serve(view.clone(), foreseen.clone(), &worker, stop.clone()).await {
                    Ok(()) => return,
                    Err(error) => {
                        let error = wire::text::format_error_chain(&*error);
                        tracing::error!(error, "HTTP server failed; trying again");
                        worker.retry(error);
                    }
                }
                stop.run_until_cancelled(worker.rest(Duration::ZERO)).await;
            }
        })
    }

    async fn serve(
        self,
        view: Arc<BacklogPlanner>,
        foreseen: Arc<ForecastCache>,
        worker: &Worker,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let token = Token::load_or_generate(self.archive.dir())?;
        let http = self.config.now().http.clone();
        let rtsp = self.config.now().rtsp.clone().map(|settings| rtsp::Service::new(settings, http.clone()));
        let streamed = rtsp.clone();
        let files = http.tls.clone();
        let tls =
            files.map(|files| serve::ReloadingCertificate::load(files.certificate, files.key)).transpose()?;
        let listener = serve::bind(http.listen).await?;
        let audit = AuditLog::open(
            self.archive.dir().join(AUDIT_DIR),
            self.config.now().site.id.as_str(),
            AUDIT_KEEP,
        )?;
        let _ = self.cameras.audit.set(audit::Outbox::of(audit.clone())); // the API starts once
        let _pruning =
            self.workers.keep_running_as_task("pruning of the audit log", audit.clone(), |audit, _| {
                Box::pin(audit.clone().keep_pruned())
            });
        let linked = http.clone();
        let address = listener.local_addr()?;
        worker.rest(Duration::ZERO).await; // a round without a failure ends the problem
        tracing::info!(%address, token_file = %self.archive.dir().join("http-token").display(), "serving HTTP");
        let site = self.config.now().site.id.clone();
        let (status, surface) = (self.clone(), self.clone());
        let (losses, held) = (foreseen.clone(), self.held.clone());
        let authenticator = Arc::new(SiteAuthenticator::new(token, self.access_codes.clone()));
        let config = self.config.clone();
        let zone = Box::new(move || config.now().site.time_zone.clone());
        let intake = serve::EventIntake::new(serve::IntakePlace::Site { run: self.origin, zone });
        let posted = intake.clone();
        let callers = SiteCallers { people: authenticator.clone(), config: self.config.clone() };
        let workers = self.workers.clone();
        let cameras = provision::routes().with_state(Arc::new(self.cameras.clone()));
        let served = ApiSources {
            archive: self.archive.clone(),
            live: self.live.clone(),
            tails: Arc::new(self.clone()),
            status: Arc::new(move || Status::Site(Box::new(status.status(&losses)))),
            unhealthy: Arc::new(|| None),
            metrics: Metrics::new(move |metrics| {
                surface.encode_metrics(metrics);
                foreseen.encode_metrics(metrics);
                posted.encode_metrics(metrics);
                streamed.iter().for_each(|rtsp| rtsp.encode_metrics(metrics));
            }),
            scrub: self.scrub.clone(),
            cameras: Arc::new(self),
            role: DaemonRole::Site(site),
        };
        let backlog: serve::overview::reconcile::BacklogPlanLookup =
            Arc::new(move |site: &SiteId, before| view.report(site, before));
        let holds = OpenApiRouter::default()
            .routes(needs(Right::View, Reach::AnySite, routes!(get_hub_holds)))
            .with_state(held);
        let extras = DaemonRoutes {
            operations: serve::overview::reconcile::routes()
                .with_state(backlog)
                .merge(holds)
                .merge(cameras)
                .merge(access_codes::operations().with_state(authenticator.clone())),
            audit: Some(audit),
            long_labels: Arc::new(|_| Default::default()),
            link_address: Arc::new(move || serve::LinkAddress::of_listener(&linked)),
            listener: ListenerInfo { is_https: tls.is_some(), trusted_proxies: http.trusted_proxies.into() },
            open_operations: access_codes::open_operations().with_state(authenticator.clone()),
            authenticator: Arc::new(callers),
            intake,
            holds: None,
            fetcher: None,
            cases: None,
            topics: Vec::new(),
            not_ready: Arc::new(|| None),
            workers: workers.clone(),
        };
        let api = serve::daemon_api(served, extras, None);
        let rtsp = rtsp.map(|rtsp| rtsp.start(api.viewing, &workers));
        let ended = serve::serve(listener, tls, api.router, stop).await;
        if let Some(rtsp) = rtsp {
            rtsp.stop().await;
        }
        ended
    }

    /// For the plan of what is still to be sent to the hub.
    fn view(&self) -> BacklogPlanner {
        let (site, uplink) = (self.config.now().site.id.clone(), self.uplink.clone());
        let replication = self.replication.clone();
        let rules = replication.clone();
        let link = move |asked: &SiteId| (*asked == site).then(|| link_of(&uplink, &rules));
        let (config, holds, kept) = (self.config.clone(), self.holds.clone(), self.retention.clone());
        let rules = move || {
            let rules = DeletionRules { holds: holds.now(), ..config.now().retention() };
            (rules, kept.snapshot().kept_bytes.unwrap_or(0))
        };
        BacklogPlanner {
            side: PlannerSide::Site,
            archive: self.archive.read_only(),
            rules: Some(Arc::new(rules)),
            link: Arc::new(link),
            policies: Arc::new(move |_| replication.rules().policies.clone()),
            backlog: BacklogCache::default(),
        }
    }

    fn certificates(&self) -> Vec<Certificate> {
        self.identity.iter().flat_map(certificates::daemon_certificates).collect()
    }

    fn line(&self) -> Option<SiteLine> {
        let link = Some(self.uplink.snapshot()).filter(|link| link.connected)?;
        let load = LineLoad::from_report(&self.uplink.line().unwrap_or_default(), link.is_on_second_line());
        Some(self.heartbeats.as_ref()?.judge_line(load))
    }

    fn is_loss_accepted(&self) -> bool {
        self.line().is_some_and(|line| line.is_loss_accepted())
    }

    /// The status with its problems, as the API gives it. May read the disk.
    pub(crate) fn diagnosed_status(&self) -> AgentStatus {
        let status = self.status(&self.forecast);
        let problems = serve::diagnosed(Status::Site(Box::new(status.clone()))).problems().to_vec();
        AgentStatus { problems, ..status }
    }

    fn status(&self, forecast: &ForecastCache) -> AgentStatus {
        let (config, now) = (self.config.now(), wire::clock::wall());
        let storage = self.uplink.forecast().and_then(|outlook| outlook.storage);
        let streams = self.statuses.snapshot().into_iter();
        AgentStatus {
            site: config.site.id.to_string(),
            name: config.site.name.clone(),
            software: wire::version::SITE_SOFTWARE.to_owned(),
            commit: wire::version::commit().map(str::to_owned),
            origin: self.origin.to_string(),
            problems: Vec::new(),
            archive: ArchiveStatus {
                storage,
                outside_hours: self.footage_checks.outside_hours(),
                ..serve::archive_status(&self.archive, &self.retention, &self.scrub)
            },
            holds: self.held.status(),
            hub: config.hub.as_ref().map(|hub| hub.address.to_string()),
            uplink: self.uplink.snapshot(),
            line: self.line(),
            certificates: certificates::statuses(&self.certificates(), now),
            replicate: replication::delayed_policies(&self.replication.rules().policies),
            voters: self.heartbeats.as_ref().map(|heartbeats| heartbeats.status()),
            recording: [(config.site.id.to_string(), recorded::status(&config, &self.statuses, now))].into(),
            clock: self.clock.as_ref().map(|clock| clock.status()),
            streams: streams.map(|(stream, status)| (stream.to_string(), status.into())).collect(),
            hosted: self
                .hosted
                .now()
                .iter()
                .filter_map(|one| one.status(self.pairs.trouble(one.site())))
                .collect(),
            pairs: self.pairs.status(&self.statuses),
            partner_key: self.pairs.key_text(),
            settings: self.cameras.settings_report(),
            waiting_keep_s: config.fleet.waiting_keep.map(|age| age.as_secs()),
            encryption: self.cameras.encryption.status(&self.held.status().holds),
            forecast: forecast.losses(),
            workers: self.workers.list(),
        }
    }

    fn encode_metrics(&self, metrics: &mut Encoder) {
        self.uplink.encode_metrics(metrics);
        metrics
            .gauge(
                "holdfast_thin_line_accepted",
                "1 while it is accepted that the line doesn't carry all footage.",
            )
            .value(u32::from(self.is_loss_accepted()));
        let kept = self.retention.snapshot();
        self.retention.encode_metrics(metrics);
        metrics
            .counter("holdfast_lost_segments", "Segments deleted before the hub acknowledged them.")
            .value(kept.lost_segments);
        metrics.gauge("holdfast_holds", "Holds in force.").value(kept.holds);
        self.statuses.encode_metrics(metrics);
        self.modules.encode_metrics(metrics);
        if let Some(clock) = &self.clock {
            clock.encode_metrics(metrics);
        }
        self.archive.encode_disk_metrics(metrics);
        self.archive.encode_event_metrics(metrics);
        self.scrub.encode_metrics(metrics);
        certificates::encode_metrics(&self.certificates(), metrics);
    }
}

/// People, and the devices that post events or watch.
struct SiteCallers {
    people: Arc<SiteAuthenticator>,
    config: RunningConfig,
}

impl serve::Authenticator for SiteCallers {
    fn caller(&self, credentials: &serve::Credentials) -> Option<access::Caller> {
        // Devices first, so that no other secret in a device's file gives it more rights.
        let device = match credentials {
            serve::Credentials::Token(shown) => DeviceToken::caller(&self.config.now().device_tokens, shown),
            serve::Credentials::Session(_) => None,
        };
        device.or_else(|| self.people.caller(credentials))
    }
}

/// The holds that the hub has placed here
#[utoipa::path(get, path = "/holds", tag = "holds", responses((status = 200, body = AgentHolds)))]
async fn get_hub_holds(
    State(held): State<Arc<SiteHolds>>,
    Extension(caller): Extension<Caller>,
) -> Json<AgentHolds> {
    // The people of a paired site see nothing of this one.
    Json(if caller.has_right_globally(Right::View) { held.status() } else { AgentHolds::default() })
}

fn link_of(uplink: &UplinkStatus, replication: &ReplicationRulesWatch) -> LinkConditions {
    let state = uplink.snapshot();
    let (rules, is_stopped) = (&replication.rules_on(&state.path), replication.is_line_stopped(&state.path));
    let waits_for = match (is_stopped, replication.is_owed_known()) {
        (true, _) => "a line whose budget and limits let footage pass",
        (false, false) => "the search for events",
        (false, true) => "",
    };
    let rate_bps = uplink.last_rate_bps();
    LinkConditions {
        connected: state.connected,
        is_cut: uplink.is_cut() || is_stopped,
        carried: rate_bps.map(sender::payload_rate),
        periods: periods::forecast_link_schedule(rules, wire::clock::wall(), rate_bps.map(sender::udp_rate)),
        to_site: Some(state.restore),
        waits_for: waits_for.to_owned(),
        received: uplink.received(),
        owed: replication.owed().entries.clone(),
        lost_runs: BTreeMap::new(),
    }
}

impl CameraInfoSource for AgentApiSources {
    fn site_statuses(&self) -> BTreeMap<SiteId, SiteStatus> {
        let (config, statuses) = (self.config.now(), self.statuses.snapshot());
        let mut cameras = CameraCounts { total: config.cameras.len(), ..CameraCounts::default() };
        let mut since = None;
        for camera in &config.cameras {
            let status = camera.streams.first().and_then(|stream| statuses.get(&stream.id));
            *match status.map(|status| status.state) {
                Some(RecordingState::Recording) => &mut cameras.by_site,
                None | Some(RecordingState::Connecting) => &mut cameras.unknown,
                Some(RecordingState::NotScheduled) => cameras.not_scheduled.get_or_insert(0),
                Some(_) => &mut cameras.not_recorded,
            } += 1;
            since = since.max(status.map(|status| status.since_us));
        }
        // A site without a hub is never offline.
        let is_connected = self.heartbeats.is_none() || self.uplink.snapshot().connected;
        let state = if cameras.total == 0 { SiteState::NoCameras } else { cameras.state(is_connected) };
        let description = match state {
            SiteState::FootageMissing => {
                format!("{} of {} cameras are not recorded", cameras.not_recorded, cameras.total)
            }
            SiteState::NoCameras => "No cameras yet".to_owned(),
            SiteState::Recording if let Some(text) = cameras.describe_hours() => text,
            SiteState::RecordingOffline if let Some(text) = cameras.describe_hours() => {
                text + "; the hub is not connected"
            }
            SiteState::Recording => "Recording all cameras".to_owned(),
            SiteState::RecordingOffline => "Recording all cameras; the hub is not connected".to_owned(),
            _ => "Connecting to the cameras".to_owned(),
        };
        let status = SiteStatus { state, since, description, cameras, labels: BTreeMap::new() };
        let paired =
            self.hosted.now().into_iter().filter_map(|one| Some((one.site().clone(), one.paired_status()?)));
        paired.chain([(config.site.id.clone(), status)]).collect()
    }

    fn missing_audit_records(&self, _: Option<&str>) -> Vec<api::audit::MissingRecords> {
        Vec::from_iter(self.heartbeats.as_ref().map(|_| api::audit::MissingRecords {
            machine: "the hub".to_owned(),
            sites: Vec::new(),
            why: "a site has only its own, so ask the hub".to_owned(),
        }))
    }

    fn partner_sites(&self) -> BTreeSet<SiteId> {
        self.pairs.copied_sites()
    }

    fn figures(&self, site: &SiteId) -> SiteFigures {
        if *site != self.config.now().site.id {
            return SiteFigures::default();
        }
        let link = self.uplink.snapshot();
        let outlook = self.uplink.forecast().map(|outlook| SiteOutlook {
            storage_days: outlook.storage.and_then(|storage| storage.days_left),
            first_loss_us: outlook.first_loss.filter(|_| !self.is_loss_accepted()),
            backlog_bytes: self.heartbeats.is_some().then_some(outlook.backlog_bytes),
            only_at_site_bytes: Some(outlook.only_here_bytes),
            also_at_hub_bytes: Some(outlook.also_at_hub_bytes),
            time_zone: outlook.time_zone,
            listener: Some(self.config.now().listener()),
            updates: None,
            replaying_tokens: None,
            retention: None,
        });
        let delay_s = SiteFigures::delay_s(link.connected, link.since_us, link.live_lag_ms.p50);
        let version = Some(wire::version::VERSION.to_owned());
        SiteFigures { delay_s, version, outlook: outlook.unwrap_or_default(), ..SiteFigures::default() }
    }

    fn replicate(&self, site: &SiteId, stream: &wire::StreamId) -> ReplicationMode {
        let own = || self.replication.rules().policies.replicate(stream);
        self.hosted.get(site).map_or_else(own, |hosted| hosted.replicate(stream))
    }

    fn cameras(&self) -> Vec<CameraInfo> {
        let (statuses, config) = (self.statuses.snapshot(), self.config.now());
        let info = |camera: &Camera| CameraInfo {
            site: config.site.id.clone(),
            camera: camera.id.clone(),
            name: camera.name.clone(),
            streams: camera
                .streams
                .iter()
                .filter_map(|stream| Some(stream_info(stream.id.clone(), statuses.get(&stream.id)?)))
                .collect(),
        };
        let paired = self.hosted.now().into_iter().flat_map(|hosted| hosted.paired_cameras());
        config.cameras.iter().map(info).chain(paired).collect()
    }
}

impl UnfinishedSegments for AgentApiSources {
    fn tails(&self, site: &SiteId, stream: &StreamId) -> Vec<UnfinishedSpan> {
        LiveUnfinishedSegments::new(self.live.clone(), site.clone()).tails(site, stream)
    }

    fn read(&self, ledger: &LedgerId, segment: SegmentNumber, part: u32) -> Option<Bytes> {
        let site = self.archive.ledger(ledger)?.site().ok()?;
        LiveUnfinishedSegments::new(self.live.clone(), site).read(ledger, segment, part)
    }
}
