//! Finds damage in the logs of a RocksDB database before RocksDB reads them.
//!
//! RocksDB can't be left to do this. In every recovery mode that survives a power cut, it takes a record with a
//! flipped length for an unfinished write, and drops it and all later ones without an error.
//!
//! A log consists of 32 KiB blocks. A record never crosses the end of one, and begins with its masked CRC32C
//! (4 bytes), its length (2) and its type (1). Recycled logs have another format, and we don't use them.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

const BLOCK: usize = 32 << 10;
const HEAD: usize = 7;
/// What a disk writes completely or not at all.
const SECTOR: usize = 512;
/// The types of a record that begins a write: a whole one, and the first of several.
const BEGINS_A_WRITE: [u8; 2] = [1, 2];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlawKind {
    /// A record differs from what was written.
    Altered,
    /// A sector is empty, and later writes follow. A power cut leaves this only where a write can begin before the
    /// previous one is synced.
    Hole,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flaw {
    pub kind: FlawKind,
    /// All records before this offset are intact.
    pub offset: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDamage {
    pub file: PathBuf,
    pub flaw: Flaw,
    /// Nothing builds on the rest of this file, so without it the database is as it was at an earlier time.
    pub is_newest: bool,
}

impl fmt::Display for LogDamage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is damaged at byte {}", self.file.display(), self.flaw.offset)
    }
}

/// The first damage in the manifest or the write-ahead logs in `dir`. `is_every_write_synced`: holes in the latter
/// count too. Files that can't be read are left for RocksDB to report.
pub fn find_damage(dir: &Path, is_every_write_synced: bool) -> Option<LogDamage> {
    let damage = |file: PathBuf, holes_count: bool, is_newest| {
        let flaw = first_flaw(&fs::read(&file).ok()?)?;
        (holes_count || flaw.kind == FlawKind::Altered).then_some(LogDamage { file, flaw, is_newest })
    };
    let current = fs::read_to_string(dir.join("CURRENT")).ok()?;
    let logs = write_ahead_logs(dir);
    damage(dir.join(current.trim_end()), false, false).or_else(|| {
        logs.iter().find_map(|log| damage(log.clone(), is_every_write_synced, Some(log) == logs.last()))
    })
}

/// Those that aren't empty, oldest first.
fn write_ahead_logs(dir: &Path) -> Vec<PathBuf> {
    let numbered = |entry: fs::DirEntry| {
        let number: u64 = entry.file_name().to_str()?.strip_suffix(".log")?.parse().ok()?;
        (entry.metadata().ok()?.len() > 0).then(|| (number, entry.path()))
    };
    let mut logs: Vec<_> = fs::read_dir(dir).into_iter().flatten().flatten().filter_map(numbered).collect();
    logs.sort();
    logs.into_iter().map(|(_, path)| path).collect()
}

/// `None` if all records are intact, or the last write is merely unfinished.
pub fn first_flaw(log: &[u8]) -> Option<Flaw> {
    let mut at = 0;
    loop {
        if at + HEAD > block_end(at) {
            at = block_end(at);
        }
        let length = length_at(log, at)?;
        if !is_record(log, at, length) {
            return flaw_kind(log, at, length).map(|kind| Flaw { kind, offset: at });
        }
        at += HEAD + length;
    }
}

fn flaw_kind(log: &[u8], at: usize, length: usize) -> Option<FlawKind> {
    let end = at + HEAD + length;
    let is_followed = || (at + 1..log.len()).any(|later| begins_a_write(log, later));
    let is_empty = |sector: usize| {
        log[at.max(sector * SECTOR)..log.len().min((sector + 1) * SECTOR)].iter().all(|byte| *byte == 0)
    };
    if is_one_bit_off(log, at, length) {
        return Some(FlawKind::Altered);
    }
    if (at / SECTOR..end.min(log.len()).div_ceil(SECTOR)).any(is_empty) {
        return is_followed().then_some(FlawKind::Hole);
    }
    (end <= log.len() || end > block_end(at) || is_followed()).then_some(FlawKind::Altered)
}

/// Would the record be intact with one bit of its length flipped?
fn is_one_bit_off(log: &[u8], at: usize, length: usize) -> bool {
    (0..u16::BITS).any(|bit| is_record(log, at, length ^ (1 << bit)))
}

fn begins_a_write(log: &[u8], at: usize) -> bool {
    length_at(log, at)
        .is_some_and(|length| BEGINS_A_WRITE.contains(&log[at + HEAD - 1]) && is_record(log, at, length))
}

/// `None` unless a whole head is at this offset.
fn length_at(log: &[u8], at: usize) -> Option<usize> {
    let head = log.get(at..at + HEAD)?;
    Some(u16::from_le_bytes([head[4], head[5]]).into())
}

fn is_record(log: &[u8], at: usize, length: usize) -> bool {
    let end = at + HEAD + length;
    let Some(record) = log.get(at..end).filter(|_| end <= block_end(at)) else { return false };
    record[..4] == checksum(&record[HEAD - 1..])
}

/// Of a record's type and content, as RocksDB masks it.
fn checksum(bytes: &[u8]) -> [u8; 4] {
    crc32c::crc32c(bytes).rotate_right(15).wrapping_add(0xa282_ead8).to_le_bytes()
}

fn block_end(at: usize) -> usize {
    (at / BLOCK + 1) * BLOCK
}
