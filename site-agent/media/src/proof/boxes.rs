//! Reads a file box by box, in one pass.

use std::collections::VecDeque;
use std::io::{self, Read};

use crate::export::find_proof;

/// The longest box accepted. A fragment has at most 32 MB plus one frame of 64 MB; the proof for a day has
/// about 15 MB.
const BOX_BYTES_MAX: u64 = 256 << 20;
/// A case is downloaded as one. No box is as long as these bytes would say.
const ZIP_START: &[u8] = b"PK\x03\x04";
/// The first box in a viewing copy. `site-agent/serve/verifier/verify.js` has the same.
pub(crate) const VIEWING_COPY_MARK: &[u8; 43] = b"\0\0\0\x2bfreeHoldfast viewing copy, not evidence";
pub(super) const VIEWING_COPY: &str =
    "this is a viewing copy, which is not evidence: check the original beside it";

/// The four-character code, and the complete box.
pub(crate) type FileBox = ([u8; 4], Vec<u8>);

pub(crate) struct FileBoxes<R> {
    file: R,
    ahead: VecDeque<Result<Option<FileBox>, String>>,
}

/// The encoded proof, if this box is the one that contains it.
pub(super) fn proof_in(whole: &[u8]) -> Option<Vec<u8>> {
    find_proof(whole).filter(|proof| proof.from_end == whole.len()).map(|proof| proof.payload.to_vec())
}

impl<R: Read> FileBoxes<R> {
    pub(crate) fn new(file: R) -> Self {
        Self { file, ahead: VecDeque::new() }
    }

    /// Are these the next boxes? They are still to be taken afterwards.
    pub(crate) fn continues_with(&mut self, kinds: &[&[u8; 4]]) -> bool {
        kinds.iter().enumerate().all(|(index, kind)| {
            if index == self.ahead.len() {
                let next = self.read();
                self.ahead.push_back(next);
            }
            matches!(self.ahead.get(index), Some(Ok(Some((found, _)))) if found == *kind)
        })
    }

    pub(crate) fn next_box(&mut self) -> Result<Option<FileBox>, String> {
        self.ahead.pop_front().unwrap_or_else(|| self.read())
    }

    pub(crate) fn expect(&mut self, kind: &[u8; 4]) -> Result<Vec<u8>, String> {
        let expected = kind.escape_ascii();
        match self.next_box()? {
            Some((found, whole)) if found == *kind => Ok(whole),
            Some((found, _)) => {
                Err(format!("unexpected box `{}` instead of `{expected}`", found.escape_ascii()))
            }
            None => Err(format!("the file ends before `{expected}`")),
        }
    }

    pub(super) fn expect_end(&mut self) -> Result<(), String> {
        match self.next_box()? {
            None => Ok(()),
            Some((kind, _)) => Err(format!("there is a box `{}` after its end", kind.escape_ascii())),
        }
    }

    /// The proof in the rest of a file, as far as that can be read.
    pub(super) fn search_proof(&mut self) -> Option<Vec<u8>> {
        std::iter::from_fn(|| self.next_box().ok()?).find_map(|(_, whole)| proof_in(&whole))
    }

    fn read(&mut self) -> Result<Option<FileBox>, String> {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::UnexpectedEof => "the file ends inside a box".to_owned(),
            _ => format!("can't read the file: {error}"),
        };
        let mut whole = Vec::new();
        (&mut self.file).take(8).read_to_end(&mut whole).map_err(failed)?;
        if whole.starts_with(ZIP_START) {
            return Err("this is a ZIP file: unpack it, and check each video".to_owned());
        }
        let Some(([a, b, c, d], kind)) = whole.split_first_chunk::<4>() else {
            return if whole.is_empty() { Ok(None) } else { Err("the file ends inside a box".to_owned()) };
        };
        let length = u64::from(u32::from_be_bytes([*a, *b, *c, *d]));
        let kind = <[u8; 4]>::try_from(kind).map_err(|_| "the file ends inside a box".to_owned())?;
        if !(8..=BOX_BYTES_MAX).contains(&length) {
            return Err(format!("the box `{}` has an invalid length of {length} bytes", kind.escape_ascii()));
        }
        let rest = (&mut self.file).take(length - 8).read_to_end(&mut whole).map_err(failed)?;
        if u64::try_from(rest) != Ok(length - 8) {
            return Err("the file ends inside a box".to_owned());
        }
        if whole == VIEWING_COPY_MARK {
            return Err(VIEWING_COPY.to_owned());
        }
        Ok(Some((kind, whole)))
    }
}
