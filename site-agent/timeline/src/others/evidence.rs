//! Collects the receipts and signed gaps that an export needs beside the footage, from whichever archive has them.

use std::collections::BTreeMap;

use archive::{ArchiveReader, ChainedEntry, Result, better_receipt, span_of};
use wire::chain::ChainHead;
use wire::entry::Entry;
use wire::{LedgerId, OriginId, SegmentNumber, Seq, SiteId, StreamId, TimeRange, proto};

use super::OtherArchives;
use super::questions::{About, EventQuery, GAP_ENTRIES_MAX, SentEntry};

impl OtherArchives {
    /// Returns the receipt of a segment. If the footage isn't here, the archive that has it is asked too, since a node that has
    /// only learned of the segment afterwards has a later receipt.
    pub fn receipt(
        &self,
        own: &ArchiveReader,
        ledger: &LedgerId,
        seq: Seq,
        entry: &Entry,
    ) -> Result<Option<proto::Receipt>> {
        let ours = own.receipt(ledger, seq)?;
        let Some(segment) = entry.segment().filter(|_| !own.is_present(ledger, seq)) else { return Ok(ours) };
        let other = self.segment(ledger, SegmentNumber(segment.number))?;
        let theirs =
            other.filter(|other| other.seq == seq && other.entry == *entry).and_then(|other| other.receipt);
        Ok(better_receipt(entry, ours, theirs))
    }

    /// Returns the first 4,096 signed gaps and deletions that overlap with the range, in the order of their start. An archive
    /// that doesn't answer adds none.
    pub fn gap_entries(
        &self,
        own: &ArchiveReader,
        (site, stream): (&SiteId, &StreamId),
        range: TimeRange,
    ) -> Result<Vec<ChainedEntry>> {
        let query = EventQuery { stream: stream.clone(), range, kind: String::new(), limit: 0 };
        let ask = || About::Events { query: query.clone(), gaps: true };
        let sent = self.0.archives.iter().flat_map(|archive| archive.entries(ask())).flatten();
        let ours = own.signed_gaps((site, stream), range, GAP_ENTRIES_MAX)?;
        let mut found = BTreeMap::<_, ChainedEntry>::new();
        for gap in ours.into_iter().chain(sent.filter_map(|sent| decode_chained(stream, sent))) {
            let key = (span_of(&gap.entry), gap.ledger.origin, gap.seq);
            match found.get_mut(&key) {
                Some(known) if known.entry == gap.entry => {
                    known.receipt = better_receipt(&gap.entry, known.receipt.take(), gap.receipt);
                }
                Some(_) => {}
                None => drop(found.insert(key, gap)),
            }
        }
        Ok(found.into_values().take(GAP_ENTRIES_MAX).collect())
    }
}

fn decode_chained(stream: &StreamId, sent: SentEntry) -> Option<ChainedEntry> {
    Some(ChainedEntry {
        ledger: LedgerId { origin: OriginId::from_bytes(&sent.origin).ok()?, stream: stream.clone() },
        seq: Seq(sent.seq),
        entry: Entry::decode_stored(sent.entry).ok()?,
        head_before: ChainHead::from_bytes(&sent.head_before)?,
        receipt: sent.receipt,
    })
}
