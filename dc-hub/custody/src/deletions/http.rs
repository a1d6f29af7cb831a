//! HTTP API for waiting deletions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use access::{Caller, Right};
use api::deletions::{CancelDeletions, CancelledDeletions, DeletionList, WaitingDeletion};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use axum::{Extension, Json};
use cluster::own_wait;
use cluster::sharing::{self, ShareError};
use decide::SiteId;
use decide::control::waits::{WAITS_MAX, WaitCommand};
use decide::control::{CommandRefusal, ControlCommand, ControlState};
use serve::{ApiError, AuditDetails, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::{Deletions, at_sites};

/// Changes that a message and the audit log name one by one.
const NAMED_MAX: usize = 10;
const CONFIRMATION_TIME: Duration = Duration::from_secs(3);

type App = State<Arc<Deletions>>;

pub fn routes() -> OpenApiRouter<Arc<Deletions>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AllSites, routes!(list_deletions)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(cancel_deletions)))
}

/// A layer around the hub's own operations.
pub async fn with_own_wait(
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
    Json(DeletionList {
        shorten_after_s: state.shorten_after().as_secs(),
        deletions: deletions.list(&state),
        not_cancellable: at_sites::not_cancellable(&state, wire::clock::wall()),
    })
}

/// Undo changes that wait, so that they delete nothing
///
/// Released holds are in force again, and retention is as long as it was, at the hub and at sites. What one request has
/// changed is undone together. `not_undone` names what may be deleted all the same.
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
        // One request can shorten the retention both at the hub and at sites.
        let request = |one: &WaitingDeletion| (one.asked_us, one.by.clone());
        let chosen: BTreeSet<_> = cancelled.iter().filter(|one| ids.contains(&one.id)).map(request).collect();
        cancelled.retain(|one| chosen.contains(&request(one)));
    }
    let (ids, mut after) = (Vec::from_iter(cancelled.iter().map(|one| one.id)), None);
    if !cancelled.is_empty() && !asked.dry_run {
        let cancel = ControlCommand::Waits(WaitCommand::Cancel { waits: ids.clone(), by: by.clone() });
        sharing::commit(&deletions.log, cancel).await.map_err(|error| match error {
            ShareError::Refused(CommandRefusal::NoChange) => ApiError::new(
                ErrorKind::Conflict,
                "the wait has just ended, or somebody else has cancelled it",
            ),
            other => other.into(),
        })?;
        after = Some(until_told(&deletions, &at_sites::permitted(&state, &ids)).await);
    }
    let cancellation = at_sites::Cancellation {
        before: &state,
        after: after.as_deref(),
        ids: &ids,
        is_of_all: asked.ids.is_none(),
    };
    let not_undone = cancellation.not_undone(wire::clock::wall());
    let mut message = message(&cancelled, asked.dry_run);
    if !not_undone.is_empty() {
        message += &format!(". NOT undone: {}", not_undone.join("; "));
    }
    if after.is_some() {
        tracing::info!(by, "{message}");
    }
    Ok((Extension(AuditDetails::new(&message)), Json(CancelledDeletions { message, cancelled, not_undone })))
}

/// Gives these sites a moment to confirm their longer limits.
async fn until_told(deletions: &Deletions, sites: &BTreeSet<&SiteId>) -> Arc<ControlState> {
    let told = deletions.log.wait_for(|state| {
        let is_in_service = |site| state.site(site).is_some_and(|known| !known.revoked);
        sites.iter().all(|site| !is_in_service(site) || state.has_present_settings(site))
    });
    let _ = tokio::time::timeout(CONFIRMATION_TIME, told).await; // the answer names those that haven't
    deletions.log.state()
}

fn message(cancelled: &[WaitingDeletion], dry_run: bool) -> String {
    if cancelled.is_empty() {
        return "no deletion waits".to_owned();
    }
    let mut named: Vec<_> = cancelled.iter().take(NAMED_MAX).map(WaitingDeletion::deed).collect();
    named.extend((cancelled.len() > NAMED_MAX).then(|| format!("{} more", cancelled.len() - NAMED_MAX)));
    format!("{}cancelled and undone: {}", if dry_run { "would: " } else { "" }, named.join("; "))
}
