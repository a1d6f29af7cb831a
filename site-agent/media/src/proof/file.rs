//! Reads an exported file in one pass, with one fragment in memory at a time.

use std::io::Read;

use bytes::Bytes;

use super::boxes::{FileBoxes, proof_in};
use crate::export::{ExpectedTrailer, ExportChecker, RecordedFragment, recorded_hash};

/// The contents of an exported file.
#[derive(Default)]
pub(super) struct ExportContents {
    /// The fragments in their recorded form, or why they can't be restored.
    pub(super) fragments: Vec<Result<RecordedFragment, String>>,
    /// For each of them, the hash of its recorded form, even if it stands in the wrong place.
    pub(super) hashes: Vec<Option<[u8; 32]>>,
    /// All fragments up to the proof were read.
    pub(super) has_all_fragments: bool,
    /// The encoded proof.
    pub(super) proof: Option<Vec<u8>>,
    /// BLAKE3 of everything before the proof.
    pub(super) file_hash: String,
    pub(super) end: Option<ExpectedTrailer>,
}

/// Reads a file up to the first unexpected box, and returns the error. The proof is still searched for
/// after that.
pub(super) fn read(boxes: FileBoxes<impl Read>) -> (ExportContents, Option<String>) {
    let mut reader = Reader { boxes, hasher: blake3::Hasher::new(), found: ExportContents::default() };
    let problem = reader.run().err();
    if reader.found.proof.is_none() {
        reader.found.proof = reader.boxes.search_proof();
    }
    (reader.found, problem)
}

struct Reader<R> {
    boxes: FileBoxes<R>,
    /// Covers everything before the proof.
    hasher: blake3::Hasher,
    found: ExportContents,
}

impl<R: Read> Reader<R> {
    fn run(&mut self) -> Result<(), String> {
        let (ftyp, moov) = (self.boxes.expect(b"ftyp")?, self.boxes.expect(b"moov")?);
        let front = Bytes::from([ftyp, moov].concat());
        self.hasher.update(&front);
        let mut check = ExportChecker::begin(front).map_err(|error| error.to_string())?;
        let proof = loop {
            let first = self.boxes.expect(b"uuid")?;
            if let Some(proof) = proof_in(&first) {
                break proof;
            }
            let fragment =
                Bytes::from([first, self.boxes.expect(b"moof")?, self.boxes.expect(b"mdat")?].concat());
            self.hasher.update(&fragment);
            let recorded = check.fragment(&fragment).map_err(|error| error.to_string());
            let hash = recorded.as_ref().map(|recorded| recorded.hash).ok();
            self.found.hashes.push(hash.or_else(|| recorded_hash(&fragment)));
            self.found.fragments.push(recorded);
        };
        self.found.has_all_fragments = true;
        self.found.proof = Some(proof);
        self.found.file_hash = self.hasher.finalize().to_hex().to_string();
        let end = check.finish().map_err(|error| error.to_string())?;
        let index = self.boxes.expect(b"mfra")?;
        if end.as_ref().is_some_and(|end| end.index != index) {
            return Err("the index of keyframes at its end doesn't match its fragments".to_owned());
        }
        self.found.end = end;
        self.boxes.expect_end()
    }
}
