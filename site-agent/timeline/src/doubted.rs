//! Footage with a wrong clock in a timeline. Pure.
//!
//! It is shown at its stored time. At its true time it only explains a gap and plays in it, so no claim about a clock can
//! displace other footage.

use std::cmp::Reverse;

use wire::time::ClockOffset;
use wire::{OriginId, Seq, TimeRange, UnixMicros};

use crate::coverage::{GapCause, GapEntry, Span, SpanKind};
use archive::{DoubtedFootage, TrueTime};

/// Of the stretches in one timeline.
pub(crate) const DOUBTED_MAX: usize = 1000;
/// Stretches whose errors are this close were recorded by the same clock, as before and after a restart of the agent.
const SAME_ERROR_US: u64 = 1_000_000;

/// Gives the true time of measured footage the cause `clock`.
pub(crate) fn explain_true_times(gaps: &mut Vec<GapEntry>, doubted: &[DoubtedFootage]) {
    for one in doubted {
        let Some((TimeRange { start, end }, error_us)) = one.true_period().zip(one.error_us()) else {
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

/// What several archives know of a stretch counts once: with its confirmation, and at its greatest length.
pub(crate) fn one_of_each(mut all: Vec<DoubtedFootage>) -> Vec<DoubtedFootage> {
    let is_unchecked = |one: &DoubtedFootage| matches!(one.true_time, TrueTime::Unchecked { .. });
    all.sort_by_key(|one| (one.origin, one.seqs.start, is_unchecked(one), Reverse(one.seqs.end)));
    all.dedup_by_key(|one| (one.origin, one.seqs.start));
    all
}

/// Footage that was recorded in the range of a timeline, and is stored under another time.
#[derive(Clone, Debug)]
pub struct MisdatedFootage {
    /// The stored times of what was recorded in the timeline's range.
    pub stored: TimeRange,
    /// The timeline shows nothing for some of its true time.
    pub fills_gap: bool,
    error_us: i64,
    stretches: Vec<DoubtedFootage>,
}

impl MisdatedFootage {
    /// The first in a gap of `spans`, or else the first at all, with all that the same clock has recorded.
    pub(crate) fn first(doubted: &[DoubtedFootage], spans: &[Span], range: TimeRange) -> Option<Self> {
        let first_error_within = |period: TimeRange| {
            let inside = doubted.iter().filter(|one| one.stored_within(period).is_some());
            inside.min_by_key(|one| one.true_period())?.error_us()
        };
        let mut gaps = spans.iter().filter(|span| matches!(span.what, SpanKind::Gap { .. }));
        let in_gap = gaps.find_map(|gap| first_error_within(gap.time()));
        let error_us = in_gap.or_else(|| first_error_within(range))?;
        let is_same =
            |one: &&DoubtedFootage| one.error_us().is_some_and(|own| own.abs_diff(error_us) <= SAME_ERROR_US);
        let stretches = Vec::from_iter(doubted.iter().filter(is_same).cloned());
        let parts = stretches.iter().filter_map(|one| one.stored_within(range));
        let stored = parts.reduce(TimeRange::hull)?;
        Some(Self { stored, fills_gap: in_gap.is_some(), error_us, stretches })
    }

    /// All that was recorded in the gaps of `spans`, in the order of true time. No two parts have the same true time.
    pub(crate) fn in_gaps(doubted: &[DoubtedFootage], spans: &[Span]) -> Vec<Self> {
        let mut measured = Vec::from_iter(doubted.iter().filter_map(|one| Some((one, one.error_us()?))));
        measured.sort_by_key(|(one, _)| one.true_period());
        let is_gap = |span: &Span| matches!(span.what, SpanKind::Gap { .. });
        let mut parts = Vec::new();
        for gaps in spans.chunk_by(|one, next| is_gap(one) && is_gap(next)).filter(|run| is_gap(&run[0])) {
            let (mut from, to) = (gaps[0].start, gaps[gaps.len() - 1].end);
            for &(one, error_us) in &measured {
                let Some(stored) = one.stored_within(TimeRange::new(from, to)) else { continue };
                let part = Self { stored, fills_gap: true, error_us, stretches: vec![one.clone()] };
                from = part.true_time(stored.end);
                parts.push(part);
            }
        }
        parts
    }

    pub fn true_time(&self, stored: UnixMicros) -> UnixMicros {
        UnixMicros(stored.0.saturating_sub(self.error_us))
    }

    pub fn contains(&self, origin: OriginId, seq: Seq) -> bool {
        self.stretches.iter().any(|one| one.contains(origin, seq))
    }
}
