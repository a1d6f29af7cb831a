//! HTTP API for signing in with OpenID Connect.
//!
//! The provider says who somebody is. Roles come from an account that an administrator creates, or from the provider's groups.

use std::sync::Arc;
use std::time::Duration;

use access::{AccountCommand, Proof, Session, SessionKey, SignOn, SignOnRefusal, UserName};
use axum::Extension;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use serde::Deserialize;
use serve::{ApiError, AuditDetails, ErrorKind, RemoteClient, find_cookie};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use wire::text::excerpt;

use super::AccountService;
use super::claims::Claims;
use super::http::{App, described};
use super::provider::{PendingSignIn, Provider};

/// The cookie that connects the provider's answer with the browser that asked. The answer comes from another site, so it can't
/// be as strict as that of a session.
const COOKIE: &str = "holdfast-openid";
/// How long somebody may take to sign in at the provider.
const PATIENCE: Duration = Duration::from_secs(600);

pub(super) fn public_routes() -> OpenApiRouter<Arc<AccountService>> {
    OpenApiRouter::default().routes(routes!(start_openid)).routes(routes!(finish_openid))
}

/// Sign in with an account of your organization: opens the page of its OpenID provider
#[utoipa::path(
    get,
    path = "/openid/sign-in",
    tag = "accounts",
    responses((status = 303, description = "To the provider")),
)]
async fn start_openid(
    State(service): App,
    Extension(client): Extension<RemoteClient>,
) -> Result<Response, ApiError> {
    let (url, cookie) = service.start_at_provider(client, None).await?;
    Ok(([(header::SET_COOKIE, cookie)], Redirect::to(&url)).into_response())
}

/// The provider's answer.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct CallbackQuery {
    code: Option<String>,
    #[serde(default)]
    state: String,
    error: Option<String>,
    error_description: Option<String>,
}

/// The OpenID provider sends browsers here when somebody has signed in
#[utoipa::path(
    get,
    path = "/openid/callback",
    tag = "accounts",
    params(CallbackQuery),
    responses((status = 200, body = String, content_type = "text/html")),
)]
async fn finish_openid(
    State(service): App,
    Extension(client): Extension<RemoteClient>,
    Query(answer): Query<CallbackQuery>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let provider = service.provider()?;
    let pending = find_cookie(&headers, &[COOKIE]).and_then(|text| PendingSignIn::decode(&text));
    let Some(pending) = pending.filter(|pending| pending.state == answer.state) else {
        return Err(not_started());
    };
    // Only now, since anybody can put words into a link.
    if let Some(error) = answer.error {
        let why = excerpt(&answer.error_description.unwrap_or(error));
        return Err(ApiError::new(ErrorKind::WrongPassword, format!("the provider refused: {why}")));
    }
    let code = answer.code.ok_or_else(not_started)?;
    let owner =
        pending.link.as_deref().map(|proof| service.owner_who_links(proof, &pending.state)).transpose()?;
    let asked = provider.clone();
    let claims = provider.calls.clone().run(move || asked.finish(code, pending)).await?;
    let claims = claims.map_err(|error| unavailable(&error))?;
    let (user, done) = match owner {
        Some(owner) => service.link(owner, &claims).await?,
        None => service.sign_on(&provider, &claims).await?,
    };
    let (session, token) = service.begin_session(user.clone(), Proof::Provider).await?;
    let detail = format!("{}{done}", claims.identity);
    tracing::info!(%user, address = %client.address(), detail, "signed in with OpenID Connect");
    let note = AuditDetails { who: Some(user.to_string()), ..AuditDetails::new(detail) };
    let cookies = [
        (header::SET_COOKIE, client.session_cookie(&token, session.ends().since(session.began))),
        (header::SET_COOKIE, pending_cookie(client, "", Duration::ZERO)),
    ];
    // A redirect would count as a request of the provider's site, with which browsers don't send the session's cookie.
    let page = Html(
        "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url=/\"><title>Holdfast</title>Signed in.",
    );
    Ok((axum::response::AppendHeaders(cookies), Extension(note), page).into_response())
}

fn pending_cookie(client: RemoteClient, value: &str, length: Duration) -> String {
    let secure = if client.is_https { "; Secure" } else { "" };
    let seconds = length.as_secs();
    format!("{COOKIE}={value}; Path=/api/v1/openid; HttpOnly; SameSite=Lax; Max-Age={seconds}{secure}")
}

fn unavailable(error: &anyhow::Error) -> ApiError {
    let why = wire::text::format_error_chain(&**error);
    tracing::warn!(error = why, "OpenID Connect sign-in failed");
    ApiError::new(ErrorKind::Busy, format!("can't sign in with the OpenID provider: {why}"))
}

fn not_started() -> ApiError {
    let detail = "the sign-in was not started in this browser, or took longer than 10 minutes: try again";
    ApiError::new(ErrorKind::InvalidRequest, detail)
}

/// Begins with the subject, which an administrator needs for binding: the audit log cuts long refusals.
fn refused(claims: &Claims, who: &str, why: impl std::fmt::Display) -> ApiError {
    let detail = format!("subject `{}` is refused: {why}. {}", claims.identity.subject, claims.describe());
    tracing::warn!(who, detail, "refused an OpenID Connect sign-in");
    ApiError::new(ErrorKind::Forbidden, detail).with_user(who)
}

/// A session's own token must not do as a proof, nor the proof as a session.
fn linking_key(key: SessionKey, state: &str) -> SessionKey {
    key.for_purpose(&format!("link {state}"))
}

impl AccountService {
    pub(super) fn provider(&self) -> Result<Arc<Provider>, ApiError> {
        let missing = || ApiError::not_found("this hub has no OpenID provider: set openid.issuer");
        self.provider.clone().ok_or_else(missing)
    }

    /// Where the browser has to go, and the cookie that it needs when it comes back. `owner` is a session of somebody
    /// who has just shown their password in order to link their account.
    pub(super) async fn start_at_provider(
        &self,
        client: RemoteClient,
        owner: Option<&Session>,
    ) -> Result<(String, String), ApiError> {
        let provider = self.provider()?;
        let started = provider.calls.clone().run(move || provider.start()).await?;
        let (url, mut pending) = started.map_err(|error| unavailable(&error))?;
        if let Some(owner) = owner {
            pending.link = Some(linking_key(self.session_key().await?, &pending.state).seal(owner));
        }
        Ok((url, pending_cookie(client, &pending.encode(), PATIENCE)))
    }

    fn owner_who_links(&self, proof: &str, state: &str) -> Result<UserName, ApiError> {
        let accounts = self.log.state().accounts().clone();
        let owner = accounts.session_key().and_then(|key| linking_key(*key, state).open(proof));
        let is_fresh = |owner: &Session| {
            let account = accounts.users().get(&owner.user);
            wire::clock::wall() < owner.began + PATIENCE
                && account.is_some_and(|account| owner.began >= account.sessions_from)
        };
        owner.filter(is_fresh).map(|owner| owner.user).ok_or_else(not_started)
    }

    /// Returns the account, and what was done for the audit log.
    async fn link(&self, user: UserName, claims: &Claims) -> Result<(UserName, String), ApiError> {
        let command = AccountCommand::BindUser { user: user.clone(), identity: claims.identity.clone() };
        self.change(command).await.map_err(|error| ApiError::from(error).with_user(user.as_str()))?;
        Ok((user, "; linked by the account's owner".to_owned()))
    }

    /// Returns the account, and what was done for the audit log.
    async fn sign_on(&self, provider: &Provider, claims: &Claims) -> Result<(UserName, String), ApiError> {
        let person = claims.user(provider.config.user_claim, provider.config.groups.as_ref());
        let accounts = self.log.state().accounts().clone();
        let bound = accounts.bound_to(&person.identity);
        let who =
            bound.or(person.name.as_ref().ok()).map_or(person.identity.subject.as_str(), UserName::as_str);
        let SignOn { user, change, is_admitted } =
            accounts.sign_on(&person).map_err(|why| refused(claims, who, why))?;
        let mut done = String::new();
        if let Some(change) = change {
            let (is_new, grants) = match &change {
                AccountCommand::CreateBoundUser { grants, .. } => (true, Some(grants)),
                AccountCommand::ClaimUser { grants, .. } => (false, grants.as_ref()),
                _ => (false, None),
            };
            match (is_new, bound) {
                (true, _) => done += "; the account is created and bound",
                (false, None) => done += "; the account is bound",
                (false, Some(_)) => {}
            }
            match grants {
                Some(grants) if grants.is_empty() => done += "; the account loses its roles",
                Some(grants) => done += &format!("; by group: {}", described(grants)),
                None => {}
            }
            self.change(change).await.map_err(|error| {
                tracing::warn!(who, %error, "can't complete an OpenID Connect sign-in");
                ApiError::from(error).with_user(who)
            })?;
        }
        if !is_admitted {
            return Err(refused(claims, who, format!("{}{done}", SignOnRefusal::NoRole(user))));
        }
        Ok((user, done))
    }
}

#[cfg(test)]
mod tests {
    use cluster::config::{OpenIdConfig, UserClaim};
    use serde_json::json;
    use serve::{Authenticator, Credentials, Token};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn with_a_provider_sessions_of_1928378e_end_for_accounts_with_a_password() {
        let folder = tempfile::tempdir().unwrap();
        let log = hub_fixtures::log_of_one_node(folder.path()).await;
        log.leadership().wait_for(|now| now.own_term.is_some()).await.unwrap();
        let config = OpenIdConfig {
            issuer: "https://login.example.com/".parse().unwrap(),
            client_id: "holdfast".to_owned(),
            secret_file: folder.path().join("secret"),
            hub: "https://hub.example.com/".parse().unwrap(),
            user_claim: UserClaim::Email,
            groups: None,
        };
        let exports = Arc::new(serve::Exports::load(folder.path()));
        let [with, without] = [Some(config), None].map(|config| {
            AccountService::new(log.clone(), Token::new(&"t".repeat(64)).unwrap(), config, exports.clone())
        });
        for (user, password) in [("ada", Some("$argon2id$")), ("bob", None)] {
            let create = json!({ "CreateUser": { "user": user, "grants": [], "password": password } });
            with.change(serde_json::from_value(create).unwrap()).await.unwrap();
            let (new, new_token) =
                with.begin_session(UserName::new(user).unwrap(), Proof::Password).await.unwrap();
            let old = Session { id: serde_json::from_value(json!(vec![7; 16])).unwrap(), ..new };
            let old = Credentials::Session(with.session_key().await.unwrap().seal(&old));
            assert_eq!(with.caller(&old).is_some(), password.is_none(), "{user}");
            assert!(
                without.caller(&old).is_some() && with.caller(&Credentials::Session(new_token)).is_some()
            );
        }
        log.stop().await;
    }
}
