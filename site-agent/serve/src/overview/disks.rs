//! Lists the archive's disks, and gives up a lost one.

use api::footage::{DiskList, LostDisk, WrittenOffDisk};
use api::status::human;
use archive::WriteOffError;
use axum::extract::State;
use axum::{Extension, Json};

use crate::context::app::App;
use crate::http::audit_details::AuditDetails;
use crate::http::error::{ApiError, ErrorKind};

/// The disks of the archive
#[utoipa::path(get, path = "/disks", tag = "daemon", responses((status = 200, body = DiskList)))]
pub(crate) async fn list_disks(State(shared): App) -> Result<Json<DiskList>, ApiError> {
    let archive = shared.served.archive.clone();
    let disks = tokio::task::spawn_blocking(move || archive.disk_status()).await;
    Ok(Json(DiskList { disks: disks.map_err(ApiError::internal)? }))
}

/// Give up a disk that is lost, so that its footage is fetched from elsewhere
#[utoipa::path(
    post,
    path = "/disks/lost",
    tag = "daemon",
    request_body = LostDisk,
    responses((status = 200, body = WrittenOffDisk)),
)]
pub(crate) async fn write_off_disk(
    State(shared): App,
    Json(lost): Json<LostDisk>,
) -> Result<(Extension<AuditDetails>, Json<WrittenOffDisk>), ApiError> {
    let (archive, note) = (shared.served.archive.clone(), AuditDetails::new(format!("disk {}", lost.disk)));
    let done = tokio::task::spawn_blocking(move || archive.write_off_disk(&lost.disk, lost.dry_run)).await;
    let disk = done.map_err(ApiError::internal)?.map_err(|refused| {
        let kind = match refused {
            WriteOffError::Unknown(..) => ErrorKind::NotFound,
            WriteOffError::First(_) | WriteOffError::InUse(_) | WriteOffError::Already(_) => {
                ErrorKind::Refused
            }
            WriteOffError::Archive(_) => ErrorKind::Internal,
        };
        ApiError::new(kind, refused.to_string())
    })?;
    let (would, segments) =
        (if lost.dry_run { "would: " } else { "" }, human::count(disk.segments, "segment"));
    let message =
        format!("{would}disk {} is marked as lost, with {segments} to restore from another copy", disk.dir);
    Ok((
        Extension(note),
        Json(WrittenOffDisk { dir: disk.dir, number: disk.number, segments: disk.segments, message }),
    ))
}
