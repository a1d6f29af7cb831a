//! Builds the index from an export's bytes as they pass, in pieces of any size. No footage is kept.

use bytes::Bytes;

use super::EXPORT_AT;
use super::track::Movie;
use crate::read::{ReadError, SampleTable};

const BOX_HEADER_BYTES: usize = 8;
/// Of the index, and of a box that is read. A day at 60 frames a second with sound takes 160 MB at worst.
const BYTES_MAX: usize = 256 << 20;
const TOO_LONG: ReadError =
    ReadError::Fragment("the export has too many frames for one index: export less at once");

#[derive(Default)]
pub(super) struct Indexer {
    /// The position of the current box in the export.
    box_at: u64,
    /// How much of it has passed.
    passed: usize,
    /// Its header; all of it if it is read.
    kept: Vec<u8>,
    movie: Option<Movie>,
}

impl Indexer {
    pub(super) fn push(&mut self, mut bytes: &[u8]) -> Result<(), ReadError> {
        while !bytes.is_empty() {
            let (length, is_read) = self.current()?.unwrap_or((BOX_HEADER_BYTES, true));
            let (taken, rest) = bytes.split_at(bytes.len().min(length - self.passed));
            if is_read {
                self.kept.extend_from_slice(taken);
            }
            (self.passed, bytes) = (self.passed + taken.len(), rest);
            if self.current()?.is_some_and(|(length, _)| length == self.passed) {
                self.end_box()?;
            }
        }
        Ok(())
    }

    /// The length of the current box and whether it is read, once its header has passed.
    fn current(&self) -> Result<Option<(usize, bool)>, ReadError> {
        let Some([a, b, c, d, kind @ ..]) = self.kept.first_chunk::<BOX_HEADER_BYTES>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes([*a, *b, *c, *d]) as usize;
        if !(BOX_HEADER_BYTES..=BYTES_MAX).contains(&length) {
            return Err(ReadError::Fragment("a box has an invalid length"));
        }
        Ok(Some((length, kind == b"moov" || kind == b"moof")))
    }

    fn end_box(&mut self) -> Result<(), ReadError> {
        let (header, body) = self.kept.split_at(BOX_HEADER_BYTES);
        if header.ends_with(b"moov") && self.movie.is_none() {
            self.movie = Some(Movie::read(body).ok_or(ReadError::Header("its tracks are invalid"))?);
        } else if header.ends_with(b"moof") {
            let movie = self.movie.as_mut().ok_or(ReadError::Header("`moov` is missing"))?;
            for run in SampleTable::read(body)?.runs {
                let offset = EXPORT_AT + self.box_at + run.offset as u64;
                movie.push(&run, offset).ok_or(ReadError::Fragment("its track is not in the header"))?;
            }
            if movie.table_bytes() > BYTES_MAX {
                return Err(TOO_LONG);
            }
        }
        self.box_at += std::mem::take(&mut self.passed) as u64;
        self.kept.clear();
        Ok(())
    }

    /// The `moov` box.
    pub(super) fn finish(self) -> Result<Bytes, ReadError> {
        if self.passed > 0 {
            return Err(ReadError::Fragment("the file ends inside a box"));
        }
        let index = self.movie.and_then(Movie::write).ok_or(ReadError::Empty)?;
        if index.len() > BYTES_MAX { Err(TOO_LONG) } else { Ok(index.into_bytes()) }
    }
}
