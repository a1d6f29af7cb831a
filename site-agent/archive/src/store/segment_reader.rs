//! Reads the bytes of a committed segment. Nothing is compared with its entry's hashes; [`crate::compare`] does that.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use bytes::Bytes;
use wire::entry::part_lengths;
use wire::{LedgerId, SegmentNumber, proto};

use super::{Archive, ArchiveError, Result};

/// The segment can be read completely even if it is deleted meanwhile.
pub struct SegmentReader {
    source: Source,
    part_lengths: Vec<u64>,
    bytes: u64,
}

enum Source {
    File {
        file: File,
        path: PathBuf,
    },
    /// Reads so many bytes at an offset. It fails once the segment is deleted.
    OtherArchive(Box<dyn Fn(u64, u64) -> Result<Bytes> + Send + Sync>),
}

impl Archive {
    pub fn reader(&self, ledger: &LedgerId, segment: &proto::Segment) -> Result<SegmentReader> {
        let path = self.segment_path(ledger, SegmentNumber(segment.number))?;
        match File::open(&path) {
            Ok(file) => Ok(SegmentReader::new(Source::File { file, path }, segment)),
            Err(source) => Err(ArchiveError::Io { what: "open segment", path, source }),
        }
    }
}

impl SegmentReader {
    fn new(source: Source, segment: &proto::Segment) -> Self {
        Self { source, part_lengths: part_lengths(segment).collect(), bytes: segment.bytes }
    }

    pub(crate) fn of_other_archive(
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

    pub fn whole(&self) -> Result<Bytes> {
        self.range(0, self.bytes)
    }

    pub fn range(&self, offset: u64, length: u64) -> Result<Bytes> {
        match &self.source {
            Source::File { file, .. } => {
                read_at(file, offset, length).map(Bytes::from).map_err(|source| self.error(source))
            }
            Source::OtherArchive(read) => read(offset, length),
        }
    }

    fn error(&self, source: io::Error) -> ArchiveError {
        let path = match &self.source {
            Source::File { path, .. } => path.clone(),
            Source::OtherArchive(_) => "of another node".into(),
        };
        ArchiveError::Io { what: "read segment", path, source }
    }
}

pub(super) fn read_at(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes)
}
