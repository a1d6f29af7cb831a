//! The status of each stream, for heartbeats, status pages and metrics.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::events::{DetectorState, DetectorStatus};
use api::status::RecordedStream;
use parking_lot::Mutex;
use service::metrics::Encoder;
use wire::proto::RecordingState;
use wire::{SegmentNumber, StreamId, UnixMicros};

use crate::recording::camera::{StreamEndpoint, StreamObserver};

#[derive(Clone, Debug)]
pub struct StreamStatus {
    pub state: RecordingState,
    /// When `state` last changed.
    pub since_us: UnixMicros,
    /// The reason for the state, or empty.
    pub detail: String,
    /// Arrival of the last frame that is synced to disk.
    pub last_durable_us: Option<UnixMicros>,
    /// The last fragment that is synced to disk: its segment, and its number within the segment.
    pub durable: Option<(SegmentNumber, u32)>,
    /// Fragments of this run that are synced to disk and begin with a keyframe.
    pub keyframes: u64,
    /// As defined by RFC 6381.
    pub codecs: String,
    /// Where pictures last came from in this run.
    pub source: Option<Arc<StreamEndpoint>>,
    /// Video frames recorded in this run.
    pub frames: u64,
    /// Bytes recorded in this run.
    pub bytes: u64,
    /// Segments committed in this run.
    pub segments: u64,
    /// How often the camera has connected in this run.
    pub connects: u64,
    /// How often frames were lost between camera and recorder.
    pub holes: u64,
    /// How often the site's line has left a gap within a session of a standby.
    pub skips: u64,
    /// Frames that were placed by their arrival, because the camera's timestamps contradicted it.
    pub retimed_frames: u64,
    pub write_errors: u64,
    pub observer: Arc<StreamObserver>,
}

impl StreamStatus {
    pub fn state_name(&self) -> &'static str {
        state_name(self.state)
    }

    pub(super) fn set_state(&mut self, state: RecordingState, now: UnixMicros) {
        if self.state != state {
            (self.state, self.since_us) = (state, now);
        }
    }
}

impl From<StreamStatus> for RecordedStream {
    fn from(status: StreamStatus) -> Self {
        Self {
            state: status.state_name().to_owned(),
            since_us: status.since_us,
            detail: status.detail,
            last_durable_us: status.last_durable_us,
            codecs: status.codecs,
            keyframes: status.keyframes,
            frames: status.frames,
            bytes: status.bytes,
            segments: status.segments,
            connects: status.connects,
            holes: status.holes,
            retimed_frames: status.retimed_frames,
            write_errors: status.write_errors,
            findings: status.observer.findings(),
        }
    }
}

impl Default for StreamStatus {
    fn default() -> Self {
        Self {
            state: RecordingState::Connecting,
            since_us: UnixMicros::default(),
            detail: String::new(),
            last_durable_us: None,
            durable: None,
            keyframes: 0,
            codecs: String::new(),
            source: None,
            frames: 0,
            bytes: 0,
            segments: 0,
            connects: 0,
            holes: 0,
            skips: 0,
            retimed_frames: 0,
            write_errors: 0,
            observer: Arc::default(),
        }
    }
}

/// The status of all streams of a virtual server.
#[derive(Debug, Default)]
pub struct StreamStatuses(Mutex<BTreeMap<StreamId, Arc<Mutex<StreamStatus>>>>);

impl StreamStatuses {
    pub(super) fn add(&self, stream: &StreamId) -> Arc<Mutex<StreamStatus>> {
        // The counters continue when a stream is stopped and started again.
        let begun = || {
            Arc::new(Mutex::new(StreamStatus { since_us: wire::clock::wall(), ..StreamStatus::default() }))
        };
        self.0.lock().entry(stream.clone()).or_insert_with(begun).clone()
    }

    pub(super) fn remove(&self, stream: &StreamId) {
        self.0.lock().remove(stream);
    }

    pub fn get(&self, stream: &StreamId) -> Option<StreamStatus> {
        self.0.lock().get(stream).map(|status| status.lock().clone())
    }

    /// The streams of one camera that were recorded in this run.
    pub(crate) fn of_camera(&self, camera: &str) -> Vec<(StreamId, StreamStatus)> {
        let all = self.0.lock();
        let own = all.iter().filter(|(stream, _)| stream.camera() == camera);
        own.map(|(stream, status)| (stream.clone(), status.lock().clone())).collect()
    }

    pub fn snapshot(&self) -> BTreeMap<StreamId, StreamStatus> {
        self.0.lock().iter().map(|(stream, status)| (stream.clone(), status.lock().clone())).collect()
    }

    pub fn encode_metrics(&self, metrics: &mut Encoder) {
        let streams = self.snapshot();
        let each = |value: fn(&StreamStatus) -> u64| {
            streams.iter().map(move |(stream, status)| ([("stream", stream.as_str())], value(status)))
        };
        metrics
            .gauge("holdfast_recording", "1 while the stream is recorded.")
            .values(each(|status| (status.state == RecordingState::Recording).into()));
        metrics
            .gauge("holdfast_not_scheduled", "1 while the stream is outside its hours of recording.")
            .values(each(|status| (status.state == RecordingState::NotScheduled).into()));
        metrics
            .counter("holdfast_frames", "Video frames recorded since the start.")
            .values(each(|status| status.frames));
        metrics
            .counter("holdfast_recorded_bytes", "Bytes recorded since the start.")
            .values(each(|status| status.bytes));
        metrics
            .counter("holdfast_camera_connects", "Connections to the camera since the start.")
            .values(each(|status| status.connects));
        metrics
            .counter("holdfast_camera_holes", "Interruptions in the camera's own stream since the start.")
            .values(each(|status| status.holes));
        metrics
            .counter(
                "holdfast_camera_retimed_frames",
                "Frames placed by their arrival since the start, because their timestamps were wrong.",
            )
            .values(each(|status| status.retimed_frames));
        metrics.gauge("holdfast_camera_lost_frames_ratio", "Share of the frames of the last five minutes that were lost; 0 unless the camera keeps losing them.").values(
            streams.iter().map(|(stream, status)| {
                ([("stream", stream.as_str())], status.observer.findings().frame_loss.map_or(0.0, |loss| f64::from(loss.share)))
            }),
        );
        metrics
            .counter("holdfast_write_errors", "Failed writes since the start.")
            .values(each(|status| status.write_errors));
        let detectors = streams.iter().flat_map(|(stream, status)| {
            status
                .observer
                .detectors()
                .all()
                .into_iter()
                .map(move |detector| (stream, detector.source.to_string(), detector))
        });
        let detectors: Vec<_> = detectors.collect();
        let each = |is: fn(&DetectorStatus) -> bool| {
            detectors.iter().map(move |(stream, source, detector)| {
                ([("stream", stream.as_str()), ("source", source.as_str())], u64::from(is(detector)))
            })
        };
        metrics
            .gauge(
                "holdfast_detector_works",
                "1 while a module, or the camera's own detection, looks for events in the stream.",
            )
            .values(each(|detector| detector.state == DetectorState::Working));
        metrics
            .gauge("holdfast_camera_tampered", "1 while the detector says that the camera was tampered with.")
            .values(each(|detector| detector.tamper.is_some()));
    }
}

pub fn state_name(state: RecordingState) -> &'static str {
    match state {
        RecordingState::Unspecified => "unknown",
        RecordingState::Connecting => "connecting",
        RecordingState::Recording => "recording",
        RecordingState::Down => "down",
        RecordingState::NotScheduled => api::status::NOT_SCHEDULED,
        RecordingState::Refused => "refused",
        RecordingState::DiskFull => "disk_full",
        RecordingState::DiskFailed => "disk_failed",
    }
}
