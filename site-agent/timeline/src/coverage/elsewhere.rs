//! Marks the times of archives that can't be asked as elsewhere, since a node never speaks for footage that it can't see.

use wire::TimeRange;

use super::{GapCause, Span, SpanKind};

/// A time of which an archive that can't be asked may have footage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnseenPeriod {
    pub time: TimeRange,
    /// Where that archive is: for example "on hub-1, which is down".
    pub detail: String,
}

/// Replaces whatever the spans say of unseen times, unless they have footage or are in the future. Even a gap with an entry
/// is replaced, since another recorder may have filled it. Where periods overlap, the first is named.
pub fn mark_unseen(spans: Vec<Span>, unseen: &[UnseenPeriod]) -> Vec<Span> {
    mark(spans, unseen, |what| matches!(what, SpanKind::Recorded { .. }))
}

/// Like [`mark_unseen`], but leaves every time that is known to have been recorded, wherever its footage is.
pub(crate) fn mark_unknown(spans: Vec<Span>, unseen: &[UnseenPeriod]) -> Vec<Span> {
    mark(spans, unseen, |what| {
        matches!(
            what,
            SpanKind::Recorded { .. }
                | SpanKind::Arriving { .. }
                | SpanKind::AtSite { .. }
                | SpanKind::Gap { cause: GapCause::Expired, .. }
        )
    })
}

fn mark(spans: Vec<Span>, unseen: &[UnseenPeriod], stays: fn(&SpanKind) -> bool) -> Vec<Span> {
    unseen.iter().fold(spans, |spans, period| {
        let mut marked: Vec<Span> = Vec::with_capacity(spans.len());
        for span in spans.into_iter().flat_map(|span| split(span, period, stays)) {
            match marked.last_mut() {
                Some(last) if last.what == span.what => last.end = span.end,
                _ => marked.push(span),
            }
        }
        marked
    })
}

/// Splits a span into its parts before, within and after the period, and marks the part within as elsewhere.
fn split(span: Span, period: &UnseenPeriod, stays: fn(&SpanKind) -> bool) -> Vec<Span> {
    let TimeRange { start, end } = span.time().cut_to(period.time);
    if start >= end || stays(&span.what) || matches!(span.what, SpanKind::Elsewhere { .. } | SpanKind::Future)
    {
        return vec![span];
    }
    let unseen = Span { start, end, what: SpanKind::Elsewhere { detail: period.detail.clone() } };
    let parts = [Span { end: start, ..span.clone() }, unseen, Span { start: end, ..span }];
    parts.into_iter().filter(|part| part.start < part.end).collect()
}
