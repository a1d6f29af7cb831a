//! Finds the other streams of a camera that have footage which the requested one lacks here.
//!
//! Only the footage counts, not a stream's policy: on a thin line, what a site sends changes from minute to minute.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use api::footage::{LeftOut, StandInPeriod};
use playback::StreamFootage;
use playback::export::{ExportError, RecorderChoice, Selection};
use playback::still::require_footage;
use timeline::coverage::{CoverageState, SummarySpan};
use wire::{RangeSet, SiteId, StreamId, TimeRange, UnixMicros};

use crate::context::app::ApiState;

/// Streams begin and end at different keyframes, so a shorter difference is no reason for a player to change the stream.
const LENGTH_MIN_US: u64 = 2_000_000;
/// Two streams give the same picture different times, so a shorter difference isn't a picture that only one of them has.
const PICTURE_MIN_US: u64 = 250_000;
/// The most streams of one camera that are read besides the requested one.
const OTHERS_MAX: usize = 7;

/// A stream that can be exported for some of the time that the requested one lacks.
pub(crate) struct StandIn {
    pub(crate) stream: StreamId,
    /// The length of the footage that only it has.
    pub(crate) adds: Duration,
}

/// The microseconds of a range for which no stream has been found yet.
pub(crate) struct Uncovered(RangeSet);

impl Uncovered {
    pub(crate) fn new(range: TimeRange, covered: &RangeSet) -> Self {
        Self(long_enough(&times([range]).difference(covered)))
    }

    /// The range from its first moment to its last, unless everything is covered.
    pub(crate) fn extent(&self) -> Option<TimeRange> {
        Some(TimeRange::new(instant(self.0.first()?), instant(self.0.iter().next_back()?.end)))
    }

    fn within(&self, footage: &RangeSet) -> RangeSet {
        long_enough(&self.0.intersection(footage))
    }

    /// Takes out what a stream has. Returns those periods, joined where they are at most `resolution` apart.
    pub(crate) fn cover(
        &mut self,
        stream: &str,
        footage: &RangeSet,
        resolution: Duration,
    ) -> Vec<StandInPeriod> {
        let covered = self.within(footage);
        self.0 = self.0.difference(&covered);
        let mut periods: Vec<StandInPeriod> = Vec::new();
        for range in covered.iter() {
            let from_us = instant(range.start);
            let to_us = instant(range.end);
            match periods.last_mut() {
                Some(last) if from_us.since(last.to_us) <= resolution => last.to_us = to_us,
                _ => periods.push(StandInPeriod { from_us, to_us, stream: stream.to_owned() }),
            }
        }
        periods
    }
}

/// The times that can be played, which include unfinished segments.
pub(crate) fn playable(spans: &[SummarySpan]) -> RangeSet {
    let here =
        spans.iter().filter(|span| matches!(span.state, CoverageState::Recorded | CoverageState::Tail));
    times(here.map(|span| TimeRange::new(span.start, span.end)))
}

/// What an export of one stream would have, and what it would leave out.
#[derive(Default)]
pub(crate) struct Exportable {
    pub(crate) here: RangeSet,
    pub(crate) left_out: Vec<LeftOut>,
}

impl Exportable {
    pub(crate) fn of(
        footage: &StreamFootage<'_>,
        range: TimeRange,
        choice: Option<&RecorderChoice>,
    ) -> Result<Self, ExportError> {
        let selection = match Selection::make(footage, range, choice) {
            Err(ExportError::NoSuchRecorder(_)) => return Ok(Self::default()),
            selection => selection?,
        };
        let finished =
            selection.timeline.spans.iter().filter(|span| span.what.state() == CoverageState::Recorded);
        Ok(Self {
            here: times(finished.map(|span| span.time())),
            left_out: selection.left_out(footage.stream.camera()),
        })
    }
}

/// The microseconds of these periods.
pub(crate) fn times(periods: impl IntoIterator<Item = TimeRange>) -> RangeSet {
    let micros = |at: UnixMicros| u64::try_from(at.0).unwrap_or(0);
    periods.into_iter().map(|time| micros(time.start)..micros(time.end)).collect()
}

/// The reverse of [`times`].
pub(crate) fn periods(times: &RangeSet) -> impl Iterator<Item = TimeRange> {
    times.iter().map(|range| TimeRange::new(instant(range.start), instant(range.end)))
}

fn instant(micros: u64) -> UnixMicros {
    UnixMicros(i64::try_from(micros).unwrap_or(i64::MAX))
}

fn long_enough(times: &RangeSet) -> RangeSet {
    times.iter().filter(|range| range.end - range.start >= LENGTH_MIN_US).collect()
}

/// Those differences between two streams that are long enough to have a picture.
pub(crate) fn with_pictures(times: &RangeSet) -> RangeSet {
    times.iter().filter(|range| range.end - range.start >= PICTURE_MIN_US).collect()
}

impl ApiState {
    /// The camera's other streams among `known`. The one with the most bytes counts as the best, and comes first.
    pub(crate) fn other_streams(
        &self,
        known: &BTreeSet<(SiteId, StreamId)>,
        (site, stream): (&SiteId, &StreamId),
    ) -> Vec<StreamId> {
        let of_site = known.iter().filter(|(at, _)| at == site).map(|(_, other)| other);
        let others = of_site.filter(|other| other.camera() == stream.camera() && *other != stream);
        let mut others: Vec<StreamId> = others.take(OTHERS_MAX).cloned().collect();
        others.sort_by_cached_key(|other| Reverse(self.bytes_of(site, other)));
        others
    }

    fn bytes_of(&self, site: &SiteId, stream: &StreamId) -> u64 {
        let here = self
            .served
            .archive
            .map_site_ledgers(site, |ledger, record| (ledger.stream == *stream).then_some(record.bytes));
        let elsewhere = self.served.cameras.footage_elsewhere();
        let elsewhere = elsewhere.iter().filter(|((at, of), _)| at == site && of == stream);
        elsewhere.map(|(_, summary)| summary.bytes).chain(here).fold(0, u64::saturating_add)
    }

    /// The stream that would add the most seconds to an export of this footage.
    pub(crate) fn stand_in_for_export(
        &self,
        footage: &StreamFootage<'_>,
        range: TimeRange,
        choice: Option<&RecorderChoice>,
    ) -> Result<Option<StandIn>, ExportError> {
        let others = self.other_streams(&self.known(), (footage.site, footage.stream));
        if others.is_empty() {
            return Ok(None);
        }
        let own = Exportable::of(footage, range, choice)?;
        let lacking = times([range]).difference(&own.here);
        let left_out = times(own.left_out.iter().map(LeftOut::time));
        let mut found = Vec::new();
        for stream in others.into_iter().filter(|_| !lacking.is_empty()) {
            match Exportable::of(&self.footage(footage.site, &stream, footage.sight.clone()), range, choice) {
                Ok(Exportable { here, .. }) => {
                    let adds =
                        with_pictures(&lacking.intersection(&here)).union(&left_out.intersection(&here));
                    found.push(StandIn { stream, adds: Duration::from_micros(adds.len()) })
                }
                // That is no reason to refuse the requested stream.
                Err(error) => {
                    tracing::warn!(site = %footage.site, %stream, %error, "can't add this stream to an export")
                }
            }
        }
        Ok(found.into_iter().filter(|one| !one.adds.is_zero()).min_by_key(|one| Reverse(one.adds.as_secs())))
    }

    /// The best other stream with a picture of that time, if this footage has none.
    pub(crate) fn stand_in_for_still(&self, footage: &StreamFootage<'_>, at: UnixMicros) -> Option<StreamId> {
        require_footage(footage, at).err()?;
        let has_picture = |other: &StreamId| {
            require_footage(&self.footage(footage.site, other, footage.sight.clone()), at).is_ok()
        };
        self.other_streams(&self.known(), (footage.site, footage.stream)).into_iter().find(has_picture)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000;
    const MINUTE: TimeRange = TimeRange::from_micros(0, 60 * SECOND);

    fn footage(seconds: &[(i64, i64)]) -> RangeSet {
        times(seconds.iter().map(|(from, to)| TimeRange::from_micros(from * SECOND, to * SECOND)))
    }

    fn cover(uncovered: &mut Uncovered, seconds: &[(i64, i64)], resolution_s: u64) -> Vec<(i64, i64)> {
        let periods = uncovered.cover("sub", &footage(seconds), Duration::from_secs(resolution_s));
        periods.iter().map(|period| (period.from_us.0 / SECOND, period.to_us.0 / SECOND)).collect()
    }

    #[test]
    fn each_stream_stands_in_only_where_no_better_one_has_footage() {
        let mut uncovered = Uncovered::new(MINUTE, &footage(&[(10, 20)]));
        assert_eq!(cover(&mut uncovered, &[(5, 30)], 0), [(5, 10), (20, 30)]);
        assert_eq!(cover(&mut uncovered, &[(0, 50)], 0), [(0, 5), (30, 50)]);
        assert_eq!(uncovered.extent(), Some(TimeRange::new(UnixMicros(50 * SECOND), MINUTE.end)));
    }

    #[test]
    fn a_stream_that_resumes_a_keyframe_earlier_does_not_stand_in() {
        let mut uncovered = Uncovered::new(MINUTE, &footage(&[(0, 20), (31, 60)]));
        assert!(cover(&mut uncovered, &[(0, 20), (30, 60)], 0).is_empty());
    }

    #[test]
    fn periods_that_a_picture_cannot_tell_apart_are_joined() {
        let mut uncovered = Uncovered::new(MINUTE, &footage(&[(10, 13), (30, 50)]));
        assert_eq!(cover(&mut uncovered, &[(0, 60)], 5), [(0, 30), (50, 60)]);
    }
}
