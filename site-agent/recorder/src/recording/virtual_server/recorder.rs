//! Records one stream: writes frames to segment files, and enters segments and gaps into the ledger.
//!
//! Every moment must be explained by an entry. The recorder keeps the time up to which this is done (`covered`). If the
//! next segment starts later, a gap is entered first, with the last reason that the camera gave. These are wall-clock
//! times; `clock` handles adjustments of the clock.

mod clock;
mod play_check;
mod preview;

use std::sync::Arc;
use std::time::Duration;

use archive::live::{LivePart, LiveSegments};
use archive::timeline::runs;
use archive::{Archive, ArchiveChange, ArchiveError, OpenSegment, WrittenPart};
use media::{ArrivalTime, SegmentPart, Segmenter, SegmenterConfig, SegmenterOutput};
use parking_lot::Mutex;
use wire::entry::{ENTRY_BYTES_MAX, part_lengths};
use wire::proto::entry::Kind;
use wire::proto::{GapCause, RecordingState};
use wire::{LedgerId, SegmentNumber, SiteId, UnixMicros, proto};

use self::play_check::PlayCheck;
use self::preview::Previewer;
use super::inbox::{Inbox, Input};
use super::session::CameraEvents;
use super::state_log::{Line, State, StateLog, WINDOW};
use super::status::StreamStatus;
use crate::recording::camera::{CameraEvent, CameraFailureKind, arrival_now};

/// A long gap is entered in pieces, so that the ledger stays up to date.
const GAP_PIECE_MAX: Duration = Duration::from_secs(60);
/// If only parameters have changed, no frame is missing between two segments that are closer than this.
const SEAMLESS_MAX: Duration = Duration::from_secs(2);
/// How long to wait for free space on a full disk, and how often per operation. Frames are queued meanwhile.
const SPACE_TIMEOUT: Duration = Duration::from_secs(2);
const SPACE_REQUESTS_MAX: u32 = 3;
/// A segment that can't be written is no longer than this: the hub salvages it only once it has ended, and only the next one
/// tries the disk again.
const UNWRITTEN_SEGMENT_MAX: Duration = Duration::from_secs(10);
/// The maximum size of an entry, minus its other fields. Larger camera messages are dropped.
const METADATA_BYTES_MAX: usize = ENTRY_BYTES_MAX - 4096;
/// Limits the part of a camera's response that is stored in a gap.
const DETAIL_BYTES_MAX: usize = 4096;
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
            Self::Removed => runs::CAMERA_REMOVED,
            Self::Stopped | Self::Drill | Self::HandOver => runs::STOPPED,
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

/// The file of the current segment.
struct OpenFile {
    file: OpenSegment,
    /// Number of complete parts in the file.
    parts: u32,
    /// Hash of these parts.
    running_hash: [u8; 32],
    /// Arrival of the last frame in the file.
    end: UnixMicros,
    /// The disk was full, so the segment ends here.
    cut_short: bool,
}

pub(super) struct Recorder {
    context: RecorderContext,
    segmenter: Segmenter,
    open: Option<OpenFile>,
    /// A segment that was closed because parameters changed. Its end isn't final until the next frame arrives.
    closing: Option<proto::Segment>,
    opened: UnixMicros,
    covered: UnixMicros,
    clock: ArrivalTime,
    /// This boot, until a segment is recorded by a clock that has been compared with the hub's.
    unchecked_boot: Option<u64>,
    cause: (GapCause, String),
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
            segmenter,
            open: None,
            closing: None,
            opened: state.opened,
            covered: state.covered,
            clock: state.clock,
            cause: (GapCause::Starting, "connecting".to_owned()),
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
        let mut inbox = Inbox::new(events.queue);
        while let Some(input) = inbox.next(self.next_frame_needed_boot_us()) {
            match input {
                Input::Camera(event) => self.handle_camera_event(event),
                Input::Tick => self.handle_tick(arrival_now()),
            }
        }
        let covered = self.covered;
        self.finish_segment();
        let now = arrival_now();
        // If the camera failed before the stop, the gap keeps that cause.
        let stop_reason = stop_reason();
        if self.covered != covered {
            self.cause = stop_reason.gap();
        }
        self.follow_clock(now);
        self.enter_gap(now.wall);
        self.append_event(stop_reason.event(), "text/plain", bytes::Bytes::new(), now.wall);
        RecorderState {
            number: self.next_segment,
            opened: self.opened,
            covered: self.covered,
            clock: self.clock,
            previous_stop: Some(stop_reason),
        }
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
            CameraEvent::Device { other, is_of_session } => {
                self.segmenter.set_other_device(other.map(Into::into), is_of_session);
            }
            CameraEvent::Down { cause, problem, detail } => {
                self.finish_segment();
                self.unrecorded_since_us = None;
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
        let refused = matches!(cause, GapCause::CameraRefused | GapCause::Unsupported);
        let state = if refused { RecordingState::Refused } else { RecordingState::Down };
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
        self.note_silence(now);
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

    fn finish_segment(&mut self) {
        self.finish_closing(None);
        let outputs = self.segmenter.cut();
        self.handle_outputs(outputs, false);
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

    fn handle_part(&mut self, part: SegmentPart) {
        if part.part == 0 {
            self.follow_clock(part.first_arrival);
            self.next_segment = SegmentNumber(part.segment.0 + 1);
            self.open = self.create(part.segment);
        }
        let written = self.write(&part);
        let durable = written.is_some();
        if !durable {
            self.segmenter.shorten_segment(UNWRITTEN_SEGMENT_MAX);
        }
        let mut status = self.context.status.lock();
        let state = match self.disk_error.0 {
            _ if durable => RecordingState::Recording,
            GapCause::DiskFull => RecordingState::DiskFull,
            _ => RecordingState::DiskFailed,
        };
        status.set_state(state, wire::clock::wall());
        if durable {
            status.detail.clear();
        }
        status.frames += u64::from(part.video_frames);
        status.bytes += part.data.len() as u64;
        if durable && part.part > 0 {
            status.last_durable_us = Some(part.last_arrival.wall);
            status.durable = Some((part.segment, part.part));
            status.keyframes += u64::from(part.key);
        }
        drop(status);
        if durable && part.part > 0 {
            let line = self.states.handle_state(wire::clock::now(), State::Recorded);
            self.log_state(line);
        }
        if durable {
            self.play_check.handle_part(&self.context, &part);
        }
        self.publish(part, written);
    }

    fn create(&mut self, number: SegmentNumber) -> Option<OpenFile> {
        let file =
            self.with_disk(|context| context.archive.create_segment(&context.ledger, number).map(Some))?;
        Some(OpenFile { file, parts: 0, running_hash: [0; 32], end: UnixMicros::MIN, cut_short: false })
    }

    /// Writes a part and syncs it to disk; `None` if that failed. The file then ends before this part. What it contains is
    /// entered when the segment ends or, if the disk has failed, recovered at the next start.
    fn write(&mut self, part: &SegmentPart) -> Option<WrittenPart> {
        let mut open = self.open.take()?;
        if open.cut_short {
            self.open = Some(open);
            return None;
        }
        let written = self.with_disk(|context| {
            check_space(context, &open.file, part.data.len() as u64)?;
            open.file.append(&part.data).map(|()| Some(open.file.last_part(part.data.len())))
        });
        if written.is_some() {
            self.logged_error = None;
            (open.parts, open.running_hash) = (part.part + 1, part.running_hash);
            open.end = part.last_arrival.wall;
        } else if open.parts < 2 {
            open.file.discard(); // it doesn't contain a single fragment
            return None;
        } else if open.file.is_intact() {
            open.cut_short = true;
        } else {
            return None;
        }
        self.open = Some(open);
        written
    }

    /// Sends a part to live viewers and the hub, even if it couldn't be written: the hub may be able to store it.
    fn publish(&self, part: SegmentPart, written: Option<WrittenPart>) {
        let now = wire::clock::now();
        let age = wire::clock::boot_us().saturating_sub(part.first_arrival.boot_us);
        let part = LivePart {
            site: self.context.site.clone(),
            ledger: self.context.ledger.clone(),
            segment: part.segment,
            part: part.part,
            key: part.key,
            data: part.data,
            running_hash: part.running_hash,
            start: part.first_arrival.wall,
            end: part.last_arrival.wall,
            since: now.checked_sub(Duration::from_micros(age)).unwrap_or(now),
        };
        self.context.live.publish_written(part, written);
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

    fn enter_segment(&mut self, segment: proto::Segment) {
        let number = SegmentNumber(segment.number);
        self.enter_gap(UnixMicros(segment.start_us));
        self.cause = (GapCause::CameraDown, "no frames".to_owned());
        let Some(open) = self.open.take() else {
            self.cause = self.disk_error.clone();
            return;
        };
        let segment = if open.cut_short {
            self.cause = self.disk_error.clone();
            truncate(segment, &open)
        } else {
            segment
        };
        let segment = proto::Segment { unchecked_clock: self.unchecked_clock(), ..segment };
        let end = UnixMicros(segment.end_us);
        let mut file = open.file;
        let entered = self.with_disk(|context| {
            let change = |path| ArchiveChange::Append {
                ledger: context.ledger.clone(),
                at: wire::clock::wall(),
                kind: Kind::Segment(segment.clone()),
                file: Some(path),
            };
            file.commit(|path| context.archive.submit_blocking(change(path))).map(Some)
        });
        if entered.is_some() {
            // Not `max`: if the clock was set back, everything recorded since would be considered a gap.
            self.covered = end;
            self.context.status.lock().segments += 1;
        } else {
            self.cause = self.disk_error.clone();
        }
        self.context.live.closed(&self.context.site, &self.context.ledger, number);
    }

    /// Enters a gap from `covered` to `until`, if that is later.
    fn enter_gap(&mut self, until: UnixMicros) {
        if until <= self.covered {
            return;
        }
        let gap = proto::Gap {
            start_us: self.covered.0,
            end_us: until.0,
            cause: self.cause.0.into(),
            detail: self.cause.1[..self.cause.1.floor_char_boundary(DETAIL_BYTES_MAX)].to_owned(),
        };
        if self.append(Kind::Gap(gap)) {
            self.covered = until;
        }
    }

    fn append_event(&mut self, kind: &str, content_type: &str, body: bytes::Bytes, at: UnixMicros) {
        let event =
            proto::Event { at_us: at.0, kind: kind.to_owned(), content_type: content_type.to_owned(), body };
        self.append(Kind::Event(event));
    }

    /// Appends an entry without a file. `false` if the disk refuses it.
    fn append(&mut self, kind: Kind) -> bool {
        let entered = self.with_disk(|context| {
            let change = ArchiveChange::Append {
                ledger: context.ledger.clone(),
                at: wire::clock::wall(),
                kind: kind.clone(),
                file: None,
            };
            context.archive.submit_blocking(change).map(Some)
        });
        entered.is_some()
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
        } else {
            tracing::warn!(%site, camera, stream, reason = self.cause.1, "camera is not being recorded{by}{more}");
        }
    }

    fn set_state(&self, state: RecordingState, detail: &str) {
        let mut status = self.context.status.lock();
        status.set_state(state, wire::clock::wall());
        detail.clone_into(&mut status.detail);
    }

    /// Performs a disk operation. If the disk is full, waits for free space and tries again. Failures are logged and
    /// counted, and recording continues.
    fn with_disk<T>(
        &mut self,
        mut act: impl FnMut(&RecorderContext) -> Result<Option<T>, ArchiveError>,
    ) -> Option<T> {
        let mut done = act(&self.context);
        for _ in 0..SPACE_REQUESTS_MAX {
            match &done {
                Err(error)
                    if error.is_out_of_space()
                        && self.context.archive.disk_space().request_space(SPACE_TIMEOUT) => {}
                _ => break,
            }
            done = act(&self.context);
        }
        match done {
            Ok(done) => done,
            Err(error) => {
                let full = error.is_out_of_space();
                let full_of = full.then(|| self.context.archive.disk_space().held_space_note()).flatten();
                let why = full_of.map_or_else(|| error.to_string(), |full_of| format!("{error}; {full_of}"));
                if self.logged_error.as_ref() != Some(&why) {
                    tracing::error!(stream = %self.context.ledger.stream, error = why, "can't write the recording to disk");
                    self.logged_error = Some(why.clone());
                }
                let mut status = self.context.status.lock();
                status.write_errors += 1;
                status.detail.clone_from(&why);
                drop(status);
                let cause = if full { GapCause::DiskFull } else { GapCause::DiskFailed };
                self.disk_error = (cause, why);
                None
            }
        }
    }
}

/// Whether there is space for a recording. A reserve is kept for the index.
fn check_space(context: &RecorderContext, file: &OpenSegment, bytes: u64) -> Result<(), ArchiveError> {
    if file.admits(bytes) { Ok(()) } else { Err(ArchiveError::Full(context.archive.dir().to_owned())) }
}

/// Reduces the segment's metadata to what was written to the file.
fn truncate(mut segment: proto::Segment, written: &OpenFile) -> proto::Segment {
    segment.fragments.truncate(written.parts.saturating_sub(1) as usize);
    segment.bytes = part_lengths(&segment).sum();
    segment.hash = bytes::Bytes::copy_from_slice(&written.running_hash);
    segment.end_us = written.end.0;
    segment
}

#[cfg(test)]
mod tests;
