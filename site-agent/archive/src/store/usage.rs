//! The space that each site uses in a vault, updated with every change, because limits are checked for
//! every ledger and part.

use std::collections::BTreeMap;

use wire::{SiteId, UnixMicros};

use super::VaultArchive;
use super::records::LedgerRecord;

/// An ended ledger without footage counts towards the limit for this long. So a site can restart for years,
/// but one that opens ledgers as fast as it can is stopped by its limit.
const COUNTED_FOR_DAYS: i64 = 30;
const DAY_US: i64 = 24 * 3600 * 1_000_000;

/// The space used by a site, including what standby hosts have forwarded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The size of segments and entries.
    pub bytes: u64,
    /// Ledgers that are active or have footage.
    lasting: usize,
    /// Other ledgers, by the day on which they were created.
    spent: BTreeMap<i64, usize>,
}

impl Usage {
    /// The number of ledgers that count towards the site's limit.
    pub fn ledgers(&self, now: UnixMicros) -> usize {
        let since = now.0.div_euclid(DAY_US).saturating_sub(COUNTED_FOR_DAYS);
        self.lasting + self.spent.range(since..).map(|(_, count)| count).sum::<usize>()
    }

    fn ledgers_like(&mut self, record: &LedgerRecord) -> &mut usize {
        if record.ended && record.bytes == 0 {
            self.spent.entry(record.begun_us.div_euclid(DAY_US)).or_default()
        } else {
            &mut self.lasting
        }
    }
}

/// The bytes that count towards the site's quota. Salvaged footage does, since a site can have all that it sends salvaged.
fn bytes(record: &LedgerRecord) -> u64 {
    match record.is_written_here() {
        false => record.bytes.saturating_add(record.entry_bytes),
        true if record.salvage => record.bytes,
        true => 0,
    }
}

#[derive(Default)]
pub(super) struct Usages {
    sites: BTreeMap<String, Usage>,
    /// The sum of `sites`.
    bytes: u64,
    /// The number of sites that use any space.
    using: u64,
    totals: StoreTotals,
}

/// Bytes of footage in all ledgers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreTotals {
    pub present: u64,
    /// Of those, in the object store.
    pub stored: u64,
    /// Of those, without a file here.
    pub evicted: u64,
    /// Not stored, in ledgers that still have footage from before the hub had a store.
    pub first_upload: u64,
}

impl StoreTotals {
    /// On this machine's disks.
    pub fn local(self) -> u64 {
        self.present.saturating_sub(self.evicted)
    }

    /// On this machine's disks and in the store.
    pub fn cached(self) -> u64 {
        self.stored.saturating_sub(self.evicted)
    }

    /// Only on this machine's disks.
    pub fn pending(self) -> u64 {
        self.present.saturating_sub(self.stored)
    }

    fn count(&mut self, record: &LedgerRecord, how: fn(u64, u64) -> u64) {
        self.present = how(self.present, record.bytes);
        self.stored = how(self.stored, record.in_store.stored_bytes);
        self.evicted = how(self.evicted, record.in_store.evicted_bytes);
        if record.pending_bytes() > 0 && !record.durable().difference(&record.stored()).is_empty() {
            self.first_upload = how(self.first_upload, record.pending_bytes());
        }
    }
}

impl Usages {
    pub(super) fn totals(&self) -> StoreTotals {
        self.totals
    }

    /// Updates the usage for a changed ledger. Ledgers written by the vault itself don't count towards the number.
    pub(super) fn change(&mut self, before: Option<&LedgerRecord>, now: &LedgerRecord) {
        if let Some(before) = before {
            self.remove(before);
        }
        self.totals.count(now, u64::saturating_add);
        if now.is_written_here() && bytes(now) == 0 {
            return;
        }
        let usage = self.sites.entry(now.site.clone()).or_default();
        if !now.is_written_here() {
            *usage.ledgers_like(now) += 1;
        }
        self.using += u64::from(usage.bytes == 0 && bytes(now) > 0);
        usage.bytes = usage.bytes.saturating_add(bytes(now));
        self.bytes = self.bytes.saturating_add(bytes(now));
    }

    pub(super) fn remove(&mut self, record: &LedgerRecord) {
        self.totals.count(record, u64::saturating_sub);
        if let Some(usage) = self.sites.get_mut(&record.site) {
            if !record.is_written_here() {
                let count = usage.ledgers_like(record);
                *count = count.saturating_sub(1);
                usage.spent.retain(|_, count| *count > 0);
            }
            let freed = bytes(record).min(usage.bytes);
            usage.bytes -= freed;
            self.using -= u64::from(usage.bytes == 0 && freed > 0);
            self.bytes = self.bytes.saturating_sub(freed);
        }
    }
}

impl<'a> FromIterator<&'a LedgerRecord> for Usages {
    fn from_iter<I: IntoIterator<Item = &'a LedgerRecord>>(records: I) -> Self {
        let mut usages = Self::default();
        records.into_iter().for_each(|record| usages.change(None, record));
        usages
    }
}

impl VaultArchive {
    pub fn usage(&self, site: &SiteId) -> Usage {
        self.inner.usages.lock().sites.get(site.as_str()).cloned().unwrap_or_default()
    }

    /// [`Usage::bytes`], without a copy of the rest.
    pub fn used_by(&self, site: &SiteId) -> u64 {
        self.inner.usages.lock().sites.get(site.as_str()).map_or(0, |usage| usage.bytes)
    }

    /// The bytes used by all sites, and the number of these sites.
    pub fn used_by_sites(&self) -> (u64, u64) {
        let usages = self.inner.usages.lock();
        (usages.bytes, usages.using)
    }
}

#[cfg(test)]
mod tests {
    use wire::chain::ChainHead;

    use super::*;

    proptest::proptest! {
        #[test]
        fn the_totals_are_the_sums_over_all_sites(
            changes in proptest::collection::vec((0..6usize, proptest::option::of(0..3u64)), 0..60)
        ) {
            let (mut usages, mut ledgers) = (Usages::default(), BTreeMap::new());
            for (ledger, bytes) in changes {
                let site = SiteId::new(format!("shop-{}", ledger % 3)).unwrap();
                let empty = LedgerRecord::new(&site, ChainHead([0; 32]), UnixMicros(0));
                let before = ledgers.remove(&ledger);
                if let Some(bytes) = bytes {
                    let record = LedgerRecord { bytes, salvage: ledger == 5, ..empty };
                    usages.change(before.as_ref(), &record);
                    ledgers.insert(ledger, record);
                } else if let Some(before) = before {
                    usages.remove(&before);
                }
                let used = || usages.sites.values().map(|usage| usage.bytes).filter(|bytes| *bytes > 0);
                assert_eq!((usages.bytes, usages.using), (used().sum::<u64>(), used().count() as u64));
            }
        }
    }

    #[test]
    fn ledgers_count_towards_usage_while_nonempty_or_under_a_month_old() {
        let day = |day: i64| UnixMicros(day * DAY_US + 5);
        let site = SiteId::new("shop-1").unwrap();
        let running =
            LedgerRecord { begun_us: day(100).0, ..LedgerRecord::new(&site, ChainHead([0; 32]), day(1)) };
        let mut usages = Usages::default();
        usages.change(None, &running);
        let holding = LedgerRecord { bytes: 10, entry_bytes: 1, ended: true, ..running.clone() };
        usages.change(Some(&running), &holding);
        let usage = usages.sites[site.as_str()].clone();
        assert_eq!((usage.bytes, usage.ledgers(day(5000))), (11, 1), "while bytes are held it counts");

        let spent = LedgerRecord { bytes: 0, ..holding.clone() };
        usages.change(Some(&holding), &spent);
        let usage = usages.sites[site.as_str()].clone();
        assert_eq!((usage.ledgers(day(100)), usage.ledgers(day(130)), usage.ledgers(day(131))), (1, 1, 0));

        let own = LedgerRecord { salvage: true, ..spent };
        usages.change(None, &own);
        assert_eq!(
            usages.sites[site.as_str()].ledgers(day(100)),
            1,
            "the vault's own is not the site's doing"
        );
    }
}
