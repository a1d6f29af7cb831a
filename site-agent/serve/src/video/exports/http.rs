//! HTTP API for exports that go on by themselves.

use std::time::Duration;

use access::Caller;
use api::Outcome;
use api::footage::{CreatedExport, ExportList, Job, JobState, NewExport};
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use wire::{SiteId, StreamId, UnixMicros};

use crate::context::app::{ApiState, App, blocking};
use crate::context::dry_run::DryRun;
use crate::context::params::{StreamQuery, resolve_stream};
use crate::guard::rights::may_have_export;
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};
use crate::http::stream;
use crate::video::export::check_complete;
use crate::video::verifier;

const RANGE_MAX: Duration = Duration::from_secs(24 * 3600);
const CAMERAS_MAX: usize = 32;
/// Jobs that wait or are kept.
const JOBS_MAX: usize = 100;

/// Export cameras in the background, one file each
#[utoipa::path(
    post,
    path = "/sites/{site}/exports",
    tag = "footage",
    request_body = NewExport,
    responses((status = 200, body = CreatedExport)),
)]
pub(crate) async fn create_export(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path(site): Path<String>,
    Json(new): Json<NewExport>,
) -> Result<(Extension<AuditDetails>, Json<CreatedExport>), ApiError> {
    let range = (new.from_us, new.to_us.min(wire::clock::wall()));
    if range.0 >= range.1 || range.1.since(range.0) > RANGE_MAX {
        return Err(ApiError::invalid("to_us", "must be after from_us, and at most 24 hours later"));
    }
    if new.cameras.is_empty() || new.cameras.len() > CAMERAS_MAX {
        return Err(ApiError::invalid("cameras", format!("specify 1 to {CAMERAS_MAX} cameras")));
    }
    blocking(&shared, move |shared| {
        let query = StreamQuery { stream: new.stream.clone() };
        let streams = new.cameras.iter().map(|camera| Ok(resolve_stream(shared, &site, camera, &query)?.1));
        let streams: Vec<StreamId> = streams.collect::<Result<_, ApiError>>()?;
        let site = SiteId::new(site).map_err(|error| ApiError::invalid("site", error))?;
        let message = describe(shared, &site, &streams, range, new.incomplete)?;
        let note =
            Extension(AuditDetails { detail: message.clone(), ..AuditDetails::of_footage(range.0, range.1) });
        if new.dry_run {
            return Ok((note, Json(CreatedExport { export: None, message: format!("would: {message}") })));
        }
        if shared.exports.lock().jobs.len() >= JOBS_MAX {
            let detail = format!("{JOBS_MAX} exports are kept already: delete some");
            return Err(ApiError::new(ErrorKind::Refused, detail));
        }
        let job = Job {
            id: wire::clock::random_id().iter().take(8).map(|byte| format!("{byte:02x}")).collect(),
            site,
            streams,
            from_us: range.0,
            to_us: range.1,
            by: caller.name().to_owned(),
            created_us: wire::clock::wall(),
            state: JobState::Waiting,
            detail: String::new(),
            progress: 0.0,
            files: Vec::new(),
            incomplete: new.incomplete,
        };
        let add = |jobs: &mut std::collections::BTreeMap<_, _>| jobs.insert(job.id.clone(), job.clone());
        shared.exports.change(add).map_err(ApiError::internal)?;
        shared.exports.new.notify_one();
        Ok((note, Json(CreatedExport { export: Some(job), message })))
    })
    .await
}

fn describe(
    shared: &ApiState,
    site: &SiteId,
    streams: &[StreamId],
    range: (UnixMicros, UnixMicros),
    may_be_incomplete: bool,
) -> Result<String, ApiError> {
    let (mut recorded, mut elsewhere) = (Duration::ZERO, None);
    for stream in streams {
        let timeline = shared.timeline(site, stream, range)?;
        if !may_be_incomplete {
            check_complete(&timeline, range)?;
        }
        recorded += archive::coverage::totals(&timeline.spans).recorded;
        elsewhere = elsewhere.or(timeline.elsewhere().map(str::to_owned));
    }
    let wanted = range.1.since(range.0) * u32::try_from(streams.len()).unwrap_or(u32::MAX);
    let missing = wanted.saturating_sub(recorded);
    let cameras = match streams {
        [one] => format!("camera {site}/{}", one.camera()),
        many => format!("{} cameras of {site}", many.len()),
    };
    let missing = match (missing.as_secs(), elsewhere) {
        (seconds, Some(place)) => format!("it is incomplete: {seconds} s are missing or {place}"),
        (0, None) => "nothing is missing".to_owned(),
        (seconds, None) => format!("{seconds} s are missing or not here yet"),
    };
    Ok(format!("export {} s of {cameras}; {missing}", recorded.as_secs()))
}

/// Exports that you have started; an administrator sees all
#[utoipa::path(get, path = "/exports", tag = "footage", responses((status = 200, body = ExportList)))]
pub(crate) async fn list_exports(
    State(shared): App,
    Extension(caller): Extension<Caller>,
) -> Json<ExportList> {
    let mut exports: Vec<Job> = shared.exports.lock().jobs.values().cloned().collect();
    exports.retain(|job| may_have_export(&caller, &job.site, &job.by));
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
    find(&shared, &caller, &id).map(Json)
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
    let job = find(&shared, &caller, &id)?;
    let message = format!("export {id} of {} is deleted; the recordings are kept", job.site);
    if !dry_run.is_set() {
        blocking(&shared, move |shared| shared.exports.delete(&id).map_err(ApiError::internal)).await?;
    }
    let site = job.site.clone();
    let mut response = dry_run.outcome(job, message).into_response();
    response.extensions_mut().get_or_insert_default::<AuditDetails>().site = Some(site);
    Ok(response)
}

/// Download a file of an export
///
/// Every export also has `verify.html`, a page that checks its videos offline.
#[utoipa::path(
    get,
    path = "/exports/{id}/files/{name}",
    tag = "footage",
    responses((status = 200, content((String = "video/mp4"), (String = "text/html")))),
)]
pub(crate) async fn download_export(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path((id, name)): Path<(String, String)>,
) -> Result<Response, ApiError> {
    let job = find(&shared, &caller, &id)?;
    if name == verifier::FILE_NAME {
        return Ok(verifier::download());
    }
    let missing = || ApiError::not_found("this export has no such file");
    let file = job.files.iter().find(|file| file.name == name).ok_or_else(missing)?;
    let slot = shared.downloads.take(&caller, stream::SLOT_TIMEOUT).await?;
    let opened = tokio::fs::File::open(shared.exports.folder(&id).join(&file.name)).await;
    let opened = opened.map_err(ApiError::internal)?;
    let headers = [
        (header::CONTENT_TYPE, "video/mp4".to_owned()),
        (header::CONTENT_LENGTH, file.bytes.to_string()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    let note = AuditDetails {
        site: Some(job.site.clone()),
        camera: Some(file.camera.clone()),
        detail: format!("export {id}"),
        ..AuditDetails::of_footage(job.from_us, job.to_us)
    };
    let body = stream::from_reader(slot, opened.into_std().await);
    Ok((headers, Extension(note), body).into_response())
}

fn find(shared: &ApiState, caller: &Caller, id: &str) -> Result<Job, ApiError> {
    let job =
        shared.exports.lock().jobs.get(id).filter(|job| may_have_export(caller, &job.site, &job.by)).cloned();
    job.ok_or_else(|| ApiError::not_found("there is no such export: they are deleted after a week"))
}
