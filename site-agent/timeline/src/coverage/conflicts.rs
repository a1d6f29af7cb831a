//! Times for which a site's own recorder has two recordings.
//!
//! This shouldn't be possible, since a site has only one recorder: either its clock was set back, or
//! somebody else uses its certificate. What a standby, a partner or a card has of the same time is no conflict.

use std::time::Duration;

use wire::{LedgerId, TimeRange, UnixMicros};

use super::{RecordedSegment, StreamHistory};

/// Shorter conflicts are ignored, since small clock adjustments cause small overlaps.
const OVERLAP_MIN: Duration = Duration::from_secs(5);

/// The most conflicts that are listed.
const CONFLICTS_MAX: usize = 1000;

/// A time with two recordings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordingOverlap {
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// The run with the first recording, which is shown if it is available.
    pub first: LedgerId,
    /// The run with the later recording, which may be the same.
    pub later: LedgerId,
}

/// Returns the first thousand conflicts in the range, in order.
pub fn conflicts(known: &StreamHistory, range: TimeRange) -> Vec<RecordingOverlap> {
    let mut recordings: Vec<&RecordedSegment> =
        known.recordings.iter().filter(|recording| recording.is_live_at_site()).collect();
    recordings.sort_by_key(|recording| (recording.start, recording.end));
    let mut conflicts: Vec<RecordingOverlap> = Vec::new();
    // The recording with the latest end among those that began earlier.
    let mut longest: Option<&RecordedSegment> = None;
    for next in recordings {
        if let Some(before) = longest {
            let twice = TimeRange::new(next.start, next.end.min(before.end));
            if let Some(time) = twice.intersect(range) {
                add_conflict(&mut conflicts, time, before, next);
            }
        }
        if longest.is_none_or(|longest| next.end > longest.end) {
            longest = Some(next);
        }
    }
    drop_short(&mut conflicts);
    conflicts
}

/// Removes the last conflict if it is shorter than [`OVERLAP_MIN`].
fn drop_short(conflicts: &mut Vec<RecordingOverlap>) {
    conflicts.pop_if(|last| last.end.since(last.start) < OVERLAP_MIN);
}

/// Adds a conflict, or extends the last one.
fn add_conflict(
    conflicts: &mut Vec<RecordingOverlap>,
    time: TimeRange,
    a: &RecordedSegment,
    b: &RecordedSegment,
) {
    let order = |recording: &RecordedSegment| {
        (recording.precedence(), !recording.clock_checked, recording.received, recording.seq)
    };
    let (first, later) = if order(a) <= order(b) { (a, b) } else { (b, a) };
    let goes_on = conflicts
        .last_mut()
        .filter(|last| last.first == first.ledger && last.later == later.ledger && time.start <= last.end);
    if let Some(last) = goes_on {
        last.end = last.end.max(time.end);
        return;
    }
    drop_short(conflicts);
    if conflicts.len() < CONFLICTS_MAX {
        let first = first.ledger.clone();
        let later = later.ledger.clone();
        conflicts.push(RecordingOverlap { start: time.start, end: time.end, first, later });
    }
}
