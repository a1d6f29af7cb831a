//! Speaks to an OpenID provider: the authorization code flow with PKCE, and UserInfo.

use std::time::Duration;

use access::{InvalidSubject, ProviderIdentity};
use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster::config::{OpenIdConfig, UserClaim};
use openidconnect::core::{CoreAuthenticationFlow, CoreClient, CoreGenderClaim, CoreProviderMetadata};
use openidconnect::{
    AdditionalClaims, AuthorizationCode, ClientId, ClientSecret, CsrfToken, HttpRequest, HttpResponse,
    IssuerUrl, Nonce, OAuth2TokenResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope,
    TokenResponse, UserInfoClaims,
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use serve::WorkQueue;
use url::Url;

use super::claims::Claims;

const PROVIDER_TIMEOUT: Duration = Duration::from_secs(10);
const PROVIDER_CALLS_MAX: usize = 8;
const PROVIDER_CALLS_WAITING_MAX: usize = 100;
const ANSWER_BYTES_MAX: u64 = 1 << 20;

pub(super) struct Provider {
    pub(super) config: OpenIdConfig,
    http: ureq::Agent,
    /// Anybody can start a sign-in, and each call blocks a thread.
    pub(super) calls: WorkQueue,
}

/// State that the browser keeps until the provider responds.
#[derive(Serialize, Deserialize)]
pub(super) struct PendingSignIn {
    pub(super) state: String,
    nonce: String,
    verifier: String,
    /// Proves that the owner of an account has asked to link it.
    #[serde(default)]
    pub(super) link: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct OtherClaims {
    #[serde(flatten)]
    claims: Map<String, Value>,
}

impl AdditionalClaims for OtherClaims {}

#[derive(Debug, thiserror::Error)]
enum ProviderError {
    #[error("{0}")]
    Http(#[from] ureq::Error),
}

/// An issuer as accounts store it.
pub(super) fn issuer_name(issuer: &Url) -> &str {
    issuer.as_str().trim_end_matches('/')
}

impl PendingSignIn {
    pub(super) fn encode(&self) -> String {
        // It consists of strings, so this can't fail.
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(self).unwrap_or_default())
    }

    pub(super) fn decode(text: &str) -> Option<Self> {
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()
    }
}

impl Provider {
    pub(super) fn new(config: OpenIdConfig) -> Self {
        let provider = wire::crypto_provider();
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

    pub(super) fn identity(&self, subject: &str) -> Result<ProviderIdentity, InvalidSubject> {
        ProviderIdentity::new(issuer_name(&self.config.issuer), subject)
    }

    fn call(&self, request: HttpRequest) -> Result<HttpResponse, ProviderError> {
        let (parts, mut body) = self.http.run(request)?.into_parts();
        let body = body.with_config().limit(ANSWER_BYTES_MAX).read_to_vec()?;
        Ok(HttpResponse::from_parts(parts, body))
    }

    /// Where the browser has to go. Blocks.
    pub(super) fn start(&self) -> anyhow::Result<(String, PendingSignIn)> {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let metadata = self.metadata()?;
        let scopes = self.scopes(&metadata);
        let client = CoreClient::from_provider_metadata(metadata, self.client_id(), None);
        let client = client.set_redirect_uri(self.redirect()?);
        let flow = CoreAuthenticationFlow::AuthorizationCode;
        let (url, state, nonce) = client
            .authorize_url(flow, CsrfToken::new_random, Nonce::new_random)
            .add_scopes(scopes)
            .set_pkce_challenge(challenge)
            .url();
        let verifier = verifier.into_secret();
        let pending =
            PendingSignIn { state: state.into_secret(), nonce: nonce.secret().clone(), verifier, link: None };
        Ok((url.to_string(), pending))
    }

    fn scopes(&self, metadata: &CoreProviderMetadata) -> Vec<Scope> {
        let (email, profile) = (Scope::new("email".to_owned()), Scope::new("profile".to_owned()));
        let has_profile = metadata.scopes_supported().is_some_and(|known| known.contains(&profile));
        let of_groups = self.config.groups.as_ref().and_then(|groups| match &groups.scope {
            Some(scope) => Some(Scope::new(scope.clone())),
            // Authentik sends groups with it. Others refuse a scope of their own that the client hasn't been given.
            None => has_profile.then(|| profile.clone()),
        });
        let of_name = match self.config.user_claim {
            UserClaim::Email => email,
            UserClaim::PreferredUsername => profile,
        };
        let mut scopes: Vec<_> = [of_name].into_iter().chain(of_groups).collect();
        scopes.dedup();
        scopes
    }

    /// What the provider says about whoever has got this code. Blocks.
    pub(super) fn finish(&self, code: String, pending: PendingSignIn) -> anyhow::Result<Claims> {
        let file = &self.config.secret_file;
        let secret = input::secret::read_token(file).context("read openid.secret_file")?;
        let secret = ClientSecret::new(secret);
        let client = CoreClient::from_provider_metadata(self.metadata()?, self.client_id(), Some(secret));
        let client = client.set_redirect_uri(self.redirect()?);
        let tokens = client
            .exchange_code(AuthorizationCode::new(code))?
            .set_pkce_verifier(PkceCodeVerifier::new(pending.verifier))
            .request(&|request| self.call(request))
            .context("the provider didn't accept the code")?;
        let token = tokens.id_token().context("the provider sent no ID token")?;
        let verifier = client.id_token_verifier().set_other_audience_verifier_fn(|_| true);
        let verified = token.claims(&verifier, &Nonce::new(pending.nonce))?;
        ensure!(
            verified.audiences().len() == 1 || verified.authorized_party() == Some(&self.client_id()),
            "the ID token has several audiences, and its claim `azp` doesn't name this hub"
        );
        // The library has verified the token, but keeps only the standard claims.
        let payload = URL_SAFE_NO_PAD.decode(token.to_string().split('.').nth(1).unwrap_or_default())?;
        let identity = self.identity(verified.subject())?;
        let mut claims = Claims { identity, id_token: serde_json::from_slice(&payload)?, user_info: None };
        let user_info = client.user_info(tokens.access_token().clone(), Some(verified.subject().clone()));
        if let (Ok(request), true) = (user_info, claims.are_incomplete(&self.config)) {
            let ask = || {
                let answer: UserInfoClaims<OtherClaims, CoreGenderClaim> =
                    request.request(&|request| self.call(request))?;
                anyhow::Ok(serde_json::from_value(serde_json::to_value(answer)?)?)
            };
            // The ID token alone may be enough.
            claims.user_info = Some(ask().map_err(|error| wire::text::format_error_chain(&*error)));
        }
        Ok(claims)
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
