//! The files of an export as responses, for its owner and for whoever has a link.

use std::io::{Read, Seek, SeekFrom};
use std::ops::Range;

use access::Caller;
use api::footage::{BUNDLE_FILE, ExportedFile, Job, JobState, REPORT_FILE};
use archive::footage_files::{ExportFile, is_locked};
use axum::Extension;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use wire::TimeRange;

use super::bundle::{Bundle, Member};
use super::times::LocalTimes;
use crate::context::app::ApiState;
use crate::context::hub_cases::CaseFileReader;
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};
use crate::http::{byte_range, html, stream};
use crate::video::verifier::{self, VERIFIER_PAGE};

/// A player gets at most so much for a request with an open end. The store's pieces are a multiple of it.
const PLAYED_BYTES: usize = 2 << 20;

/// An original, a copy of it, or a still.
pub(super) struct Pictures<'a> {
    pub(super) name: &'a str,
    pub(super) camera: &'a str,
    pub(super) range: TimeRange,
    bytes: u64,
    pub(super) sha256: Option<&'a String>,
}

pub(super) fn pictures(job: &Job) -> impl Iterator<Item = Pictures<'_>> {
    let videos = job.files.iter().flat_map(|file| {
        let (ExportedFile { name, camera, bytes, sha256, viewing_copy, .. }, range) =
            (file, job.footage_of(file));
        let copy = viewing_copy.as_ref().map(|copy| Pictures {
            name: &copy.name,
            camera,
            range,
            bytes: copy.bytes,
            sha256: Some(&copy.sha256),
        });
        [Pictures { name, camera, range, bytes: *bytes, sha256: sha256.as_ref() }].into_iter().chain(copy)
    });
    let cut_copies = job.cut_copies.iter().filter_map(|copy| {
        let file = copy.file.as_ref()?;
        let range = TimeRange::new(copy.from_us, copy.to_us);
        Some(Pictures {
            name: &file.name,
            camera: &copy.camera,
            range,
            bytes: file.bytes,
            sha256: Some(&file.sha256),
        })
    });
    videos.chain(cut_copies).chain(job.stills.iter().filter_map(|still| {
        let (file, range) = (still.file.as_ref()?, TimeRange::new(still.moment.at_us, still.moment.at_us));
        Some(Pictures {
            name: &file.name,
            camera: &still.moment.camera,
            range,
            bytes: file.bytes,
            sha256: Some(&file.sha256),
        })
    }))
}

pub(super) fn find_video<'a>(job: &'a Job, name: &str) -> Result<Pictures<'a>, ApiError> {
    pictures(job)
        .find(|video| video.name == name)
        .ok_or_else(|| ApiError::not_found("this export has no such file"))
}

/// `caller` is whose share of the downloads it takes.
pub(super) async fn download(
    shared: &ApiState,
    caller: &Caller,
    job: &Job,
    name: &str,
) -> Result<Response, ApiError> {
    let response = match (name, &job.report) {
        (verifier::FILE_NAME, _) => return Ok(verifier::download()),
        (BUNDLE_FILE, _) => bundle(shared, caller, job).await?,
        (REPORT_FILE, Some(report)) => {
            let slot = shared.downloads.take(caller, stream::SLOT_TIMEOUT).await?;
            html::response(stream::from_reader(slot, open(shared, job, name, 0..report.bytes).await?))
        }
        _ => {
            let video = find_video(job, name)?;
            let headers = [
                (header::CONTENT_LENGTH, video.bytes.to_string()),
                (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
            ];
            let slot = shared.downloads.take(caller, stream::SLOT_TIMEOUT).await?;
            let body = stream::from_reader(slot, open(shared, job, name, 0..video.bytes).await?);
            return Ok(of_video(job, &video, (headers, body).into_response()));
        }
    };
    Ok((Extension(note(job, format!("export {}: {name}", job.id))), response).into_response())
}

/// The part of a video that `request` asks for.
pub(super) async fn play(
    shared: &ApiState,
    caller: &Caller,
    job: &Job,
    name: &str,
    request: &HeaderMap,
) -> Result<Response, ApiError> {
    let video = find_video(job, name)?;
    let length = usize::try_from(video.bytes).map_err(ApiError::internal)?;
    let part = byte_range::for_player(request, length, PLAYED_BYTES);
    let read = part.as_ref().map_or(0..video.bytes, |part| part.start as u64..part.end as u64);
    let slot = shared.downloads.take(caller, stream::SLOT_TIMEOUT).await?;
    let body = stream::from_reader(slot, open(shared, job, name, read).await?);
    Ok(of_video(job, &video, byte_range::answer(part, length, body)))
}

fn note(job: &Job, detail: String) -> AuditDetails {
    AuditDetails {
        site: Some(job.site.clone()),
        detail,
        parts: job.footage(),
        footage: Some(job.footage_range()),
        ..AuditDetails::default()
    }
}

fn of_video(job: &Job, video: &Pictures<'_>, response: Response) -> Response {
    let file = video.sha256.map(|sha256| format!(": {}, SHA-256 {sha256}", video.name)).unwrap_or_default();
    let note = AuditDetails {
        camera: Some(video.camera.to_owned()),
        footage: Some(video.range),
        parts: Vec::new(),
        ..note(job, format!("export {}{file}", job.id))
    };
    let kind =
        if job.still_files().any(|still| still.name == video.name) { "image/jpeg" } else { "video/mp4" };
    let headers = [(header::CONTENT_TYPE, kind), (header::CACHE_CONTROL, "no-store")];
    (headers, Extension(note), response).into_response()
}

async fn open(
    shared: &ApiState,
    job: &Job,
    name: &str,
    part: Range<u64>,
) -> Result<CaseFileReader, ApiError> {
    if let Some(hub) = shared.hub_of(job) {
        return hub.open(job.id.clone(), name.to_owned(), part).await;
    }
    let (archive, path) = (shared.served.archive.read_only(), shared.exports.folder(&job.id).join(name));
    let opened = tokio::task::spawn_blocking(move || ExportFile::open(archive.footage_keys(), &path)).await;
    let mut file = opened.map_err(ApiError::internal)?.map_err(|error| match is_locked(&error) {
        true => ApiError::new(ErrorKind::Locked, error.to_string()),
        false => ApiError::internal(error),
    })?;
    file.seek(SeekFrom::Start(part.start)).map_err(ApiError::internal)?;
    Ok(Box::new(file.take(part.end - part.start)))
}

async fn bundle(shared: &ApiState, caller: &Caller, job: &Job) -> Result<Response, ApiError> {
    if job.state != JobState::Done {
        return Err(ApiError::new(ErrorKind::Refused, "this export isn't done, so it has no ZIP file"));
    }
    let slot = shared.downloads.take(caller, stream::SLOT_TIMEOUT).await?;
    let report = job.report.iter().map(|report| (REPORT_FILE, report.bytes));
    let mut members = Vec::new();
    let stored: Vec<_> = report.chain(pictures(job).map(|video| (video.name, video.bytes))).collect();
    for (name, bytes) in stored {
        let content = open(shared, job, name, 0..bytes).await?;
        members.push(Member { name: name.to_owned(), bytes, content });
    }
    members.push(Member {
        name: verifier::FILE_NAME.to_owned(),
        bytes: VERIFIER_PAGE.len() as u64,
        content: Box::new(VERIFIER_PAGE.as_bytes()),
    });
    let name = bundle_name(job.case.as_ref().map(|case| case.number.as_str()), &job.id);
    let headers = [
        (header::CONTENT_TYPE, "application/zip".to_owned()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")),
    ];
    let made = LocalTimes::of(job).zoned(job.created_us).datetime();
    Ok((headers, stream::body(slot, Bundle::new(members, made))).into_response())
}

/// Only characters that headers and all file systems take.
fn bundle_name(case: Option<&str>, id: &str) -> String {
    let words = case.unwrap_or_default().split(|character: char| !character.is_ascii_alphanumeric());
    match words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-").as_str() {
        "" => format!("export-{id}.zip"),
        number => format!("case-{number}.zip"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_case_number_cannot_shape_a_header_or_a_path() {
        assert_eq!(bundle_name(Some("2026/1187"), "ab"), "case-2026-1187.zip");
        assert_eq!(bundle_name(Some("../\"; x=é1.exe"), "ab"), "case-x-1-exe.zip");
        assert_eq!(bundle_name(Some("事件"), "ab"), "export-ab.zip");
        assert_eq!(bundle_name(None, "ab"), "export-ab.zip");
    }
}
