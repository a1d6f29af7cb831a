//! Damaged footage: files that are missing or don't match their entry.
//!
//! Whoever detects this reports it ([`Change::Damaged`]). From then on the segment durably counts as not
//! present: it isn't acknowledged, served or sent any more. It stays *wanted* until there is an intact copy
//! ([`Change::Bytes`]), or until it is recorded as lost because no copy exists ([`Change::GiveUp`] with cause
//! `CORRUPT`). Until then the damaged file stays in place. Then it is replaced, or moved to `discarded/`,
//! because parts of it may still be readable.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use wire::proto::Segment;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq};

use super::change_group::ChangeGroup;
use super::eviction::Eviction;
use super::records::LedgerRecord;
use super::{Archive, ArchiveError, ArchiveEvent, ArchiveReader, Result, layout};

/// A segment and its position in a ledger.
#[derive(Clone, Debug, PartialEq)]
pub struct SegmentEntry {
    pub ledger: LedgerId,
    pub seq: Seq,
    /// The content of its entry.
    pub segment: Segment,
}

/// The number of damaged segments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DamageCounts {
    /// Segments that need another copy, without those on missing disks.
    pub wanted: u64,
    /// Segments on missing disks, of which there is no other copy here yet.
    pub away: u64,
    /// Segments repaired since the archive was opened.
    pub repaired: u64,
    /// Segments recorded as lost since the archive was opened.
    pub given_up: u64,
}

/// Counted since the archive was opened.
#[derive(Debug, Default)]
pub(super) struct Counts {
    repaired: AtomicU64,
    given_up: AtomicU64,
}

impl Counts {
    pub(super) fn repaired(&self) {
        self.repaired.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn count_lost(&self) {
        self.given_up.fetch_add(1, Ordering::Relaxed);
    }
}

impl ArchiveReader {
    pub fn damage_counts(&self) -> DamageCounts {
        let counts = &self.inner.damage;
        // A second guard would wait for a writer that waits for the first.
        let ledgers = self.inner.ledgers.read();
        DamageCounts {
            wanted: ledgers.values().map(|record| record.damaged().difference(&record.away()).len()).sum(),
            away: ledgers.values().map(|record| record.away().len()).sum(),
            repaired: counts.repaired.load(Ordering::Relaxed),
            given_up: counts.given_up.load(Ordering::Relaxed),
        }
    }

    /// Is this segment on a missing disk?
    pub fn is_on_missing_disk(&self, placed: &SegmentEntry) -> bool {
        self.inner
            .ledgers
            .read()
            .get(&placed.ledger)
            .is_some_and(|record| super::in_ranges(&record.away_ranges, placed.seq))
    }

    /// At most `most` damaged segments after `after`, in order.
    pub fn damaged(&self, after: Option<&(LedgerId, Seq)>, most: usize) -> Result<Vec<SegmentEntry>> {
        self.segments_after(after, most, LedgerRecord::damaged)
    }

    /// The next segment after `after` whose footage is here, in the order of ledgers and entries.
    pub fn next_stored_segment(&self, after: Option<&(LedgerId, Seq)>) -> Result<Option<SegmentEntry>> {
        Ok(self.segments_after(after, 1, LedgerRecord::local)?.pop())
    }

    fn segments_after(
        &self,
        after: Option<&(LedgerId, Seq)>,
        most: usize,
        which: impl Fn(&LedgerRecord) -> RangeSet,
    ) -> Result<Vec<SegmentEntry>> {
        use std::ops::Bound::{Included, Unbounded};
        let mut found = Vec::new();
        let mut from = after.map(|(ledger, seq)| (ledger.clone(), seq.0.saturating_add(1)));
        while found.len() < most {
            // One ledger at a time, so that the lock isn't held while the index is read.
            let next = {
                let ledgers = self.inner.ledgers.read();
                let start = from.as_ref().map_or(Unbounded, |(ledger, _)| Included(ledger));
                ledgers.range::<LedgerId, _>((start, Unbounded)).find_map(|(ledger, record)| {
                    let passed = from.as_ref().filter(|(last, _)| last == ledger).map_or(0, |(_, seq)| *seq);
                    let seqs = which(record).difference(&RangeSet::from(0..passed));
                    (!seqs.is_empty()).then(|| (ledger.clone(), seqs))
                })
            };
            let Some((ledger, seqs)) = next else { break };
            self.collect_segments(&ledger, &seqs, most, &mut found)?;
            from = Some((ledger, u64::MAX));
        }
        Ok(found)
    }

    /// Adds segments among these entries, until `found` has `most` elements.
    pub(super) fn collect_segments(
        &self,
        ledger: &LedgerId,
        seqs: &RangeSet,
        most: usize,
        found: &mut Vec<SegmentEntry>,
    ) -> Result<()> {
        for range in seqs.iter() {
            self.inner.index.walk_while(ledger, range, |seq, _, entry| {
                if let Some(segment) = entry.segment() {
                    found.push(SegmentEntry { ledger: ledger.clone(), seq, segment: segment.clone() });
                }
                Ok(found.len() < most)
            })?;
            if found.len() >= most {
                break;
            }
        }
        Ok(())
    }

    /// The size of all segments on this machine's disks.
    pub fn stored_bytes(&self) -> u64 {
        self.store_totals().local()
    }

    /// The stored progress of scrubbing.
    pub fn saved_scrub_progress(&self) -> Result<Option<Vec<u8>>> {
        self.inner.index.saved_scrub_progress()
    }
}

impl Archive {
    /// The number of changes waiting for the writer or a disk. While there are any, background tasks shouldn't use
    /// the disk.
    pub fn pending_change_count(&self) -> usize {
        let unseen = self.writer.jobs().map_or(0, |jobs| jobs.max_capacity() - jobs.capacity());
        unseen + self.inner.lined_up.load(Ordering::Relaxed) as usize
    }
}

/// Moves a file to `discarded/` on the same disk. The new name contains its former path.
pub(super) fn move_to_discarded(dir: &Path, file: &Path) -> Result<()> {
    let folder = dir.join("discarded");
    layout::create_folder_synced(dir, &folder)?;
    let flat = file.strip_prefix(dir).unwrap_or(file).to_string_lossy().replace('/', "_");
    let target = folder.join(flat);
    match service::disk_calls::rename(file, &target) {
        Ok(()) => {
            tracing::warn!(file = %file.display(), to = %target.display(), "moved a damaged file to `discarded/`");
        }
        // A segment that is lost with an object store has no file.
        Err(source) if source.kind() == std::io::ErrorKind::NotFound => {}
        Err(source) => return Err(ArchiveError::Io { what: "move aside", path: target, source }),
    }
    layout::sync_folder(&folder)
}

impl ChangeGroup<'_> {
    /// A segment is damaged. Ignored if it has no file here anyway. If it is in the object store, it is read from there.
    pub(super) fn damaged(&mut self, ledger: LedgerId, seq: Seq) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        let entry = self.inner.index.entry(&ledger, seq)?;
        let segment = entry.as_ref().and_then(|(_, entry)| entry.segment());
        let Some(segment) = segment.filter(|_| record.local().contains(seq.0)) else {
            return Ok(());
        };
        if !self
            .evict((&ledger, &mut record), &RangeSet::from(seq.0..seq.0 + 1), Eviction::Damaged)?
            .is_empty()
        {
            self.inner.damage.repaired();
            self.changed.insert(ledger, record);
            return Ok(());
        }
        record.mark_damaged(seq);
        record.bytes = record.bytes.saturating_sub(segment.bytes);
        self.changed.insert(ledger.clone(), record);
        self.announce(ArchiveEvent::Damaged { ledger, seq, segment: SegmentNumber(segment.number) })
    }
}
