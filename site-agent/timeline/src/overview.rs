//! A timeline without its single segments. Its cost depends on how much has happened, not on how much was recorded.

use std::ops::Range;

use api::footage::OtherDevicePeriod;
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, DoubtedFootage, Result};
use wire::{LedgerId, OriginKind, RangeSet, SiteId, StreamId, TimeRange, UnixMicros};

use super::facts::{Detail, FactsQuery, StreamFacts, TimelineContext};
use super::runs::SiteRunIndex;
use crate::coverage::{SummarySpan, UnseenPeriod, coverage_spans, mark_unseen, summary};

/// A summary of a stream's timeline in a range of time.
pub struct Overview {
    /// The parts of the range, with the same times, states and causes as in the [`summary`] of the [`timeline`](super::timeline).
    pub spans: Vec<SummarySpan>,
    /// Times of which a standby's footage is here and the site's isn't, in order. A partner is no standby.
    pub standby: Vec<TimeRange>,
    /// Times whose pictures are from another device than the camera, in order.
    pub other_devices: Vec<OtherDevicePeriod>,
    /// The footage whose times are wrong or may be. See [`Timeline::doubted`](super::Timeline::doubted).
    pub doubted: Vec<DoubtedFootage>,
}

/// Calculates the overview of a range from one archive alone.
pub fn overview(
    runs: &SiteRunIndex<'_>,
    tails: &dyn UnfinishedSegments,
    (site, stream): (&SiteId, &StreamId),
    range: TimeRange,
    context: TimelineContext,
) -> Result<Overview> {
    let facts =
        StreamFacts::read(runs, tails, site, &FactsQuery::new(stream, range, Detail::Condensed, &context))?;
    Ok(Overview::of(facts, &[], range, context))
}

impl Overview {
    /// Calculates an overview from condensed facts. `unseen` has the times for which an archive can't be asked.
    pub(crate) fn of(
        mut facts: StreamFacts,
        unseen: &[UnseenPeriod],
        range: TimeRange,
        context: TimelineContext,
    ) -> Self {
        let other_devices = OtherDevicePeriod::joined(std::mem::take(&mut facts.other_devices), range);
        let is_live = |ledger: &LedgerId| ledger.origin.kind() == OriginKind::Recorder;
        let by_standby = |ledger: &LedgerId| is_live(ledger) && facts.standbys.contains(&ledger.origin);
        let by_site = present_offsets(&facts, range, |ledger| is_live(ledger) && !by_standby(ledger));
        let standby = to_times(&present_offsets(&facts, range, by_standby).difference(&by_site), range);
        let doubted = facts.doubted.clone();
        let spans = mark_unseen(coverage_spans(&context.history(facts), range), unseen);
        Self { spans: summary(&spans), standby, other_devices, doubted }
    }
}

/// Returns the times in `range` of which complete segments are here, in order.
pub fn recorded_periods(
    archive: &ArchiveReader,
    stream: (&SiteId, &StreamId),
    range: TimeRange,
) -> Result<Vec<TimeRange>> {
    let mut facts = StreamFacts::default();
    facts.read_condensed(archive, stream, range, &[])?;
    Ok(to_times(&present_offsets(&facts, range, |_| true), range))
}

/// Returns the times of the `wanted` ledgers' footage that is here, finished or not, in microseconds after the start of `range`.
fn present_offsets(facts: &StreamFacts, range: TimeRange, wanted: impl Fn(&LedgerId) -> bool) -> RangeSet {
    let present = facts
        .recordings
        .iter()
        .filter(|recording| recording.present)
        .map(|recording| (&recording.ledger, recording.start, recording.end));
    let all = present.chain(facts.tails.iter().map(|tail| (&tail.ledger, tail.start, tail.end)));
    let offset = |at: UnixMicros| at.min(range.end).max(range.start).0.abs_diff(range.start.0);
    all.filter(|(ledger, ..)| wanted(ledger)).map(|(_, start, end)| offset(start)..offset(end)).collect()
}

/// Turns microseconds after the start of `range` back into times.
fn to_times(offsets: &RangeSet, range: TimeRange) -> Vec<TimeRange> {
    let at = |offset| UnixMicros(range.start.0.saturating_add_unsigned(offset));
    offsets.iter().map(|Range { start, end }| TimeRange::new(at(start), at(end))).collect()
}

#[cfg(test)]
mod tests;
