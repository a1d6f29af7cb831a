//! What a site still has to send to its hub.

use std::sync::Arc;

use access::Right;
use api::status::Backlog;
use archive::Result;
use axum::Json;
use axum::extract::{Path, Query, State};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::{SiteId, UnixMicros};

use crate::guard::rights::{Reach, needs};
use crate::http::error::{ApiError, ErrorKind};

/// Returns the plan for a site, limited to segments that ended before a time. `None` if the site is unknown.
pub type BacklogPlanLookup = Arc<dyn Fn(&SiteId, UnixMicros) -> Result<Option<Backlog>> + Send + Sync>;

pub fn routes() -> OpenApiRouter<BacklogPlanLookup> {
    OpenApiRouter::default().routes(needs(Right::View, Reach::Site, routes!(get_backlog)))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct BacklogPlanQuery {
    /// Only segments that ended before this time: Unix time in microseconds.
    before_us: Option<i64>,
}

/// What the site still has to send to the hub, and what stays at the site
#[utoipa::path(
    get,
    path = "/sites/{site}/reconcile",
    tag = "sites",
    params(BacklogPlanQuery),
    responses((status = 200, body = Backlog)),
)]
async fn get_backlog(
    State(plan): State<BacklogPlanLookup>,
    Path(site): Path<String>,
    Query(until): Query<BacklogPlanQuery>,
) -> std::result::Result<Json<Backlog>, ApiError> {
    let unknown = |detail: String| ApiError::new(ErrorKind::UnknownSite, detail);
    let site = SiteId::new(site).map_err(|error| unknown(error.to_string()))?;
    let (of, before) = (site.clone(), until.before_us.map_or(UnixMicros::MAX, UnixMicros));
    let planned = tokio::task::spawn_blocking(move || plan(&of, before));
    let plan = planned.await.map_err(ApiError::internal)??;
    plan.map(Json).ok_or_else(|| unknown(format!("site `{site}` is unknown")))
}
