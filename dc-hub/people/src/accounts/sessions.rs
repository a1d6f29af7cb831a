//! HTTP API for signing in and out.

use std::sync::Arc;
use std::time::Duration;

use access::{AccessCode, AccountCommand, Caller, Proof, Right, RightCode, Session, UserName};
use api::Outcome;
use api::accounts::{Changed, NewAccessCode, OwnPassword, SignIn, SignInOptions, SignedIn, UseAdminLink};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use cluster::sites::SiteRegistry;
use serve::{
    ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, RemoteClient, bearer_token, needs,
    session_cookie,
};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::SiteId;

use super::http::{App, Done};
use super::site_sign_in::site_sign_in;
use super::{AccountError, AccountService};

/// Operations for which nobody has to be signed in.
pub fn public_routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default()
        .routes(routes!(get_about))
        .routes(routes!(sign_in))
        .routes(routes!(use_admin_link))
}

pub fn routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(sign_out)))
        .routes(needs(Right::View, Reach::AnySite, routes!(renew_session)))
        .routes(needs(Right::View, Reach::AnySite, routes!(change_own_password)))
        .routes(needs(Right::View, Reach::Site, routes!(create_access_code, remove_access_code)))
}

/// Sign in. The session is in a cookie
///
/// An account with a second factor also needs `code`; without it the error is `code-needed`. After five wrong passwords or
/// codes, the account and the address have to wait for 15 minutes.
#[utoipa::path(
    post,
    path = "/sign-in",
    tag = "accounts",
    request_body = SignIn,
    responses((status = 200, body = SignedIn)),
)]
async fn sign_in(
    State(service): App,
    Extension(client): Extension<RemoteClient>,
    Json(body): Json<SignIn>,
) -> Result<Response, ApiError> {
    let (SignIn { user, password, code }, address) = (body, client.address());
    let refused = |error: AccountError| match error {
        // This is how each sign-in with a code begins, so it isn't recorded.
        AccountError::CodeNeeded => ApiError::from(error),
        _ => ApiError::from(error).with_user(user.as_str()),
    };
    service.check_password(&user, password, address).await.map_err(refused)?;
    let used = service.use_code(&user, code.as_deref(), address).await.map_err(refused)?;
    let (proof, detail) = match used.map(|used| used.code) {
        None => (Proof::Password, ""),
        Some(RightCode::Step(_)) => (Proof::PasswordAndCode, "with the code of an app"),
        Some(RightCode::Recovery(_)) => (Proof::PasswordAndCode, "with a recovery code"),
    };
    let (session, token) = service.begin_session(user.clone(), proof).await.map_err(refused)?;
    tracing::info!(%user, %address, "signed in");
    let note = AuditDetails { who: Some(user.to_string()), ..AuditDetails::new(detail) };
    Ok((Extension(note), client.start_session(&session, &token)).into_response())
}

/// Become administrator with a link of `holdfast admin link`
#[utoipa::path(
    post,
    path = "/welcome",
    tag = "accounts",
    request_body = UseAdminLink,
    responses((status = 200, body = Changed)),
)]
async fn use_admin_link(State(service): App, Json(body): Json<UseAdminLink>) -> Done<Changed> {
    service.use_admin_link(&body.link, body.user.clone(), body.password).await?;
    tracing::info!(user = %body.user, "a one-time link was used to create an administrator");
    let note = AuditDetails { who: Some(body.user.to_string()), ..AuditDetails::default() };
    Ok((Extension(note), Json(Changed { user: body.user })))
}

/// How to sign in here, and the server's time and version
#[utoipa::path(get, path = "/about", tag = "accounts", responses((status = 200, body = SignInOptions)))]
async fn get_about(State(service): App) -> Json<SignInOptions> {
    Json(SignInOptions {
        is_hub: true,
        has_openid: service.provider.is_some(),
        is_new: !service.log.state().accounts().has_administrator(),
        now_us: wire::clock::wall(),
        version: wire::version::VERSION.to_owned(),
    })
}

pub(super) fn own_session(service: &AccountService, headers: &HeaderMap) -> Result<Session, ApiError> {
    let token = bearer_token(headers).map(str::to_owned).or_else(|| session_cookie(headers));
    let session =
        token.and_then(|token| service.session(service.log.state().accounts(), &token, wire::clock::wall()));
    session.ok_or_else(|| {
        ApiError::new(ErrorKind::Refused, "this request was made with a token, not with a session")
    })
}

/// Stay signed in for another 12 hours. Only for accounts that may do nothing but watch live pictures
#[utoipa::path(post, path = "/session/renewal", tag = "accounts", responses((status = 200, body = SignedIn)))]
async fn renew_session(
    State(service): App,
    Extension(caller): Extension<Caller>,
    Extension(client): Extension<RemoteClient>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    // A node that has missed a sign-out or a new password would give the session a new beginning, which the others accept.
    let state = cluster::sharing::current(&service.log).await?;
    let session = own_session(&service, &headers)?;
    client.renew_session(&caller, session, |session| Some(state.accounts().session_key()?.seal(session)))
}

/// Sign out
#[utoipa::path(delete, path = "/session", tag = "accounts", responses((status = 200, body = Changed)))]
async fn sign_out(
    State(service): App,
    Extension(client): Extension<RemoteClient>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let session = own_session(&service, &headers)?;
    // Somebody may have renewed a copy of it.
    let ends = session.clone().renewed(wire::clock::wall()).ends();
    service.change(AccountCommand::EndSession { session: session.id, ends }).await?;
    let cookie = client.session_cookie("", Duration::ZERO);
    Ok(([(header::SET_COOKIE, cookie)], Json(Changed { user: session.user })).into_response())
}

/// Change your own password. All your sessions end
#[utoipa::path(
    put,
    path = "/session/password",
    tag = "accounts",
    request_body = OwnPassword,
    responses((status = 200, body = Changed)),
)]
async fn change_own_password(
    State(service): App,
    Extension(client): Extension<RemoteClient>,
    headers: HeaderMap,
    Json(body): Json<OwnPassword>,
) -> Result<Json<Changed>, ApiError> {
    let user = own_session(&service, &headers)?.user;
    service.check_password(&user, body.old, client.address()).await?;
    let password = service.hash(&user, body.new).await?;
    service.change(AccountCommand::ChangeOwnPassword { user: user.clone(), password }).await?;
    Ok(Json(Changed { user }))
}

/// Create your access code for a site
///
/// With it you sign in at the site itself while its connection to the hub is down. It replaces an earlier one.
#[utoipa::path(
    post,
    path = "/sites/{site}/access-code",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<NewAccessCode>)),
)]
async fn create_access_code(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Extension(sites): Extension<Arc<SiteRegistry>>,
    Path(site): Path<SiteId>,
) -> Result<Audited<NewAccessCode>, ApiError> {
    let (user, code) = (own_account(&service, &caller)?, AccessCode::random());
    let message = format!("{user} gets a new access code for {site}, which replaces any earlier one");
    let listener = sites.state(&site).and_then(|state| state.outlook.listener);
    let https_names = service.log.state().joins().sites.get(&site).map(|joined| joined.https_names.clone());
    let sign_in = site_sign_in(&site, listener, https_names.as_deref());
    service
        .change_unless(dry_run, AccountCommand::SetAccessCode { site, user: user.clone(), code: code.hash() })
        .await?;
    let code = if dry_run.is_set() { String::new() } else { code.reveal() };
    Ok(dry_run.outcome(NewAccessCode { user, code, sign_in }, message))
}

/// Remove your access code for a site
#[utoipa::path(
    delete,
    path = "/sites/{site}/access-code",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn remove_access_code(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(site): Path<SiteId>,
) -> Result<Audited<Changed>, ApiError> {
    let user = own_account(&service, &caller)?;
    let message = format!("the access code of {user} stops working once {site} is connected");
    service.change_unless(dry_run, AccountCommand::RemoveAccessCode { site, user: user.clone() }).await?;
    Ok(dry_run.outcome(Changed { user }, message))
}

fn own_account(service: &AccountService, caller: &Caller) -> Result<UserName, ApiError> {
    let user = UserName::new(caller.name()).ok();
    let user = user.filter(|user| service.log.state().accounts().users().contains_key(user));
    user.ok_or_else(|| {
        ApiError::new(ErrorKind::Refused, "only people have access codes: sign in with an account")
    })
}
