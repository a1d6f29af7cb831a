//! Segments without a duration. After a stall, many frames arrive at once, and several segments can have the same time. A
//! timeline shows only one of them, but a player or an export needs all. Such a segment is called a burst.

use media::proof::MIN_DURATION;

use super::{RecordedSegment, RecordingCompleteness, Span, SpanKind};

impl RecordedSegment {
    /// Returns whether the segment has no real duration, because all its frames arrived at once.
    pub(crate) fn is_burst(&self) -> bool {
        self.end <= self.start + MIN_DURATION
    }

    /// Returns the state of a span that shows this segment.
    pub(super) fn as_recorded(&self) -> SpanKind {
        SpanKind::Recorded {
            ledger: self.ledger.clone(),
            seq: Some(self.seq),
            segment: self.segment,
            place: RecordingCompleteness::Complete,
            acked: self.acked,
        }
    }
}

/// Adds an empty span for each of the `hidden` bursts whose ledger is shown at its time, in the ledger's order.
pub(crate) fn with_bursts(mut spans: Vec<Span>, hidden: &[RecordedSegment]) -> Vec<Span> {
    for burst in hidden {
        let times = burst.start..=burst.start + MIN_DURATION;
        let number = |span: &Span| match &span.what {
            SpanKind::Recorded { ledger, segment, .. } if *ledger == burst.ledger => Some(*segment),
            _ => None,
        };
        let first = spans.partition_point(|span| span.end < burst.start);
        let near = || spans.iter().enumerate().skip(first).take_while(|(_, span)| span.start <= *times.end());
        let before_later = near()
            .find(|(_, span)| times.contains(&span.start) && number(span) > Some(burst.segment))
            .map(|(index, span)| (index, span.start));
        let after_earlier = near()
            .filter(|(_, span)| times.contains(&span.end) && number(span).is_some())
            .map(|(index, span)| (index + 1, span.end));
        if let Some((index, at)) = before_later.or(after_earlier.last()) {
            spans.insert(index, Span { start: at, end: at, what: burst.as_recorded() });
        }
    }
    spans
}
