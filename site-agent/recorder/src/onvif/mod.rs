//! Requests keyframes over ONVIF when a recording starts and after lost frames.
//!
//! A recorder that connects between two keyframes can't store anything until the next one, which takes up to 20 s with
//! "smart" codecs. A lost frame damages the following ones for as long. `SetSynchronizationPoint` of the Media service
//! makes the encoder emit a keyframe immediately. It is used for cameras with a configured ONVIF service.
//!
//! Guarantees:
//! - Recording never waits for ONVIF and never fails because of it.
//! - A request takes at most [`TIMEOUT`], and each stream sends at most one per [`INTERVAL_MIN`]. Each camera gets one
//!   request at a time, and the process sends at most [`CONCURRENT_MAX`].
//! - Credentials only go to the configured host, and never in plain text.
//!
//! What was discovered about a camera is cached until its configuration changes, so that later requests need only one
//! round trip.
//!
//! [`identify`] asks which device a camera is. [`discover`] and [`inspect`] find new cameras and their streams. [`detections`] reads what a camera has noticed, and
//! [`recordings`] what is on its card.

mod address;
mod client;
pub(crate) mod detections;
mod discovery;
mod identity;
mod junk;
mod multicast;
mod profiles;
pub(crate) mod recordings;
mod restart;
mod soap;
mod streams;
mod tunneled;
mod xml;

pub use discovery::{Device, discover};
pub(crate) use identity::identify;
pub(crate) use multicast::MulticastAnswer;
pub use profiles::VideoFormat;
pub use restart::RestartAnswer;
pub(crate) use restart::restart;
pub use streams::{DeviceCamera, DeviceStreams, InspectError, inspect};

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use url::Url;
use wire::clock;

use crate::source::access::address::AllowedAddresses;
use crate::source::stream::Stream;

/// For all HTTP requests of one keyframe request together.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Also applies to a stream that reconnects repeatedly.
const INTERVAL_MIN: Duration = Duration::from_secs(10);
/// After a refusal the camera gets no requests for this long: it may count failed logins and lock out the recorder.
const BACKOFF_AFTER_REFUSAL: Duration = Duration::from_secs(3600);
/// Each request occupies a thread.
const CONCURRENT_MAX: usize = 16;

static PERMITS: Semaphore = Semaphore::const_new(CONCURRENT_MAX);

/// A camera's ONVIF service and what was discovered about it.
pub struct OnvifClient {
    service: Url,
    discovered: Mutex<Option<Discovered>>,
    /// Manufacturer and model; empty if the camera doesn't report them.
    model: Mutex<Option<String>>,
    serial: Mutex<Option<String>>,
    card_endpoint: Mutex<Option<CardEndpoint>>,
    /// One request at a time, so that later ones use what the first has discovered.
    request_lock: Mutex<()>,
    refusal: Mutex<Option<Refusal>>,
    /// Of the request for the serial number. A refused login isn't repeated until the camera is discovered anew.
    identity_refusal: Mutex<Option<Refusal>>,
    /// Whether the device has refused to name its MAC address. It isn't asked again, since it may count that as a failed login.
    hides_mac_address: AtomicBool,
    /// Whether the last login that was accepted has needed HTTP digest.
    is_digest_only: AtomicBool,
}

#[derive(Clone, Copy)]
struct Refusal {
    at: Instant,
    is_about_login: bool,
}

impl Refusal {
    fn of(error: &client::OnvifError) -> Option<Self> {
        matches!(error, client::OnvifError::Refused { .. } | client::OnvifError::UnsupportedLogin(_))
            .then(|| Self { at: clock::now(), is_about_login: error.is_about_login() })
    }

    fn is_recent(self) -> bool {
        clock::now().saturating_duration_since(self.at) < BACKOFF_AFTER_REFUSAL
    }
}

/// Where a camera has offered the newest recording on its card.
#[derive(Clone, PartialEq, Eq)]
pub struct CardEndpoint {
    /// The stream whose recording it is.
    pub live: Url,
    /// Of its ONVIF service.
    pub address: SocketAddr,
    /// The services that a search uses, besides those for the device and its media.
    pub services: Vec<Url>,
    pub replay: Url,
}

/// What is needed to request a keyframe.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Discovered {
    /// `None` through a tunnel.
    address: Option<SocketAddr>,
    /// URL of the Media service, at the configured host.
    media: Url,
    /// One profile token per video encoder.
    profiles: Vec<String>,
    /// How far the camera's clock is ahead of ours.
    clock_offset_s: i64,
}

/// Compares only the address, not what was learnt from the device.
impl PartialEq for OnvifClient {
    fn eq(&self, other: &Self) -> bool {
        self.service == other.service
    }
}

impl OnvifClient {
    /// `service` is the URL of the device service.
    pub fn new(service: Url) -> Self {
        Self {
            service,
            discovered: Mutex::new(None),
            model: Mutex::new(None),
            serial: Mutex::new(None),
            card_endpoint: Mutex::new(None),
            request_lock: Mutex::new(()),
            refusal: Mutex::new(None),
            identity_refusal: Mutex::new(None),
            hides_mac_address: AtomicBool::new(false),
            is_digest_only: AtomicBool::new(false),
        }
    }

    pub fn service(&self) -> &Url {
        &self.service
    }

    /// Returns whether a gateway can carry its requests. It has to read them, so it carries no HTTPS.
    pub fn passes_gateways(&self) -> bool {
        self.service.scheme() == "http"
    }

    /// The address and the URL of the media service, once the camera has listed its profiles there.
    pub fn media_endpoint(&self) -> Option<(SocketAddr, Url)> {
        self.discovered().and_then(|discovered| Some((discovered.address?, discovered.media)))
    }

    /// Manufacturer and model, once the camera was asked for them.
    pub fn model(&self) -> Option<String> {
        self.model.lock().clone()
    }

    /// Manufacturer and serial number, once the camera has named them.
    pub fn serial(&self) -> Option<String> {
        self.serial.lock().clone()
    }

    /// As of the last search that found a recording.
    pub fn card_endpoint(&self) -> Option<CardEndpoint> {
        self.card_endpoint.lock().clone()
    }

    fn set_model(&self, model: String, serial: Option<String>) {
        *self.serial.lock() = serial;
        *self.model.lock() = Some(model);
    }

    fn is_backing_off(&self) -> bool {
        self.refusal.lock().is_some_and(Refusal::is_recent)
    }

    fn discovered(&self) -> Option<Discovered> {
        self.discovered.lock().clone()
    }

    fn set_discovered(&self, discovered: Option<Discovered>) {
        if discovered.is_none() {
            *self.model.lock() = None;
            *self.serial.lock() = None;
            *self.identity_refusal.lock() = None;
        }
        *self.discovered.lock() = discovered;
    }
}

impl fmt::Debug for OnvifClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Onvif").field(&self.service.as_str()).finish()
    }
}

/// Runs all parsers; for `tests/fuzz`.
pub fn fuzz_response_parsers(answer: &str) -> bool {
    std::hint::black_box(junk::answer_start(answer.as_bytes()));
    let Ok(answer) = &xml::Element::parse(junk::from_declaration(answer.as_bytes())) else { return false };
    soap::fuzz_response_parsers(answer)
        | recordings::fuzz_response_parsers(answer)
        | discovery::parse_match(answer, [192, 0, 2, 1].into()).is_some()
        | multicast::profile_of_group(answer, ([239, 1, 1, 1], 5000).into()).is_some()
        | !profiles::choose(profiles::read(answer)).is_empty()
        | Device::at("192.0.2.1").is_ok_and(|device| streams::stream_url(answer, &device.service).is_some())
}

/// The ONVIF service of a stream's camera.
#[derive(Clone, Copy)]
pub(crate) struct Service<'a> {
    pub(crate) onvif: &'a Arc<OnvifClient>,
    pub(crate) stream: &'a Stream,
    pub(crate) addresses: &'a AllowedAddresses,
}

/// Limits the keyframe requests of one stream.
pub(crate) struct KeyframeRequester {
    last: Option<Instant>,
}

impl KeyframeRequester {
    pub(crate) fn new() -> Self {
        Self { last: None }
    }

    /// Requests a keyframe in the background. Returns the task, unless no request is due.
    pub(crate) fn request(&mut self, service: Option<Service<'_>>) -> Option<JoinHandle<()>> {
        let now = clock::now();
        if self.last.is_some_and(|last| now.saturating_duration_since(last) < INTERVAL_MIN) {
            return None;
        }
        self.last = Some(now);
        spawn(service, client::keyframe, "for a keyframe")
    }
}

/// Discovers the camera in the background, so that a later keyframe request is faster.
pub(crate) fn discover_in_background(service: Option<Service<'_>>) {
    spawn(service, client::prepare, "for media profiles");
}

/// Starts or stops the sending to `group` in the background. `answered` isn't called if the camera doesn't answer.
pub(crate) fn set_multicast(
    service: Option<Service<'_>>,
    group: SocketAddr,
    sends: bool,
    answered: impl FnOnce(MulticastAnswer) + Send + 'static,
) {
    let what = if sends { "to start multicast" } else { "to stop multicast" };
    spawn(
        service,
        move |onvif, client| multicast::set_sending(onvif, client, group, sends).map(answered),
        what,
    );
}

fn spawn(
    service: Option<Service<'_>>,
    request: impl FnOnce(&OnvifClient, &client::Client<'_>) -> Result<(), client::OnvifError> + Send + 'static,
    what: &'static str,
) -> Option<JoinHandle<()>> {
    spawn_unless(OnvifClient::is_backing_off, service, request, what)
}

/// `is_barred` is asked again when the request has its turn, since the one before may have been refused.
fn spawn_unless(
    is_barred: fn(&OnvifClient) -> bool,
    service: Option<Service<'_>>,
    request: impl FnOnce(&OnvifClient, &client::Client<'_>) -> Result<(), client::OnvifError> + Send + 'static,
    what: &'static str,
) -> Option<JoinHandle<()>> {
    let Service { onvif, stream, addresses } = service.filter(|service| !is_barred(service.onvif))?;
    // The configuration check ensures this, but credentials are worth a second check.
    if onvif.service.host_str() != stream.url.host_str() {
        tracing::error!(
            stream = %stream.id,
            "not using the camera's ONVIF service: the ONVIF URL and the RTSP URL have different hosts"
        );
        return None;
    }
    let (stream, log_in) = (stream.id.clone(), stream.credentials.clone());
    let (onvif, addresses, deadline) = (onvif.clone(), addresses.clone(), clock::now() + TIMEOUT);
    Some(tokio::spawn(async move {
        let host = onvif.service.host_str().unwrap_or_default();
        let port = onvif.service.port_or_known_default().unwrap_or(80);
        let found = tokio::time::timeout_at(deadline.into(), addresses.endpoints(&stream, host, port)).await;
        let endpoint = match found {
            Ok(Ok(found)) => found[0].clone(),
            Ok(Err(why)) => {
                return tracing::info!(%stream, %why, "can't send the camera an ONVIF request {what}");
            }
            Err(_) => {
                return tracing::info!(%stream, "resolving the host name of the camera's ONVIF service timed out");
            }
        };
        let turn = tokio::time::timeout_at(deadline.into(), PERMITS.acquire());
        let Ok(Ok(turn)) = turn.await else {
            tracing::warn!(%stream, "too many ONVIF requests at once; skipped the request {what}");
            return;
        };
        let outcome = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let _alone = onvif.request_lock.lock();
            if is_barred(&onvif) {
                return Ok(());
            }
            let client = client::Client::new(endpoint, log_in.as_ref(), deadline);
            let outcome = request(&onvif, &client);
            if outcome.is_ok() || client.is_digest_only() {
                onvif.is_digest_only.store(client.is_digest_only(), Ordering::Relaxed);
            }
            if let Some(refusal) = outcome.as_ref().err().and_then(Refusal::of) {
                *onvif.refusal.lock() = Some(refusal);
            }
            outcome
        });
        match outcome.await {
            Ok(Ok(())) => tracing::debug!(%stream, "ONVIF request {what} succeeded"),
            Ok(Err(why)) => tracing::info!(%stream, %why, "ONVIF request {what} failed"),
            Err(error) => tracing::error!(%stream, %error, "ONVIF request {what} panicked"),
        }
    }))
}
