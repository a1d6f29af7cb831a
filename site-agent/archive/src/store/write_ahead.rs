//! Prepares a growing file for its next sync, so that the sync costs the file system's journal as little as possible.
//!
//! Both steps only save work. If one fails, the sync does that work, or reports the error.

use std::fs::File;
use std::os::fd::AsRawFd;

use rustix::fs::{FallocateFlags, fallocate, fstatfs};

/// A segment has about so many parts.
const PARTS_RESERVED: u64 = 12;
const RESERVED_BYTES_MAX: u64 = 16 << 20;
/// Nothing is reserved on a disk with less room, where it could be missing for another stream.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// How far a file is prepared.
#[derive(Clone, Copy, Default)]
pub(super) struct WriteAhead {
    pub(super) started: u64,
    /// Beyond the file's end, these blocks stay with it until it is truncated.
    pub(super) reserved: u64,
}

impl WriteAhead {
    /// Starts to write the file's first `length` bytes to the disk. Files that are synced together then need one entry in the journal.
    pub(super) fn extend(self, file: &File, length: u64) -> Self {
        let ahead = (PARTS_RESERVED * length.saturating_sub(self.started)).min(RESERVED_BYTES_MAX);
        let is_extended = length > self.reserved && reserve(file, length + ahead);
        start_writing(file);
        Self { started: length, reserved: if is_extended { length + ahead } else { self.reserved } }
    }
}

/// Otherwise ext4 writes a file's map of free blocks to its journal at every sync. XFS gains nothing by it.
fn reserve(file: &File, length: u64) -> bool {
    let gains = fstatfs(file).is_ok_and(|disk| {
        disk.f_type == libc::EXT4_SUPER_MAGIC && disk.f_bavail * disk.f_bsize.unsigned_abs() >= FREE_BYTES_MIN
    });
    gains && fallocate(file, FallocateFlags::KEEP_SIZE, 0, length).is_ok()
}

#[allow(unsafe_code)]
fn start_writing(file: &File) {
    // SAFETY: the file is open, and the call takes only numbers.
    unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WRITE) };
}
