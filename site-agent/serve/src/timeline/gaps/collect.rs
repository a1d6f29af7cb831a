//! Finds gaps stream by stream.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::footage::{FootageSource, Unscheduled};
use archive::Result;
use timeline::coverage::{CoverageState, GapCause, SummarySpan};
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::Row;
use super::report::{Report, Totals};
use crate::context::app::ApiState;
use crate::http::error::{ApiError, ErrorKind};
use crate::timeline::sources::source_here;

/// Entries for segments and gaps are written within about a minute. If there is none after this time, the state is reported as
/// unknown.
const TOLD_WITHIN: Duration = Duration::from_secs(120);
/// Fraction of a gap that another stream of the camera must cover to be reported as a replacement.
const INSTEAD: f64 = 0.9;

/// Searches a range, which must not end after `now`, until `is_unwanted` returns true. Gaps shorter than `min` are only counted.
pub(super) fn collect(
    shared: &ApiState,
    streams: &[(SiteId, StreamId)],
    range: TimeRange,
    (now, min): (UnixMicros, Duration),
    is_unwanted: &dyn Fn() -> bool,
) -> std::result::Result<Report, ApiError> {
    let mut report = Report { streams: streams.len(), ..Report::default() };
    let is_now = now.since(range.end) < TOLD_WITHIN;
    for of_site in streams.chunk_by(|one, next| one.0 == next.0) {
        let footage = shared.site_footage(&of_site[0].0);
        for key in of_site {
            if is_unwanted() {
                return Err(ApiError::new(ErrorKind::Busy, "the client has disconnected"));
            }
            report.add(key, &shared.overview(&footage, (&key.0, &key.1), range)?.spans, range, (min, is_now));
        }
    }
    report.gaps.sort();
    report.unknown.sort();
    find_instead(shared, &shared.known(), report.gaps.rows_mut())?;
    Ok(report)
}

/// Whether footage is missing that should exist.
fn is_missing(stretch: &SummarySpan) -> bool {
    stretch.state == CoverageState::Gap
        && !matches!(stretch.cause, Some(GapCause::NotScheduled | GapCause::Expired))
}

impl Report {
    fn add(
        &mut self,
        (site, stream): &(SiteId, StreamId),
        stretches: &[SummarySpan],
        range: TimeRange,
        (min, is_now): (Duration, bool),
    ) {
        let unscheduled = |stretch: &&SummarySpan| stretch.cause == Some(GapCause::NotScheduled);
        let never: Duration = stretches.iter().filter(unscheduled).map(SummarySpan::duration).sum();
        if let Some(last) = stretches.last().filter(|_| never == range.end.since(range.start)) {
            self.not_scheduled.push(Unscheduled {
                site: site.clone(),
                camera: stream.camera().to_owned(),
                stream: stream.stream().to_owned(),
                detail: last.detail.clone(),
            });
        }
        let ongoing = stretches.last().filter(|last| is_now && last.end == range.end).and_then(|_| {
            let unreported = |stretch: &&SummarySpan| {
                stretch.state == CoverageState::Pending && stretch.duration() < TOLD_WITHIN
            };
            stretches.iter().rev().find(|stretch| !unreported(stretch))
        });
        let row = |stretch: &SummarySpan| Row {
            site: site.clone(),
            stream: stream.clone(),
            start: stretch.start,
            end: stretch.end,
            cause: stretch.cause,
            detail: stretch.detail.clone(),
            ongoing: ongoing.is_some_and(|ongoing| ongoing.start == stretch.start),
            instead: None,
        };
        // The cause can change during an outage.
        let follows = |one: &SummarySpan, next: &SummarySpan| {
            is_missing(one) && is_missing(next) && one.end == next.start
        };
        for outage in stretches.chunk_by(follows) {
            let is_short = outage.iter().map(SummarySpan::duration).sum::<Duration>() < min;
            for stretch in outage {
                if is_missing(stretch) {
                    self.totals.count(stretch, is_short);
                    if !is_short {
                        self.gaps.add(row(stretch));
                    }
                } else if let Some(source) = source_here(stretch) {
                    *match source {
                        FootageSource::Card => &mut self.totals.from_card,
                        FootageSource::Partner => &mut self.totals.from_partner,
                    } += stretch.duration();
                } else if stretch.cause == Some(GapCause::Expired) {
                    self.totals.expired += stretch.duration();
                } else if stretch.state == CoverageState::Elsewhere
                    || (stretch.state == CoverageState::Pending && stretch.duration() >= TOLD_WITHIN)
                {
                    self.unknown.add(row(stretch));
                }
            }
        }
    }
}

impl Totals {
    fn count(&mut self, stretch: &SummarySpan, is_short: bool) {
        let length = stretch.duration();
        self.missing += length;
        if stretch.cause == Some(GapCause::Unspecified) {
            self.unexplained = (self.unexplained.0 + 1, self.unexplained.1 + length);
        }
        if is_short {
            self.shorter = (self.shorter.0 + 1, self.shorter.1 + length);
        }
    }
}

/// Finds other streams of the camera that cover a gap: a standby may record a smaller stream than the site.
fn find_instead(shared: &ApiState, known: &BTreeSet<(SiteId, StreamId)>, rows: &mut [Row]) -> Result<()> {
    let (known, mut sites) = (Vec::from_iter(known), BTreeMap::new());
    for row in rows {
        let of_site = known[known.partition_point(|(site, _)| *site < row.site)..].iter();
        let others = of_site
            .take_while(|(site, _)| *site == row.site)
            .filter(|(_, stream)| stream.camera() == row.stream.camera() && *stream != row.stream);
        for (site, stream) in others {
            let footage = sites.entry(site).or_insert_with(|| shared.site_footage(site));
            let spans = shared.overview(footage, (site, stream), TimeRange::new(row.start, row.end))?.spans;
            let recorded = spans.iter().filter(|span| span.state == CoverageState::Recorded);
            let recorded: Duration = recorded.map(SummarySpan::duration).sum();
            if recorded >= row.end.since(row.start).mul_f64(INSTEAD) {
                row.instead = Some(stream.clone());
                break;
            }
        }
    }
    Ok(())
}
