//! A timeline without its single segments. Its cost depends on how much has happened, not on how much was recorded.

use api::footage::OtherDevicePeriod;
use archive::unfinished::UnfinishedSegments;
use archive::{ArchiveReader, DoubtedFootage, Result};
use wire::{LedgerId, OriginKind, RangeSet, SiteId, StreamId, TimeRange};

use super::facts::{Detail, FactsQuery, StreamFacts, TimelineContext};
use super::runs::SiteRunIndex;
use crate::coverage::{
    SummarySpan, UnseenPeriod, coverage_spans, mark_unknown, mark_unseen, micros, summary,
};

/// A summary of a stream's timeline in a range of time.
#[derive(Default)]
pub struct Overview {
    /// The parts of the range, with the same times, states and causes as in the [`summary`] of the [`timeline`](super::timeline).
    pub spans: Vec<SummarySpan>,
    /// The parts of the range by what was recorded, each of which is [counted](SummarySpan::counted) in one way. Unlike in
    /// `spans`, a time that is known to be recorded stays so while a node that may have its footage is down.
    pub account: Vec<SummarySpan>,
    /// Times whose footage is here, or was at the hub until it expired, in order.
    pub kept: Vec<TimeRange>,
    /// Times that a standby has recorded and the site hasn't, in order, also if that footage has expired.
    pub taken_over: Vec<TimeRange>,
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
        let by_site = |ledger: &LedgerId| is_live(ledger) && !by_standby(ledger);
        let standby = present_times(&facts, by_standby).difference(&present_times(&facts, by_site));
        let taken_over = recorded_times(&facts, by_standby).difference(&recorded_times(&facts, by_site));
        let present = present_times(&facts, |_| true);
        let doubted = facts.doubted.clone();
        let history = context.history(facts);
        let spans = coverage_spans(&history, range);
        Self {
            account: summary(&mark_unknown(spans.clone(), unseen)),
            spans: summary(&mark_unseen(spans, unseen)),
            kept: within(&present.union(&history.expired_at_hub()), range),
            taken_over: within(&taken_over, range),
            standby: within(&standby, range),
            other_devices,
            doubted,
        }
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
    Ok(within(&present_times(&facts, |_| true), range))
}

/// Returns the times of the `wanted` ledgers' footage that is here, finished or not, in microseconds.
fn present_times(facts: &StreamFacts, wanted: impl Fn(&LedgerId) -> bool) -> RangeSet {
    let present = facts.recordings.iter().filter(|recording| recording.present);
    let present = present.map(|recording| (&recording.ledger, recording.start, recording.end));
    let all = present.chain(facts.tails.iter().map(|tail| (&tail.ledger, tail.start, tail.end)));
    all.filter(|(ledger, ..)| wanted(ledger)).map(|(_, start, end)| micros(start)..micros(end)).collect()
}

/// Returns the times that the `wanted` ledgers have recorded, whatever has become of the footage, in microseconds.
fn recorded_times(facts: &StreamFacts, wanted: impl Fn(&LedgerId) -> bool) -> RangeSet {
    let entered =
        facts.recordings.iter().map(|recording| (&recording.ledger, recording.start, recording.end));
    let tails = facts.tails.iter().map(|tail| (&tail.ledger, tail.start, tail.end));
    let all = entered
        .chain(tails)
        .chain(facts.pruned.iter().map(|pruned| (&pruned.ledger, pruned.start, pruned.end)));
    all.filter(|(ledger, ..)| wanted(ledger)).map(|(_, start, end)| micros(start)..micros(end)).collect()
}

/// Turns microseconds back into times, and cuts them to `range`.
fn within(times: &RangeSet, range: TimeRange) -> Vec<TimeRange> {
    let all =
        times.iter().map(|time| TimeRange::from_micros(time.start.cast_signed(), time.end.cast_signed()));
    all.filter_map(|time| time.intersect(range)).collect()
}

#[cfg(test)]
mod tests;
