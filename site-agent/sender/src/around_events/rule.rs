//! Which time around an event is sent. Pure.

use std::time::Duration;

use wire::UnixMicros;

/// The default of `event_before_s` and `event_after_s`.
pub const MARGIN: Duration = Duration::from_secs(10);
/// An event that goes on has a record every 10 s. Its footage must not pause in between.
const NEXT_RECORD_WITHIN: Duration = Duration::from_secs(11);

/// What a camera's settings say about its streams with `replicate = "events"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventRule {
    pub before: Duration,
    pub after: Duration,
    /// Empty for all.
    pub kinds: Vec<String>,
    /// Its events come through the API, so it needs no detector.
    pub is_posted: bool,
}

impl Default for EventRule {
    fn default() -> Self {
        Self { before: MARGIN, after: MARGIN, kinds: Vec::new(), is_posted: false }
    }
}

/// Both ends belong to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Period {
    pub(crate) from: UnixMicros,
    pub(crate) to: UnixMicros,
}

impl Period {
    pub(super) fn micros(self) -> std::ops::Range<u64> {
        let micros = |at: UnixMicros| u64::try_from(at.0).unwrap_or(0);
        micros(self.from)..micros(self.to) + 1
    }
}

impl EventRule {
    pub(super) fn around(&self, kind: &str, event: Period, goes_on: bool) -> Option<Period> {
        let after = if goes_on { self.after.max(NEXT_RECORD_WITHIN) } else { self.after };
        let is_wanted = self.kinds.is_empty() || self.kinds.iter().any(|wanted| wanted == kind);
        is_wanted.then(|| Period { from: event.from - self.before, to: event.to + after })
    }
}
