//! A group of changes that are committed together, and the resulting state of each ledger.

use std::collections::{BTreeMap, BTreeSet};

use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::{LedgerId, SegmentNumber, Seq, SiteId, UnixMicros};

use super::index::Batch;
use super::records::{LedgerRecord, LedgerSender};
use super::typed_events::EventChanges;
use super::{ArchiveError, ArchiveEvent, Inner, Result};

/// The result of the accepted changes.
#[derive(Default)]
pub(super) struct Staged {
    pub(super) changed: BTreeMap<LedgerId, LedgerRecord>,
    /// Not contained in `changed`.
    pub(super) removed: BTreeSet<LedgerId>,
    pub(super) batch: Batch,
    pub(super) numbers: BTreeSet<(LedgerId, SegmentNumber)>,
    pub(super) events: Vec<ArchiveEvent>,
    pub(super) typed_events: EventChanges,
}

/// A group of changes that are committed together.
pub(super) struct ChangeGroup<'a> {
    pub(super) inner: &'a Inner,
    pub(super) now: UnixMicros,
    /// Without it there is no receipt: none is better than one with a wrong time.
    pub(super) vouched: Option<UnixMicros>,
    /// The result of the changes before the current one.
    pub(super) accepted: Staged,
    /// Ledgers as changed by the current change. This and the following fields are dropped if the change is
    /// rejected.
    pub(super) changed: BTreeMap<LedgerId, LedgerRecord>,
    /// The ledger that the current change removes.
    pub(super) removed: Option<LedgerId>,
    pub(super) batch: Batch,
    /// Segment numbers used by the current change.
    pub(super) numbers: BTreeSet<(LedgerId, SegmentNumber)>,
    pub(super) events: Vec<ArchiveEvent>,
    pub(super) typed_events: EventChanges,
}

impl<'a> ChangeGroup<'a> {
    pub(super) fn new(inner: &'a Inner) -> Self {
        Self {
            inner,
            now: wire::clock::wall(),
            vouched: wire::clock::vouched(),
            accepted: Staged::default(),
            changed: BTreeMap::new(),
            removed: None,
            batch: Batch::default(),
            numbers: BTreeSet::new(),
            events: Vec::new(),
            typed_events: EventChanges::default(),
        }
    }

    /// A new ledger.
    pub(super) fn begin(&self, site: &SiteId, ledger: &LedgerId, opened: UnixMicros) -> LedgerRecord {
        LedgerRecord { begun_us: self.now.0, ..LedgerRecord::new(site, ChainHead::genesis(ledger), opened) }
    }

    pub(super) fn record(&self, ledger: &LedgerId) -> Option<LedgerRecord> {
        if self.accepted.removed.contains(ledger) && !self.changed.contains_key(ledger) {
            return None;
        }
        let staged = self.changed.get(ledger).or_else(|| self.accepted.changed.get(ledger));
        staged.cloned().or_else(|| self.inner.ledgers.read().get(ledger).cloned())
    }

    pub(super) fn require_record(&self, ledger: &LedgerId) -> Result<LedgerRecord> {
        self.record(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))
    }

    /// The last step of a change that is accepted.
    pub(super) fn save(&mut self, ledger: LedgerId, record: LedgerRecord) -> Result<()> {
        self.changed.insert(ledger, record);
        Ok(())
    }

    /// Likewise. Listeners hear of it after the commit.
    pub(super) fn announce(&mut self, event: ArchiveEvent) -> Result<()> {
        self.events.push(event);
        Ok(())
    }

    pub(super) fn check_owner(&self, ledger: &LedgerId, record: &LedgerRecord, site: &SiteId) -> Result<()> {
        let owner = record.site()?;
        if record.is_written_here() {
            return Err(ArchiveError::WrittenHere(ledger.clone()));
        }
        if &owner == site { Ok(()) } else { Err(ArchiveError::NotYours { ledger: ledger.clone(), owner }) }
    }

    /// Checks whether the sender may continue this ledger: one written by a standby host can't be continued
    /// by the site or another host.
    pub(super) fn check_sender(
        &self,
        ledger: &LedgerId,
        record: &LedgerRecord,
        by: &LedgerSender,
    ) -> Result<()> {
        self.check_owner(ledger, record, &by.site)?;
        if record.host == by.host_name() { Ok(()) } else { Err(ArchiveError::NotTheirs(ledger.clone())) }
    }

    pub(super) fn check_matches_stored(&self, ledger: &LedgerId, seq: Seq, entry: &Entry) -> Result<()> {
        let known = self.inner.index.entry(ledger, seq)?;
        match known {
            Some((_, known)) if known.bytes() == entry.bytes() => Ok(()),
            Some(_) => Err(ArchiveError::Conflict { ledger: ledger.clone(), seq }),
            // The entry is in the current group, because it was sent twice at the same time. The sender has
            // to repeat it.
            None => Err(ArchiveError::OutOfOrder { ledger: ledger.clone(), first: seq, next: seq }),
        }
    }
}
