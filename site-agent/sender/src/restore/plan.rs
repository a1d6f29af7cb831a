//! Decides which missing segments are fetched from the hub. Pure.
//!
//! A segment is skipped if its time is already covered. New recordings have precedence: nothing is fetched before they are at the
//! hub, or into disk space that they need.

use std::time::Duration;

use retention::plan::RetentionPolicy;
use wire::{TimeRange, UnixMicros};

/// A missing segment, and the state of the archive.
#[derive(Clone, Debug)]
pub(super) struct RestoreInputs {
    pub(super) now: UnixMicros,
    pub(super) start: UnixMicros,
    pub(super) end: UnixMicros,
    pub(super) bytes: u64,
    /// Periods around the segment for which its stream has footage.
    pub(super) present: Vec<TimeRange>,
    /// The camera's retention policy.
    pub(super) keep: RetentionPolicy,
    /// Size of the camera's footage in the archive.
    pub(super) camera_bytes: u64,
    /// Free bytes on the disk.
    pub(super) free: u64,
    /// Retention frees space until this many bytes are free.
    pub(super) free_high: u64,
    /// Whether segments recorded here are waiting to be sent.
    pub(super) backlog: bool,
    /// How long after its end a recorded segment is certainly in the archive.
    pub(super) settles_after: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RestoreDecision {
    Fetch,
    /// Never fetch it.
    Unwanted,
    /// Postpone it and the rest of its ledger. Contains what must happen first.
    Later(&'static str),
}

pub(super) const OPEN_SEGMENT: &str = "the current segment to be finished";
pub(super) const BACKLOG: &str = "local recordings to be sent to the hub";

pub(super) fn decide(facts: &RestoreInputs) -> RestoreDecision {
    let old = |age: Duration| facts.end + age < facts.now;
    if facts.keep.age_max.is_some_and(old) {
        return RestoreDecision::Unwanted;
    }
    // The same time may still be in a segment that is being recorded. If the clock was set back, this must not wait for years.
    let settled = facts.end + facts.settles_after <= facts.now || facts.start > facts.now;
    if !settled {
        return RestoreDecision::Later(OPEN_SEGMENT);
    }
    if is_covered(facts.start, facts.end, &facts.present) {
        return RestoreDecision::Unwanted;
    }
    if facts.backlog {
        return RestoreDecision::Later(BACKLOG);
    }
    if facts.keep.bytes_max.is_some_and(|most| facts.camera_bytes + facts.bytes > most) {
        return RestoreDecision::Later("space: its camera has reached its limit of stored footage");
    }
    if facts.free < facts.free_high + facts.bytes {
        return RestoreDecision::Later("free space on the disk");
    }
    RestoreDecision::Fetch
}

/// Whether the periods cover all of the segment.
fn is_covered(start: UnixMicros, end: UnixMicros, present: &[TimeRange]) -> bool {
    let mut present = present.to_vec();
    present.sort_unstable();
    let reached = present
        .into_iter()
        .fold(start, |reached, time| if time.start <= reached { reached.max(time.end) } else { reached });
    reached >= end && reached > start
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(86_400);

    fn at(seconds: i64) -> UnixMicros {
        UnixMicros(1_750_000_000_000_000 + seconds * 1_000_000)
    }

    fn spans(spans: &[(i64, i64)]) -> Vec<TimeRange> {
        spans.iter().map(|(from, to)| TimeRange::new(at(*from), at(*to))).collect()
    }

    /// A segment of the last hour with 100 bytes, and enough free space.
    fn facts() -> RestoreInputs {
        RestoreInputs {
            now: at(3600),
            start: at(10),
            end: at(20),
            bytes: 100,
            present: Vec::new(),
            keep: RetentionPolicy::default(),
            camera_bytes: 0,
            free: 1_000,
            free_high: 900,
            backlog: false,
            settles_after: Duration::from_secs(30),
        }
    }

    #[test]
    fn only_footage_not_covered_locally_is_fetched() {
        assert_eq!(decide(&facts()), RestoreDecision::Fetch);
        for (present, lacking) in [
            (spans(&[(0, 30)]), false),
            (spans(&[(15, 25), (5, 15)]), false),
            (spans(&[(5, 15), (16, 25)]), true),
            (spans(&[(11, 20)]), true),
            (spans(&[(10, 19)]), true),
            (spans(&[(0, 10), (20, 30)]), true),
        ] {
            let facts = RestoreInputs { present: present.clone(), ..facts() };
            assert_eq!(decide(&facts) == RestoreDecision::Fetch, lacking, "{present:?}");
        }
    }

    #[test]
    fn expired_footage_is_not_fetched() {
        let keep = RetentionPolicy { age_max: Some(DAY), bytes_max: None };
        assert_eq!(decide(&RestoreInputs { keep, ..facts() }), RestoreDecision::Fetch);
        assert_eq!(
            decide(&RestoreInputs { keep, now: at(0) + 2 * DAY, ..facts() }),
            RestoreDecision::Unwanted
        );
    }

    #[test]
    fn restore_waits_for_free_space_and_an_empty_backlog() {
        let later = |facts: RestoreInputs| matches!(decide(&facts), RestoreDecision::Later(_));
        assert!(later(RestoreInputs { free: 999, ..facts() }));
        assert!(later(RestoreInputs { backlog: true, ..facts() }));
        let keep = RetentionPolicy { age_max: None, bytes_max: Some(1_000) };
        assert!(later(RestoreInputs { keep, camera_bytes: 901, ..facts() }));
        assert_eq!(decide(&RestoreInputs { keep, camera_bytes: 900, ..facts() }), RestoreDecision::Fetch);
    }

    #[test]
    fn restoring_very_recent_footage_is_deferred() {
        assert!(matches!(decide(&RestoreInputs { now: at(40), ..facts() }), RestoreDecision::Later(_)));
        assert_eq!(decide(&RestoreInputs { now: at(50), ..facts() }), RestoreDecision::Fetch);
        assert_eq!(
            decide(&RestoreInputs { now: at(-100), ..facts() }),
            RestoreDecision::Fetch,
            "a clock that was set back"
        );
    }
}
