//! Fuzz targets for segment files and exports.

use bytes::Bytes;
use media::VideoCodec;
use media::export::{find_proof, proof_box, read_export_fragments};
use media::nal::{coded_slices, parameter_sets};
use media::pictures::Pictures;
use media::preview::{FragmentPreview, FrameCursor};
use media::proof::verify_export;
use media::read::{Header, fragment_info, parse_fragment, rebuild_entry, scan, segment_frames};
use media::seekable::{read_fragmented, wrap};
use playback::feed::message;
use wire::SegmentNumber;

/// Runs all segment readers, after fixing up the input's checksums.
pub(crate) fn segments(input: &[u8]) -> bool {
    let file = Bytes::from(with_checksums(input));
    let _ = Header::parse(&file);
    let found = scan(&file);
    for fragment in &found.fragments {
        let bytes = file.slice(fragment.offset..fragment.offset + fragment.bytes);
        let _ = (parse_fragment(&bytes), fragment_info(&bytes));
    }
    let Ok(rebuilt) = rebuild_entry(SegmentNumber(1), &file) else { return false };
    if let Ok(frames) = segment_frames(&rebuilt.segment, &file) {
        let audio = Header::parse(&file).ok().and_then(|header| header.audio);
        let _ = media::remux::media_segment(&frames.fragments, audio.as_ref(), 0);
        let mut muxer = media::remux::LiveMuxer::default();
        for fragment in &frames.fragments {
            let _ = muxer.mux_fragment(&fragment.video);
            let _ = media::read::frames_hash(frames.codec, fragment);
        }
    }
    true
}

/// Takes a site's previews all the way to a viewer.
pub(crate) fn previews(input: &[u8]) -> bool {
    let (mut cursor, mut muxer) = (FrameCursor::default(), media::remux::LiveMuxer::default());
    let mut is_shown = false;
    for preview in crate::wire::read_all(input, usize::MAX).iter().flat_map(FragmentPreview::from_proto) {
        let Some(new) = cursor.advance(&preview) else { continue };
        let _ = (muxer.mux_fragment(&new.video), muxer.position_us(new.video[0].dts));
        is_shown = true;
    }
    is_shown
}

/// Reads a live feed's message from another hub node.
pub(crate) fn feed_messages(input: &[u8]) -> bool {
    message::decode(Bytes::copy_from_slice(input)).is_some()
}

/// Runs all export readers, after fixing up the hash of the proof document.
pub(crate) fn exports(input: &[u8]) -> bool {
    let file = Bytes::from(with_right_proof(input));
    let _ = read_export_fragments(&file).map(Iterator::count);
    let _ = parameter_sets(VideoCodec::H264, &file);
    let _ = parameter_sets(VideoCodec::H265, &file);
    let _ = coded_slices(VideoCodec::H265, &file).count();
    verify_export(&*file).ok
}

/// Reads the input as a seekable file, and wraps it in one. What can be wrapped must come out again unchanged.
pub(crate) fn seekable_exports(input: &[u8]) -> bool {
    let unwrap = |file: &[u8]| {
        read_fragmented(file, |export| {
            let mut bytes = Vec::new();
            export.read_to_end(&mut bytes).map(|_| bytes).ok()
        })
    };
    let read = unwrap(input);
    let Ok(wrapped) = wrap(input) else { return read.seekable && read.problem.is_none() };
    let again = unwrap(&wrapped);
    assert!(again.problem.is_none() && again.checked.as_deref() == Some(input), "{:?}", again.problem);
    true
}

/// Reads the input as what an encoder has written. Its frames must fill the span.
pub(crate) fn encoded_pictures(input: &[u8]) -> bool {
    let span = (90_000, 450_000);
    let Ok(pictures) = Pictures::read_encoded(&Bytes::copy_from_slice(input), span) else { return false };
    assert_eq!(pictures.span_90k(), span);
    true
}

/// The leading top-level MP4 boxes, as (start, end, type).
fn boxes(bytes: &[u8]) -> impl Iterator<Item = (usize, usize, [u8; 4])> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let head = bytes.get(at..at + 8)?;
        let size = u32::from_be_bytes([head[0], head[1], head[2], head[3]]) as usize;
        let (start, end) = (at, at.checked_add(size).filter(|end| *end <= bytes.len() && size >= 8)?);
        at = end;
        Some((start, end, [head[4], head[5], head[6], head[7]]))
    })
}

/// Recomputes header and fragment checksums, so that mutated files get past validation.
fn with_checksums(input: &[u8]) -> Vec<u8> {
    let mut file = input.to_vec();
    let found: Vec<_> = boxes(input).collect();
    for window in found.windows(3) {
        let [first, second, third] = window else { continue };
        match (&first.2, &second.2, &third.2) {
            (b"ftyp", b"free", b"moov") if second.1 - second.0 == 12 => {
                let checksum = crc32c::crc32c(&input[first.0..first.1]);
                let checksum = crc32c::crc32c_append(checksum, &input[third.0..third.1]);
                file[second.1 - 4..second.1].copy_from_slice(&checksum.to_be_bytes());
            }
            (b"prft", b"uuid", b"moof") if second.1 - second.0 > 40 => {
                let end = boxes(&input[third.1..]).next().map_or(third.1, |(_, length, _)| third.1 + length);
                let checksum = crc32c::crc32c(&input[first.0..second.1 - 5]);
                let checksum = crc32c::crc32c_append(checksum, &input[second.1..end]);
                file[second.1 - 5] = 0x25;
                file[second.1 - 4..second.1].copy_from_slice(&checksum.to_le_bytes());
            }
            _ => {}
        }
    }
    file
}

pub(crate) fn with_right_proof(input: &[u8]) -> Vec<u8> {
    let Some(proof) = find_proof(input) else { return input.to_vec() };
    let (front, behind) = input.split_at(input.len() - proof.from_end);
    let length = proof_box(proof.payload).len();
    let document = proof.payload.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let payload = [document, b"\n", blake3::hash(document).to_hex().as_bytes()].concat();
    [front, &proof_box(&payload), &behind[length..]].concat()
}
