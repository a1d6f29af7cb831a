//! Creates the ledger entry for a segment file from its fragments. The segmenter uses it while writing, and
//! recovery while reading, so both create identical entries.

use bytes::Bytes;
use wire::SegmentNumber;
use wire::proto::{Fragment, FragmentBox, Segment};

/// A Segment entry under construction.
#[derive(Debug)]
pub struct SegmentIndex {
    segment: Segment,
    last_hash: blake3::Hash,
}

impl SegmentIndex {
    pub(crate) fn begin(number: SegmentNumber, header: &[u8]) -> Self {
        Self::begin_hashed(number, header.len(), blake3::hash(header))
    }

    /// For a header of which only length and hash are known.
    pub fn begin_hashed(number: SegmentNumber, bytes: usize, hash: blake3::Hash) -> Self {
        Self {
            last_hash: hash,
            segment: Segment {
                number: number.0,
                bytes: length(bytes),
                header_bytes: u32::try_from(bytes).unwrap_or(u32::MAX),
                header_hash: Bytes::copy_from_slice(hash.as_bytes()),
                ..Default::default()
            },
        }
    }

    /// Adds the next fragment.
    pub(crate) fn push(&mut self, info: &FragmentBox, data: &[u8]) {
        self.push_hashed(info, data.len(), blake3::hash(data));
    }

    pub fn push_hashed(&mut self, info: &FragmentBox, bytes: usize, hash: blake3::Hash) {
        self.last_hash = hash;
        let segment = &mut self.segment;
        if segment.fragments.is_empty() {
            segment.start_us = info.first_arrival_us;
            segment.end_us = info.first_arrival_us;
            segment.codecs = info.codecs.clone();
            segment.site = info.site.clone();
            segment.video_width = info.video_width;
            segment.video_height = info.video_height;
            segment.decode_time_90k = info.decode_time_90k;
            segment.clock_offset_us = info.clock_offset_us;
        }
        // A device is identified while its first pictures are being recorded.
        segment.other_device.clone_from(&info.other_device);
        segment.bytes += length(bytes);
        // The entry must stay valid if the wall clock was set back.
        segment.end_us = info.end_us.max(segment.start_us);
        segment.time_error_us = segment.time_error_us.max(info.time_error_us);
        segment.fragments.push(Fragment {
            bytes: u32::try_from(bytes).unwrap_or(u32::MAX),
            key: info.key,
            start_us: info.first_arrival_us,
            video_frames: info.video_frames,
            audio_frames: info.audio_frames,
            frames_hash: info.frames_hash.clone(),
            duration_90k: info.duration_90k,
            hash: Bytes::copy_from_slice(hash.as_bytes()),
            frames_lost: info.frames_lost,
        });
    }

    pub(crate) fn hash_of_last_part(&self) -> [u8; 32] {
        self.last_hash.into()
    }

    pub(crate) fn fragments(&self) -> usize {
        self.segment.fragments.len()
    }

    /// The complete entry.
    pub fn finish(mut self, file_hash: blake3::Hash) -> Segment {
        self.segment.hash = Bytes::copy_from_slice(file_hash.as_bytes());
        self.segment
    }
}

fn length(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}
