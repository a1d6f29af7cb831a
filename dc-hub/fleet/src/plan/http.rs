//! HTTP API for the fleet. Any node answers, from its copy of the control log.

use std::sync::Arc;

use access::{Caller, Right};
use api::fleet::{
    ApplyFleet, ChangeSiteSettings, ExportFleet, FleetDescription, FleetHistory, FleetImport, FleetPlan,
    FleetRevision, FleetSettings, FleetStatus, ImportFleet, RollBackFleet, SiteSettingsView,
};
use api::pairs::{PairList, SetPartner};
use api::status::human;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::http::header;
use axum::response::IntoResponse;
use axum::{Extension, Json};
use custody::retention::at_sites::Knowledge;
use decide::SiteId;
use decide::control::ControlState;
use serve::{ApiError, AuditDetails, DryRun, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::cameras::Author;
use super::changes::{Changed, FleetApi, Terms, refused};
use super::delivery::{Contact, delivery};
use super::draft::Planned;
use super::present::{self, Present};
use super::protection::{self, NodeAddresses};
use super::settings::shown;
use super::steps::{self, Sight};
use super::{applied, described, partners, roll_back};

type App = State<Arc<FleetApi>>;

pub fn routes() -> OpenApiRouter<Arc<FleetApi>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(export_fleet)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(apply_fleet)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(import_fleet)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(roll_back_fleet)))
        .routes(needs(Right::View, Reach::AllSites, routes!(list_fleet_revisions)))
        .routes(needs(Right::View, Reach::AnySite, routes!(get_fleet_status)))
        .routes(needs(Right::View, Reach::Site, routes!(get_site_settings)))
        .routes(needs(Right::Administer, Reach::Site, routes!(change_site_settings)))
        .routes(needs(Right::View, Reach::AnySite, routes!(list_pairs)))
        .routes(needs(Right::Administer, Reach::Site, routes!(set_partner)))
        .routes(needs(Right::Administer, Reach::Site, routes!(remove_partner)))
        // `serve` has limited the body already.
        .layer(DefaultBodyLimit::disable())
}

/// All sites with their labels, settings and cameras, without passwords. Applying it changes nothing
#[utoipa::path(get, path = "/fleet", tag = "sites", params(ExportFleet), responses((status = 200, body = FleetDescription)))]
async fn export_fleet(
    State(api): App,
    Query(asked): Query<ExportFleet>,
) -> Result<Json<FleetDescription>, ApiError> {
    let state = api.log.state();
    let mut fleet = tokio::task::spawn_blocking(move || present::description(&state))
        .await
        .map_err(ApiError::internal)?;
    if asked.camera_networks != Some(true) {
        fleet.sites.iter_mut().for_each(|site| site.camera_networks = None);
    }
    Ok(Json(fleet))
}

/// Change sites, labels, settings and cameras to match a description of at most 64 MiB
#[utoipa::path(
    post,
    path = "/fleet",
    tag = "sites",
    request_body = ApplyFleet,
    responses((status = 200, body = FleetPlan)),
)]
async fn apply_fleet(
    State(api): App,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<ApplyFleet>,
) -> Changed {
    let ApplyFleet { accept_deletion, base_revision, dry_run, .. } = asked;
    let terms = Terms { author: Author::now(caller.name(), dry_run), accept_deletion, base_revision };
    let node = api.addresses();
    api.change(terms, move |state, author| {
        Ok(with_unprotected(state, described::plan(state, &asked, author).map_err(invalid)?, &node))
    })
    .await
}

/// Make a description of a spreadsheet (CSV) or of `fleet.toml`, of at most 32 MiB. Changes nothing
#[utoipa::path(
    post,
    path = "/fleet/import",
    tag = "sites",
    params(ImportFleet),
    request_body(content = String, content_type = "application/octet-stream"),
    responses((status = 200, body = FleetImport)),
)]
async fn import_fleet(
    State(api): App,
    Query(asked): Query<ImportFleet>,
    file: Bytes,
) -> Result<impl IntoResponse, ApiError> {
    let turn = api.turn().await;
    let reading = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        fleet_file::read_upload(&file, &asked)
    });
    let read = reading.await.map_err(ApiError::internal)?;
    let found = match &read.fleet {
        Some(fleet) => human::count(fleet.sites.len(), "site"),
        None => "mistakes".to_owned(),
    };
    let audited = Extension(AuditDetails::new(format!("reads a file with {found}, and changes nothing")));
    // The answer has passwords.
    Ok((audited, [(header::CACHE_CONTROL, "no-store")], Json(read)))
}

/// Restore what the latest revisions of the fleet have replaced, as a new revision
#[utoipa::path(
    post,
    path = "/fleet/rollback",
    tag = "sites",
    request_body = RollBackFleet,
    responses((status = 200, body = FleetPlan)),
)]
async fn roll_back_fleet(
    State(api): App,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<RollBackFleet>,
) -> Changed {
    let RollBackFleet { to, accept_deletion, base_revision, dry_run } = asked;
    let terms = Terms { author: Author::now(caller.name(), dry_run), accept_deletion, base_revision };
    let node = api.addresses();
    api.change(terms, move |state, author| {
        Ok(with_unprotected(state, roll_back::plan(state, to, author).map_err(refused)?, &node))
    })
    .await
}

/// Only for callers who may see all sites.
fn with_unprotected(state: &ControlState, mut planned: Planned, node: &NodeAddresses) -> Planned {
    planned.plan.unprotected = protection::unprotected(state, &planned, node);
    planned
}

/// The revisions of the fleet that can be rolled back
#[utoipa::path(get, path = "/fleet/history", tag = "sites", responses((status = 200, body = FleetHistory)))]
async fn list_fleet_revisions(State(api): App) -> Json<FleetHistory> {
    let state = api.log.state();
    let revisions = state.fleet().history().iter().rev().map(|one| FleetRevision {
        revision: one.number,
        by: one.by.clone(),
        at_us: one.at,
        message: format!("{}{}", one.message, if one.is_complete { "" } else { " (incomplete)" }),
    });
    Json(FleetHistory { revisions: revisions.collect() })
}

/// Whether the sites that you may see have the settings and cameras that the hub has set for them, and what each needs next
#[utoipa::path(get, path = "/fleet/status", tag = "sites", responses((status = 200, body = FleetStatus)))]
async fn get_fleet_status(
    State(api): App,
    Extension(caller): Extension<Caller>,
) -> Result<Json<FleetStatus>, ApiError> {
    tokio::task::spawn_blocking(move || Json(fleet_status(&api, &caller))).await.map_err(ApiError::internal)
}

fn fleet_status(api: &FleetApi, caller: &Caller) -> FleetStatus {
    let (state, links, has_majority) = (api.log.state(), api.links(), api.has_majority());
    let sites = present::sites(&state)
        .filter(|site| caller.may(Right::View, &site.id))
        .map(|site| delivery(&state, &site, Contact::new(links.get(&site.id), has_majority)));
    let sight = Sight { links: &links, has_majority, forbidden: api.forbidden(), now: wire::clock::wall() };
    let mut next_steps = steps::rollout(&state, &sight).next_steps;
    next_steps.retain(|site, _| SiteId::new(site).is_ok_and(|site| caller.may(Right::View, &site)));
    FleetStatus { revision: state.fleet().revision(), sites: sites.collect(), next_steps }
}

/// What the hub has set for a site, and whether the site has it
#[utoipa::path(
    get,
    path = "/sites/{site}/settings",
    tag = "sites",
    responses((status = 200, body = SiteSettingsView)),
)]
async fn get_site_settings(
    State(api): App,
    Path(site): Path<SiteId>,
) -> Result<Json<SiteSettingsView>, ApiError> {
    let state = api.log.state();
    let site = existing(&state, &site)?;
    let ignores = site.plan().ignore_profiles;
    let profiles = state.fleet().profiles().iter().filter(|one| !ignores && one.matches(&site.labels));
    let links = api.links();
    let configured = api.configured_retention(&state);
    let known = Knowledge { state: &state, links: &links, configured, now: wire::clock::wall() };
    let mut combined = site.settings();
    combined.hub.age = combined.hub.age.or(state.retention_rules().default.age);
    let held = site.planned.into_iter().flat_map(|planned| &planned.held);
    Ok(Json(SiteSettingsView {
        planned_cameras: held.map(|(id, camera)| (id.clone(), camera.name.clone())).collect(),
        own: shown(&site.own()),
        combined: shown(&combined),
        applied: applied::settings(&site, &known),
        profiles: profiles.map(|profile| profile.name.clone()).collect(),
        delivery: delivery(&state, &site, Contact::new(links.get(&site.id), api.has_majority())),
    }))
}

/// Replace a site's own settings. Its retention at the hub, its priority and its line's rate need an administrator of the whole hub
#[utoipa::path(
    put,
    path = "/sites/{site}/settings",
    tag = "sites",
    request_body = ChangeSiteSettings,
    responses((status = 200, body = FleetPlan)),
)]
async fn change_site_settings(
    State(api): App,
    Path(site): Path<SiteId>,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<ChangeSiteSettings>,
) -> Changed {
    let ChangeSiteSettings { settings, accept_deletion, dry_run } = asked;
    let terms = Terms { author: Author::now(caller.name(), dry_run), accept_deletion, base_revision: None };
    let may_change_hub = caller.has_right_globally(Right::Administer);
    api.change(terms, move |state, author| {
        if existing(state, &site)?.is_out_of_service() {
            return Err(refused(format!("site {site} is out of service: see `holdfast why {site}`")));
        }
        let planned = described::plan_site(state, &site, &settings, author).map_err(invalid)?;
        let mut keys = planned.plan.changes.iter().filter_map(|change| change.key.as_deref());
        // Repeating what the site has already only changes where it is noted.
        let shared =
            |of: &FleetSettings| (of.hub_keep_days_max, of.hub_keep_gb_max, of.priority, of.uplink_mbit);
        let is_repeated = shared(&settings) == shared(&shown(&existing(state, &site)?.own()));
        let is_shared = |key: &&str| {
            !(is_repeated && key.starts_with("own."))
                && (key.trim_start_matches("own.").starts_with("hub_")
                    || key.ends_with("priority")
                    || key.ends_with("uplink_mbit"))
        };
        if let Some(key) = keys.find(is_shared).filter(|_| !may_change_hub) {
            let detail = format!("this changes `{key}`, which needs an administrator of the whole hub");
            return Err(ApiError::new(ErrorKind::Forbidden, detail));
        }
        Ok(planned)
    })
    .await
}

/// The pairs of the sites that you may see, and whether both machines record each camera
#[utoipa::path(get, path = "/pairs", tag = "sites", responses((status = 200, body = PairList)))]
async fn list_pairs(State(api): App, Extension(caller): Extension<Caller>) -> Json<PairList> {
    let mut pairs = api.pairs();
    pairs.retain(|pair| SiteId::new(&pair.site).is_ok_and(|site| caller.may(Right::View, &site)));
    Json(PairList { pairs })
}

/// Let another site's machine record this site's cameras as well. Needs an administrator of both sites
#[utoipa::path(
    put,
    path = "/sites/{site}/partner",
    tag = "sites",
    request_body = SetPartner,
    responses((status = 200, body = FleetPlan)),
)]
async fn set_partner(
    State(api): App,
    Path(site): Path<SiteId>,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<SetPartner>,
) -> Changed {
    let terms = partner_terms(&caller, asked.dry_run);
    api.change(terms, move |state, author| {
        let earlier = state.planned_partner(&site).map(|earlier| &earlier.site);
        earlier
            .into_iter()
            .chain([&asked.partner.site])
            .try_for_each(|one| check_administers(&caller, one))?;
        if existing(state, &site)?.is_out_of_service() {
            return Err(refused(format!("site {site} is out of service: see `holdfast why {site}`")));
        }
        partners::plan(state, &site, Some(&asked.partner), author).map_err(invalid)
    })
    .await
}

/// End a site's pair. Needs an administrator of both sites
#[utoipa::path(
    delete,
    path = "/sites/{site}/partner",
    tag = "sites",
    params(DryRun),
    responses((status = 200, body = FleetPlan)),
)]
async fn remove_partner(
    State(api): App,
    Path(site): Path<SiteId>,
    Extension(caller): Extension<Caller>,
    Query(dry_run): Query<DryRun>,
) -> Changed {
    api.change(partner_terms(&caller, dry_run.is_set()), move |state, author| {
        existing(state, &site)?;
        state.planned_partner(&site).map_or(Ok(()), |partner| check_administers(&caller, &partner.site))?;
        partners::plan(state, &site, None, author).map_err(invalid)
    })
    .await
}

fn partner_terms(caller: &Caller, dry_run: bool) -> Terms {
    Terms { author: Author::now(caller.name(), dry_run), accept_deletion: false, base_revision: None }
}

fn check_administers(caller: &Caller, partner: &SiteId) -> Result<(), ApiError> {
    caller.may(Right::Administer, partner).then_some(()).ok_or_else(|| {
        let detail = format!(
            "this also changes what site {partner} records, so it needs an administrator of both sites"
        );
        ApiError::new(ErrorKind::Forbidden, detail)
    })
}

fn existing<'a>(state: &'a ControlState, site: &SiteId) -> Result<Present<'a>, ApiError> {
    Some(Present::of(state, site)).filter(Present::exists).ok_or_else(|| {
        ApiError::new(
            ErrorKind::UnknownSite,
            format!("site {site} has neither joined this hub nor is it planned"),
        )
    })
}

fn invalid(errors: String) -> ApiError {
    ApiError::new(ErrorKind::InvalidRequest, errors)
}
