//! Journal files: records of a marker, length, checksum, protobuf.
//!
//! The marker is random and stored at the beginning of the file. It allows to find the next record after a
//! damaged one, and data from sites can't be mistaken for a record.

use std::fs::File;
use std::io::{Error, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use archive::transient::retry_transient;
use bytes::Bytes;
use libc::EIO;
use prost::Message;
use wire::{LedgerId, SegmentNumber, SiteId, UnixMicros, frame, proto};

use super::{Checksum, JournalError, NewJournalPart, io};

/// The beginning of every file, before its marker.
const MAGIC: &[u8] = b"HFTAILS2";
pub(super) const FILE_HEAD_BYTES: u64 = 16;
/// The marker, then length and CRC32C of what follows, both little-endian.
pub(super) const HEAD_BYTES: usize = 16;
/// Bytes that are searched for a marker at once.
const SEARCH_BYTES: usize = 1 << 20;
/// The smallest unit that a disk can lose.
const SECTOR: usize = 4096;

/// The key of [`Record::data`]: field 7, with a length.
const DATA_KEY: u8 = (7 << 3) | 2;

/// Drawn for each file.
pub(super) type Marker = [u8; 8];

/// The position of a record's payload in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PayloadLocation {
    pub(super) offset: u64,
    pub(super) length: u32,
    pub(super) checksum: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Record {
    #[prost(string, tag = "1")]
    site: String,
    #[prost(message, optional, tag = "2")]
    ledger: Option<proto::Ledger>,
    #[prost(uint64, tag = "3")]
    segment: u64,
    #[prost(uint32, tag = "4")]
    part: u32,
    #[prost(int64, tag = "5")]
    start_us: i64,
    #[prost(int64, tag = "6")]
    end_us: i64,
    #[prost(bytes = "bytes", tag = "7")]
    data: Bytes,
    #[prost(bool, tag = "8")]
    key: bool,
}

/// The file header.
pub(super) fn begin(marker: Marker) -> Vec<u8> {
    [MAGIC, &marker].concat()
}

/// Encodes what comes before a part's data in its record, so that the data needn't be copied. Returns it with the record's position if
/// it is written at `at`.
pub(super) fn encode_head(part: &NewJournalPart, marker: Marker, at: u64) -> (Vec<u8>, PayloadLocation) {
    let record = Record {
        site: part.site.as_str().to_owned(),
        ledger: Some(part.ledger.to_proto()),
        segment: part.segment.0,
        part: part.part,
        start_us: part.start.0,
        end_us: part.end.0,
        data: Bytes::new(),
        key: part.key,
    };
    let mut bytes = vec![0; HEAD_BYTES];
    bytes.extend(record.encode_to_vec());
    bytes.push(DATA_KEY);
    prost::encoding::encode_varint(part.data.len() as u64, &mut bytes);
    let length = u32::try_from(bytes.len() - HEAD_BYTES + part.data.len()).unwrap_or(u32::MAX);
    let checksum = crc32c::crc32c_append(crc32c::crc32c(&bytes[HEAD_BYTES..]), &part.data);
    bytes[..8].copy_from_slice(&marker);
    bytes[8..12].copy_from_slice(&length.to_le_bytes());
    bytes[12..HEAD_BYTES].copy_from_slice(&checksum.to_le_bytes());
    (bytes, PayloadLocation { offset: at + HEAD_BYTES as u64, length, checksum })
}

pub(super) fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:010}.tails"))
}

/// All files in `dir`, oldest first.
pub(super) fn list(dir: &Path) -> Result<Vec<(u64, PathBuf)>, JournalError> {
    let listed = std::fs::read_dir(dir).map_err(|error| io("list folder", dir, error))?;
    let number = |path: &Path| path.file_name()?.to_str()?.strip_suffix(".tails")?.parse().ok();
    let mut files: Vec<_> =
        listed.flatten().map(|entry| entry.path()).filter_map(|path| Some((number(&path)?, path))).collect();
    files.sort();
    Ok(files)
}

/// Reads all intact records of a file. Returns the number of damaged bytes, not counting an incomplete record
/// at the end.
pub(super) fn replay(
    path: &Path,
    mut visit: impl FnMut(NewJournalPart, PayloadLocation),
) -> Result<u64, JournalError> {
    let file = retry_transient(|| File::open(path)).map_err(|error| io("open journal file", path, error))?;
    let Some((marker, mut holes)) = marker(&file) else { return replay_unmarked(path, &file, visit) };
    let mut at = FILE_HEAD_BYTES;
    loop {
        match record(&file, at, &marker) {
            Some((payload, place)) => {
                at = place.offset + u64::from(place.length);
                if let Some(part) = decode(payload) {
                    visit(part, place);
                }
            }
            None => match find_marker(&file, at + 1, &marker) {
                Some(next) => {
                    holes += next - at;
                    at = next;
                }
                None => {
                    warn_of_rest(path, &file, at)?;
                    return Ok(holes);
                }
            },
        }
    }
}

/// Deletes an unneeded file. If that fails, it is tried again at the next start.
pub(super) fn delete(path: &Path) {
    if let Err(error) = retry_transient(|| std::fs::remove_file(path)) {
        tracing::warn!(path = %path.display(), %error, "can't delete a journal file that is not needed any more");
    }
}

/// Renames an unreadable file, so that it is ignored from now on.
pub(super) fn set_aside(path: &Path) {
    let aside = path.with_extension("unreadable");
    match std::fs::rename(path, &aside) {
        Ok(()) => tracing::warn!(to = %aside.display(), "renamed an unreadable journal file"),
        Err(error) => {
            tracing::error!(path = %path.display(), %error, "can't rename an unreadable journal file")
        }
    }
}

/// Reads the data of one record. Returns [`JournalError::Damaged`] if it is lost permanently; other errors
/// may be temporary.
pub(super) fn read(path: &Path, place: PayloadLocation, checksum: Checksum) -> Result<Bytes, JournalError> {
    let mut payload = vec![0; place.length as usize];
    let read =
        retry_transient(|| File::open(path)).and_then(|file| file.read_exact_at(&mut payload, place.offset));
    let damaged = || JournalError::Damaged { path: path.to_owned(), offset: place.offset };
    match read {
        Ok(()) if checksum == Checksum::Skip || crc32c::crc32c(&payload) == place.checksum => {
            decode(payload.into()).map(|part| part.data).ok_or_else(damaged)
        }
        Ok(()) => Err(damaged()),
        Err(error) if is_lasting(&error) => Err(damaged()),
        Err(error) => Err(io("read journal file", path, error)),
    }
}

/// Whether another attempt would fail as well.
fn is_lasting(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof)
        || error.raw_os_error() == Some(EIO)
}

/// The marker of a file's records, and the number of damaged bytes in its header; `None` for files of earlier
/// versions.
fn marker(file: &File) -> Option<(Marker, u64)> {
    let read = |at| {
        let mut bytes = Marker::default();
        file.read_exact_at(&mut bytes, at).ok().map(|()| bytes)
    };
    let (has_magic, named) = (read(0)? == MAGIC, read(MAGIC.len() as u64)?);
    // A damaged header must not cost the whole file. The marker of the first record is right if the header has it
    // too, or if no later record has the header's.
    let is_right = |marker: &Marker| {
        let Some((_, first)) = record(file, FILE_HEAD_BYTES, marker) else { return false };
        let second = first.offset + u64::from(first.length);
        let is_written = first.length > 0;
        is_written && (*marker == named || (has_magic && find_marker(file, second, &named).is_none()))
    };
    match read(FILE_HEAD_BYTES).filter(is_right) {
        Some(marker) if !has_magic || marker != named => Some((marker, FILE_HEAD_BYTES)),
        _ => has_magic.then_some((named, 0)),
    }
}

/// The record at `at`, if it is intact.
fn record(file: &File, at: u64, marker: &Marker) -> Option<(Bytes, PayloadLocation)> {
    let mut head = [0; HEAD_BYTES];
    file.read_exact_at(&mut head, at).ok()?;
    payload(file, at + HEAD_BYTES as u64, head.strip_prefix(marker)?)
}

/// The payload of a record, if it is intact.
fn payload(file: &File, offset: u64, head: &[u8]) -> Option<(Bytes, PayloadLocation)> {
    let (length, checksum) = head.split_first_chunk()?;
    let (length, checksum) = (u32::from_le_bytes(*length), u32::from_le_bytes(checksum.try_into().ok()?));
    // A damaged length must not cause a huge allocation.
    let end = offset + u64::from(length);
    if length as usize > frame::PART_BYTES_MAX || end > file.metadata().ok()?.len() {
        return None;
    }
    let mut payload = vec![0; length as usize];
    file.read_exact_at(&mut payload, offset).ok()?;
    let place = PayloadLocation { offset, length, checksum };
    (crc32c::crc32c(&payload) == checksum).then(|| (payload.into(), place))
}

/// Finds the next marker from `at` on, skipping unreadable areas.
fn find_marker(file: &File, mut at: u64, marker: &Marker) -> Option<u64> {
    let end = file.metadata().ok()?.len();
    let mut window = vec![0; SEARCH_BYTES];
    while at < end {
        match file.read_at(&mut window, at) {
            Ok(read) if read < marker.len() => return None,
            Ok(read) => {
                if let Some(found) = window[..read].windows(marker.len()).position(|bytes| bytes == marker) {
                    return Some(at + found as u64);
                }
                at += (read + 1 - marker.len()) as u64;
            }
            Err(_) if window.len() > SECTOR => window.truncate(SECTOR),
            Err(_) => at = (at / SECTOR as u64 + 1) * SECTOR as u64,
        }
    }
    None
}

/// Reads a file of an earlier version without markers, up to the first damaged record.
fn replay_unmarked(
    path: &Path,
    file: &File,
    mut visit: impl FnMut(NewJournalPart, PayloadLocation),
) -> Result<u64, JournalError> {
    const HEAD: u64 = 8;
    let (mut at, mut head) = (0, [0; HEAD as usize]);
    while file.read_exact_at(&mut head, at).is_ok() {
        let Some((payload, place)) = payload(file, at + HEAD, &head) else { break };
        at = place.offset + u64::from(place.length);
        if let Some(part) = decode(payload) {
            visit(part, place);
        }
    }
    warn_of_rest(path, file, at).map(|()| 0)
}

/// A crash or damage: either way, sites send these parts again.
fn warn_of_rest(path: &Path, file: &File, at: u64) -> Result<(), JournalError> {
    let left = file.metadata().map_err(|error| io("read journal file", path, error))?.len() - at;
    if left > 0 {
        tracing::warn!(path = %path.display(), bytes = left, "the end of a journal file can't be read");
    }
    Ok(())
}

fn decode(payload: Bytes) -> Option<NewJournalPart> {
    let record = Record::decode(payload).ok()?;
    Some(NewJournalPart {
        site: SiteId::new(record.site).ok()?,
        ledger: LedgerId::from_proto(record.ledger.as_ref()).ok()?,
        segment: SegmentNumber(record.segment),
        part: record.part,
        start: UnixMicros(record.start_us),
        end: UnixMicros(record.end_us),
        data: record.data,
        key: record.key,
    })
}
