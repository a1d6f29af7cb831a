//! Collects what the sessions of one stream show: its format and rate, lost frames, and the latest dialogues.

use std::time::{Duration, Instant};

use api::status::{LossCause, StreamFindings, StreamVideo};
use parking_lot::Mutex;
use wire::camera_tls::Fingerprint;
use wire::{UnixMicros, clock};

use super::losses::Losses;
use super::meter::Measurement;
use crate::source::rtsp::Transcript;
use crate::source::stream::Stream;

/// Until it is measured.
const USUAL_FPS: f32 = 25.0;
/// Of an interruption, no more than this counts as frame loss. A longer one is reported as what it is.
const INTERRUPTION_MAX: Duration = Duration::from_secs(100);

#[derive(Default)]
pub struct StreamObserver(Mutex<Observed>);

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
}

impl StreamObserver {
    pub fn findings(&self) -> StreamFindings {
        let observed = self.0.lock();
        StreamFindings {
            video: observed.video.clone(),
            frame_loss: observed.losses.at(clock::now()),
            unconfirmed_certificate: observed.unconfirmed_certificate,
        }
    }

    /// Up to two sessions, the latest last: when each began, and what was said.
    pub fn dialogues(&self) -> Vec<(UnixMicros, String)> {
        self.0.lock().transcripts.iter().flatten().map(Transcript::read).collect()
    }

    pub(super) fn begin_session(&self, stream: &Stream) -> Transcript {
        let (mut observed, transcript) = (self.0.lock(), Transcript::new(stream));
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
        let mut observed = self.0.lock();
        observed.transcripts[1].iter().for_each(|transcript| transcript.end(why));
        observed.unconfirmed_certificate = unconfirmed_certificate;
        observed.is_interrupted = is_accident;
    }

    /// Keeps the last measurement while the format stays the same.
    pub(super) fn set_video(&self, video: StreamVideo) {
        let mut observed = self.0.lock();
        let format = |video: &StreamVideo| (video.codec.clone(), video.width, video.height);
        let before = observed.video.take().filter(|before| format(before) == format(&video));
        let (fps, rate_bps) = before.map_or((None, None), |before| (before.fps, before.rate_bps));
        observed.video = Some(StreamVideo { fps, rate_bps, ..video });
        (observed.unconfirmed_certificate, observed.has_played[1]) = (None, true);
    }

    pub(super) fn set_measurement(&self, measured: Measurement) {
        if let Some(video) = &mut self.0.lock().video {
            (video.fps, video.rate_bps) = (Some(measured.fps), Some(measured.rate_bps));
        }
    }

    pub(super) fn add_frame(&self, now: Instant, is_key: bool) {
        let mut observed = self.0.lock();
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
        let mut observed = self.0.lock();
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
