//! The event that a recorder writes when its wall clock was adjusted while recording.
//!
//! Earlier recordings keep their times. The run as a whole is then described by the new clock.

use serde::{Deserialize, Serialize};
use wire::entry::Entry;
use wire::proto::entry::Kind;
use wire::{TimeRange, UnixMicros, proto};

use super::records::LedgerRecord;

const KIND: &str = "clock.step";

/// An adjustment of the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockStep {
    /// Positive if the clock was set forward.
    pub by_us: i64,
    /// When the run began, by the adjusted clock.
    pub recording_since_us: UnixMicros,
}

impl ClockStep {
    pub fn to_event(self, at: UnixMicros) -> proto::Event {
        proto::Event {
            at_us: at.0,
            kind: KIND.to_owned(),
            content_type: "application/json".to_owned(),
            body: serde_json::to_vec(&self).unwrap_or_default().into(), // two numbers are always valid JSON
        }
    }

    pub(super) fn of(entry: &Entry) -> Option<Self> {
        match entry.kind()? {
            Kind::Event(event) if event.kind == KIND => serde_json::from_slice(&event.body).ok(),
            _ => None,
        }
    }
}

impl LedgerRecord {
    /// Updates the run's times for the latest entry.
    pub(super) fn note_time(&mut self, entry: &Entry) {
        let Some(TimeRange { end, .. }) = super::query::span_of(entry) else { return };
        match ClockStep::of(entry) {
            Some(step) => {
                (self.opened_us, self.last_us) = (step.recording_since_us.clamp_to_plausible().0, end.0);
                self.clock_set_seq = self.next;
            }
            None => self.last_us = self.last_us.max(end.0),
        }
    }
}
