//! Finds gaps stream by stream. Most of a timeline is footage, which is skipped using only the time index.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use archive::coverage::{CoverageState, GapCause, SummarySpan, summary};
use archive::timeline::runs::SiteRuns;
use archive::timeline::{RuntimeContext, timeline_of};
use archive::{Archive, FootageFilter, Result};
use wire::{LedgerId, SiteId, StreamId, UnixMicros};

use super::Row;
use super::report::{Report, Totals};
use crate::app::ApiState;
use crate::camera_info::StreamInfo;
use crate::error::{ApiError, ErrorKind};

/// Holes that are closer together are processed as one.
const NEAR: Duration = Duration::from_secs(300);
/// Entries for segments and gaps are written within about a minute. If there is none after this time, the state is reported as
/// unknown.
const TOLD_WITHIN: Duration = Duration::from_secs(120);
/// Fraction of a gap that another stream of the camera must cover to be reported as a replacement.
const INSTEAD: f64 = 0.9;

type Range = (UnixMicros, UnixMicros);

/// Searches a range, which must not end after `now`, until `is_unwanted` returns true. Gaps shorter than `min` are only counted.
pub(super) fn collect(
    shared: &ApiState,
    streams: &[(SiteId, StreamId)],
    range: Range,
    (now, min): (UnixMicros, Duration),
    is_unwanted: &dyn Fn() -> bool,
) -> std::result::Result<Report, ApiError> {
    let archive = &shared.served.archive;
    let (sites, reported) = (SiteRuns::of_all(archive), reported(shared));
    let nothing = SiteRuns::empty(archive);
    let mut report = Report { streams: streams.len(), ..Report::default() };
    for key in streams {
        if is_unwanted() {
            return Err(ApiError::new(ErrorKind::Busy, "the client has disconnected"));
        }
        let present = shared.present(&key.0, &key.1, reported.get(key), now);
        let runs = sites.get(&key.0).unwrap_or(&nothing);
        let holes = archive.times_without_footage(&key.0, &key.1, range, shared.served.role.footage())?;
        let stretches = stretches(shared, runs, key, holes, &present)?;
        let is_now = now.since(range.1) < TOLD_WITHIN;
        report.add(key, &stretches, range, (min, is_now));
    }
    report.gaps.sort();
    report.unknown.sort();
    find_instead(archive, &shared.known(), report.gaps.rows_mut())?;
    Ok(report)
}

fn reported(shared: &ApiState) -> BTreeMap<(SiteId, StreamId), StreamInfo> {
    let cameras = shared.served.cameras.cameras().into_iter();
    let streams = cameras.flat_map(|camera| {
        let site = camera.site;
        camera.streams.into_iter().map(move |info| ((site.clone(), info.stream.clone()), info))
    });
    streams.collect()
}

/// The parts of the timeline without footage.
fn stretches(
    shared: &ApiState,
    runs: &SiteRuns<'_>,
    (site, stream): &(SiteId, StreamId),
    holes: Vec<Range>,
    present: &RuntimeContext,
) -> Result<Vec<SummarySpan>> {
    let (archive, tails) = (&shared.served.archive, &*shared.served.tails);
    let mut stretches = Vec::new();
    for part in together(holes) {
        let timeline = timeline_of((archive, runs), tails, (site, stream), part, present.clone())?;
        stretches.extend(summary(&timeline.spans));
    }
    Ok(stretches)
}

/// What is known of a stream besides its footage.
pub(crate) struct Stretches {
    /// Parts of the timeline around every time without footage. The rest was recorded.
    pub(crate) stretches: Vec<SummarySpan>,
    /// Times at which only a standby recorded.
    pub(crate) standby: Vec<Range>,
}

/// The ledgers of one site. Finding them takes a pass over those of all sites, so its cameras share the result.
pub(crate) struct SiteLedgers<'a> {
    runs: SiteRuns<'a>,
    /// Each ledger, whether a standby wrote it, and its time.
    periods: Vec<(LedgerId, bool, Range)>,
}

impl<'a> SiteLedgers<'a> {
    pub(crate) fn of(archive: &'a Archive, site: &SiteId) -> Self {
        let periods = archive.map_ledgers(|ledger, record| {
            (record.site == site.as_str() && record.next > 0)
                .then(|| (ledger.clone(), record.standby, (record.opened(), UnixMicros(record.last_us))))
        });
        Self { runs: SiteRuns::of(archive, site), periods }
    }
}

pub(crate) fn camera_states(
    shared: &ApiState,
    SiteLedgers { runs, periods }: &SiteLedgers<'_>,
    (site, stream): (&SiteId, &StreamId),
    range: Range,
) -> Result<Stretches> {
    let now = wire::clock::wall();
    let key = (site.clone(), stream.clone());
    let info = shared.served.cameras.stream_info(site, stream);
    let present = shared.present(site, stream, info.as_ref(), now);
    let holes = shared.footage.holes(&shared.served.archive, &key, range)?;
    let stretches = stretches(shared, runs, &key, holes, &present)?;
    let tails = shared.served.tails.tails(site, stream);
    let ledgers = periods.iter().filter(|(ledger, ..)| ledger.stream == *stream);
    let ledgers = ledgers.filter_map(|(ledger, by_standby, (opened, last))| {
        let unfinished = tails.iter().filter(|tail| tail.ledger == *ledger).map(|tail| tail.end);
        let (start, end) = (range.0.max(*opened), range.1.min(unfinished.fold(*last, UnixMicros::max)));
        (start < end).then_some((*by_standby, (start, end)))
    });
    let (by_standby, by_site): (Vec<_>, Vec<_>) = ledgers.partition(|(standby, _)| *standby);
    let mut standby: Vec<Range> = by_standby.into_iter().map(|(_, times)| times).collect();
    for (_, (start, end)) in by_site {
        standby = standby
            .into_iter()
            .flat_map(|(from, to)| [(from, to.min(start)), (from.max(end), to)])
            .filter(|(from, to)| from < to)
            .collect();
    }
    Ok(Stretches { stretches, standby })
}

fn together(holes: Vec<Range>) -> Vec<Range> {
    let mut parts: Vec<Range> = Vec::new();
    for (start, end) in holes {
        match parts.last_mut() {
            Some(last) if start.since(last.1) < NEAR => last.1 = end,
            _ => parts.push((start, end)),
        }
    }
    parts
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
        (from, to): Range,
        (min, is_now): (Duration, bool),
    ) {
        let unscheduled = |stretch: &&SummarySpan| stretch.cause == Some(GapCause::NotScheduled);
        let never: Duration = stretches.iter().filter(unscheduled).map(SummarySpan::duration).sum();
        if let Some(last) = stretches.last().filter(|_| never == to.since(from)) {
            self.not_scheduled.push((site.clone(), stream.clone(), last.detail.clone()));
        }
        let ongoing = stretches.last().filter(|last| is_now && last.end == to).and_then(|_| {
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
                } else if stretch.cause == Some(GapCause::Expired) {
                    self.totals.expired += stretch.duration();
                } else if stretch.state == CoverageState::Pending && stretch.duration() >= TOLD_WITHIN {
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
fn find_instead(archive: &Archive, known: &BTreeSet<(SiteId, StreamId)>, rows: &mut [Row]) -> Result<()> {
    for row in rows {
        let others = known.iter().filter(|(site, stream)| {
            *site == row.site && stream.camera() == row.stream.camera() && *stream != row.stream
        });
        for (site, stream) in others {
            let holes =
                archive.times_without_footage(site, stream, (row.start, row.end), FootageFilter::Held)?;
            let missing: Duration = holes.into_iter().map(|(start, end)| end.since(start)).sum();
            if missing.as_secs_f64() <= (1.0 - INSTEAD) * row.end.since(row.start).as_secs_f64() {
                row.instead = Some(stream.clone());
                break;
            }
        }
    }
    Ok(())
}
