//! How a timeline treats footage that was recorded with a wrong clock. Pure.
//!
//! Such footage is shown at its stored time. At its true time it only explains a gap and plays in that gap, so no claim about a
//! clock can displace other footage.

use std::cmp::Reverse;

use archive::{DoubtedFootage, TrueTime};
use wire::time::ClockOffset;
use wire::{OriginId, Seq, TimeRange, UnixMicros};

use crate::coverage::{GapCause, GapEntry, Span, SpanKind};

/// The most stretches of doubted footage that one archive contributes to a timeline.
pub(crate) const DOUBTED_MAX: usize = 1000;
/// Stretches whose errors are this close were recorded by the same clock, as before and after a restart of the agent.
const SAME_ERROR_US: u64 = 1_000_000;

/// Adds a gap with the cause `clock` at the true time of each stretch whose clock error was measured. Gaps that have this cause
/// already, and overlap with that time, get the same message.
pub(crate) fn explain_true_times(gaps: &mut Vec<GapEntry>, doubted: &[DoubtedFootage]) {
    for stretch in doubted {
        let Some((TimeRange { start, end }, error_us)) = stretch.true_period().zip(stretch.error_us()) else {
            continue;
        };
        let detail = format!(
            "the footage of this time has other timestamps, because the clock was {}; it plays at this time, and an export of just this time has it",
            ClockOffset(error_us)
        );
        let by_recorder = gaps.iter_mut().filter(|gap| gap.cause == GapCause::Clock);
        by_recorder
            .filter(|gap| gap.start < end && start < gap.end)
            .for_each(|gap| gap.detail.clone_from(&detail));
        gaps.push(GapEntry { start, end, cause: GapCause::Clock, detail, by_site: true });
    }
}

/// Keeps one record of each stretch that several archives know. It prefers a record with the clock's confirmation, and then the
/// longest.
pub(crate) fn merge_stretches(mut all: Vec<DoubtedFootage>) -> Vec<DoubtedFootage> {
    let is_unchecked = |stretch: &DoubtedFootage| matches!(stretch.true_time, TrueTime::Unchecked { .. });
    all.sort_by_key(|stretch| {
        (stretch.origin, stretch.seqs.start, is_unchecked(stretch), Reverse(stretch.seqs.end))
    });
    all.dedup_by_key(|stretch| (stretch.origin, stretch.seqs.start));
    all
}

/// Footage that was recorded in the range of a timeline, and is stored under another time.
#[derive(Clone, Debug)]
pub struct MisdatedFootage {
    /// The stored times of what was recorded in the timeline's range.
    pub stored: TimeRange,
    /// Whether the timeline has a gap at some of the footage's true time.
    pub fills_gap: bool,
    /// How far the clock was ahead.
    error_us: i64,
    stretches: Vec<DoubtedFootage>,
}

impl MisdatedFootage {
    /// Returns the first misdated footage whose true time is in a gap of `spans`, or else the first in the range, together with
    /// all that the same clock has recorded.
    pub(crate) fn first(doubted: &[DoubtedFootage], spans: &[Span], range: TimeRange) -> Option<Self> {
        let first_error_within = |period: TimeRange| {
            let inside = doubted.iter().filter(|stretch| stretch.stored_within(period).is_some());
            inside.min_by_key(|stretch| stretch.true_period())?.error_us()
        };
        let mut gaps = spans.iter().filter(|span| matches!(span.what, SpanKind::Gap { .. }));
        let in_gap = gaps.find_map(|gap| first_error_within(gap.time()));
        let error_us = in_gap.or_else(|| first_error_within(range))?;
        let has_same_clock = |stretch: &&DoubtedFootage| {
            stretch.error_us().is_some_and(|own| own.abs_diff(error_us) <= SAME_ERROR_US)
        };
        let stretches = Vec::from_iter(doubted.iter().filter(has_same_clock).cloned());
        let parts = stretches.iter().filter_map(|stretch| stretch.stored_within(range));
        let stored = parts.reduce(TimeRange::hull)?;
        Some(Self { stored, fills_gap: in_gap.is_some(), error_us, stretches })
    }

    /// Returns all misdated footage that was recorded in the gaps of `spans`, in the order of true time. No two parts have the
    /// same true time.
    pub(crate) fn in_gaps(doubted: &[DoubtedFootage], spans: &[Span]) -> Vec<Self> {
        let mut measured =
            Vec::from_iter(doubted.iter().filter_map(|stretch| Some((stretch, stretch.error_us()?))));
        measured.sort_by_key(|(stretch, _)| stretch.true_period());
        let is_gap = |span: &Span| matches!(span.what, SpanKind::Gap { .. });
        let mut parts = Vec::new();
        for gaps in spans.chunk_by(|span, next| is_gap(span) && is_gap(next)).filter(|run| is_gap(&run[0])) {
            let mut from = gaps[0].start;
            let to = gaps[gaps.len() - 1].end;
            for &(stretch, error_us) in &measured {
                let Some(stored) = stretch.stored_within(TimeRange::new(from, to)) else { continue };
                let part = Self { stored, fills_gap: true, error_us, stretches: vec![stretch.clone()] };
                from = part.true_time(stored.end);
                parts.push(part);
            }
        }
        parts
    }

    /// Converts a stored time of this footage to the time at which it was recorded.
    pub fn true_time(&self, stored: UnixMicros) -> UnixMicros {
        UnixMicros(stored.0.saturating_sub(self.error_us))
    }

    /// Returns whether an entry belongs to one of this footage's stretches.
    pub fn contains(&self, origin: OriginId, seq: Seq) -> bool {
        self.stretches.iter().any(|stretch| stretch.contains(origin, seq))
    }
}
