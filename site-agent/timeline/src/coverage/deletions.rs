//! Finds the deletions that concern a recording or pruned footage. A site can send any number of deletions, which claim
//! whatever it likes, so nothing here compares each with each.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use wire::{LedgerId, RangeSet};

use super::{GapCause, PrunedFootage, RecordedSegment, Tombstone};

/// How often deletions may explain pruned footage in any timeline. A real deletion touches a few extents; forged ones that all
/// touch each other would cost the square of their number.
const EXPLANATIONS_FREE: usize = 10_000;
/// How much that limit rises for each range of pruned footage or of a deletion.
const EXPLANATIONS_EACH: usize = 8;

/// The seqs of the entries whose footage was deleted, by ledger and cause.
pub(crate) struct DeletedEntries<'a>(BTreeMap<&'a LedgerId, BTreeMap<GapCause, RangeSet>>);

impl<'a> DeletedEntries<'a> {
    pub(crate) fn of(deletions: &'a [Tombstone]) -> Self {
        let mut ledgers = BTreeMap::<_, BTreeMap<_, RangeSet>>::new();
        for gone in deletions {
            let all = ledgers.entry(&gone.ledger).or_default().entry(gone.cause).or_default();
            gone.seqs.iter().for_each(|seqs| all.insert(seqs));
        }
        Self(ledgers)
    }

    /// Returns each cause for which a recording's footage was deleted.
    pub(crate) fn causes(&self, recording: &RecordedSegment) -> impl Iterator<Item = GapCause> {
        let of_ledger = self.0.get(&recording.ledger).into_iter().flatten();
        let seq = recording.seq.0;
        of_ledger.filter(move |(_, seqs)| seqs.contains(seq)).map(|(cause, _)| *cause)
    }
}

/// Returns for each of `pruned` the indices of the deletions that name some of its entries, as far as the limit of
/// [`EXPLANATIONS_FREE`] and [`EXPLANATIONS_EACH`] allows.
pub(super) fn deletions_of_pruned(pruned: &[PrunedFootage], deletions: &[Tombstone]) -> Vec<BTreeSet<usize>> {
    /// A range of entries that pruned footage or a deletion names, with its index in `pruned` or `deletions`.
    struct Claim<'a> {
        ledger: &'a LedgerId,
        seqs: Range<u64>,
        is_deletion: bool,
        index: usize,
    }
    let footage = pruned.iter().enumerate();
    let footage = footage.map(|(index, footage)| Claim {
        ledger: &footage.ledger,
        seqs: footage.seqs.clone(),
        is_deletion: false,
        index,
    });
    let deleted = deletions.iter().enumerate().flat_map(|(index, gone)| {
        gone.seqs.iter().map(move |seqs| Claim { ledger: &gone.ledger, seqs, is_deletion: true, index })
    });
    let mut claims: Vec<_> = footage.chain(deleted).collect();
    claims.sort_by_key(|claim| (claim.ledger, claim.seqs.start));
    let mut budget = EXPLANATIONS_FREE + EXPLANATIONS_EACH * claims.len();
    let mut found = vec![BTreeSet::new(); pruned.len()];
    // The claims that have begun: first those of footage, then those of deletions. Each claim that is looked at is either
    // dropped or paid for from the budget.
    let mut begun: [Vec<&Claim<'_>>; 2] = Default::default();
    for claim in &claims {
        let others = &mut begun[usize::from(!claim.is_deletion)];
        others.retain(|other| other.ledger == claim.ledger && other.seqs.end > claim.seqs.start);
        let Some(left) = budget.checked_sub(others.len()) else { break };
        budget = left;
        for other in others {
            let (footage, deletion) =
                if claim.is_deletion { (other.index, claim.index) } else { (claim.index, other.index) };
            found[footage].insert(deletion);
        }
        begun[usize::from(claim.is_deletion)].push(claim);
    }
    found
}
