//! Reads an exported file box by box, in one pass, with one fragment in memory at a time.

use std::io::{self, Read};

use bytes::Bytes;

use crate::export::{ExpectedTrailer, ExportChecker, RecordedFragment, find_proof};

/// The longest box accepted. A fragment has at most 32 MB plus one frame of 64 MB; the proof for a day has
/// about 15 MB.
const BOX_BYTES_MAX: u64 = 256 << 20;

/// The contents of an exported file.
#[derive(Default)]
pub(super) struct ExportContents {
    /// The fragments in their recorded form, or why they can't be restored.
    pub(super) fragments: Vec<Result<RecordedFragment, String>>,
    /// The encoded proof.
    pub(super) proof: Option<Vec<u8>>,
    /// BLAKE3 of everything before the proof.
    pub(super) file_hash: String,
    pub(super) end: Option<ExpectedTrailer>,
}

/// Reads a file up to the first unexpected box, and returns the error. The proof is still searched for
/// after that.
pub(super) fn read(file: impl Read) -> (ExportContents, Option<String>) {
    let mut reader = Reader { file, hasher: blake3::Hasher::new(), found: ExportContents::default() };
    let problem = reader.run().err();
    while problem.is_some() && reader.found.proof.is_none() {
        let Ok(Some((_, whole))) = reader.next_box() else { break };
        reader.found.proof = proof_in(&whole);
    }
    (reader.found, problem)
}

fn proof_in(whole: &[u8]) -> Option<Vec<u8>> {
    find_proof(whole).filter(|proof| proof.from_end == whole.len()).map(|proof| proof.payload.to_vec())
}

/// The four-character code, and the complete box.
type FileBox = ([u8; 4], Vec<u8>);

struct Reader<R> {
    file: R,
    /// Covers everything before the proof.
    hasher: blake3::Hasher,
    found: ExportContents,
}

impl<R: Read> Reader<R> {
    fn run(&mut self) -> Result<(), String> {
        let (ftyp, moov) = (self.expect(b"ftyp")?, self.expect(b"moov")?);
        let front = Bytes::from([ftyp, moov].concat());
        self.hasher.update(&front);
        let mut check = ExportChecker::begin(front).map_err(|error| error.to_string())?;
        let proof = loop {
            let first = self.expect(b"uuid")?;
            if let Some(proof) = proof_in(&first) {
                break proof;
            }
            let fragment = Bytes::from([first, self.expect(b"moof")?, self.expect(b"mdat")?].concat());
            self.hasher.update(&fragment);
            self.found.fragments.push(check.fragment(&fragment).map_err(|error| error.to_string()));
        };
        self.found.proof = Some(proof);
        self.found.file_hash = self.hasher.finalize().to_hex().to_string();
        let end = check.finish().map_err(|error| error.to_string())?;
        let index = self.expect(b"mfra")?;
        if end.as_ref().is_some_and(|end| end.index != index) {
            return Err("the index of keyframes at its end doesn't match its fragments".to_owned());
        }
        self.found.end = end;
        match self.next_box()? {
            None => Ok(()),
            Some((kind, _)) => Err(format!("there is a box `{}` after its end", kind.escape_ascii())),
        }
    }

    fn expect(&mut self, kind: &[u8; 4]) -> Result<Vec<u8>, String> {
        let expected = kind.escape_ascii();
        match self.next_box()? {
            Some((found, whole)) if found == *kind => Ok(whole),
            Some((found, _)) => {
                Err(format!("unexpected box `{}` instead of `{expected}`", found.escape_ascii()))
            }
            None => Err(format!("the file ends before `{expected}`")),
        }
    }

    fn next_box(&mut self) -> Result<Option<FileBox>, String> {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::UnexpectedEof => "the file ends inside a box".to_owned(),
            _ => format!("can't read the file: {error}"),
        };
        let mut whole = Vec::new();
        (&mut self.file).take(8).read_to_end(&mut whole).map_err(failed)?;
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
        Ok(Some((kind, whole)))
    }
}
