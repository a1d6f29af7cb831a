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
    file: File,
    path: PathBuf,
    part_lengths: Vec<u64>,
    bytes: u64,
}

impl Archive {
    pub fn reader(&self, ledger: &LedgerId, segment: &proto::Segment) -> Result<SegmentReader> {
        let path = self.segment_path(ledger, SegmentNumber(segment.number))?;
        match File::open(&path) {
            Ok(file) => Ok(SegmentReader {
                file,
                path,
                part_lengths: part_lengths(segment).collect(),
                bytes: segment.bytes,
            }),
            Err(source) => Err(ArchiveError::Io { what: "open segment", path, source }),
        }
    }
}

impl SegmentReader {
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
        read_at(&self.file, offset, length).map(Bytes::from).map_err(|source| self.error(source))
    }

    fn error(&self, source: io::Error) -> ArchiveError {
        ArchiveError::Io { what: "read segment", path: self.path.clone(), source }
    }
}

pub(super) fn read_at(file: &File, offset: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(bytes)
}
