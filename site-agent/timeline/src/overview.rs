//! A timeline without its single segments. Its cost depends on how much has happened, not on how much was recorded.

use std::ops::Range;

use api::footage::OtherDevicePeriod;
use wire::{LedgerId, OriginKind, RangeSet, SiteId, StreamId, TimeRange, UnixMicros};

use super::facts::{Detail, FactsQuery, StreamFacts, TimelineContext};
use super::runs::SiteRunIndex;
use crate::coverage::{SummarySpan, UnseenPeriod, coverage_spans, mark_unseen, summary};
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, DoubtedFootage, Result};

pub struct Overview {
    /// The same times, states and causes as in the [`summary`] of the [`timeline`](super::timeline).
    pub spans: Vec<SummarySpan>,
    /// Times of which a standby's footage is here and the site's isn't, in order. A partner is no standby.
    pub standby: Vec<TimeRange>,
    /// Times whose pictures are from another device than the camera, in order.
    pub other_devices: Vec<OtherDevicePeriod>,
    /// See [`Timeline::doubted`](super::Timeline::doubted).
    pub doubted: Vec<DoubtedFootage>,
}

/// By one archive alone.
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
    pub(crate) fn of(
        mut facts: StreamFacts,
        unseen: &[UnseenPeriod],
        range: TimeRange,
        context: TimelineContext,
    ) -> Self {
        let other_devices = OtherDevicePeriod::joined(std::mem::take(&mut facts.other_devices), range);
        let is_live = |ledger: &LedgerId| ledger.origin.kind() == OriginKind::Recorder;
        let by_standby = |ledger: &LedgerId| is_live(ledger) && facts.standbys.contains(&ledger.origin);
        let by_site = footage(&facts, range, |ledger| is_live(ledger) && !by_standby(ledger));
        let standby = periods(&footage(&facts, range, by_standby).difference(&by_site), range);
        let doubted = facts.doubted.clone();
        let spans = mark_unseen(coverage_spans(&context.history(facts), range), unseen);
        Self { spans: summary(&spans), standby, other_devices, doubted }
    }
}

/// The times in `range` of which complete segments are here, in order.
pub fn recorded_periods(
    archive: &ArchiveReader,
    stream: (&SiteId, &StreamId),
    range: TimeRange,
) -> Result<Vec<TimeRange>> {
    let mut facts = StreamFacts::default();
    facts.read_condensed(archive, stream, range, &[])?;
    Ok(periods(&footage(&facts, range, |_| true), range))
}

/// The footage of some ledgers that is here, in microseconds after `from`.
fn footage(history: &StreamFacts, range: TimeRange, wanted: impl Fn(&LedgerId) -> bool) -> RangeSet {
    let present =
        history.recordings.iter().filter(|one| one.present).map(|one| (&one.ledger, one.start, one.end));
    let all = present.chain(history.tails.iter().map(|tail| (&tail.ledger, tail.start, tail.end)));
    let offset = |at: UnixMicros| at.min(range.end).max(range.start).0.abs_diff(range.start.0);
    all.filter(|(ledger, ..)| wanted(ledger)).map(|(_, start, end)| offset(start)..offset(end)).collect()
}

fn periods(offsets: &RangeSet, range: TimeRange) -> Vec<TimeRange> {
    let at = |offset| UnixMicros(range.start.0.saturating_add_unsigned(offset));
    offsets.iter().map(|Range { start, end }| TimeRange::new(at(start), at(end))).collect()
}

#[cfg(test)]
mod tests;
