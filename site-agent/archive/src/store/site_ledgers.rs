//! Finds the ledgers of one site without going through those of all others.

use std::collections::{BTreeMap, BTreeSet};

use wire::{LedgerId, SiteId, StreamId};

use super::records::LedgerRecord;
use super::{ArchiveReader, read_counts};

#[derive(Default)]
pub(super) struct LedgersBySite(BTreeMap<String, BTreeSet<LedgerId>>);

impl LedgersBySite {
    pub(super) fn insert(&mut self, ledger: &LedgerId, record: &LedgerRecord) {
        self.0.entry(record.site.clone()).or_default().insert(ledger.clone());
    }

    pub(super) fn remove(&mut self, ledger: &LedgerId, record: &LedgerRecord) {
        if let Some(ledgers) = self.0.get_mut(&record.site) {
            ledgers.remove(ledger);
        }
    }
}

impl ArchiveReader {
    /// Cheaper than a copy of the ledger's record.
    pub fn is_of_site(&self, ledger: &LedgerId, site: &SiteId) -> bool {
        self.inner.ledgers.read().get(ledger).is_some_and(|record| record.site == site.as_str())
    }

    /// Like [`ArchiveReader::map_ledgers`], for one site.
    pub fn map_site_ledgers<T>(
        &self,
        site: &SiteId,
        take: impl Fn(&LedgerId, &LedgerRecord) -> Option<T>,
    ) -> Vec<T> {
        self.map_chosen_ledgers(site, |_| true, take)
    }

    /// The same for one stream. It doesn't look up the records of the others.
    pub fn map_stream_ledgers<T>(
        &self,
        (site, stream): (&SiteId, &StreamId),
        take: impl Fn(&LedgerId, &LedgerRecord) -> Option<T>,
    ) -> Vec<T> {
        self.map_chosen_ledgers(site, |ledger| ledger.stream == *stream, take)
    }

    fn map_chosen_ledgers<T>(
        &self,
        site: &SiteId,
        is_chosen: impl Fn(&LedgerId) -> bool,
        take: impl Fn(&LedgerId, &LedgerRecord) -> Option<T>,
    ) -> Vec<T> {
        // In the same order as in the writer.
        let (records, by_site) = (self.inner.ledgers.read(), self.inner.ledgers_by_site.lock());
        let ledgers = by_site.0.get(site.as_str()).into_iter().flatten().filter(|ledger| is_chosen(ledger));
        let of_site = |ledger| records.get(ledger).filter(|record| record.site == site.as_str());
        let taken: Vec<T> = ledgers.filter_map(|ledger| take(ledger, of_site(ledger)?)).collect();
        read_counts::records_copied(taken.len());
        taken
    }
}
