//! Finds slices and parameter sets among NAL units.

use bytes::Bytes;

use crate::boxes::{Cursor, find};
use crate::frame::VideoCodec;

/// The NAL units of a sample with four-byte lengths. Ends at the first length that exceeds the sample.
pub fn units(avcc_sample: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut cursor = Cursor::new(avcc_sample);
    std::iter::from_fn(move || {
        let length = usize::try_from(cursor.u32()?).ok()?;
        cursor.take(length)
    })
}

/// The coded slices of a sample: NAL units of types 1 to 5 (H.264) or 0 to 31 (H.265), including their
/// headers; of MJPEG, the whole sample. An export doesn't change them, so recordings are compared by them.
pub fn coded_slices(codec: VideoCodec, avcc_sample: &[u8]) -> impl Iterator<Item = &[u8]> {
    let whole = (codec == VideoCodec::Mjpeg).then_some(avcc_sample);
    let is_slice = move |unit: &&[u8]| {
        matches!(
            (codec, unit_type(codec, unit)),
            (VideoCodec::H264, Some(1..=5)) | (VideoCodec::H265, Some(0..=31))
        )
    };
    whole.into_iter().chain(units(avcc_sample).filter(is_slice))
}

/// `None` for MJPEG, and for an empty unit.
pub fn unit_type(codec: VideoCodec, unit: &[u8]) -> Option<u8> {
    match codec {
        VideoCodec::H264 => Some(unit.first()? & 0x1f),
        VideoCodec::H265 => Some((unit.first()? >> 1) & 0x3f),
        VideoCodec::Mjpeg => None,
    }
}

/// Does the sample begin with the first slice of a frame? If not, the start of the frame was lost.
pub fn begins_picture(codec: VideoCodec, avcc_sample: &[u8]) -> bool {
    let Some(slice) = coded_slices(codec, avcc_sample).next() else { return false };
    // The first bit of the slice header. In H.264, the first macroblock has number 0, which is encoded as
    // 1.
    let header = match codec {
        VideoCodec::H264 => 1,
        VideoCodec::H265 => 2,
        VideoCodec::Mjpeg => return slice.starts_with(&[0xff, 0xd8]),
    };
    slice.get(header).is_some_and(|first| first & 0x80 != 0)
}

/// The parameter sets of a sample entry, each with a four-byte length, as they are inserted before
/// keyframes. `None` if the sample entry is invalid.
pub fn parameter_sets(codec: VideoCodec, sample_entry: &[u8]) -> Option<Bytes> {
    // A VisualSampleEntry has 78 bytes before its boxes.
    let inside = sample_entry.get(8 + 78..)?;
    let mut sets = Vec::new();
    match codec {
        VideoCodec::H264 => {
            let mut cursor = Cursor::new(find(inside, &[b"avcC"])?);
            cursor.take(5)?;
            for mask in [0x1f, 0xff] {
                let count = cursor.u8()? & mask;
                copy_sets(&mut cursor, count.into(), &mut sets)?;
            }
        }
        VideoCodec::H265 => {
            let mut cursor = Cursor::new(find(inside, &[b"hvcC"])?);
            cursor.take(22)?;
            for _ in 0..cursor.u8()? {
                cursor.u8()?;
                let count = cursor.u16()?;
                copy_sets(&mut cursor, count, &mut sets)?;
            }
        }
        VideoCodec::Mjpeg => {}
    }
    Some(sets.into())
}

fn copy_sets(cursor: &mut Cursor<'_>, count: u16, sets: &mut Vec<u8>) -> Option<()> {
    for _ in 0..count {
        let length = cursor.u16()?;
        let set = cursor.take(length.into())?;
        sets.extend_from_slice(&u32::from(length).to_be_bytes());
        sets.extend_from_slice(set);
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_coded_slices_are_taken() {
        let sample = [0, 0, 0, 2, 0x67, 1, 0, 0, 0, 2, 0x65, 7, 0, 0, 0, 0, 0, 0, 0, 1, 0x41];
        let slices: Vec<_> = coded_slices(VideoCodec::H264, &sample).collect();
        assert_eq!(slices, [&[0x65, 7][..], &[0x41]]);
        let h265 = [0, 0, 0, 2, 32 << 1, 1, 0, 0, 0, 2, 19 << 1, 1];
        let slices: Vec<_> = coded_slices(VideoCodec::H265, &h265).collect();
        assert_eq!(slices, [&[19 << 1, 1][..]]);
    }

    #[test]
    fn a_picture_missing_its_first_slice_is_detected() {
        let begins = |codec, slices: &[[u8; 3]]| {
            let sample: Vec<u8> =
                slices.iter().flat_map(|slice| [&[0, 0, 0, 3], &slice[..]].concat()).collect();
            begins_picture(codec, &sample)
        };
        // H.264: macroblock 0 is `1`, macroblock 1 is `010`.
        assert!(begins(VideoCodec::H264, &[[0x67, 1, 1], [0x41, 0x9a, 0], [0x41, 0x40, 0]]));
        assert!(!begins(VideoCodec::H264, &[[0x41, 0x40, 0]]));
        assert!(
            begins(VideoCodec::H265, &[[1 << 1, 1, 0x80]]) && !begins(VideoCodec::H265, &[[1 << 1, 1, 0x40]])
        );
        assert!(!begins(VideoCodec::H264, &[[0x67, 1, 1]]), "parameter sets are no picture");
    }

    #[test]
    fn lengths_beyond_the_sample_end_it() {
        let sample = [0, 0, 0, 1, 0x65, 0xff, 0xff, 0xff, 0xff, 0x65];
        assert_eq!(coded_slices(VideoCodec::H264, &sample).count(), 1);
        assert_eq!(coded_slices(VideoCodec::H264, &[0, 0]).count(), 0);
    }
}
