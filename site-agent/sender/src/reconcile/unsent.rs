//! Caches which segments still have to be replicated. An update reads only ledgers that have changed, and a long backlog is
//! summarized to what a plan needs.

use std::collections::BTreeMap;

use archive::{ArchiveReader, LedgerRecord, Result};
use parking_lot::Mutex;
use wire::{LedgerId, RangeSet, Seq, SiteId, UnixMicros};

use super::{PlannerSide, Scope, wanted};

/// Maximum number of blocks per site. If there are more, adjacent ones are merged, and forecasts of losses become less
/// precise.
const BLOCKS_MAX: usize = 16_384;

/// Consecutive segments of a ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Block {
    pub(super) first: Seq,
    pub(super) last: Seq,
    pub(super) start: UnixMicros,
    pub(super) end: UnixMicros,
    pub(super) bytes: u64,
    pub(super) segments: u64,
}

/// A ledger with segments to replicate.
#[derive(Debug, Default)]
pub(super) struct PendingLedger {
    /// Whether the run that recorded it has ended.
    pub(super) ended: bool,
    wanted: RangeSet,
    /// At the hub: what it has, and hasn't stored yet.
    received: RangeSet,
    blocks: BTreeMap<u64, Block>,
}

impl PendingLedger {
    pub(super) fn blocks(&self) -> impl Iterator<Item = &Block> {
        self.blocks.values()
    }

    /// Whether nothing of a block is left to send. `reported` is what the hub has told a site.
    pub(super) fn is_received(&self, block: &Block, reported: Option<&RangeSet>) -> bool {
        let received = reported.unwrap_or(&self.received);
        let is_done = |seq| received.contains(seq) || !self.wanted.contains(seq);
        received.contains_all(block.first.0..block.last.0 + 1)
            || (!received.is_empty() && (block.first.0..=block.last.0).all(is_done))
    }

    /// Reads new segments, and reads blocks again of which only a part is still needed.
    fn update(&mut self, archive: &ArchiveReader, ledger: &LedgerId, now: RangeSet) -> Result<()> {
        let mut unread = now.difference(&self.wanted);
        for range in self.wanted.difference(&now).iter() {
            let touched =
                self.blocks.range(..range.end).rev().take_while(|(_, block)| block.last.0 >= range.start);
            let touched: Vec<u64> = touched.map(|(first, _)| *first).collect();
            for block in touched.into_iter().filter_map(|first| self.blocks.remove(&first)) {
                unread.insert(block.first.0..block.last.0 + 1);
            }
        }
        let not_wanted = unread.difference(&now);
        for one in archive.stored_segments(ledger, &unread.difference(&not_wanted), usize::MAX)? {
            let (seq, start, end, bytes) = (one.seq, one.start, one.end, one.bytes);
            self.blocks.insert(seq.0, Block { first: seq, last: seq, start, end, bytes, segments: 1 });
        }
        self.wanted = now;
        Ok(())
    }

    /// Merges pairs of adjacent blocks.
    fn coarsen(&mut self) {
        let blocks: Vec<_> = std::mem::take(&mut self.blocks).into_values().collect();
        let joined = blocks.chunks(2).filter_map(|pair| {
            let (first, last) = (pair.first()?, pair.last()?);
            let sum = |of: fn(&Block) -> u64| pair.iter().map(of).sum();
            let (bytes, segments) = (sum(|block| block.bytes), sum(|block| block.segments));
            let end = first.end.max(last.end);
            Some((first.first.0, Block { last: last.last, end, bytes, segments, ..*first }))
        });
        self.blocks = joined.collect();
    }
}

/// The cached backlog of one site. A site agent needs no more, and a hub is usually asked for one site at a time.
#[derive(Debug, Default)]
pub struct BacklogCache {
    to_send: Mutex<Option<(SiteId, Backlog)>>,
    /// Includes the footage that is sent only on request.
    everything: Mutex<Option<(SiteId, Backlog)>>,
}

impl BacklogCache {
    /// Updates the site's backlog and passes it to `to`.
    pub(super) fn with_backlog<T>(
        &self,
        archive: &ArchiveReader,
        (side, site): (PlannerSide, &SiteId),
        scope: Scope,
        to: impl FnOnce(&BTreeMap<LedgerId, PendingLedger>) -> T,
    ) -> Result<T> {
        let mut last = if scope.is_everything { &self.everything } else { &self.to_send }.lock();
        let known = last.take().filter(|(of, _)| of == site);
        let (_, backlog) = last.insert(known.unwrap_or_else(|| (site.clone(), Backlog::default())));
        Ok(to(backlog.refresh(archive, side, site, scope)?))
    }
}

#[derive(Debug, Default)]
struct Backlog {
    revision: u64,
    scope: Scope,
    ledgers: BTreeMap<LedgerId, PendingLedger>,
}

impl Backlog {
    /// Reads what has changed since the last call.
    fn refresh(
        &mut self,
        archive: &ArchiveReader,
        side: PlannerSide,
        site: &SiteId,
        scope: Scope,
    ) -> Result<&BTreeMap<LedgerId, PendingLedger>> {
        // If this fails, the revision stays 0 and the next call compares all ledgers.
        let known = std::mem::take(&mut self.revision);
        let before = std::mem::replace(&mut self.scope, scope);
        let is_same = before.around_events == self.scope.around_events;
        let (revision, mut changed) = archive.ledgers_since(if is_same { known } else { 0 });
        let others = self.scope.owed.changed_since(&before.owed);
        changed.extend(others.filter_map(|ledger| Some((ledger.clone(), archive.ledger(ledger)?))));
        for (ledger, record) in changed {
            self.take_in(archive, side, site, ledger, &record)?;
        }
        self.revision = revision;
        while self.ledgers.values().map(|unsent| unsent.blocks.len()).sum::<usize>() > BLOCKS_MAX {
            let before = self.ledgers.len();
            self.ledgers.values_mut().for_each(PendingLedger::coarsen);
            if before >= BLOCKS_MAX {
                break; // each ledger needs at least one block
            }
        }
        Ok(&self.ledgers)
    }

    fn take_in(
        &mut self,
        archive: &ArchiveReader,
        side: PlannerSide,
        site: &SiteId,
        ledger: LedgerId,
        record: &LedgerRecord,
    ) -> Result<()> {
        let now = if record.site == site.as_str() {
            wanted(side, &self.scope, &ledger, record)
        } else {
            RangeSet::new()
        };
        if now.is_empty() {
            self.ledgers.remove(&ledger);
            return Ok(());
        }
        let unsent = self.ledgers.entry(ledger.clone()).or_default();
        (unsent.ended, unsent.received) = (record.ended, record.received());
        unsent.update(archive, &ledger, now)
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, open_ledger, record, site};
    use archive::{Archive, ArchiveChange, read_counts};

    use super::*;

    /// Number of waiting segments, and of index rows that were read to determine it.
    fn refresh(backlog: &BacklogCache, archive: &Archive) -> (u64, usize) {
        let count = |unsent: &BTreeMap<LedgerId, PendingLedger>| {
            unsent.values().flat_map(PendingLedger::blocks).map(|block| block.segments).sum()
        };
        let (found, work) = read_counts::measure(|| {
            backlog.with_backlog(archive, (PlannerSide::Site, &site()), Scope::default(), count).unwrap()
        });
        (found, work.rows)
    }

    #[test]
    fn a_scan_reads_only_changes_since_the_last_one() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        for number in 0..200 {
            record(&archive, &ledger(1), number);
        }
        let backlog = BacklogCache::default();
        assert_eq!(refresh(&backlog, &archive), (200, 200));
        assert_eq!(refresh(&backlog, &archive), (200, 0), "nothing changed");
        record(&archive, &ledger(1), 200);
        assert_eq!(refresh(&backlog, &archive), (201, 1));
        let acked = ArchiveChange::Acked { ledger: ledger(1), seqs: (0..50).into(), all: false };
        archive.submit_blocking(acked).unwrap();
        assert_eq!(refresh(&backlog, &archive), (151, 0));
    }

    #[test]
    fn merged_ranges_are_reread_after_a_partial_ack() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        for number in 0..16 {
            record(&archive, &ledger(1), number);
        }
        let backlog = BacklogCache::default();
        refresh(&backlog, &archive);
        let coarsen = |(_, backlog): &mut (SiteId, Backlog)| {
            backlog.ledgers.values_mut().for_each(|unsent| {
                unsent.coarsen();
                unsent.coarsen();
                assert_eq!(unsent.blocks.len(), 4);
            });
        };
        backlog.to_send.lock().as_mut().map(coarsen).unwrap();
        assert_eq!(refresh(&backlog, &archive), (16, 0));
        let acked = ArchiveChange::Acked { ledger: ledger(1), seqs: (0..5).into(), all: false };
        archive.submit_blocking(acked).unwrap();
        assert_eq!(refresh(&backlog, &archive), (11, 3), "the rest of one block is read again");
    }
}
