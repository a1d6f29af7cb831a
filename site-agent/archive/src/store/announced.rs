//! Ledgers that a site has offered as ended, while their last entries are still on the way.
//!
//! This is only in memory, since the site offers them again in each session.

use std::collections::BTreeSet;

use wire::{LedgerId, Seq, SiteId};

use super::{ArchiveReader, VaultArchive};

impl VaultArchive {
    /// Until the ledger has the entries before `next`, timelines don't take its last one for the end of the run.
    pub fn expect_entries(&self, site: &SiteId, ledger: &LedgerId, next: Seq) {
        self.inner.announced.lock().entry(site.clone()).or_default().insert(ledger.clone(), next);
    }

    /// The site no longer has any others, or has sent them.
    pub fn expect_entries_only_of(&self, site: &SiteId, offered: &BTreeSet<LedgerId>) {
        if let Some(ledgers) = self.inner.announced.lock().get_mut(site) {
            ledgers.retain(|ledger, _| offered.contains(ledger));
        }
    }
}

impl ArchiveReader {
    pub fn awaits_entries(&self, site: &SiteId, ledger: &LedgerId) -> bool {
        let next = self.inner.announced.lock().get(site).and_then(|ledgers| ledgers.get(ledger).copied());
        next.is_some_and(|next| {
            self.ledger(ledger).is_some_and(|record| record.next() < next && record.quarantined.is_empty())
        })
    }
}
