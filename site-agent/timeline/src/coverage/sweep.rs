//! Merges recordings: goes through all times at which something begins or ends, and selects the best
//! recording between each two of them.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use wire::{LedgerId, OriginKind, ReplicationMode, TimeRange, UnixMicros};

use super::deletions::{DeletedEntries, deletions_of_pruned};
use super::explain::{GapExplainer, add_card_details};
use super::losses::{Finding, with_losses};
use super::precedence::Precedence;
use super::{
    ENTRY_DELAY_MAX, GapCause, GapEntry, PrunedFootage, RecordedSegment, RecordingCompleteness, Span,
    SpanKind, StreamHistory, Tombstone, Viewpoint, micros,
};

/// The kind of a candidate. The first one is preferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum CandidateKind {
    /// A complete segment whose footage is here.
    Complete,
    /// An unfinished segment.
    Tail,
    /// A segment from the camera's card whose footage is here.
    Card,
    /// A segment whose footage will arrive here, or stays at the site.
    Arriving,
    /// A segment that a partner has, and sends only if it is needed.
    AtPartner,
    /// Footage that was recorded and lost, according to the state of single entries. This kind and all after it explain gaps.
    Lost,
    /// Footage that is gone for so long that its entry was pruned, and of which no deletion is known.
    Pruned,
    /// A gap's entry.
    Gap,
    /// A recorder wasn't supposed to record, which other recorders may explain better.
    Absence,
    /// Footage that was recorded and lost, according to an entry about a range of time. That range may have had gaps.
    GoneSpan,
}

/// A recording, or an explanation of a gap, that the timeline could show for a time.
struct Candidate<'a> {
    start: UnixMicros,
    end: UnixMicros,
    class: CandidateKind,
    /// Whether the site's own recorder has written it. Among explanations of a gap, that recorder's is preferred.
    by_site: bool,
    precedence: Precedence,
    /// Orders the live recordings of the site's own recorder: first by whether the clock was never compared with the hub's, then
    /// by when this archive learned of them. It is `None` for other candidates.
    own_order: Option<(bool, UnixMicros)>,
    ledger: Option<LedgerId>,
    /// Orders the candidates of one ledger: first by whether the clock was never compared with the hub's, then by their position
    /// in the ledger, which is 0 if they have none.
    seq: (bool, u64),
    what: SpanKind,
    /// The gap's entry, if other recorders may have a better explanation ([`GapEntry::is_absence`]).
    absence: Option<&'a GapEntry>,
}

/// Orders candidates by their kind, the writer and cause of a gap, their origin and their precedence. The least is preferred,
/// whatever was shown before.
type Rank = (CandidateKind, Option<(bool, (u8, GapCause))>, OriginKind, Precedence);

impl Candidate<'_> {
    fn rank(&self) -> Rank {
        // Unlike the choice of a recording, a cause must not depend on where the range or an entry begins.
        let cause = self.what.reason().0.map(|cause| (!self.by_site, cause_rank(cause)));
        (self.class, cause, self.what.origin_kind(), self.precedence)
    }
}

/// Calculates the timeline of a range. The spans are in order and cover the range exactly.
pub fn coverage_spans(known: &StreamHistory, range: TimeRange) -> Vec<Span> {
    let mut candidates = candidates(known);
    candidates.retain(|candidate| {
        candidate.start < candidate.end && candidate.start < range.end && candidate.end > range.start
    });
    candidates.sort_by(|a, b| (a.start, a.class, &a.ledger).cmp(&(b.start, b.class, &b.ledger)));
    let explainer = GapExplainer::new(known);
    let expired_at_hub = known.expired_at_hub();
    let mut sweep = Sweep { candidates: &candidates, ..Sweep::default() };
    let mut spans: Vec<Span> = Vec::new();
    let points: Vec<_> = change_points(known, &candidates, range).into_iter().collect();
    for pair in points.windows(2) {
        let start = pair[0];
        let end = pair[1];
        let best = sweep.best(start);
        let what = match best {
            Some(Candidate { absence: Some(entry), .. }) => explainer.explain_absence(entry, start),
            Some(candidate) => candidate.what.clone(),
            None => explainer.explain(start),
        };
        let has_entry = best.is_some_and(|candidate| candidate.absence.is_none());
        let has_expired_at_hub = expired_at_hub.contains(micros(start));
        let what = with_losses(Finding { what, has_entry, has_expired_at_hub }, known, start);
        match spans.last_mut() {
            Some(last) if last.what == what => last.end = end,
            _ => spans.push(Span { start, end, what }),
        }
    }
    add_card_details(&mut spans, &known.card_gaps);
    spans
}

/// Returns the times in the range at which the timeline's state may change, and the range's two ends.
fn change_points(
    known: &StreamHistory,
    candidates: &[Candidate<'_>],
    range: TimeRange,
) -> BTreeSet<UnixMicros> {
    let runs = known.runs.iter().flat_map(|run| [run.opened, run.last, run.takeover_end()]);
    let mut points: BTreeSet<_> = candidates
        .iter()
        .flat_map(|candidate| [candidate.start, candidate.end])
        .chain(runs)
        .chain(known.runs_without.iter().copied())
        .chain(known.unrecorded.iter().map(|(since, ..)| *since))
        .chain(known.losses.periods.iter().flat_map(|lost| [lost.time.start, lost.time.end]))
        .chain(known.losses.removed)
        .chain([known.now, known.now - ENTRY_DELAY_MAX])
        .filter(|point| range.contains(*point))
        .collect();
    if !range.is_empty() {
        points.extend([range.start, range.end]);
    }
    points
}

/// Explanations of gaps that have begun, the best first. Any number of them may overlap.
#[derive(Default)]
struct Explanations(BTreeSet<Explanation>);

/// An explanation's rank, its [order in its ledger](Candidate::seq), its end, and its index among the candidates.
type Explanation = (Rank, (bool, u64), Reverse<UnixMicros>, usize);

impl Explanations {
    /// Returns the index of the best explanation that hasn't ended at `now`, and drops the better ones that have.
    fn best(&mut self, now: UnixMicros) -> Option<usize> {
        loop {
            let &(_, _, Reverse(end), index) = self.0.first()?;
            if end > now {
                return Some(index);
            }
            self.0.pop_first();
        }
    }
}

/// Goes forward through time, and keeps track of the candidates that cover the current time.
#[derive(Default)]
struct Sweep<'a> {
    /// All candidates, in the order of their start. The other fields refer to them by index.
    candidates: &'a [Candidate<'a>],
    /// The number of candidates that have begun.
    entered: usize,
    /// The recordings that have begun and haven't ended.
    active: Vec<usize>,
    explanations: Explanations,
    explanations_by_ledger: BTreeMap<&'a LedgerId, Explanations>,
    /// The candidate that was shown last.
    shown: Option<usize>,
    /// The ledger of the recording that was shown last.
    last_ledger: Option<&'a LedgerId>,
}

impl<'a> Sweep<'a> {
    /// Returns the best candidate at `now`, which must not decrease from call to call.
    fn best(&mut self, now: UnixMicros) -> Option<&'a Candidate<'a>> {
        let candidates = self.candidates;
        while let Some(next) = candidates.get(self.entered).filter(|next| next.start <= now) {
            self.enter(next);
        }
        self.active.retain(|index| candidates[*index].end > now);
        let shown = self.shown;
        let last_ledger = self.last_ledger;
        let superseded = self.superseded_own_recordings();
        // Only three explanations can win: the one that was shown last, the best of the last ledger, and the best of all.
        let explanations = [
            shown.filter(|index| {
                candidates[*index].class >= CandidateKind::Lost && candidates[*index].end > now
            }),
            last_ledger.and_then(|ledger| self.explanations_by_ledger.get_mut(ledger)?.best(now)),
            self.explanations.best(now),
        ];
        let recordings = self.active.iter().copied().filter(|index| !superseded.contains(index));
        self.shown = recordings.chain(explanations.into_iter().flatten()).min_by_key(|index| {
            let candidate = &candidates[*index];
            let continues = shown == Some(*index);
            let same_ledger = last_ledger.is_some() && candidate.ledger.as_ref() == last_ledger;
            // If a clock was set back, a ledger has two recordings of the same time. The first one
            // continues.
            let place = if same_ledger { candidate.seq } else { (false, 0) };
            (candidate.rank(), !continues, !same_ledger, place, Reverse(candidate.end), *index)
        });
        let best = candidates.get(self.shown?)?;
        if best.class < CandidateKind::Lost {
            self.last_ledger = best.ledger.as_ref();
        }
        Some(best)
    }

    /// Takes in the next candidate, which has begun.
    fn enter(&mut self, next: &'a Candidate<'a>) {
        let index = self.entered;
        self.entered += 1;
        if next.class < CandidateKind::Lost {
            return self.active.push(index);
        }
        let key = |place| (next.rank(), place, Reverse(next.end), index);
        self.explanations.0.insert(key((false, 0)));
        if let Some(ledger) = &next.ledger {
            self.explanations_by_ledger.entry(ledger).or_default().0.insert(key(next.seq));
        }
    }

    /// Returns the active recordings of the site's own recorder that must not be shown. A site has only one recorder, so if
    /// different runs have recordings of the same time, the first counts, even if the other arrived soon after.
    fn superseded_own_recordings(&self) -> Vec<usize> {
        let active = || self.active.iter().map(|index| (*index, &self.candidates[*index]));
        let Some(class) = active().map(|(_, candidate)| candidate.class).min() else { return Vec::new() };
        let order = |candidate: &Candidate<'_>| Some((candidate.precedence, candidate.own_order?));
        let own =
            || active().filter(|(_, candidate)| candidate.class == class && candidate.own_order.is_some());
        let Some((_, first)) = own().min_by_key(|(_, candidate)| order(candidate)) else { return Vec::new() };
        own()
            .filter(|(_, candidate)| candidate.ledger != first.ledger && order(candidate) > order(first))
            .map(|(index, _)| index)
            .collect()
    }
}

/// Returns a candidate for everything in the history that a timeline could show.
fn candidates(known: &StreamHistory) -> Vec<Candidate<'_>> {
    let deletions = [&known.gone, &known.gone_at_partner].map(|all| DeletedEntries::of(all));
    let recordings = known.recordings.iter().flat_map(|recording| split_at_cut(known, recording));
    let segments = recordings.filter_map(|recording| {
        let recording = &*recording;
        let (class, what) = state_of(known, &deletions, recording)?;
        let start = recording.start;
        let end = visible_end(recording.start, recording.end);
        let precedence = recording.precedence();
        let unchecked = !recording.clock_checked;
        let seq = (unchecked, recording.seq.0);
        let own_order =
            recording.received.filter(|_| recording.is_live_at_site()).map(|received| (unchecked, received));
        let ledger = Some(recording.ledger.clone());
        let by_site = recording.by_site;
        Some(Candidate {
            start,
            end,
            class,
            by_site,
            precedence,
            own_order,
            ledger,
            seq,
            what,
            absence: None,
        })
    });
    let tails = known.tails.iter().map(|tail| Candidate {
        start: tail.start,
        end: visible_end(tail.start, tail.end),
        class: CandidateKind::Tail,
        by_site: false,
        precedence: Precedence::Prompt,
        own_order: None,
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
        own_order: None,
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
        own_order: None,
        ledger: None,
        seq: (false, 0),
        what: SpanKind::Gap { cause: gone.cause, detail: "deleted".to_owned() },
        absence: None,
    });
    let pruned = known.pruned.iter().zip(deletions_of_pruned(&known.pruned, &known.gone));
    let pruned = pruned
        .flat_map(|(pruned, found)| pruned_candidates(pruned, found.iter().map(|index| &known.gone[*index])));
    segments.chain(pruned).chain(tails).chain(gaps).chain(gone).collect()
}

/// Returns a recording, or its two parts if it is condensed and its recorder has lost the later one with a snapshot.
fn split_at_cut<'a>(
    known: &StreamHistory,
    recording: &'a RecordedSegment,
) -> impl Iterator<Item = Cow<'a, RecordedSegment>> + use<'a> {
    let cut = known.losses.cut_runs.get(&recording.ledger.origin).copied();
    let parts = match cut.filter(|cut| !recording.present && recording.start < *cut && *cut < recording.end) {
        Some(cut) => [
            Some(Cow::Owned(RecordedSegment { end: cut, ..recording.clone() })),
            Some(Cow::Owned(RecordedSegment { start: cut, ..recording.clone() })),
        ],
        None => [Some(Cow::Borrowed(recording)), None],
    };
    parts.into_iter().flatten()
}

/// Returns the explanations for pruned footage. The times of its single segments are unknown, so each deletion explains as much
/// as its own times cover. The rest is only said to be no longer stored.
fn pruned_candidates<'a>(
    pruned: &PrunedFootage,
    deletions: impl Iterator<Item = &'a Tombstone>,
) -> Vec<Candidate<'a>> {
    let candidate = |class, time: TimeRange, what| Candidate {
        start: time.start.max(pruned.start),
        end: visible_end(time.start, time.end).min(visible_end(pruned.start, pruned.end)),
        class,
        by_site: pruned.by_site,
        precedence: Precedence::Prompt,
        own_order: None,
        ledger: Some(pruned.ledger.clone()),
        seq: (false, pruned.seqs.start),
        what,
        absence: None,
    };
    let explain = |gone: &Tombstone| {
        candidate(
            CandidateKind::Lost,
            TimeRange::new(gone.start, gone.end),
            deleted(gone.cause, pruned.acked),
        )
    };
    let mut candidates: Vec<_> = deletions.map(explain).collect();
    // What a partner has deleted of its copy explains nothing.
    let unexplained = (pruned.ledger.origin.kind() != OriginKind::Partner).then(|| {
        let what = SpanKind::Gap {
            cause: GapCause::Expired,
            detail: "recorded, but no longer stored here".to_owned(),
        };
        candidate(CandidateKind::Pruned, TimeRange::new(pruned.start, pruned.end), what)
    });
    candidates.extend(unexplained);
    candidates
}

/// Returns the state of a span whose footage was deleted. `acked` says whether the hub had acknowledged that footage.
fn deleted(cause: GapCause, acked: bool) -> SpanKind {
    let detail = match (acked, cause) {
        (true, GapCause::Expired) => "deleted here; the hub had a copy at that time",
        _ => "recorded, but deleted or lost",
    };
    SpanKind::Gap { cause, detail: detail.to_owned() }
}

/// Returns the kind of candidate that a recording is, and the state of a span that shows it. It returns `None` for a partner's
/// copy that is neither here nor to be had: the site's own history speaks for that time.
fn state_of(
    known: &StreamHistory,
    [gone, gone_at_partner]: &[DeletedEntries<'_>; 2],
    recording: &RecordedSegment,
) -> Option<(CandidateKind, SpanKind)> {
    let ledger = recording.ledger.clone();
    let seq = recording.seq;
    let kind = recording.ledger.origin.kind();
    if recording.present {
        let class = if kind == OriginKind::Card { CandidateKind::Card } else { CandidateKind::Complete };
        return Some((class, recording.as_recorded()));
    }
    let lost =
        |cause, detail: &str| Some((CandidateKind::Lost, SpanKind::Gap { cause, detail: detail.to_owned() }));
    let at_site = known.viewpoint == Viewpoint::Recorder;
    // That the hub's copy has expired says nothing about the one on a missing disk of the site.
    let is_only_away = at_site && recording.away && !recording.gone;
    let causes = gone.causes(recording).filter(|cause| !is_only_away || *cause != GapCause::Expired);
    if let Some(cause) = causes.min_by_key(|cause| cause_rank(*cause)) {
        return Some((CandidateKind::Lost, deleted(cause, recording.acked)));
    }
    let lacking = known.losses.why_lacking(ledger.origin, recording.by_site, recording.start);
    if kind == OriginKind::Partner && !recording.damaged {
        if recording.gone || lacking.is_some() || gone_at_partner.causes(recording).next().is_some() {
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
    if !at_site && recording.gone && recording.by_site && !recording.damaged {
        // The entry about its deletion is at another node, or was in a vault that is lost.
        lost(GapCause::Expired, "recorded, but no longer stored here")
    } else if let Some(why) = lacking.filter(|_| !recording.damaged) {
        lost(GapCause::DiskLost, why)
    } else if known.replicate.stays_at_site() && !at_site {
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

/// Orders the causes of a gap. The lowest is shown if there are several, as when both the site and the hub have deleted footage.
/// Routine deletion doesn't hide a loss.
fn cause_rank(cause: GapCause) -> (u8, GapCause) {
    match cause {
        GapCause::Corrupt => (0, cause),
        GapCause::Expired => (2, cause),
        _ => (1, cause),
    }
}

/// Returns an end that is at least a microsecond after `start`. A connection that breaks after one frame leaves a recording
/// without a duration, which must still be visible.
fn visible_end(start: UnixMicros, end: UnixMicros) -> UnixMicros {
    end.max(start + Duration::from_micros(1))
}

#[cfg(test)]
mod tests {
    use archive::fixtures::ledger;

    use super::*;

    #[test]
    fn deletions_that_all_claim_all_pruned_footage_take_bounded_room() {
        let (start, end) = (UnixMicros(0), UnixMicros(1_000_000));
        let pruned = PrunedFootage { ledger: ledger(1), seqs: 0..9, start, end, acked: true, by_site: true };
        let gone = Tombstone {
            ledger: ledger(1),
            seqs: (0..9).into(),
            start,
            end,
            cause: GapCause::Expired,
            by_hub: false,
        };
        let known = StreamHistory { pruned: vec![pruned; 500], gone: vec![gone; 500], ..Default::default() };
        let all = candidates(&known);
        assert!(all.len() < 20_000, "{}", all.len());
        assert_eq!(all.iter().filter(|candidate| candidate.class == CandidateKind::Pruned).count(), 500);
    }

    /// Comparing each with each would be 10^10 steps, in each of three places.
    #[test]
    fn a_hundred_thousand_deletions_that_overlap_in_time_are_all_explained() {
        const COUNT: i64 = 100_000;
        let mut known = StreamHistory::default();
        for at in 0..COUNT {
            let (seq, start, end) = (2 * at as u64, UnixMicros(2 * at), UnixMicros(2 * at + 1));
            let seqs = seq..seq + 1;
            known.pruned.push(PrunedFootage {
                ledger: ledger(1),
                seqs,
                start,
                end,
                acked: false,
                by_site: true,
            });
            known.recordings.push(RecordedSegment {
                ledger: ledger(1),
                seq: wire::Seq(seq + 1),
                segment: wire::SegmentNumber(seq + 1),
                start: end,
                end: UnixMicros(end.0 + 1),
                present: false,
                damaged: false,
                away: false,
                acked: false,
                missing: false,
                gone: true,
                received: None,
                by_site: true,
                clock_checked: true,
            });
            let (seqs, end) = ((seq..seq + 2).into(), UnixMicros(2 * COUNT));
            known.gone.push(Tombstone {
                ledger: ledger(1),
                seqs,
                start,
                end,
                cause: GapCause::Corrupt,
                by_hub: false,
            });
        }
        let (start, end) = (UnixMicros(0), UnixMicros(2 * COUNT));
        let what = deleted(GapCause::Corrupt, false);
        assert_eq!(coverage_spans(&known, TimeRange::new(start, end)), [Span { start, end, what }]);
    }
}
