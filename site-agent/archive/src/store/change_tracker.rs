//! Tracks which ledgers have changed, so that readers only have to look at those.

use std::collections::BTreeMap;

use wire::LedgerId;

use super::records::LedgerRecord;
use super::{ArchiveReader, read_counts};

/// Ledgers in the order of their last change.
#[derive(Default)]
pub(crate) struct ChangeTracker {
    revision: u64,
    ledgers: BTreeMap<u64, LedgerId>,
    revisions: BTreeMap<LedgerId, u64>,
}

impl ChangeTracker {
    pub(super) fn note(&mut self, ledger: &LedgerId) {
        self.revision += 1;
        if let Some(before) = self.revisions.insert(ledger.clone(), self.revision) {
            self.ledgers.remove(&before);
        }
        self.ledgers.insert(self.revision, ledger.clone());
    }

    /// Forgets a ledger that was removed.
    pub(super) fn remove(&mut self, ledger: &LedgerId) {
        if let Some(revision) = self.revisions.remove(ledger) {
            self.ledgers.remove(&revision);
        }
    }
}

impl ArchiveReader {
    /// The ledgers that have changed since `revision` (all of them for 0), and the revision to pass next
    /// time.
    pub fn ledgers_since(&self, revision: u64) -> (u64, Vec<(LedgerId, LedgerRecord)>) {
        // The writer takes the locks in the same order, so no change can happen in between.
        let ledgers = self.inner.ledgers.read();
        let changes = self.inner.changes.lock();
        let changed = changes.ledgers.range(revision.saturating_add(1)..).map(|(_, ledger)| ledger);
        let changed = changed.filter_map(|ledger| Some((ledger.clone(), ledgers.get(ledger)?.clone())));
        let changed: Vec<_> = changed.collect();
        read_counts::records_copied(changed.len());
        (changes.revision, changed)
    }
}
