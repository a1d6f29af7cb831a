//! Merges recordings: goes through all times at which something begins or ends, and selects the best
//! recording between each two of them.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use wire::{LedgerId, OriginKind, ReplicationMode, UnixMicros};

use super::explain::{GapExplainer, add_card_details};
use super::precedence::Precedence;
use super::{
    ENTRY_DELAY_MAX, GapCause, GapEntry, PrunedFootage, RecordedSegment, RecordingCompleteness, Span,
    SpanKind, StreamHistory, Tombstone, Viewpoint,
};

/// How often deletions may explain pruned footage in one timeline: this often, and so much more for each of either. A real
/// deletion touches a few extents; forged ones that all touch each other would take memory by the square of their number.
const EXPLANATIONS_FREE: usize = 10_000;
const EXPLANATIONS_EACH: usize = 8;

/// The kind of a candidate. The first one is preferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum CandidateKind {
    Held,
    Tail,
    /// Here, from the camera's card.
    Card,
    Arriving,
    /// A partner has it, and sends it only if it is needed.
    AtPartner,
    /// Recorded and lost, according to the state of single entries.
    Lost,
    /// Recorded and gone so long ago that its entry was pruned, and no deletion is known.
    Pruned,
    Gap,
    /// Recorded and lost, according to an entry about a range of time.
    GoneSpan,
    /// A recorder wasn't supposed to record, which is the weakest explanation.
    Absence,
}

/// Something that could be shown.
struct Candidate<'a> {
    start: UnixMicros,
    end: UnixMicros,
    class: CandidateKind,
    /// Among explanations of a gap, that of the site's own recorder is preferred.
    by_site: bool,
    precedence: Precedence,
    /// When this archive learned of it, if it was written by the site's own recorder, preceded by whether
    /// its clock was never compared with the hub's.
    own: Option<(bool, UnixMicros)>,
    ledger: Option<LedgerId>,
    /// Its position in the ledger, or 0, preceded by whether its clock was never compared with the hub's.
    seq: (bool, u64),
    what: SpanKind,
    /// The entry, if others may have a better explanation ([`GapEntry::is_absence`]).
    absence: Option<&'a GapEntry>,
}

/// The timeline of `from..to`. The spans are in order and cover the range exactly.
pub fn coverage_spans(known: &StreamHistory, from: UnixMicros, to: UnixMicros) -> Vec<Span> {
    let mut candidates = candidates(known);
    candidates
        .retain(|candidate| candidate.start < candidate.end && candidate.start < to && candidate.end > from);
    candidates.sort_by(|a, b| (a.start, a.class, &a.ledger).cmp(&(b.start, b.class, &b.ledger)));
    let explainer = GapExplainer::new(known);
    let mut sweep =
        Sweep { candidates: &candidates, entered: 0, active: Vec::new(), shown: None, running: None };
    let mut spans: Vec<Span> = Vec::new();
    let points: Vec<_> = points(known, &candidates, from, to).into_iter().collect();
    for pair in points.windows(2) {
        let (start, end) = (pair[0], pair[1]);
        let what = match sweep.best(start) {
            Some(Candidate { absence: Some(entry), .. }) => explainer.explain_absence(entry, start),
            Some(candidate) => candidate.what.clone(),
            None => explainer.explain(start),
        };
        match spans.last_mut() {
            Some(last) if last.what == what => last.end = end,
            _ => spans.push(Span { start, end, what }),
        }
    }
    add_card_details(&mut spans, &known.card_gaps);
    spans
}

/// The times at which something may change.
fn points(
    known: &StreamHistory,
    candidates: &[Candidate<'_>],
    from: UnixMicros,
    to: UnixMicros,
) -> BTreeSet<UnixMicros> {
    let runs = known.runs.iter().flat_map(|run| [run.opened, run.last]);
    let mut points: BTreeSet<_> = candidates
        .iter()
        .flat_map(|candidate| [candidate.start, candidate.end])
        .chain(runs)
        .chain(known.runs_without.iter().copied())
        .chain(known.unrecorded.iter().map(|(since, ..)| *since))
        .chain([known.now, known.now - ENTRY_DELAY_MAX])
        .filter(|point| (from..to).contains(point))
        .collect();
    if from < to {
        points.extend([from, to]);
    }
    points
}

struct Sweep<'a> {
    candidates: &'a [Candidate<'a>],
    /// The number of candidates that have begun.
    entered: usize,
    /// Those of them that haven't ended.
    active: Vec<usize>,
    /// The candidate that was shown last.
    shown: Option<usize>,
    /// The ledger of the recording that was shown last.
    running: Option<&'a LedgerId>,
}

impl<'a> Sweep<'a> {
    /// The best candidate at `now`, which must not decrease.
    fn best(&mut self, now: UnixMicros) -> Option<&'a Candidate<'a>> {
        let candidates = self.candidates;
        while candidates.get(self.entered).is_some_and(|next| next.start <= now) {
            self.active.push(self.entered);
            self.entered += 1;
        }
        self.active.retain(|index| candidates[*index].end > now);
        let (shown, running) = (self.shown, self.running);
        let later = self.later_of_one_recorder();
        self.shown = self.active.iter().copied().filter(|index| !later.contains(index)).min_by_key(|index| {
            let candidate = &candidates[*index];
            let continues = shown == Some(*index);
            let same_ledger = running.is_some() && candidate.ledger.as_ref() == running;
            // If a clock was set back, a ledger has two recordings of the same time. The first one
            // continues.
            let place = if same_ledger { candidate.seq } else { (false, 0) };
            let among_equals = (!continues, !same_ledger, place, Reverse(candidate.end), *index);
            // Unlike the choice of a recording, a cause must not depend on where the range or an entry begins.
            let cause = candidate.what.reason().0.map(|cause| (!candidate.by_site, cause_rank(cause)));
            (candidate.class, cause, candidate.what.origin_kind(), candidate.precedence, among_equals)
        });
        let best = candidates.get(self.shown?)?;
        if best.class < CandidateKind::Lost {
            self.running = best.ledger.as_ref();
        }
        Some(best)
    }

    /// A site has only one recorder. If different runs have recordings of the same time, the first counts,
    /// even if the other arrived soon after.
    fn later_of_one_recorder(&self) -> Vec<usize> {
        let active = || self.active.iter().map(|index| (*index, &self.candidates[*index]));
        let Some(class) = active().map(|(_, candidate)| candidate.class).min() else { return Vec::new() };
        let order = |candidate: &Candidate<'_>| Some((candidate.precedence, candidate.own?));
        let own = || {
            active().filter(|(_, one)| one.class == class && class < CandidateKind::Lost && one.own.is_some())
        };
        let Some((_, first)) = own().min_by_key(|(_, one)| order(one)) else { return Vec::new() };
        own()
            .filter(|(_, one)| one.ledger != first.ledger && order(one) > order(first))
            .map(|(index, _)| index)
            .collect()
    }
}

fn candidates(known: &StreamHistory) -> Vec<Candidate<'_>> {
    let segments = known.recordings.iter().filter_map(|recording| {
        let (class, what) = state_of(known, recording)?;
        let (start, end) = (recording.start, visible_end(recording.start, recording.end));
        let (precedence, unchecked) = (recording.precedence(), !recording.clock_checked);
        let seq = (unchecked, recording.seq.0);
        let own =
            recording.received.filter(|_| recording.is_live_at_site()).map(|received| (unchecked, received));
        let ledger = Some(recording.ledger.clone());
        let by_site = recording.by_site;
        Some(Candidate { start, end, class, by_site, precedence, own, ledger, seq, what, absence: None })
    });
    let tails = known.tails.iter().map(|tail| Candidate {
        start: tail.start,
        end: visible_end(tail.start, tail.end),
        class: CandidateKind::Tail,
        by_site: false,
        precedence: Precedence::Prompt,
        own: None,
        ledger: Some(tail.ledger.clone()),
        seq: (false, 0),
        what: SpanKind::Recorded {
            ledger: tail.ledger.clone(),
            seq: None,
            segment: tail.segment,
            place: RecordingCompleteness::Tail,
            acked: false,
        },
        absence: None,
    });
    let gaps = known.gaps.iter().map(|gap| Candidate {
        start: gap.start,
        end: gap.end,
        class: if gap.is_absence() { CandidateKind::Absence } else { CandidateKind::Gap },
        by_site: gap.by_site,
        precedence: Precedence::Prompt,
        own: None,
        ledger: None,
        seq: (false, 0),
        what: SpanKind::Gap { cause: gap.cause, detail: gap.detail.clone() },
        absence: gap.is_absence().then_some(gap),
    });
    let gone = known.gone.iter().map(|gone| Candidate {
        start: gone.start,
        end: gone.end,
        class: CandidateKind::GoneSpan,
        by_site: false,
        precedence: Precedence::Prompt,
        own: None,
        ledger: None,
        seq: (false, 0),
        what: SpanKind::Gap { cause: gone.cause, detail: "deleted".to_owned() },
        absence: None,
    });
    let mut budget = EXPLANATIONS_FREE + EXPLANATIONS_EACH * (known.pruned.len() + known.gone.len());
    let pruned = known.pruned.iter().flat_map(move |pruned| pruned_candidates(known, pruned, &mut budget));
    segments.chain(pruned).chain(tails).chain(gaps).chain(gone).collect()
}

/// The times of single segments are unknown, so each deletion explains as much as its own times cover.
/// Beyond the `budget` of such explanations, footage is only said to be no longer stored.
fn pruned_candidates<'a>(
    known: &StreamHistory,
    pruned: &PrunedFootage,
    budget: &mut usize,
) -> Vec<Candidate<'a>> {
    let candidate = |class, (start, end): (UnixMicros, UnixMicros), what| Candidate {
        start: start.max(pruned.start),
        end: visible_end(start, end).min(visible_end(pruned.start, pruned.end)),
        class,
        by_site: pruned.by_site,
        precedence: Precedence::Prompt,
        own: None,
        ledger: Some(pruned.ledger.clone()),
        seq: (false, pruned.seqs.start),
        what,
        absence: None,
    };
    let overlaps = |seqs: std::ops::Range<u64>| seqs.start < pruned.seqs.end && pruned.seqs.start < seqs.end;
    let deletions =
        known.gone.iter().filter(|gone| gone.ledger == pruned.ledger && gone.seqs.iter().any(overlaps));
    let explain = |gone: &Tombstone| {
        candidate(CandidateKind::Lost, (gone.start, gone.end), deleted(gone.cause, pruned.acked))
    };
    let mut candidates: Vec<_> = deletions.take(*budget).map(explain).collect();
    *budget -= candidates.len();
    // What a partner has deleted of its copy explains nothing.
    let unexplained = (pruned.ledger.origin.kind() != OriginKind::Partner).then(|| {
        let what = SpanKind::Gap {
            cause: GapCause::Expired,
            detail: "recorded, but no longer stored here".to_owned(),
        };
        candidate(CandidateKind::Pruned, (pruned.start, pruned.end), what)
    });
    candidates.extend(unexplained);
    candidates
}

fn deleted(cause: GapCause, acked: bool) -> SpanKind {
    let detail = match (acked, cause) {
        (true, GapCause::Expired) => "deleted here; the hub had a copy at that time",
        _ => "recorded, but deleted or lost",
    };
    SpanKind::Gap { cause, detail: detail.to_owned() }
}

/// `None` for a partner's copy that is neither here nor to be had: the site's own history speaks for that time.
fn state_of(known: &StreamHistory, recording: &RecordedSegment) -> Option<(CandidateKind, SpanKind)> {
    let (ledger, seq, kind) = (recording.ledger.clone(), recording.seq, recording.ledger.origin.kind());
    if recording.held {
        let class = if kind == OriginKind::Card { CandidateKind::Card } else { CandidateKind::Held };
        return Some((class, recording.as_recorded()));
    }
    let lost =
        |cause, detail: &str| Some((CandidateKind::Lost, SpanKind::Gap { cause, detail: detail.to_owned() }));
    let deletions = known.gone.iter().filter(|gone| gone.covers(recording));
    if let Some(cause) = deletions.map(|gone| gone.cause).min_by_key(|cause| cause_rank(*cause)) {
        return Some((CandidateKind::Lost, deleted(cause, recording.acked)));
    }
    let at_site = known.viewpoint == Viewpoint::Recorder;
    if kind == OriginKind::Partner && !recording.damaged {
        if recording.gone || known.gone_at_partner.iter().any(|gone| gone.covers(recording)) {
            return None;
        }
        let what = match at_site && recording.acked {
            true => SpanKind::Arriving { ledger, seq, restoring: true },
            false => {
                SpanKind::AtSite { ledger, seq, replicate: known.replicate.max(ReplicationMode::OnDemand) }
            }
        };
        return Some((CandidateKind::AtPartner, what));
    }
    if known.replicate.stays_at_site() && !at_site {
        Some((CandidateKind::Arriving, SpanKind::AtSite { ledger, seq, replicate: known.replicate }))
    } else if recording.away {
        let detail =
            "on a disk that is missing; it becomes available when another copy arrives or the disk is back";
        lost(GapCause::DiskLost, detail)
    } else if recording.damaged {
        lost(GapCause::Corrupt, "damaged here; another copy was requested")
    } else if !at_site || recording.missing {
        Some((CandidateKind::Arriving, SpanKind::Arriving { ledger, seq, restoring: at_site }))
    } else if recording.acked && recording.gone {
        // It isn't fetched because there are other recordings of this time, or because it is too old.
        lost(GapCause::Expired, "not stored here; the hub had a copy when it was last asked")
    } else {
        lost(GapCause::Unspecified, &format!("entry {seq} exists, but its footage is missing"))
    }
}

/// The lowest is shown if there are several causes, as when both sides have deleted footage. Routine deletion
/// doesn't hide a loss.
fn cause_rank(cause: GapCause) -> (u8, GapCause) {
    match cause {
        GapCause::Corrupt => (0, cause),
        GapCause::Expired => (2, cause),
        _ => (1, cause),
    }
}

/// A connection that breaks after one frame leaves a recording without a duration, which must still be
/// visible.
fn visible_end(start: UnixMicros, end: UnixMicros) -> UnixMicros {
    end.max(start + Duration::from_micros(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::ledger;

    #[test]
    fn deletions_that_all_claim_all_pruned_footage_take_bounded_room() {
        let (start, end) = (UnixMicros(0), UnixMicros(1_000_000));
        let pruned = PrunedFootage { ledger: ledger(1), seqs: 0..9, start, end, acked: true, by_site: true };
        let gone = Tombstone { ledger: ledger(1), seqs: (0..9).into(), start, end, cause: GapCause::Expired };
        let known = StreamHistory { pruned: vec![pruned; 500], gone: vec![gone; 500], ..Default::default() };
        let all = candidates(&known);
        assert!(all.len() < 20_000, "{}", all.len());
        assert_eq!(all.iter().filter(|one| one.class == CandidateKind::Pruned).count(), 500);
    }
}
