//! The timeline of a camera.

use std::collections::BTreeMap;
use std::time::Duration;

pub use archive::coverage::cause_name;
use archive::coverage::{GapCause, RecordingOverlap, Span, SpanKind, SummarySpan, summary, totals};
use archive::timeline::Timeline;
use axum::Json;
use axum::extract::{Path, Query, State};
use media::proof::rfc3339;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use wire::{LedgerId, OriginId, SegmentNumber, Seq, UnixMicros};

use crate::app::{App, blocking};
use crate::error::ApiError;
use crate::params::{Flag, Range, StreamQuery, resolve_stream};

/// Every span is listed; about 60,000 of them.
const SPANS_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// Adjacent spans are merged.
const SUMMARY_MAX: Duration = Duration::from_secs(31 * 24 * 3600);

/// A range of time, in both forms.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Period {
    /// RFC 3339.
    pub from: String,
    pub to: String,
    /// Unix time in microseconds.
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
}

impl Period {
    pub fn new(from: UnixMicros, to: UnixMicros) -> Self {
        Self { from: rfc3339(from), to: rfc3339(to), from_us: from, to_us: to }
    }
}

/// What is known of each time in a range.
#[derive(Serialize, ToSchema)]
pub(crate) struct Coverage {
    #[serde(flatten)]
    range: Period,
    /// They cover the range exactly.
    spans: Vec<CoverageSpan>,
    recorded_s: f64,
    arriving_s: f64,
    at_site_s: f64,
    gaps_s: f64,
    /// Gaps without a known cause.
    unexplained_s: f64,
    pending_s: f64,
    /// Segments that aren't shown since another recorder has the same time.
    hidden_segments: usize,
    /// Times that the site's own recorder claims to have recorded twice.
    conflicts: Vec<ConflictingPeriod>,
    /// Times at which frames of the camera were lost: the picture may be damaged.
    frames_lost: Vec<Period>,
}

/// A time with one state.
#[derive(Serialize, ToSchema)]
pub(crate) struct CoverageSpan {
    #[serde(flatten)]
    period: Period,
    /// `recorded`, `tail`, `arriving`, `restoring`, `at_site`, `gap`, `pending` or `future`.
    state: &'static str,
    /// Why it is a gap, for example `camera_down`.
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    detail: String,
    /// The run of the recorder.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    origin: Option<OriginId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    seq: Option<Seq>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    segment: Option<SegmentNumber>,
    /// Whether the hub has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    acked: Option<bool>,
    /// How far the recorder's clock was ahead. The times above are right.
    #[serde(skip_serializing_if = "Option::is_none")]
    clock_offset_us: Option<i64>,
    /// Why it stays at the site: `on_demand` or `never`.
    #[serde(skip_serializing_if = "Option::is_none")]
    replicate: Option<&'static str>,
    /// In a summary: how many spans this one stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    spans: Option<usize>,
}

/// A time that was recorded twice.
#[derive(Serialize, ToSchema)]
pub(crate) struct ConflictingPeriod {
    #[serde(flatten)]
    period: Period,
    /// The run whose recording came first, which is shown.
    #[schema(value_type = String)]
    first: OriginId,
    #[schema(value_type = String)]
    later: OriginId,
}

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
pub(super) async fn get_coverage(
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
        Ok(Json(Coverage::new(&timeline, range, merged)))
    })
    .await
}

impl Coverage {
    pub(super) fn new(timeline: &Timeline, (from, to): (UnixMicros, UnixMicros), merged: bool) -> Self {
        let totals = totals(&timeline.spans);
        let spans = if merged {
            summary(&timeline.spans).iter().map(CoverageSpan::merged).collect()
        } else {
            timeline.spans.iter().map(|span| CoverageSpan::new(span, &timeline.clock_offsets)).collect()
        };
        Self {
            range: Period::new(from, to),
            spans,
            recorded_s: totals.recorded.as_secs_f64(),
            arriving_s: totals.arriving.as_secs_f64(),
            at_site_s: totals.at_site.as_secs_f64(),
            gaps_s: totals.gaps.as_secs_f64(),
            unexplained_s: totals.unexplained.as_secs_f64(),
            pending_s: totals.pending.as_secs_f64(),
            hidden_segments: timeline.hidden,
            conflicts: timeline.conflicts.iter().map(ConflictingPeriod::new).collect(),
            frames_lost: timeline.frames_lost.iter().map(|(from, to)| Period::new(*from, *to)).collect(),
        }
    }
}

impl ConflictingPeriod {
    fn new(conflict: &RecordingOverlap) -> Self {
        let period = Period::new(conflict.start, conflict.end);
        Self { period, first: conflict.first.origin, later: conflict.later.origin }
    }
}

impl CoverageSpan {
    fn new(span: &Span, clock_offsets: &BTreeMap<(LedgerId, Seq), i64>) -> Self {
        let (cause, detail) = span.what.reason();
        let shown = Self::plain((span.start, span.end), span.what.state().name(), cause, detail);
        match &span.what {
            SpanKind::Recorded { ledger, seq, segment, acked, .. } => Self {
                origin: Some(ledger.origin),
                seq: *seq,
                segment: Some(*segment),
                acked: Some(*acked),
                clock_offset_us: seq.and_then(|seq| clock_offsets.get(&(ledger.clone(), seq)).copied()),
                ..shown
            },
            SpanKind::Arriving { ledger, seq, .. } => {
                Self { origin: Some(ledger.origin), seq: Some(*seq), ..shown }
            }
            SpanKind::AtSite { ledger, seq, replicate } => Self {
                origin: Some(ledger.origin),
                seq: Some(*seq),
                replicate: Some(replicate.name()),
                ..shown
            },
            SpanKind::Gap { .. } | SpanKind::Pending { .. } | SpanKind::Future => shown,
        }
    }

    pub(super) fn merged(span: &SummarySpan) -> Self {
        let plain = Self::plain((span.start, span.end), span.state.name(), span.cause, &span.detail);
        Self { spans: Some(span.spans), ..plain }
    }

    fn plain(
        (start, end): (UnixMicros, UnixMicros),
        state: &'static str,
        cause: Option<GapCause>,
        detail: &str,
    ) -> Self {
        Self {
            period: Period::new(start, end),
            state,
            cause: cause.map(cause_name),
            detail: detail.to_owned(),
            origin: None,
            seq: None,
            segment: None,
            acked: None,
            clock_offset_us: None,
            replicate: None,
            spans: None,
        }
    }
}
