//! Reads segment files: headers, fragments, and files that a crash left incomplete.
//!
//! The input may be arbitrary bytes. Nothing here panics, or allocates more memory than the input's size
//! justifies.

mod fragment;
mod frames;
mod header;
mod scan;

use wire::id::NameError;

pub use crate::sample::Sample;
pub use fragment::{ParsedFragment, fragment_info, frames_hash, parse_fragment};
pub(crate) use fragment::{SampleRun, SampleTable, parse_movie_fragment};
pub use frames::{SegmentFrames, picture_hash, segment_frames};
pub use header::{Header, aac_config};
pub use scan::{
    IntactPrefix, RecoveredSegment, ScannedFragment, SegmentAssembler, follows, rebuild_entry, scan,
};

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("invalid file header: {0}")]
    Header(&'static str),
    #[error("invalid fragment: {0}")]
    Fragment(&'static str),
    #[error("the checksum of the {0} is wrong")]
    Checksum(&'static str),
    #[error("can't decode the fragment's metadata: {0}")]
    Info(#[from] prost::DecodeError),
    /// There is no complete fragment from which an entry could be created.
    #[error("the file contains no complete fragment")]
    Empty,
    #[error("the file names an invalid ledger: {0}")]
    Ledger(#[from] NameError),
}
