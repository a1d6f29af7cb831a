//! Footage from a camera's card or a site's partner, as the answers mark it.

use std::time::Duration;

use api::footage::{FootageSource, SourcePeriod};
use timeline::Timeline;
use timeline::coverage::{CoverageState, SummarySpan};
use wire::{OriginKind, TimeRange};

pub(crate) fn source_of(kind: OriginKind) -> Option<FootageSource> {
    match kind {
        OriginKind::Recorder => None,
        OriginKind::Partner => Some(FootageSource::Partner),
        OriginKind::Card => Some(FootageSource::Card),
    }
}

/// `None` also for footage that isn't here.
pub(crate) fn source_here(span: &SummarySpan) -> Option<FootageSource> {
    source_of(span.origin_kind)
        .filter(|_| matches!(span.state, CoverageState::Recorded | CoverageState::Tail))
}

pub(crate) fn time_error_us(
    timeline: &Timeline,
    source: Option<FootageSource>,
    range: TimeRange,
) -> Option<u64> {
    source.filter(|source| *source == FootageSource::Card)?;
    timeline.time_error_us(range).map(u64::from)
}

/// Periods of one source that are less than `resolution` apart are joined, also across one of the other source.
pub(crate) fn periods(spans: &[SummarySpan], resolution: Duration) -> Vec<SourcePeriod> {
    let mut periods: Vec<SourcePeriod> = Vec::new();
    for (span, source) in spans.iter().filter_map(|span| Some((span, source_here(span)?))) {
        match periods.iter_mut().rev().take(2).find(|last| last.source == source) {
            Some(last) if span.start.since(last.to_us) < resolution => last.to_us = span.end,
            _ => periods.push(SourcePeriod {
                from_us: span.start,
                to_us: span.end,
                source,
                time_error_us: None,
            }),
        }
    }
    periods
}
