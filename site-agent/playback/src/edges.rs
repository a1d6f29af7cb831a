//! Which fragments of a segment belong to a span of the timeline. Pure.
//!
//! After a stall, fragments share one arrival time, and so have no duration. At the edge of a span they belong to it.

use media::proof::MIN_DURATION;
use wire::UnixMicros;

type Period = (UnixMicros, UnixMicros);

/// Whether a fragment isn't over when a span begins.
pub(crate) fn reaches((start, end): Period, from: UnixMicros) -> bool {
    end > from || start + MIN_DURATION >= from
}

/// How many of a segment's fragments have begun when a span ends.
pub(crate) fn begun_by<T>(fragments: &[T], times: impl Fn(&T) -> Period, to: UnixMicros) -> usize {
    if fragments.last().is_some_and(|last| times(last).1 <= to + MIN_DURATION) {
        return fragments.len();
    }
    fragments.iter().rposition(|fragment| times(fragment).0 < to).map_or(0, |last| last + 1)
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
