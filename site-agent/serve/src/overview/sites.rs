//! All sites in one request.

use std::collections::BTreeMap;

use access::{Caller, Right};
use api::footage::{CameraCounts, SiteList, SiteState, SiteSummary};
use axum::extract::{Query, State};
use axum::{Extension, Json};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use wire::SiteId;

use crate::context::app::{ApiState, App, blocking};
use crate::context::camera_info::{FootageSummary, SiteStatus};
use crate::context::params::Flag;
use crate::http::error::ApiError;
use crate::http::page::PageQuery;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct SiteFilter {
    /// Only sites in this state.
    state: Option<SiteState>,
    /// Only sites with this label: `NAME=VALUE`.
    #[param(example = "region=north")]
    label: Option<String>,
    /// Only sites whose id or label `name` contains this, in any letter case.
    search: Option<String>,
    #[serde(default)]
    #[param(inline)]
    sort: Sort,
    /// Also return the last 24 hours of each site.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    strip: Flag,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Sort {
    /// The worst first.
    #[default]
    State,
    Name,
}

/// All sites, the worst first
///
/// A site whose state changes between two pages may be missing or occur twice.
#[utoipa::path(
    get,
    path = "/sites",
    tag = "sites",
    params(SiteFilter, PageQuery),
    responses((status = 200, body = SiteList)),
)]
pub(crate) async fn list_sites(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Query(filter): Query<SiteFilter>,
    Query(page): Query<PageQuery>,
) -> Result<Json<SiteList>, ApiError> {
    blocking(&shared, move |shared| Ok(Json(list(shared, &caller, &filter, &page)?))).await
}

fn list(
    shared: &ApiState,
    caller: &Caller,
    filter: &SiteFilter,
    page: &PageQuery,
) -> Result<SiteList, ApiError> {
    let label = filter
        .label
        .as_deref()
        .map(|label| label.split_once('=').ok_or_else(|| ApiError::invalid("label", "write NAME=VALUE")));
    let label = label.transpose()?;
    let search = filter.search.as_deref().map(str::to_lowercase);
    let is_found = |site: &SiteId, status: &SiteStatus, text: &str| {
        site.as_str().contains(text)
            || status.labels.get("name").is_some_and(|name| name.to_lowercase().contains(text))
    };
    let mut sites: Vec<_> = statuses(shared, caller)
        .into_iter()
        .filter(|(site, (status, _))| {
            filter.state.is_none_or(|state| status.state == state)
                && label.is_none_or(|(name, value)| status.labels.get(name).is_some_and(|own| own == value))
                && search.as_deref().is_none_or(|text| is_found(site, status, text))
        })
        .collect();
    let rank = |status: &SiteStatus| match filter.sort {
        Sort::State => status.state as u8,
        Sort::Name => 0,
    };
    sites.sort_by_key(|(_, (status, _))| rank(status)); // stable, so they stay sorted by name
    let total = sites.len();
    let (sites, next) = page.take(sites, |(site, (status, _))| format!("{}.{site}", rank(status)))?;
    let summary = |(site, (status, holdings)): (SiteId, (SiteStatus, FootageSummary))| SiteSummary {
        state: status.state,
        since_us: status.since,
        description: status.description,
        cameras: status.cameras,
        labels: status.labels,
        late: shared.served.cameras.late(&site),
        footage: holdings.describe(),
        figures: shared.served.cameras.figures(&site),
        strip: filter.strip.0.then(|| shared.strips.of(&site)).flatten(),
        is_copy: shared.is_partner_of(&site),
        site,
    };
    Ok(SiteList { sites: sites.into_iter().map(summary).collect(), total, next })
}

/// Sites in service, and others of which there is footage.
fn statuses(shared: &ApiState, caller: &Caller) -> BTreeMap<SiteId, (SiteStatus, FootageSummary)> {
    let in_service = shared.served.cameras.site_statuses().into_iter();
    let seen = in_service.filter(|(site, _)| caller.may(Right::View, site));
    let mut sites: BTreeMap<_, _> =
        seen.map(|(site, status)| (site, (status, FootageSummary::default()))).collect();
    for ((site, _), holdings) in shared.holdings(caller) {
        let unknown = || SiteStatus {
            state: SiteState::Unknown,
            since: None,
            description: "Not in service; its footage is kept".to_owned(),
            cameras: CameraCounts::default(),
            labels: BTreeMap::new(),
        };
        sites.entry(site).or_insert_with(|| (unknown(), FootageSummary::default())).1.add(&holdings);
    }
    sites
}
