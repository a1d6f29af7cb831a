//! The routes of the API.

use std::sync::Arc;

use access::Right;
use audit::AuditLog;
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use bytes::Bytes;
use service::metrics::CONTENT_TYPE;
use service::workers::Workers;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::bodies::{self, Bodies, LongLabelsFn, TextLimits};
use crate::context::app::{ApiSources, ApiState, App};
use crate::context::change_log::TopicSnapshotFn;
use crate::context::dry_run;
use crate::context::export_jobs::Exports;
use crate::context::fetches::FootageFetcher;
use crate::context::holds::HoldPlacer;
use crate::context::hub_cases::HubCases;
use crate::context::link_address::{LinkAddress, LinkAddressFn};
use crate::context::other_nodes::OtherNodes;
use crate::guard::audit_trail::Auditor;
use crate::guard::auth::Authenticator;
use crate::guard::rights::{Reach, needs};
use crate::guard::token::Token;
use crate::guard::{audit_trail, auth};
use crate::http::client::ListenerInfo;
use crate::http::error::{ApiError, ErrorKind};
use crate::http::work_queue::WorkQueue;
use crate::http::{client, error};
use crate::intake::{self, EventIntake, IntakePlace};
use crate::openapi::{DESCRIPTION_PATH, declared_rights, openapi_document, operation_names};
use crate::overview::{audit_query, cameras, changes, disks, rtsp, scrub, sites, status};
use crate::partner_rights::PartnerRights;
use crate::relayed::RelayedApi;
use crate::timeline::{bars, coverage, events, gaps, strips, survey, typed_events};
use crate::video::exports::{create, links};
use crate::video::{export, exports, hls, live, still};
use crate::viewing::Viewing;

const QUERIES_RUNNING_MAX: usize = 4;
const QUERIES_WAITING_MAX: usize = 1000;

/// What a daemon adds to the API of its archive.
pub struct DaemonRoutes {
    pub authenticator: Arc<dyn Authenticator>,
    /// Operations below `/api/v1`.
    pub operations: OpenApiRouter,
    /// The same, for which nobody has to sign in.
    pub open_operations: OpenApiRouter,
    /// `None`: nothing is recorded.
    pub audit: Option<AuditLog>,
    /// `None` at a site, whose holds are placed at its hub.
    pub holds: Option<Arc<dyn HoldPlacer>>,
    /// `None` at a site.
    pub fetcher: Option<Arc<dyn FootageFetcher>>,
    /// `None` at a site.
    pub cases: Option<Arc<dyn HubCases>>,
    pub intake: Arc<EventIntake>,
    pub listener: ListenerInfo,
    pub link_address: LinkAddressFn,
    /// Only a hub has labels.
    pub long_labels: LongLabelsFn,
    /// What `/changes` follows besides the sites.
    pub topics: Vec<(&'static str, TopicSnapshotFn)>,
    /// Returns why `/readyz` must send clients to another node.
    pub not_ready: Arc<dyn Fn() -> Option<String> + Send + Sync>,
    /// Where the API's background work is listed.
    pub workers: Workers,
}

impl DaemonRoutes {
    /// For whoever has the daemon's own token.
    pub fn new(token: Token) -> Self {
        Self {
            authenticator: Arc::new(token),
            operations: OpenApiRouter::default(),
            open_operations: OpenApiRouter::default(),
            audit: None,
            holds: None,
            fetcher: None,
            cases: None,
            intake: EventIntake::new(IntakePlace::Vault { is_witness: false }),
            listener: ListenerInfo::default(),
            link_address: Arc::new(LinkAddress::default),
            long_labels: Arc::new(|_| Default::default()),
            topics: Vec::new(),
            not_ready: Arc::new(|| None),
            workers: Workers::default(),
        }
    }
}

/// The operations of every archive.
pub fn archive_routes() -> OpenApiRouter<Arc<ApiState>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(status::get_status)))
        .routes(needs(Right::View, Reach::AnySite, routes!(status::list_problems)))
        .routes(needs(Right::View, Reach::AllSites, routes!(scrub::get_scrub)))
        .routes(needs(Right::Operate, Reach::AllSites, routes!(scrub::start_scrub)))
        .routes(needs(Right::View, Reach::AnySite, routes!(crate::guard::sign_in::get_session)))
        .routes(needs(Right::View, Reach::AllSites, routes!(disks::list_disks)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(disks::write_off_disk)))
        .routes(needs(Right::View, Reach::AnySite, routes!(sites::list_sites)))
        .routes(needs(Right::View, Reach::AnySite, routes!(cameras::list_cameras)))
        .routes(needs(Right::View, Reach::AnySite, routes!(rtsp::get_rtsp_server)))
        .routes(needs(Right::View, Reach::AnySite, routes!(gaps::list_gaps)))
        .routes(needs(Right::Audit, Reach::AnySite, routes!(audit_query::list_audit_records)))
        .routes(needs(Right::View, Reach::Site, routes!(coverage::get_coverage)))
        .routes(needs(Right::View, Reach::AnySite, routes!(bars::get_bars)))
        .routes(needs(Right::View, Reach::AnySite, routes!(changes::follow_changes)))
        .routes(needs(Right::View, Reach::Site, routes!(still::get_still)))
        .routes(needs(Right::Export, Reach::Site, routes!(still::save_still)))
        .routes(needs(Right::View, Reach::Site, routes!(events::list_events)))
        .routes(needs(Right::PostEvents, Reach::Site, routes!(intake::http::post_event)))
        .routes(needs(Right::Operate, Reach::Site, routes!(intake::import::import_events)))
        .routes(needs(Right::View, Reach::AnySite, routes!(typed_events::search_events)))
        .routes(needs(Right::View, Reach::Site, routes!(typed_events::get_event_marks)))
        .routes(needs(Right::Export, Reach::Site, routes!(export::export)))
        .routes(needs(Right::Export, Reach::Site, routes!(create::create_export)))
        .routes(needs(Right::Export, Reach::Site, routes!(create::create_masked_copy)))
        .routes(needs(Right::Export, Reach::AnySite, routes!(exports::list_exports)))
        .routes(needs(Right::Export, Reach::AnySite, routes!(exports::get_export, exports::delete_export)))
        .routes(needs(Right::Export, Reach::AnySite, routes!(exports::download_export)))
        .routes(needs(Right::Export, Reach::AnySite, routes!(exports::sharing::share_export)))
        .routes(needs(Right::Export, Reach::AnySite, routes!(links::create_case_link)))
        .routes(needs(Right::Export, Reach::AnySite, routes!(links::withdraw_case_link)))
        .merge(hls::operations())
        .merge(live::operations())
}

/// For whoever has the link of a case.
pub fn link_routes() -> OpenApiRouter<Arc<ApiState>> {
    OpenApiRouter::default()
        .routes(routes!(links::open_case_link, links::unlock_case_link))
        .routes(routes!(links::save_still_from_case_link))
        .routes(routes!(links::download_from_case_link))
        .routes(routes!(links::play_from_case_link))
}

pub fn router(served: ApiSources, extras: DaemonRoutes) -> Router {
    daemon_api(served, extras, None).router
}

/// The ways into one archive. They share their limits, rights and audit log.
pub struct DaemonApi {
    /// For clients over HTTP.
    pub router: Router,
    /// For the other nodes of a hub.
    pub relayed: RelayedApi,
    /// For the RTSP server.
    pub viewing: Viewing,
}

pub fn daemon_api(
    served: ApiSources,
    extras: DaemonRoutes,
    other_nodes: Option<Arc<dyn OtherNodes>>,
) -> DaemonApi {
    playback::ffmpeg::sandbox_gaps(); // logs them now, not at the first request
    let of_node = extras.cases.as_ref().map(|hub| hub.exports());
    let exports = of_node.unwrap_or_else(|| Arc::new(Exports::load(served.archive.dir())));
    let shared = Arc::new(ApiState {
        exports,
        served,
        other_nodes,
        holds: extras.holds,
        fetcher: extras.fetcher,
        cases: extras.cases,
        link_address: extras.link_address,
        transcoders: Default::default(),
        audit: extras.audit.clone(),
        downloads: crate::http::stream::download_slots(),
        queries: WorkQueue::new("queries", QUERIES_RUNNING_MAX, QUERIES_WAITING_MAX),
        statuses: WorkQueue::new("status requests", QUERIES_RUNNING_MAX, QUERIES_WAITING_MAX),
        backgrounds: WorkQueue::new("searches for gaps", 1, QUERIES_WAITING_MAX),
        strips: Default::default(),
        stills: Default::default(),
        still_queue: still::queue(),
        changes: Default::default(),
        rtsp: Default::default(),
    });
    let (workers, state) = (extras.workers, || Arc::downgrade(&shared));
    workers.keep_running("coverage summaries", state(), |state, worker| {
        Box::pin(until_api_ends(strips::keep_up_to_date(state.clone(), worker), state, worker))
    });
    workers.keep_running("exports", state(), |state, worker| {
        Box::pin(until_api_ends(exports::work(state.clone()), state, worker))
    });
    workers.keep_running(
        "old exports",
        (shared.exports.clone(), shared.cases.clone()),
        |(all, cases), worker| Box::pin(exports::age(all.clone(), cases.clone(), worker)),
    );
    workers.keep_running("change stream", (state(), extras.topics), |(state, topics), worker| {
        Box::pin(until_api_ends(changes::watch(state.clone(), topics.clone()), state, worker))
    });
    let (stopping, not_ready) = (workers.shutdown_token(), extras.not_ready);
    let ready = move || {
        let why = stopping.is_cancelled().then(|| "it is stopping".to_owned());
        std::future::ready(ok_unless(why.or_else(|| not_ready())))
    };
    let operations = extras.operations.layer(axum::Extension(survey::FootageSurvey(shared.clone())));
    let signed_in = archive_routes()
        .with_state(shared.clone())
        .layer(axum::Extension(extras.intake.clone()))
        .merge(operations);
    let (signed_in, description) = signed_in.split_for_parts();
    let mut rights = declared_rights(&description);
    let (links, links_description) = link_routes().with_state::<()>(shared.clone()).split_for_parts();
    let (open, open_description) = extras.open_operations.split_for_parts();
    let links = Router::new().nest("/api/v1", links);
    let open_description = open_description.merge_from(links_description);
    let mut description = openapi_document(&description, &open_description);
    let dry_runs = Arc::new(dry_run::DryRunRoutes::of(&mut description));
    let texts = Arc::new(TextLimits::of(&mut description, extras.long_labels));
    let receive = |bodies: Arc<Bodies>| from_fn_with_state(bodies, bodies::receive);
    let strangers = receive(Bodies::of_strangers(&texts, &extras.intake));
    let auditor = Arc::new(Auditor::new(extras.audit, operation_names(&mut description)));
    let description = Bytes::from(description.to_string());
    let description = move || {
        let json = [(header::CONTENT_TYPE, "application/json")];
        std::future::ready((json, description.clone()))
    };
    let open = open.route(DESCRIPTION_PATH, get(description));
    let metrics = Router::new().route("/metrics", get(metrics)).with_state(shared.clone());
    rights.add("GET", "/metrics", Right::View, Reach::AllSites);
    let callers: Arc<dyn Authenticator> =
        Arc::new(PartnerRights { people: extras.authenticator, shared: shared.clone() });
    let viewing =
        Viewing { shared: shared.clone(), authenticator: callers.clone(), auditor: auditor.clone() };
    let rights = from_fn_with_state((callers, Arc::new(rights)), auth::require);
    let operations = metrics.nest("/api/v1", signed_in).layer(from_fn_with_state(dry_runs, dry_run::guard));
    // Relayed requests have a budget of their own, or two nodes whose budgets are full would wait for each other.
    let relayed = operations
        .clone()
        .layer(receive(Bodies::of_signed_in(&texts, &extras.intake)))
        .fallback(error::no_such_path)
        .layer(rights.clone())
        .merge(links.clone())
        .layer(from_fn_with_state(auditor.clone(), audit_trail::record))
        .layer(from_fn(error::normalize_errors));
    let relayed = RelayedApi { router: relayed, shared: shared.clone() };
    let direct = operations
        .layer(from_fn_with_state(shared.clone(), choose_node))
        .layer(receive(Bodies::of_signed_in(&texts, &extras.intake)))
        .fallback(error::no_such_path)
        .layer(rights)
        .merge(Router::new().nest("/api/v1", open).layer(strangers.clone()))
        .merge(links.layer(from_fn_with_state(shared.clone(), choose_node)).layer(strangers))
        .layer(from_fn_with_state(auditor, audit_trail::record))
        .layer(from_fn_with_state(extras.listener, client::identify))
        .layer(from_fn(error::normalize_errors))
        .merge(Router::new().route("/healthz", get(health)).route("/readyz", get(ready)).with_state(shared))
        .layer(from_fn(crate::ui::serve));
    DaemonApi { router: direct, relayed, viewing }
}

async fn choose_node(State(shared): App, request: Request, here: Next) -> Response {
    match &shared.other_nodes {
        Some(nodes) => nodes.route(request, here).await,
        None => here.run(request).await,
    }
}

async fn health(State(shared): App) -> Response {
    let stopped = shared.served.archive.poisoned().map(str::to_owned);
    ok_unless(stopped.or_else(|| (shared.served.unhealthy)()))
}

fn ok_unless(why: Option<String>) -> Response {
    match why {
        None => "ok".into_response(),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, why).into_response(),
    }
}

async fn metrics(State(shared): App) -> Result<Response, ApiError> {
    // At a hub with many sites this takes a while.
    let text = tokio::task::spawn_blocking(move || shared.served.metrics.to_string());
    let text = text.await.map_err(|error| ApiError::new(ErrorKind::Internal, error.to_string()))?;
    Ok(([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response())
}

/// Runs a job that returns when the API has ended, after which it isn't started again.
async fn until_api_ends(
    job: impl Future<Output = ()>,
    state: &std::sync::Weak<ApiState>,
    worker: &service::workers::Worker,
) {
    job.await;
    if state.strong_count() == 0 {
        worker.stop_token().cancel();
    }
}
