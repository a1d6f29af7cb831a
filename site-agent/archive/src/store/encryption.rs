//! Begins an archive's encryption, and finds out which keys its files need.

use std::io;
use std::ops::Range;
use std::path::Path;

use service::disk_calls::DiskFile;
use wire::footage_key::RecoveryFingerprint;
use wire::{LedgerId, RangeSet, SiteId, TimeRange};

use super::{Archive, ArchiveError, ArchiveReader, Result, StoredSegment, layout};
use crate::footage_files::format::Head;
use crate::footage_files::{FootageKeys, SegmentEncoder, Stretch};

/// About two days. It bounds what is missed between two files that happen to have the same key.
const STRETCH_ENTRIES_MAX: u64 = 16_384;

#[derive(Clone)]
struct Sample {
    segment: StoredSegment,
    head: Result<Option<Head>, io::ErrorKind>,
}

impl Archive {
    /// Encrypts the files that are begun from now on. Releases up to 0.4.0 can never open the archive again.
    pub fn encrypt(&self, to: RecoveryFingerprint, machine: SiteId) -> Result<()> {
        self.mark_encrypted()?;
        self.footage_keys().seal_to(Some((to, machine)));
        Ok(())
    }

    pub fn stop_encrypting(&self) {
        self.footage_keys().seal_to(None);
    }

    pub(super) fn mark_encrypted(&self) -> Result<()> {
        layout::mark_encrypted(self.dir(), &mut self.inner.lock.lock())
    }

    /// For a new file of this ledger.
    pub fn encoder(&self, ledger: &LedgerId) -> Result<SegmentEncoder> {
        if self.footage_keys().sealed_to().is_none() {
            return Ok(SegmentEncoder::default());
        }
        let site = self.map_ledger(ledger, |record| record.site());
        Ok(self.footage_keys().encoder(&site.ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))??))
    }
}

impl ArchiveReader {
    pub fn footage_keys(&self) -> &FootageKeys {
        &self.inner.keys
    }

    /// Whether any of its files may be encrypted.
    pub fn has_encrypted(&self) -> bool {
        self.inner.lock.lock().is_encrypted
    }

    /// Tells the keys what is plain and what is locked. It reads about 14 heads for each day of a stream.
    pub fn survey_keys(&self) -> Result<()> {
        let mut stretches = Vec::new();
        for (ledger, site) in
            self.map_ledgers(|ledger, record| (record.bytes > 0).then(|| (ledger.clone(), record.site())))
        {
            stretches.extend(self.stretches(&site?, &ledger)?);
        }
        let exports = layout::list_files(&self.dir().join("exports"))?;
        self.footage_keys()
            .note_survey(stretches, &Vec::from_iter(exports.iter().filter_map(|file| head_of(file).ok()?)));
        Ok(())
    }

    fn stretches(&self, site: &SiteId, ledger: &LedgerId) -> Result<Vec<Stretch>> {
        let (present, end, bytes) =
            self.map_ledger(ledger, |record| (record.local(), record.next, record.bytes)).unwrap_or_default();
        let among = |seqs: Range<u64>| present.intersection(&RangeSet::from(seqs));
        let first_in = |seqs: Range<u64>| -> Result<Option<Sample>> {
            let Some(segment) = self.stored_segments(ledger, &among(seqs), 1)?.pop() else { return Ok(None) };
            let head = head_of(&self.segment_path(ledger, segment.number)?).map_err(|error| error.kind());
            Ok(Some(Sample { segment, head }))
        };
        let (mut found, mut next) = (Vec::new(), 0);
        while let Some(first) = first_in(next..end)? {
            let (mut last, mut limit) = (first.clone(), end.min(first.segment.seq.0 + STRETCH_ENTRIES_MAX));
            while last.segment.seq.0 + 1 < limit {
                let middle = (last.segment.seq.0 + 1).midpoint(limit);
                match first_in(middle..limit)? {
                    Some(sample) if sample.head == first.head => last = sample,
                    _ => limit = middle,
                }
            }
            let share = among(next..limit).len() as f64 / present.len() as f64;
            next = limit;
            found.extend(first.head.map(|head| Stretch {
                site: site.clone(),
                ledger: ledger.clone(),
                seqs: first.segment.seq..=last.segment.seq,
                period: TimeRange::new(first.segment.start, last.segment.end),
                bytes: (bytes as f64 * share).ceil() as u64,
                head,
            }));
        }
        Ok(found)
    }
}

pub(super) fn head_of(file: &Path) -> io::Result<Option<Head>> {
    Head::read(&DiskFile::open(file)?)
}
