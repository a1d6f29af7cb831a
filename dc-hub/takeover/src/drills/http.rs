//! HTTP API for drills.

use std::collections::BTreeSet;

use access::{Caller, Right};
use api::Outcome;
use api::drills::{
    DrillDetails, DrillList, DrillOutcome, DrillRequest, DrillSummary, Report, StopDrill, StoppedDrill,
};
use api::status::human;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use decide::SiteId;
use serde::Deserialize;
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, needs};
use service::metrics::Encoder;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::gather::{Gathered, Wanted, WantedDrills};
use super::summary::{KnownDrills, summarize};
use super::{DrillService, picture, requests, steps};

/// Number of drills on a page of the list.
const LISTED_MAX: usize = 100;

pub fn routes() -> OpenApiRouter<DrillService> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(list_drills)))
        .routes(needs(Right::Operate, Reach::AnySite, routes!(start_drill)))
        .routes(needs(Right::View, Reach::AnySite, routes!(get_drill)))
        .routes(needs(Right::View, Reach::AnySite, routes!(get_drill_picture)))
        .routes(needs(Right::Operate, Reach::AnySite, routes!(stop_drill)))
}

/// Simulate a failure, to see whether the standby would take over
#[utoipa::path(
    post,
    path = "/drills",
    tag = "drills",
    request_body = DrillRequest,
    responses((status = 200, body = DrillOutcome)),
)]
async fn start_drill(
    State(drills): State<DrillService>,
    Extension(caller): Extension<Caller>,
    Json(mut asked): Json<DrillRequest>,
) -> Result<(Extension<AuditDetails>, Json<DrillOutcome>), ApiError> {
    asked.by = caller.acting_as(&asked.by);
    let may = |site: &SiteId| caller.may(Right::Operate, site);
    if let Some(site) = asked.sites.iter().find(|site| !may(site)) {
        return Err(serve::forbidden(&caller, &format!("operate site {site}")));
    }
    if asked.sites.is_empty() && !caller.has_right_globally(Right::Operate) {
        let state = drills.log().state();
        let own = state.sites().iter().filter(|(name, site)| may(name) && !site.revoked);
        asked.sites = own.map(|(name, _)| name.clone()).collect();
        if asked.sites.is_empty() {
            return Err(ApiError::new(ErrorKind::Refused, "no site that you may operate is in service"));
        }
    }
    let outcome = drills.request_drill(asked).await.map_err(|why| ApiError::new(ErrorKind::Refused, why))?;
    let site = outcome.sites.keys().next().filter(|_| outcome.sites.len() == 1).cloned();
    let note = AuditDetails { site, ..AuditDetails::new(format!("drill {}", outcome.id)) };
    Ok((Extension(note), Json(outcome)))
}

/// End a drill before its time, at the sites that you may operate
#[utoipa::path(
    post,
    path = "/drills/{id}/stop",
    tag = "drills",
    request_body = StopDrill,
    params(DryRun),
    responses((status = 200, body = Outcome<StoppedDrill>)),
)]
async fn stop_drill(
    State(drills): State<DrillService>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
    Query(dry_run): Query<DryRun>,
    Json(StopDrill { by }): Json<StopDrill>,
) -> Result<Audited<StoppedDrill>, ApiError> {
    let mut running = requests::running(&drills.log().state(), &id);
    running.retain(|site, _| caller.may(Right::Operate, site));
    if running.is_empty() {
        return Err(ApiError::not_found("no such drill is running at a site that you may operate"));
    }
    let message = format!("requested to stop drill {id} at {}", human::count(running.len(), "site"));
    let sites = match dry_run.is_set() {
        true => running.into_keys().map(|site| (site, "this is a dry run".to_owned())).collect(),
        false => drills
            .stop(&running, &caller.acting_as(&by))
            .await
            .map_err(|(kind, why)| ApiError::new(kind, why))?,
    };
    Ok(dry_run.outcome(StoppedDrill { id, sites }, message))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct DrillFilter {
    /// Only drills of this site, with its figures alone.
    #[param(value_type = Option<String>)]
    site: Option<SiteId>,
    /// Continue where a page ended: its `next`.
    cursor: Option<String>,
}

/// The latest drills and their results
#[utoipa::path(get, path = "/drills", tag = "drills", params(DrillFilter), responses((status = 200, body = DrillList)))]
async fn list_drills(
    State(drills): State<DrillService>,
    Extension(caller): Extension<Caller>,
    Query(filter): Query<DrillFilter>,
) -> Result<Json<DrillList>, ApiError> {
    let is_visible =
        |site: &SiteId| filter.site.as_ref().is_none_or(|only| only == site) && caller.may(Right::View, site);
    let latest = WantedDrills::Latest { before: filter.cursor.clone(), count: LISTED_MAX };
    let mut gathered = gather(&drills, latest, &caller, filter.site.as_ref()).await?;
    let known = KnownDrills::all(drills.log());
    let mut ids: BTreeSet<String> = gathered.reports.keys().cloned().collect();
    ids.extend(known.drill_specs().map(|order| order.id.clone()));
    let complete_from = gathered.complete_from.take();
    let is_on_page = |id: &&String| {
        filter.cursor.as_ref().is_none_or(|cursor| *id < cursor) && Some(*id) >= complete_from.as_ref()
    };
    let found = ids.iter().rev().filter(is_on_page);
    let found = found.filter_map(|id| Some((id, results(&mut gathered, &known, id, &is_visible)?.0)));
    let (ids, drills): (Vec<&String>, Vec<_>) = found.take(LISTED_MAX).unzip();
    let next = ids.get(LISTED_MAX - 1).copied().cloned().or(complete_from.clone());
    Ok(Json(DrillList { drills, next }))
}

/// The reports that the caller may see.
async fn gather(
    service: &DrillService,
    drills: WantedDrills,
    caller: &Caller,
    only: Option<&SiteId>,
) -> Result<Gathered, ApiError> {
    let sites = (only.is_some() || !caller.has_right_globally(Right::View)).then(|| {
        let state = service.log().state();
        let all = only.map_or_else(|| state.sites().keys().collect(), |site| vec![site]);
        all.into_iter().filter(|site| caller.may(Right::View, site)).cloned().collect()
    });
    service.gather(Wanted { drills, sites }).await.map_err(ApiError::internal)
}

/// `None` if the drill involved no visible site.
fn results(
    gathered: &mut Gathered,
    known: &KnownDrills,
    id: &str,
    is_visible: &dyn Fn(&SiteId) -> bool,
) -> Option<(DrillSummary, Vec<Report>)> {
    let reports = gathered.reports.remove(id).unwrap_or_default();
    let mut elsewhere = known.remote_reports(id, &reports);
    elsewhere.retain(|site, _| SiteId::new(site).is_ok_and(|site| is_visible(&site)));
    (!reports.is_empty() || !elsewhere.is_empty()).then(|| (summarize(id, &reports, &elsewhere), reports))
}

/// A drill with the report of each site
#[utoipa::path(get, path = "/drills/{id}", tag = "drills", responses((status = 200, body = DrillDetails)))]
async fn get_drill(
    State(drills): State<DrillService>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
) -> Result<Json<DrillDetails>, ApiError> {
    let is_visible = |site: &SiteId| caller.may(Right::View, site);
    // The log first: a result is recorded there after its report is stored.
    let known = KnownDrills::all(drills.log());
    let running = requests::running(&drills.log().state(), &id).into_keys().filter(is_visible).collect();
    let mut gathered = gather(&drills, WantedDrills::One(id.clone()), &caller, None).await?;
    let Some((summary, reports)) = results(&mut gathered, &known, &id, &is_visible) else {
        return Err(match gathered.unasked {
            Some(why) => {
                ApiError::new(ErrorKind::NodeDown, format!("no node that answers has this drill, and {why}"))
            }
            None => ApiError::not_found("no node has a report of this drill"),
        });
    };
    let measured = gathered.measured.into_iter().filter(|(_, of)| *of == id);
    let measured = measured.map(|(site, _)| site).filter(is_visible).collect();
    let reports = reports.into_iter().map(steps::with_steps).collect();
    Ok(Json(DrillDetails { summary, running, measured, reports }))
}

/// One site's part in a drill, as a picture
#[utoipa::path(
    get,
    path = "/drills/{id}/{picture}",
    tag = "drills",
    responses((status = 200, body = String, content_type = "image/svg+xml")),
)]
async fn get_drill_picture(
    drills: State<DrillService>,
    caller: Extension<Caller>,
    Path((id, name)): Path<(String, String)>,
) -> Result<Response, ApiError> {
    let Json(details) = get_drill(drills, caller, Path(id)).await?;
    let is_wanted = |report: &&Report| name.strip_suffix(".svg") == Some(report.site.as_str());
    let report = details.reports.iter().map(|with_steps| &with_steps.report).find(is_wanted);
    let report = report
        .ok_or_else(|| ApiError::not_found("no node that answers has a report of this site in this drill"))?;
    Ok(([(header::CONTENT_TYPE, "image/svg+xml")], picture::draw(report)).into_response())
}

impl DrillService {
    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let (state, now) = (self.log().state(), wire::clock::wall());
        let sites = || state.sites().iter().filter(|(_, site)| !site.revoked);
        metrics
            .gauge("holdfast_drill_last_good_age_seconds", "Time since the last successful drill, if any.")
            .values(sites().filter_map(|(name, site)| {
                Some(([("site", name.as_str())], now.since(site.last_passed_drill?).as_secs()))
            }));
        let lasts = sites()
            .flat_map(|(name, site)| site.last_drills.iter().map(move |(kind, last)| (name, kind, last)));
        metrics.gauge("holdfast_drill_last_ok", "1 if the site's last drill of this kind succeeded.").values(
            lasts.filter_map(|(name, kind, last)| {
                Some(([("site", name.as_str()), ("kind", kind.name())], u32::from(last.passed?)))
            }),
        );
    }
}
