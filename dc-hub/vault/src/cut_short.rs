//! A recorder whose disk fills up enters only the beginning of its segment, but sends all of it. The rest must not leave the
//! journal with the beginning: it exists nowhere else, and is salvaged.

use wire::{LedgerId, SegmentNumber};

use crate::finished::held_parts;
use crate::journal::JournaledSegment;
use crate::vault::Vault;

/// The part from which the footage is salvaged that a segment of so many parts lacks.
fn start_of_rest(tail: &JournaledSegment, parts: u32) -> Option<u32> {
    // Only a readable fragment has a time.
    let first = tail.fragments.iter().find(|one| one.part >= parts && one.start <= one.end)?.part;
    Some(tail.keyframe_before(first))
}

impl Vault {
    /// Whether the archive has this segment, and the journal has footage from beyond its end.
    pub(crate) fn is_cut_short(&self, tail: &JournaledSegment) -> bool {
        held_parts(self.archive(), &tail.ledger, tail.segment)
            .is_some_and(|parts| start_of_rest(tail, parts).is_some())
    }

    /// Forgets the parts of a complete segment, except for footage from beyond its end.
    pub fn forget_completed(&self, ledger: &LedgerId, number: SegmentNumber) {
        self.forget_held(ledger, number, held_parts(self.archive(), ledger, number));
    }

    /// The same for a caller that knows how many parts the archive has. With `None`, all are forgotten.
    pub(crate) fn forget_held(&self, ledger: &LedgerId, number: SegmentNumber, parts: Option<u32>) {
        let Some(tail) = self.journal().segment(ledger, number) else { return };
        match parts.and_then(|parts| start_of_rest(&tail, parts)) {
            Some(part) => self.journal().forget_before(ledger, number, part),
            None => self.journal().forget(ledger, number),
        }
    }
}
