//! Lets the maker of an export show it to colleagues. They gain no footage by that, since each must be able to export it himself.

use access::Caller;
use api::Outcome;
use api::footage::{ExportSharing, Job};
use axum::extract::{Path, State};
use axum::{Extension, Json};

use super::http::find;
use crate::context::app::{App, blocking};
use crate::context::dry_run::Audited;
use crate::http::audit_details::AuditDetails;
use crate::http::error::ApiError;

/// Share an export with all who could have made it themselves, or end that
///
/// They can then list, open and download it. Only its maker and administrators of all sites can delete it, or make links to it.
#[utoipa::path(put, path = "/exports/{id}/sharing", tag = "footage", request_body = ExportSharing,
    responses((status = 200, body = Outcome<Job>)))]
pub(crate) async fn share_export(
    State(shared): App,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
    Json(ExportSharing { shared: is_shared }): Json<ExportSharing>,
) -> Result<Audited<Job>, ApiError> {
    let _alone = shared.exports.pause_changes().await;
    let job = Job { shared: is_shared, ..find(&shared, &caller, &id)? };
    let message = match is_shared {
        true => format!("export {id} is shared with all who could export its footage themselves"),
        false => format!("export {id} is no longer shared"),
    };
    if let Some(hub) = shared.hub_of(&job) {
        hub.share(id, is_shared).await?;
    } else {
        let share = move |job: &mut Job| job.shared = is_shared;
        blocking(&shared, move |api| api.exports.change_job(&id, share).map_err(ApiError::internal)).await?;
    }
    let details = AuditDetails { site: Some(job.site.clone()), ..AuditDetails::new(&message) };
    Ok((Extension(details), Json(Outcome { result: job, message })))
}
