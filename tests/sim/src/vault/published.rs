//! The vault as its session sees it when a segment is published.

use wire::chain::ChainHead;
use wire::session::hub::{KnownSegment, VaultView};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq};

use crate::state::store::Store;

/// What is published counts as held. Only with the mutant that acks early is that more than the store has.
pub(super) struct Published<'a> {
    pub(super) store: &'a Store,
    pub(super) seq: Seq,
}

impl VaultView for Published<'_> {
    fn ledger(&self, ledger: &LedgerId) -> (Seq, ChainHead) {
        self.store.ledger(ledger)
    }

    fn held(&self, ledger: &LedgerId) -> RangeSet {
        self.store.held(ledger).union(&RangeSet::from(self.seq.0..self.seq.0 + 1))
    }

    fn segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<KnownSegment> {
        self.store.segment(ledger, number)
    }

    fn tail(&self, ledger: &LedgerId, number: SegmentNumber) -> RangeSet {
        self.store.tail(ledger, number)
    }

    fn tails(&self, ledger: &LedgerId) -> Vec<(SegmentNumber, RangeSet)> {
        self.store.tails(ledger)
    }
}
