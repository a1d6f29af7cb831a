//! Which entries of a ledger are in the store, and which have a file here. Pure.

use wire::{RangeSet, proto};

use crate::store::records::{InStore, LedgerRecord};

fn add(ranges: &mut Vec<proto::Range>, seqs: &RangeSet) {
    *ranges = RangeSet::from_proto(ranges).union(seqs).to_proto();
}

fn remove(ranges: &mut Vec<proto::Range>, seqs: &RangeSet) {
    *ranges = RangeSet::from_proto(ranges).difference(seqs).to_proto();
}

impl LedgerRecord {
    /// Entries that are in an index object with all their predecessors, and whose footage is in a pack.
    pub fn stored(&self) -> RangeSet {
        RangeSet::from_proto(&self.in_store.stored_ranges)
    }

    /// Entries that are present, but must not be acknowledged to a site before they are stored. What was present before the hub had a store
    /// isn't among them.
    pub fn received(&self) -> RangeSet {
        RangeSet::from_proto(&self.in_store.received_ranges)
    }

    /// Entries that may be acknowledged to a site.
    pub fn durable(&self) -> RangeSet {
        self.present().difference(&self.received())
    }

    /// What a site needn't keep. Footage can expire before a node learns that it was stored, and is never durable there.
    pub fn acknowledgeable(&self) -> RangeSet {
        self.durable().union(&self.expired())
    }

    /// Stored entries without a file here.
    pub fn evicted(&self) -> RangeSet {
        RangeSet::from_proto(&self.in_store.evicted_ranges)
    }

    /// Entries whose footage is on this machine's disks.
    pub fn local(&self) -> RangeSet {
        self.present().difference(&self.evicted())
    }

    /// Entries whose footage the hub has deleted from the store, for good.
    pub fn expired(&self) -> RangeSet {
        RangeSet::from_proto(&self.in_store.expired_ranges)
    }

    /// The size of the footage that is present and not stored.
    pub fn pending_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.in_store.stored_bytes)
    }

    /// The size of the footage on this machine's disks.
    pub fn local_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.in_store.evicted_bytes)
    }

    /// What is gone here without the store knowing. A copy that was deleted because another node has it says nothing about the footage.
    pub fn unstored_gone(&self) -> RangeSet {
        let told = RangeSet::from_proto(&self.in_store.gone_ranges).union(&self.expired());
        self.gone().intersection(&(0..self.next).into()).difference(&told).difference(&self.acked())
    }

    /// Entries that are gone, and of which the store knows all that this node does.
    pub fn prunable_in_store(&self) -> RangeSet {
        self.gone().difference(&self.unstored_gone()).intersection(&(0..self.in_store.next).into())
    }

    /// Whether it has something that the store lacks.
    pub fn has_unstored(&self) -> bool {
        self.next > 0
            && (self.in_store.next < self.next
                || self.pending_bytes() > 0
                || self.ended && !self.in_store.ended
                || !self.unstored_gone().is_empty()
                || self.holds_what_others_pruned())
    }

    /// Another node's pruned range has taken their place in the store, so they lie before `in_store.next`.
    fn holds_what_others_pruned(&self) -> bool {
        let unstored = self.present().difference(&self.stored()).difference(&self.expired());
        !unstored.intersection(&RangeSet::from_proto(&self.in_store.gone_ranges)).is_empty()
    }

    /// Follows each change once the hub has a store: what wasn't present before waits for the store.
    pub fn note_arrivals(&mut self, present_before: &RangeSet) {
        let present = self.present();
        let waiting = self.received().union(&present.difference(present_before));
        self.in_store.received_ranges = waiting.intersection(&present).difference(&self.stored()).to_proto();
    }

    /// These are in the store. Returns those that weren't stored before. What has expired stays so.
    pub fn mark_stored(&mut self, seqs: &RangeSet) -> RangeSet {
        let new = seqs.difference(&self.stored()).difference(&self.expired());
        let without_file = new.difference(&self.present());
        add(&mut self.in_store.evicted_ranges, &without_file);
        add(&mut self.in_store.stored_ranges, &new);
        add(&mut self.present_ranges, &new);
        remove(&mut self.in_store.received_ranges, &new);
        remove(&mut self.gone_ranges, &new);
        self.undamage(&new);
        new
    }

    /// The store has lost these. Those without a file here are damaged, the others are uploaded again. Returns those that were stored.
    pub fn mark_unstored(&mut self, seqs: &RangeSet) -> RangeSet {
        let lost = seqs.intersection(&self.stored());
        let without_file = lost.intersection(&self.evicted());
        remove(&mut self.in_store.stored_ranges, &lost);
        remove(&mut self.in_store.evicted_ranges, &lost);
        remove(&mut self.present_ranges, &without_file);
        add(&mut self.damaged_ranges, &without_file);
        add(&mut self.in_store.received_ranges, &lost.difference(&without_file));
        lost
    }

    /// Returns those that were stored and had a file.
    pub fn mark_evicted(&mut self, seqs: &RangeSet) -> RangeSet {
        let evicted = seqs.intersection(&self.stored()).difference(&self.evicted());
        add(&mut self.in_store.evicted_ranges, &evicted);
        evicted
    }

    /// A file has arrived for these. Returns those that were evicted.
    pub fn mark_cached(&mut self, seqs: &RangeSet) -> RangeSet {
        let cached = seqs.intersection(&self.evicted());
        remove(&mut self.in_store.evicted_ranges, &cached);
        cached
    }

    pub fn mark_expired(&mut self, seqs: &RangeSet) {
        let InStore { stored_ranges, received_ranges, evicted_ranges, expired_ranges, .. } =
            &mut self.in_store;
        [stored_ranges, received_ranges, evicted_ranges].into_iter().for_each(|ranges| remove(ranges, seqs));
        add(expired_ranges, seqs);
        self.mark_deleted(seqs);
    }

    /// An index object says that these won't come. A copy, even a damaged one, counts for more.
    pub fn mark_gone_in_store(&mut self, seqs: &RangeSet) {
        add(&mut self.in_store.gone_ranges, seqs);
        self.mark_absent(seqs);
    }
}
