//! The files of an export as responses, for its owner and for whoever has a link.

use access::Caller;
use api::footage::{BUNDLE_FILE, ExportedFile, Job, JobState, REPORT_FILE};
use axum::Extension;
use axum::http::header;
use axum::response::{IntoResponse, Response};

use super::bundle::{Bundle, Member};
use super::times::LocalTimes;
use crate::context::app::ApiState;
use crate::context::hub_cases::CaseFileReader;
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};
use crate::http::{html, stream};
use crate::video::verifier::{self, VERIFIER_PAGE};

/// `caller` is whose share of the downloads it takes.
pub(super) async fn download(
    shared: &ApiState,
    caller: &Caller,
    job: &Job,
    name: &str,
) -> Result<Response, ApiError> {
    let (mut camera, mut detail) = (None, format!("export {}", job.id));
    let response = match name {
        verifier::FILE_NAME => return Ok(verifier::download()),
        BUNDLE_FILE => bundle(shared, caller, job).await?,
        REPORT_FILE if job.report.is_some() => {
            let slot = shared.downloads.take(caller, stream::SLOT_TIMEOUT).await?;
            html::response(stream::from_reader(slot, open(shared, job, name).await?))
        }
        _ => {
            let missing = || ApiError::not_found("this export has no such file");
            let file = job.files.iter().find(|file| file.name == name).ok_or_else(missing)?;
            camera = Some(file.camera.clone());
            video(shared, caller, job, file).await?
        }
    };
    let sha256 = job.files.iter().find(|file| file.name == name).and_then(|file| file.sha256.as_ref());
    match sha256 {
        Some(sha256) => detail += &format!(": {name}, SHA-256 {sha256}"),
        None if camera.is_none() => detail += &format!(": {name}"),
        None => {}
    }
    let (site, footage) = (Some(job.site.clone()), Some((job.from_us, job.to_us)));
    Ok((Extension(AuditDetails { site, camera, detail, footage, who: None }), response).into_response())
}

async fn open(shared: &ApiState, job: &Job, name: &str) -> Result<CaseFileReader, ApiError> {
    if let Some(hub) = shared.hub_of(job) {
        return hub.open(job.id.clone(), name.to_owned()).await;
    }
    let opened = tokio::fs::File::open(shared.exports.folder(&job.id).join(name)).await;
    Ok(Box::new(opened.map_err(ApiError::internal)?.into_std().await))
}

async fn video(
    shared: &ApiState,
    caller: &Caller,
    job: &Job,
    file: &ExportedFile,
) -> Result<Response, ApiError> {
    let slot = shared.downloads.take(caller, stream::SLOT_TIMEOUT).await?;
    let headers = [
        (header::CONTENT_TYPE, "video/mp4".to_owned()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
        (header::CONTENT_LENGTH, file.bytes.to_string()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{}\"", file.name)),
    ];
    Ok((headers, stream::from_reader(slot, open(shared, job, &file.name).await?)).into_response())
}

async fn bundle(shared: &ApiState, caller: &Caller, job: &Job) -> Result<Response, ApiError> {
    if job.state != JobState::Done {
        return Err(ApiError::new(ErrorKind::Refused, "this export isn't done, so it has no ZIP file"));
    }
    let slot = shared.downloads.take(caller, stream::SLOT_TIMEOUT).await?;
    let report = job.report.iter().map(|report| (REPORT_FILE, report.bytes));
    let mut members = Vec::new();
    let stored: Vec<_> =
        report.chain(job.files.iter().map(|file| (file.name.as_str(), file.bytes))).collect();
    for (name, bytes) in stored {
        let content = open(shared, job, name).await?;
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
