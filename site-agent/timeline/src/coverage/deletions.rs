//! Finds the deletions that concern a recording or pruned footage. A site can send any number of deletions, which claim
//! whatever it likes, so nothing here compares each with each.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use wire::{LedgerId, RangeSet};

use super::{GapCause, PrunedFootage, RecordedSegment, Tombstone};

/// How often deletions may explain pruned footage in one timeline: this often, and so much more for each range of either. A
/// real deletion touches a few extents; forged ones that all touch each other would cost the square of their number.
const EXPLANATIONS_FREE: usize = 10_000;
const EXPLANATIONS_EACH: usize = 8;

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

    pub(crate) fn causes(&self, recording: &RecordedSegment) -> impl Iterator<Item = GapCause> {
        let (of_ledger, seq) = (self.0.get(&recording.ledger).into_iter().flatten(), recording.seq.0);
        of_ledger.filter(move |(_, seqs)| seqs.contains(seq)).map(|(cause, _)| *cause)
    }
}

/// For each of `pruned`, the positions of the deletions that name some of its entries, as far as the limit allows.
pub(super) fn deletions_of_pruned(pruned: &[PrunedFootage], deletions: &[Tombstone]) -> Vec<BTreeSet<usize>> {
    struct Claim<'a> {
        ledger: &'a LedgerId,
        seqs: Range<u64>,
        is_deletion: bool,
        at: usize,
    }
    let footage = pruned.iter().enumerate();
    let footage = footage.map(|(at, one)| Claim {
        ledger: &one.ledger,
        seqs: one.seqs.clone(),
        is_deletion: false,
        at,
    });
    let deleted = deletions.iter().enumerate().flat_map(|(at, gone)| {
        gone.seqs.iter().map(move |seqs| Claim { ledger: &gone.ledger, seqs, is_deletion: true, at })
    });
    let mut claims: Vec<_> = footage.chain(deleted).collect();
    claims.sort_by_key(|claim| (claim.ledger, claim.seqs.start));
    let mut budget = EXPLANATIONS_FREE + EXPLANATIONS_EACH * claims.len();
    let mut found = vec![BTreeSet::new(); pruned.len()];
    // Those of either kind that have begun. Each that is looked at is either dropped or paid for.
    let mut begun: [Vec<&Claim<'_>>; 2] = Default::default();
    for claim in &claims {
        let others = &mut begun[usize::from(!claim.is_deletion)];
        others.retain(|other| other.ledger == claim.ledger && other.seqs.end > claim.seqs.start);
        let Some(left) = budget.checked_sub(others.len()) else { break };
        budget = left;
        for other in others {
            let (footage, deletion) =
                if claim.is_deletion { (other.at, claim.at) } else { (claim.at, other.at) };
            found[footage].insert(deletion);
        }
        begun[usize::from(claim.is_deletion)].push(claim);
    }
    found
}
