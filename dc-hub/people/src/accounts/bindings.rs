//! HTTP API for binding accounts to users of the OpenID provider.

use std::sync::Arc;

use access::{AccountCommand, Caller, Right, UserName};
use api::Outcome;
use api::accounts::{Changed, FormerIssuer, LinkRequest, MovedIssuer, NewIdentity, StartedLink, UserView};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, RemoteClient, needs};
use url::Url;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::AccountService;
use super::http::{App, user_view};
use super::provider::issuer_name;
use super::sessions::own_session;

const ISSUER_BYTES_MAX: usize = 2048;

pub(super) fn routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(bind_user, unbind_user)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(move_issuer)))
        .routes(needs(
            Right::View,
            Reach::AnySite,
            routes!(get_own_identity, link_own_account, unlink_own_account),
        ))
}

/// Let one user of the OpenID provider enter an account, instead of any other
#[utoipa::path(
    put,
    path = "/users/{user}/identity",
    tag = "accounts",
    request_body = NewIdentity,
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn bind_user(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(user): Path<UserName>,
    Json(body): Json<NewIdentity>,
) -> Result<Audited<Changed>, ApiError> {
    let identity = service.provider()?.identity(&body.subject);
    let identity = identity.map_err(|error| ApiError::invalid("subject", error))?;
    tracing::info!(%user, %identity, by = caller.name(), dry_run = dry_run.is_set(), "binding an account");
    let message = format!("account {user} is bound to {identity}");
    service.change_unless(dry_run, AccountCommand::BindUser { user: user.clone(), identity }).await?;
    Ok(dry_run.outcome(Changed { user }, message))
}

/// Separate an account from its user of the OpenID provider. Its sessions and access codes end
///
/// An account without a password is bound again by the next sign-in that proves to be its owner's.
#[utoipa::path(
    delete,
    path = "/users/{user}/identity",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn unbind_user(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(user): Path<UserName>,
) -> Result<Audited<Changed>, ApiError> {
    tracing::info!(%user, by = caller.name(), dry_run = dry_run.is_set(), "unbinding an account");
    unbind(&service, dry_run, user).await
}

async fn unbind(
    service: &AccountService,
    dry_run: DryRun,
    user: UserName,
) -> Result<Audited<Changed>, ApiError> {
    let identity = service.log.state().accounts().users().get(&user).and_then(|user| user.identity.clone());
    let from = identity.map_or_else(String::new, |identity| format!(" from {identity}"));
    let message = format!("account {user} is unbound{from}, and its sessions and access codes end");
    service.change_unless(dry_run, AccountCommand::UnbindUser { user: user.clone() }).await?;
    Ok(dry_run.outcome(Changed { user }, message))
}

/// Keep all accounts bound after the OpenID provider has got a new address
///
/// Only for the same provider: another one may give the same subjects to other people.
#[utoipa::path(
    post,
    path = "/move-issuer",
    tag = "accounts",
    request_body = FormerIssuer,
    params(DryRun),
    responses((status = 200, body = Outcome<MovedIssuer>)),
)]
async fn move_issuer(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Json(body): Json<FormerIssuer>,
) -> Result<Audited<MovedIssuer>, ApiError> {
    let to = issuer_name(&service.provider()?.config.issuer).to_owned();
    let from = Url::parse(&body.from).ok().filter(|from| from.as_str().len() <= ISSUER_BYTES_MAX);
    let from =
        from.ok_or_else(|| ApiError::invalid("from", "must be an address like https://login.example.com/"))?;
    let from = issuer_name(&from).to_owned();
    if from == to {
        return Err(ApiError::invalid(
            "from",
            "is the present address: change openid.issuer, and restart first",
        ));
    }
    tracing::info!(
        from,
        to,
        by = caller.name(),
        dry_run = dry_run.is_set(),
        "moving accounts to another issuer"
    );
    let message = format!("the accounts of {from} are bound to the same subjects of {to}");
    service.change_unless(dry_run, AccountCommand::MoveIssuer { from, to: to.clone() }).await?;
    Ok(dry_run.outcome(MovedIssuer { issuer: to }, message))
}

/// Your account, and who enters it through the OpenID provider
#[utoipa::path(get, path = "/session/identity", tag = "accounts", responses((status = 200, body = UserView)))]
async fn get_own_identity(State(service): App, headers: HeaderMap) -> Result<Json<UserView>, ApiError> {
    let user = own_session(&service, &headers)?.user;
    let account = service.log.state().accounts().users().get_key_value(&user).map(user_view);
    account.map(Json).ok_or_else(|| ApiError::not_found("your account has just been removed"))
}

/// Begin to link your account to single sign-on. Whoever then signs in at the provider can enter it
#[utoipa::path(
    post,
    path = "/session/identity",
    tag = "accounts",
    request_body = LinkRequest,
    responses((status = 200, body = StartedLink)),
)]
async fn link_own_account(
    State(service): App,
    Extension(client): Extension<RemoteClient>,
    headers: HeaderMap,
    Json(body): Json<LinkRequest>,
) -> Result<Response, ApiError> {
    let session = own_session(&service, &headers)?;
    let user = session.user.clone();
    // A session alone must not become a lasting way in.
    service.check_password(&user, body.password, client.address()).await?;
    let (owner, _) = service.begin_session(user.clone(), session.proof()).await?;
    let (url, cookie) = service.start_at_provider(client, Some(&owner)).await?;
    let note = AuditDetails::new(format!("{user} begins to link the account to single sign-on"));
    Ok(([(header::SET_COOKIE, cookie)], Extension(note), Json(StartedLink { url })).into_response())
}

/// Unlink your account from single sign-on. Your sessions and access codes end
#[utoipa::path(
    delete,
    path = "/session/identity",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn unlink_own_account(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    headers: HeaderMap,
) -> Result<Audited<Changed>, ApiError> {
    let user = own_session(&service, &headers)?.user;
    if service.log.state().accounts().users().get(&user).is_none_or(|account| account.password.is_none()) {
        let detail = "your account has no password, so only an administrator can unbind it";
        return Err(ApiError::new(ErrorKind::Refused, detail));
    }
    unbind(&service, dry_run, user).await
}
