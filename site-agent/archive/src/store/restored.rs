//! Restoring from the hub: ledgers that its standbys wrote, what it salvaged, and what earlier runs here
//! wrote to a disk that is lost.
//!
//! Entries are restored first and count as acknowledged, since the vault has their footage. The footage
//! counts as *missing* until it arrives ([`Change::Bytes`](super::ArchiveChange::Bytes)) or is known not to be
//! wanted. Nobody writes to such a ledger here, so it counts as ended, even if its writer at the hub
//! continues.

use std::cmp::Reverse;

use wire::entry::Entry;
use wire::proto::RecalledKind;
use wire::{LedgerId, RangeSet, Seq};

use super::change::RestoredLedger;
use super::change_group::ChangeGroup;
use super::damage::SegmentEntry;
use super::records::LedgerRecord;
use super::{ArchiveError, ArchiveReader, Result};

impl RestoredLedger {
    /// The description of an existing ledger.
    pub fn of(record: &LedgerRecord) -> Result<Self> {
        let by = match (record.restored, record.salvage) {
            (true, true) => RecalledKind::Salvage,
            (true, false) => RecalledKind::Standby,
            (false, _) => RecalledKind::Unspecified,
        };
        Ok(Self { site: record.site()?, opened: record.opened(), by })
    }
}

impl ArchiveReader {
    /// Ledgers with footage that the hub has but this archive doesn't, and the number of these segments.
    /// Ledgers of the latest runs come first.
    pub fn missing(&self) -> Vec<(LedgerId, u64)> {
        let ledgers = self.inner.ledgers.read();
        let mut missing: Vec<_> = ledgers
            .iter()
            .map(|(ledger, record)| (record.opened_us, ledger, record.missing().len()))
            .filter(|(_, _, segments)| *segments > 0)
            .collect();
        missing.sort_by_key(|(opened, ledger, _)| (Reverse(*opened), *ledger));
        missing.into_iter().map(|(_, ledger, segments)| (ledger.clone(), segments)).collect()
    }

    /// The first missing segments of a ledger, from `from` on, at most `most`.
    pub fn missing_in(&self, ledger: &LedgerId, from: Seq, most: usize) -> Result<Vec<SegmentEntry>> {
        let Some(record) = self.ledger(ledger) else { return Ok(Vec::new()) };
        let mut found = Vec::new();
        let seqs = record.missing().difference(&RangeSet::from(0..from.0));
        self.collect_segments(ledger, &seqs, most, &mut found)?;
        Ok(found)
    }
}

impl ChangeGroup<'_> {
    pub(super) fn store_restored(
        &mut self,
        ledger: LedgerId,
        about: &RestoredLedger,
        (first, entries): (Seq, &[Entry]),
        acked: &RangeSet,
    ) -> Result<()> {
        match self.record(&ledger) {
            // Active ledgers are written here, not by the hub.
            Some(record) if !record.ended => return Err(ArchiveError::WrittenHere(ledger)),
            Some(_) => {}
            None => {
                let mut record = self.begin(&about.site, &ledger, about.opened);
                record.ended = true;
                record.restored = about.by != RecalledKind::Unspecified;
                record.salvage = about.by == RecalledKind::Salvage;
                self.changed.insert(ledger.clone(), record);
            }
        }
        self.store_received(&about.site, ledger.clone(), first, entries, &[])?;
        let mut record = self.require_record(&ledger)?;
        record.acked_ranges = record.acked().union(acked).to_proto();
        self.save(ledger, record)
    }

    pub(super) fn mark_unwanted(&mut self, ledger: LedgerId, seqs: &RangeSet) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        let missing = record.missing();
        let unwanted = missing.intersection(seqs);
        record.gone_ranges = record.gone().union(&unwanted).to_proto();
        self.save(ledger, record)
    }
}
