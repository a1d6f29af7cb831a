//! Searches and replays a camera's memory card (ONVIF Profile G). All its times are those of the camera's clock.
//!
//! Guarantees:
//! - Connections go only to the configured host, within the allowed addresses or through the camera's tunnel, and
//!   within TLS if its stream is.
//! - A login that is refused here doesn't keep the camera from being recorded.

mod error;
mod replay;

use std::cmp::Reverse;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use url::Url;
use wire::TimeRange;

pub use crate::onvif::CardEndpoint;
pub use crate::onvif::recordings::CameraClock;
#[doc(hidden)]
pub use crate::source::rtsp::fuzz_replay;
pub use error::{CardError, CardErrorKind};
pub use replay::{Replay, ReplayItem};

use crate::onvif::recordings::{CardServices, Found, Recording};
use crate::settings::Camera;
use crate::source::device::login::LoginAttempt;
use crate::source::rtsp::{
    Described, RtspError, SessionOptions, SoundOffer, Teardowns, TrackKind, Transcript,
};

/// From connecting until the camera plays. It may have to wake its card first.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// Asked for beyond a period, so that a picture shows its end.
const OVERRUN: Duration = Duration::from_secs(1);

/// What a search has found.
#[derive(Clone, Debug)]
pub struct Card(Found);

impl Card {
    /// From the oldest picture to the newest, with any pauses between them. `None` if it is empty.
    pub fn held(&self) -> Option<TimeRange> {
        let all = self.0.recordings.iter().filter_map(|recording| recording.held);
        all.reduce(TimeRange::hull)
    }

    pub fn is_recording(&self) -> bool {
        self.0.recordings.iter().any(|recording| recording.is_recording)
    }

    /// A card for each recording that reaches into the period, in the order in which to try them.
    pub(super) fn parts(&self, period: TimeRange) -> impl Iterator<Item = Self> {
        self.recordings_of(period).into_iter().map(|recording| Self(self.0.only(recording)))
    }

    /// The one that has most of the period comes first. One that goes on has grown since the search.
    fn recordings_of(&self, period: TimeRange) -> Vec<&Recording> {
        let overlap = |recording: &Recording| {
            let held = recording.held.as_ref()?;
            let end = if recording.is_recording { period.end } else { held.end.min(period.end) };
            Some(end.since(held.start.max(period.start))).filter(|overlap| !overlap.is_zero())
        };
        let mut found: Vec<_> = self.0.recordings.iter().filter(|one| overlap(one).is_some()).collect();
        found.sort_by_key(|one| Reverse(overlap(one)));
        found
    }
}

#[derive(Clone, Debug)]
pub struct CardClient {
    services: CardServices,
    audio: bool,
}

impl CardClient {
    /// `None` if the camera has no ONVIF address. It logs in like the camera's first stream.
    pub fn of(camera: &Camera) -> Option<Self> {
        let services = CardServices {
            onvif: camera.onvif.clone()?,
            stream: camera.streams.first()?.clone(),
            addresses: camera.addresses.clone(),
            devices: camera.devices.clone(),
        };
        Some(Self { services, audio: camera.audio })
    }

    /// `None` if the camera can't replay, or has set up no recording. Takes at most 30 s once it is its turn.
    pub async fn search(&self) -> Result<Option<Card>, CardError> {
        self.check_gateway()?;
        Ok(self.services.search().await?.filter(|found| !found.recordings.is_empty()).map(Card))
    }

    /// Takes up to 6 s if the camera answers promptly.
    pub async fn compare_clocks(&self) -> Result<CameraClock, CardError> {
        self.check_gateway()?;
        Ok(self.services.compare_clocks().await?)
    }

    /// Uses one of the camera's sessions. If the period spans several recordings, the one with most of it is played.
    pub async fn replay(&self, card: &Card, period: TimeRange) -> Result<Replay, CardError> {
        self.check_gateway()?;
        let teardowns = Teardowns::default();
        let Some(recording) = card.recordings_of(period).into_iter().next() else {
            return Ok(Replay::empty(period, teardowns));
        };
        let url = self.services.replay_url(&card.0, recording).await?;
        let error = match tokio::time::timeout(START_TIMEOUT, self.start(&url, period, &teardowns)).await {
            Ok(Ok(replay)) => return Ok(replay),
            Ok(Err(RtspError::Status(457))) => return Ok(Replay::empty(period, teardowns)), // "Invalid Range"
            Ok(Err(error)) => error.into(),
            Err(_) => CardError::new(
                CardErrorKind::NoPicture,
                format!("the camera didn't start to replay within {} s", START_TIMEOUT.as_secs()),
            ),
        };
        // The next replay may need the camera's only free session.
        Replay::empty(period, teardowns).close().await;
        Err(error)
    }

    async fn start(&self, url: &Url, period: TimeRange, teardowns: &Teardowns) -> Result<Replay, RtspError> {
        let CardServices { onvif, stream, addresses, devices } = &self.services;
        let options = SessionOptions {
            stream,
            quirks: stream.quirks.with_model_defaults(&onvif.model().unwrap_or_default()),
            addresses,
            log_in: LoginAttempt::for_replay(devices, stream, addresses).map_err(RtspError::Denied)?,
            transcript: Transcript::new(stream),
            has_connected: &AtomicBool::default(),
        };
        let mut session = Described::open_replay(options, url).await?;
        let no_video = || RtspError::Unsupported("has no H.264, H.265 or MJPEG video on its card".to_owned());
        session.set_up(session.find(TrackKind::Video).ok_or_else(no_video)?, teardowns).await?;
        let mut audio = None;
        if let Some(Ok(SoundOffer { index, track: Some(track), .. })) = session.sound().filter(|_| self.audio)
        {
            match session.set_up(index, teardowns).await {
                Ok(()) => audio = Some(track),
                Err(RtspError::Status(status)) if !matches!(status, 401 | 403) => {}
                Err(error) => return Err(error),
            }
        }
        let playing = session.replay(TimeRange::new(period.start, period.end + OVERRUN)).await?;
        Ok(Replay::new(playing, period, audio, teardowns.clone()))
    }

    fn check_gateway(&self) -> Result<(), CardError> {
        match self.services.addresses.tunnels() {
            Some(dialer) if !dialer.passes_replay(&self.services.stream.id) => Err(CardError::new(
                CardErrorKind::NotPassed,
                "the gateway passes no replay for this camera: it needs `replay = true`, and a card that the site has found",
            )),
            _ => Ok(()),
        }
    }
}
