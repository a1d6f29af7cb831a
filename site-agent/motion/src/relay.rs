//! Passes an endless video on in pieces that can each be decoded alone.
//!
//! ffmpeg remembers where every picture of an MP4 was, 150 MB a day, so none of them may run for ever.

use std::io::{self, ErrorKind, Read, Write};

const HEADER_BYTES_MAX: usize = 1 << 20;
const NOT_A_KEYFRAME: u32 = 0x1_0000;

/// A piece ends before the first keyframe after `fragments` fragments. `next` is asked where each one goes.
pub fn relay<W: Write>(
    mut video: impl Read,
    fragments: u32,
    mut next: impl FnMut() -> io::Result<W>,
) -> io::Result<()> {
    let (mut piece, mut header, mut passed) = (next()?, Vec::new(), 0_u32);
    let (mut front, mut bytes) = ([0; 8], Vec::new());
    loop {
        match video.read_exact(&mut front) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(()),
            other => other?,
        }
        let (size, kind) = (word(&front, 0).unwrap_or(0) as usize, &front[4..]);
        let is_kept = passed == 0 || kind == b"moof";
        if size < front.len() || is_kept && size > HEADER_BYTES_MAX.saturating_sub(header.len()) {
            return Err(io::Error::new(ErrorKind::InvalidData, "it is no fragmented MP4"));
        }
        let mut body = video.by_ref().take((size - front.len()) as u64);
        if !is_kept {
            piece.write_all(&front)?;
            io::copy(&mut body, &mut piece)?;
            continue;
        }
        bytes.clear();
        bytes.extend(front);
        body.read_to_end(&mut bytes)?;
        if kind == b"moof" {
            if passed >= fragments && begins_with_keyframe(&bytes) == Some(true) {
                (piece, passed) = (next()?, 0);
                piece.write_all(&header)?;
            }
            passed = passed.saturating_add(1);
        } else {
            header.extend(&bytes);
        }
        piece.write_all(&bytes)?;
    }
}

/// Of the first track, which is the video.
fn begins_with_keyframe(moof: &[u8]) -> Option<bool> {
    let track = child(child(moof, b"moof")?, b"traf")?;
    let (defaults, run) = (child(track, b"tfhd")?, child(track, b"trun")?);
    let (in_defaults, in_run) = (word(defaults, 0)?, word(run, 0)?);
    let words = |present: u32| present.count_ones() as usize;
    // The flags are the first sample's, or each sample's, or the default. Optional fields come before each.
    let flags = if in_run & 0x4 != 0 {
        word(run, 2 + words(in_run & 0x1))
    } else if in_run & 0x400 != 0 {
        word(run, 2 + words(in_run & 0x301))
    } else if in_defaults & 0x20 != 0 {
        word(defaults, 2 + 2 * words(in_defaults & 0x1) + words(in_defaults & 0x1a))
    } else {
        None
    };
    Some(flags? & NOT_A_KEYFRAME == 0)
}

/// The content of the first box of a kind.
fn child<'a>(mut boxes: &'a [u8], kind: &[u8; 4]) -> Option<&'a [u8]> {
    loop {
        let (first, rest) = boxes.split_at_checked(word(boxes, 0)? as usize)?;
        if first.get(4..8)? == kind {
            return first.get(8..);
        }
        boxes = rest;
    }
}

fn word(bytes: &[u8], place: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*bytes.get(4 * place..)?.first_chunk()?))
}
