//! Whether the footage is in order, and all that is missing is accounted for.

use std::collections::BTreeSet;

use wire::OriginKind;
use wire::transport::CertificateChain;

use super::periods::{Period, Periods};
use super::pieces::{GapRecord, Piece, PlacedEntry};
use super::report::{Finding, FindingKind};
use super::{DAMAGED, DeclaredGap, ProofDocument, uncovered_ranges};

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
    let has_damage = document.gaps.iter().any(|gap| gap.state == DAMAGED);
    let mut findings = moved(pieces, |before, next| {
        let (one, other) = (before.listed, next.listed);
        let is_earlier = next.period.1 <= before.period.0;
        if one.origin != other.origin {
            // Where a card or a partner takes over, pieces reach beyond their times.
            is_earlier && one.origin.kind().max(other.origin.kind()) == OriginKind::Recorder
        } else if one.segment == other.segment {
            other.fragments.1 < one.fragments.0 || (other.fragments.0 <= one.fragments.1 && !has_damage)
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
    let skipped = neighbours(pieces).flat_map(|(before, next)| skipped_between(before, next, records));
    let recorded: Periods = listed.chain(skipped).collect();
    recorded.without(&pieces.iter().map(|piece| piece.period).collect())
}

/// A recorder that goes on running writes a segment or a gap for every time. So where a segment is skipped, it has
/// recorded whatever it hasn't signed as a gap.
fn skipped_between(before: &Piece<'_>, next: &Piece<'_>, records: &[GapRecord<'_>]) -> Vec<Period> {
    let skips = next.segment.number.saturating_sub(before.segment.number) > 1;
    if !(skips && before.placed.ledger == next.placed.ledger && before.is_live() && next.is_live()) {
        return Vec::new();
    }
    let recorder = machine(&before.placed);
    let own = records.iter().filter(|record| {
        let is_its_gap = !record.is_deletion && record.placed.ledger == before.placed.ledger;
        let is_same =
            |(one, other): (&CertificateChain, &CertificateChain)| one.fingerprint == other.fingerprint;
        is_its_gap && recorder.zip(machine(&record.placed)).is_some_and(is_same)
    });
    uncovered_ranges((before.segment.end_us, next.segment.start_us), own.map(|record| record.period))
}

fn machine<'a>(placed: &'a PlacedEntry<'_>) -> Option<&'a CertificateChain> {
    Some(&placed.signer().ok()??.chain)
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
