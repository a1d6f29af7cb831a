//! Finds gaps stream by stream.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::footage::{FootageSource, Unscheduled};
use archive::Result;
use timeline::coverage::{Counted, GapCause, SummarySpan, is_replaced_by};
use wire::{SiteId, StreamId, TimeRange, UnixMicros};

use super::Row;
use super::report::{Report, Totals};
use crate::context::app::ApiState;
use crate::http::error::{ApiError, ErrorKind};
use crate::timeline::sources::source_here;

/// A gap at the end of a range goes on if the range ends within this time of now.
const ONGOING_WITHIN: Duration = Duration::from_secs(120);

/// Searches a range, which must not end after `now`, until `is_unwanted` returns true. Gaps shorter than `min` are only counted.
pub(super) fn collect(
    shared: &ApiState,
    streams: &[(SiteId, StreamId)],
    range: TimeRange,
    (now, min): (UnixMicros, Duration),
    is_unwanted: &dyn Fn() -> bool,
) -> std::result::Result<Report, ApiError> {
    let mut report = Report { streams: streams.len(), ..Report::default() };
    for of_site in streams.chunk_by(|one, next| one.0 == next.0) {
        let footage = shared.site_footage(&of_site[0].0);
        for key in of_site {
            if is_unwanted() {
                return Err(ApiError::new(ErrorKind::Busy, "the client has disconnected"));
            }
            report.add(key, &shared.overview(&footage, (&key.0, &key.1), range)?.account, range, (now, min));
        }
    }
    report.gaps.sort();
    report.unknown.sort();
    find_instead(shared, &shared.known(), report.gaps.rows_mut(), now)?;
    Ok(report)
}

impl Report {
    fn add(
        &mut self,
        (site, stream): &(SiteId, StreamId),
        stretches: &[SummarySpan],
        range: TimeRange,
        (now, min): (UnixMicros, Duration),
    ) {
        let is_now = now.since(range.end) < ONGOING_WITHIN;
        let is_missing = |stretch: &SummarySpan| matches!(stretch.counted(now), Counted::Missing(_));
        let unscheduled = |stretch: &&SummarySpan| stretch.counted(now) == Counted::NotDue;
        let never: Duration = stretches.iter().filter(unscheduled).map(SummarySpan::duration).sum();
        if let Some(last) = stretches.last().filter(|_| never == range.end.since(range.start)) {
            self.not_scheduled.push(Unscheduled {
                site: site.clone(),
                camera: stream.camera().to_owned(),
                stream: stream.stream().to_owned(),
                detail: last.detail.clone(),
            });
        }
        let ongoing =
            stretches.iter().rfind(|stretch| stretch.counted(now) != Counted::TooRecent).filter(|_| is_now);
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
                } else if stretch.counted(now) == Counted::Unknown {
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
fn find_instead(
    shared: &ApiState,
    known: &BTreeSet<(SiteId, StreamId)>,
    rows: &mut [Row],
    now: UnixMicros,
) -> Result<()> {
    let (known, mut sites) = (Vec::from_iter(known), BTreeMap::new());
    for row in rows {
        let of_site = known[known.partition_point(|(site, _)| *site < row.site)..].iter();
        let others = of_site
            .take_while(|(site, _)| *site == row.site)
            .filter(|(_, stream)| stream.camera() == row.stream.camera() && *stream != row.stream);
        for (site, stream) in others {
            let footage = sites.entry(site).or_insert_with(|| shared.site_footage(site));
            let spans = shared.overview(footage, (site, stream), TimeRange::new(row.start, row.end))?.account;
            let recorded = spans.iter().filter(|span| span.counted(now) == Counted::Recorded);
            let recorded: Duration = recorded.map(SummarySpan::duration).sum();
            if is_replaced_by(row.end.since(row.start), recorded) {
                row.instead = Some(stream.clone());
                break;
            }
        }
    }
    Ok(())
}
