//! Compares a segment's file with its ledger entry. The file is read from the disk, not from the page
//! cache, and isn't kept in the cache afterwards.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use service::disk_calls::{DiskFile, Wait};
use wire::proto::Segment;

use crate::footage_files::EncryptedSegment;

/// Bytes read at a time.
const PIECE: usize = 256 << 10;

/// The result of re-reading a file.
#[derive(Debug)]
pub enum FileCheckResult {
    /// It matches its entry.
    Intact,
    /// It doesn't match its entry.
    Damaged,
    Missing,
    /// The disk reported a read error.
    ReadError(io::Error),
    /// It could not be read for another reason, which says nothing about the file.
    Unknown(io::Error),
    /// Reading was stopped before the end.
    Interrupted,
}

/// Compares a file with its entry. `throttle` is called after each piece with its length and the time that it
/// took to read; it can wait, and returns whether to continue. A mismatch only counts if it is found twice.
pub fn check(
    path: &Path,
    segment: &Segment,
    throttle: &mut dyn FnMut(usize, Duration) -> bool,
) -> FileCheckResult {
    match compare(path, segment, throttle) {
        Ok(Some(false)) => found(compare(path, segment, throttle)),
        other => found(other),
    }
}

fn found(compared: io::Result<Option<bool>>) -> FileCheckResult {
    // Errors that mean that a block can't be read or has changed.
    const DISK: [i32; 4] = [libc::EIO, libc::EUCLEAN, libc::EBADMSG, libc::ENODATA];
    match compared {
        Ok(Some(true)) => FileCheckResult::Intact,
        Ok(Some(false)) => FileCheckResult::Damaged,
        Ok(None) => FileCheckResult::Interrupted,
        Err(error) if error.kind() == io::ErrorKind::NotFound => FileCheckResult::Missing,
        Err(error) if error.raw_os_error().is_some_and(|code| DISK.contains(&code)) => {
            FileCheckResult::ReadError(error)
        }
        Err(error) => FileCheckResult::Unknown(error),
    }
}

/// Does the file's hash match its entry? `None` if reading was stopped.
fn compare(
    path: &Path,
    segment: &Segment,
    throttle: &mut dyn FnMut(usize, Duration) -> bool,
) -> io::Result<Option<bool>> {
    let file = DiskFile::open_with(path, File::options().read(true), Wait::WhileDiskAnswers)?;
    forget_file(&file);
    let hashed = match file.length()? == segment.bytes {
        true => hash(&file, throttle),
        false => noted_hash(&file, segment, throttle),
    };
    forget_file(&file);
    match hashed {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(Some(false)),
        hashed => Ok(hashed?.map(|hash| hash.as_bytes().as_slice() == segment.hash)),
    }
}

/// The hash that an encrypted file names, if all its checksums are right. Any other file is invalid data.
fn noted_hash(
    file: &DiskFile,
    segment: &Segment,
    throttle: &mut dyn FnMut(usize, Duration) -> bool,
) -> io::Result<Option<blake3::Hash>> {
    let is_complete = |found: &EncryptedSegment| {
        found.is_whole && found.parts() > 0 && found.plain_bytes() == segment.bytes
    };
    let encrypted = EncryptedSegment::read(file)?.filter(is_complete).ok_or(io::ErrorKind::InvalidData)?;
    let mut noted = None;
    for part in 0..encrypted.parts() {
        let began = wire::clock::now();
        let (bytes, hash) = encrypted.check(file, part)?;
        if !throttle(bytes, began.elapsed()) {
            return Ok(None);
        }
        noted = Some(hash);
    }
    Ok(noted)
}

fn hash(
    file: &DiskFile,
    throttle: &mut dyn FnMut(usize, Duration) -> bool,
) -> io::Result<Option<blake3::Hash>> {
    let mut hasher = blake3::Hasher::new();
    let mut piece = vec![0; PIECE];
    loop {
        let began = wire::clock::now();
        let read;
        (read, piece) = file.call(move |mut file| Ok((file.read(&mut piece)?, piece)))?;
        if read == 0 {
            return Ok(Some(hasher.finalize()));
        }
        hasher.update(&piece[..read]);
        if !throttle(read, began.elapsed()) {
            return Ok(None);
        }
    }
}

/// See [`forget`].
pub(crate) fn forget_file(file: &DiskFile) {
    let _ = file.call(|file| {
        forget(file);
        Ok(())
    });
}

/// Removes the file from the page cache, so that it is read from the disk, and other files can stay in the
/// cache. It is only advice, so it may have no effect.
pub fn forget(file: &File) {
    let _ = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed);
}
