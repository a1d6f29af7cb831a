//! A summary of the timeline, for people and for totals.

use std::time::Duration;

use wire::{OriginKind, ReplicationMode, TimeRange, UnixMicros};

use super::{GapCause, RecordingCompleteness, Span, SpanKind};

/// The state of a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CoverageState {
    /// Recorded and complete.
    Recorded,
    /// Recorded, as part of an unfinished segment.
    Tail,
    /// Recorded, but hasn't arrived yet.
    Arriving,
    /// Recorded, and being restored from the hub.
    Restoring,
    /// Recorded, but stays at the site.
    AtSite,
    /// Not recorded, or deleted.
    Gap,
    /// Whatever there is of this time is in an archive that can't be asked.
    Elsewhere,
    /// Not known yet.
    Pending,
    Future,
}

impl CoverageState {
    /// Returns the state's name in the HTTP API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Recorded => "recorded",
            Self::Tail => "tail",
            Self::Arriving => "arriving",
            Self::Restoring => "restoring",
            Self::AtSite => "at_site",
            Self::Gap => "gap",
            Self::Elsewhere => "elsewhere",
            Self::Pending => "pending",
            Self::Future => "future",
        }
    }
}

impl SpanKind {
    pub fn state(&self) -> CoverageState {
        match self {
            Self::Recorded { place: RecordingCompleteness::Complete, .. } => CoverageState::Recorded,
            Self::Recorded { place: RecordingCompleteness::Tail, .. } => CoverageState::Tail,
            Self::Arriving { restoring: false, .. } => CoverageState::Arriving,
            Self::Arriving { restoring: true, .. } => CoverageState::Restoring,
            Self::AtSite { .. } => CoverageState::AtSite,
            Self::Gap { .. } => CoverageState::Gap,
            Self::Elsewhere { .. } => CoverageState::Elsewhere,
            Self::Pending { .. } => CoverageState::Pending,
            Self::Future => CoverageState::Future,
        }
    }

    /// Returns where the span's footage comes from, or `Recorder` if it has none.
    pub fn origin_kind(&self) -> OriginKind {
        match self {
            Self::Recorded { ledger, .. } | Self::Arriving { ledger, .. } | Self::AtSite { ledger, .. } => {
                ledger.origin.kind()
            }
            Self::Gap { .. } | Self::Elsewhere { .. } | Self::Pending { .. } | Self::Future => {
                OriginKind::Recorder
            }
        }
    }

    /// Returns the cause if this is a gap, and a message for people, which may be empty.
    pub fn reason(&self) -> (Option<GapCause>, &str) {
        match self {
            Self::Gap { cause, detail } => (Some(*cause), detail),
            Self::Elsewhere { detail } | Self::Pending { detail } => (None, detail),
            Self::AtSite { ledger, .. } if ledger.origin.kind() == OriginKind::Partner => {
                (None, "at the partner, which has recorded it too")
            }
            Self::AtSite { replicate: ReplicationMode::Never, .. } => {
                (None, "only at the site, because the stream is never replicated")
            }
            Self::AtSite { replicate: ReplicationMode::Events, .. } => {
                (None, "only at the site, because the stream is replicated around events and on demand")
            }
            Self::AtSite { .. } => (None, "only at the site, because the stream is replicated on demand"),
            Self::Recorded { .. } | Self::Arriving { .. } | Self::Future => (None, ""),
        }
    }
}

impl Span {
    pub fn time(&self) -> TimeRange {
        TimeRange::new(self.start, self.end)
    }

    pub fn duration(&self) -> Duration {
        self.end.since(self.start)
    }
}

/// Consecutive spans with the same state, the same kind of origin and, for gaps, the same cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SummarySpan {
    pub start: UnixMicros,
    pub end: UnixMicros,
    pub state: CoverageState,
    pub origin_kind: OriginKind,
    /// The cause of a gap.
    pub cause: Option<GapCause>,
    /// The message of its first span.
    pub detail: String,
    /// The number of spans that were merged into this one.
    pub spans: usize,
}

impl SummarySpan {
    pub fn duration(&self) -> Duration {
        self.end.since(self.start)
    }
}

/// The total duration of each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CoverageTotals {
    /// The time with footage here, including unfinished segments.
    pub recorded: Duration,
    pub arriving: Duration,
    pub at_site: Duration,
    /// The time of all gaps, including unexplained ones.
    pub gaps: Duration,
    /// The gaps that nothing explains.
    pub unexplained: Duration,
    pub elsewhere: Duration,
    pub pending: Duration,
}

/// Merges consecutive spans with the same state.
pub fn summary(spans: &[Span]) -> Vec<SummarySpan> {
    let mut stretches: Vec<SummarySpan> = Vec::new();
    for span in spans {
        let state = span.what.state();
        let origin_kind = span.what.origin_kind();
        let (cause, detail) = span.what.reason();
        let names_same_place =
            |last: &SummarySpan| state != CoverageState::Elsewhere || last.detail == detail;
        match stretches.last_mut() {
            Some(last)
                if (last.state, last.origin_kind, last.cause) == (state, origin_kind, cause)
                    && names_same_place(last) =>
            {
                last.end = span.end;
                last.spans += 1;
            }
            _ => stretches.push(SummarySpan {
                start: span.start,
                end: span.end,
                state,
                origin_kind,
                cause,
                detail: detail.to_owned(),
                spans: 1,
            }),
        }
    }
    stretches
}

/// Adds up how long the spans are in each state. The future isn't counted.
pub fn totals(spans: &[Span]) -> CoverageTotals {
    let mut totals = CoverageTotals::default();
    for span in spans {
        let duration = span.duration();
        match &span.what {
            SpanKind::Recorded { .. } => totals.recorded += duration,
            SpanKind::Arriving { .. } => totals.arriving += duration,
            SpanKind::AtSite { .. } => totals.at_site += duration,
            SpanKind::Gap { cause, .. } => {
                totals.gaps += duration;
                if *cause == GapCause::Unspecified {
                    totals.unexplained += duration;
                }
            }
            SpanKind::Elsewhere { .. } => totals.elsewhere += duration,
            SpanKind::Pending { .. } => totals.pending += duration,
            SpanKind::Future => {}
        }
    }
    totals
}
