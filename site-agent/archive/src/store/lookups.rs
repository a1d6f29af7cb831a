//! What every handle of an archive can look up: its disks, ledgers and entries.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::sync::broadcast;
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, StreamId, TimeRange, VaultId};

use super::index::Index;
use super::{
    ArchiveError, ArchiveEvent, ArchiveReader, Disk, DiskNumber, DiskSpace, Disks, LedgerRecord, Result,
    StoredEntry, in_ranges, layout, query, read_counts,
};

impl ArchiveReader {
    pub fn dir(&self) -> &Path {
        &self.inner.dir
    }

    /// The space on the disk with the index.
    pub fn disk_space(&self) -> &DiskSpace {
        self.inner.disks.first().disk_space()
    }

    pub fn disks(&self) -> &Disks {
        &self.inner.disks
    }

    /// The number of the disk with a segment's file.
    pub fn disk_number(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<DiskNumber> {
        self.inner.index.disk_of(ledger, number)
    }

    /// The disk with a segment's file.
    pub(crate) fn disk_of(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<Arc<Disk>> {
        let disk = self.inner.index.disk_of(ledger, number)?;
        let unknown =
            || ArchiveError::Damaged(format!("{ledger} segment {number}"), format!("no disk {disk}"));
        self.inner.disks.get(disk).ok_or_else(unknown)
    }

    /// The vault's id and generation, which acknowledgements contain.
    pub fn identity(&self) -> (VaultId, u64) {
        (self.inner.vault, self.inner.generation)
    }

    /// Subscribes to notifications.
    pub fn events(&self) -> broadcast::Receiver<ArchiveEvent> {
        self.inner.events.subscribe()
    }

    /// Why no more changes are accepted, if so.
    pub fn poisoned(&self) -> Option<&str> {
        self.inner.poison.get().map(String::as_str)
    }

    /// All ledgers, ordered by id.
    pub fn ledgers(&self) -> Vec<(LedgerId, LedgerRecord)> {
        let ledgers = self.inner.ledgers.read();
        read_counts::records_copied(ledgers.len());
        ledgers.iter().map(|(id, record)| (id.clone(), record.clone())).collect()
    }

    /// Maps the ledgers, ordered by id. Only the results are copied.
    pub fn map_ledgers<T>(&self, take: impl Fn(&LedgerId, &LedgerRecord) -> Option<T>) -> Vec<T> {
        let taken: Vec<T> =
            self.inner.ledgers.read().iter().filter_map(|(id, record)| take(id, record)).collect();
        read_counts::records_copied(taken.len());
        taken
    }

    pub fn any_ledger(&self, wanted: impl Fn(&LedgerRecord) -> bool) -> bool {
        self.inner.ledgers.read().values().any(wanted)
    }

    pub fn ledger(&self, ledger: &LedgerId) -> Option<LedgerRecord> {
        self.inner.ledgers.read().get(ledger).cloned()
    }

    /// Only the result is copied.
    pub fn map_ledger<T>(&self, ledger: &LedgerId, take: impl FnOnce(&LedgerRecord) -> T) -> Option<T> {
        self.inner.ledgers.read().get(ledger).map(take)
    }

    /// All sites and streams with recordings.
    pub fn streams(&self) -> Vec<(SiteId, StreamId)> {
        let streams: std::collections::BTreeSet<_> = self
            .inner
            .ledgers
            .read()
            .iter()
            .filter_map(|(id, record)| Some((record.site().ok()?, id.stream.clone())))
            .collect();
        streams.into_iter().collect()
    }

    /// Another site with recordings here, except those that this machine made as its standby.
    pub fn find_other_site(&self, site: &SiteId) -> Option<SiteId> {
        other_site(self.inner.ledgers.read().values(), site)
    }

    /// The hash chain's head before entry `next`: `genesis` for 0, `None` after the last entry and inside most of a
    /// pruned range.
    pub fn head_before(&self, ledger: &LedgerId, next: Seq) -> Result<Option<ChainHead>> {
        self.inner.index.head_before(ledger, next)
    }

    pub fn entry(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<Entry>> {
        Ok(self.inner.index.entry(ledger, seq)?.map(|(_, entry)| entry))
    }

    /// The entries in `seqs`, up to the first that doesn't exist or was pruned. See [`ArchiveReader::next_entries`].
    pub fn entries(&self, ledger: &LedgerId, seqs: std::ops::Range<u64>) -> Result<Vec<Entry>> {
        self.inner.index.entries(ledger, seqs)
    }

    /// The entry of a segment.
    pub fn seq_of(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<Option<Seq>> {
        self.inner.index.seq_of(ledger, number)
    }

    /// Is the footage of this entry here?
    pub fn is_present(&self, ledger: &LedgerId, seq: Seq) -> bool {
        self.inner.ledgers.read().get(ledger).is_some_and(|record| record.present().contains(seq.0))
    }

    /// Is it on this machine's disks, and not only in the object store?
    pub fn has_file(&self, ledger: &LedgerId, seq: Seq) -> bool {
        self.inner.ledgers.read().get(ledger).is_some_and(|record| {
            in_ranges(&record.present_ranges, seq) && !in_ranges(&record.in_store.evicted_ranges, seq)
        })
    }

    /// Entries about a stream that overlap with the range, ordered by start.
    pub fn query(&self, site: &SiteId, stream: &StreamId, range: TimeRange) -> Result<Vec<StoredEntry>> {
        query::query(&self.inner, site, stream, range)
    }

    /// The path of a segment's file.
    pub fn segment_path(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<PathBuf> {
        let record = self.ledger(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))?;
        Ok(layout::segment_path(self.disk_of(ledger, number)?.dir(), &record.site()?, ledger, number))
    }

    /// Ledgers whose run hasn't ended.
    pub fn open_ledgers(&self) -> Vec<LedgerId> {
        self.inner
            .ledgers
            .read()
            .iter()
            .filter(|(_, record)| !record.ended)
            .map(|(id, _)| id.clone())
            .collect()
    }

    /// The entries that the vault has acknowledged.
    pub fn acked(&self, ledger: &LedgerId) -> RangeSet {
        self.ledger(ledger).map(|record| record.acked()).unwrap_or_default()
    }
}

/// Finds recordings of another site in `dir`, like [`ArchiveReader::find_other_site`], without writing anything.
/// `None` if there is no readable index.
pub fn find_other_site_in(dir: &Path, site: &SiteId) -> Option<SiteId> {
    let is_there = dir.join("index/CURRENT").is_file();
    let ledgers = is_there.then(|| Index::open_read_only(dir)?.ledgers())?.ok()?;
    other_site(ledgers.values(), site)
}

fn other_site<'a>(mut ledgers: impl Iterator<Item = &'a LedgerRecord>, site: &SiteId) -> Option<SiteId> {
    ledgers.find_map(|record| {
        record.site().ok().filter(|owner| owner != site && !record.is_from_local_standby())
    })
}
