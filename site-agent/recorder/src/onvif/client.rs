//! The ONVIF client: discovers a camera's media profiles and requests keyframes. Blocks its thread.

use std::cell::Cell;
use std::io::ErrorKind::{ConnectionAborted, ConnectionReset, UnexpectedEof};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use http_auth::{DigestClient, PasswordParams};
use ureq::http::{Response, header};
use ureq::tls::TlsConfig;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{Connector, DefaultConnector};
use ureq::{Agent, Body};
use url::Url;
use wire::clock;
use wire::proto::TunnelKind;

use super::address::at_configured_host;
use super::junk::{self, SkipJunk};
use super::soap::{self, Dialect, Fault, Request};
use super::xml::{Element, TooLarge};
use super::{Discovered, OnvifClient, Refusal, tunneled};
use crate::source::access::tunnel::CameraEndpoint;
use crate::source::stream::Credentials;

const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);
/// The profiles of a recorder with 64 channels take about 1 MB.
const RESPONSE_BYTES_MAX: u64 = 2 << 20;

/// Never contains credentials.
#[derive(Debug, thiserror::Error)]
pub(super) enum OnvifError {
    #[error("its ONVIF service is unreachable: {0}")]
    Unreachable(#[from] ureq::Error),
    #[error("its ONVIF service refused the request with HTTP status {status}{}", .reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default())]
    Refused { status: u16, reason: Option<String>, is_about_login: bool, fault: Fault },
    #[error("its ONVIF service closed the connection without an answer")]
    HungUp,
    #[error("its ONVIF service requires an unsupported login ({0})")]
    UnsupportedLogin(String),
    #[error("none of its ONVIF profiles has a video encoder")]
    NoProfile,
    #[error("it offers no H.264, H.265 or MJPEG stream over ONVIF: change its encoding, or add it by URL")]
    NoStream,
    #[error("its ONVIF service didn't respond in time")]
    TimedOut,
    #[error(
        "it has several channels, and none has this stream's URL: use one that `holdfast camera find` shows"
    )]
    UnknownChannel,
    #[error("it has several channels, and doesn't say which of its recordings is this camera's")]
    UnknownRecording,
    #[error("its ONVIF answer has no {0}")]
    Lacks(&'static str),
    #[error(transparent)]
    TooLarge(#[from] TooLarge),
}

impl OnvifError {
    pub(super) fn is_about_login(&self) -> bool {
        matches!(self, Self::Refused { is_about_login: true, .. } | Self::UnsupportedLogin(_))
    }
}

/// Discovers the camera's profiles and model, unless they are known.
pub(super) fn prepare(onvif: &OnvifClient, client: &Client<'_>) -> Result<(), OnvifError> {
    if onvif.discovered().is_none() {
        let discovered = discover(onvif, client)?;
        // Cameras that don't report their model are accepted.
        let answer = client.send(&onvif.service, Request::Device, Some(discovered.clock_offset_s));
        *onvif.identity_refusal.lock() = answer.as_ref().err().and_then(Refusal::of);
        let answer = answer.unwrap_or_default();
        onvif.set_model(soap::model(&answer), soap::serial(&answer));
    }
    Ok(())
}

/// Requests a keyframe from each encoder.
pub(super) fn keyframe(onvif: &OnvifClient, client: &Client<'_>) -> Result<(), OnvifError> {
    let known = onvif.discovered();
    let fresh = known.is_none();
    let discovered = known.map_or_else(|| discover(onvif, client), Ok)?;
    match request_keyframes(&discovered, client) {
        // The camera was replaced or reconfigured, or its clock was set: discover it again.
        Err(OnvifError::Refused { .. }) if !fresh => {
            onvif.set_discovered(None);
            request_keyframes(&discover(onvif, client)?, client)
        }
        done => done,
    }
}

fn request_keyframes(discovered: &Discovered, client: &Client<'_>) -> Result<(), OnvifError> {
    for profile in &discovered.profiles {
        client.send(&discovered.media, Request::Keyframe(profile), Some(discovered.clock_offset_s))?;
    }
    Ok(())
}

fn discover(onvif: &OnvifClient, client: &Client<'_>) -> Result<Discovered, OnvifError> {
    let service = &onvif.service;
    let clock_offset_s = client.clock_offset_s(service);
    let media = client.media_service(service, clock_offset_s)?;
    let profiles = soap::profiles(&client.send(&media, Request::Profiles, Some(clock_offset_s))?);
    if profiles.is_empty() {
        return Err(OnvifError::NoProfile);
    }
    let discovered = Discovered { address: client.address, media, profiles, clock_offset_s };
    onvif.set_discovered(Some(discovered.clone()));
    Ok(discovered)
}

/// Devices sign their own certificates. Nothing is sent over HTTPS that isn't also sent over HTTP.
fn any_certificate() -> TlsConfig {
    let provider = wire::crypto_provider();
    TlsConfig::builder().unversioned_rustls_crypto_provider(provider).disable_verification(true).build()
}

#[derive(Clone)]
pub(super) struct Client<'a> {
    agent: Agent,
    /// The service's resolved address; `None` through a tunnel.
    address: Option<SocketAddr>,
    log_in: Option<&'a Credentials>,
    deadline: Instant,
    response_timeout: Duration,
    /// Logs in with HTTP digest alone, without trying a token first.
    is_digest_only: Cell<bool>,
    dialect: Cell<Dialect>,
}

impl<'a> Client<'a> {
    pub(super) fn new(endpoint: CameraEndpoint, log_in: Option<&'a Credentials>, deadline: Instant) -> Self {
        Self::of_kind(TunnelKind::Onvif, endpoint, log_in, deadline)
    }

    /// `kind` tells a gateway which requests to expect.
    pub(super) fn of_kind(
        kind: TunnelKind,
        endpoint: CameraEndpoint,
        log_in: Option<&'a Credentials>,
        deadline: Instant,
    ) -> Self {
        // Without proxy and redirects, since the credentials are for this camera only.
        let config = Agent::config_builder().max_redirects(0).proxy(None).http_status_as_error(false);
        Self {
            address: endpoint.address(),
            agent: match endpoint {
                // Some devices close a connection just after their answer, without saying so.
                CameraEndpoint::Socket(_) => {
                    let config = config.max_idle_connections(0).tls_config(any_certificate()).build();
                    Agent::with_parts(
                        config,
                        DefaultConnector::new().chain(SkipJunk),
                        DefaultResolver::default(),
                    )
                }
                CameraEndpoint::Tunnel(..) => tunneled::agent(config.build(), endpoint, kind),
            },
            log_in,
            deadline,
            response_timeout: RESPONSE_TIMEOUT,
            is_digest_only: Cell::default(),
            dialect: Cell::default(),
        }
    }

    /// Asks without credentials which kind of login the camera wants, so that a wrong password fails only once.
    /// No recording waits for this client, so each response may take until the deadline.
    /// Returns where the device redirects to, if it does.
    pub(super) fn greet(&mut self, service: &Url) -> Result<Option<Url>, OnvifError> {
        self.response_timeout = Duration::MAX;
        let mut response = self.post(service, Request::Device, &Request::Device.envelope(None), None)?;
        let answer = read(&mut response)?;
        if !soap::is_login_fault(&answer) && self.adapt(response.status().as_u16(), &answer) {
            return self.greet(service);
        }
        self.is_digest_only
            .set(self.log_in.is_some_and(|log_in| digest_authorization(&response, log_in, service).is_ok()));
        let location =
            response.headers().get(header::LOCATION).filter(|_| response.status().is_redirection());
        Ok(location.and_then(|location| service.join(location.to_str().ok()?).ok()))
    }

    /// Returns a client for the same device, which waits up to `timeout` for each response. It suits requests for which a
    /// person waits, and no recording.
    pub(super) fn waiting(&self, timeout: Duration, deadline: Instant) -> Self {
        Self { deadline, response_timeout: timeout, ..self.clone() }
    }

    pub(super) fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    pub(super) fn set_deadline(&mut self, deadline: Instant) {
        self.deadline = deadline;
    }

    pub(super) fn set_port(&mut self, port: u16) {
        self.address.iter_mut().for_each(|address| address.set_port(port));
    }

    /// `None` if the device refuses the request for another reason than the login.
    pub(super) fn send_unless_refused(
        &self,
        at: &Url,
        request: Request<'_>,
        clock_offset_s: i64,
    ) -> Result<Option<Element>, OnvifError> {
        match self.send(at, request, Some(clock_offset_s)) {
            Err(OnvifError::Refused { is_about_login: false, .. }) => Ok(None),
            other => other.map(Some),
        }
    }

    /// Whether the answer has changed the dialect. That happens at most twice.
    fn adapt(&self, status: u16, answer: &Element) -> bool {
        let dialect = self.dialect.get().after(status, answer);
        self.dialect.replace(dialect) != dialect
    }

    /// A camera that doesn't let us read its clock is assumed to have the right time.
    pub(super) fn clock_offset_s(&self, service: &Url) -> i64 {
        self.read_clock_offset_s(service).unwrap_or(0)
    }

    /// Without a login.
    pub(super) fn read_clock_offset_s(&self, service: &Url) -> Result<i64, OnvifError> {
        Ok(soap::clock(&self.send(service, Request::Clock, None)?).map_or(0, |camera_s| camera_s - now_s()))
    }

    pub(super) fn is_digest_only(&self) -> bool {
        self.is_digest_only.get()
    }

    pub(super) fn set_digest_only(&self, is_digest_only: bool) {
        self.is_digest_only.set(is_digest_only);
    }

    pub(super) fn media_service(&self, service: &Url, clock_offset_s: i64) -> Result<Url, OnvifError> {
        match self.send(service, Request::MediaService, Some(clock_offset_s)) {
            Ok(answer) => Ok(at_configured_host(service, soap::media_service(&answer))),
            // Some cameras serve everything at one address.
            Err(OnvifError::Refused { .. }) => Ok(service.clone()),
            Err(error) => Err(error),
        }
    }

    pub(super) fn media2_service(&self, service: &Url, clock_offset_s: i64) -> Option<Url> {
        let answer = self.send(service, Request::Services, Some(clock_offset_s)).ok()?;
        Some(at_configured_host(service, Some(soap::media2_service(&answer)?)))
    }

    /// Sends a request. Credentials are included only if the camera's clock is known. Falls back to HTTP digest
    /// authentication if the camera asks for it.
    pub(super) fn send(
        &self,
        at: &Url,
        request: Request<'_>,
        clock_offset_s: Option<i64>,
    ) -> Result<Element, OnvifError> {
        let log_in = self.log_in.filter(|_| clock_offset_s.is_some());
        let token = log_in.filter(|_| !self.is_digest_only.get()).map(|known| {
            soap::username_token(
                known,
                &clock::random_id(),
                now_s() + clock_offset_s.unwrap_or(0),
                self.dialect.get(),
            )
        });
        let body = request.envelope(token.as_deref());
        let mut response = self.post(at, request, &body, None)?;
        if let (401, Some(log_in)) = (response.status().as_u16(), log_in) {
            let answer = digest_authorization(&response, log_in, at)?;
            // Without the token in the body: some cameras refuse two logins in one request.
            response = self.post(at, request, &request.envelope(None), Some(&answer))?;
            // The camera may count each further token as a failed login.
            self.is_digest_only.set(self.is_digest_only.get() || response.status().is_success());
        }
        let status = response.status().as_u16();
        let answer = read(&mut response)?;
        if status == 200 && soap::is_success(&answer, request) {
            return Ok(answer);
        }
        let is_about_login = matches!(status, 401 | 403) || soap::is_login_fault(&answer);
        let dialect = self.dialect.get();
        if !is_about_login && self.adapt(status, &answer) {
            match self.send(at, request, clock_offset_s) {
                // The dialect wasn't the cause, and the device may need what it leaves out.
                Err(OnvifError::Refused { is_about_login: false, .. }) => self.dialect.set(dialect),
                other => return other,
            }
        }
        let (reason, fault) = (soap::fault_reason(&answer), Fault::of(&answer));
        Err(OnvifError::Refused { status, reason, is_about_login, fault })
    }

    fn post(
        &self,
        at: &Url,
        request: Request<'_>,
        body: &str,
        authorization: Option<&str>,
    ) -> Result<Response<Body>, OnvifError> {
        let left = self.deadline.saturating_duration_since(clock::now()).min(self.response_timeout);
        if left.is_zero() {
            return Err(OnvifError::TimedOut);
        }
        let kind = self.dialect.get().content_type(request);
        let host = &at[url::Position::BeforeHost..url::Position::AfterPort];
        // A tunnel ignores the address, but a name in its place would be looked up.
        let address = self.address.unwrap_or(([0, 0, 0, 0], 80).into());
        let to = format!(
            "{}://{address}{}",
            at.scheme(),
            &at[url::Position::BeforePath..url::Position::AfterQuery]
        );
        let mut request = self.agent.post(to).header(header::HOST, host).header(header::CONTENT_TYPE, kind);
        if let Some(authorization) = authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        request.config().timeout_global(Some(left)).build().send(body).map_err(|error| match error {
            ureq::Error::Io(error)
                if matches!(error.kind(), UnexpectedEof | ConnectionReset | ConnectionAborted) =>
            {
                OnvifError::HungUp
            }
            other => other.into(),
        })
    }
}

fn read(response: &mut Response<Body>) -> Result<Element, OnvifError> {
    let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
    Ok(Element::parse(junk::from_declaration(&body))?)
}

/// The response to an authentication challenge. Only digest is supported, because a plain-text password could be read
/// on the network.
fn digest_authorization(
    response: &Response<Body>,
    log_in: &Credentials,
    at: &Url,
) -> Result<String, OnvifError> {
    let advertised =
        response.headers().get_all(header::WWW_AUTHENTICATE).iter().filter_map(|value| value.to_str().ok());
    let mut refused = "it doesn't offer digest authentication".to_owned();
    for challenge in
        advertised.flat_map(|advertised| http_auth::parse_challenges(advertised).unwrap_or_default())
    {
        if !challenge.scheme.eq_ignore_ascii_case("digest") {
            continue;
        }
        let answer = DigestClient::try_from(&challenge).and_then(|mut client| {
            client.respond(&PasswordParams {
                username: &log_in.username,
                password: log_in.password.reveal(),
                uri: &at[url::Position::BeforePath..url::Position::AfterQuery],
                method: "POST",
                body: None,
            })
        });
        match answer {
            Ok(answer) => return Ok(answer),
            Err(why) => refused = why,
        }
    }
    Err(OnvifError::UnsupportedLogin(refused))
}

fn now_s() -> i64 {
    clock::wall().0 / 1_000_000
}
