//! Which fragments of a segment belong to a span of the timeline. Pure.
//!
//! After a stall, fragments share one arrival time, and so have no duration. At the edge of a span they belong to it.

use media::proof::MIN_DURATION;
use wire::{TimeRange, UnixMicros};

/// Whether a fragment isn't over when a span begins.
pub(crate) fn reaches(time: TimeRange, from: UnixMicros) -> bool {
    time.end > from || time.start + MIN_DURATION >= from
}

/// How many of a segment's fragments have begun when a span ends.
pub(crate) fn begun_by<T>(fragments: &[T], times: impl Fn(&T) -> TimeRange, to: UnixMicros) -> usize {
    if fragments.last().is_some_and(|last| times(last).end <= to + MIN_DURATION) {
        return fragments.len();
    }
    fragments.iter().rposition(|fragment| times(fragment).start < to).map_or(0, |last| last + 1)
}

/// The times by which requests name a segment's fragments: their starts, each at least a microsecond after the one before.
pub(crate) fn distinct_starts(
    starts: impl IntoIterator<Item = UnixMicros>,
) -> impl Iterator<Item = UnixMicros> {
    starts.into_iter().scan(None, |before: &mut Option<UnixMicros>, start| {
        *before = Some(before.map_or(start, |before| start.max(before + MIN_DURATION)));
        *before
    })
}
