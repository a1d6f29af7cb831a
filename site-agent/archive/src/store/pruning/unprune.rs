//! Brings pruned entries back. A site prunes long before the hub, so a node that has only learned of a range from the site may
//! meet its entries later, together with their footage.

use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId};

use crate::store::change_group::ChangeGroup;
use crate::store::extent::{Extent, ExtentBuilder};
use crate::store::records::LedgerRecord;
use crate::store::typed_events::new_record;
use crate::store::{ArchiveError, Result};

/// Consecutive entries from a source that is trusted: the chain can only be compared where a head is still known.
pub(in crate::store) struct Returned<'a> {
    pub(in crate::store) first: Seq,
    pub(in crate::store) head_before: ChainHead,
    pub(in crate::store) entries: &'a [Entry],
}

impl ChangeGroup<'_> {
    /// Also for a ledger that was written here: its footage comes back when its keeper is drained.
    pub(in crate::store) fn store_returned(
        &mut self,
        site: &SiteId,
        ledger: LedgerId,
        returned: &Returned<'_>,
    ) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        if record.site != site.as_str() {
            return Err(ArchiveError::NotYours { ledger, owner: record.site()? });
        }
        if !record.quarantined.is_empty() {
            return Err(ArchiveError::Quarantined { ledger, why: record.quarantined });
        }
        self.unprune(site, &ledger, &mut record, returned)?;
        self.save(ledger, record)
    }

    /// Enters those of the entries that are pruned. Segments stay gone, the others are present. It must be the first to change the
    /// ledger's pruned ranges in a commit, or else it fails with [`ArchiveError::OutOfOrder`].
    pub(in crate::store) fn unprune(
        &mut self,
        site: &SiteId,
        ledger: &LedgerId,
        record: &mut LedgerRecord,
        returned: &Returned<'_>,
    ) -> Result<()> {
        let (first, index) = (returned.first.0, &self.inner.index);
        let seqs = record
            .pruned()
            .intersection(&(first..first.saturating_add(returned.entries.len() as u64)).into());
        if seqs.is_empty() {
            return Ok(());
        }
        if index.ledger(ledger)?.is_none_or(|stored| stored.pruned_ranges != record.pruned_ranges) {
            return Err(ArchiveError::OutOfOrder {
                ledger: ledger.clone(),
                first: returned.first,
                next: record.next(),
            });
        }
        let mut heads = vec![returned.head_before];
        returned.entries.iter().for_each(|entry| heads.push(heads[heads.len() - 1].after(entry.bytes())));
        let at = |seq: u64| (seq - first) as usize;
        let mut left = seqs.clone();
        while let Some(from) = left.first() {
            let missing =
                || ArchiveError::Damaged(format!("{ledger} pruned entry {from}"), "it is missing".into());
            let piece = index.piece(ledger, Seq(from))?.ok_or_else(missing)?;
            let part = from..piece.next.min(first + returned.entries.len() as u64);
            for next in [part.start, part.end] {
                if index.head_before(ledger, Seq(next))?.is_some_and(|ours| ours != heads[at(next)]) {
                    return Err(ArchiveError::Conflict {
                        ledger: ledger.clone(),
                        seq: Seq(next.saturating_sub(1)),
                    });
                }
            }
            self.batch.remove_piece(ledger, &piece);
            piece.extents.iter().for_each(|extent| self.batch.remove_extent(site, ledger, extent));
            let entries = &returned.entries[at(part.start)..at(part.end)];
            for rest in piece.without(part.start, heads[at(part.start)], entries) {
                self.batch.put_piece(site, ledger, &rest);
            }
            left.remove(part);
        }
        record.pruned_ranges = record.pruned().difference(&seqs).to_proto();
        if let Some(mark) = &mut record.pruning_mark {
            mark.gone_ranges = RangeSet::from_proto(&mark.gone_ranges).difference(&seqs).to_proto();
        }
        for range in seqs.iter() {
            let mut extents = ExtentBuilder::default();
            extents.skip_to(range.start);
            for seq in range.map(Seq) {
                let entry = &returned.entries[at(seq.0)];
                self.check_new(ledger, entry)?;
                match entry.segment() {
                    Some(segment) => {
                        self.numbers.insert((ledger.clone(), SegmentNumber(segment.number)));
                    }
                    None => record.mark_present(seq),
                }
                self.batch.put_entry(site, ledger, seq, heads[at(seq.0) + 1], entry);
                if let Some(extent) = extents.add(seq, entry) {
                    self.put_returned_extent(site, ledger, &extent)?;
                }
                self.typed_events.records.extend(new_record(
                    site,
                    ledger,
                    record.is_recorded_by_standby(),
                    entry,
                ));
                record.entry_bytes += entry.bytes().len() as u64;
            }
        }
        Ok(())
    }

    /// The extent that these entries once had may still be there, for later ones.
    fn put_returned_extent(&mut self, site: &SiteId, ledger: &LedgerId, extent: &Extent) -> Result<()> {
        if self
            .inner
            .index
            .stored_extent(site, ledger, extent)?
            .is_none_or(|stored| stored.last_seq < extent.last_seq)
        {
            self.batch.put_extent(site, ledger, extent);
        }
        Ok(())
    }
}
