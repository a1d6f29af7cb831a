//! Second factors: checking a code, setting one up, resetting it, and requiring one.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use access::{
    AccessCode, AccountCommand, Accounts, Caller, Proof, RECOVERY_CODES, Right, RightCode, Session,
    TotpSecret, User, UserName,
};
use api::Outcome;
use api::accounts::{Changed, EnrolledSecondFactor, NewSecondFactor, OfferedSecondFactor};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use qrcode::QrCode;
use qrcode::render::svg;
use serve::{ApiError, AuditDetails, Audited, DryRun, ErrorKind, Reach, RemoteClient, needs};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::UnixMicros;

use super::http::App;
use super::sessions::own_session;
use super::{AccountError, AccountService, now};

pub(super) fn routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default()
        .routes(needs(Right::View, Reach::AnySite, routes!(offer_second_factor, enrol_second_factor)))
        .routes(needs(Right::Administer, Reach::AllSites, routes!(reset_second_factor)))
}

pub(super) struct UsedCode {
    pub(super) code: RightCode,
    /// Of its factor.
    enrolled: UnixMicros,
}

impl AccountService {
    /// Checks a code, and uses it up at all nodes. Returns `None` if the account has no second factor.
    pub(super) async fn use_code(
        &self,
        user: &UserName,
        typed: Option<&str>,
        address: IpAddr,
    ) -> Result<Option<UsedCode>, AccountError> {
        let factor =
            self.log.state().accounts().users().get(user).and_then(|user| user.second_factor.clone());
        let Some(factor) = factor else { return Ok(None) };
        let typed = typed.filter(|typed| !typed.trim().is_empty()).ok_or(AccountError::CodeNeeded)?;
        // Not the key of the password, or whoever knows that could have his guesses forgiven.
        let keys = [format!("code {user}"), format!("address {address}")];
        let code = {
            let mut attempts = self.attempts.lock();
            if let Some(wait) = attempts.wait(&keys, now()) {
                return Err(AccountError::TooManyCodes(wait));
            }
            let Some(code) = factor.check(typed, wire::clock::wall()) else {
                attempts.fail(&keys, now());
                tracing::warn!(%user, %address, "failed to sign in: right password, wrong code");
                return Err(match factor.takes_only_recovery_codes() {
                    true => AccountError::WrongRecoveryCode,
                    false => AccountError::WrongCode,
                });
            };
            code
        };
        let enrolled = factor.enrolled;
        match self.change(AccountCommand::UseCode { user: user.clone(), enrolled, code }).await {
            Err(AccountError::NotCommitted(why)) => return Err(AccountError::CodeNotCommitted(why)),
            used => used?,
        }
        self.attempts.lock().succeed(&keys);
        Ok(Some(UsedCode { code, enrolled }))
    }

    /// Whoever came through the OpenID provider has shown what that asks for.
    pub(super) fn must_enrol(&self, accounts: &Accounts, session: &Session) -> bool {
        let is_required = self.requires_second_factor.load(Ordering::Relaxed)
            || !accounts.second_factor_required_by().is_empty();
        is_required
            && session.proof() != Proof::Provider
            && accounts.users().get(&session.user).is_some_and(User::lacks_second_factor)
    }
}

/// Get a new secret for your authenticator app
///
/// Nothing changes until you confirm it with `PUT`.
#[utoipa::path(
    post,
    path = "/session/second-factor",
    tag = "accounts",
    responses((status = 200, body = OfferedSecondFactor)),
)]
async fn offer_second_factor(State(service): App, headers: HeaderMap) -> Result<Response, ApiError> {
    let (user, secret) = (own_password_account(&service, &headers)?, TotpSecret::random());
    let url =
        secret.reveal_url(&user).ok_or_else(|| ApiError::internal("can't name the account for an app"))?;
    let qr_svg = QrCode::new(&url).map_err(ApiError::internal)?.render::<svg::Color<'_>>().build();
    let offered = OfferedSecondFactor { secret: secret.reveal(), url, qr_svg };
    Ok(([(header::CACHE_CONTROL, "no-store")], Json(offered)).into_response())
}

/// Set up your second factor, or replace it
///
/// Your sessions end, and the answer has the cookie of a new one. The first factor also ends your access codes for sites.
#[utoipa::path(
    put,
    path = "/session/second-factor",
    tag = "accounts",
    request_body = NewSecondFactor,
    responses((status = 200, body = EnrolledSecondFactor)),
)]
async fn enrol_second_factor(
    State(service): App,
    Extension(client): Extension<RemoteClient>,
    headers: HeaderMap,
    Json(body): Json<NewSecondFactor>,
) -> Result<Response, ApiError> {
    let user = own_password_account(&service, &headers)?;
    let secret = TotpSecret::from_text(&body.secret);
    let secret = secret.ok_or_else(|| ApiError::invalid("secret", "must be one that the hub has offered"))?;
    service.check_password(&user, body.password, client.address()).await?;
    let step = secret.step_of(&body.code, wire::clock::wall()).ok_or(AccountError::WrongCode)?;
    let old = service.use_code(&user, body.old_code.as_deref(), client.address()).await?;
    let replaces = old.map(|old| old.enrolled);
    let codes = [(); RECOVERY_CODES].map(|()| AccessCode::random());
    let recovery_codes = codes.iter().map(AccessCode::hash).collect();
    service
        .change(AccountCommand::EnrolSecondFactor {
            user: user.clone(),
            secret,
            step,
            recovery_codes,
            replaces,
        })
        .await?;
    let (session, token) = service.begin_session(user.clone(), Proof::PasswordAndCode).await?;
    let note = AuditDetails::new(match replaces {
        Some(_) => format!("{user} has replaced the second factor and its recovery codes"),
        None => format!("{user} has set up a second factor; earlier sessions and access codes end"),
    });
    let headers = [
        (header::SET_COOKIE, client.session_cookie(&token, session.ends().since(session.began))),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ];
    let enrolled =
        EnrolledSecondFactor { user, recovery_codes: codes.iter().map(AccessCode::reveal).collect() };
    Ok((headers, Extension(note), Json(enrolled)).into_response())
}

/// Remove the second factor of somebody who has lost it. The account is signed out
#[utoipa::path(
    delete,
    path = "/users/{user}/second-factor",
    tag = "accounts",
    params(DryRun),
    responses((status = 200, body = Outcome<Changed>)),
)]
async fn reset_second_factor(
    State(service): App,
    Query(dry_run): Query<DryRun>,
    Extension(caller): Extension<Caller>,
    Path(user): Path<UserName>,
) -> Result<Audited<Changed>, ApiError> {
    tracing::warn!(%user, by = caller.name(), dry_run = dry_run.is_set(), "resetting a second factor");
    let message =
        format!("the second factor and the recovery codes of {user} are removed, and its sessions end");
    service.change_unless(dry_run, AccountCommand::ResetSecondFactor { user: user.clone() }).await?;
    Ok(dry_run.outcome(Changed { user }, message))
}

fn own_password_account(service: &AccountService, headers: &HeaderMap) -> Result<UserName, ApiError> {
    let user = own_session(service, headers)?.user;
    if service.log.state().accounts().users().get(&user).is_none_or(|account| account.password.is_none()) {
        let detail = "your account has no password: set up a second factor at your single sign-on instead";
        return Err(ApiError::new(ErrorKind::Refused, detail));
    }
    Ok(user)
}
