//! How far an export reaches beyond a span where the footage changes to or from a partner's or a card's. Pure.
//!
//! Their times for a frame differ from the recorder's, so a cut at one instant could lose frames. An overlap only repeats some.

use std::time::Duration;

use media::proof::MIN_DURATION;
use timeline::Timeline;
use timeline::coverage::{SEAM_OVERLAP, Span, SpanKind};
use wire::{OriginKind, TimeRange, UnixMicros};

/// Limits what a card's entry can claim.
const TIME_ERROR_MAX: Duration = Duration::from_secs(5);

/// The time whose fragments are taken for a span.
#[derive(Clone, Copy)]
pub(super) struct Reach {
    pub(super) from: UnixMicros,
    pub(super) to: UnixMicros,
    /// The end of the following span.
    pub(super) next_end: UnixMicros,
}

impl Reach {
    pub(super) fn of(timeline: &Timeline, spans: &[Span], index: usize) -> Self {
        let (span, next) = (&spans[index], spans.get(index + 1));
        let overlap = |other: Option<&Span>, at: UnixMicros| {
            if !other.is_some_and(|other| is_seam(&span.what, &other.what)) {
                return Duration::ZERO;
            }
            let error =
                timeline.time_error_us(TimeRange::new(at - MIN_DURATION, at + MIN_DURATION)).unwrap_or(0);
            SEAM_OVERLAP + Duration::from_micros(error.into()).min(TIME_ERROR_MAX)
        };
        Self {
            from: span.start - overlap(spans[..index].last(), span.start),
            to: span.end + overlap(next, span.end),
            next_end: next.unwrap_or(span).end,
        }
    }
}

fn is_seam(one: &SpanKind, other: &SpanKind) -> bool {
    let (SpanKind::Recorded { ledger: one, .. }, SpanKind::Recorded { ledger: other, .. }) = (one, other)
    else {
        return false;
    };
    one != other && one.origin.kind().max(other.origin.kind()) != OriginKind::Recorder
}
