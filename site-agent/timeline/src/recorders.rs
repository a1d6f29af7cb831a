//! Finds the runs that have recorded a timeline's range, and reduces a history to the footage of some of them. Pure.
//!
//! A segment that was salvaged or recovered is in the ledger of another run, but counts for the run that recorded it.

use std::collections::{BTreeMap, BTreeSet};

use media::proof::MIN_DURATION;
use wire::{LedgerId, OriginId, OriginKind, Seq, TimeRange, UnixMicros};

use crate::coverage::{GapCause, GapEntry, PrunedFootage, RecordedSegment, SpanKind, StreamHistory};

/// The message of a gap that stands for the footage of a run that wasn't chosen.
const NOT_CHOSEN: &str = "another recorder than the chosen one has recorded it";

/// What one run has recorded of a range, whether or not the footage is here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunFootage {
    pub origin: OriginId,
    pub is_standby: bool,
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// A segment whose entry the run's own machine has written, so no salvage. A segment whose footage is here is preferred.
    pub own_segment: Option<RecordedSegment>,
}

/// Tells which run has recorded a segment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recorders {
    /// The runs that are a standby's.
    pub(crate) standbys: BTreeSet<OriginId>,
    /// The run that recorded each salvaged or recovered segment that is in the ledger of another run.
    pub(crate) recorded_by: BTreeMap<(LedgerId, Seq), OriginId>,
    /// The entries that the hub has made from unfinished segments.
    pub(crate) salvaged: BTreeSet<(LedgerId, Seq)>,
}

struct RecordedPeriod {
    run: OriginId,
    start: UnixMicros,
    end: UnixMicros,
}

impl Recorders {
    /// Returns what each run has recorded of the range, in the order in which the runs begin.
    pub(crate) fn runs(&self, known: &StreamHistory, range: TimeRange) -> Vec<RunFootage> {
        let mut runs: BTreeMap<OriginId, RunFootage> = BTreeMap::new();
        for period in
            self.periods(known).filter(|period| period.start < range.end && period.end > range.start)
        {
            let origin = period.run;
            let start = period.start.max(range.start);
            let end = period.end.min(range.end);
            let is_standby = self.standbys.contains(&origin);
            let run = runs.entry(origin).or_insert(RunFootage {
                origin,
                is_standby,
                start,
                end,
                own_segment: None,
            });
            run.start = run.start.min(start);
            run.end = run.end.max(end);
        }
        for segment in known.recordings.iter().filter(|segment| !self.is_salvage(segment)) {
            let Some(run) = runs.get_mut(&self.run_of(segment)) else { continue };
            // A run that was killed in its first segment may have no ledger here.
            run.is_standby |= self.standbys.contains(&segment.ledger.origin);
            if run.own_segment.as_ref().is_none_or(|before| segment.present && !before.present) {
                run.own_segment = Some(segment.clone());
            }
        }
        let mut runs = Vec::from_iter(runs.into_values());
        runs.sort_by_key(|run| run.start);
        runs
    }

    /// Turns the recordings of all runs but the `chosen` ones into gaps.
    pub(crate) fn keep_only(&self, known: &mut StreamHistory, chosen: &BTreeSet<OriginId>) {
        let others = self.periods(known).filter(|period| !chosen.contains(&period.run));
        let gaps = Vec::from_iter(others.map(|RecordedPeriod { start, end, .. }| GapEntry {
            start,
            end,
            cause: GapCause::Unspecified,
            detail: NOT_CHOSEN.to_owned(),
            by_site: true,
        }));
        known.gaps.extend(gaps);
        known.recordings.retain(|segment| chosen.contains(&self.run_of(segment)));
        known.pruned.retain(|pruned| chosen.contains(&pruned.ledger.origin));
        known.tails.retain(|tail| chosen.contains(&tail.ledger.origin));
        self.drop_needless_salvage(&mut known.recordings);
    }

    /// Removes each salvaged part that lies within a segment of the same run whose footage is here. A site exports its own
    /// segment, and changing over to that from the salvaged part would repeat frames at the hub.
    fn drop_needless_salvage(&self, recordings: &mut Vec<RecordedSegment>) {
        let (mut salvaged, own): (Vec<_>, Vec<_>) =
            std::mem::take(recordings).into_iter().partition(|segment| self.is_salvage(segment));
        salvaged.retain(|part| {
            let contains_part = |segment: &RecordedSegment| {
                segment.present && segment.start <= part.start && part.end <= segment.end
            };
            !own.iter().any(|segment| contains_part(segment) && self.run_of(segment) == self.run_of(part))
        });
        *recordings = own;
        recordings.append(&mut salvaged);
    }

    fn is_salvage(&self, segment: &RecordedSegment) -> bool {
        self.salvaged.contains(&(segment.ledger.clone(), segment.seq))
    }

    /// Returns the run that recorded a segment, whichever ledger has its entry.
    fn run_of(&self, segment: &RecordedSegment) -> OriginId {
        self.recorded_by.get(&(segment.ledger.clone(), segment.seq)).copied().unwrap_or(segment.ledger.origin)
    }

    /// Returns the time and the run of each segment, unfinished segment and stretch of pruned footage.
    fn periods<'a>(&'a self, known: &'a StreamHistory) -> impl Iterator<Item = RecordedPeriod> + 'a {
        // Without its entries, it isn't known whose footage was salvaged.
        let is_of_a_recorder = |pruned: &&PrunedFootage| {
            let origin = pruned.ledger.origin;
            pruned.by_site || origin.kind() != OriginKind::Recorder || self.standbys.contains(&origin)
        };
        let segments =
            known.recordings.iter().map(|segment| (self.run_of(segment), segment.start, segment.end));
        let pruned = known
            .pruned
            .iter()
            .filter(is_of_a_recorder)
            .map(|pruned| (pruned.ledger.origin, pruned.start, pruned.end));
        let tails = known.tails.iter().map(|tail| (tail.ledger.origin, tail.start, tail.end));
        segments.chain(pruned).chain(tails).map(|(run, start, end)| RecordedPeriod {
            run,
            start,
            end: end.max(start + MIN_DURATION),
        })
    }
}

impl SpanKind {
    /// Returns whether this is a gap only because the timeline is limited to [other runs](super::Timeline::of_runs).
    pub fn is_not_chosen(&self) -> bool {
        matches!(self, Self::Gap { cause: GapCause::Unspecified, detail } if detail.starts_with(NOT_CHOSEN))
    }
}
