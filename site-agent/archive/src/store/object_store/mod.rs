//! What an archive knows about the object store behind a hub. `docs/design/store.md` gives the reasons.
//!
//! Footage in the store is present like any other, whether or not this node has a file of it. The archive never talks to the store: it
//! is given what index objects say ([`super::LedgerUpdate`]), and a [`PackReader`].

mod apply;
mod cache;
mod pins;
mod ranges;
mod unstored;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use wire::{LedgerId, RangeSet, Seq, SiteId};

pub use cache::CacheLimits;

use super::store_messages::{AppliedObject, AppliedSummary, Listed, Pack, PackId};
use super::{ArchiveReader, Result, SegmentEntry, VaultArchive};

/// Reads segments of which this node has no file.
pub trait PackReader: Send + Sync {
    /// The whole segment, compared with its entry. It blocks.
    fn read(self: Arc<Self>, site: &SiteId, segment: &SegmentEntry) -> Result<Bytes>;
}

pub(super) struct Attached {
    rules_apply: AtomicBool,
    is_unread: AtomicBool,
    /// Weak, because the reader has the archive.
    reader: Mutex<Option<Weak<dyn PackReader>>>,
    limits: Mutex<CacheLimits>,
    pins: Mutex<pins::Pins>,
}

impl Attached {
    pub(super) fn new(rules_apply: bool) -> Self {
        let (is_unread, reader, limits, pins) = Default::default();
        Self { rules_apply: rules_apply.into(), is_unread, reader, limits, pins }
    }

    pub(super) fn rules_apply(&self) -> bool {
        self.rules_apply.load(Ordering::Acquire)
    }

    pub(super) fn apply_rules(&self) {
        self.rules_apply.store(true, Ordering::Release);
    }
}

impl ArchiveReader {
    /// Whether the store's rules apply: only what is stored is acknowledged, and retention only evicts. It begins with
    /// [`super::VaultChange::BeginStore`] and never ends.
    pub fn has_store(&self) -> bool {
        self.inner.store.rules_apply()
    }

    pub(super) fn pack_reader(&self) -> Option<Arc<dyn PackReader>> {
        self.inner.store.reader.lock().as_ref()?.upgrade()
    }

    /// How far the site's index objects were listed. `None` until all were applied once.
    pub fn listed(&self, site: &SiteId) -> Result<Option<Listed>> {
        self.inner.index.listed(site)
    }

    /// Until then, an index object that is still to come may say that stored footage has expired.
    pub fn has_read_index(&self, site: &SiteId) -> Result<bool> {
        Ok(!self.inner.store.is_unread.load(Ordering::Acquire) || self.listed(site)?.is_some())
    }

    /// Not while index objects are missing here: one of them may have the footage of entries that seem gone.
    pub fn may_prune_stored(&self, site: &SiteId) -> Result<bool> {
        Ok(self.listed(site)?.is_some_and(|listed| listed.complete_us != 0))
    }
}

impl VaultArchive {
    /// While this is set, timelines leave out the stored footage of sites that were never [listed](ArchiveReader::listed).
    pub fn set_store_unread(&self, is_unread: bool) {
        self.inner.store.is_unread.store(is_unread, Ordering::Release);
    }

    pub fn set_pack_reader(&self, reader: Weak<dyn PackReader>) {
        *self.inner.store.reader.lock() = Some(reader);
    }

    /// A ledger's packs that aren't deleted, by the day of their footage, until `visit` returns `false`.
    pub fn walk_packs(&self, ledger: &LedgerId, visit: impl FnMut(Pack) -> bool) -> Result<()> {
        self.inner.index.walk_packs(ledger, visit)
    }

    pub fn pack(&self, ledger: &LedgerId, id: PackId) -> Result<Option<Pack>> {
        self.inner.index.pack(ledger, id)
    }

    /// `false` also once a summary has made that knowledge needless.
    pub fn is_pack_deleted(&self, ledger: &LedgerId, id: PackId) -> Result<bool> {
        self.inner.index.is_pack_deleted(ledger, id)
    }

    /// The packs that contain a segment, also those in which it was found to be lost.
    pub fn packs_of(&self, ledger: &LedgerId, seq: Seq) -> Result<Vec<Pack>> {
        let ids = self.inner.index.packs_of(ledger, seq)?;
        ids.into_iter().filter_map(|id| self.pack(ledger, id).transpose()).collect()
    }

    /// The segments that the store has lost, and that are neither here nor expired.
    pub fn lost_in_store(&self, ledger: &LedgerId) -> Result<RangeSet> {
        let (record, mut lost) = (self.ledger(ledger).unwrap_or_default(), RangeSet::new());
        let lacking =
            record.gone().union(&record.damaged()).difference(&record.expired()).difference(&record.pruned());
        if !lacking.is_empty() && self.has_store() {
            self.walk_packs(ledger, |pack| {
                pack.lost().iter().for_each(|seqs| lost.insert(seqs));
                true
            })?;
        }
        Ok(lost.intersection(&lacking))
    }

    /// The index objects that were applied here, by name.
    pub fn index_objects(&self, site: &SiteId) -> Result<Vec<AppliedObject>> {
        self.inner.index.applied_objects(site)
    }

    pub fn has_applied(&self, site: &SiteId, name: &str) -> Result<bool> {
        self.inner.index.has_applied(site, name)
    }

    pub fn applied_summary(&self, site: &SiteId) -> Result<Option<AppliedSummary>> {
        self.inner.index.applied_summary(site)
    }
}
