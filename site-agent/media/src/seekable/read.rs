//! Reads the export in a seekable file, and checks the rest of the file against it. One pass.

use std::io::{self, Read, Take};

use super::indexer::Indexer;
use super::{FRONT, MDAT_HEADER_BYTES};

const ENDS_EARLY: &str = "the file ends before its index";
const DIFFERS: &str = "its index does not match its fragments, so a player may show something else";
const PIECE_BYTES: usize = 64 << 10;

pub struct Unwrapped<T> {
    pub checked: T,
    pub seekable: bool,
    /// What is wrong with a seekable file outside of the export in it.
    pub problem: Option<String>,
}

/// Gives `check` the fragmented export: the one inside a seekable file, or else the file itself.
pub fn read_fragmented<T>(mut file: impl Read, check: impl FnOnce(&mut dyn Read) -> T) -> Unwrapped<T> {
    let mut front = Vec::new();
    if let Err(error) = file.by_ref().take(FRONT.len() as u64).read_to_end(&mut front) {
        let checked = check(&mut front.as_slice());
        return Unwrapped { checked, seekable: false, problem: Some(describe(&error)) };
    }
    if front != FRONT {
        return Unwrapped {
            checked: check(&mut front.as_slice().chain(file)),
            seekable: false,
            problem: None,
        };
    }
    let (checked, index) = match export_bytes(&mut file) {
        Ok(bytes) => {
            let mut export = Export { rest: file.take(bytes), indexer: Some(Indexer::default()) };
            (check(&mut export), export.compare_index())
        }
        Err(error) => (check(&mut io::empty()), Err(error)),
    };
    let problem = match index {
        Ok(true) => None,
        Ok(false) => Some(DIFFERS.to_owned()),
        Err(error) => Some(describe(&error)),
    };
    Unwrapped { checked, seekable: true, problem }
}

fn export_bytes(file: &mut impl Read) -> io::Result<u64> {
    let mut length = [0; 8];
    file.read_exact(&mut length)?;
    u64::from_be_bytes(length).checked_sub(MDAT_HEADER_BYTES).ok_or(io::ErrorKind::UnexpectedEof.into())
}

fn describe(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => ENDS_EARLY.to_owned(),
        _ => format!("can't read the file: {error}"),
    }
}

struct Export<R> {
    rest: Take<R>,
    /// `None` once the export has turned out to have no index.
    indexer: Option<Indexer>,
}

impl<R: Read> Read for Export<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.rest.read(into)?;
        self.indexer.take_if(|indexer| indexer.push(&into[..count]).is_err());
        Ok(count)
    }
}

impl<R: Read> Export<R> {
    /// Is the rest of the file exactly the index of the export?
    fn compare_index(mut self) -> io::Result<bool> {
        io::copy(&mut self, &mut io::sink())?;
        let is_whole = self.rest.limit() == 0;
        let (mut file, mut found) = (self.rest.into_inner(), Vec::new());
        let mut next_piece = |found: &mut Vec<u8>| {
            found.clear();
            file.by_ref().take(PIECE_BYTES as u64).read_to_end(found)
        };
        if !is_whole || next_piece(&mut found)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let Some(index) = self.indexer.and_then(|indexer| indexer.finish().ok()) else { return Ok(false) };
        for expected in index.chunks(PIECE_BYTES) {
            if found != expected {
                return Ok(false);
            }
            next_piece(&mut found)?;
        }
        Ok(found.is_empty())
    }
}
