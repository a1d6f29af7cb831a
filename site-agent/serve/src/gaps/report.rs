//! The response: the worst gaps first, and totals.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;
use utoipa::ToSchema;
use wire::{SiteId, StreamId, UnixMicros};

use super::Row;
use crate::coverage::{Period, cause_name};

/// Maximum number of rows per list.
pub(super) const ROWS_MAX: usize = 5_000;

/// The result of a search.
#[derive(Default)]
pub(super) struct Report {
    /// Number of searched streams.
    pub(super) streams: usize,
    pub(super) gaps: WorstGaps,
    /// Periods for which it isn't known yet whether they were recorded.
    pub(super) unknown: WorstGaps,
    /// Streams that weren't configured to be recorded at any time in the range, and why.
    pub(super) not_scheduled: Vec<(SiteId, StreamId, String)>,
    /// Sites that weren't searched, and why.
    pub(super) not_kept_here: BTreeMap<SiteId, String>,
    pub(super) totals: Totals,
}

#[derive(Default)]
pub(super) struct Totals {
    pub(super) missing: Duration,
    /// Number and duration of gaps without an explanation, including short ones.
    pub(super) unexplained: (usize, Duration),
    /// Number and duration of gaps that are too short to be listed.
    pub(super) shorter: (usize, Duration),
    /// Footage deleted by retention.
    pub(super) expired: Duration,
}

/// Keeps the [`ROWS_MAX`] worst rows.
#[derive(Default)]
pub(super) struct WorstGaps {
    rows: Vec<Row>,
    left_out: usize,
}

/// Ongoing gaps first, then the longest.
fn rank(row: &Row) -> (bool, Reverse<Duration>, UnixMicros) {
    (!row.ongoing, Reverse(row.end.since(row.start)), row.start)
}

impl WorstGaps {
    pub(super) fn add(&mut self, row: Row) {
        self.rows.push(row);
        if self.rows.len() >= 2 * ROWS_MAX {
            self.sort();
        }
    }

    pub(super) fn sort(&mut self) {
        self.rows.sort_by_key(rank);
        self.left_out += self.rows.len().saturating_sub(ROWS_MAX);
        self.rows.truncate(ROWS_MAX);
    }

    pub(super) fn rows_mut(&mut self) -> &mut [Row] {
        &mut self.rows
    }
}

/// What is missing in a range of time.
#[derive(Serialize, ToSchema)]
pub(crate) struct Gaps {
    #[serde(flatten)]
    range: Period,
    /// The number of cameras that were searched.
    cameras: usize,
    /// The 5,000 worst: those that go on first, then the longest.
    gaps: Vec<Gap>,
    /// How many are left out.
    gaps_more: usize,
    /// Times of which nothing is known yet, for example because the site isn't connected.
    unknown: Vec<Gap>,
    unknown_more: usize,
    /// Streams that weren't configured to be recorded in the whole range.
    not_scheduled: Vec<Unscheduled>,
    /// Sites that weren't searched, since another hub node keeps their footage.
    #[schema(value_type = BTreeMap<String, String>)]
    not_kept_here: BTreeMap<SiteId, String>,
    missing_s: f64,
    /// The number of gaps without a known cause.
    unexplained: usize,
    unexplained_s: f64,
    /// The number of gaps shorter than `min_ms`.
    shorter: usize,
    shorter_s: f64,
    /// Footage that was deleted because of its age.
    expired_s: f64,
}

/// A time in which a camera wasn't recorded.
#[derive(Serialize, ToSchema)]
pub(crate) struct Gap {
    #[serde(flatten)]
    period: Period,
    #[schema(value_type = String)]
    site: SiteId,
    camera: String,
    stream: String,
    cause: Option<String>,
    detail: String,
    /// Whether nothing was recorded since.
    ongoing: bool,
    /// Another stream of the camera that was recorded meanwhile.
    recorded_instead: Option<String>,
}

/// A stream that nobody was to record.
#[derive(Serialize, ToSchema)]
pub(crate) struct Unscheduled {
    #[schema(value_type = String)]
    site: SiteId,
    camera: String,
    stream: String,
    detail: String,
}

impl Gaps {
    /// The rows must have been sorted.
    pub(super) fn new(report: Report, (from, to): (UnixMicros, UnixMicros)) -> Self {
        let Totals { missing, unexplained, shorter, expired } = report.totals;
        Self {
            range: Period::new(from, to),
            cameras: report.streams,
            gaps: report.gaps.rows.into_iter().map(Gap::new).collect(),
            gaps_more: report.gaps.left_out,
            unknown: report.unknown.rows.into_iter().map(Gap::new).collect(),
            unknown_more: report.unknown.left_out,
            not_scheduled: report.not_scheduled.into_iter().map(Unscheduled::new).collect(),
            not_kept_here: report.not_kept_here,
            missing_s: missing.as_secs_f64(),
            unexplained: unexplained.0,
            unexplained_s: unexplained.1.as_secs_f64(),
            shorter: shorter.0,
            shorter_s: shorter.1.as_secs_f64(),
            expired_s: expired.as_secs_f64(),
        }
    }
}

impl Gap {
    fn new(row: Row) -> Self {
        Self {
            period: Period::new(row.start, row.end),
            camera: row.stream.camera().to_owned(),
            stream: row.stream.stream().to_owned(),
            site: row.site,
            cause: row.cause.map(cause_name),
            detail: row.detail,
            ongoing: row.ongoing,
            recorded_instead: row.instead.map(|stream| stream.stream().to_owned()),
        }
    }
}

impl Unscheduled {
    fn new((site, stream, detail): (SiteId, StreamId, String)) -> Self {
        Self { site, camera: stream.camera().to_owned(), stream: stream.stream().to_owned(), detail }
    }
}
