//! Makes the condensed recordings of several archives comparable.
//!
//! A condensed recording has the state of its first segment, and an archive splits it only by what it knows itself. So where
//! another archive knows of a loss in the middle of one, all are asked again with that border.

use std::collections::{BTreeMap, BTreeSet};

use wire::LedgerId;

use super::StreamFacts;
use super::condensed::Border;
use crate::coverage::Tombstone;

/// Beyond this many in one stream and range, footage that is lost may show as arriving.
const BORDERS_MAX: usize = 10_000;

/// The borders of losses that lie inside a recording whose footage its archive lacks.
pub(crate) fn missed(all: &[StreamFacts]) -> Vec<Border> {
    if all.len() < 2 {
        return Vec::new();
    }
    let losses = all.iter().flat_map(StreamFacts::losses);
    let borders: BTreeSet<_> = losses.flat_map(borders_of).collect();
    let mut missed = BTreeSet::new();
    for facts in all {
        let is_present: BTreeMap<_, _> =
            facts.recordings.iter().map(|one| ((&one.ledger, one.seq.0), one.present)).collect();
        missed.extend(borders.iter().filter(|border| {
            let around = is_present.range(..=**border).next_back();
            around.is_some_and(|(first, present)| first.0 == border.0 && first.1 < border.1 && !present)
        }));
    }
    missed
        .into_iter()
        .take(BORDERS_MAX)
        .map(|(ledger, seq): (&LedgerId, u64)| (ledger.clone(), seq))
        .collect()
}

fn borders_of(loss: &Tombstone) -> impl Iterator<Item = (&LedgerId, u64)> {
    loss.seqs.iter().flat_map(|seqs| [seqs.start, seqs.end]).map(|seq| (&loss.ledger, seq))
}
