//! What the server counts.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use service::metrics::Encoder;
use wire::shares::Place;

#[derive(Clone, Debug, Default)]
pub struct Metrics(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    sessions: AtomicU64,
    refused: AtomicU64,
    sent_bytes: AtomicU64,
    dropped_frames: AtomicU64,
}

/// Counts as a session until it is dropped.
pub(crate) struct Seat {
    _place: Place,
    metrics: Metrics,
}

impl Metrics {
    pub fn encode(&self, metrics: &mut Encoder) {
        let counts = &*self.0;
        metrics.gauge("holdfast_rtsp_sessions", "Open RTSP sessions.").value(counts.sessions.load(Relaxed));
        metrics
            .counter("holdfast_rtsp_refused", "RTSP connections and sessions that a limit refused.")
            .value(counts.refused.load(Relaxed));
        metrics
            .counter("holdfast_rtsp_sent_bytes", "Video and sound sent to RTSP clients.")
            .value(counts.sent_bytes.load(Relaxed));
        metrics
            .counter(
                "holdfast_rtsp_dropped_frames",
                "Frames that slow RTSP clients lost, or that RTP can't carry.",
            )
            .value(counts.dropped_frames.load(Relaxed));
    }

    pub(crate) fn seat(&self, place: Place) -> Seat {
        self.0.sessions.fetch_add(1, Relaxed);
        Seat { _place: place, metrics: self.clone() }
    }

    pub(crate) fn count_refusal(&self) {
        self.0.refused.fetch_add(1, Relaxed);
    }

    pub(crate) fn count_sent(&self, bytes: usize) {
        self.0.sent_bytes.fetch_add(bytes as u64, Relaxed);
    }

    pub(crate) fn count_dropped(&self, frames: u64) {
        self.0.dropped_frames.fetch_add(frames, Relaxed);
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.metrics.0.sessions.fetch_sub(1, Relaxed);
    }
}
