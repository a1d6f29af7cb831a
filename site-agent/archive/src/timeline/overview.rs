//! A timeline without its single segments. Its cost depends on how much has happened, not on how much was recorded.

use std::ops::Range;

use wire::{LedgerId, RangeSet, SiteId, StreamId, UnixMicros};

use super::runs::SiteRunIndex;
use super::{TimelineContext, condensed, empty_history};
use crate::coverage::{StreamHistory, SummarySpan, UnfinishedSegment, coverage_spans, summary};
use crate::store::{Archive, LedgerRecord, Result};
use crate::unfinished::UnfinishedSegments;

type Period = (UnixMicros, UnixMicros);

pub struct Overview {
    /// The same times, states and causes as in the [`summary`] of the [`timeline`](super::timeline).
    pub spans: Vec<SummarySpan>,
    /// Times of which only a standby's footage is here, in order.
    pub standby: Vec<Period>,
}

pub fn overview(
    (archive, runs): (&Archive, &SiteRunIndex<'_>),
    tails: &dyn UnfinishedSegments,
    (site, stream): (&SiteId, &StreamId),
    range: Period,
    context: TimelineContext,
) -> Result<Overview> {
    let mut history = empty_history(runs, stream, range, context)?;
    // Unfinished segments first, so that one that is committed meanwhile isn't missed.
    let tails = tails.tails(site, stream).into_iter();
    history.tails = tails
        .map(|tail| UnfinishedSegment {
            ledger: tail.ledger,
            segment: tail.segment,
            start: tail.start,
            end: tail.end,
        })
        .collect();
    let records = condensed::read(archive, (site, stream), range, &mut history)?;
    let by_standby =
        |ledger: &LedgerId| records.get(&ledger.origin).is_some_and(LedgerRecord::is_recorded_by_standby);
    let by_site = footage(&history, range, |ledger| !by_standby(ledger));
    let standby = periods(&footage(&history, range, by_standby).difference(&by_site), range);
    Ok(Overview { spans: summary(&coverage_spans(&history, range.0, range.1)), standby })
}

/// The times in `range` of which complete segments are here, in order.
pub fn recorded_periods(
    archive: &Archive,
    stream: (&SiteId, &StreamId),
    range: Period,
) -> Result<Vec<Period>> {
    let mut history = StreamHistory::default();
    condensed::read(archive, stream, range, &mut history)?;
    Ok(periods(&footage(&history, range, |_| true), range))
}

/// The footage of some ledgers that is here, in microseconds after `from`.
fn footage(history: &StreamHistory, (from, to): Period, wanted: impl Fn(&LedgerId) -> bool) -> RangeSet {
    let held = history.recordings.iter().filter(|one| one.held).map(|one| (&one.ledger, one.start, one.end));
    let all = held.chain(history.tails.iter().map(|tail| (&tail.ledger, tail.start, tail.end)));
    let offset = |at: UnixMicros| at.min(to).max(from).0.abs_diff(from.0);
    all.filter(|(ledger, ..)| wanted(ledger)).map(|(_, start, end)| offset(start)..offset(end)).collect()
}

fn periods(offsets: &RangeSet, (from, _): Period) -> Vec<Period> {
    let at = |offset| UnixMicros(from.0.saturating_add_unsigned(offset));
    offsets.iter().map(|Range { start, end }| (at(start), at(end))).collect()
}

#[cfg(test)]
mod tests;
