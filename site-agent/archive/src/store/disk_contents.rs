//! Updates the index when an additional disk fails or comes back.
//!
//! When it fails, everything on it is marked as *away*: it isn't present any more and is requested from the
//! other side, but never recorded as lost. When it is back, each file with the expected length is present
//! again (the scrubber compares the rest later), missing files count as damaged, and files without an entry
//! are recorded under a new run.

use std::collections::BTreeMap;

use service::disk_calls;
use wire::{LedgerId, OriginId, OriginKind, RangeSet, SegmentNumber, SiteId};

use crate::store::change::ArchiveChange;
use crate::store::change_group::ChangeGroup;
use crate::store::disks::{ArchiveOwner, Disk};
use crate::store::eviction::Eviction;
use crate::store::moved_segments::delete_open_if_moved;
use crate::store::recover::{RecoveredFile, salvage_or_discard};
use crate::store::{Archive, ArchiveError, ArchiveReader, LedgerRecord, Result, layout, random_origin_id};

/// Segments per change.
const STEP: usize = 1024;

impl Archive {
    /// Marks the contents of this disk as away. New files must not be stored on it any more.
    pub(super) fn mark_away(&self, disk: &Disk) -> Result<u64> {
        // An empty change, to wait for all changes submitted before the disk failed.
        self.submit_blocking(ArchiveChange::Deleted { files: Vec::new(), outdated: Vec::new() })?;
        let mut sent = 0;
        for (ledger, record) in self.ledgers() {
            let (present, mut seqs) = (record.local(), RangeSet::new());
            if present.is_empty() {
                continue;
            }
            self.inner.index.walk_disk(&ledger, disk.number(), |_, seq| {
                if present.contains(seq.0) {
                    seqs.insert_one(seq.0);
                }
            })?;
            if !seqs.is_empty() {
                sent += seqs.len();
                self.submit_blocking(ArchiveChange::Away { ledger, seqs })?;
            }
        }
        Ok(sent)
    }

    /// Restores the contents of a disk that is back but not written to yet. Returns the number of segments.
    pub(super) fn restore_contents(&self, disk: &Disk, owner: &ArchiveOwner) -> Result<u64> {
        let mut back = 0;
        for (ledger, record) in self.ledgers() {
            if !record.away_ranges.is_empty() {
                back += self.restore_ledger(disk, &ledger, &record)?;
            }
        }
        if disk.unlisted {
            back += self.list(disk, owner)?;
        }
        self.recover_unknown_on(disk, owner)?;
        Ok(back)
    }

    /// For a disk that the index doesn't know, because it was lost meanwhile: files that match an entry in
    /// path and length are present again, others are recorded under a new run.
    fn list(&self, disk: &Disk, owner: &ArchiveOwner) -> Result<u64> {
        let (mut listed, mut unknown) = (0, BTreeMap::<SiteId, Vec<RecoveredFile>>::new());
        for file in layout::list_files(&disk.dir().join("media"))? {
            let Some((site, ledger, number)) = layout::parse_segment_path(disk.dir(), &file) else {
                continue;
            };
            let Some(seq) = self.seq_of(&ledger, number)? else {
                if let Some(site) = owner.site_of(self, &ledger).filter(|own| *own == site)
                    && let Some(found) = salvage_or_discard(disk, &file)
                {
                    unknown.entry(site).or_default().push(found);
                }
                continue;
            };
            let expected = self.entry(&ledger, seq)?.and_then(|entry| Some(entry.segment()?.bytes));
            let right = self.has_length(&file, expected)?;
            if right && !self.has_file(&ledger, seq) {
                self.submit_blocking(ArchiveChange::Bytes { ledger, seq, file })?;
                listed += 1;
            }
        }
        for (site, found) in unknown {
            listed += self.record_as_new_run(&site, found, owner.is_vault())?;
        }
        Ok(listed)
    }

    /// An encrypted file is a little longer than its entry says.
    fn has_length(&self, file: &std::path::Path, expected: Option<u64>) -> Result<bool> {
        Ok(length_of(file)?
            .zip(expected)
            .is_some_and(|(found, expected)| found == expected || (found > expected && self.has_encrypted())))
    }

    fn restore_ledger(&self, disk: &Disk, ledger: &LedgerId, record: &LedgerRecord) -> Result<u64> {
        let (away, site) = (record.away(), record.site()?);
        let mut segments = Vec::new();
        self.inner.index.walk_disk(ledger, disk.number(), |number, seq| {
            if away.contains(seq.0) {
                segments.push((number, seq));
            }
        })?;
        let mut back = 0;
        for some in segments.chunks(STEP) {
            let (mut whole, mut not) = (RangeSet::new(), RangeSet::new());
            for (number, seq) in some {
                let file = layout::segment_path(disk.dir(), &site, ledger, *number);
                let expected = self.entry(ledger, *seq)?.and_then(|entry| Some(entry.segment()?.bytes));
                let right = self.has_length(&file, expected)?;
                if right { whole.insert_one(seq.0) } else { not.insert_one(seq.0) }
            }
            back += whole.len();
            self.submit_blocking(ArchiveChange::Back { ledger: ledger.clone(), whole, not })?;
        }
        Ok(back)
    }

    /// Adds files without an entry: segments that were being recorded when the disk failed.
    fn recover_unknown_on(&self, disk: &Disk, owner: &ArchiveOwner) -> Result<u64> {
        let mut files = layout::list_files(&disk.dir().join("open"))?;
        files.retain(|file| !delete_open_if_moved(self, disk, file));
        for (ledger, record) in self.ledgers() {
            if !record.restored {
                files.extend(crate::store::recover::files_without_entry(self, disk, &ledger)?);
            }
        }
        let mut found: BTreeMap<SiteId, Vec<RecoveredFile>> = BTreeMap::new();
        for file in files {
            if let Some(one) = salvage_or_discard(disk, &file)
                && let Some(site) = owner.site_of(self, &one.ledger)
            {
                found.entry(site).or_default().push(one);
            }
        }
        let mut entered = 0;
        for (site, some) in found {
            entered += self.record_as_new_run(&site, some, owner.is_vault())?;
        }
        Ok(entered)
    }

    /// Adds recovered files under a new run for each kind of origin.
    pub(super) fn record_as_new_run(
        &self,
        site: &SiteId,
        mut found: Vec<RecoveredFile>,
        standby: bool,
    ) -> Result<u64> {
        let (run, at): (OriginId, _) = (random_origin_id(), wire::clock::wall());
        let mut numbers: BTreeMap<LedgerId, u64> = BTreeMap::new();
        found.sort_by_key(|found| found.segment.start_us);
        for mut one in found {
            one.note_unchecked_clock(self);
            let origin = run.with_kind(one.ledger.origin.kind());
            let ledger = LedgerId { origin, stream: one.ledger.stream.clone() };
            let number = numbers.entry(ledger.clone()).or_insert_with(|| 0);
            if *number == 0 {
                let site = site.clone();
                self.submit_blocking(match standby || origin.kind() == OriginKind::Partner {
                    true => ArchiveChange::OpenStandby { ledger, site, opened: at },
                    false => ArchiveChange::Open { ledger, site, opened: at },
                })?;
            }
            self.submit_blocking(one.into_change(origin, SegmentNumber(*number), at))?;
            *number += 1;
        }
        for ledger in numbers.keys() {
            self.submit_blocking(ArchiveChange::End { ledger: ledger.clone() })?;
        }
        Ok(numbers.values().sum())
    }
}

/// A disk that hangs again is an error, so that its files don't count as damaged.
fn length_of(file: &std::path::Path) -> Result<Option<u64>> {
    disk_calls::length(file).map_err(ArchiveError::io("examine segment", file))
}

impl ChangeGroup<'_> {
    pub(super) fn away(&mut self, ledger: LedgerId, seqs: &RangeSet) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        self.evict((&ledger, &mut record), seqs, Eviction::DiskMissing)?;
        let gone = record.mark_disk_missing(&seqs.difference(&record.stored()));
        record.bytes = record.bytes.saturating_sub(self.bytes_of(&ledger, &gone)?);
        self.save(ledger, record)
    }

    pub(super) fn back(&mut self, ledger: LedgerId, whole: &RangeSet, not: &RangeSet) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        let back = record.mark_disk_returned(whole, not);
        record.bytes += self.bytes_of(&ledger, &back)?;
        self.save(ledger, record)
    }

    fn bytes_of(&self, ledger: &LedgerId, seqs: &RangeSet) -> Result<u64> {
        let mut bytes = 0;
        for range in seqs.iter() {
            self.inner.index.walk(ledger, range, |_, _, entry| {
                bytes += entry.segment().map_or(0, |segment| segment.bytes);
                Ok(())
            })?;
        }
        Ok(bytes)
    }
}

impl ArchiveReader {
    /// The number of segments that are unavailable because this disk is missing.
    pub(super) fn unavailable_segment_count(&self, disk: &Disk) -> Result<u64> {
        let out = self.disks().all().into_iter().filter(|disk| !disk.is_in_use()).count();
        let mut count = 0;
        for (ledger, away) in self
            .map_ledgers(|id, record| (!record.away_ranges.is_empty()).then(|| (id.clone(), record.away())))
        {
            match out {
                1 => count += away.len(),
                _ => self
                    .inner
                    .index
                    .walk_disk(&ledger, disk.number(), |_, seq| count += u64::from(away.contains(seq.0)))?,
            }
        }
        Ok(count)
    }
}
