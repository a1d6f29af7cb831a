//! HTTP API for fetch requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::{Caller, Right};
use api::Outcome;
use api::fetches::{FetchList, FetchProgress, FetchView, NewFetch};
use api::status::human;
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use serde_json::{Value, json};
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::{SiteId, StreamId, TimeRange};

use super::hub::{HubFetches, Located, view};
use super::{FetchRequests, RANGE_MAX};

pub fn routes() -> OpenApiRouter<Arc<HubFetches>> {
    OpenApiRouter::default()
        .routes(needs(Right::Operate, Reach::Site, routes!(fetch_footage)))
        .routes(needs(Right::View, Reach::AnySite, routes!(list_fetches)))
        .routes(needs(Right::View, Reach::AnySite, routes!(get_fetch)))
        .routes(needs(Right::Operate, Reach::AnySite, routes!(cancel_fetch)))
}

/// Have a site send footage that stays there otherwise
#[utoipa::path(
    post,
    path = "/sites/{site}/cameras/{camera}/fetch",
    tag = "footage",
    request_body = NewFetch,
    params(DryRun),
    responses((status = 200, body = Outcome<FetchProgress>)),
)]
async fn fetch_footage(
    State(shared): State<Arc<HubFetches>>,
    Extension(caller): Extension<Caller>,
    Path((site, camera)): Path<(String, String)>,
    Query(dry_run): Query<DryRun>,
    Json(new): Json<NewFetch>,
) -> Result<(Extension<AuditDetails>, Audited<FetchProgress>), ApiError> {
    let note = AuditDetails::of_footage(new.from_us, new.to_us);
    let hub = shared.clone();
    let fetch = blocking(move || {
        let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        let stream =
            StreamId::new(&camera, &new.stream).map_err(|error| ApiError::invalid("stream", error))?;
        let (from, to) = (new.from_us, new.to_us.min(wire::clock::wall()));
        if from >= to {
            return Err(ApiError::invalid("from_us", "must be before to_us and not in the future"));
        }
        if to.since(from) > RANGE_MAX {
            let hours = RANGE_MAX.as_secs() / 3600;
            return Err(ApiError::invalid("to_us", format!("at most {hours} hours after from_us")));
        }
        if !shared.knows(&site, &stream) {
            let detail = format!("{site}/{stream} is not known here");
            return Err(ApiError::new(ErrorKind::UnknownCamera, detail));
        }
        let request = if dry_run.is_set() { FetchRequests::preview } else { FetchRequests::request };
        request(&shared.requests, caller.name(), &site, &stream, TimeRange::new(from, to)).map_err(
            |refused| {
                let kind = match &refused {
                    super::FetchRefusal::NeverReplicated { .. } => ErrorKind::Refused,
                    super::FetchRefusal::TooMany(refusal) if refusal.is_own() => ErrorKind::TooManyRequests,
                    super::FetchRefusal::TooMany(_) => ErrorKind::Busy,
                };
                ApiError::new(kind, refused.to_string())
            },
        )
    })
    .await?;
    let located = if dry_run.is_set() { Located { fetch, file_of: None } } else { hub.share(fetch).await };
    let progress = hub.progress(&located).await?;
    let FetchView { site, camera, .. } = &progress.fetch;
    let message = format!("{site} sends {} of camera {camera}", human::bytes(progress.left.bytes));
    Ok((Extension(note), dry_run.outcome(progress, message)))
}

/// How far a fetch is
#[utoipa::path(get, path = "/fetches/{id}", tag = "footage", responses((status = 200, body = FetchProgress)))]
async fn get_fetch(
    State(shared): State<Arc<HubFetches>>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<u64>,
) -> Result<Json<FetchProgress>, ApiError> {
    shared.progress(&shared.find(&caller, id).await?).await.map(Json)
}

/// Stop fetching. What has arrived stays
#[utoipa::path(
    delete,
    path = "/fetches/{id}",
    tag = "footage",
    params(DryRun),
    responses((status = 200, body = Outcome<FetchProgress>)),
)]
async fn cancel_fetch(
    State(shared): State<Arc<HubFetches>>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<u64>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<FetchProgress>, ApiError> {
    let located = shared.find(&caller, id).await?;
    let site = &located.fetch.site;
    if !caller.may(Right::Operate, site) {
        return Err(serve::forbidden(&caller, &format!("operate site {site}")));
    }
    if !dry_run.is_set() {
        shared.cancel(&located).await?;
    }
    let message = format!("fetch {id} from {site} is cancelled; what has arrived stays");
    Ok(dry_run.outcome(shared.progress(&located).await?, message))
}

/// The fetches of all sites that you may see
#[utoipa::path(get, path = "/fetches", tag = "footage", responses((status = 200, body = FetchList)))]
async fn list_fetches(
    State(shared): State<Arc<HubFetches>>,
    Extension(caller): Extension<Caller>,
) -> Json<FetchList> {
    let mut fetches = shared.all().await;
    fetches.retain(|one| caller.may(Right::View, &one.fetch.site));
    Json(FetchList { fetches: fetches.iter().map(|one| view(&one.fetch)).collect() })
}

/// All fetches, for clients that follow changes.
pub fn views_by_id(requests: &FetchRequests) -> BTreeMap<String, Value> {
    let fetches = requests.all();
    fetches.iter().map(|fetch| (fetch.id.to_string(), json!(view(fetch)))).collect()
}

fn unknown() -> ApiError {
    ApiError::not_found("fetch not found: old completed fetches are removed")
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    tokio::task::spawn_blocking(work).await.map_err(ApiError::internal)?
}

impl HubFetches {
    async fn find(&self, caller: &Caller, id: u64) -> Result<Located, ApiError> {
        let is_meant = |one: &Located| one.fetch.id == id && caller.may(Right::View, &one.fetch.site);
        self.all().await.into_iter().find(is_meant).ok_or_else(unknown)
    }

    /// A new keeper knows a site's cameras only from the control log, until the site has connected to it.
    fn knows(&self, site: &SiteId, stream: &StreamId) -> bool {
        let is_known =
            |names: &std::collections::BTreeMap<String, String>| names.contains_key(stream.camera());
        let state = self.log.state();
        let mut registered = state.site(site).into_iter().flat_map(|site| site.cameras.keys());
        registered.any(|camera| camera.local() == stream.camera())
            || self.sites.state(site).is_some_and(|state| is_known(&state.names))
            || self.requests.archive.streams().contains(&(site.clone(), stream.clone()))
    }
}
