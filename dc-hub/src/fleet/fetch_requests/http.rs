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
use wire::{SiteId, StreamId};

use super::{FetchRequestRecord, FetchRequests, RANGE_MAX};
use crate::fleet::sites::SiteRegistry;

/// State shared by the request handlers.
#[derive(Clone)]
pub struct FetchApiState {
    pub requests: Arc<FetchRequests>,
    pub sites: Arc<SiteRegistry>,
}

pub fn routes() -> OpenApiRouter<FetchApiState> {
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
    State(shared): State<FetchApiState>,
    Path((site, camera)): Path<(String, String)>,
    Query(dry_run): Query<DryRun>,
    Json(new): Json<NewFetch>,
) -> Result<(Extension<AuditDetails>, Audited<FetchProgress>), ApiError> {
    let note = AuditDetails::of_footage(new.from_us, new.to_us);
    let Json(progress) = blocking(move || {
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
        let fetch = request(&shared.requests, &site, &stream, (from, to)).map_err(|refused| {
            let kind = match refused {
                super::FetchRefusal::NeverReplicated { .. } => ErrorKind::Refused,
                super::FetchRefusal::TooMany => ErrorKind::Busy,
            };
            ApiError::new(kind, refused.to_string())
        })?;
        shared.describe(&fetch)
    })
    .await?;
    let FetchView { site, camera, .. } = &progress.fetch;
    let message = format!("{site} sends {} of camera {camera}", human::bytes(progress.left.bytes));
    Ok((Extension(note), dry_run.outcome(progress, message)))
}

/// How far a fetch is
#[utoipa::path(get, path = "/fetches/{id}", tag = "footage", responses((status = 200, body = FetchProgress)))]
async fn get_fetch(
    State(shared): State<FetchApiState>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<u64>,
) -> Result<Json<FetchProgress>, ApiError> {
    blocking(move || shared.describe(&shared.find(&caller, id)?)).await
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
    State(shared): State<FetchApiState>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<u64>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<FetchProgress>, ApiError> {
    blocking(move || {
        let fetch = shared.find(&caller, id)?;
        if !caller.may(Right::Operate, &fetch.site) {
            return Err(serve::forbidden(&caller, &format!("operate site {}", fetch.site)));
        }
        if !dry_run.is_set() {
            shared.requests.forget(id);
        }
        let message = format!("fetch {id} from {} is cancelled; what has arrived stays", fetch.site);
        Ok(dry_run.outcome(shared.describe(&fetch)?.0, message))
    })
    .await
}

/// The fetches of all sites that you may see
#[utoipa::path(get, path = "/fetches", tag = "footage", responses((status = 200, body = FetchList)))]
async fn list_fetches(
    State(shared): State<FetchApiState>,
    Extension(caller): Extension<Caller>,
) -> Json<FetchList> {
    let mut fetches = shared.requests.all();
    fetches.retain(|fetch| caller.may(Right::View, &fetch.site));
    Json(FetchList { fetches: fetches.iter().map(view).collect() })
}

/// All fetches, for clients that follow changes.
pub fn views_by_id(requests: &FetchRequests) -> BTreeMap<String, Value> {
    let fetches = requests.all();
    fetches.iter().map(|fetch| (fetch.id.to_string(), json!(view(fetch)))).collect()
}

fn unknown() -> ApiError {
    ApiError::not_found("fetch not found on this node: old completed fetches are removed")
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    tokio::task::spawn_blocking(work).await.map_err(ApiError::internal)?
}

fn view(fetch: &FetchRequestRecord) -> FetchView {
    FetchView {
        id: fetch.id,
        site: fetch.site.clone(),
        camera: fetch.stream.camera().to_owned(),
        stream: fetch.stream.stream().to_owned(),
        from_us: fetch.from,
        to_us: fetch.to,
        asked_us: fetch.at,
        done: fetch.done,
    }
}

impl FetchApiState {
    fn find(&self, caller: &Caller, id: u64) -> Result<FetchRequestRecord, ApiError> {
        self.requests.get(id).filter(|fetch| caller.may(Right::View, &fetch.site)).ok_or_else(unknown)
    }

    fn knows(&self, site: &SiteId, stream: &StreamId) -> bool {
        let is_known =
            |names: &std::collections::BTreeMap<String, String>| names.contains_key(stream.camera());
        self.sites.state(site).is_some_and(|state| is_known(&state.names))
            || self.requests.archive.streams().contains(&(site.clone(), stream.clone()))
    }

    fn describe(&self, fetch: &FetchRequestRecord) -> Result<Json<FetchProgress>, ApiError> {
        let late = self.sites.delay_reason(&fetch.site);
        let progress = self.requests.progress(fetch, late.clone())?;
        Ok(Json(FetchProgress {
            fetch: FetchView { done: progress.is_over(), ..view(fetch) },
            connected: late.is_none(),
            late,
            pending: progress.pending,
            held: progress.held,
            left: progress.missing_amount,
            recorded_s: progress.totals.recorded.as_secs_f64(),
            gaps_s: progress.totals.gaps.as_secs_f64(),
        }))
    }
}
