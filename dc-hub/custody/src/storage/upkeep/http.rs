//! HTTP API for verifying the object store. Any node answers, a witness too.

use std::sync::Arc;

use access::Right;
use api::Outcome;
use api::store::{NewVerification, Verification, VerificationList};
use axum::Json;
use axum::extract::{Query, State};
use cluster::relay::RelayError;
use decide::SiteId;
use serve::{ApiError, Audited, DryRun, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::Upkeep;
use super::verification::{self, Question, VERIFY};

const PATIENCE_S_MAX: u64 = 24 * 3600;

type App = State<Arc<Upkeep>>;

pub fn routes() -> OpenApiRouter<Arc<Upkeep>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AllSites, routes!(list_verifications)))
        .routes(needs(Right::Operate, Reach::AllSites, routes!(verify_store)))
        .routes(needs(Right::Operate, Reach::AllSites, routes!(stop_verifications)))
}

/// The progress and results of verifications of the object store
#[utoipa::path(get, path = "/store/verify", tag = "store", responses((status = 200, body = VerificationList)))]
async fn list_verifications(State(upkeep): App) -> Json<VerificationList> {
    Json(ask_all(upkeep, Question::Last).await)
}

/// Stop the verifications of the object store that are running
#[utoipa::path(
    delete,
    path = "/store/verify",
    tag = "store",
    params(DryRun),
    responses((status = 200, body = Outcome<VerificationList>)),
)]
async fn stop_verifications(State(upkeep): App, Query(dry_run): Query<DryRun>) -> Audited<VerificationList> {
    let list = ask_all(upkeep, if dry_run.is_set() { Question::Last } else { Question::Stop }).await;
    dry_run.outcome(list, "stop verifying the object store".to_owned())
}

/// Begin to compare the object store with the index, and to repair it
#[utoipa::path(
    post,
    path = "/store/verify",
    tag = "store",
    params(DryRun),
    request_body = NewVerification,
    responses((status = 200, body = Outcome<Verification>)),
)]
async fn verify_store(
    State(upkeep): App,
    Query(dry_run): Query<DryRun>,
    Json(asked): Json<NewVerification>,
) -> Result<Audited<Verification>, ApiError> {
    let site = check(&upkeep, &asked)?;
    let of = site.map(|site| format!(" for {site}")).unwrap_or_default();
    let read = asked.sample_percent.map_or("about 1 GB".to_owned(), |percent| format!("{percent} %"));
    let accepting = if asked.accept_loss { ", accepting the loss of many packs" } else { "" };
    let message = format!("verify the object store{of}, reading {read}{accepting}");
    if dry_run.is_set() {
        return Ok(dry_run.outcome(Verification::default(), message));
    }
    let question = Question::Begin(asked);
    let mut begun = verification::answer(upkeep.clone(), question.clone()).await;
    if upkeep.storage.store().is_none() {
        for node in upkeep.other_full_nodes() {
            let answer = upkeep.storage.relay.ask(node, VERIFY, &question).await;
            let is_final = matches!(answer, Ok(_) | Err(RelayError::Refused { .. }));
            begun = answer.map_err(|error| error.to_string());
            if is_final {
                break;
            }
        }
    }
    let begun = begun.map_err(|why| ApiError::new(ErrorKind::Refused, why))?;
    let begun = begun.ok_or_else(|| ApiError::internal("a verification has begun without a record"))?;
    Ok(dry_run.outcome(begun, message))
}

fn check(upkeep: &Upkeep, asked: &NewVerification) -> Result<Option<SiteId>, ApiError> {
    if asked.sample_percent.is_some_and(|percent| !(0.0..=100.0).contains(&percent)) {
        return Err(ApiError::invalid("sample_percent", "it must be from 0 to 100"));
    }
    if asked.patience_s > Some(PATIENCE_S_MAX) {
        return Err(ApiError::invalid("patience_s", format!("it must be at most {PATIENCE_S_MAX}")));
    }
    let site = asked
        .site
        .as_deref()
        .map(SiteId::new)
        .transpose()
        .map_err(|error| ApiError::invalid("site", error))?;
    let state = upkeep.storage.log.state();
    if state.store().is_none() {
        let detail = "this hub has no object store; `holdfast scrub` checks the footage on its disks";
        return Err(ApiError::new(ErrorKind::Refused, detail));
    }
    match site {
        Some(site) if state.site(&site).is_none() => Err(ApiError::new(
            ErrorKind::UnknownSite,
            format!("site `{site}` is not in the hub's control log"),
        )),
        site => Ok(site),
    }
}

async fn ask_all(upkeep: Arc<Upkeep>, question: Question) -> VerificationList {
    let mut list = VerificationList::default();
    if !upkeep.storage.keeping().has_store() {
        return list;
    }
    let (relay, nodes) = (&upkeep.storage.relay, [upkeep.other_full_nodes(), vec![upkeep.me()]].concat());
    for (node, answer) in relay.ask_all(nodes, VERIFY, &question).await {
        match answer {
            Ok(last) => list.verifications.extend(last),
            Err(_) => list.nodes_down.extend(relay.name_of(node)),
        }
    }
    list.verifications.sort_by_key(|one| std::cmp::Reverse(one.began_us));
    list
}
