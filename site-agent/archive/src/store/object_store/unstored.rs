//! Writes the updates that go into index objects, and finds the segments that packs are made of.

use std::ops::Range;

use wire::{LedgerId, RangeSet, Seq};

use super::ranges::both;
use crate::store::records::LedgerRecord;
use crate::store::store_messages::{AppliedSpan, LedgerUpdate};
use crate::store::{Archive, ArchiveError, Result, StoredSegment};

impl Archive {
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
        let head = self.head_before(ledger, Seq(first))?;
        let missing =
            || ArchiveError::Damaged(format!("{ledger} entry {first}"), "the one before is missing".into());
        Ok(LedgerUpdate {
            ledger: Some(ledger.to_proto()),
            opened_us: record.opened_us,
            writer: record.writer().into(),
            host: if record.is_written_here() { me } else { &record.host }.to_owned(),
            first,
            head: head.ok_or_else(missing)?.to_bytes(),
            ..LedgerUpdate::default()
        })
    }

    /// What the store lacks of a ledger, without packs. Its entries end once they have `bytes_max`.
    pub fn unstored_update(
        &self,
        (ledger, record): (&LedgerId, &LedgerRecord),
        me: &str,
        bytes_max: usize,
    ) -> Result<LedgerUpdate> {
        let mut update = self.update_about((ledger, record), me)?;
        self.add_entries(&mut update, (ledger, record), record.next, bytes_max)?;
        update.ended = record.ended && update.next() == record.next;
        update.gone = both(&record.unstored_gone(), &(0..update.next()).into()).to_proto();
        Ok(update)
    }

    /// What an index object said about a ledger, as it is now.
    pub fn restated(&self, span: &AppliedSpan, me: &str) -> Result<Option<LedgerUpdate>> {
        let Ok(ledger) = LedgerId::from_proto(span.ledger.as_ref()) else { return Ok(None) };
        let Some(record) = self.ledger(&ledger).filter(|record| span.next <= record.in_store.next) else {
            return Ok(None);
        };
        let mut update = self.update_from((&ledger, &record), me, span.first)?;
        self.add_entries(&mut update, (&ledger, &record), span.next, usize::MAX)?;
        let known = RangeSet::from(0..span.next);
        update.ended = record.in_store.ended;
        update.gone = both(&RangeSet::from_proto(&record.in_store.gone_ranges), &known).to_proto();
        update.expired = both(&record.expired(), &known).to_proto();
        for id in &span.packs {
            match self.pack(&ledger, *id)? {
                Some(pack) => update.packs.push(pack),
                None if self.inner.index.is_pack_deleted(&ledger, *id)? => update.deleted.push(*id),
                None => {}
            }
        }
        Ok(Some(update))
    }

    fn add_entries(
        &self,
        update: &mut LedgerUpdate,
        (ledger, record): (&LedgerId, &LedgerRecord),
        end: u64,
        bytes_max: usize,
    ) -> Result<()> {
        let (site, index, mut bytes) = (record.site()?, &self.inner.index, 0);
        index.walk_while(ledger, update.first..end, |seq, _, entry| {
            update.received_us.push(index.received(&site, (ledger, seq), &entry)?.map_or(0, |at| at.0));
            update.entries.push(entry.bytes().clone());
            bytes += entry.bytes().len();
            Ok(bytes < bytes_max)
        })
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
        Ok((self.stored_segments(ledger, &newest, usize::MAX, |_, _, _| true)?, seqs.len() <= most))
    }
}
