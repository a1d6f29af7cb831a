//! Collects what the sessions of one stream show: its format and rate, lost frames, and the latest dialogues.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use api::status::{
    CardStatus, LossCause, MulticastStatus, OtherDevice, StreamFindings, StreamFlaws, StreamVideo,
};
use bytes::Bytes;
use events::Detectors;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use wire::camera_tls::Fingerprint;
use wire::text::excerpt;
use wire::{StreamId, UnixMicros, clock};

use super::losses::Losses;
use super::meter::Measurement;
use super::site_line::{LineState, SiteLine};
use super::transit::StreamDelivery;
use crate::source::rtsp::{MulticastSession, ReportTolerance, Transcript};
use crate::source::stream::Stream;

/// Until it is measured.
const USUAL_FPS: f32 = 25.0;
/// Of an interruption, no more than this counts as frame loss. A longer one is reported as what it is.
const INTERRUPTION_MAX: Duration = Duration::from_secs(100);
/// A failure this long after a requested restart of the camera is put down to that.
const RESTART_MAX: Duration = Duration::from_secs(600);
/// Further messages are dropped while so many wait to be read for detections.
const METADATA_QUEUE: usize = 256;

pub(crate) enum Metadata {
    Xml(Bytes),
    SessionEnded,
}

#[derive(Default)]
pub struct StreamObserver {
    observed: Mutex<Observed>,
    detectors: Detectors,
    line: OnceLock<Arc<SiteLine>>,
    pub(super) delivery: Mutex<StreamDelivery>,
    pub(super) report_tolerance: ReportTolerance,
}

#[derive(Default)]
struct Observed {
    video: Option<StreamVideo>,
    losses: Losses,
    last_frame: Option<Instant>,
    /// The session of the last frame has broken off, and no keyframe has come since.
    is_interrupted: bool,
    unconfirmed_certificate: Option<Fingerprint>,
    /// The last session that delivered pictures before the latest, or else the one before it; then the latest.
    transcripts: [Option<Transcript>; 2],
    /// Which of them has delivered pictures.
    has_played: [bool; 2],
    metadata: Option<mpsc::Sender<Metadata>>,
    stands_in: bool,
    is_turned_away: bool,
    card: Option<CardStatus>,
    /// What the latest attempt has received, or why it has failed.
    multicast: Option<Result<MulticastSession, String>>,
    /// The group to which the camera has agreed to send without any session.
    lasting_group: Option<SocketAddr>,
    /// As of the latest session.
    missing_sound: Option<String>,
    other_device: Option<OtherDevice>,
    /// When the recording was last decoded, and what that has shown.
    decoded: Option<(UnixMicros, StreamFlaws)>,
    /// Who has had the camera restarted, in words, and when.
    restart_note: Option<(Instant, String)>,
    /// Who has had the recorder restarted, in words.
    stop_note: Option<String>,
}

impl StreamObserver {
    /// Says that the stream comes over this line. Later calls change nothing.
    pub fn set_line(&self, line: &Arc<SiteLine>) {
        self.line.get_or_init(|| line.clone());
    }

    /// `None` for a camera in this machine's own building.
    pub(crate) fn line(&self) -> Option<&Arc<SiteLine>> {
        self.line.get()
    }

    pub(super) fn line_state(&self) -> Option<LineState> {
        self.line().map(|line| line.state())
    }

    /// The round trip of the site's line, by which timeouts are prolonged.
    pub(super) fn round_trip(&self) -> Duration {
        self.line_state().map_or(Duration::ZERO, |line| line.round_trip)
    }

    pub fn delivery(&self) -> StreamDelivery {
        *self.delivery.lock()
    }

    pub(super) fn add_skipped_frames(&self, frames: u64) {
        self.observed.lock().losses.add_loss(clock::now(), LossCause::Network, frames);
    }

    pub fn findings(&self) -> StreamFindings {
        let observed = self.observed.lock();
        let (decoded_us, decoded) = observed.decoded.clone().unzip();
        let StreamFlaws { missing_sound, unplayable, .. } = decoded.unwrap_or_default();
        StreamFindings {
            flaws: StreamFlaws {
                missing_sound: observed.missing_sound.clone().or(missing_sound),
                unplayable,
                other_device: observed.other_device.clone(),
            },
            decoded_us,
            video: observed.video.clone(),
            frame_loss: observed.losses.at(clock::now()),
            unconfirmed_certificate: observed.unconfirmed_certificate,
            detectors: self.detectors.all(),
            card: observed.card.clone(),
            multicast: observed.multicast.as_ref().map(|outcome| {
                let group = outcome.as_ref().ok().map(MulticastSession::group);
                MulticastStatus {
                    group: group.map(|group| group.to_string()),
                    failure: outcome.as_ref().err().cloned(),
                    outlasts_recorder: group.is_some() && group == observed.lasting_group,
                }
            }),
        }
    }

    pub(super) fn set_missing_sound(&self, stream: &StreamId, why: Option<String>) {
        let why = why.as_deref().map(excerpt);
        if let (None, Some(why)) =
            (std::mem::replace(&mut self.observed.lock().missing_sound, why.clone()), why)
        {
            tracing::warn!(%stream, why, "the camera's sound isn't recorded");
        }
    }

    pub(super) fn set_other_device(&self, other: Option<OtherDevice>) {
        self.observed.lock().other_device = other;
    }

    pub(crate) fn set_decoded(&self, flaws: StreamFlaws) {
        self.observed.lock().decoded = Some((clock::wall(), flaws));
    }

    pub(crate) fn fails_to_decode(&self) -> bool {
        self.observed.lock().decoded.as_ref().is_some_and(|(_, flaws)| !flaws.is_empty())
    }

    /// `None` unless multicast was tried. The error continues "the camera …".
    pub fn multicast(&self) -> Option<Result<MulticastSession, String>> {
        self.observed.lock().multicast.clone()
    }

    pub(super) fn set_multicast(&self, outcome: Option<Result<MulticastSession, String>>) {
        self.observed.lock().multicast = outcome;
    }

    pub(super) fn replace_lasting_group(&self, group: Option<SocketAddr>) -> Option<SocketAddr> {
        std::mem::replace(&mut self.observed.lock().lasting_group, group)
    }

    /// `None` if nobody looks for a card.
    pub fn set_card(&self, card: impl Into<Option<CardStatus>>) {
        self.observed.lock().card = card.into();
    }

    /// Has the gaps of the next minutes say that the camera was restarted, and for whom.
    pub fn set_restart_note(&self, note: Option<&str>) {
        self.observed.lock().restart_note = note.map(|note| (clock::now(), note.to_owned()));
    }

    /// Returns the detail of a failure, after that note if it is recent.
    pub(crate) fn with_restart_note(&self, detail: String) -> String {
        match &self.observed.lock().restart_note {
            Some((at, note)) if clock::since(*at) < RESTART_MAX => format!("{note}; {detail}"),
            _ => detail,
        }
    }

    /// Has the gap after the recorder's coming stop say this, instead of only that it was stopped.
    pub fn set_stop_note(&self, note: &str) {
        self.observed.lock().stop_note = Some(note.to_owned());
    }

    pub(crate) fn stop_note(&self) -> Option<String> {
        self.observed.lock().stop_note.clone()
    }

    pub fn detectors(&self) -> &Detectors {
        &self.detectors
    }

    /// On a standby: whether the site's own recorder doesn't have the camera. Only then do the camera's detections become
    /// events here, or there would be two of each.
    pub fn set_stands_in(&self, stands_in: bool) {
        self.observed.lock().stands_in = stands_in;
    }

    pub(crate) fn stands_in(&self) -> bool {
        self.observed.lock().stands_in
    }

    /// Whether the device can be reached, but hasn't served the latest attempt, as when all its connections are in use.
    pub fn is_turned_away(&self) -> bool {
        self.observed.lock().is_turned_away
    }

    pub(super) fn set_turned_away(&self, is_turned_away: bool) {
        self.observed.lock().is_turned_away = is_turned_away;
    }

    /// Replaces the last listener.
    pub(crate) fn listen_to_metadata(&self) -> mpsc::Receiver<Metadata> {
        let (sender, receiver) = mpsc::channel(METADATA_QUEUE);
        self.observed.lock().metadata = Some(sender);
        receiver
    }

    pub(super) fn add_metadata(&self, metadata: Metadata) {
        if let Some(listener) = &self.observed.lock().metadata {
            let _ = listener.try_send(metadata);
        }
    }

    /// Up to two sessions, the latest last: when each began, and what was said.
    pub fn dialogues(&self) -> Vec<(UnixMicros, String)> {
        self.observed.lock().transcripts.iter().flatten().map(Transcript::read).collect()
    }

    pub(super) fn begin_session(&self, stream: &Stream) -> Transcript {
        let (mut observed, transcript) = (self.observed.lock(), Transcript::new(stream));
        let latest = observed.transcripts[1].replace(transcript.clone());
        let [earlier_has_played, has_played] = observed.has_played;
        if has_played || !earlier_has_played {
            observed.transcripts[0] = latest;
        }
        observed.has_played = [earlier_has_played || has_played, false];
        transcript
    }

    /// `is_accident` unless we have ended it for new settings.
    pub(super) fn end_session(
        &self,
        why: &str,
        is_accident: bool,
        unconfirmed_certificate: Option<Fingerprint>,
    ) {
        self.add_metadata(Metadata::SessionEnded);
        let mut observed = self.observed.lock();
        observed.transcripts[1].iter().for_each(|transcript| transcript.note(why));
        observed.unconfirmed_certificate = unconfirmed_certificate;
        observed.is_interrupted = is_accident;
    }

    /// Keeps the last measurement while the format stays the same.
    pub(super) fn set_video(&self, video: StreamVideo) {
        let mut observed = self.observed.lock();
        let format = |video: &StreamVideo| (video.codec.clone(), video.width, video.height);
        let before = observed.video.take().filter(|before| format(before) == format(&video));
        let (fps, rate_bps) = before.map_or((None, None), |before| (before.fps, before.rate_bps));
        observed.video = Some(StreamVideo { fps, rate_bps, ..video });
        (observed.unconfirmed_certificate, observed.has_played[1]) = (None, true);
    }

    pub(super) fn set_measurement(&self, measured: Measurement) {
        if let Some(video) = &mut self.observed.lock().video {
            (video.fps, video.rate_bps) = (Some(measured.fps), Some(measured.rate_bps));
        }
    }

    pub(super) fn add_frame(&self, now: Instant, is_key: bool) {
        let mut observed = self.observed.lock();
        if observed.is_interrupted && !is_key {
            return; // it can't be decoded
        }
        if let (Some(last), true) =
            (observed.last_frame.replace(now), std::mem::take(&mut observed.is_interrupted))
        {
            let frames = observed.frames_within(now.saturating_duration_since(last).min(INTERRUPTION_MAX));
            observed.losses.add_loss(now, LossCause::Interruptions, frames);
        }
        observed.losses.add_frame(now);
    }

    /// `pause` is between the frames before and after. Each lost frame had at least one of the `packets`.
    pub(super) fn add_loss(&self, cause: LossCause, pause: Duration, packets: u32) {
        let mut observed = self.observed.lock();
        let frames = observed.frames_within(pause).min(packets.max(1).into());
        observed.losses.add_loss(clock::now(), cause, frames);
    }
}

impl Observed {
    /// Between two frames; at least one.
    fn frames_within(&self, pause: Duration) -> u64 {
        let fps = self.video.as_ref().and_then(|video| video.fps).unwrap_or(USUAL_FPS);
        ((pause.as_secs_f32() * fps).round() as u64).saturating_sub(1).max(1)
    }
}

impl std::fmt::Debug for StreamObserver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.findings().fmt(f)
    }
}
