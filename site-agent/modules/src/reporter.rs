//! Turns what a module says, and what becomes of it, into events and a status. It outlives the module's processes, so a
//! restart doesn't reset the limit on events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::events::{DetectorState, DetectorStatus, EventDetails, EventSource, kinds};
use events::{Detectors, EventWriter, Observation};
use parking_lot::Mutex;
use wire::{UnixMicros, clock};

use crate::feed::Feed;
use crate::health::{Activity, Health};
use crate::lines::ReportedEvent;
use crate::metrics::Figures;

pub(crate) struct Reporter {
    writer: EventWriter,
    source: EventSource,
    detectors: Detectors,
    pub(crate) figures: Arc<Mutex<Figures>>,
    health: Health,
    /// By the module's id.
    open: BTreeMap<String, EventDetails>,
    /// Tampering that was open when the video ceased.
    interrupted: BTreeMap<String, EventDetails>,
}

impl Reporter {
    pub(crate) fn new(
        writer: EventWriter,
        source: EventSource,
        detectors: Detectors,
        figures: Arc<Mutex<Figures>>,
    ) -> Self {
        let (open, interrupted) = Default::default();
        Self { writer, source, detectors, figures, health: Health::default(), open, interrupted }
    }

    pub(crate) fn event(&mut self, event: ReportedEvent, feed: &Feed) {
        let ReportedEvent { id, details, at, until, open, cells } = event;
        if let Some(id) = id.as_ref().filter(|_| !open) {
            self.interrupted.remove(id);
            if at.is_none() && !self.open.contains_key(id) {
                return; // it was ended here already, or its beginning was refused
            }
        }
        let until = until.or(at).unwrap_or(feed.end());
        let from = at.map_or_else(|| feed.end_of(until), |at| feed.start_of(at));
        let to = feed.end_of(until).max(from);
        self.observe(Observation { key: id, details, from, to, open, cells });
    }

    fn observe(&mut self, observation: Observation) {
        let Observation { key, details, open, .. } = observation.clone();
        match (self.writer.observe(observation), key) {
            (Err(why), _) => self.refuse(&why),
            (Ok(()), Some(key)) if open => _ = self.open.entry(key).or_insert(details),
            (Ok(()), Some(key)) => _ = self.open.remove(&key),
            (Ok(()), None) => {}
        }
    }

    pub(crate) fn follow_standby(&self, from: UnixMicros) {
        self.writer.follow_standby(from);
    }

    pub(crate) fn refuse(&mut self, why: &str) {
        self.figures.lock().refused_lines += 1;
        self.health.complain(format!("a line of it was refused: {why}"), clock::now());
    }

    pub(crate) fn miss(&mut self, video: Duration) {
        if !video.is_zero() {
            self.figures.lock().missed += video;
            let why =
                "it is too slow for the video and misses some; raise cpu_percent or use a smaller stream";
            self.health.complain(why.to_owned(), clock::now());
        }
    }

    /// Nobody knows what happens while there is no video.
    pub(crate) fn video_ceased(&mut self, at: UnixMicros) {
        for (key, details) in std::mem::take(&mut self.open) {
            if details.kind == kinds::TAMPER {
                self.interrupted.insert(key.clone(), details.clone());
            }
            let details = EventDetails { kind: details.kind, ..EventDetails::default() };
            self.observe(Observation { key: Some(key), details, from: at, to: at, open: false, cells: None });
        }
    }

    /// The module has seen no pause, and won't say again that the camera is covered.
    pub(crate) fn video_resumed(&mut self, at: UnixMicros) {
        for (key, details) in std::mem::take(&mut self.interrupted) {
            self.observe(Observation { key: Some(key), details, from: at, to: at, open: true, cells: None });
        }
    }

    pub(crate) fn process_ended(&mut self, at: UnixMicros) {
        self.video_ceased(at);
        self.interrupted.clear();
        self.figures.lock().memory_bytes = 0;
    }

    /// Returns how long to wait before the next start.
    pub(crate) fn fail(&mut self, why: String, lived: Duration) -> Duration {
        self.figures.lock().failures += 1;
        let delay = self.health.fail(why, lived);
        self.show(Activity::Starting);
        delay
    }

    pub(crate) fn show(&mut self, activity: Activity) {
        let (state, detail) = match (self.health.judge(activity, clock::now()), self.writer.write_error()) {
            ((DetectorState::Working, _), Some(error)) => {
                (DetectorState::Failing, format!("its events can't be written: {error}"))
            }
            ((DetectorState::Working, _), None) => {
                let gaps = sandbox::module_gaps().map(|gaps| format!("it is not confined: {gaps}"));
                (DetectorState::Working, gaps.unwrap_or_default())
            }
            ((state, detail), _) => (state, detail.to_owned()),
        };
        self.set(state, detail);
    }

    pub(crate) fn set(&self, state: DetectorState, detail: String) {
        self.figures.lock().is_working = state == DetectorState::Working;
        self.detectors.set(DetectorStatus {
            source: self.source.clone(),
            state,
            detail,
            tamper: self.writer.tamper(),
        });
    }

    /// Waits until all events are committed.
    pub(crate) async fn close(self) {
        self.writer.close().await;
        self.detectors.remove(&self.source);
    }
}
