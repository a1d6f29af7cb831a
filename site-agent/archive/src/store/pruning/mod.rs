//! Reading ledgers of which entries were pruned. The crate `retention` decides which go.
//!
//! Guarantees: an entry's rows go in the same batch in which its [piece](super::pruned_piece) is written, so a reader that
//! misses the one finds the other. A ledger's `next` and head never change by pruning.

mod apply;
mod unprune;

use std::ops::Range;

use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq};

pub(super) use unprune::Returned;

use super::ledger_ending::LedgerEnding;
use super::pruned_piece::PrunedEntries;
use super::query::in_ranges;
use super::{Archive, ArchiveError, ArchiveReader, Result, layout};

/// What a peer gets next of a ledger.
#[derive(Clone, Debug, PartialEq)]
pub enum NextEntries {
    /// Consecutive, from the first that was asked for. Empty at the ledger's end.
    Entries(Vec<Entry>),
    /// It begins at the first that was asked for, and may reach beyond the last.
    Pruned(PrunedEntries),
}

impl ArchiveReader {
    /// The entries in `seqs` up to the first that was pruned, or else what stands for that one.
    pub fn next_entries(&self, ledger: &LedgerId, seqs: Range<u64>) -> Result<NextEntries> {
        let entries = self.entries(ledger, seqs.clone())?;
        if !entries.is_empty() || seqs.is_empty() {
            return Ok(NextEntries::Entries(entries));
        }
        let Some(piece) = self.inner.index.piece(ledger, Seq(seqs.start))? else {
            return Ok(NextEntries::Entries(entries));
        };
        let damaged =
            || ArchiveError::Damaged(format!("{ledger} pruned entry {}", seqs.start), "no head".into());
        piece.starting_at(seqs.start).to_send().map(NextEntries::Pruned).ok_or_else(damaged)
    }

    /// All entries in `seqs` that weren't pruned.
    pub fn remaining_entries(&self, ledger: &LedgerId, seqs: Range<u64>) -> Result<Vec<(Seq, Entry)>> {
        let mut entries = Vec::new();
        self.inner.index.walk(ledger, seqs, |seq, _, entry| {
            entries.push((seq, entry));
            Ok(())
        })?;
        Ok(entries)
    }

    pub fn is_pruned(&self, ledger: &LedgerId, seq: Seq) -> bool {
        self.inner.ledgers.read().get(ledger).is_some_and(|record| in_ranges(&record.pruned_ranges, seq))
    }

    /// Has this segment no entry because it was pruned, or never got one and is older than one that was?
    pub fn is_segment_pruned(&self, ledger: &LedgerId, number: SegmentNumber) -> Result<bool> {
        let is_old =
            self.inner.ledgers.read().get(ledger).is_some_and(|record| number.0 < record.pruned_numbers_end);
        Ok(is_old && self.seq_of(ledger, number)?.is_none())
    }

    /// Possibly more than the ledger's record says at this moment.
    pub fn pruned_by_now(&self, ledger: &LedgerId) -> Result<RangeSet> {
        Ok(self.inner.index.ledger(ledger)?.map(|record| record.pruned()).unwrap_or_default())
    }

    /// How this entry ends a ledger, or the pruned range that it is in, and the first seq of that.
    pub fn ending_at(&self, ledger: &LedgerId, seq: Seq) -> Result<Option<(Seq, LedgerEnding)>> {
        if let Some(entry) = self.entry(ledger, seq)? {
            return Ok(Some((seq, LedgerEnding::of(&entry))));
        }
        Ok(self.inner.index.piece_ending(ledger, seq)?.map(|piece| (Seq(piece.first), piece.ending)))
    }

    /// Calls `visit` with each entry in `seqs` and the head after it, until it returns `false`.
    pub fn walk_entries(
        &self,
        ledger: &LedgerId,
        seqs: Range<u64>,
        visit: impl FnMut(Seq, ChainHead, Entry) -> Result<bool>,
    ) -> Result<()> {
        self.inner.index.walk_while(ledger, seqs, visit)
    }

    /// Does deleting this segment's file, or its pack in the store, still need the entry?
    pub fn awaits_deletion(&self, ledger: &LedgerId, seq: Seq, number: SegmentNumber) -> Result<bool> {
        let index = &self.inner.index;
        Ok(index.is_freed(ledger, number)? || self.has_store() && !index.packs_of(ledger, seq)?.is_empty())
    }
}

impl Archive {
    /// Waits until the index has given back the space of pruned entries. That also happens without this call.
    pub fn settle_index(&self) -> Result<()> {
        self.inner.index.settle()
    }

    /// Retention leaves the emptied folders of a running ledger. Removes those that these pruned segments have passed.
    pub fn remove_passed_folders(&self, ledger: &LedgerId, numbers: &[SegmentNumber]) -> Result<()> {
        let Some(record) = self.ledger(ledger) else { return Ok(()) };
        let site = record.site()?;
        for disk in self.disks().in_use() {
            let folder = |number| layout::segment_path(disk.dir(), &site, ledger, number).with_file_name("");
            for number in numbers {
                let own = folder(*number);
                let is_passed = own != folder(SegmentNumber(number.0.saturating_add(1)));
                if is_passed || record.ended && Some(number) == numbers.last() {
                    let _ = service::disk_calls::remove_dir(&own); // fails unless it is empty
                }
            }
            if record.ended {
                let _ = service::disk_calls::remove_dir(&layout::ledger_media_dir(disk.dir(), &site, ledger)); // likewise
            }
        }
        Ok(())
    }
}
