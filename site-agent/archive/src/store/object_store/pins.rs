//! Stored footage that has to be on this machine's disks, because somebody needs it while the store fails.
//!
//! A pinned file isn't evicted, and one that is evicted already is taken from its site again. Pins change nothing about what
//! counts as stored, and are forgotten at a restart.

use std::collections::BTreeMap;

use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, Seq, SiteId, StreamId, TimeRange};

use crate::store::{ArchiveReader, LedgerRecord, Result, StoredEntry};

pub(crate) type Pins = BTreeMap<LedgerId, RangeSet>;

impl ArchiveReader {
    /// Returns whether any of them wasn't pinned before.
    pub fn pin(&self, ledger: &LedgerId, seqs: &RangeSet) -> bool {
        let mut pins = self.inner.store.pins.lock();
        let pinned = pins.entry(ledger.clone()).or_default();
        let is_new = !seqs.difference(pinned).is_empty();
        *pinned = pinned.union(seqs);
        is_new
    }

    pub fn unpin_all(&self) {
        self.inner.store.pins.lock().clear();
    }

    pub fn pins(&self) -> Pins {
        self.inner.store.pins.lock().clone()
    }

    pub fn pinned(&self, ledger: &LedgerId) -> RangeSet {
        self.inner.store.pins.lock().get(ledger).cloned().unwrap_or_default()
    }

    /// The pinned entries that have no file here.
    pub fn awaited_files(&self, ledger: &LedgerId, record: &LedgerRecord) -> RangeSet {
        let pinned = self.pinned(ledger);
        if pinned.is_empty() { pinned } else { pinned.intersection(&record.evicted()) }
    }

    /// Whether a copy of this segment would be of no use here.
    pub fn has_enough_of(&self, ledger: &LedgerId, seq: Seq) -> bool {
        if self.pinned(ledger).contains(seq.0) {
            self.has_file(ledger, seq)
        } else {
            self.is_present(ledger, seq)
        }
    }

    /// The footage in `time` that some machine has deleted. `entries` are all of the stream in that time.
    pub fn deleted_somewhere(
        &self,
        (site, stream): (&SiteId, &StreamId),
        time: TimeRange,
        entries: &[StoredEntry],
    ) -> Result<BTreeMap<LedgerId, RangeSet>> {
        let pruned = self.pruned_deletions(site, stream, time)?;
        let unpruned = entries.iter().filter_map(|one| match one.entry.kind()? {
            Kind::Tombstone(gone) => Some(gone),
            _ => None,
        });
        let mut deleted = BTreeMap::<LedgerId, RangeSet>::new();
        for gone in unpruned.chain(pruned.iter().map(|(_, gone)| gone)) {
            if let Ok(ledger) = LedgerId::from_proto(gone.ledger.as_ref()) {
                let seqs = deleted.entry(ledger).or_default();
                *seqs = seqs.union(&RangeSet::from_proto(&gone.seqs));
            }
        }
        Ok(deleted)
    }
}
