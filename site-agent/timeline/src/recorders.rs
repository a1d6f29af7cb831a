//! Which runs have recorded a timeline's range, and the timeline of only some of them. Pure.
//!
//! A segment that was salvaged or recovered is in the ledger of another run, but counts for the run that recorded it.

use std::collections::{BTreeMap, BTreeSet};

use media::proof::MIN_DURATION;
use wire::{LedgerId, OriginId, OriginKind, Seq, TimeRange, UnixMicros};

use crate::coverage::{GapCause, GapEntry, PrunedFootage, RecordedSegment, SpanKind, StreamHistory};

const NOT_CHOSEN: &str = "another recorder than the chosen one has recorded it";

/// What one run has recorded of a range, whether or not the footage is here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunFootage {
    pub origin: OriginId,
    pub is_standby: bool,
    pub start: UnixMicros,
    pub end: UnixMicros,
    /// A segment whose entry its machine has written, with footage if there is one.
    pub own_segment: Option<RecordedSegment>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Recorders {
    pub(crate) standbys: BTreeSet<OriginId>,
    /// The runs that recorded salvaged and recovered segments.
    pub(crate) moved: BTreeMap<(LedgerId, Seq), OriginId>,
    pub(crate) salvaged: BTreeSet<(LedgerId, Seq)>,
}

struct RecordedPeriod {
    run: OriginId,
    start: UnixMicros,
    end: UnixMicros,
}

impl Recorders {
    /// In the order in which they begin.
    pub(crate) fn runs(&self, known: &StreamHistory, range: TimeRange) -> Vec<RunFootage> {
        let mut runs: BTreeMap<OriginId, RunFootage> = BTreeMap::new();
        for period in
            self.periods(known).filter(|period| period.start < range.end && period.end > range.start)
        {
            let (origin, start, end) = (period.run, period.start.max(range.start), period.end.min(range.end));
            let is_standby = self.standbys.contains(&origin);
            let run = runs.entry(origin).or_insert(RunFootage {
                origin,
                is_standby,
                start,
                end,
                own_segment: None,
            });
            (run.start, run.end) = (run.start.min(start), run.end.max(end));
        }
        for segment in known.recordings.iter().filter(|one| !self.is_salvage(one)) {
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

    /// Turns the recordings of all other runs into gaps.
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
        known.recordings.retain(|one| chosen.contains(&self.run_of(one)));
        known.pruned.retain(|one| chosen.contains(&one.ledger.origin));
        known.tails.retain(|one| chosen.contains(&one.ledger.origin));
        self.drop_needless_salvage(&mut known.recordings);
    }

    /// A site exports its own segment. Changing over to it from the salvaged part would repeat frames at the hub.
    fn drop_needless_salvage(&self, recordings: &mut Vec<RecordedSegment>) {
        let (mut salvaged, own): (Vec<_>, Vec<_>) =
            std::mem::take(recordings).into_iter().partition(|one| self.is_salvage(one));
        salvaged.retain(|part| {
            let contains_it =
                |one: &RecordedSegment| one.present && one.start <= part.start && part.end <= one.end;
            !own.iter().any(|one| contains_it(one) && self.run_of(one) == self.run_of(part))
        });
        *recordings = own;
        recordings.append(&mut salvaged);
    }

    fn is_salvage(&self, segment: &RecordedSegment) -> bool {
        self.salvaged.contains(&(segment.ledger.clone(), segment.seq))
    }

    fn run_of(&self, segment: &RecordedSegment) -> OriginId {
        self.moved.get(&(segment.ledger.clone(), segment.seq)).copied().unwrap_or(segment.ledger.origin)
    }

    fn periods<'a>(&'a self, known: &'a StreamHistory) -> impl Iterator<Item = RecordedPeriod> + 'a {
        // Without its entries, it isn't known whose footage was salvaged.
        let is_of_a_recorder = |one: &&PrunedFootage| {
            let origin = one.ledger.origin;
            one.by_site || origin.kind() != OriginKind::Recorder || self.standbys.contains(&origin)
        };
        let segments = known.recordings.iter().map(|one| (self.run_of(one), one.start, one.end));
        let pruned =
            known.pruned.iter().filter(is_of_a_recorder).map(|one| (one.ledger.origin, one.start, one.end));
        let tails = known.tails.iter().map(|one| (one.ledger.origin, one.start, one.end));
        segments.chain(pruned).chain(tails).map(|(run, start, end)| RecordedPeriod {
            run,
            start,
            end: end.max(start + MIN_DURATION),
        })
    }
}

impl SpanKind {
    /// Is it a gap only because the timeline is [of other runs](super::Timeline::of_runs)?
    pub fn is_not_chosen(&self) -> bool {
        matches!(self, Self::Gap { cause: GapCause::Unspecified, detail } if detail.starts_with(NOT_CHOSEN))
    }
}
