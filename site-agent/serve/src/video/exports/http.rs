//! HTTP API for exports that go on by themselves.

use access::Caller;
use api::Outcome;
use api::footage::{ExportList, Job, JobState};
use api::status::human;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};

use super::files;
use crate::context::app::{ApiState, App, blocking};
use crate::context::dry_run::DryRun;
use crate::guard::auth::Identity;
use crate::guard::rights::ExportOwner;
use crate::guard::{revocation, sight};
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};

/// Exports that you have started, or that are shared with you; an administrator sees all
#[utoipa::path(get, path = "/exports", tag = "footage", responses((status = 200, body = ExportList)))]
pub(crate) async fn list_exports(
    State(shared): App,
    Extension(caller): Extension<Caller>,
) -> Json<ExportList> {
    let mut exports =
        Vec::from_iter(shared.all_exports().into_iter().filter_map(|job| as_shown(job, &caller)));
    exports.sort_by_key(|job| std::cmp::Reverse(job.created_us));
    Json(ExportList { exports, nodes_down: Vec::new() })
}

/// How far an export is
#[utoipa::path(get, path = "/exports/{id}", tag = "footage", responses((status = 200, body = Job)))]
pub(crate) async fn get_export(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
) -> Result<Json<Job>, ApiError> {
    find_shown(&shared, &caller, &id).map(Json)
}

/// Stop an export, or delete its files
#[utoipa::path(
    delete,
    path = "/exports/{id}",
    tag = "footage",
    params(DryRun),
    responses((status = 200, body = Outcome<Job>)),
)]
pub(crate) async fn delete_export(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
    Query(dry_run): Query<DryRun>,
) -> Result<Response, ApiError> {
    let _alone = shared.exports.pause_changes().await;
    let job = find(&shared, &caller, &id)?;
    let links = if job.links.is_empty() { "" } else { " with its links" };
    let hold = job.hold.as_ref().map(|hold| format!(", and hold {} is not released", hold.numbers()));
    let (site, hold) = (&job.site, hold.unwrap_or_default());
    let mut message = format!("export {id} of {site} is deleted{links}; the recordings are kept{hold}");
    let wait = shared.cases.as_ref().map(|hub| hub.shorten_after()).unwrap_or_default();
    if !wait.is_zero() && shared.hub_of(&job).is_some() {
        let wait = human::duration(wait);
        message += &format!(
            ". Its files go after a wait of {wait}; until then `holdfast deletions cancel` brings it back"
        );
    } else if !wait.is_zero() && job.case.is_some() && job.state == JobState::Done {
        let detail = "the hub hasn't taken this case over yet, so its deletion couldn't wait: try again, or see `holdfast status`";
        return Err(ApiError::new(ErrorKind::NotDecided, detail));
    }
    if !dry_run.is_set() {
        if let Some(hub) = shared.hub_of(&job) {
            hub.delete(id, caller.name().to_owned()).await?;
        } else {
            blocking(&shared, move |shared| shared.exports.delete(&id).map_err(ApiError::internal)).await?;
        }
    }
    let site = job.site.clone();
    let mut response = dry_run.outcome(job, message).into_response();
    response.extensions_mut().get_or_insert_default::<AuditDetails>().site = Some(site);
    Ok(response)
}

/// Download a file of an export
///
/// Besides its videos and their viewing copies, an export has `verify.html`, a page that checks them offline. Once it is done, it has the printable
/// `report.html`, and `all.zip` with all of these.
#[utoipa::path(
    get,
    path = "/exports/{id}/files/{name}",
    tag = "footage",
    responses((status = 200, content((String = "video/mp4"), (String = "image/jpeg"), (String = "text/html"), (String = "application/zip")))),
)]
pub(crate) async fn download_export(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Extension(identity): Extension<Identity>,
    Path((id, name)): Path<(String, String)>,
) -> Result<Response, ApiError> {
    let job = find_shown(&shared, &caller, &id)?;
    sight::of_export(&caller, &job)?;
    let (response, owner) = (files::download(&shared, &caller, &job, &name).await?, ExportOwner::of(&job));
    Ok(revocation::only_while(response, move || {
        identity.caller().is_some_and(|caller| {
            (job.shared || owner.admits(&caller)) && sight::of_export(&caller, &job).is_ok()
        })
    }))
}

/// Finds an export that the caller may change.
pub(super) fn find(shared: &ApiState, caller: &Caller, id: &str) -> Result<Job, ApiError> {
    let job = find_shown(shared, caller, id)?;
    if !ExportOwner::of(&job).admits(caller) {
        return Err(ApiError::new(
            ErrorKind::Forbidden,
            format!("only {}, who has made this export, can change it", job.by),
        ));
    }
    Ok(job)
}

fn find_shown(shared: &ApiState, caller: &Caller, id: &str) -> Result<Job, ApiError> {
    shared.export(id).and_then(|job| as_shown(job, caller)).ok_or_else(no_such_export)
}

/// An owner who may no longer see its footage can still withdraw its links, and delete it.
fn as_shown(job: Job, caller: &Caller) -> Option<Job> {
    match (ExportOwner::of(&job).admits(caller), sight::of_export(caller, &job).is_ok()) {
        (true, true) => Some(job),
        (true, false) => Some(job.without_events()),
        (false, true) if job.shared => Some(Job { links: Vec::new(), ..job }),
        (false, _) => None,
    }
}

pub(super) fn no_such_export() -> ApiError {
    ApiError::not_found(
        "there is no such export for you: its maker hasn't shared it, your role doesn't cover its footage, or it was deleted after its week",
    )
}
