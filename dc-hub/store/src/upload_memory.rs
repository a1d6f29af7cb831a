//! How much memory a node gives to the packs that it uploads.

use crate::round::PACK_BYTES_MAX;

/// Room for two of the largest packs, which every node has.
pub(crate) const UPLOAD_MEMORY_MIN: u64 = 2 * PACK_BYTES_MAX;
/// A node takes no more by itself, since 32 connections fill 10 Gbit/s even at 40 MB/s each.
const DEFAULT_MEMORY_MAX: u64 = 32 * PACK_BYTES_MAX;

/// Returns the memory for uploads on a machine with so much in all: a quarter of what it has beyond 1 GiB.
pub(crate) fn default_upload_memory(machine_bytes: u64) -> u64 {
    (machine_bytes.saturating_sub(1 << 30) / 4).clamp(UPLOAD_MEMORY_MIN, DEFAULT_MEMORY_MAX)
}
