//! What is still known of pruned entries about a time.

use std::ops::Range;

use wire::{LedgerId, RangeSet, SiteId, StreamId, TimeRange, proto};

use super::extent::{Extent, ExtentKind};
use super::{ArchiveReader, Result};

/// Consecutive entries about adjoining times, of which some or all are pruned.
#[derive(Clone, Debug)]
pub struct PrunedSpan {
    pub ledger: LedgerId,
    pub seqs: Range<u64>,
    pub time: TimeRange,
    pub content: PrunedContent,
}

#[derive(Clone, Debug)]
pub enum PrunedContent {
    Segments { first_number: u64 },
    Deletion(proto::Tombstone),
}

impl ArchiveReader {
    /// The deletions of a stream's footage in `time` whose tombstones may be pruned, and the ledgers that had those. A
    /// tombstone can go long before the entries that it is about.
    pub fn pruned_deletions(
        &self,
        site: &SiteId,
        stream: &StreamId,
        time: TimeRange,
    ) -> Result<Vec<(LedgerId, proto::Tombstone)>> {
        let deletion = |span: PrunedSpan| match span.content {
            PrunedContent::Deletion(deleted) => Some((span.ledger, deleted)),
            PrunedContent::Segments { .. } => None,
        };
        Ok(self.pruned_spans(site, stream, time)?.into_iter().filter_map(deletion).collect())
    }

    /// Those of a stream that overlap with `time`, without gaps.
    pub fn pruned_spans(&self, site: &SiteId, stream: &StreamId, time: TimeRange) -> Result<Vec<PrunedSpan>> {
        let span = |(origin, extent): (_, Extent)| {
            let ledger = LedgerId { origin, stream: stream.clone() };
            let seqs = extent.seqs();
            let time = extent.time();
            let pruned = RangeSet::from_proto(&self.ledger(&ledger)?.pruned_ranges);
            let content = match extent.kind? {
                ExtentKind::Segments(first_number) => PrunedContent::Segments { first_number },
                ExtentKind::Deletion(deleted) => PrunedContent::Deletion(deleted),
                ExtentKind::Gap(_) => return None,
            };
            let is_pruned = !pruned.intersection(&RangeSet::from(seqs.clone())).is_empty();
            is_pruned.then_some(PrunedSpan { ledger, seqs, time, content })
        };
        Ok(self.extents((site, stream), time)?.into_iter().filter_map(span).collect())
    }
}
