//! HTTP API for waiting deletions.

use std::sync::Arc;

use access::{Caller, Right};
use api::deletions::{CancelDeletions, CancelledDeletions, DeletionList, WaitingDeletion};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use axum::{Extension, Json};
use decide::control::waits::{WAITS_MAX, WaitCommand};
use decide::control::{CommandRefusal, ControlCommand};
use serve::{ApiError, AuditDetails, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::Deletions;
use crate::cluster::own_wait;
use crate::cluster::sharing::{self, ShareError};

/// Changes that a message and the audit log name one by one.
const NAMED_MAX: usize = 10;

type App = State<Arc<Deletions>>;

pub fn routes() -> OpenApiRouter<Arc<Deletions>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AllSites, routes!(list_deletions)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(cancel_deletions)))
}

/// A layer around the hub's own operations.
pub(crate) async fn with_own_wait(
    State(deletions): App,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    if !request.method().is_safe() {
        own_wait::tell_before_change(&deletions.log, &deletions.config.now()).await?;
    }
    Ok(next.run(request).await)
}

/// The changes that wait before they delete anything: what will go, when, and who asked
#[utoipa::path(get, path = "/deletions", tag = "holds", responses((status = 200, body = DeletionList)))]
async fn list_deletions(State(deletions): App) -> Json<DeletionList> {
    let state = deletions.log.state();
    Json(DeletionList { shorten_after_s: state.shorten_after().as_secs(), deletions: deletions.list(&state) })
}

/// Undo changes that wait, so that they delete nothing
///
/// Released holds are in force again, and retention is as long as it was.
#[utoipa::path(
    post,
    path = "/deletions/cancel",
    tag = "holds",
    request_body = CancelDeletions,
    responses((status = 200, body = CancelledDeletions)),
)]
async fn cancel_deletions(
    State(deletions): App,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<CancelDeletions>,
) -> Result<(Extension<AuditDetails>, Json<CancelledDeletions>), ApiError> {
    if asked.ids.as_ref().is_some_and(|ids| !(1..=WAITS_MAX).contains(&ids.len())) {
        return Err(ApiError::invalid("ids", format!("there must be 1 to {WAITS_MAX}; null cancels all")));
    }
    let by = caller.acting_as(&asked.by);
    // A node that is cut off or behind must not answer that nothing waits.
    let state = sharing::current(&deletions.log).await?;
    let mut cancelled = deletions.list(&state);
    if let Some(ids) = &asked.ids {
        if let Some(id) = ids.iter().find(|id| !state.waits().waiting.contains_key(id)) {
            let detail =
                format!("no deletion {id} waits: it was cancelled, or is over. See `holdfast deletions`");
            return Err(ApiError::new(ErrorKind::NotFound, detail));
        }
        cancelled.retain(|one| ids.contains(&one.id));
    }
    let message = message(&cancelled, asked.dry_run);
    if !cancelled.is_empty() && !asked.dry_run {
        let waits = cancelled.iter().map(|one| one.id).collect();
        let cancel = ControlCommand::Waits(WaitCommand::Cancel { waits, by: by.clone() });
        sharing::commit(&deletions.log, cancel).await.map_err(|error| match error {
            ShareError::Refused(CommandRefusal::NoChange) => ApiError::new(
                ErrorKind::Conflict,
                "the wait has just ended, or somebody else has cancelled it",
            ),
            other => other.into(),
        })?;
        tracing::info!(by, "{message}");
    }
    Ok((Extension(AuditDetails::new(&message)), Json(CancelledDeletions { message, cancelled })))
}

fn message(cancelled: &[WaitingDeletion], dry_run: bool) -> String {
    if cancelled.is_empty() {
        return "no deletion waits".to_owned();
    }
    let mut named: Vec<_> = cancelled.iter().take(NAMED_MAX).map(WaitingDeletion::deed).collect();
    named.extend((cancelled.len() > NAMED_MAX).then(|| format!("{} more", cancelled.len() - NAMED_MAX)));
    format!("{}cancelled and undone: {}", if dry_run { "would: " } else { "" }, named.join("; "))
}
