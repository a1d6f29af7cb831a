//! Re-reading this daemon's own archive.

use api::Outcome;
use api::status::{Scrub, human};
use axum::Json;
use axum::extract::{Query, State};

use crate::context::app::App;
use crate::context::dry_run::{Audited, DryRun};

/// What re-reading the archive has found
#[utoipa::path(get, path = "/scrub", tag = "daemon", responses((status = 200, body = Scrub)))]
pub(crate) async fn get_scrub(State(shared): App) -> Json<Scrub> {
    Json(shared.served.scrub.snapshot())
}

/// Re-read the whole archive now, at full speed
///
/// `GET` returns the progress.
#[utoipa::path(post, path = "/scrub", tag = "daemon", params(DryRun), responses((status = 200, body = Outcome<Scrub>)))]
pub(crate) async fn start_scrub(State(shared): App, Query(dry_run): Query<DryRun>) -> Audited<Scrub> {
    let size = human::bytes(shared.served.archive.stored_bytes());
    if !dry_run.is_set() {
        tracing::info!("verification of the whole archive was requested");
        shared.served.scrub.ask();
    }
    dry_run.outcome(shared.served.scrub.snapshot(), format!("{size} are re-read at full speed"))
}
