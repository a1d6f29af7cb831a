//! The bytes of an encrypted file: a head, and then records.

use std::io;

use service::disk_calls::DiskFile;
use wire::footage_key::{FileKey, KeyId, RECORD_SEAL_BYTES, RecordSeal, SEALED_KEY_BYTES, SiteHash};

/// The first bytes of every encrypted file.
const MAGIC: &[u8; 8] = b"HFCRYPT1";
/// The length of a head: the magic bytes, the key's id, the sealed key, the site's hash and a checksum.
pub(crate) const HEAD_BYTES: usize = MAGIC.len() + 16 + SEALED_KEY_BYTES + 16 + 4;
/// The length of what precedes a record's note: its checksum, the lengths of its text and of its note, and its seal.
pub(super) const FRONT_BYTES: usize = 12 + RECORD_SEAL_BYTES;

/// The beginning of an encrypted file, which says what key opens it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Head {
    pub(crate) key: KeyId,
    /// The site's key, sealed so that only the hub's key opens it.
    pub(crate) sealed_key: Vec<u8>,
    /// The hash of the footage's site, on which the key of the file depends.
    pub(crate) site: SiteHash,
}

impl Head {
    pub(super) fn encode(&self) -> Vec<u8> {
        let fields = [&MAGIC[..], &self.key, &self.sealed_key, &self.site].concat();
        [&fields[..], &crc32c::crc32c(&fields).to_be_bytes()].concat()
    }

    /// Parses the head that `file` begins with. Returns `None` for a plain file, and fails if the head is damaged.
    pub(super) fn parse(file: &[u8]) -> io::Result<Option<Self>> {
        let fields = |rest: &[u8]| {
            let (key, rest) = rest.split_first_chunk()?;
            let (sealed_key, rest) = rest.split_at_checked(SEALED_KEY_BYTES)?;
            let head = Self { key: *key, sealed_key: sealed_key.to_vec(), site: *rest.first_chunk()? };
            file.starts_with(&head.encode()).then_some(head)
        };
        file.strip_prefix(MAGIC).map(|rest| fields(rest).ok_or_else(damaged)).transpose()
    }

    /// Reads the head of a file. Returns `None` if the file is plain, or too short to have a head.
    pub(crate) fn read(file: &DiskFile) -> io::Result<Option<Self>> {
        match file.read_at(0, HEAD_BYTES as u64) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
            read => Self::parse(&read?),
        }
    }
}

/// A record of an encrypted file, whose checksum has been verified.
pub(crate) struct Record<'a> {
    pub(super) seal: &'a RecordSeal,
    /// What can be read about the text without a key. It is empty in the files of exports.
    pub(super) note: &'a [u8],
    /// The encrypted content.
    pub(super) text: &'a [u8],
}

impl<'a> Record<'a> {
    /// Encrypts `text`, and appends it to `to` as a record with this note. `hash` is the BLAKE3 of `text`.
    pub(super) fn append(to: &mut Vec<u8>, key: &FileKey, hash: &[u8; 32], note: &[u8], text: &[u8]) {
        let start = to.len();
        to.reserve_exact(FRONT_BYTES + note.len() + text.len());
        to.extend([0, text.len() as u32, note.len() as u32].into_iter().flat_map(u32::to_be_bytes));
        for bytes in [&[0; RECORD_SEAL_BYTES], note, text] {
            to.extend_from_slice(bytes);
        }
        let record = &mut to[start..];
        let seal = key.encrypt(hash, &mut record[FRONT_BYTES + note.len()..]);
        record[12..FRONT_BYTES].copy_from_slice(&seal);
        let checksum = crc32c::crc32c(&record[4..]);
        record[..4].copy_from_slice(&checksum.to_be_bytes());
    }

    /// Returns the lengths of the note and of the text of the record that `bytes` begin with. It doesn't verify the checksum.
    pub(super) fn lengths(bytes: &[u8]) -> Option<(usize, usize)> {
        let number = |at: usize| Some(u32::from_be_bytes(*bytes.get(at..)?.first_chunk()?) as usize);
        number(8).zip(number(4))
    }

    /// Parses the record that `bytes` begin with. It fails if the record is incomplete or its checksum is wrong.
    pub(crate) fn parse(bytes: &'a [u8]) -> io::Result<Self> {
        let checked = || {
            let (note_bytes, text_bytes) = Self::lengths(bytes)?;
            let (checksum, covered) =
                bytes.get(..FRONT_BYTES + note_bytes + text_bytes)?.split_first_chunk()?;
            let (seal, rest) = covered[8..].split_first_chunk()?;
            let (note, text) = rest.split_at(note_bytes);
            (crc32c::crc32c(covered) == u32::from_be_bytes(*checksum)).then_some(Self { seal, note, text })
        };
        checked().ok_or_else(damaged)
    }

    pub(super) fn stored_bytes(&self) -> usize {
        FRONT_BYTES + self.note.len() + self.text.len()
    }

    /// Returns the hash of the plain text, with which the seal begins.
    pub(super) fn hash(&self) -> blake3::Hash {
        std::array::from_fn(|at| self.seal[at]).into()
    }

    /// Decrypts the text. It fails if the text or the seal was changed, or the key is wrong.
    pub(crate) fn open(&self, key: &FileKey) -> io::Result<Vec<u8>> {
        key.decrypt(self.seal, self.text.to_vec()).ok_or_else(damaged)
    }
}

pub(super) fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the encrypted file is damaged")
}
