//! Reads the bytes of a committed segment. Nothing is compared with its entry's hashes; [`crate::compare`] does that.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use service::disk_calls::DiskFile;
use wire::entry::part_lengths;
use wire::session::site::recovered_from;
use wire::{LedgerId, SegmentNumber, proto};

use super::records::{InStore, LedgerRecord};
use super::{ArchiveError, ArchiveReader, Result, SegmentEntry, in_ranges};
use crate::footage_files::{EncryptedSegment, FootageKeys};

/// The segment can be read completely even if it is deleted meanwhile.
pub struct SegmentReader {
    source: Source,
    part_lengths: Vec<u64>,
    bytes: u64,
}

enum Source {
    File {
        file: DiskFile,
        path: PathBuf,
    },
    Encrypted {
        file: DiskFile,
        path: PathBuf,
        records: EncryptedSegment,
        keys: Arc<FootageKeys>,
    },
    /// From the object store.
    Fetched(Bytes),
    /// Reads so many bytes at an offset. It fails once the segment is deleted.
    OtherArchive(Box<dyn Fn(u64, u64) -> Result<Bytes> + Send + Sync>),
}

impl ArchiveReader {
    pub fn reader(&self, ledger: &LedgerId, segment: &proto::Segment) -> Result<SegmentReader> {
        if let Some(stored) = self.store_reader(ledger, segment, |known| &known.evicted_ranges)? {
            return Ok(stored);
        }
        let path = self.segment_path(ledger, SegmentNumber(segment.number))?;
        match DiskFile::open(&path) {
            Ok(file) => self.file_reader(file, path, segment),
            Err(source) => {
                let stored = self.store_reader(ledger, segment, |known| &known.stored_ranges)?;
                let found = stored.or_else(|| self.original_reader(ledger, segment));
                found.ok_or(ArchiveError::Io { what: "open segment", path, source })
            }
        }
    }

    /// A rescued file can go back to its original entry between the plan of an export and its reading.
    fn original_reader(&self, ledger: &LedgerId, segment: &proto::Segment) -> Option<SegmentReader> {
        let (original, number) = recovered_from(segment)?;
        let (_, entry) = self.present_segment(&original, number).ok()??;
        if entry.segment()?.hash != segment.hash || self.ledger(&original)?.site != self.ledger(ledger)?.site
        {
            return None;
        }
        let path = self.segment_path(&original, number).ok()?;
        let file = DiskFile::open(&path).ok()?;
        self.file_reader(file, path, segment).ok()
    }

    fn file_reader(&self, file: DiskFile, path: PathBuf, segment: &proto::Segment) -> Result<SegmentReader> {
        // By its length, since a site could send the hub a plain file that begins like an encrypted one.
        let records = file.length().and_then(|length| {
            if length == segment.bytes { Ok(None) } else { EncryptedSegment::read(&file) }
        });
        let source = match records.map_err(ArchiveError::io("read segment", &path))? {
            Some(records) => Source::Encrypted { file, path, records, keys: self.inner.keys.clone() },
            None => Source::File { file, path },
        };
        Ok(SegmentReader::new(source, segment))
    }

    /// Reads the segment from the object store, if it is in these ranges.
    fn store_reader(
        &self,
        ledger: &LedgerId,
        segment: &proto::Segment,
        ranges: fn(&InStore) -> &[proto::Range],
    ) -> Result<Option<SegmentReader>> {
        if !self.has_store() {
            return Ok(None);
        }
        let Some(seq) = self.seq_of(ledger, SegmentNumber(segment.number))? else { return Ok(None) };
        let site_if_stored =
            |record: &LedgerRecord| in_ranges(ranges(&record.in_store), seq).then(|| record.site());
        let Some(site) = self.inner.ledgers.read().get(ledger).and_then(site_if_stored) else {
            return Ok(None);
        };
        let unusable =
            || ArchiveError::Elsewhere("in the object store, which this node can't use now".into());
        let placed = SegmentEntry { ledger: ledger.clone(), seq, segment: segment.clone() };
        let bytes = self.pack_reader().ok_or_else(unusable)?.read(&site?, &placed)?;
        Ok(Some(SegmentReader::new(Source::Fetched(bytes), segment)))
    }
}

impl SegmentReader {
    fn new(source: Source, segment: &proto::Segment) -> Self {
        Self { source, part_lengths: part_lengths(segment).collect(), bytes: segment.bytes }
    }

    pub fn of_other_archive(
        segment: &proto::Segment,
        read: impl Fn(u64, u64) -> Result<Bytes> + Send + Sync + 'static,
    ) -> Self {
        Self::new(Source::OtherArchive(Box::new(read)), segment)
    }

    /// Part 0 is the header, the others are the fragments.
    pub fn part(&self, part: u32) -> Result<Bytes> {
        match self.part_lengths.split_at_checked(part as usize) {
            Some((before, [length, ..])) => self.range(before.iter().sum(), *length),
            _ => Err(self.error(io::Error::other(format!("it has no part {part}")))),
        }
    }

    /// Never waits for a key. Without one, the part is encrypted, and comes with what the hub needs to open it.
    pub fn part_for_hub(&self, part: u32) -> Result<(Bytes, Option<proto::Locked>)> {
        match &self.source {
            Source::Encrypted { file, records, keys, .. } if keys.key(&records.head).is_none() => {
                let (data, locked) =
                    records.locked_part(file, part as usize).map_err(|source| self.error(source))?;
                Ok((data, Some(locked)))
            }
            _ => Ok((self.part(part)?, None)),
        }
    }

    pub fn whole(&self) -> Result<Bytes> {
        self.range(0, self.bytes)
    }

    pub fn range(&self, offset: u64, length: u64) -> Result<Bytes> {
        match &self.source {
            Source::File { file, .. } => {
                file.read_at(offset, length).map(Bytes::from).map_err(|source| self.error(source))
            }
            Source::Encrypted { file, records, keys, .. } => {
                let key = keys.await_key(&records.head).map_err(|_| ArchiveError::NoKey)?;
                records
                    .range(file, &key, offset..offset.saturating_add(length))
                    .map(Bytes::from)
                    .map_err(|source| self.error(source))
            }
            Source::Fetched(bytes) => {
                match offset.checked_add(length).filter(|end| *end <= bytes.len() as u64) {
                    Some(end) => Ok(bytes.slice(offset as usize..end as usize)),
                    None => Err(self.error(io::ErrorKind::UnexpectedEof.into())),
                }
            }
            Source::OtherArchive(read) => read(offset, length),
        }
    }

    fn error(&self, source: io::Error) -> ArchiveError {
        let path = match &self.source {
            Source::File { path, .. } | Source::Encrypted { path, .. } => path.clone(),
            Source::Fetched(_) => "of the object store".into(),
            Source::OtherArchive(_) => "of another node".into(),
        };
        ArchiveError::Io { what: "read segment", path, source }
    }
}
