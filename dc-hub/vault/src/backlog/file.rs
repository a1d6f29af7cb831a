//! The file of one backlog segment, while its parts arrive. It isn't synced, and is open only during a call. All calls block.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use archive::{ArchiveError, LedgerRecord, SpaceReservation};
use bytes::Bytes;
use service::disk_calls::{self, DiskFile, on_disk};
use wire::entry::{Entry, part_count, part_lengths};
use wire::{LedgerId, SegmentNumber, Seq, SiteId};

use crate::journal::{JournaledFragment, NewJournalPart};
use crate::vault::Vault;

/// Segments with more parts go through the journal, where the memory for each part counts towards the site's limit.
const PARTS_MAX: u32 = 1024;

/// Dropping it deletes the file, which may block, unless the archive has taken that.
pub(super) struct IncomingFile {
    vault: Vault,
    site: SiteId,
    pub(super) ledger: LedgerId,
    pub(super) number: SegmentNumber,
    pub(super) seq: Seq,
    pub(super) path: PathBuf,
    hash: Bytes,
    /// Where each part begins, and where the last one ends.
    offsets: Vec<u64>,
    written: BTreeMap<u32, JournaledFragment>,
    written_bytes: u64,
    hasher: blake3::Hasher,
    /// The hasher has seen all parts before this one.
    hashed: u32,
    is_committed: bool,
}

impl IncomingFile {
    /// `None` if the segment of `first` has to go through the journal.
    pub(super) fn create(vault: &Vault, first: &NewJournalPart) -> Result<Option<Self>, ArchiveError> {
        let (archive, ledger, number) = (vault.archive(), &first.ledger, first.segment);
        let Some(seq) = archive.seq_of(ledger, number)? else { return Ok(None) };
        let entry = archive.entry(ledger, seq)?;
        let Some(segment) = entry.as_ref().and_then(Entry::segment) else { return Ok(None) };
        // The site doesn't send what the journal has, under either name of the segment.
        let is_begun = segment.recovered_from.is_some() || vault.journal().contains(ledger, number);
        // Such a file wouldn't be kept. The journal's way acknowledges it nevertheless.
        let is_settled =
            |record: LedgerRecord| archive.has_enough_of(ledger, seq) || record.expired().contains(seq.0);
        if is_begun || part_count(segment) > PARTS_MAX || archive.ledger(ledger).is_none_or(is_settled) {
            return Ok(None);
        }
        let ends = part_lengths(segment).scan(0, |end, length| {
            *end += length;
            Some(*end)
        });
        let file = Self {
            vault: vault.clone(),
            site: first.site.clone(),
            ledger: ledger.clone(),
            number,
            seq,
            path: archive.incoming_path(ledger, number, segment.bytes)?,
            hash: Bytes::copy_from_slice(&segment.hash),
            offsets: std::iter::once(0).chain(ends).collect(),
            written: BTreeMap::new(),
            written_bytes: 0,
            hasher: blake3::Hasher::new(),
            hashed: 0,
            is_committed: false,
        };
        DiskFile::create(&file.path).map_err(|source| file.error("make file", source))?;
        Ok(Some(file))
    }

    /// Returns `false` if the entry has no such part, or there is no room for it.
    pub(super) fn write(&mut self, part: &NewJournalPart) -> Result<bool, ArchiveError> {
        let bytes = part.data.len() as u64;
        let Some(place) = self.place(part.part).filter(|place| place.end - place.start == bytes) else {
            return Ok(false);
        };
        if self.written.contains_key(&part.part) {
            return Ok(true); // the first is as good
        }
        let disk = self.vault.archive().disks().of_path(&self.path);
        if !disk.disk_space().admits(bytes, SpaceReservation::Media) {
            return Ok(false);
        }
        let (data, offset) = (part.data.clone(), place.start);
        let written = on_disk(&self.path, move |path| {
            File::options().write(true).open(path)?.write_all_at(&data, offset)
        });
        written.map_err(|source| self.error("write file", source))?;
        let NewJournalPart { start, end, key, .. } = *part;
        self.written.insert(part.part, JournaledFragment { part: part.part, start, end, key });
        self.written_bytes += bytes;
        self.vault.incoming.add(&self.site, bytes);
        if part.part == self.hashed {
            self.hasher.update(&part.data);
            self.hashed += 1;
        }
        // Parts that came early are read back, so that they take no memory meanwhile.
        self.hash_from_file()?;
        Ok(true)
    }

    pub(super) fn is_complete(&self) -> bool {
        self.written.len() + 1 == self.offsets.len()
    }

    pub(super) fn matches_entry(&self) -> bool {
        self.hashed as usize + 1 == self.offsets.len() && self.hasher.finalize().as_bytes()[..] == self.hash
    }

    /// Fails unless the file is still there and matches its entry: after a failed sync it may contain anything.
    pub(super) fn verify_again(&mut self) -> Result<(), ArchiveError> {
        (self.hasher, self.hashed) = (blake3::Hasher::new(), 0);
        self.hash_from_file()?;
        let changed = || self.error("read file", io::Error::other("it has changed since it was written"));
        self.matches_entry().then_some(()).ok_or_else(changed)
    }

    /// The archive has taken the file.
    pub(super) fn committed(mut self) {
        self.is_committed = true;
    }

    pub(super) fn parts(&self) -> impl DoubleEndedIterator<Item = u32> {
        self.written.keys().copied()
    }

    /// Takes out the first parts, until they have `bytes` or none is left.
    pub(super) fn take_parts(&mut self, bytes: usize) -> Result<Vec<NewJournalPart>, ArchiveError> {
        let (mut parts, mut taken) = (Vec::new(), 0);
        while taken < bytes
            && let Some((_, JournaledFragment { part, start, end, key })) = self.written.pop_first()
        {
            let (site, ledger, data) = (self.site.clone(), self.ledger.clone(), self.read(part)?.into());
            let part = NewJournalPart { site, ledger, segment: self.number, part, start, end, key, data };
            taken += part.data.len();
            parts.push(part);
        }
        Ok(parts)
    }

    fn hash_from_file(&mut self) -> Result<(), ArchiveError> {
        while self.written.contains_key(&self.hashed) {
            let data = self.read(self.hashed)?;
            self.hasher.update(&data);
            self.hashed += 1;
        }
        Ok(())
    }

    fn place(&self, part: u32) -> Option<std::ops::Range<u64>> {
        let [start, end] = *self.offsets.get(part as usize..)?.first_chunk()?;
        Some(start..end)
    }

    fn read(&self, part: u32) -> Result<Vec<u8>, ArchiveError> {
        let place = self.place(part).unwrap_or_default();
        let read =
            DiskFile::open(&self.path).and_then(|file| file.read_at(place.start, place.end - place.start));
        read.map_err(|source| self.error("read file", source))
    }

    fn error(&self, what: &'static str, source: io::Error) -> ArchiveError {
        ArchiveError::Io { what, path: self.path.clone(), source }
    }
}

impl Drop for IncomingFile {
    fn drop(&mut self) {
        if !self.is_committed {
            let _ = disk_calls::remove_file(&self.path); // what is left in the folder goes at the next start
        }
        self.vault.incoming.remove(&self.site, self.written_bytes);
    }
}
