//! Writes the updates that go into index objects, and finds the segments that packs are made of.

use std::ops::Range;

use bytes::Bytes;
use prost::Message;
use wire::{LedgerId, RangeSet, Seq, proto};

use crate::store::records::LedgerRecord;
use crate::store::store_messages::{AppliedSpan, LedgerUpdate};
use crate::store::{ArchiveError, NextEntries, PrunedEntries, Result, StoredSegment, VaultArchive};

/// Of one update that repeats entries.
const REPEATED_BYTES_MAX: usize = 4 << 20;

impl VaultArchive {
    /// An update that says nothing yet. `me` is this machine's name.
    pub fn update_about(
        &self,
        (ledger, record): (&LedgerId, &LedgerRecord),
        me: &str,
    ) -> Result<LedgerUpdate> {
        self.update_from((ledger, record), me, record.in_store.next)
    }

    fn update_from(
        &self,
        (ledger, record): (&LedgerId, &LedgerRecord),
        me: &str,
        first: u64,
    ) -> Result<LedgerUpdate> {
        let head = match self.head_before(ledger, Seq(first))? {
            Some(head) => head.to_bytes(),
            None if self.pruned_by_now(ledger)?.contains(first) => Bytes::new(),
            None => return Err(missing(ledger, first.saturating_sub(1))),
        };
        Ok(LedgerUpdate {
            ledger: Some(ledger.to_proto()),
            opened_us: record.opened_us,
            writer: record.writer().into(),
            host: if record.is_written_here() { me } else { &record.host }.to_owned(),
            first,
            head,
            ..LedgerUpdate::default()
        })
    }

    /// What the store lacks of a ledger, without packs. Its entries end once they have `bytes_max`, or where pruned ones begin or end.
    pub fn unstored_update(
        &self,
        (ledger, record): (&LedgerId, &LedgerRecord),
        me: &str,
        bytes_max: usize,
    ) -> Result<LedgerUpdate> {
        let mut update = self.update_about((ledger, record), me)?;
        self.add_entries(&mut update, (ledger, record), record.next, bytes_max)?;
        update.ended = record.ended && update.next() == record.next;
        update.gone = record.unstored_gone().intersection(&(0..update.next()).into()).to_proto();
        Ok(update)
    }

    /// Updates with these entries, and what has become of them. Those that stand for pruned ones may reach further.
    pub fn updates_with(
        &self,
        (ledger, record): (&LedgerId, &LedgerRecord),
        me: &str,
        seqs: &RangeSet,
    ) -> Result<Vec<LedgerUpdate>> {
        let (mut updates, mut next) = (Vec::new(), 0);
        for range in seqs.iter() {
            next = range.start.max(next);
            while next < range.end {
                let mut update = self.update_from((ledger, record), me, next)?;
                self.add_entries(&mut update, (ledger, record), range.end, REPEATED_BYTES_MAX)?;
                update.add_fate(record, &(next..update.next()).into());
                next = update.next();
                updates.push(update);
            }
        }
        Ok(updates)
    }

    /// What an index object said about a ledger, as it is now.
    pub fn restated(&self, span: &AppliedSpan, me: &str) -> Result<Vec<LedgerUpdate>> {
        let Some(ledger) = span.ledger_id() else { return Ok(Vec::new()) };
        let Some(record) = self.ledger(&ledger).filter(|record| span.next <= record.in_store.next) else {
            return Ok(Vec::new());
        };
        let mut updates = self.updates_with((&ledger, &record), me, &span.entries().into())?;
        let mut last = match updates.pop() {
            Some(last) => last,
            None => self.update_from((&ledger, &record), me, span.first)?,
        };
        last.ended = record.in_store.ended;
        last.add_fate(&record, &(0..span.next).into());
        for id in &span.packs {
            match self.pack(&ledger, *id)? {
                Some(pack) => last.packs.push(pack),
                None if self.is_pack_deleted(&ledger, *id)? => last.deleted.push(*id),
                None => {}
            }
        }
        updates.push(last);
        Ok(updates)
    }

    /// Adds at least one entry or a pruned range, unless the update begins at `end`.
    fn add_entries(
        &self,
        update: &mut LedgerUpdate,
        (ledger, record): (&LedgerId, &LedgerRecord),
        end: u64,
        bytes_max: usize,
    ) -> Result<()> {
        let (site, index, first, mut bytes) = (record.site()?, &self.inner.index, update.first, 0);
        if first >= end {
            return Ok(());
        }
        index.walk_while(ledger, first..end, |seq, _, entry| {
            if seq.0 != update.next() {
                return Ok(false);
            }
            update.received_us.push(index.received(&site, (ledger, seq), &entry)?.map_or(0, |at| at.0));
            update.entries.push(entry.bytes().clone());
            let receipt = index.receipt(ledger, seq)?.unwrap_or_default();
            bytes += entry.bytes().len() + receipt.encoded_len();
            update.receipts.push(receipt);
            Ok(bytes < bytes_max)
        })?;
        if update.receipts.iter().all(|receipt| receipt.signature.is_none()) {
            update.receipts.clear();
        }
        if update.entries.is_empty() {
            let NextEntries::Pruned(PrunedEntries { next, head, extents, .. }) =
                self.next_entries(ledger, first..first + 1)?
            else {
                return Err(missing(ledger, first));
            };
            update.pruned =
                Some(proto::Pruned { ledger: None, first, next: next.0, head: head.to_bytes(), extents });
        }
        Ok(())
    }

    /// The segments among the last `most` of these entries, in order. Returns also whether that were all.
    pub fn newest_segments(
        &self,
        ledger: &LedgerId,
        seqs: &RangeSet,
        most: u64,
    ) -> Result<(Vec<StoredSegment>, bool)> {
        let mut left = most;
        let newest = |range: Range<u64>| {
            let taken = left.min(range.end - range.start);
            left -= taken;
            (taken > 0).then_some(range.end - taken..range.end)
        };
        let newest: RangeSet = seqs.iter().rev().map_while(newest).collect();
        Ok((self.stored_segments(ledger, &newest, usize::MAX)?, seqs.len() <= most))
    }
}

impl LedgerUpdate {
    /// Repeats which of these entries the store calls gone or expired.
    pub fn add_fate(&mut self, record: &LedgerRecord, seqs: &RangeSet) {
        self.gone = RangeSet::from_proto(&record.in_store.gone_ranges).intersection(seqs).to_proto();
        self.expired = record.expired().intersection(seqs).to_proto();
    }
}

fn missing(ledger: &LedgerId, seq: u64) -> ArchiveError {
    ArchiveError::Damaged(format!("{ledger} entry {seq}"), "it is missing".into())
}
