//! Asks a camera what is on its card, and what time it is (ONVIF Profile G).

mod answers;
mod camera_clock;

use std::sync::Arc;
use std::time::Duration;

use url::Url;
use wire::proto::TunnelKind;
use wire::text::excerpt;
use wire::{UnixMicros, clock};

pub(crate) use answers::Recording;
pub(super) use answers::fuzz_response_parsers;
pub use camera_clock::CameraClock;
use camera_clock::{Comparison, Reading};

use super::address::at_configured_host;
use super::client::{Client, OnvifError};
use super::detections::channels;
use super::soap::{self, Request};
use super::xml::Element;
use super::{CardEndpoint, OnvifClient};
use crate::source::access::AllowedAddresses;
use crate::source::access::tunnel::CameraEndpoint;
use crate::source::device::DeviceRegistry;
use crate::source::stream::Stream;

/// For all requests of one question. A recorder with 64 channels takes 140.
const TIMEOUT: Duration = Duration::from_secs(30);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Further ones aren't fetched.
const RECORDINGS_MAX: usize = 2000;
/// Between two requests for results, unless the first has brought some.
const SEARCH_PAUSE: Duration = Duration::from_millis(200);

/// Each question occupies a thread.
static PERMITS: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(8);

/// Its texts are whole clauses, without credentials.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum AskError {
    Unreachable(String),
    LoginRefused,
    TimedOut,
    Faulty(String),
}

impl From<OnvifError> for AskError {
    fn from(error: OnvifError) -> Self {
        let text = excerpt(&format!("the camera can't be asked about its card: {error}"));
        match error {
            _ if error.is_about_login() => Self::LoginRefused,
            OnvifError::Unreachable(ureq::Error::Timeout(_)) | OnvifError::TimedOut => Self::TimedOut,
            OnvifError::Unreachable(ureq::Error::BodyExceedsLimit(_)) => Self::Faulty(text),
            OnvifError::Unreachable(_) | OnvifError::HungUp => Self::Unreachable(text),
            _ => Self::Faulty(text),
        }
    }
}

/// The recordings of one camera.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    pub(crate) recordings: Vec<Recording>,
    replay_service: Url,
    clock_offset_s: i64,
}

impl Found {
    pub(crate) fn only(&self, recording: &Recording) -> Self {
        Self { recordings: vec![recording.clone()], replay_service: self.replay_service.clone(), ..*self }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct CardServices {
    pub(crate) onvif: Arc<OnvifClient>,
    /// For its login, and to tell the camera from other channels of the device.
    pub(crate) stream: Stream,
    pub(crate) addresses: AllowedAddresses,
    pub(crate) devices: Arc<DeviceRegistry>,
}

impl CardServices {
    /// `None` if the device has no search service or no replay service.
    pub(crate) async fn search(&self) -> Result<Option<Found>, AskError> {
        self.ask(|services, client| Ok(services.find(client)?)).await
    }

    /// At the configured host, whatever the camera says.
    pub(crate) async fn replay_url(&self, found: &Found, recording: &Recording) -> Result<Url, AskError> {
        let (at, offset_s, token) =
            (found.replay_service.clone(), found.clock_offset_s, recording.token.clone());
        self.ask(move |services, client| {
            let answer = client.send(&at, Request::ReplayUri(&token), Some(offset_s))?;
            Ok(answers::replay_url(&answer, &services.stream.url).ok_or(OnvifError::Lacks("RTSP URL"))?)
        })
        .await
    }

    /// Needs no login.
    pub(crate) async fn compare_clocks(&self) -> Result<CameraClock, AskError> {
        self.run(|services, client| {
            let mut comparison = Comparison::default();
            loop {
                let sent = clock::wall();
                let answer = client.send(&services.onvif.service, Request::Clock, None);
                let received = clock::wall();
                let shown =
                    answer.and_then(|answer| soap::clock(&answer).ok_or(OnvifError::Lacks("time in UTC")));
                let shown = match shown {
                    // No password was sent, so none was refused.
                    Err(error @ OnvifError::Refused { .. }) => {
                        return Err(AskError::Faulty(excerpt(&format!(
                            "the camera doesn't tell its time: {error}"
                        ))));
                    }
                    other => UnixMicros(other? * 1_000_000),
                };
                comparison.add(Reading { sent, received, shown });
                match comparison.pause(clock::wall()) {
                    Some(pause) => std::thread::sleep(pause),
                    None => break,
                }
            }
            comparison
                .result()
                .ok_or_else(|| AskError::Faulty("the camera's clock stands still or jumps".to_owned()))
        })
        .await
    }

    /// With the login, unless the camera has refused that recently.
    async fn ask<T: Send + 'static>(
        &self,
        question: impl FnOnce(&Self, &Client<'_>) -> Result<T, AskError> + Send + 'static,
    ) -> Result<T, AskError> {
        let attempt = self.run(question);
        let Some(login) = &self.stream.credentials else { return attempt.await };
        // Sites share addresses and passwords, and one must not use up the attempts of another. A user may also be
        // allowed events but no search, so searches are counted apart.
        let mut counted_as = self.onvif.service.clone();
        let tunnel = self.addresses.tunnels().map_or("", |dialer| dialer.name());
        counted_as.set_path(&format!("/card/{tunnel}{}", self.onvif.service.path()));
        let limited = self.devices.limit_onvif(&counted_as, login, attempt, &AskError::LoginRefused).await;
        limited.unwrap_or(Err(AskError::LoginRefused))
    }

    async fn run<T: Send + 'static>(
        &self,
        question: impl FnOnce(&Self, &Client<'_>) -> Result<T, AskError> + Send + 'static,
    ) -> Result<T, AskError> {
        let endpoint = self.endpoint().await?;
        let (services, turn) = (self.clone(), PERMITS.acquire().await);
        let (runtime, (sender, answer)) =
            (tokio::runtime::Handle::current(), tokio::sync::oneshot::channel());
        // Not one of the runtime's blocking threads: a daemon that stops would wait for it.
        let thread = std::thread::Builder::new().name("onvif-search".to_owned()).spawn(move || {
            let (_turn, _runtime, login) = (turn, runtime.enter(), services.stream.credentials.as_ref());
            let mut client = Client::of_kind(TunnelKind::Search, endpoint, login, clock::now() + TIMEOUT);
            let greeted = client.greet(&services.onvif.service).map_err(AskError::from);
            let _ = sender.send(greeted.and_then(|_| question(&services, &client))); // nobody may wait any more
        });
        thread.map_err(|error| {
            AskError::Unreachable(format!("no thread can be started to ask the camera: {error}"))
        })?;
        answer
            .await
            .map_err(|_| AskError::Faulty("reading the camera's answer has caused a panic".to_owned()))?
    }

    async fn endpoint(&self) -> Result<CameraEndpoint, AskError> {
        let unreachable =
            |why: &str| AskError::Unreachable(format!("the camera can't be connected to: {why}"));
        let service = &self.onvif.service;
        if service.host_str() != self.stream.url.host_str() {
            return Err(unreachable("its ONVIF URL and its RTSP URL have different hosts"));
        }
        let (host, port) =
            (service.host_str().unwrap_or_default(), service.port_or_known_default().unwrap_or(80));
        let found =
            tokio::time::timeout(LOOKUP_TIMEOUT, self.addresses.endpoints(&self.stream.id, host, port)).await;
        let found = found.map_err(|_| unreachable("resolving its host name timed out"))?;
        Ok(found.map_err(|why| unreachable(&why.to_string()))?[0].clone())
    }

    fn find(&self, client: &Client<'_>) -> Result<Option<Found>, OnvifError> {
        let device = &self.onvif.service;
        let clock_offset_s = client.clock_offset_s(device);
        let listed =
            client.send_unless_refused(device, Request::Services, clock_offset_s)?.unwrap_or_default();
        let [Some(search), Some(replay_service), control] = [soap::SEARCH, soap::REPLAY, soap::RECORDING]
            .map(|namespace| Some(at_configured_host(device, Some(soap::service(&listed, namespace)?))))
        else {
            return Ok(None);
        };
        let mut recordings = list_recordings(client, &search, clock_offset_s)?;
        if !recordings.is_empty()
            && let Some(tokens) = channels::find_tokens(client, device, &self.stream.url, clock_offset_s)?
        {
            let jobs = match &control {
                Some(control) => {
                    client.send_unless_refused(control, Request::RecordingJobs, clock_offset_s)?
                }
                None => None,
            };
            recordings = answers::of_channel(recordings, &jobs.unwrap_or_default(), &tokens);
            if recordings.is_empty() {
                return Err(OnvifError::UnknownRecording);
            }
        }
        let newest =
            recordings.iter().max_by_key(|one| (one.is_recording, one.held.as_ref().map(|held| held.end)));
        if let (Some(newest), Some(address)) = (newest, client.address()) {
            let answer = client.send_unless_refused(
                &replay_service,
                Request::ReplayUri(&newest.token),
                clock_offset_s,
            )?;
            let services = [search, replay_service.clone()].into_iter().chain(control).collect();
            let replay = answer.and_then(|answer| answers::replay_url(&answer, &self.stream.url));
            *self.onvif.card_endpoint.lock() = replay.map(|replay| CardEndpoint {
                live: self.stream.url.clone(),
                address,
                services,
                replay,
            });
        }
        Ok(Some(Found { recordings, replay_service, clock_offset_s }))
    }
}

/// Those of all channels. The client's deadline ends a search that the camera doesn't.
fn list_recordings(
    client: &Client<'_>,
    service: &Url,
    clock_offset_s: i64,
) -> Result<Vec<Recording>, OnvifError> {
    let ask = |request: Request<'_>| -> Result<Element, OnvifError> {
        client.send(service, request, Some(clock_offset_s))
    };
    let started = ask(Request::FindRecordings)?;
    let search = started.text("SearchToken").ok_or(OnvifError::Lacks("search token"))?;
    let mut recordings: Vec<Recording> = Vec::new();
    while recordings.len() < RECORDINGS_MAX {
        let (answer, before) = (ask(Request::SearchResults(search))?, recordings.len());
        for recording in answers::recordings(&answer).take(RECORDINGS_MAX - before) {
            // Some cameras repeat earlier results.
            if recordings.iter().all(|known| known.token != recording.token) {
                recordings.push(recording);
            }
        }
        if answer.text("SearchState").is_none_or(|state| state == "Completed") {
            return Ok(recordings);
        }
        if recordings.len() == before {
            std::thread::sleep(SEARCH_PAUSE);
        }
    }
    let _ = ask(Request::EndSearch(search)); // otherwise it ends by itself in 10 s
    Ok(recordings)
}
