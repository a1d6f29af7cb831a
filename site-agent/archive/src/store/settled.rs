//! Maintains a digest of each site's settled ledgers, which is updated with every change.
//!
//! So answering a connection costs the same however large the archive is. [`wire::session::settled`]
//! explains when a ledger is settled. Ledgers that the vault writes itself aren't included; forwarded ones
//! count for their host.

use std::collections::{BTreeMap, BTreeSet};

use wire::session::settled::{LedgerSetDigest, SettledLedgers, is_settled};
use wire::{LedgerId, SiteId, StreamId};

use super::VaultArchive;
use super::records::{LedgerRecord, LedgerSender};

/// By sender.
#[derive(Default)]
pub(super) struct SettledBySender(BTreeMap<LedgerSender, SenderLedgers>);

#[derive(Default)]
struct SenderLedgers {
    settled: SettledLedgers,
    running: BTreeSet<LedgerId>,
    /// Streams whose footage isn't expected here: ledgers count as settled without it.
    withheld: BTreeSet<StreamId>,
}

impl SettledBySender {
    /// Updates the digest for a changed ledger.
    pub(super) fn note(&mut self, ledger: &LedgerId, record: &LedgerRecord) {
        if record.is_written_here() {
            return;
        }
        // A damaged record belongs to nobody.
        let Ok(by) = record.sender() else { return };
        let site = self.0.entry(by).or_default();
        let withheld = site.withheld.contains(&ledger.stream);
        let settled =
            || is_settled(record.next(), &record.durable().union(&record.gone()).union(&record.elsewhere()));
        // The site has more entries of a quarantined ledger, and offers it individually.
        if record.quarantined.is_empty() && (withheld || settled()) {
            site.settled.insert(ledger, &record.head());
        } else {
            site.settled.remove(ledger);
        }
        if record.ended {
            site.running.remove(ledger);
        } else {
            site.running.insert(ledger.clone());
        }
    }

    pub(super) fn remove(&mut self, ledger: &LedgerId, record: &LedgerRecord) {
        if let Some(site) = record.sender().ok().and_then(|by| self.0.get_mut(&by)) {
            site.settled.remove(ledger);
            site.running.remove(ledger);
        }
    }
}

impl<'a> FromIterator<(&'a LedgerId, &'a LedgerRecord)> for SettledBySender {
    fn from_iter<I: IntoIterator<Item = (&'a LedgerId, &'a LedgerRecord)>>(ledgers: I) -> Self {
        let mut sites = Self::default();
        ledgers.into_iter().for_each(|(ledger, record)| sites.note(ledger, record));
        sites
    }
}

impl VaultArchive {
    /// A digest of the sender's ledgers from which nothing is missing here, without those in `except`.
    pub fn settled_digest(&self, by: &LedgerSender, except: &BTreeSet<LedgerId>) -> LedgerSetDigest {
        let sites = self.inner.sites.lock();
        sites.0.get(by).map(|site| site.settled.digest_without(except)).unwrap_or_default()
    }

    /// The same ledgers, to split them into smaller digests.
    pub fn settled(&self, by: &LedgerSender, except: &BTreeSet<LedgerId>) -> SettledLedgers {
        let sites = self.inner.sites.lock();
        let mut settled = sites.0.get(by).map(|site| site.settled.clone()).unwrap_or_default();
        drop(sites);
        except.iter().for_each(|ledger| settled.remove(ledger));
        settled
    }

    /// Sets the streams of a site whose footage isn't expected here.
    pub fn set_withheld_streams(&self, site: &SiteId, streams: BTreeSet<StreamId>) {
        // In the same order as in the writer.
        let ledgers = self.inner.ledgers.read();
        let mut sites = self.inner.sites.lock();
        let of_site = sites.0.entry(LedgerSender::agent(site)).or_default();
        let before = std::mem::replace(&mut of_site.withheld, streams);
        let changed: BTreeSet<_> = before.symmetric_difference(&of_site.withheld).cloned().collect();
        let theirs = |(ledger, record): &(&LedgerId, &LedgerRecord)| {
            record.site == site.as_str() && record.host.is_empty() && changed.contains(&ledger.stream)
        };
        ledgers.iter().filter(theirs).for_each(|(ledger, record)| sites.note(ledger, record));
    }

    /// The sender's ledgers that haven't ended.
    pub fn active_ledgers_of(&self, by: &LedgerSender) -> Vec<LedgerId> {
        let sites = self.inner.sites.lock();
        sites.0.get(by).map(|site| site.running.iter().cloned().collect()).unwrap_or_default()
    }
}
