//! HTTP client for hubs and sites, used by the commands and the tests.

mod connection;
mod failover;
#[cfg(test)]
mod tests;
mod token;
mod typed;
mod version;

use std::fmt;
use std::io::{self, Read};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context, anyhow};
use api::error::{ErrorBody, ErrorKind};
use api::footage::Coverage;
use input::pem::Pem;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::{HeaderMap, Method, Request, Response, header};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use wire::UnixMicros;

use connection::Dialer;
pub(crate) use failover::Lost;
use failover::{Effect, Failover, Stage};
pub(crate) use token::{SESSION, TOKEN_HINT, Token, TokenResult, read_token_file};
pub(crate) use typed::Verbatim;
use version::Daemon;

/// The largest answer that is read into memory; downloads are not limited.
const ANSWER_BYTES_MAX: u64 = 256 << 20;
/// Smaller clock differences are ignored: the `Date` header has whole seconds.
const SAME_CLOCK: Duration = Duration::from_secs(2);
/// The characters that a URL's path and query can't have as they are.
const NOT_IN_URL: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

pub struct Client {
    base: String,
    token: TokenResult,
    dialer: Arc<Dialer>,
    route: Route,
    /// What the daemon has said of itself before the first request. `None` in a client that doesn't ask.
    daemon: Option<OnceLock<Daemon>>,
}

enum Route {
    /// One attempt, whose failure is the result.
    Direct(ureq::Agent),
    Failover(Failover),
}

/// A request below the daemon's root.
struct Call<'a> {
    method: Method,
    path: String,
    body: Option<&'a Value>,
    /// Sent in place of a body. Sending it twice must do no harm.
    file: Option<&'a Path>,
    /// Its `Idempotency-Key`.
    key: Option<&'a str>,
}

impl<'a> Call<'a> {
    fn api(method: Method, path: &str, body: Option<&'a Value>) -> Self {
        Self { method, path: format!("/api/v1{path}"), body, file: None, key: None }
    }

    fn effect(&self) -> Effect {
        let mut query = self.path.split(['?', '&']).skip(1);
        let is_dry_run =
            query.any(|pair| pair == "dry_run=true") || self.body.is_some_and(|body| body["dry_run"] == true);
        // A second session does no harm.
        let is_harmless = self.method == Method::GET
            || is_dry_run
            || self.file.is_some()
            || self.key.is_some()
            || self.path == "/api/v1/sign-in";
        if is_harmless { Effect::Reads } else { Effect::Changes }
    }
}

pub(crate) struct Answer<T = Value> {
    pub(crate) value: T,
    /// The current time by the daemon's clock.
    pub(crate) now: UnixMicros,
}

/// An error response.
#[derive(Debug)]
pub(crate) struct ApiError {
    message: String,
    /// If nothing was recorded: why not.
    pub(crate) coverage: Option<Coverage>,
    /// Only those that commands act on.
    pub(crate) kind: Option<ErrorKind>,
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiError {}

impl Client {
    /// A client for `base` (`http://HOST:PORT`). A request fails if no data arrives for `silence`.
    pub(crate) fn new(base: String, token: TokenResult, silence: Duration) -> Self {
        Self::trusting(base, token, silence, RootCerts::PlatformVerifier)
    }

    /// Like [`Self::new`]. Over HTTPS it trusts only the authorities in this file, if there is one.
    pub(crate) fn with_authority(
        base: String,
        token: TokenResult,
        silence: Duration,
        ca: Option<&Path>,
    ) -> anyhow::Result<Self> {
        let Some(ca) = ca else { return Ok(Self::new(base, token, silence)) };
        let read = Pem::read(ca).and_then(|pem| pem.certificates());
        let roots = read.map_err(|error| anyhow!("the certificate {} {error}", ca.display()))?;
        let roots: Vec<_> = roots.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
        Ok(Self::trusting(base, token, silence, RootCerts::new_with_certs(&roots)))
    }

    fn trusting(base: String, token: TokenResult, silence: Duration, roots: RootCerts) -> Self {
        let provider = wire::crypto_provider();
        let tls = TlsConfig::builder().root_certs(roots).unversioned_rustls_crypto_provider(provider);
        let dialer = Arc::new(Dialer { base: base.clone(), tls: tls.build(), silence });
        Self { base, token, route: Route::Direct(dialer.agent()), dialer, daemon: None }
    }

    /// Makes it look for a living node among the name's addresses, and wait for one behind a load balancer.
    pub(crate) fn with_failover(self) -> Self {
        Self { route: Route::Failover(Failover::new(self.dialer.clone())), ..self }
    }

    /// For work on one node's own disks, which another node can't continue. Call it after the first answer.
    pub(crate) fn stay_at_node(&self) {
        if let Route::Failover(failover) = &self.route {
            failover.stay();
        }
    }

    /// A client for `base` with the token in a file.
    pub fn open(base: &str, token_file: &Path, silence: Duration) -> anyhow::Result<Self> {
        Ok(Self::new(base.to_owned(), Ok(Token::read(token_file)?), silence))
    }

    /// The same over HTTPS with a certificate of the authority in this file.
    pub fn open_with_ca(base: &str, token_file: &Path, silence: Duration, ca: &Path) -> anyhow::Result<Self> {
        Self::with_authority(base.to_owned(), Ok(Token::read(token_file)?), silence, Some(ca))
    }

    /// GET of JSON below `/api/v1`.
    pub fn get(&self, path: &str) -> anyhow::Result<Value> {
        Ok(self.ask(path)?.value)
    }

    pub(crate) fn base(&self) -> &str {
        &self.base
    }

    /// GET of JSON below `/api/v1`, with the daemon's time.
    pub(crate) fn ask(&self, path: &str) -> anyhow::Result<Answer> {
        self.get_typed("JSON", path)
    }

    /// Like [`Self::ask`], for a typed answer. `what` names it in the error.
    pub(crate) fn get_typed<T: DeserializeOwned>(&self, what: &str, path: &str) -> anyhow::Result<Answer<T>> {
        let (headers, text) = self.send(Method::GET, path, None)?;
        let value = serde_json::from_str(&text).with_context(|| self.unexpected(&format!("no {what}")))?;
        Ok(Answer { value, now: now(&headers, wire::clock::wall()) })
    }

    /// GET of a text below `/api/v1`.
    pub(crate) fn get_text(&self, path: &str) -> anyhow::Result<String> {
        Ok(self.send(Method::GET, path, None)?.1)
    }

    /// The daemon's metrics.
    pub fn metrics(&self) -> anyhow::Result<String> {
        let call =
            Call { method: Method::GET, path: "/metrics".to_owned(), body: None, file: None, key: None };
        self.exchange(&call, |response| self.text(response.into_body()))
    }

    /// Fails with the daemon's reason unless it passes its probe for supervisors. Asks once.
    pub(crate) fn check_health(&self) -> anyhow::Result<()> {
        let call =
            Call { method: Method::GET, path: "/healthz".to_owned(), body: None, file: None, key: None };
        let (parts, body) = self.request(&self.dialer.agent(), &call)?.into_parts();
        let reason = clean(&self.text(body)?);
        anyhow::ensure!(parts.status.is_success(), "{} answers {}: {reason}", self.base, parts.status);
        Ok(())
    }

    /// POST of JSON below `/api/v1`.
    pub fn post(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        self.read(self.send(Method::POST, path, Some(body))?)
    }

    /// POST of a file below `/api/v1`.
    pub fn upload<T: DeserializeOwned>(&self, path: &str, file: &Path) -> anyhow::Result<T> {
        self.answer_to(&Call { file: Some(file), ..Call::api(Method::POST, path, None) })
    }

    /// POST below `/api/v1` that takes effect once, however often it is sent with this key.
    pub(crate) fn post_once<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &Value,
        key: &str,
    ) -> anyhow::Result<T> {
        self.answer_to(&Call { key: Some(key), ..Call::api(Method::POST, path, Some(body)) })
    }

    fn answer_to<T: DeserializeOwned>(&self, call: &Call) -> anyhow::Result<T> {
        let text = self.exchange(call, |response| self.text(response.into_body()))?;
        serde_json::from_str(&text)
            .with_context(|| self.unexpected("no answer that this program understands"))
    }

    /// PUT of JSON below `/api/v1`.
    pub fn put(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        self.read(self.send(Method::PUT, path, Some(body))?)
    }

    /// PATCH of JSON below `/api/v1`.
    pub fn patch(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        self.read(self.send(Method::PATCH, path, Some(body))?)
    }

    /// DELETE below `/api/v1`.
    pub fn delete(&self, path: &str) -> anyhow::Result<Value> {
        self.read(self.send(Method::DELETE, path, None)?)
    }

    /// Signs in with a user name and a password. Returns the session's token.
    pub(crate) fn sign_in(&self, body: &api::accounts::SignIn) -> anyhow::Result<String> {
        let (headers, _) = self.send(Method::POST, "/sign-in", Some(&serde_json::to_value(body)?))?;
        let cookie = headers.get(header::SET_COOKIE).and_then(|cookie| cookie.to_str().ok());
        let token = cookie.and_then(|cookie| cookie.split(';').next()?.split_once('='));
        Ok(token.with_context(|| self.unexpected("no session"))?.1.to_owned())
    }

    /// A mistyped name in `path` reaches the daemon, which says what is wrong with it.
    fn url(&self, path: &str) -> String {
        format!("{}{}", self.base, utf8_percent_encode(path, NOT_IN_URL))
    }

    fn send(&self, method: Method, path: &str, body: Option<&Value>) -> anyhow::Result<(HeaderMap, String)> {
        self.exchange(&Call::api(method, path, body), |response| {
            let (parts, body) = response.into_parts();
            Ok((parts.headers, self.text(body)?))
        })
    }

    /// Like [`Self::exchange_unchecked`], once the daemon's version is known to be new enough.
    fn exchange<T>(
        &self,
        call: &Call,
        take: impl Fn(Response<ureq::Body>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        self.check_version()?;
        self.exchange_unchecked(call, take)
    }

    /// Gives a successful response to `take`, which is called again if it fails with [`Lost`] and the call only reads.
    fn exchange_unchecked<T>(
        &self,
        call: &Call,
        take: impl Fn(Response<ureq::Body>) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let failover = match &self.route {
            Route::Direct(agent) => return take(self.accepted(self.request(agent, call)?)?),
            Route::Failover(failover) => failover,
        };
        let effect = call.effect();
        let attempt = |agent: &ureq::Agent| {
            let response = self.request(agent, call)?;
            // This node may be cut off from the others.
            if effect == Effect::Reads && response.status().is_server_error() && failover.leave_unready_node()
            {
                return Err(Lost::in_the_answer(self.refused(response).to_string()).into());
            }
            take(self.accepted(response)?)
        };
        failover.run(effect, |error| self.unreachable(error), attempt)
    }

    fn request(&self, agent: &ureq::Agent, call: &Call) -> anyhow::Result<Response<ureq::Body>> {
        let mut request = Request::builder().method(call.method.clone()).uri(self.url(&call.path));
        if let Ok(token) = &self.token {
            request = request.header(header::AUTHORIZATION, format!("Bearer {}", token.text));
        }
        if let Some(key) = call.key {
            request = request.header("Idempotency-Key", key);
        }
        let response = match (call.file, call.body) {
            (Some(path), _) => {
                let file =
                    std::fs::File::open(path).with_context(|| format!("can't read {}", path.display()))?;
                agent.run(request.header(header::CONTENT_TYPE, "application/octet-stream").body(file)?)
            }
            (None, Some(body)) => {
                agent.run(request.header(header::CONTENT_TYPE, "application/json").body(body.to_string())?)
            }
            (None, None) => agent.run(request.body(())?),
        };
        response.map_err(|error| self.unreachable(&error))
    }

    fn accepted(&self, response: Response<ureq::Body>) -> anyhow::Result<Response<ureq::Body>> {
        if response.status().is_success() { Ok(response) } else { Err(self.refused(response)) }
    }

    fn text(&self, body: ureq::Body) -> anyhow::Result<String> {
        let mut text = String::new();
        let Err(error) = body.into_with_config().limit(ANSWER_BYTES_MAX).reader().read_to_string(&mut text)
        else {
            return Ok(text);
        };
        let message = format!("can't read the answer of {}: {error}.", self.base);
        Err(lost_if(Stage::of(&error.into()), message))
    }

    /// An empty answer is null.
    fn read(&self, (_, text): (HeaderMap, String)) -> anyhow::Result<Value> {
        match text.is_empty() {
            true => Ok(Value::Null),
            false => serde_json::from_str(&text).map_err(|_| anyhow!(self.unexpected("no JSON"))),
        }
    }

    /// GET of a stream of bytes below `/api/v1`.
    pub fn download(&self, path: &str) -> anyhow::Result<(HeaderMap, Box<dyn Read>)> {
        let (parts, body) = self.exchange(&Call::api(Method::GET, path, None), Ok)?.into_parts();
        Ok((parts.headers, Box::new(body.into_with_config().limit(u64::MAX).reader())))
    }

    fn unreachable(&self, error: &ureq::Error) -> anyhow::Error {
        use io::ErrorKind::{ConnectionRefused, TimedOut};
        let kind = if let ureq::Error::Io(error) = error { Some(error.kind()) } else { None };
        let what = match (error, kind) {
            (_, Some(ConnectionRefused)) => {
                "connection refused. Is the daemon running (`systemctl status dc-hub site-agent`), and does \
                 this address match its http.listen setting?"
            }
            (ureq::Error::HostNotFound, _) => "no such host.",
            (ureq::Error::Timeout(ureq::Timeout::Connect | ureq::Timeout::Global), _)
            | (_, Some(TimedOut)) => {
                "the host does not answer. Is it up, and does a firewall let this port through?"
            }
            (ureq::Error::Timeout(_), _) => "connected, but no answer in time.",
            (ureq::Error::Protocol(_), _) => "the server there does not speak HTTP.",
            (ureq::Error::Io(error), _) => &format!("{error}."),
            _ => &format!("{error}."),
        };
        let base = &self.base;
        let message = format!(
            "can't reach {base}: {what} Use --at for another address; an installed hub's port is 8443 (8080 after `holdfast init`), a site's 8081."
        );
        lost_if(Stage::of(error), message)
    }

    fn refused(&self, response: Response<ureq::Body>) -> anyhow::Error {
        let status = response.status();
        let mut text = String::new();
        let reader = response.into_body().into_with_config().limit(ANSWER_BYTES_MAX).reader();
        let _ = reader.take(ANSWER_BYTES_MAX).read_to_string(&mut text);
        let base = &self.base;
        let Some(error) = serde_json::from_str(&text).ok().filter(ErrorBody::is_from_holdfast) else {
            let message = match status.as_u16() {
                502..=504 => {
                    let message = format!("the proxy at {base} gets no answer from the daemon: {status}.");
                    return Lost::in_the_answer(message).into();
                }
                413 => format!(
                    "the proxy at {base} refuses so large a request: {status}. In nginx, set `client_max_body_size 0`."
                ),
                _ => self.unexpected(&format!("{status}")),
            };
            return ApiError { message: clean(&message), coverage: None, kind: None }.into();
        };
        if error.is(ErrorKind::CodeNeeded) {
            return CodeNeeded.into();
        }
        let kind = [ErrorKind::InvalidRequest, ErrorKind::Forbidden, ErrorKind::TooManyRequests]
            .into_iter()
            .find(|kind| error.is(*kind));
        let is_unknown_path =
            error.is(ErrorKind::NotFound) && error.detail.contains("is not part of the API");
        let message = match &self.token {
            _ if is_unknown_path && self.is_at_site() => {
                format!("{base} is a site: ask a hub node, with --at")
            }
            _ if !error.is(ErrorKind::NotSignedIn) => error.detail,
            Err(none) => none.clone(),
            Ok(token) if token.from == SESSION => {
                format!("your session at {base} has ended: sign in again with `holdfast login NAME`")
            }
            Ok(token) => {
                let (from, lies) = (&token.from, TOKEN_HINT);
                format!("{base} rejected the token from {from}: it belongs to another daemon. {lies}")
            }
        };
        // A refused fleet has one line for each mistake.
        ApiError { message: clean(&message.replace('\n', "; ")), coverage: error.coverage, kind }.into()
    }

    /// The message for a server that is probably not Holdfast.
    pub(crate) fn unexpected(&self, what: &str) -> String {
        format!(
            "unexpected answer from {}: {what}. Is --at the address of a Holdfast hub or site?",
            self.base
        )
    }
}

/// The password is right, and the account has a second factor.
#[derive(Debug)]
pub(crate) struct CodeNeeded;

impl fmt::Display for CodeNeeded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "this account has a second factor: give its code with --code, or in the line after the password",
        )
    }
}

impl std::error::Error for CodeNeeded {}

fn lost_if(stage: Option<Stage>, message: String) -> anyhow::Error {
    match stage {
        Some(stage) => Lost { stage, message }.into(),
        None => anyhow!(message),
    }
}

/// The daemon's time if it differs from ours.
fn now(headers: &HeaderMap, ours: UnixMicros) -> UnixMicros {
    let date = headers.get(header::DATE).and_then(|date| date.to_str().ok());
    let theirs = date.and_then(|date| jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(date).ok());
    let Some(theirs) = theirs.map(|at| UnixMicros(at.as_microsecond())) else { return ours };
    let differ = theirs.since(ours).max(ours.since(theirs));
    if differ > SAME_CLOCK { theirs } else { ours }
}

/// [`clean`], line by line.
pub(crate) fn clean_lines(text: &str) -> String {
    text.lines().map(|line| clean(line) + "\n").collect()
}

/// Text from a daemon or a camera as a part of one line.
pub(crate) fn clean(text: &str) -> String {
    wire::text::plain(text)
}
