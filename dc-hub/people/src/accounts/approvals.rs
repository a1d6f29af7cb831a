//! HTTP API for asking to see recordings, and for approving that.

use std::sync::Arc;
use std::time::Duration;

use access::{
    AccountCommand, AccountRefusal, Approval, ApprovalCommand, ApprovalRequest, Caller, Right, UserName,
};
use api::Outcome;
use api::accounts::{ApprovalId, ApprovalList, ApprovalView, Approver, Changed};
use api::status::human;
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use cluster::sharing;
use decide::control::ControlState;
use serve::{ApiError, Audited, DryRun, ErrorKind, FootageSurvey, Reach, forbidden, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::clock::wall;
use wire::time::rfc3339;

use super::http::App;
use super::{AccountError, AccountService};

const CAMERAS_MAX: usize = 64;
const FOOTAGE_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
const LASTS_S_MAX: u32 = 7 * 24 * 3600;
const REASON_CHARACTERS_MAX: usize = 500;

pub(super) fn routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(list_approvals, ask_for_approval)))
        .routes(needs(Right::View, Reach::AnySite, routes!(approve)))
        .routes(needs(Right::View, Reach::AnySite, routes!(end_approval)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(confirm_approver)))
}

/// Your requests to see recordings, and those that you approve or audit
#[utoipa::path(get, path = "/approvals", tag = "accounts", responses((status = 200, body = ApprovalList)))]
async fn list_approvals(State(service): App, Extension(caller): Extension<Caller>) -> Json<ApprovalList> {
    let state = service.log.state();
    let accounts = state.accounts();
    let approver = |user: &UserName| Approver {
        user: user.clone(),
        obstacle: accounts.check_approver(user, None).err().map(|why| why.to_string()),
    };
    let mut approvals =
        Vec::from_iter(accounts.approvals(wall()).filter_map(|one| view(&state, &caller, one)));
    approvals.sort_by_key(|view| (view.approval.approved_by.is_some(), view.approval.ends_us));
    Json(ApprovalList {
        required_for: accounts.approval_required(),
        approvers: accounts.approvers().into_iter().map(approver).collect(),
        approvals,
    })
}

/// `None` if it is none of the caller's business.
fn view(state: &ControlState, caller: &Caller, (id, approval): (&String, &Approval)) -> Option<ApprovalView> {
    let site = &approval.request.site;
    let is_own = person(caller).is_ok_and(|user| user == approval.user);
    // The caller's own accounts may be older than `state`.
    let is_approver =
        person(caller).is_ok_and(|user| state.accounts().check_approver(&user, Some(site)).is_ok());
    let may_end = is_own || is_approver || caller.has_right_globally(Right::Administer);
    (may_end || caller.may(Right::Audit, site)).then(|| ApprovalView {
        id: id.clone(),
        approval: approval.clone(),
        may_approve: is_approver && !is_own && approval.approved_by.is_none(),
        may_end,
        keeps_footage: state.keeps_requested(site, id),
    })
}

/// Ask to see recordings
///
/// An approval adds this period to what your role shows. It adds no camera, and not the right to export. The footage is kept
/// beyond its retention meanwhile; without an approval, at most 240 hours for one account, with all cameras added up.
#[utoipa::path(
    post,
    path = "/approvals",
    tag = "accounts",
    request_body = ApprovalRequest,
    params(DryRun),
    responses((status = 200, body = Outcome<ApprovalId>)),
)]
async fn ask_for_approval(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Extension(survey): Extension<FootageSurvey>,
    Json(request): Json<ApprovalRequest>,
) -> Result<Audited<ApprovalId>, ApiError> {
    let (user, request) = (person(&caller)?, checked(request, &caller)?);
    let streams = survey.streams().await?.remove(&request.site).unwrap_or_default();
    if let Some(camera) =
        request.cameras.iter().find(|camera| !streams.iter().any(|stream| stream.camera() == *camera))
    {
        return Err(ApiError::new(ErrorKind::UnknownCamera, format!("{}/{camera} is unknown", request.site)));
    }
    if !service.log.state().accounts().approvers().into_iter().any(|other| *other != user) {
        let detail = "nobody else could approve this: name the approvers under [approvals] in hub.toml";
        return Err(ApiError::new(ErrorKind::Refused, detail));
    }
    let id = format!("{:08x}", wire::clock::seed() >> 32);
    let ask = ApprovalCommand::Ask { id: id.clone(), user: user.clone(), request: request.clone() };
    service.change_unless(dry_run, AccountCommand::Approvals(ask)).await?;
    let state = service.log.state();
    let mut caveats = Vec::new();
    if !state.accounts().has_approver_for(&user, &request.site) {
        caveats.push("nobody can approve it at present");
    }
    if !dry_run.is_set() && !state.keeps_requested(&request.site, &id) {
        caveats.push("its footage can expire meanwhile, since it is more than is kept without an approval, or is being deleted already");
    }
    let waits = match caveats.is_empty() {
        true => "waits for an approver".to_owned(),
        false => format!("waits for an approver ({})", caveats.join("; ")),
    };
    Ok(outcome(dry_run, (&id, &user, &request), &waits))
}

fn checked(request: ApprovalRequest, caller: &Caller) -> Result<ApprovalRequest, ApiError> {
    let ApprovalRequest { site, cameras, from_us, to_us, .. } = &request;
    if !(1..=CAMERAS_MAX).contains(&cameras.len()) {
        return Err(ApiError::invalid("cameras", format!("specify 1 to {CAMERAS_MAX} cameras")));
    }
    if !from_us.is_plausible() || from_us >= to_us || to_us.since(*from_us) > FOOTAGE_MAX {
        return Err(ApiError::invalid("to_us", "the period must end after its start, and within 31 days"));
    }
    if !(1..=LASTS_S_MAX).contains(&request.lasts_s) {
        return Err(ApiError::invalid("lasts_s", "the right lasts from a second to a week"));
    }
    for camera in cameras {
        wire::id::check_slug(camera).map_err(|error| ApiError::invalid("cameras", error))?;
        serve::sight(
            caller,
            if request.export { Right::Export } else { Right::View },
            (site.as_str(), camera),
        )?;
    }
    Ok(ApprovalRequest {
        reason: serve::typed_line("reason", &request.reason, REASON_CHARACTERS_MAX)?,
        ..request
    })
}

/// Approve the request of somebody else. Its right begins now, and ends by itself
#[utoipa::path(
    post,
    path = "/approvals/{id}/approve",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<ApprovalId>)),
)]
async fn approve(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
) -> Result<Audited<ApprovalId>, ApiError> {
    let by = person(&caller)?;
    let state = current(&service).await?;
    state
        .accounts()
        .check_approver(&by, None)
        .map_err(|why| ApiError::new(ErrorKind::Forbidden, why.to_string()))?;
    let Approval { user, request, .. } = find(&state, &caller, &id)?.approval;
    let answer = outcome(dry_run, (&id, &user, &request), "is approved");
    service.change_unless(dry_run, AccountCommand::Approvals(ApprovalCommand::Approve { id, by })).await?;
    Ok(answer)
}

/// Decline or withdraw a request, or end its right early
#[utoipa::path(
    delete,
    path = "/approvals/{id}",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<ApprovalId>)),
)]
async fn end_approval(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(id): Path<String>,
) -> Result<Audited<ApprovalId>, ApiError> {
    let ApprovalView { approval, may_end, .. } = find(&*current(&service).await?, &caller, &id)?;
    if !may_end {
        return Err(forbidden(&caller, "end this request"));
    }
    let answer = outcome(dry_run, (&id, &approval.user, &approval.request), "is ended");
    service.change_unless(dry_run, AccountCommand::Approvals(ApprovalCommand::End { id })).await?;
    Ok(answer)
}

/// Vouch that only its owner can enter the account of an approver
///
/// It takes a node's own token, which only root can read.
#[utoipa::path(
    post,
    path = "/approvers/{user}/confirm",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn confirm_approver(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(user): Path<UserName>,
) -> Result<Audited<Changed>, ApiError> {
    if !caller.is_local() {
        let detail =
            "no account can confirm an approver: run this as root on a hub node, without being signed in";
        return Err(ApiError::new(ErrorKind::Forbidden, detail));
    }
    let command = ApprovalCommand::ConfirmApprover { user: user.clone() };
    service.change_unless(dry_run, AccountCommand::Approvals(command)).await?;
    let message = format!("{user} may approve until somebody else changes that account");
    Ok(dry_run.outcome(Changed { user }, message))
}

/// The request may just have been made at another node.
async fn current(service: &AccountService) -> Result<Arc<ControlState>, AccountError> {
    Ok(sharing::current(&service.log).await?)
}

fn find(state: &ControlState, caller: &Caller, id: &str) -> Result<ApprovalView, ApiError> {
    let found = state.accounts().approvals(wall()).find(|(other, _)| *other == id);
    found
        .and_then(|found| view(state, caller, found))
        .ok_or_else(|| ApiError::not_found(AccountRefusal::UnknownApproval.to_string()))
}

fn person(caller: &Caller) -> Result<UserName, ApiError> {
    let user = UserName::new(caller.name()).ok().filter(|_| !caller.is_local());
    user.ok_or_else(|| {
        ApiError::new(ErrorKind::Forbidden, "only people ask and approve: sign in with an account")
    })
}

/// The audit log gets the whole request, since the hub forgets it when it ends.
fn outcome(
    dry_run: DryRun,
    (id, user, request): (&str, &UserName, &ApprovalRequest),
    state: &str,
) -> Audited<ApprovalId> {
    let message = format!(
        "request {id} {state}: {user} may {} {} of {} from {} to {}, for {}; reason: {}",
        if request.export { "see and export" } else { "see" },
        Vec::from_iter(request.cameras.iter().cloned()).join(", "),
        request.site,
        rfc3339(request.from_us),
        rfc3339(request.to_us),
        human::duration(Duration::from_secs(request.lasts_s.into())),
        request.reason,
    );
    let (mut note, answer) = dry_run.outcome(ApprovalId { id: id.to_owned() }, message);
    note.site = Some(request.site.clone());
    (note, answer)
}
