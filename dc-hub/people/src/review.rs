//! HTTP API for the review after a restore: who can get in now, and the word of a person that this is right.

use access::{Caller, Grant, Principal, Right};
use api::review::{Access, CloseReview, ClosedReview, OpenReview, Review};
use axum::extract::State;
use axum::{Extension, Json};
use cluster::sharing;
use control_log::ControlLog;
use decide::control::review::{ReviewCause, ReviewCommand};
use decide::control::{ControlCommand, ControlState, HostKind};
use serve::{ApiError, AuditDetails, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::UnixMicros;

const NAME_CHARS_MAX: usize = 100;

pub fn routes() -> OpenApiRouter<ControlLog> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(get_review)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(close_review)))
}

pub fn open(state: &ControlState) -> Option<OpenReview> {
    let review = state.review()?;
    let cause = match review.cause {
        ReviewCause::Restored => "the control log was restored",
        ReviewCause::Rebuilt => "the hub was rebuilt",
        ReviewCause::WentBack => "the control log has gone back to an earlier state",
    };
    let known_until_us = Some(review.known_until).filter(|until| until.0 > 0);
    Some(OpenReview { id: review.id, cause: cause.to_owned(), since_us: review.opened, known_until_us })
}

/// After a restore: what it has added, and all that opens the hub now
#[utoipa::path(get, path = "/review", tag = "hub", responses((status = 200, body = Review)))]
async fn get_review(State(log): State<ControlLog>) -> Json<Review> {
    let state = log.state();
    let shown = state.review().map(|review| Review {
        review: open(&state),
        notes: review.notes.clone(),
        access: access(&state, review.opened),
    });
    Json(shown.unwrap_or_default())
}

/// Say that nothing is open which should be closed, after a restore
///
/// It takes a node's own token, since the restore may have revived any account or API token.
#[utoipa::path(
    post,
    path = "/review",
    tag = "hub",
    request_body = CloseReview,
    responses((status = 200, body = ClosedReview)),
)]
async fn close_review(
    State(log): State<ControlLog>,
    Extension(caller): Extension<Caller>,
    Json(asked): Json<CloseReview>,
) -> Result<(Extension<AuditDetails>, Json<ClosedReview>), ApiError> {
    if !caller.is_local() {
        let detail = "a restore may revive any account or API token, so none can end its review: run `holdfast review --done` \
                      as root on a hub node";
        return Err(ApiError::new(ErrorKind::Forbidden, detail));
    }
    if asked.by.chars().count() > NAME_CHARS_MAX {
        return Err(ApiError::invalid("by", format!("it has more than {NAME_CHARS_MAX} characters")));
    }
    let state = sharing::current(&log).await?;
    let review =
        state.review().ok_or_else(|| ApiError::new(ErrorKind::Conflict, "there is nothing to review"))?;
    if !asked.dry_run {
        let close = ReviewCommand::Close { review: review.id, by: caller.acting_as(&asked.by) };
        sharing::commit(&log, ControlCommand::Review(close)).await?;
    }
    let message = format!("{}the review is done", if asked.dry_run { "would: " } else { "" });
    Ok((Extension(AuditDetails::new(&message)), Json(ClosedReview { message })))
}

fn access(state: &ControlState, restored: UnixMicros) -> Vec<Access> {
    let (accounts, joins, mut all) = (state.accounts(), state.joins(), Vec::new());
    let mut add = |kind: &str, name: String, detail: String, created: Option<UnixMicros>| {
        all.push(Access { kind: kind.to_owned(), name, detail, is_new: created > Some(restored) });
    };
    for (name, user) in accounts.users() {
        add("account", name.to_string(), roles(&user.grants), accounts.principal(name.as_str()).created);
    }
    for (name, token) in accounts.tokens() {
        let detail = format!("{}; made by {}", roles(&token.grants), token.created_by);
        add("token", name.to_string(), detail, accounts.principal(&Principal::name_of_token(name)).created);
    }
    for (id, case) in state.cases().all() {
        for link in case.links.iter().filter(|link| link.withdrawn.is_none() && !link.has_ended) {
            let detail = format!("for {}; made by {}", link.recipient, link.by);
            add("link", format!("{} of case {id}", link.number), detail, Some(link.created));
        }
    }
    for (name, site) in state.sites() {
        if site.trusts(state.newest_certificate(name)) {
            add("recorder", name.to_string(), String::new(), None);
        }
        joins
            .gateways_of(name)
            .for_each(|gateway| add("gateway", format!("{name}/{gateway}"), String::new(), None));
    }
    // The certificate of a node that was only removed is still trusted.
    for (name, host) in state.hosts().iter().filter(|(_, host)| !host.revoked) {
        if let HostKind::Node(node) = host.spec.kind {
            let is_member = state.nodes().get(&node).is_some_and(|known| !known.removed);
            let detail = if is_member { "a member" } else { "no member, but not revoked" };
            add("node", name.to_string(), detail.to_owned(), None);
        }
    }
    all
}

fn roles(grants: &[Grant]) -> String {
    match grants {
        [] => "no role".to_owned(),
        _ => Vec::from_iter(grants.iter().map(ToString::to_string)).join("; "),
    }
}
