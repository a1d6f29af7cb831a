//! Makes the condensed recordings of several archives comparable.
//!
//! A condensed recording has the state of its first segment, and an archive splits it only by what it knows itself. So where
//! another archive knows of a loss in the middle of a recording, all archives are asked again with that border.

use std::collections::{BTreeMap, BTreeSet};

use wire::LedgerId;

use super::StreamFacts;
use super::condensed::Border;
use crate::coverage::Tombstone;

/// The most borders that are sent for one stream and range. Beyond them, footage that is lost may show as arriving.
const BORDERS_MAX: usize = 10_000;

/// Returns the borders of losses that lie inside a recording whose footage its archive lacks. `all` has the facts of each
/// archive.
pub(crate) fn missed(all: &[StreamFacts]) -> Vec<Border> {
    if all.len() < 2 {
        return Vec::new();
    }
    let losses = all.iter().flat_map(StreamFacts::losses);
    let borders: BTreeSet<_> = losses.flat_map(borders_of).collect();
    let mut missed = BTreeSet::new();
    for facts in all {
        let is_present: BTreeMap<_, _> = facts
            .recordings
            .iter()
            .map(|recording| ((&recording.ledger, recording.seq.0), recording.present))
            .collect();
        missed.extend(borders.iter().filter(|border| {
            let (ledger, seq) = **border;
            let around = is_present.range(..=**border).next_back();
            around.is_some_and(|(&(its_ledger, first_seq), present)| {
                its_ledger == ledger && first_seq < seq && !present
            })
        }));
    }
    missed
        .into_iter()
        .take(BORDERS_MAX)
        .map(|(ledger, seq): (&LedgerId, u64)| (ledger.clone(), seq))
        .collect()
}

/// Returns the first seq of each range of a loss, and the first seq after that range.
fn borders_of(loss: &Tombstone) -> impl Iterator<Item = (&LedgerId, u64)> {
    loss.seqs.iter().flat_map(|seqs| [seqs.start, seqs.end]).map(|seq| (&loss.ledger, seq))
}
