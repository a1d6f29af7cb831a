//! The hub's HTTP API: the same as a site's, for the footage of all sites, plus what only a hub has.

use std::sync::Arc;

use api::status::Status;
use archive::live::LiveSegments;
use archive::unfinished::{LiveUnfinishedSegments, UnfinishedFragment, UnfinishedSegments, UnfinishedSpan};
use audit::AuditLog;
use bytes::Bytes;
use cluster::cameras::StoredFootageCache;
use cluster::{NodeContext, issuers};
use custody::cases::Cases;
use custody::deletions::{self, Deletions};
use custody::disks::DiskUpkeep;
use custody::holds;
use custody::keepers::Keepers;
use custody::retention::http as retention_http;
use custody::storage::Storage;
use custody::storage::key_service::{self, KeyService};
use custody::storage::upkeep::{self, Upkeep};
use fleet::certificates::Certificates;
use fleet::encryption;
use fleet::plan::changes::{FleetApi, Surroundings};
use fleet::plan::http as fleet_http;
use fleet::updates::{self, Updates};
use fleet::{fetch_requests, scrubs};
use futures::FutureExt;
use people::accounts::{self, AccountService};
use people::alerts::{self, Alerts, StatusSource, silences};
use people::public_certificate::PublicCertificate;
use sender::reconcile::{BacklogCache, BacklogPlanner, LinkConditions, PlannerSide};
use serve::{ApiSources, DaemonApi, DaemonRole, DaemonRoutes, HubCases, ListenerInfo, Token};
use service::metrics::Metrics;
use service::workers::Task;
use takeover::drills::{self, DrillService};
use takeover::forwarding::ForwarderStatus;
use takeover::quorum::{self, Quorum};
use takeover::standby::HeadStarts;
use utoipa_axum::router::OpenApiRouter;
use vault::Vault;
use vault::journal::{JournaledFragment, JournaledSegment};
use wire::{LedgerId, SegmentNumber, SiteId, StreamId};

use crate::api::alert_test::{self, AlertTester};
use crate::api::authority_file::{self, AuthoritySource};
use crate::api::footage_checks::FootageChecks;
use crate::api::node_status::NodeStatus;
use crate::api::nodes;
use crate::api::other_nodes::HubNodes;
use crate::api::other_nodes::stills::HubStills;
use crate::api::support::{self, SupportApi};
use crate::ingest::downlink::Downlink;
use crate::ingest::joining::{self, JoinService};
use crate::overview::HubView;
use crate::report::{self, Reporter};

/// The services of the lower floors that the API shows or uses.
pub(crate) struct Services {
    pub(crate) cases: Cases,
    pub(crate) keepers: Keepers,
    pub(crate) disks: DiskUpkeep,
    pub(crate) storage: Storage,
    pub(crate) hub_keys: Arc<encryption::HubKeys>,
    pub(crate) store_keys: Arc<KeyService>,
    pub(crate) upkeep: Arc<Upkeep>,
    pub(crate) quorum: Quorum,
    pub(crate) drills: DrillService,
    pub(crate) forwarder: ForwarderStatus,
    pub(crate) head_starts: Arc<HeadStarts>,
    pub(crate) certificates: Certificates,
    pub(crate) updates: Arc<Updates>,
    pub(crate) audit: AuditLog,
}

/// Listens, and serves until the node shuts down.
pub(crate) async fn start(
    node: &NodeContext,
    downlink: &Downlink,
    registrar: Arc<JoinService>,
    hub: HubView,
    services: Services,
) -> anyhow::Result<Task> {
    let NodeContext { config: running_config, log, relay, vault, workers, .. } = node;
    let Services {
        cases,
        keepers,
        disks,
        storage,
        hub_keys,
        store_keys,
        upkeep,
        quorum,
        drills,
        forwarder,
        head_starts,
        certificates,
        updates,
        audit,
    } = services;
    let config = &*running_config.now();
    let alerts = Alerts::new(running_config.clone(), log, Arc::new(hub.clone()));
    let token = Token::load_or_generate(&config.vault.dir)?;
    let listener = serve::bind(config.http.listen).await?;
    let tls = config
        .http
        .tls
        .clone()
        .map(|files| serve::ReloadingCertificate::load(files.certificate, files.key))
        .transpose()?;
    let address = listener.local_addr()?;
    tracing::info!(%address, token_file = %config.vault.dir.join("http-token").display(), "serving HTTP");
    let live = downlink.live.clone();
    let tails: Arc<dyn UnfinishedSegments> = Arc::new(HubTails { vault: vault.clone(), live: live.clone() });
    let public_certificate = PublicCertificate::start(node);
    let link_address = public_certificate.link_address(running_config.clone());
    let other_nodes = HubNodes::new(relay, log, &hub, &cases, &storage, vault.archive());
    let holds = holds::http::HoldApiState::start(node, keepers, tails.clone(), other_nodes.clone());
    let more =
        routes(downlink, &storage, &quorum, &drills).merge(holds::http::routes().with_state(holds.clone()));
    let provisioner = downlink.provisioning.start(log, audit.clone(), workers);
    let more = more.merge(provision::routes().with_state(provisioner.clone()));
    let more = more.merge(alert_test::routes().with_state(AlertTester::start(
        running_config.clone(),
        &alerts,
        relay,
    )));
    let retention_api = retention_http::RetentionApi::start(node, disks.retention.clone(), &storage);
    let [linked, reached, paired, viewed] = [(); 4].map(|()| hub.clone());
    let probing = quorum.clone();
    let surroundings = Surroundings {
        links: Box::new(move || linked.links()),
        has_majority: Box::new(move || reached.has_majority()),
        pairs: Box::new(move || paired.pairs()),
        forbidden: Box::new(move || probing.sites_with_forbidden_cameras()),
        config: running_config.clone(),
    };
    let fleet_api = FleetApi::start(node, retention_api.clone(), surroundings);
    workers.keep_running("retention of new sites", fleet_api.clone(), |api, worker| {
        Box::pin(fleet::plan::newcomers::run(api, worker))
    });
    let more = more.merge(fleet_http::routes().with_state(fleet_api));
    let view = deletions::FootageView {
        archive: vault.archive().read_only(),
        tails: tails.clone(),
        other_nodes: other_nodes.clone(),
        links: Box::new(move || viewed.links()),
    };
    let deletions = Deletions::start(node, retention_api.clone(), view);
    let more = more.merge(deletions::http::routes().with_state(deletions.clone()));
    let more = more.merge(retention_http::routes().with_state(retention_api));
    let more = more.merge(upkeep::http::routes().with_state(upkeep));
    let issuers = registrar.issuers().clone();
    let (requests, sites) = (downlink.fetch_requests.clone(), downlink.sites.clone());
    let fetches = fetch_requests::HubFetches::start(node, requests, sites, storage);
    let more = more.layer(axum::Extension(issuers.clone()));
    let observer = hub.clone();
    let encryption_api = encryption::http::EncryptionApi {
        keys: hub_keys,
        observe: Box::new(move |site| observer.observe(site)),
    };
    let more = more.merge(encryption::http::routes().with_state(Arc::new(encryption_api)));
    let more = more.merge(key_service::http::routes().with_state(store_keys));
    let more = more.merge(issuers::http::routes().with_state(issuers.clone()));
    let more = more.merge(fetch_requests::http::routes().with_state(fetches.clone()));
    let more = more.merge(updates::http::routes().with_state(updates));
    let authority = AuthoritySource { archive: vault.archive().read_only(), hub: hub.clone() };
    let more = more.merge(authority_file::routes().with_state(authority));
    let reporter = Reporter { hub: hub.clone(), drills: drills.clone(), retention: disks.retention.clone() };
    let more = more.merge(report::http::routes().with_state(reporter.clone()));
    let node_status = Arc::new(NodeStatus {
        alerts: alerts.clone(),
        deletions: deletions.clone(),
        cases: cases.clone(),
        downlink: downlink.clone(),
        quorum,
        drills,
        forwarder,
        disks: disks.clone(),
        footage_checks: FootageChecks::start(node, &hub, &disks),
        hub: hub.clone(),
        certificates,
        public_certificate: public_certificate.clone(),
        issuers,
        head_starts,
        stored_footage: StoredFootageCache::default(),
        watched_sites_max: (config.control.role == decide::control::NodeRole::Full)
            .then_some(config.policy.sites_max),
        workers: workers.clone(),
    });
    let [status, health, ready, metrics, report] = [(); 5].map(|()| node_status.clone());
    hub.start(Arc::new(move || report.report()), workers);
    let watched = node_status.clone();
    let watched: StatusSource = Arc::new(move || watched.status());
    alerts::watch::start(&alerts, watched.clone(), workers);
    let more = more.merge(silences::routes().with_state(silences::SilenceApi::new(&alerts, watched)));
    let more =
        more.merge(support::routes().with_state(SupportApi::start(provisioner, node_status.clone(), relay)));
    let more = more.merge(alerts::alarms::routes().with_state(alerts.clone()));
    let more = more.merge(nodes::routes().with_state(node_status));
    let is_witness = config.control.role != decide::control::NodeRole::Full;
    let intake = serve::EventIntake::new(serve::IntakePlace::Vault { is_witness });
    let posted = intake.clone();
    let rtsp = config.rtsp.clone().map(|settings| rtsp::Service::new(settings, config.http.clone()));
    let streamed = rtsp.clone();
    let served = ApiSources {
        archive: vault.archive().for_recorder(),
        live,
        tails: tails.clone(),
        status: Arc::new(move || Status::Hub(Box::new(status.status()))),
        unhealthy: Arc::new(move || health.unhealthy_reason()),
        metrics: Metrics::new(move |encoder| {
            metrics.encode_metrics(encoder);
            posted.encode_metrics(encoder);
            streamed.iter().for_each(|rtsp| rtsp.encode_metrics(encoder));
        }),
        scrub: disks.scrub_status,
        cameras: Arc::new(hub.clone()),
        role: DaemonRole::Hub,
    };
    let topics = crate::api::topics::all(log, hub, downlink.fetch_requests.clone());
    let long_labels = long_labels(log.clone());
    let accounts = Arc::new(AccountService::new(log.clone(), token, config.openid.clone(), cases.exports()));
    accounts::requirements::follow(node, &accounts);
    let cases: Arc<dyn HubCases> = Arc::new(cases);
    let more = more.merge(
        accounts::routes()
            .with_state(accounts.clone())
            .layer(axum::Extension(downlink.sites.clone()))
            .layer(axum::Extension(cases.clone())),
    );
    let more = more.merge(joining::routes().with_state(registrar.clone()));
    let scheme = if tls.is_some() { "https" } else { "http" };
    let url = registrar.public_url().unwrap_or_else(|| format!("{scheme}://{address}"));
    tokio::spawn(accounts::print_first_admin_link(accounts.clone(), url));
    let extras = DaemonRoutes {
        operations: more
            .layer(axum::middleware::from_fn_with_state(deletions, deletions::http::with_own_wait)),
        open_operations: accounts::public_routes()
            .with_state(accounts.clone())
            .merge(joining::public_routes().with_state(registrar)),
        authenticator: accounts,
        audit: Some(audit),
        holds: Some(holds),
        fetcher: Some(Arc::new(fetch_requests::CaseFetcher(fetches))),
        cases: Some(cases),
        intake,
        listener: ListenerInfo {
            is_https: tls.is_some(),
            trusted_proxies: config.http.trusted_proxies.clone().into(),
        },
        link_address,
        long_labels,
        topics,
        not_ready: Arc::new(move || ready.not_ready_reason()),
        workers: workers.clone(),
    };
    let DaemonApi { router, relayed, viewing } = serve::daemon_api(served, extras, Some(other_nodes.clone()));
    let stills = HubStills { nodes: other_nodes.clone(), api: relayed.clone() };
    let picture = move |site, camera, at| stills.clone().of_camera(site, camera, at).boxed();
    alerts::events::start(&alerts, vault.archive(), Arc::new(picture), workers);
    report::mail::ReportMailer { reporter, survey: relayed.survey(), alerts }.start(workers);
    other_nodes.serve(relayed, tails);
    let rtsp = rtsp.map(|rtsp| rtsp.start(viewing, workers));
    let shutdown = workers.shutdown_token();
    Ok(workers.spawn_graceful("HTTP API", |worker| async move {
        let meanwhile = tls.as_ref().map(serve::ReloadingCertificate::resolver);
        let public = public_certificate.serve(meanwhile, router.clone(), shutdown.clone());
        let own = async {
            if let Err(error) = serve::serve(listener, tls, router, shutdown.clone()).await {
                worker.fail(error);
            }
        };
        tokio::join!(own, public);
        if let Some(rtsp) = rtsp {
            shutdown.cancelled().await;
            rtsp.stop().await;
        }
    }))
}

/// Finds the stored labels that are longer than a new one may be. Release 0.3.0 has stored labels of any length.
fn long_labels(log: control_log::ControlLog) -> serve::LongLabelsFn {
    Arc::new(move |bytes| {
        let state = log.state();
        state.accounts().label_values().filter(|value| value.len() > bytes).cloned().collect()
    })
}

/// The operations that only a hub has.
fn routes(downlink: &Downlink, storage: &Storage, quorum: &Quorum, drills: &DrillService) -> OpenApiRouter {
    let Downlink { vault, sites, .. } = downlink;
    let archive = vault.archive();
    let backlog = backlog_lookup(view(downlink), storage.clone());
    let scrubs = scrubs::ScrubApiState {
        scrubs: downlink.scrubs.clone(),
        sites: sites.clone(),
        archive: archive.read_only(),
    };
    quorum::http::routes()
        .with_state(quorum.clone())
        .merge(people::review::routes().with_state(quorum.log().clone()))
        .merge(drills::http::routes().with_state(drills.clone()))
        .merge(serve::overview::reconcile::routes().with_state(backlog))
        .merge(scrubs::routes().with_state(scrubs))
}

/// The description of a hub's API, which contains that of a site.
pub fn openapi_document() -> serde_json::Value {
    let mut api = serve::archive_routes().into_openapi();
    for more in [
        quorum::http::routes().into_openapi(),
        people::review::routes().into_openapi(),
        nodes::routes().into_openapi(),
        alert_test::routes().into_openapi(),
        authority_file::routes().into_openapi(),
        drills::http::routes().into_openapi(),
        serve::overview::reconcile::routes().into_openapi(),
        fetch_requests::http::routes().into_openapi(),
        provision::routes().into_openapi(),
        key_service::http::routes().into_openapi(),
        encryption::http::routes().into_openapi(),
        scrubs::routes().into_openapi(),
        silences::routes().into_openapi(),
        alerts::alarms::routes().into_openapi(),
        support::routes().into_openapi(),
        report::http::routes().into_openapi(),
        retention_http::routes().into_openapi(),
        deletions::http::routes().into_openapi(),
        fleet_http::routes().into_openapi(),
        upkeep::http::routes().into_openapi(),
        updates::http::routes().into_openapi(),
        holds::http::routes().into_openapi(),
        joining::routes().into_openapi(),
        issuers::http::routes().into_openapi(),
        accounts::routes().into_openapi(),
    ] {
        api.merge(more);
    }
    let open = accounts::public_routes().into_openapi().merge_from(joining::public_routes().into_openapi());
    serve::openapi_document(&api, &open.merge_from(serve::link_routes().into_openapi()))
}

/// Whoever asks about the footage before some time is waiting for it, and needn't wait for the next regular upload as well.
fn backlog_lookup(view: BacklogPlanner, storage: Storage) -> serve::overview::reconcile::BacklogPlanLookup {
    Arc::new(move |site: &SiteId, before| {
        let report = view.report(site, before)?;
        let only_store_is_left =
            report.as_ref().is_some_and(|left| left.to_hub.segments == 0 && left.to_store.is_some());
        if only_store_is_left && before < wire::UnixMicros::MAX {
            storage.upload_now(site);
        }
        Ok(report)
    })
}

/// The sites' backlogs. Only the sites know their link rates.
fn view(downlink: &Downlink) -> BacklogPlanner {
    let (sites, keepers) = (downlink.sites.clone(), downlink.keepers.clone());
    let link = move |site: &SiteId| {
        let state = sites.state(site)?;
        let unlisted =
            (state.connected && !state.is_compared).then(|| "the site's list of its recordings".to_owned());
        let owes = state.cameras.iter().any(|stream| stream.owed_entries > 0);
        let unlisted = unlisted.or_else(|| owes.then(|| "footage around events".to_owned()));
        Some(LinkConditions {
            waits_for: unlisted.or_else(|| keepers.as_ref()?.waits_for_other_nodes(site)).unwrap_or_default(),
            connected: state.connected,
            to_site: state.restoring,
            lost_runs: keepers.as_ref().map(|keepers| keepers.lost_runs(site)).unwrap_or_default(),
            ..LinkConditions::default()
        })
    };
    let policies = downlink.policies.clone();
    BacklogPlanner {
        side: PlannerSide::Hub,
        archive: downlink.vault.archive().read_only(),
        rules: None,
        link: Arc::new(link),
        policies: Arc::new(move |site| policies.of(site)),
        backlog: BacklogCache::default(),
    }
}

/// Unfinished segments: of sites from the segment journal, of standbys on this node from memory.
pub(crate) struct HubTails {
    vault: Vault,
    live: Arc<LiveSegments>,
}

impl HubTails {
    pub(crate) fn new(vault: Vault, live: Arc<LiveSegments>) -> Self {
        Self { vault, live }
    }

    fn standby(&self, ledger: &LedgerId) -> Option<SiteId> {
        self.vault.archive().ledger(ledger).filter(|record| record.is_from_local_standby())?.site().ok()
    }
}

impl UnfinishedSegments for HubTails {
    fn tails(&self, site: &SiteId, stream: &StreamId) -> Vec<UnfinishedSpan> {
        let live = LiveUnfinishedSegments::new(self.live.clone(), site.clone()).tails(site, stream);
        let standbys = live.into_iter().filter(|tail| self.standby(&tail.ledger).is_some());
        self.vault.journal().of_stream(site, stream).into_iter().flat_map(runs).chain(standbys).collect()
    }

    fn read(&self, ledger: &LedgerId, segment: SegmentNumber, part: u32) -> Option<Bytes> {
        match self.standby(ledger) {
            Some(site) => LiveUnfinishedSegments::new(self.live.clone(), site).read(ledger, segment, part),
            None => self.vault.journal().read(ledger, segment, part).ok().flatten(),
        }
    }
}

/// The available runs of fragments of an open segment. What follows a missing fragment is shown, too, since
/// viewers want the latest picture; the missing part arrives with the backlog.
fn runs(tail: JournaledSegment) -> Vec<UnfinishedSpan> {
    let fragments: Vec<_> = tail.fragments.into_iter().filter(|fragment| fragment.part > 0).collect();
    let follow = |one: &JournaledFragment, next: &JournaledFragment| one.part + 1 == next.part;
    let span = |run: &[JournaledFragment]| {
        let tail_fragment =
            |one: &JournaledFragment| UnfinishedFragment { part: one.part, start: one.start, key: one.key };
        Some(UnfinishedSpan {
            ledger: tail.ledger.clone(),
            segment: tail.segment,
            start: run.first()?.start,
            end: run.last()?.end,
            fragments: run.iter().map(tail_fragment).collect(),
        })
    };
    fragments.chunk_by(follow).filter_map(span).collect()
}

#[cfg(test)]
mod tests {
    use wire::{OriginId, RangeSet, UnixMicros};

    use super::*;

    #[test]
    fn missing_parts_split_an_unfinished_segment_into_spans() {
        let at = |part: u32| UnixMicros(i64::from(part) * 1_000_000);
        let fragment = |part: u32| JournaledFragment { part, start: at(part), end: at(part + 1), key: true };
        let tail = JournaledSegment {
            site: SiteId::new("shop-1").unwrap(),
            ledger: LedgerId { origin: OriginId([1; 16]), stream: "till-1/main".parse().unwrap() },
            segment: SegmentNumber(7),
            parts: RangeSet::from(0..10),
            start: at(1),
            end: at(9),
            fragments: [0, 1, 2, 5, 6, 8].map(fragment).to_vec(),
        };
        let spans: Vec<_> =
            runs(tail).iter().map(|span| (span.start, span.end, span.fragments.len())).collect();
        assert_eq!(spans, [(at(1), at(3), 2), (at(5), at(7), 2), (at(8), at(9), 1)]);
    }
}
