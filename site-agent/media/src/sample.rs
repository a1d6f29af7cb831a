//! Samples, and the hash by which they are recognized in copies.

use bytes::Bytes;

use crate::frame::VideoCodec;
use crate::nal::coded_slices;

/// What the widest vector instructions hash at once.
const BLOCK_BYTES: usize = 16 << 10;

/// A video or audio sample. Its times are in the time scale of its track.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    /// Video: NAL units with four-byte lengths. Audio: the payload.
    pub data: Bytes,
    pub dts: i64,
    /// Presentation time minus decode time.
    pub cts_offset: i32,
    /// The time until the next sample's decode time.
    pub duration: u32,
    /// Is it a keyframe? Always true for audio.
    pub key: bool,
}

/// BLAKE3 over the content of all samples, video first. Each sample is preceded by a tag (`v` or `a`) and
/// its length in four bytes. For video, only the coded slices are hashed, without their lengths.
///
/// Times, parameter sets and other NAL units are not included, so an exported copy has the same hash.
pub fn samples_hash(codec: VideoCodec, video: &[Sample], audio: &[Sample]) -> [u8; 32] {
    let mut hasher = BlockHasher { hasher: blake3::Hasher::new(), begun: Vec::with_capacity(BLOCK_BYTES) };
    for sample in video {
        let length: usize = coded_slices(codec, &sample.data).map(<[u8]>::len).sum();
        begin(&mut hasher, b'v', length);
        coded_slices(codec, &sample.data).for_each(|slice| {
            hasher.update(slice);
        });
    }
    for sample in audio {
        begin(&mut hasher, b'a', sample.data.len());
        hasher.update(&sample.data);
    }
    hasher.finish()
}

fn begin(hasher: &mut BlockHasher, tag: u8, length: usize) {
    hasher.update(&[tag]);
    hasher.update(&u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes());
}

/// Hashes whole blocks. BLAKE3 is several times slower at the odd ends of its input, and a frame is little else.
struct BlockHasher {
    hasher: blake3::Hasher,
    begun: Vec<u8>,
}

impl BlockHasher {
    fn update(&mut self, bytes: &[u8]) {
        let Some((end, rest)) = bytes.split_at_checked(BLOCK_BYTES - self.begun.len()) else {
            return self.begun.extend_from_slice(bytes);
        };
        let (whole, rest) = rest.split_at(rest.len() - rest.len() % BLOCK_BYTES);
        self.begun.extend_from_slice(end);
        self.hasher.update(&self.begun).update(whole);
        rest.clone_into(&mut self.begun);
    }

    fn finish(mut self) -> [u8; 32] {
        self.hasher.update(&self.begun).finalize().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_do_not_change_the_hash() {
        let bytes = Vec::from_iter((0..5 * BLOCK_BYTES + 7).map(|at| (at % 251) as u8));
        for length in [1, 1000, BLOCK_BYTES - 1, BLOCK_BYTES, BLOCK_BYTES + 1, 3 * BLOCK_BYTES + 5] {
            let mut hasher = BlockHasher { hasher: blake3::Hasher::new(), begun: Vec::new() };
            bytes.chunks(length).for_each(|piece| hasher.update(piece));
            assert_eq!(blake3::hash(&bytes), hasher.finish(), "{length}");
        }
    }
}
