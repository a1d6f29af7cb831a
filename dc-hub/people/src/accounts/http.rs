//! HTTP API for accounts and API tokens.

use std::sync::Arc;
use std::time::Duration;

use access::{AccountCommand, AccountRefusal, ApiToken, Caller, Grant, Right, Secret, UserName};
use api::Outcome;
use api::accounts::{
    Changed, CreatedToken, Labels, Link, NewLabels, NewPassword, NewToken, NewUser, SecondFactorView,
    TokenList, TokenView, UserList, UserView,
};
use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use control_log::ProposeError;
use decide::control::CommandRefusal;
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::{SiteId, UnixMicros};

use super::{AccountError, AccountService};

/// API tokens last at most two years.
const TOKEN_DAYS_MAX: u32 = 731;

pub(super) type App = State<Arc<AccountService>>;
/// An answer, and what the audit log says about it.
pub(super) type Done<T> = Result<(Extension<AuditDetails>, Json<T>), ApiError>;

pub fn routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default()
        .routes(needs(Right::Administer, Reach::AllSites, routes!(create_admin_link)))
        .routes(needs(Right::Audit, Reach::AllSites, routes!(list_users)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(create_user)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(set_grants)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(set_password)))
        .routes(needs(Right::Audit, Reach::AllSites, routes!(list_tokens)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(create_token)))
        .routes(needs(Right::View, Reach::Site, routes!(get_labels)))
        .routes(needs(Right::Administer, Reach::Site, routes!(set_labels)))
}

pub(super) fn user_view((user, account): (&UserName, &access::User)) -> UserView {
    UserView {
        user: user.clone(),
        grants: account.grants.clone(),
        has_password: account.password.is_some(),
        identity: account.identity.clone(),
        second_factor: account.second_factor.as_ref().map(|factor| SecondFactorView {
            enrolled_us: factor.enrolled,
            recovery_codes_left: factor.recovery_codes_left(),
            only_recovery_codes: factor.takes_only_recovery_codes(),
        }),
    }
}

/// Create a link with which somebody becomes administrator
///
/// Earlier links stop working.
#[utoipa::path(
    post,
    path = "/admin-link",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<Link>)),
)]
async fn create_admin_link(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
) -> Result<Audited<Link>, ApiError> {
    let mut link = String::new();
    if !dry_run.is_set() {
        link = service.offer_admin_link(Some(caller.principal())).await?.reveal().to_owned();
        tracing::warn!(by = caller.name(), "created a link for a new administrator");
    }
    let message = "a new link is valid for 24 hours, and earlier ones stop working".to_owned();
    Ok(dry_run.outcome(Link { link }, message))
}

/// All accounts
#[utoipa::path(get, path = "/users", tag = "accounts", responses((status = 200, body = UserList)))]
async fn list_users(State(service): App) -> Json<UserList> {
    Json(UserList { users: service.log.state().accounts().users().iter().map(user_view).collect() })
}

/// Create an account
#[utoipa::path(
    post,
    path = "/users",
    tag = "accounts",
    request_body = NewUser,
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn create_user(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Json(body): Json<NewUser>,
) -> Result<Audited<Changed>, ApiError> {
    let password = match body.password {
        Some(password) => Some(service.hash(&body.user, password).await?),
        None => None,
    };
    tracing::info!(user = %body.user, by = caller.name(), dry_run = dry_run.is_set(), "creating an account");
    let (user, grants) = (body.user.clone(), body.grants);
    let message = format!("account {user} is created: {}", described(&grants));
    service.change_unless(dry_run, AccountCommand::CreateUser { user, grants, password }).await?;
    Ok(dry_run.outcome(Changed { user: body.user }, message))
}

/// Change what an account may do. It applies at once
#[utoipa::path(
    put,
    path = "/users/{user}/grants",
    tag = "accounts",
    request_body = Vec<Grant>,
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn set_grants(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(user): Path<UserName>,
    Json(grants): Json<Vec<Grant>>,
) -> Result<Audited<Changed>, ApiError> {
    tracing::info!(%user, ?grants, by = caller.name(), dry_run = dry_run.is_set(), "changing an account's permissions");
    let message = format!("the roles of {user} become: {}", described(&grants));
    service.change_unless(dry_run, AccountCommand::SetGrants { user: user.clone(), grants }).await?;
    Ok(dry_run.outcome(Changed { user }, message))
}

/// Set the password of somebody else. He is signed out
#[utoipa::path(
    put,
    path = "/users/{user}/password",
    tag = "accounts",
    request_body = NewPassword,
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn set_password(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(user): Path<UserName>,
    Json(body): Json<NewPassword>,
) -> Result<Audited<Changed>, ApiError> {
    let password = service.hash(&user, body.password).await?;
    tracing::info!(%user, by = caller.name(), dry_run = dry_run.is_set(), "setting the password of an account");
    let message = format!("account {user} gets a new password, and its sessions end");
    service.change_unless(dry_run, AccountCommand::SetPassword { user: user.clone(), password }).await?;
    Ok(dry_run.outcome(Changed { user }, message))
}

/// All API tokens
#[utoipa::path(get, path = "/tokens", tag = "accounts", responses((status = 200, body = TokenList)))]
async fn list_tokens(State(service): App) -> Json<TokenList> {
    let state = service.log.state();
    let view = |(name, token): (&UserName, &ApiToken)| TokenView {
        name: name.clone(),
        grants: token.grants.clone(),
        expires_us: token.expires,
        created_by: token.created_by.clone(),
        posts_events: token.posts_events.clone(),
    };
    Json(TokenList { tokens: state.accounts().tokens().iter().map(view).collect() })
}

/// Create an API token for a program
#[utoipa::path(
    post,
    path = "/tokens",
    tag = "accounts",
    request_body = NewToken,
    params(DryRun),
    responses((status = 200, body = Outcome<CreatedToken>)),
)]
async fn create_token(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Json(body): Json<NewToken>,
) -> Result<Audited<CreatedToken>, ApiError> {
    if !(1..=TOKEN_DAYS_MAX).contains(&body.days) {
        return Err(ApiError::invalid("days", format!("must be from 1 to {TOKEN_DAYS_MAX}")));
    }
    check_no_token_ends_early(service.log.state().accounts())?;
    let secret = Secret::new("holdfast");
    let expires: UnixMicros = wire::clock::wall() + Duration::from_secs(u64::from(body.days) * 24 * 3600);
    let created_by = caller.name().to_owned();
    tracing::info!(name = %body.name, by = created_by, dry_run = dry_run.is_set(), "creating an API token");
    let posts_events = body.posts_events.clone();
    let token = ApiToken { hash: secret.hash(), grants: body.grants, expires, created_by, posts_events };
    let roles = token.grants.iter().map(ToString::to_string);
    let events = body.posts_events.iter().map(|scope| format!("may post events for {scope}"));
    let message =
        format!("token {} is created: {}", body.name, roles.chain(events).collect::<Vec<_>>().join("; "));
    service.change_unless(dry_run, AccountCommand::CreateToken { name: body.name.clone(), token }).await?;
    let token = if dry_run.is_set() { "" } else { secret.reveal() }.to_owned();
    let created =
        CreatedToken { name: body.name, token, expires_us: expires, posts_events: body.posts_events };
    Ok(dry_run.outcome(created, message))
}

/// Creating a token removes those that have expired by the leader's clock, which only a trusted time may do.
fn check_no_token_ends_early(accounts: &access::Accounts) -> Result<(), ApiError> {
    let (now, Some(doubt)) = (wire::clock::wall(), wire::clock::doubt()) else { return Ok(()) };
    let Some((name, _)) = accounts.tokens().iter().find(|(_, token)| token.expires <= now) else {
        return Ok(());
    };
    let why = format!(
        "a new token would remove token {name} as expired, but {doubt}. Set the clock, run `dc-hub confirm-clock` if it is \
         correct, or remove that token first"
    );
    Err(ApiError::new(serve::ErrorKind::Refused, why))
}

/// The labels of a site
#[utoipa::path(get, path = "/sites/{site}/labels", tag = "sites", responses((status = 200, body = Labels)))]
async fn get_labels(State(service): App, Path(site): Path<SiteId>) -> Json<Labels> {
    Json(Labels(service.log.state().accounts().labels(&site).cloned().unwrap_or_default()))
}

/// Replace the labels of a site, by which sites are grouped and roles given
#[utoipa::path(
    put,
    path = "/sites/{site}/labels",
    tag = "sites",
    request_body = Labels,
    params(DryRun),
    responses((status = 200, body = Outcome<NewLabels>)),
)]
async fn set_labels(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Path(site): Path<SiteId>,
    Json(Labels(labels)): Json<Labels>,
) -> Result<Audited<NewLabels>, ApiError> {
    let pairs: Vec<_> = labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let message = format!("the labels of {site} become: {}", pairs.join(", "));
    service.change_unless(dry_run, AccountCommand::SetLabels { site, labels: labels.clone() }).await?;
    Ok(dry_run.outcome(NewLabels { labels: Labels(labels) }, message))
}

/// For the audit log.
pub(super) fn described(grants: &[Grant]) -> String {
    grants.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

impl From<AccountError> for ApiError {
    fn from(error: AccountError) -> Self {
        let kind = match &error {
            AccountError::WrongPassword => ErrorKind::WrongPassword,
            AccountError::CodeNeeded => ErrorKind::CodeNeeded,
            AccountError::WrongCode
            | AccountError::WrongRecoveryCode
            | AccountError::Refused(CommandRefusal::Account(AccountRefusal::CodeUsed)) => {
                ErrorKind::WrongCode
            }
            AccountError::TooManyAttempts(_) | AccountError::TooManyCodes(_) => ErrorKind::TooManyAttempts,
            // Not `Busy`, which is audited: strangers could fill the audit log.
            AccountError::NotChecked(_) => ErrorKind::TooManyRequests,
            AccountError::WeakPassword(_) => ErrorKind::WeakPassword,
            AccountError::Refused(_) | AccountError::NotCommitted(ProposeError::OutdatedNodes(_)) => {
                ErrorKind::Refused
            }
            AccountError::NotCommitted(_)
            | AccountError::CodeNotCommitted(_)
            | AccountError::Outdated(_)
            | AccountError::Stopping => ErrorKind::NotDecided,
        };
        Self::new(kind, error.to_string())
    }
}
