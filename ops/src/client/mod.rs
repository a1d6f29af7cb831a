//! HTTP client for hubs and sites, used by the commands and the tests.

mod typed;

use std::fmt;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use api::error::{ErrorBody, ErrorKind};
use api::footage::Coverage;
use input::pem::Pem;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use service::compat::Release;
use ureq::http::{HeaderMap, Method, Request, Response, header};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use wire::UnixMicros;

use crate::compat;
pub(crate) use typed::Verbatim;

const CONNECT: Duration = Duration::from_secs(10);
/// The largest answer that is read into memory; downloads are not limited.
const ANSWER_BYTES_MAX: u64 = 256 << 20;
/// Smaller clock differences are ignored: the `Date` header has whole seconds.
const SAME_CLOCK: Duration = Duration::from_secs(2);

pub(crate) const TOKEN_HINT: &str = "The token is on the daemon's machine, by default in /var/lib/holdfast/hub/http-token (hub) or \
             /var/lib/holdfast/site/http-token (site). Pass it with --token-file, --token or HOLDFAST_TOKEN, or sign in to a hub with `holdfast login NAME`.";

/// Where the token of a session comes from.
pub(crate) const SESSION: &str = "holdfast login";

/// An API token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) text: String,
    /// The file or option it was read from, for messages.
    pub(crate) from: String,
}

/// A token, or the message to show if the daemon requires one.
pub(crate) type TokenResult = Result<Token, String>;

impl Token {
    pub(crate) fn new(text: &str, from: String) -> anyhow::Result<Self> {
        let text = input::secret::token(text);
        let good = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
        ensure!(good, "the token from {from} is empty or contains spaces");
        Ok(Self { text: text.to_owned(), from })
    }

    pub(crate) fn read(file: &Path) -> anyhow::Result<Self> {
        let text = input::secret::read_token(file)
            .map_err(|error| anyhow!("the token {} {error}", file.display()))?;
        Self::new(&text, file.display().to_string())
    }
}

pub struct Client {
    base: String,
    token: TokenResult,
    agent: ureq::Agent,
}

pub(crate) struct Answer<T = Value> {
    pub(crate) value: T,
    /// The current time by the daemon's clock.
    pub(crate) now: UnixMicros,
    pub(crate) release: Release,
}

/// An error response.
#[derive(Debug)]
pub(crate) struct ApiError {
    message: String,
    /// If nothing was recorded: why not.
    pub(crate) coverage: Option<Coverage>,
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
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let tls = TlsConfig::builder().root_certs(roots).unversioned_rustls_crypto_provider(provider);
        let config = ureq::Agent::config_builder()
            .timeout_connect(Some(CONNECT))
            .timeout_per_read(Some(silence))
            .http_status_as_error(false)
            .max_redirects(0)
            // The token is for the daemon only.
            .proxy(None)
            .tls_config(tls.build())
            .build();
        Self { base, token, agent: config.into() }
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
        let (headers, mut body) = self.download(path)?;
        let mut text = String::new();
        body.read_to_string(&mut text).with_context(|| format!("read the answer of {}", self.base))?;
        let value = serde_json::from_str(&text).map_err(|error| {
            match compat::explain_old_answer(&self.base, &serde_json::from_str(&text).unwrap_or_default()) {
                Some(message) => anyhow!(message),
                None => anyhow!(error).context(self.unexpected(&format!("no {what}"))),
            }
        })?;
        Ok(Answer { value, now: now(&headers, wire::clock::wall()), release: compat::release(&headers) })
    }

    /// The daemon's metrics.
    pub fn metrics(&self) -> anyhow::Result<String> {
        let response = self.request(Method::GET, "/metrics", None)?;
        let mut text = String::new();
        response.into_body().into_reader().read_to_string(&mut text)?;
        Ok(text)
    }

    /// POST of JSON below `/api/v1`.
    pub fn post(&self, path: &str, body: &Value) -> anyhow::Result<Value> {
        self.read(self.send(Method::POST, path, Some(body))?)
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
        let response = self.send(Method::POST, "/sign-in", Some(&serde_json::to_value(body)?))?;
        let cookie = response.headers().get(header::SET_COOKIE).and_then(|cookie| cookie.to_str().ok());
        let token = cookie.and_then(|cookie| cookie.split(';').next()?.split_once('='));
        Ok(token.with_context(|| self.unexpected("no session"))?.1.to_owned())
    }

    /// A mistyped name in `path` reaches the daemon, which says what is wrong with it.
    fn url(&self, path: &str) -> String {
        let encode = |byte: u8| match byte.is_ascii_graphic() && !b"\"#<>\\^`{|}".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        self.base.clone() + &path.bytes().map(encode).collect::<String>()
    }

    fn send(&self, method: Method, path: &str, body: Option<&Value>) -> anyhow::Result<Response<ureq::Body>> {
        self.request(method, &format!("/api/v1{path}"), body)
    }

    fn request(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> anyhow::Result<Response<ureq::Body>> {
        let mut request = Request::builder().method(method).uri(self.url(path));
        if let Ok(token) = &self.token {
            request = request.header(header::AUTHORIZATION, format!("Bearer {}", token.text));
        }
        let response = match body {
            Some(body) => {
                let request =
                    request.header(header::CONTENT_TYPE, "application/json").body(body.to_string())?;
                self.agent.run(request)
            }
            None => self.agent.run(request.body(())?),
        };
        let response = response.map_err(|error| self.unreachable(&error))?;
        if response.status().is_success() { Ok(response) } else { Err(self.refused(response)) }
    }

    fn read(&self, response: Response<ureq::Body>) -> anyhow::Result<Value> {
        if response.status() == ureq::http::StatusCode::NO_CONTENT {
            return Ok(Value::Null);
        }
        let mut text = String::new();
        let reader = response.into_body().into_with_config().limit(ANSWER_BYTES_MAX).reader();
        reader
            .take(ANSWER_BYTES_MAX)
            .read_to_string(&mut text)
            .with_context(|| format!("read the answer of {}", self.base))?;
        serde_json::from_str(&text).map_err(|_| anyhow!(self.unexpected("no JSON")))
    }

    /// GET of a stream of bytes below `/api/v1`.
    pub fn download(&self, path: &str) -> anyhow::Result<(HeaderMap, Box<dyn Read>)> {
        let url = self.url(&format!("/api/v1{path}"));
        let mut request = self.agent.get(&url);
        if let Ok(token) = &self.token {
            request = request.header(header::AUTHORIZATION, format!("Bearer {}", token.text));
        }
        let response = request.call().map_err(|error| self.unreachable(&error))?;
        if response.status() == 200 {
            let (parts, body) = response.into_parts();
            return Ok((parts.headers, Box::new(body.into_with_config().limit(u64::MAX).reader())));
        }
        Err(self.refused(response))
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
            (ureq::Error::Timeout(ureq::Timeout::Connect), _) | (_, Some(TimedOut)) => {
                "the host does not answer. Is it up, and does a firewall let this port through?"
            }
            (ureq::Error::Timeout(_), _) => "connected, but no answer in time.",
            (ureq::Error::Protocol(_), _) => "the server there does not speak HTTP.",
            (ureq::Error::Io(error), _) => &format!("{error}."),
            _ => &format!("{error}."),
        };
        let base = &self.base;
        anyhow!(
            "can't reach {base}: {what} Use --at for another address; an installed hub's port is 8443 (8080 after `holdfast init`), a site's 8081."
        )
    }

    fn refused(&self, response: Response<ureq::Body>) -> anyhow::Error {
        let status = response.status();
        let mut text = String::new();
        let reader = response.into_body().into_with_config().limit(ANSWER_BYTES_MAX).reader();
        let _ = reader.take(ANSWER_BYTES_MAX).read_to_string(&mut text);
        let body: Value = serde_json::from_str(&text).unwrap_or_default();
        let base = &self.base;
        let Some(error) = ErrorBody::deserialize(&body).ok().filter(ErrorBody::is_from_holdfast) else {
            let message = compat::explain_old_answer(base, &body)
                .unwrap_or_else(|| self.unexpected(&format!("{status}")));
            return ApiError { message: clean(&message), coverage: compat::coverage_of_error(&body) }.into();
        };
        let message = match &self.token {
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
        ApiError { message: clean(&message), coverage: error.coverage }.into()
    }

    /// The message for a server that is probably not Holdfast.
    pub(crate) fn unexpected(&self, what: &str) -> String {
        format!(
            "unexpected answer from {}: {what}. Is --at the address of a Holdfast hub or site?",
            self.base
        )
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

/// Replaces control characters: text from daemons and cameras must not control the terminal.
pub(crate) fn clean(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_use_the_clock_of_the_daemon() {
        let ours = UnixMicros(1_700_000_000_000_000);
        let parse_date = |date: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::DATE, date.parse().unwrap());
            now(&headers, ours)
        };
        assert_eq!(now(&HeaderMap::new(), ours), ours);
        assert_eq!(parse_date("Tue, 14 Nov 2023 22:13:19 GMT"), ours);
        assert_eq!(parse_date("Tue, 14 Nov 2023 22:23:20 GMT"), ours + Duration::from_secs(600));
        assert_eq!(parse_date("soon"), ours);
    }
}
