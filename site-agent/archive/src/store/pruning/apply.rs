//! The changes that prune entries, or enter what a peer has pruned.

use std::collections::BTreeSet;
use std::time::Duration;

use wire::entry::EntryError;
use wire::proto::GapCause;
use wire::{LedgerId, RangeSet, Seq, SiteId, TimeRange, UnixMicros};

use crate::store::change_group::ChangeGroup;
use crate::store::extent::{Extent, ExtentKind};
use crate::store::pruned_piece::{Piece, Prunable, PrunedEntries};
use crate::store::records::{LedgerRecord, PRUNED_RANGES_MAX, PruningMark};
use crate::store::{ArchiveError, ArchiveEvent, Result};

/// What a row costs besides its value. It counts towards a site's quota of entries.
const ROW_BYTES: u64 = 64;

impl ChangeGroup<'_> {
    pub(in crate::store) fn mark_for_pruning(&mut self, ledger: LedgerId, at: UnixMicros) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        let acked_end = record.acked_end();
        let mark = PruningMark {
            at_us: at.0,
            next: record.next,
            gone_ranges: record.gone_ranges.clone(),
            acked_end,
        };
        record.pruning_mark = (!record.is_wholly_pruned()).then_some(mark);
        self.save(ledger, record)
    }

    /// Does nothing if the entries are needed again, or if the index doesn't show the ledger's latest rows yet.
    pub(in crate::store) fn prune(&mut self, ledger: LedgerId, prunable: Prunable) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        let (site, seqs, index) = (record.site()?, prunable.seqs(), &self.inner.index);
        let gone = record.gone().difference(&record.present()).difference(&record.damaged());
        let mut is_needed = self.accepted.changed.contains_key(&ledger)
            || !record.pruned().intersection(&seqs.clone().into()).is_empty();
        for entry in &prunable.entries {
            if let Some(number) = entry.number {
                is_needed =
                    is_needed || !gone.contains(entry.piece.first) || index.is_freed(&ledger, number)?;
            }
        }
        if is_needed || seqs.is_empty() {
            return Ok(());
        }
        let spans = prunable.entries.iter().filter_map(|entry| entry.piece.span());
        let span = spans.reduce(TimeRange::hull);
        // A little more, for the deletion that ends where these entries begin.
        let margin = Duration::from_micros(1);
        let around = span.map(|span| TimeRange::new(span.start - margin, span.end + margin));
        let extents = around
            .map(|range| index.extents((&site, &ledger.stream), range))
            .transpose()?
            .unwrap_or_default();
        let cuts = cuts(&ledger, &record, extents.iter().map(|(_, extent)| extent));

        let mut piece: Option<Piece> = None;
        for entry in prunable.entries {
            self.batch.remove_entry((&site, &ledger), &entry);
            record.entry_bytes = record.entry_bytes.saturating_sub(entry.bytes);
            match &mut piece {
                Some(piece) => piece.join(entry.piece, &cuts),
                None => piece = Some(entry.piece),
            }
        }
        let Some(mut piece) = piece else { return Ok(()) };
        let before =
            seqs.start.checked_sub(1).map(|last| index.piece(&ledger, Seq(last))).transpose()?.flatten();
        if let Some(mut before) = before.filter(|before| before.can_join(&piece)) {
            self.batch.remove_piece(&ledger, &before);
            before.join(piece, &cuts);
            piece = before;
        }
        self.batch.put_piece(&site, &ledger, &piece);

        record.mark_pruned(seqs.clone(), piece.numbers_end);
        if self.inner.store.rules_apply() {
            // The store's index has all of them, so there is nothing to tell it.
            record.in_store.gone_ranges =
                RangeSet::from_proto(&record.in_store.gone_ranges).union(&seqs.into()).to_proto();
        }
        let pruned = record.pruned();
        for (origin, extent) in &extents {
            if *origin == ledger.origin && !extent.pruned && pruned.contains_all(extent.seqs()) {
                self.batch.remove_extent(&site, &ledger, extent);
            }
        }
        self.save(ledger, record)
    }

    pub(in crate::store) fn store_pruned(
        &mut self,
        site: &SiteId,
        ledger: LedgerId,
        pruned: &PrunedEntries,
    ) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        self.check_owner(&ledger, &record, site)?;
        if !record.quarantined.is_empty() {
            return Err(ArchiveError::Quarantined { ledger, why: record.quarantined });
        }
        let extents = self.add_pruned(site, &ledger, &mut record, pruned)?;
        // The sender has no footage of the entries that were here already, either.
        record.mark_absent(&(pruned.first.0..pruned.next.0).into());
        let by = record.sender()?;
        self.events.extend(by.host.is_some().then(|| ArchiveEvent::Forwarded(ledger.clone())));
        self.changed.insert(ledger, record);
        for extent in extents {
            if let Some(ExtentKind::Deletion(gone)) = &extent.kind {
                self.apply_remote_tombstone(&by, gone);
            }
        }
        Ok(())
    }

    /// Like [`Self::add`], for the part of a pruned range from the ledger's `next` on. Entries that are here stay as they are.
    /// Returns the new extents.
    pub(in crate::store) fn add_pruned(
        &mut self,
        site: &SiteId,
        ledger: &LedgerId,
        record: &mut LedgerRecord,
        pruned: &PrunedEntries,
    ) -> Result<Vec<Extent>> {
        let invalid = |source| ArchiveError::Invalid { ledger: ledger.clone(), source };
        if pruned.first > record.next() {
            return Err(ArchiveError::OutOfOrder {
                ledger: ledger.clone(),
                first: pruned.first,
                next: record.next(),
            });
        }
        let piece = Piece::received(pruned).map_err(invalid)?;
        if pruned.next <= record.next() {
            let is_last = pruned.next == record.next();
            let ours = if is_last {
                Some(record.head())
            } else {
                self.inner.index.head_before(ledger, pruned.next)?
            };
            return match ours.is_none_or(|ours| ours == pruned.head) {
                true => Ok(Vec::new()),
                false => Err(ArchiveError::Conflict { ledger: ledger.clone(), seq: Seq(pruned.next.0 - 1) }),
            };
        }
        let piece = piece.starting_at(record.next);
        record.mark_pruned(piece.seqs(), piece.numbers_end);
        // The sender's own ranges and those that were pruned here.
        if record.pruned_ranges.len() > 4 * PRUNED_RANGES_MAX {
            return Err(invalid(EntryError::Invalid("the ledger has too many pruned ranges")));
        }
        self.batch.put_piece(site, ledger, &piece);
        if record.has_extents() {
            record.extents.skip_to(piece.next);
        }
        if record.events_indexed == record.next {
            record.events_indexed = piece.next;
        }
        (record.next, record.head) = (piece.next, piece.head);
        record.entry_bytes += pruned.extents.len() as u64 + ROW_BYTES * (1 + piece.extents.len() as u64);
        let last_us = piece.last_us.unwrap_or(record.last_us);
        match piece.opened_us {
            Some(opened_us) => {
                (record.opened_us, record.last_us, record.clock_set_seq) = (opened_us, last_us, piece.next)
            }
            None => record.last_us = record.last_us.max(last_us),
        }
        Ok(piece.extents)
    }
}

/// The entries of which a timeline may say something else than of their predecessor, once both are deleted.
fn cuts<'a>(
    ledger: &LedgerId,
    record: &LedgerRecord,
    extents: impl Iterator<Item = &'a Extent>,
) -> BTreeSet<u64> {
    let losses = extents.filter_map(|extent| match &extent.kind {
        Some(ExtentKind::Deletion(deleted)) if deleted.cause() != GapCause::Expired => {
            LedgerId::from_proto(deleted.ledger.as_ref())
                .is_ok_and(|of| of == *ledger)
                .then_some(&deleted.seqs)
        }
        _ => None,
    });
    losses.flatten().chain(&record.acked_ranges).flat_map(|range| [range.start, range.end]).collect()
}
