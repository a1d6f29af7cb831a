//! HTTP API for updates of sites.

use std::sync::Arc;

use access::{Caller, Right};
use api::Outcome;
use api::status::human;
use api::updates::{NewUpdate, UpdateList, UpdateProgress, UploadedPackage};
use axum::body::{Body, HttpBody};
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use cluster::relay::NodeReach;
use cluster::sharing;
use decide::control::updates::{UpdateCommand, UpdateId, UpdateRefusal};
use futures::TryStreamExt;
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, needs};
use update::PACKAGE_BYTES_MAX;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::packages::{PackageError, TAKE};
use super::{Updates, request, view};

type App = State<Arc<Updates>>;

pub fn routes() -> OpenApiRouter<Arc<Updates>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(list_updates, begin_update)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(get_update, cancel_update)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(upload_package)))
}

impl From<PackageError> for ApiError {
    fn from(error: PackageError) -> Self {
        let kind = match error {
            PackageError::Empty | PackageError::Incomplete(_) => ErrorKind::InvalidRequest,
            PackageError::TooLarge => ErrorKind::TooLarge,
            PackageError::Busy => ErrorKind::Busy,
            PackageError::TooMany | PackageError::NoRoom | PackageError::Nowhere(_) => ErrorKind::Refused,
            PackageError::Damaged | PackageError::Disk(_) => ErrorKind::Internal,
        };
        Self::new(kind, error.to_string())
    }
}

fn refused(refusal: UpdateRefusal) -> ApiError {
    let is_unknown = matches!(refusal, UpdateRefusal::Unknown(_));
    ApiError::new(if is_unknown { ErrorKind::NotFound } else { ErrorKind::Refused }, refusal.to_string())
}

/// The last 20 updates of sites
#[utoipa::path(get, path = "/updates", tag = "sites", responses((status = 200, body = UpdateList)))]
async fn list_updates(State(updates): App) -> Json<UpdateList> {
    let sight = updates.sight().await;
    let state = updates.log.state();
    let all =
        state.updates().all().rev().map(|(id, update)| view::progress(&state, id, update, &sight).update);
    Json(UpdateList { updates: all.collect() })
}

/// How far each site of an update is
#[utoipa::path(get, path = "/updates/{id}", tag = "sites", responses((status = 200, body = UpdateProgress)))]
async fn get_update(State(updates): App, Path(id): Path<UpdateId>) -> Result<Json<UpdateProgress>, ApiError> {
    // Another node may have begun it a moment ago.
    if updates.log.state().updates().get(id).is_err() {
        sharing::current(&updates.log).await?;
    }
    updates.progress(id).await.map(Json)
}

/// Give the hub a package, for an update that is about to begin
///
/// The body is the package itself, of at most 512 MiB.
#[utoipa::path(
    post,
    path = "/updates/packages",
    tag = "sites",
    request_body(content = String, content_type = "application/octet-stream"),
    responses((status = 200, body = UploadedPackage)),
)]
async fn upload_package(
    State(updates): App,
    body: Body,
) -> Result<(Extension<AuditDetails>, Json<UploadedPackage>), ApiError> {
    if body.size_hint().lower() > PACKAGE_BYTES_MAX {
        return Err(PackageError::TooLarge.into());
    }
    let package = updates.packages.upload(body.into_data_stream().map_err(|error| error.to_string())).await?;
    let note = format!("a package of {} with the SHA-256 {}", human::bytes(package.bytes), package.hash);
    Ok((Extension(AuditDetails::new(note)), Json(package)))
}

/// Send signed packages to sites, which install them a few at a time
///
/// Upload the packages first; a dry run needs only their signatures. A chosen site that still waits in an earlier update leaves that one.
#[utoipa::path(
    post,
    path = "/updates",
    tag = "sites",
    request_body = NewUpdate,
    params(DryRun),
    responses((status = 200, body = Outcome<UpdateProgress>)),
)]
async fn begin_update(
    State(updates): App,
    Extension(caller): Extension<Caller>,
    Query(dry_run): Query<DryRun>,
    Json(new): Json<NewUpdate>,
) -> Result<Audited<UpdateProgress>, ApiError> {
    let state = sharing::current(&updates.log).await?;
    let (mut spec, sites) = request::check(&state, &new, caller.name(), wire::clock::wall())?;
    let preview = state.updates().preview(&spec, &sites).map_err(refused)?;
    let what = format!("version {} to {} ({})", spec.version, human::count(sites.len(), "site"), spec.chosen);
    if dry_run.is_set() {
        let progress = view::progress(&state, 0, &preview, &updates.sight().await);
        return Ok(dry_run.outcome(progress, format!("send {what}")));
    }
    for package in &mut spec.packages {
        package.bytes = updates.spread(&package.sha256).await?;
    }
    updates.tell(UpdateCommand::Begin { spec: spec.clone(), sites }).await?;
    let id =
        updates.log.state().updates().id_of(&spec).ok_or_else(|| ApiError::internal("the update is gone"))?;
    Ok(dry_run.outcome(updates.progress(id).await?, format!("update {id} sends {what}")))
}

/// Cancel an update, or dismiss one that has stopped. Sites that are installing finish
#[utoipa::path(
    delete,
    path = "/updates/{id}",
    tag = "sites",
    params(DryRun),
    responses((status = 200, body = Outcome<UpdateProgress>)),
)]
async fn cancel_update(
    State(updates): App,
    Extension(caller): Extension<Caller>,
    Path(id): Path<UpdateId>,
    Query(dry_run): Query<DryRun>,
) -> Result<Audited<UpdateProgress>, ApiError> {
    let state = sharing::current(&updates.log).await?;
    let update = state.updates().get(id).map_err(refused)?;
    if !update.may_be_cancelled() {
        return Err(refused(UpdateRefusal::Over(id)));
    }
    if !dry_run.is_set() {
        updates.tell(UpdateCommand::Cancel { id, by: caller.name().to_owned() }).await?;
    }
    let message =
        format!("update {id} to version {} is cancelled; no further site installs it", update.spec.version);
    Ok(dry_run.outcome(updates.progress(id).await?, message))
}

impl Updates {
    async fn progress(&self, id: UpdateId) -> Result<UpdateProgress, ApiError> {
        let sight = self.sight().await;
        let state = self.log.state();
        Ok(view::progress(&state, id, state.updates().get(id).map_err(refused)?, &sight))
    }

    /// Has every full node that is up take a package, and returns its size. Fails unless two have it, or the only one.
    async fn spread(&self, sha256: &str) -> Result<u64, ApiError> {
        let state = self.log.state();
        let up = Vec::from_iter(state.full_voters().filter(|node| self.relay.reach(*node) == NodeReach::Up));
        let (wanted, mut sizes, mut failures) = (up.len().clamp(1, 2), Vec::new(), Vec::new());
        for (node, taken) in self.relay.ask_all(up, TAKE, &sha256.to_owned()).await {
            match taken {
                Ok(bytes) => sizes.push(bytes),
                Err(error) => failures.push(format!("{}: {error}", self.relay.label(node))),
            }
        }
        sizes.get(wanted - 1).copied().ok_or_else(|| {
            let why = failures.first().map_or("no full node is up", String::as_str);
            ApiError::new(ErrorKind::Refused, format!("the hub can't keep the package safely. {why}"))
        })
    }
}
