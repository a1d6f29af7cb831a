//! The timeline of a camera.

use std::time::Duration;

use api::footage::{ClockPeriod, ClockState, ConflictingPeriod, Coverage, CoverageSpan, Period};
use archive::DoubtedFootage;
use axum::Json;
use axum::extract::{Path, Query, State};
use media::proof::ClockFinding;
use serde::Deserialize;
use timeline::Timeline;
use timeline::coverage::{RecordingOverlap, Span, SpanKind, SummarySpan, cause_name, summary, totals};
use utoipa::IntoParams;
use wire::{TimeRange, UnixMicros};

use crate::context::app::{App, blocking};
use crate::context::params::{Flag, Range, StreamQuery, resolve_stream};
use crate::http::error::ApiError;
use crate::timeline::sources::{source_of, time_error_us};

/// Every span is listed; about 60,000 of them.
const SPANS_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// Adjacent spans are merged.
const SUMMARY_MAX: Duration = Duration::from_secs(31 * 24 * 3600);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct CoverageQuery {
    /// Merge adjacent spans with the same state. Then the range may have 31 days instead of 7.
    #[serde(default)]
    #[param(value_type = Option<bool>)]
    summary: Flag,
}

/// What of a camera was recorded, what is missing, and why
#[utoipa::path(
    get,
    path = "/sites/{site}/cameras/{camera}/coverage",
    tag = "footage",
    params(StreamQuery, Range, CoverageQuery),
    responses((status = 200, body = Coverage)),
)]
pub(crate) async fn get_coverage(
    State(shared): App,
    Path((site, camera)): Path<(String, String)>,
    Query(stream): Query<StreamQuery>,
    Query(range): Query<Range>,
    Query(CoverageQuery { summary: Flag(merged) }): Query<CoverageQuery>,
) -> Result<Json<Coverage>, ApiError> {
    let range = range.check(wire::clock::wall(), if merged { SUMMARY_MAX } else { SPANS_MAX })?;
    blocking(&shared, move |shared| {
        let (site, stream) = resolve_stream(shared, &site, &camera, &stream)?;
        let timeline = shared.timeline(&site, &stream, range)?;
        let locked = shared.served.archive.footage_keys().locked_periods(&site, &stream, range);
        let locked = locked.into_iter().map(Period::from).collect();
        Ok(Json(Coverage { locked, ..describe(&timeline, range, merged) }))
    })
    .await
}

pub(crate) fn describe(timeline: &Timeline, time: TimeRange, merged: bool) -> Coverage {
    let totals = totals(&timeline.spans);
    let spans = if merged {
        summary(&timeline.spans).iter().map(|span| merged_span(span, timeline)).collect()
    } else {
        timeline.spans.iter().map(|span| single_span(span, timeline)).collect()
    };
    let conflict = |overlap: &RecordingOverlap| ConflictingPeriod {
        period: Period::new(overlap.start, overlap.end),
        first: overlap.first.origin,
        later: overlap.later.origin,
    };
    Coverage {
        range: Period::new(time.start, time.end),
        spans,
        recorded_s: totals.recorded.as_secs_f64(),
        arriving_s: totals.arriving.as_secs_f64(),
        at_site_s: totals.at_site.as_secs_f64(),
        gaps_s: totals.gaps.as_secs_f64(),
        unexplained_s: totals.unexplained.as_secs_f64(),
        pending_s: totals.pending.as_secs_f64(),
        elsewhere_s: totals.elsewhere.as_secs_f64(),
        hidden_segments: timeline.hidden,
        locked: Vec::new(),
        clock: clock_periods(timeline.doubted()),
        conflicts: timeline.conflicts.iter().map(conflict).collect(),
        other_devices: timeline.other_devices().to_vec(),
        frames_lost: timeline.frames_lost.iter().copied().map(Period::from).collect(),
    }
}

/// In the order of their stored times.
pub(crate) fn clock_periods(doubted: &[DoubtedFootage]) -> Vec<ClockPeriod> {
    let period = |one: &DoubtedFootage| {
        let declared = one.declared(one.stored);
        ClockPeriod {
            period: Period::new(one.stored.start, one.stored.end),
            origin: declared.origin,
            state: match declared.state {
                ClockFinding::Unchecked => ClockState::Unchecked,
                ClockFinding::Measured => ClockState::Measured,
                ClockFinding::Unknown => ClockState::Unknown,
            },
            true_from_us: declared.true_from_us.map(UnixMicros),
            true_to_us: declared.true_to_us.map(UnixMicros),
            error_us: one.error_us(),
        }
    };
    let mut periods = Vec::from_iter(doubted.iter().map(period));
    periods.sort_by_key(|one| (one.period.from_us, one.origin));
    periods
}

fn single_span(span: &Span, timeline: &Timeline) -> CoverageSpan {
    let source = source_of(span.what.origin_kind());
    let (cause, detail) = span.what.reason();
    let shown = CoverageSpan {
        period: Period::new(span.start, span.end),
        state: span.what.state().name().to_owned(),
        cause: cause.map(cause_name),
        detail: detail.to_owned(),
        source,
        time_error_us: time_error_us(timeline, source, TimeRange::new(span.start, span.end)),
        ..CoverageSpan::default()
    };
    match &span.what {
        SpanKind::Recorded { ledger, seq, segment, acked, .. } => CoverageSpan {
            origin: Some(ledger.origin),
            seq: *seq,
            segment: Some(*segment),
            acked: Some(*acked),
            clock_offset_us: seq.and_then(|seq| timeline.clock_offsets.get(&(ledger.clone(), seq)).copied()),
            ..shown
        },
        SpanKind::Arriving { ledger, seq, .. } => {
            CoverageSpan { origin: Some(ledger.origin), seq: Some(*seq), ..shown }
        }
        SpanKind::AtSite { ledger, seq, replicate } => CoverageSpan {
            origin: Some(ledger.origin),
            seq: Some(*seq),
            replicate: Some(replicate.name().to_owned()),
            ..shown
        },
        SpanKind::Gap { .. } | SpanKind::Elsewhere { .. } | SpanKind::Pending { .. } | SpanKind::Future => {
            shown
        }
    }
}

fn merged_span(span: &SummarySpan, timeline: &Timeline) -> CoverageSpan {
    let source = source_of(span.origin_kind);
    CoverageSpan {
        period: Period::new(span.start, span.end),
        state: span.state.name().to_owned(),
        cause: span.cause.map(cause_name),
        detail: span.detail.clone(),
        spans: Some(span.spans),
        source,
        time_error_us: time_error_us(timeline, source, TimeRange::new(span.start, span.end)),
        ..CoverageSpan::default()
    }
}
