//! Wraps an export in an ordinary MP4 file, in which every player can seek.
//!
//! The export stays in it byte for byte, with its proof, and the index follows from the export alone. So the file is as provable
//! as the export. `docs/design/video.md` has the layout.

mod indexer;
mod read;
mod tables;
mod track;
mod write;

pub use read::{Unwrapped, read_fragmented};
pub use write::{SeekableWriter, wrap};

/// `ftyp`, and the header of `mdat` up to its 64-bit length.
const FRONT: &[u8; 36] = b"\0\0\0\x1cftypisom\0\0\0\0isomiso4mp41\0\0\0\x01mdat";
const MDAT_HEADER_BYTES: u64 = 16;
/// The position of the export in the file.
const EXPORT_AT: u64 = FRONT.len() as u64 + 8;
