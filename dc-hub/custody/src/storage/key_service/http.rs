//! The API with which administrators set up the store and manage its keys.

use std::sync::Arc;

use access::{Caller, Right};
use api::Outcome;
use api::store::{NewStore, StoreKeyInfo, StoreUnlock};
use axum::extract::{Query, State};
use axum::{Extension, Json};
use cluster::sharing::ShareError;
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::text::format_error_chain;

use super::{KeyService, Request};

type Done = Result<Audited<StoreKeyInfo>, ApiError>;

pub fn routes() -> OpenApiRouter<Arc<KeyService>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(init_store)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(rotate_store_key)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(unlock_store)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(replace_store)))
}

/// Begin to use the object store
///
/// Every full node must be up, and name the same empty store in `[store]`. From then on, footage is acknowledged only once
/// it is there. Repeating the request with the same key changes nothing.
#[utoipa::path(
    post,
    path = "/store/init",
    tag = "hub",
    params(DryRun),
    request_body = NewStore,
    responses((status = 200, body = Outcome<StoreKeyInfo>)),
)]
async fn init_store(
    State(service): State<Arc<KeyService>>,
    Query(dry_run): Query<DryRun>,
    Json(new): Json<NewStore>,
) -> Done {
    let Outcome { result, message } = ask(&service, Request::Init { new, dry_run: dry_run.is_set() }).await?;
    Ok(dry_run.outcome(result, message))
}

/// Encrypt new objects with a new hub key
///
/// This happens by itself when a node is removed or revoked. Stored objects keep their keys.
#[utoipa::path(
    post,
    path = "/store/keys",
    tag = "hub",
    responses((status = 200, body = Outcome<StoreKeyInfo>)),
)]
async fn rotate_store_key(State(service): State<Arc<KeyService>>) -> Done {
    ask(&service, Request::Rotate).await.map(audited)
}

/// Give the hub its keys again
///
/// For a hub whose full nodes have all lost their private keys.
#[utoipa::path(
    post,
    path = "/store/unlock",
    tag = "hub",
    request_body = StoreUnlock,
    responses((status = 200, body = Outcome<StoreKeyInfo>)),
)]
async fn unlock_store(State(service): State<Arc<KeyService>>, Json(unlock): Json<StoreUnlock>) -> Done {
    ask(&service, Request::Unlock(unlock)).await.map(audited)
}

/// Go on in an empty object store, after the hub's own was lost
///
/// Only root on a node may do that. Every full node that is up must name the same empty store in `[store]`. The hub withdraws its
/// acknowledgements, refuses the old store from then on, and refills the new one from its nodes and sites. Repeating the request
/// changes nothing.
#[utoipa::path(
    post,
    path = "/store/replace",
    tag = "hub",
    params(DryRun),
    request_body = StoreUnlock,
    responses((status = 200, body = Outcome<StoreKeyInfo>)),
)]
async fn replace_store(
    State(service): State<Arc<KeyService>>,
    Extension(caller): Extension<Caller>,
    Query(dry_run): Query<DryRun>,
    Json(proof): Json<StoreUnlock>,
) -> Done {
    if !caller.is_local() {
        let detail = "this gives up all stored footage, so no account or API token may do it: run `holdfast store replace` \
                      as root on a hub node";
        return Err(ApiError::new(ErrorKind::Forbidden, detail));
    }
    let Outcome { result, message } =
        ask(&service, Request::Replace { proof, dry_run: dry_run.is_set() }).await?;
    Ok(dry_run.outcome(result, message))
}

async fn ask(service: &KeyService, request: Request) -> Result<Outcome<StoreKeyInfo>, ApiError> {
    service.handle(request).await.map_err(|error| match error.downcast::<ShareError>() {
        Ok(not_committed) => not_committed.into(),
        Err(error) => ApiError::new(ErrorKind::Refused, format_error_chain(&*error)),
    })
}

fn audited(outcome: Outcome<StoreKeyInfo>) -> Audited<StoreKeyInfo> {
    (Extension(AuditDetails::new(&outcome.message)), Json(outcome))
}
