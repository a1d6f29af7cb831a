//! Encrypted segment files, which have one record for each part. Checking and recovering them needs no key; reading the pictures does.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use media::SegmentIndex;
use media::read::{RecoveredSegment, follows, fragment_info};
use prost::Message;
use service::disk_calls::DiskFile;
use wire::footage_key::FileKey;
use wire::proto::{FragmentBox, Locked};
use wire::{LedgerId, SegmentNumber};

use super::format::{FRONT_BYTES, HEAD_BYTES, Head, Record, damaged};

/// Turns the parts of one segment, in order, into the bytes of its file. The default leaves them as they are.
#[derive(Clone, Default)]
pub struct SegmentEncoder {
    key: Option<FileKey>,
    /// The file's encoded head, until it has been returned together with the first part.
    head: Vec<u8>,
    /// The hash of the parts that [`Self::encode`] has taken so far.
    hasher: Option<Box<blake3::Hasher>>,
}

/// The BLAKE3 hashes that the record of a part contains.
pub(crate) struct PartHashes {
    /// The hash of the part alone.
    pub(crate) own: [u8; 32],
    /// The hash of the plain file up to the end of the part.
    pub(crate) running: [u8; 32],
}

impl SegmentEncoder {
    pub(super) fn encrypting(head: &Head, key: FileKey) -> Self {
        Self { key: Some(key), head: head.encode(), hasher: None }
    }

    pub(crate) fn key(&self) -> Option<&FileKey> {
        self.key.as_ref()
    }

    /// Returns how many of the next encoded bytes are the file's head, and so belong to no part.
    pub(crate) fn head_bytes(&self) -> usize {
        self.head.len()
    }

    /// Returns the bytes to append to the file for the next part.
    pub fn encode(&mut self, part: &Bytes) -> Bytes {
        if self.key.is_none() {
            return part.clone();
        }
        let running = self.hasher.get_or_insert_default().update(part).finalize().into();
        self.encode_hashed(part, &PartHashes { own: blake3::hash(part).into(), running })
    }

    /// Encodes a part whose hashes are known, which saves a recorder from hashing twice. A file takes either this or [`Self::encode`]
    /// for all its parts.
    pub(crate) fn encode_hashed(&mut self, part: &Bytes, hashes: &PartHashes) -> Bytes {
        let Some(key) = &self.key else { return part.clone() };
        let note =
            [hashes.running.to_vec(), fragment_info(part).unwrap_or_default().encode_to_vec()].concat();
        let mut stored = std::mem::take(&mut self.head);
        Record::append(&mut stored, key, &hashes.own, &note, part);
        stored.into()
    }
}

/// Returns what a record's note contains: the hash of the plain file so far, and what the fragment says about itself.
fn parse_note(note: &[u8]) -> Option<(blake3::Hash, FragmentBox)> {
    let (running, info) = note.split_first_chunk()?;
    Some((blake3::Hash::from_bytes(*running), FragmentBox::decode(info).ok()?))
}

/// Rebuilds the entry for the intact beginning of a plain or encrypted file, and also returns what its first fragment says about
/// itself. Returns `None` if the file has no intact fragment.
pub fn rebuild_entry(file: &[u8]) -> Option<(RecoveredSegment, FragmentBox)> {
    if Head::parse(file).ok()?.is_none() {
        let rebuilt = media::read::rebuild_entry(SegmentNumber(0), file).ok()?;
        let first = fragment_info(file.get(rebuilt.segment.header_bytes as usize..)?).ok()?;
        return Some((rebuilt, first));
    }
    let header =
        Record::parse(&file[HEAD_BYTES..]).ok().filter(|header| parse_note(header.note).is_some())?;
    let mut index = SegmentIndex::begin_hashed(SegmentNumber(0), header.text.len(), header.hash());
    let mut valid_bytes = HEAD_BYTES + header.stored_bytes();
    let mut first = None;
    let mut last = None;
    while let Ok(record) = Record::parse(&file[valid_bytes..])
        && let Some((running, info)) = parse_note(record.note)
        && last.as_ref().is_none_or(|(_, before)| follows(before, &info))
    {
        index.push_hashed(&info, record.text.len(), record.hash());
        valid_bytes += record.stored_bytes();
        first.get_or_insert_with(|| info.clone());
        last = Some((running, info));
    }
    let first = first?;
    let (file_hash, _) = last?;
    let segment = index.finish(file_hash);
    let ledger = LedgerId::from_proto(first.ledger.as_ref()).ok()?;
    Some((RecoveredSegment { segment, ledger, number: SegmentNumber(first.segment), valid_bytes }, first))
}

/// Where the records of an encrypted file are, as far as they are complete.
pub(crate) struct EncryptedSegment {
    pub(crate) head: Head,
    parts: Vec<PartLocation>,
    /// Whether the file ends with its last complete record.
    pub(crate) is_whole: bool,
}

/// The bytes that a part takes in the encrypted file, as a record, and those that it would take in the plain file.
struct PartLocation {
    stored: Range<u64>,
    plain: Range<u64>,
}

impl EncryptedSegment {
    /// Finds the records of a file by their lengths, without verifying their checksums. Returns `None` for a plain file.
    pub(crate) fn read(file: &DiskFile) -> io::Result<Option<Self>> {
        let Some(head) = Head::read(file)? else { return Ok(None) };
        let length = file.length()?;
        let mut parts = Vec::new();
        let mut stored = HEAD_BYTES as u64;
        let mut plain = 0;
        while stored + FRONT_BYTES as u64 <= length {
            let (note_bytes, text_bytes) =
                Record::lengths(&file.read_at(stored, FRONT_BYTES as u64)?).ok_or_else(damaged)?;
            let location = PartLocation {
                stored: stored..stored + (FRONT_BYTES + note_bytes + text_bytes) as u64,
                plain: plain..plain + text_bytes as u64,
            };
            if note_bytes + text_bytes == 0 || location.stored.end > length {
                break;
            }
            stored = location.stored.end;
            plain = location.plain.end;
            parts.push(location);
        }
        Ok(Some(Self { head, parts, is_whole: stored == length }))
    }

    /// Returns the number of complete parts, including the header.
    pub(crate) fn parts(&self) -> usize {
        self.parts.len()
    }

    pub(crate) fn plain_bytes(&self) -> u64 {
        self.parts.last().map_or(0, |last| last.plain.end)
    }

    fn read_record(&self, file: &DiskFile, part: usize) -> io::Result<Vec<u8>> {
        let stored = &self.parts.get(part).ok_or_else(damaged)?.stored;
        file.read_at(stored.start, stored.end - stored.start)
    }

    /// Verifies the checksum of a part. Returns its length, and the hash that its note gives for the plain file up to its end.
    pub(crate) fn check(&self, file: &DiskFile, part: usize) -> io::Result<(usize, blake3::Hash)> {
        let stored = self.read_record(file, part)?;
        let record = Record::parse(&stored)?;
        Ok((record.text.len(), parse_note(record.note).ok_or_else(damaged)?.0))
    }

    /// Returns what a fragment says about itself. Its whole record is read and verified, since footage is deleted by these times.
    pub(crate) fn info(&self, file: &DiskFile, part: usize) -> Option<FragmentBox> {
        let (_, info) = parse_note(Record::parse(&self.read_record(file, part).ok()?).ok()?.note)?;
        info.ledger.is_some().then_some(info)
    }

    /// Returns a part still encrypted, with what the hub needs to open it.
    pub(crate) fn locked_part(&self, file: &DiskFile, part: usize) -> io::Result<(Bytes, Locked)> {
        let stored = Bytes::from(self.read_record(file, part)?);
        let Record { seal, text, .. } = Record::parse(&stored)?;
        Ok((
            stored.slice_ref(text),
            Locked { key: self.head.sealed_key.clone().into(), seal: stored.slice_ref(seal) },
        ))
    }

    /// Returns a part decrypted.
    pub(crate) fn part(&self, file: &DiskFile, key: &FileKey, part: usize) -> io::Result<Vec<u8>> {
        Record::parse(&self.read_record(file, part)?)?.open(key)
    }

    /// Returns a range of the plain file, for which it decrypts the parts that the range touches.
    pub(crate) fn range(&self, file: &DiskFile, key: &FileKey, wanted: Range<u64>) -> io::Result<Vec<u8>> {
        if wanted.end > self.plain_bytes() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut bytes = Vec::new();
        for (part, PartLocation { plain, .. }) in self.parts.iter().enumerate() {
            if *plain == wanted {
                return self.part(file, key, part);
            }
            let offset_in_part = |at: u64| (at.clamp(plain.start, plain.end) - plain.start) as usize;
            let from = offset_in_part(wanted.start);
            let to = offset_in_part(wanted.end);
            if from < to {
                bytes.extend_from_slice(self.part(file, key, part)?.get(from..to).ok_or_else(damaged)?);
            }
        }
        Ok(bytes)
    }
}
