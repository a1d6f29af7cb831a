//! Signing in with OpenID Connect: the authorization code flow with PKCE.
//!
//! The provider says who somebody is. Roles come from an account that an administrator creates, or from the provider's groups.

use std::sync::Arc;
use std::time::Duration;

use access::{Grant, UserName};
use anyhow::{Context, ensure};
use axum::Extension;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{Html, IntoResponse, Redirect, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use openidconnect::core::{CoreAuthenticationFlow, CoreClient, CoreIdTokenClaims, CoreProviderMetadata};
use openidconnect::{
    AuthorizationCode, ClientId, ClientSecret, CsrfToken, HttpRequest, HttpResponse, IssuerUrl, Nonce,
    PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope, TokenResponse,
};
use serde::{Deserialize, Serialize};
use serve::{ApiError, AuditDetails, ErrorKind, RemoteClient, WorkQueue, find_cookie};
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::http::App;
use super::{AccountService, groups};
use crate::config::{OpenIdConfig, UserClaim};

/// The cookie that connects the provider's answer with the browser that asked. The answer comes from another site, so it can't
/// be as strict as that of a session.
const COOKIE: &str = "holdfast-openid";
/// How long somebody may take to sign in at the provider.
const PATIENCE: Duration = Duration::from_secs(600);
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(10);
const PROVIDER_CALLS_MAX: usize = 8;
const PROVIDER_CALLS_WAITING_MAX: usize = 100;
const ANSWER_BYTES_MAX: u64 = 1 << 20;

/// Speaks to the provider.
pub(super) struct OpenId {
    config: OpenIdConfig,
    http: ureq::Agent,
    /// Anybody can start a sign-in, and each call blocks a thread.
    calls: WorkQueue,
}

/// State that the browser keeps until the provider responds.
#[derive(Serialize, Deserialize)]
struct PendingSignIn {
    state: String,
    nonce: String,
    verifier: String,
}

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
    let openid = service.openid()?;
    let started = openid.calls.clone().run(move || openid.start()).await?;
    let (url, pending) = started.map_err(|error| unavailable(&error))?;
    let cookie = pending_cookie(client, &pending.encode(), PATIENCE);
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
    let openid = service.openid()?;
    if let Some(error) = answer.error {
        let why = answer.error_description.unwrap_or(error);
        return Err(ApiError::new(ErrorKind::WrongPassword, format!("the provider refused: {why}")));
    }
    let pending = find_cookie(&headers, &[COOKIE]).and_then(|text| PendingSignIn::decode(&text));
    let pending = pending.filter(|pending| pending.state == answer.state);
    let (Some(pending), Some(code)) = (pending, answer.code) else {
        let detail = "the sign-in was not started in this browser, or took longer than 10 minutes: try again";
        return Err(ApiError::new(ErrorKind::InvalidRequest, detail));
    };
    let identity = openid.calls.clone().run(move || openid.finish(code, pending)).await?;
    let (name, grants) = identity.map_err(|error| unavailable(&error))?;
    let user = UserName::new(&name).ok();
    let roles: Vec<_> = grants.iter().flatten().map(|grant| format!("by group: {grant}")).collect();
    if let (Some(user), Some(grants)) = (user.clone(), grants) {
        let has_role = service.apply_group_roles(user, grants).await;
        if !has_role.map_err(|error| ApiError::from(error).with_user(&name))? {
            let detail = format!("{name} is in no group that has a role here: ask an administrator");
            return Err(ApiError::new(ErrorKind::Forbidden, detail).with_user(&name));
        }
    }
    let user =
        user.filter(|user| service.log.state().accounts().users().contains_key(user)).ok_or_else(|| {
            let detail =
                format!("{name} has no account here: an administrator creates one with `holdfast user add`");
            ApiError::new(ErrorKind::Forbidden, detail).with_user(&name)
        })?;
    let (session, token) = service.begin_session(user.clone()).await?;
    tracing::info!(%user, address = %client.address(), "signed in with OpenID Connect");
    let note = AuditDetails { who: Some(user.to_string()), ..AuditDetails::new(roles.join("; ")) };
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

impl AccountService {
    fn openid(&self) -> Result<Arc<OpenId>, ApiError> {
        let missing = || ApiError::not_found("this hub has no OpenID provider: set openid.issuer");
        self.openid.clone().ok_or_else(missing)
    }
}

impl PendingSignIn {
    fn encode(&self) -> String {
        // It consists of strings, so this can't fail.
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).unwrap_or_default())
    }

    fn decode(text: &str) -> Option<Self> {
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()
    }
}

#[derive(Debug, thiserror::Error)]
enum ProviderError {
    #[error("{0}")]
    Http(#[from] ureq::Error),
}

impl OpenId {
    pub(super) fn new(config: OpenIdConfig) -> Self {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let tls = ureq::tls::TlsConfig::builder()
            .root_certs(ureq::tls::RootCerts::PlatformVerifier)
            .unversioned_rustls_crypto_provider(provider);
        let agent = ureq::Agent::config_builder()
            .timeout_global(Some(PROVIDER_TIMEOUT))
            .http_status_as_error(false)
            // A redirect could lead into this hub's own network.
            .max_redirects(0)
            .tls_config(tls.build())
            .build();
        let calls = WorkQueue::new("sign-ins", PROVIDER_CALLS_MAX, PROVIDER_CALLS_WAITING_MAX);
        Self { config, http: agent.into(), calls }
    }

    fn call(&self, request: HttpRequest) -> Result<HttpResponse, ProviderError> {
        let (parts, mut body) = self.http.run(request)?.into_parts();
        let body = body.with_config().limit(ANSWER_BYTES_MAX).read_to_vec()?;
        Ok(HttpResponse::from_parts(parts, body))
    }

    /// Where the browser has to go. Blocks.
    fn start(&self) -> anyhow::Result<(String, PendingSignIn)> {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let metadata = self.metadata()?;
        let client = CoreClient::from_provider_metadata(metadata, self.client_id(), None);
        let client = client.set_redirect_uri(self.redirect()?);
        let flow = CoreAuthenticationFlow::AuthorizationCode;
        let scope = match self.config.user_claim {
            UserClaim::Email => "email",
            UserClaim::PreferredUsername => "profile",
        };
        let (url, state, nonce) = client
            .authorize_url(flow, CsrfToken::new_random, Nonce::new_random)
            .add_scope(Scope::new(scope.to_owned()))
            .add_scopes(self.config.groups.iter().filter_map(|groups| groups.scope.clone()).map(Scope::new))
            .set_pkce_challenge(challenge)
            .url();
        let verifier = verifier.into_secret();
        let pending = PendingSignIn { state: state.into_secret(), nonce: nonce.secret().clone(), verifier };
        Ok((url.to_string(), pending))
    }

    /// The user name that the provider vouches for, and the roles of its groups if any are configured. Blocks.
    fn finish(&self, code: String, pending: PendingSignIn) -> anyhow::Result<(String, Option<Vec<Grant>>)> {
        let file = &self.config.secret_file;
        let secret = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
        let secret = ClientSecret::new(secret.trim().to_owned());
        let client = CoreClient::from_provider_metadata(self.metadata()?, self.client_id(), Some(secret));
        let client = client.set_redirect_uri(self.redirect()?);
        let tokens = client
            .exchange_code(AuthorizationCode::new(code))?
            .set_pkce_verifier(PkceCodeVerifier::new(pending.verifier))
            .request(&|request| self.call(request))
            .context("the provider didn't accept the code")?;
        let token = tokens.id_token().context("the provider sent no ID token")?;
        let claims = token.claims(&client.id_token_verifier(), &Nonce::new(pending.nonce))?;
        // The library has verified the token, but keeps only the standard claims.
        let payload = URL_SAFE_NO_PAD.decode(token.to_string().split('.').nth(1).unwrap_or_default())?;
        let payload = serde_json::from_slice(&payload)?;
        let grants = self.config.groups.as_ref().map(|roles| groups::grants(roles, &payload));
        Ok((self.user_name(claims)?, grants))
    }

    fn user_name(&self, claims: &CoreIdTokenClaims) -> anyhow::Result<String> {
        match self.config.user_claim {
            UserClaim::Email => {
                ensure!(
                    claims.email_verified() != Some(false),
                    "the provider has not verified the email address"
                );
                let email = claims.email().context("the provider didn't send the claim `email`")?;
                Ok(email.to_string())
            }
            UserClaim::PreferredUsername => {
                let name = claims.preferred_username();
                Ok(name.context("the provider didn't send the claim `preferred_username`")?.to_string())
            }
        }
    }

    /// Asked for each time: providers change their keys.
    fn metadata(&self) -> anyhow::Result<CoreProviderMetadata> {
        // With or without a slash at its end, as the operator wrote it.
        let issuer = self.config.issuer.as_str();
        let issuers = [issuer, issuer.trim_end_matches('/')].map(|issuer| IssuerUrl::new(issuer.to_owned()));
        let mut failed = None;
        for issuer in issuers {
            match CoreProviderMetadata::discover(&issuer?, &|request| self.call(request)) {
                Ok(metadata) => return Ok(metadata),
                Err(error) => failed = Some(error),
            }
        }
        Err(failed.context("no issuer")?).with_context(|| format!("read the description of {issuer}"))
    }

    fn client_id(&self) -> ClientId {
        ClientId::new(self.config.client_id.clone())
    }

    fn redirect(&self) -> anyhow::Result<RedirectUrl> {
        Ok(RedirectUrl::from_url(self.config.hub.join("api/v1/openid/callback")?))
    }
}
