//! Converts frames to fragmented MP4 (CMAF-like segment files) and back. Pure, without I/O or clocks.
//!
//! [`Segmenter`] turns the frames of a camera stream into segment files, [`read`] parses them, [`export`]
//! combines several into one MP4 file, and [`proof`] verifies that it shows what was recorded.
//! `docs/design/segment-file.md` describes the format and its reasons.

mod audio_clock;
mod boxes;
mod clock_rate;
pub mod export;
mod fragment;
pub mod frame;
mod header;
mod index;
pub mod lead_in;
pub mod masked_copy;
pub mod nal;
pub mod pictures;
pub mod preview;
pub mod proof;
pub mod read;
pub mod remux;
mod retime;
mod rounds;
mod sample;
mod sample_entry;
pub mod seekable;
mod segmenter;
mod timeline;
pub mod viewing_copy;

pub use frame::{
    ArrivalTime, AudioCodec, AudioFrame, AudioTrack, SenderReport, VideoCodec, VideoFrame, VideoTrack,
};
pub use index::SegmentIndex;
pub use rounds::Rounds;
pub use sample::{Sample, samples_hash};
pub use sample_entry::aac_sample_entry;
pub use segmenter::{
    FRAGMENT_BYTES_MAX, FRAGMENTS_MAX, FRAME_BYTES_MAX, KEYFRAME_PATIENCE, SegmentPart, Segmenter,
    SegmenterConfig, SegmenterOutput,
};

/// Ticks per second of every video track, and of the ledger's media timeline.
pub const VIDEO_TIMESCALE: u32 = 90_000;
