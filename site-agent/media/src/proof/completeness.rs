//! Whether the footage is in order, and all that is missing is accounted for.

use std::collections::{BTreeMap, BTreeSet};

use wire::{MachineFingerprint, OriginId, OriginKind};

use super::periods::{Period, Periods};
use super::pieces::{GapRecord, Piece, PlacedEntry};
use super::report::{Finding, FindingKind};
use super::{DAMAGED, DeclaredGap, ProofDocument, TAIL, uncovered_ranges};

/// The causes of a gap that don't say that nothing was recorded.
const CAUSES_OF_LOSS: [&str; 6] =
    ["unspecified", "expired", "corrupt", "disk_lost", "lost_before_replication", "clock"];

/// By the times that the exporter states.
pub(super) fn as_declared(document: &ProofDocument, pieces: &[Piece<'_>]) -> Vec<Finding> {
    let mut findings = moved(pieces, |before, next| next.listed.shown_us.0 < before.listed.shown_us.1);
    let shown = document.segments.iter().map(|segment| segment.shown_us);
    let covered = shown.chain(document.gaps.iter().map(DeclaredGap::period));
    let holes = uncovered_ranges((document.requested_from_us, document.requested_to_us), covered);
    findings.extend(holes.into_iter().map(|hole| FindingKind::Removed.at(hole)));
    findings
}

/// By the times in the entries, which an exporter can't change.
pub(super) fn as_recorded(
    document: &ProofDocument,
    pieces: &[Piece<'_>],
    records: &[GapRecord<'_>],
) -> Vec<Finding> {
    // Then something may have stood between two pieces of one segment.
    let is_interrupted = document.gaps.iter().any(|gap| [DAMAGED, TAIL].contains(&gap.state.as_str()));
    let mut findings = moved(pieces, |before, next| {
        let (one, other) = (before.listed, next.listed);
        let is_earlier = next.period.1 <= before.period.0;
        if one.origin != other.origin {
            // Where a card or a partner takes over, pieces reach beyond their times.
            is_earlier && one.origin.kind().max(other.origin.kind()) == OriginKind::Recorder
        } else if one.segment == other.segment {
            other.fragments.1 < one.fragments.0 || (other.fragments.0 <= one.fragments.1 && !is_interrupted)
        } else {
            is_earlier && other.segment < one.segment
        }
    });
    let in_file = pieces.iter().map(|piece| piece.period);
    if let Some(all) = in_file.clone().reduce(|all, one| (all.0.min(one.0), all.1.max(one.1))) {
        let tails =
            document.segments.iter().filter(|segment| segment.entry.is_none()).map(|tail| tail.shown_us);
        let holes =
            uncovered_ranges(all, in_file.chain(tails).chain(document.gaps.iter().map(DeclaredGap::period)));
        findings.extend(holes.into_iter().map(|hole| FindingKind::Removed.at(hole)));
    }
    let mut seen = BTreeSet::new();
    for piece in pieces {
        let name = (piece.listed.origin, piece.listed.segment);
        let repeated = piece.fragments().filter(|(number, ..)| !seen.insert((name, *number)));
        findings.extend(repeated.map(|(.., period)| FindingKind::Repeated.at(period)));
    }
    let absent = recorded_but_absent(pieces, records);
    for (kind, denies) in [(FindingKind::Removed, true), (FindingKind::LeftOut, false)] {
        let gaps = document.gaps.iter().filter(|gap| denies_recording(gap) == denies);
        let gaps: Periods = gaps.map(DeclaredGap::period).collect();
        findings.extend(gaps.shared_with(&absent).iter().map(|period| kind.at(period)));
    }
    findings
}

pub(super) fn denies_recording(gap: &DeclaredGap) -> bool {
    gap.state == "gap" && gap.cause.as_deref().is_some_and(|cause| !CAUSES_OF_LOSS.contains(&cause))
}

/// The times that aren't in the file, although its entries show that they were recorded.
pub(super) fn recorded_but_absent(pieces: &[Piece<'_>], records: &[GapRecord<'_>]) -> Periods {
    let listed = pieces.iter().flat_map(|piece| piece.times.iter().copied());
    let recorded: Periods = listed.chain(skipped(pieces, records)).collect();
    recorded.without(&pieces.iter().map(|piece| piece.period).collect())
}

/// A recorder that goes on running writes a segment or a gap for every time. So where a segment is skipped, it has
/// recorded whatever it hasn't signed as a gap.
fn skipped(pieces: &[Piece<'_>], records: &[GapRecord<'_>]) -> Vec<Period> {
    let skips = neighbours(pieces).filter(|(before, next)| {
        let skips = next.segment.number.saturating_sub(before.segment.number) > 1;
        skips && before.placed.ledger == next.placed.ledger && before.is_live() && next.is_live()
    });
    // For each writer at once: pair by pair, the result could have as many periods as pieces times gaps.
    let mut by_writer: BTreeMap<Writer<'_>, (Vec<Period>, Vec<Period>)> = BTreeMap::new();
    for (before, next) in skips {
        by_writer
            .entry(writer(&before.placed))
            .or_default()
            .0
            .push((before.segment.end_us, next.segment.start_us));
    }
    for record in records.iter().filter(|record| !record.is_deletion) {
        let writer = writer(&record.placed);
        if let Some((_, gaps)) = by_writer.get_mut(&writer).filter(|_| writer.1.is_some()) {
            gaps.push(record.period);
        }
    }
    let unexplained = |(skipped, gaps): (Vec<Period>, Vec<Period>)| {
        Vec::from_iter(Periods::from_iter(skipped).without(&Periods::from_iter(gaps)).iter())
    };
    by_writer.into_values().flat_map(unexplained).collect()
}

/// A ledger, and the fingerprint of the machine that has signed an entry of it.
type Writer<'a> = (OriginId, Option<&'a MachineFingerprint>);

fn writer<'a>(placed: &'a PlacedEntry<'_>) -> Writer<'a> {
    (placed.ledger.origin, placed.signer().ok().flatten().map(|signer| &signer.chain.fingerprint))
}

fn neighbours<'a, 'b>(pieces: &'a [Piece<'b>]) -> impl Iterator<Item = (&'a Piece<'b>, &'a Piece<'b>)> {
    pieces.iter().zip(pieces.iter().skip(1))
}

/// Of two neighbours in the wrong order, the one with fewer fragments.
fn moved(pieces: &[Piece<'_>], is_wrong: impl Fn(&Piece<'_>, &Piece<'_>) -> bool) -> Vec<Finding> {
    let length = |piece: &Piece<'_>| piece.listed.fragments.1 - piece.listed.fragments.0;
    let wrong = neighbours(pieces).filter(|(before, next)| is_wrong(before, next));
    let pairs = wrong.flat_map(|(before, next)| [(before, next), (next, before)]);
    let shorter = pairs.filter(|(one, other)| length(one) <= length(other));
    shorter.map(|(piece, _)| FindingKind::Moved.at(piece.period)).collect()
}
