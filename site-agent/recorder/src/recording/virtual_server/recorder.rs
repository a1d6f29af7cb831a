//! Records one stream: cuts its frames into segments and gaps, which `writing` and `commits` bring to disk.
//!
//! Every moment must be explained by an entry. The recorder keeps the time up to which this is done (`covered`). If the
//! next segment starts later, a gap is entered first, with the last reason that the camera gave. These are wall-clock
//! times; `clock` handles adjustments of the clock.

mod clock;
mod commits;
mod holes;
mod play_check;
mod preview;
mod slow_disk;
mod sync_times;
mod writing;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use archive::ledger_ending;
use archive::live::LiveSegments;
use archive::{Archive, OpenSegment};
use media::{ArrivalTime, Segmenter, SegmenterConfig, SegmenterOutput};
use parking_lot::Mutex;
use wire::entry::ENTRY_BYTES_MAX;
use wire::proto::{GapCause, RecordingState};
use wire::{LedgerId, SegmentNumber, SiteId, UnixMicros, proto};

use self::commits::Commit;
use self::holes::HoleFinder;
use self::play_check::PlayCheck;
use self::preview::Previewer;
use self::writing::OpenFile;
use super::inbox::{Inbox, Input};
use super::session::CameraEvents;
use super::state_log::{Line, State, StateLog, WINDOW};
use super::status::StreamStatus;
use crate::recording::camera::{CameraEvent, CameraFailureKind, arrival_now};

/// A long gap is entered in pieces, so that the ledger stays up to date.
const GAP_PIECE_MAX: Duration = Duration::from_secs(60);
/// If only parameters have changed, no frame is missing between two segments that are closer than this.
const SEAMLESS_MAX: Duration = Duration::from_secs(2);
/// The maximum size of an entry, minus its other fields. Larger camera messages are dropped.
const METADATA_BYTES_MAX: usize = ENTRY_BYTES_MAX - 4096;
/// Pictures that can't begin a segment are reported after this long. "Smart" codecs usually have a keyframe by then.
const KEYFRAME_OVERDUE: Duration = Duration::from_secs(20);
/// Shorter than the time after which a status calls a camera stalled, so that the reason is known by then.
const SILENCE_NOTED_AFTER: Duration = Duration::from_secs(2);
/// Assumed error of the wall clock; stored with each segment.
const TIME_ERROR_US: u32 = 100_000;

/// What and where to record.
#[derive(Clone)]
pub(super) struct RecorderContext {
    pub(super) site: SiteId,
    pub(super) is_standby: bool,
    pub(super) ledger: LedgerId,
    pub(super) archive: Archive,
    pub(super) live: Arc<LiveSegments>,
    pub(super) status: Arc<Mutex<StreamStatus>>,
}

/// Why a recording ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StopReason {
    /// The virtual server stops, or the stream isn't wanted anymore.
    #[default]
    Stopped,
    /// Another recorder takes over the camera.
    HandOver,
    /// A drill simulates a failure of the recorder.
    Drill,
    /// The camera was removed from the configuration.
    Removed,
}

impl StopReason {
    /// Cause and description of the gap after the last frame.
    fn gap(self) -> (GapCause, String) {
        let (cause, detail) = match self {
            Self::Stopped => (GapCause::Stopped, "the recorder was stopped"),
            Self::Drill => (GapCause::Stopped, "a drill simulated a failure of the recorder"),
            Self::Removed => (GapCause::NotScheduled, "the camera was not in the site's configuration"),
            Self::HandOver => (GapCause::HandOver, "the camera was handed over to another recorder"),
        };
        (cause, detail.to_owned())
    }

    /// The kind of the last event.
    fn event(self) -> &'static str {
        match self {
            Self::Removed => ledger_ending::CAMERA_REMOVED,
            Self::Stopped | Self::Drill | Self::HandOver => ledger_ending::STOPPED,
        }
    }
}

/// The state with which a stream's recorder starts, possibly taken over from an earlier recorder of the same run.
#[derive(Clone, Debug)]
pub(super) struct RecorderState {
    /// The next free segment number.
    pub(super) number: SegmentNumber,
    /// When the run started to record the stream.
    pub(super) opened: UnixMicros,
    /// Everything before this time is explained by entries.
    pub(super) covered: UnixMicros,
    /// A point in time with the clock setting on which `opened` and `covered` are based.
    pub(super) clock: ArrivalTime,
    /// Why the previous recorder of this run stopped, if there was one.
    pub(super) previous_stop: Option<StopReason>,
}

impl RecorderState {
    /// For a stream that hasn't been recorded in this run.
    pub(super) fn first(number: SegmentNumber, now: ArrivalTime) -> Self {
        Self { number, opened: now.wall, covered: now.wall, clock: now, previous_stop: None }
    }
}

pub(super) struct Recorder {
    context: RecorderContext,
    holes: HoleFinder,
    segmenter: Segmenter,
    open: Option<OpenFile>,
    /// A segment that was closed because parameters changed. Its end isn't final until the next frame arrives.
    closing: Option<proto::Segment>,
    commit: Option<Commit>,
    /// Segments that have ended, and wait for that commit or for a first disk that hangs.
    unentered: VecDeque<(OpenSegment, proto::Segment)>,
    /// The number of the last segment of which a fragment is synced.
    newest_synced_segment: Arc<AtomicU64>,
    /// The length of a fragment.
    fragment: Duration,
    /// Whether the hub has just confirmed a fragment of this stream.
    is_copied: bool,
    /// Whether the last sync was too slow to wait for.
    is_disk_slow: bool,
    /// When the disk last held the recorder up until the camera's queue was full.
    overrun_at: Option<Instant>,
    opened: UnixMicros,
    covered: UnixMicros,
    clock: ArrivalTime,
    /// This boot, until a segment is recorded by a clock that has been compared with the hub's.
    unchecked_boot: Option<u64>,
    cause: (GapCause, String),
    /// The cause of the gap after the open segment, if that ends at a hole.
    hole_cause: Option<(GapCause, String)>,
    previous_stop: Option<StopReason>,
    next_segment: SegmentNumber,
    /// The last disk error.
    disk_error: (GapCause, String),
    /// The disk error that was logged since the last successful write, so that a full disk doesn't fill the log.
    logged_error: Option<String>,
    states: StateLog,
    previewer: Previewer,
    play_check: PlayCheck,
    /// Since when, from boot, pictures arrive while no segment is open.
    unrecorded_since_us: Option<u64>,
    /// When the last picture arrived, from boot.
    last_picture_us: u64,
}

impl Recorder {
    pub(super) fn new(context: RecorderContext, config: SegmenterConfig, state: RecorderState) -> Self {
        let segmenter = Segmenter::new(context.ledger.clone(), config, TIME_ERROR_US)
            .of_site(&context.site)
            .starting_at(state.number);
        Self {
            unchecked_boot: wire::clock::setting::unchecked_boot().filter(|_| !context.is_standby),
            context,
            holes: HoleFinder::default(),
            segmenter,
            open: None,
            closing: None,
            commit: None,
            unentered: VecDeque::new(),
            newest_synced_segment: Arc::default(),
            fragment: config.fragment,
            is_copied: false,
            is_disk_slow: false,
            overrun_at: None,
            opened: state.opened,
            covered: state.covered,
            clock: state.clock,
            cause: (GapCause::Starting, "connecting".to_owned()),
            hole_cause: None,
            previous_stop: state.previous_stop,
            next_segment: state.number,
            disk_error: (GapCause::DiskFailed, "the segment could not be written".to_owned()),
            logged_error: None,
            previewer: Previewer::default(),
            play_check: PlayCheck::new(),
            unrecorded_since_us: None,
            last_picture_us: 0,
            states: StateLog::new(wire::clock::now()),
        }
    }

    pub(super) fn context(&self) -> &RecorderContext {
        &self.context
    }

    /// Records until `events` is closed, then finishes what is open. Returns the state for a later recorder of this run.
    /// `stop_reason` is called at the end.
    pub(super) fn run(
        mut self,
        events: CameraEvents,
        stop_reason: impl FnOnce() -> StopReason,
    ) -> RecorderState {
        self.enter_gap_since_stop(events.earlier.is_empty());
        events.earlier.into_iter().for_each(|event| self.handle_camera_event(event));
        if events.is_cut_short {
            self.end_head_start();
        }
        let mut inbox = Inbox::new(events.queue);
        self.follow_rounds();
        while let Some(input) = inbox.next(self.next_frame_needed_boot_us()) {
            let began = wire::clock::now();
            match input {
                Input::Camera(event) => self.handle_camera_event(event),
                Input::Tick => self.handle_tick(arrival_now()),
            }
            self.advance_commits(false);
            if inbox.is_full() {
                self.note_full_queue(wire::clock::now().saturating_duration_since(began));
            }
            if let Some(due_us) = self.holes.due_boot_us() {
                inbox.tick_by(due_us);
            }
        }
        self.record_held_events();
        let covered = self.covered;
        self.finish_segment();
        let now = arrival_now();
        // If the camera failed before the stop, the gap keeps that cause.
        let stop_reason = stop_reason();
        let observer = self.context.status.lock().observer.clone();
        let note = observer.stop_note().filter(|_| stop_reason == StopReason::Stopped);
        if self.covered != covered {
            let (cause, usual) = stop_reason.gap();
            self.cause = (cause, note.clone().unwrap_or(usual));
        }
        self.follow_clock(now);
        self.enter_gap(now.wall);
        self.append_event(stop_reason.event(), "text/plain", note.unwrap_or_default().into(), now.wall);
        RecorderState {
            number: self.next_segment,
            opened: self.opened,
            covered: self.covered,
            clock: self.clock,
            previous_stop: Some(stop_reason),
        }
    }

    /// Closes the segment with the last frame that a head start had memory for. The time until the new session's first keyframe
    /// becomes a gap.
    fn end_head_start(&mut self) {
        self.record_held_events();
        self.finish_segment();
        self.unrecorded_since_us = None;
        // The new session says for itself whether it reaches another device.
        self.segmenter.set_other_device(None, false);
        let detail = "the standby had no memory for more frames until the takeover was decided";
        self.cause = (GapCause::HandOver, detail.to_owned());
    }

    fn next_frame_needed_boot_us(&self) -> u64 {
        self.segmenter.fragment_end_boot_us().filter(|_| !self.previewer.is_watched).unwrap_or(0)
    }

    /// Enters a gap for the time since the previous recorder of this run stopped. Its cause also applies until the camera
    /// reports something else.
    fn enter_gap_since_stop(&mut self, lasts_until_now: bool) {
        let Some(previous_stop) = self.previous_stop.take() else { return };
        self.cause = previous_stop.gap();
        if lasts_until_now {
            let now = arrival_now();
            self.follow_clock(now);
            self.enter_gap(now.wall);
        }
    }

    fn handle_camera_event(&mut self, event: CameraEvent) {
        self.holes.push(event).into_iter().for_each(|event| self.record(event));
    }

    fn record_held_events(&mut self) {
        self.holes.release().into_iter().for_each(|event| self.record(event));
    }

    fn record(&mut self, event: CameraEvent) {
        match event {
            CameraEvent::Connected { video, audio, new_session, source } => {
                let codecs = video.rfc6381.clone();
                let outputs = if new_session {
                    self.segmenter.connected(video, audio)
                } else {
                    self.segmenter.parameters(video, audio)
                };
                let seamless = !new_session;
                self.handle_outputs(outputs, seamless);
                let mut status = self.context.status.lock();
                status.connects += u64::from(new_session);
                status.codecs.clone_from(&codecs);
                status.source = source;
                drop(status);
                let kind = if new_session { "camera.connected" } else { "camera.parameters" };
                self.append_event(kind, "text/plain", codecs.into(), wire::clock::wall());
            }
            CameraEvent::Video(frame) => {
                self.finish_closing(Some(frame.arrival.wall));
                if frame.key {
                    self.segmenter.set_clock_offset(wire::clock::clock_offset_us());
                }
                let arrival = frame.arrival;
                self.last_picture_us = arrival.boot_us;
                let retimed = self.segmenter.retimed_frames();
                let outputs = self.segmenter.video(frame);
                if self.segmenter.retimed_frames() > retimed {
                    self.count_retimed_frame();
                }
                self.handle_outputs(outputs, false);
                self.watch_for_keyframe(arrival);
                self.previewer.handle_frame(&self.context, &self.segmenter, arrival);
            }
            CameraEvent::Audio(frame) => {
                let outputs = self.segmenter.audio(frame);
                self.handle_outputs(outputs, false);
            }
            CameraEvent::Metadata { arrival, content_type, body } if body.len() <= METADATA_BYTES_MAX => {
                self.append_event("onvif.metadata", content_type, body, arrival.wall);
            }
            CameraEvent::Metadata { arrival, body, .. } => {
                let text =
                    format!("{} bytes were dropped; the limit is {METADATA_BYTES_MAX} bytes", body.len());
                self.append_event("onvif.metadata", "text/plain", text.into(), arrival.wall);
            }
            CameraEvent::FramesLost { .. } => {
                self.segmenter.frames_lost();
                self.context.status.lock().holes += 1;
            }
            CameraEvent::Skipped { detail } => {
                self.finish_closing(None);
                let cause =
                    self.blame_disk_for_hole().unwrap_or_else(|| (GapCause::LostPackets, detail.to_owned()));
                match self.segmenter.open_segment() {
                    Some(_) => self.hole_cause = Some(cause),
                    None => self.cause = cause,
                }
                self.segmenter.hole();
                self.context.status.lock().skips += 1;
            }
            CameraEvent::Device { other, is_of_session } => {
                self.segmenter.set_other_device(other.map(Into::into), is_of_session);
            }
            CameraEvent::Down { cause, problem, detail } => {
                self.finish_segment();
                self.unrecorded_since_us = None;
                let observer = self.context.status.lock().observer.clone();
                let detail =
                    if cause == GapCause::NotScheduled { detail } else { observer.with_restart_note(detail) };
                self.report_not_recorded(cause, problem, detail);
            }
        }
    }

    fn watch_for_keyframe(&mut self, arrival: ArrivalTime) {
        if !self.segmenter.waits_for_keyframe() {
            self.unrecorded_since_us = None;
            return;
        }
        let since_us = *self.unrecorded_since_us.get_or_insert(arrival.boot_us);
        if Duration::from_micros(arrival.boot_us.saturating_sub(since_us)) >= KEYFRAME_OVERDUE {
            self.unrecorded_since_us = Some(u64::MAX); // it is reported once
            let detail = format!(
                "the camera has sent pictures for {} s, but no keyframe at which a recording can begin: shorten its keyframe interval",
                KEYFRAME_OVERDUE.as_secs()
            );
            self.report_not_recorded(GapCause::CameraDown, CameraFailureKind::Down, detail);
        }
    }

    fn report_not_recorded(&mut self, cause: GapCause, problem: CameraFailureKind, detail: String) {
        let state = match cause {
            GapCause::CameraRefused | GapCause::Unsupported => RecordingState::Refused,
            GapCause::NotScheduled => RecordingState::NotScheduled,
            _ => RecordingState::Down,
        };
        // A gap gets its last cause, but the hours must neither hide a failure nor count as one. The same holds for
        // the site's line and a failure of the camera.
        let before = self.context.status.lock().state;
        let has_failed = matches!(before, RecordingState::Down | RecordingState::Refused);
        let shifts_blame = (self.cause.0 == GapCause::LostPackets) != (cause == GapCause::LostPackets);
        let ends_failure = has_failed && (state == RecordingState::NotScheduled || shifts_blame);
        if before == RecordingState::NotScheduled || ends_failure {
            let now = arrival_now();
            self.follow_clock(now);
            self.enter_gap(now.wall);
        }
        self.set_state(state, &detail);
        self.cause = (cause, detail);
        let line = self.states.handle_state(wire::clock::now(), State::NotRecorded(problem));
        self.log_state(line);
    }

    /// A tick comes only when no picture waits and no write is under way, so the disk has no part in this silence. The
    /// next part that is written takes the remark away.
    fn note_silence(&self, now: ArrivalTime) {
        let silence = Duration::from_micros(now.boot_us.saturating_sub(self.last_picture_us));
        let mut status = self.context.status.lock();
        if silence >= SILENCE_NOTED_AFTER && status.state == RecordingState::Recording {
            "the camera has stopped sending pictures".clone_into(&mut status.detail);
        }
    }

    fn handle_tick(&mut self, now: ArrivalTime) {
        match self.holes.due_boot_us() {
            Some(due_us) if now.boot_us < due_us => return,
            Some(_) => self.record_held_events(),
            None => self.note_silence(now),
        }
        let line = self.states.handle_tick(wire::clock::now());
        self.log_state(line);
        if self.segmenter.open_segment().is_some() || self.closing.is_some() {
            return;
        }
        self.follow_clock(now);
        if now.wall.since(self.covered) >= GAP_PIECE_MAX {
            self.enter_gap(now.wall);
        }
    }

    /// Ends the open segment and waits for all commits, since no frame follows at once.
    fn finish_segment(&mut self) {
        self.finish_closing(None);
        let outputs = self.segmenter.cut();
        self.handle_outputs(outputs, false);
        self.finish_commits();
        self.is_disk_slow = false;
    }

    fn count_retimed_frame(&self) {
        let mut status = self.context.status.lock();
        status.retimed_frames += 1;
        if status.retimed_frames == 1 {
            let stream = &self.context.ledger.stream;
            tracing::warn!(%stream, "camera sends wrong timestamps; such frames are recorded at the time of their arrival");
        }
    }

    /// Writes parts and enters closed segments. A `seamless` segment is entered when the next frame has determined its end.
    fn handle_outputs(&mut self, outputs: Vec<SegmenterOutput>, seamless: bool) {
        for output in outputs {
            match output {
                SegmenterOutput::Part(part) => self.handle_part(part),
                SegmenterOutput::Closed(segment) if seamless => self.closing = Some(*segment),
                SegmenterOutput::Closed(segment) => self.enter_segment(*segment),
            }
        }
    }

    fn finish_closing(&mut self, next_frame: Option<UnixMicros>) {
        let Some(mut segment) = self.closing.take() else { return };
        if let Some(next) = next_frame
            && next.since(UnixMicros(segment.end_us)) < SEAMLESS_MAX
        {
            segment.end_us = segment.end_us.max(next.0);
        }
        self.enter_segment(segment);
    }

    fn log_state(&self, line: Option<Line>) {
        let more = match line {
            None => return,
            Some(Line::Changed) => String::new(),
            Some(Line::ChangesTooOften) => {
                format!(
                    "; changes too often, so further changes are summarized after {} min",
                    WINDOW.as_secs() / 60
                )
            }
            Some(Line::Summary { unlogged }) => {
                format!("; has changed {unlogged} times since the last message")
            }
        };
        let (site, stream) = (&self.context.site, &self.context.ledger.stream);
        let (camera, stream) = (stream.camera(), stream.stream());
        let by = if self.context.is_standby { " by this standby" } else { "" };
        if self.states.is_recorded() {
            tracing::info!(%site, camera, stream, "camera is being recorded{by}{more}");
        } else if self.cause.0 == GapCause::NotScheduled {
            tracing::info!(%site, camera, stream, reason = self.cause.1, "camera is not being recorded{by}{more}");
        } else {
            tracing::warn!(%site, camera, stream, reason = self.cause.1, "camera is not being recorded{by}{more}");
        }
    }

    fn set_state(&self, state: RecordingState, detail: &str) {
        let mut status = self.context.status.lock();
        status.set_state(state, wire::clock::wall());
        detail.clone_into(&mut status.detail);
    }
}

#[cfg(test)]
mod tests;
