//! The response: the worst gaps first, and totals.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use api::footage::{Gap, Gaps, Period, Unscheduled};
use timeline::coverage::cause_name;
use wire::{SiteId, TimeRange, UnixMicros};

use super::Row;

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
    pub(super) not_scheduled: Vec<Unscheduled>,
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
    pub(super) from_card: Duration,
    pub(super) from_partner: Duration,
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

impl Report {
    /// The rows must have been sorted.
    pub(super) fn into_answer(self, time: TimeRange) -> Gaps {
        let Totals { missing, unexplained, shorter, expired, from_card, from_partner } = self.totals;
        Gaps {
            range: Period::new(time.start, time.end),
            cameras: self.streams,
            gaps: self.gaps.rows.into_iter().map(describe).collect(),
            gaps_more: self.gaps.left_out,
            unknown: self.unknown.rows.into_iter().map(describe).collect(),
            unknown_more: self.unknown.left_out,
            incidents: Vec::new(),
            not_scheduled: self.not_scheduled,
            not_kept_here: self.not_kept_here,
            missing_s: missing.as_secs_f64(),
            unexplained: unexplained.0,
            unexplained_s: unexplained.1.as_secs_f64(),
            shorter: shorter.0,
            shorter_s: shorter.1.as_secs_f64(),
            expired_s: expired.as_secs_f64(),
            from_card_s: from_card.as_secs_f64(),
            from_partner_s: from_partner.as_secs_f64(),
            names: Default::default(),
        }
        .grouped()
    }
}

fn describe(row: Row) -> Gap {
    Gap {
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
