//! The few fields of H.264 and H.265 that a recorder has to understand. Pure.

use media::VideoCodec;
use media::nal::{coded_slices, unit_type, units};

use crate::source::rtsp::bits::Bits;

/// The fields that are read here lie within this many bytes of a slice, or of a parameter set.
const SLICE_HEAD_BYTES: usize = 16;
const SET_HEAD_BYTES: usize = 160;
const USER_DATA: [usize; 2] = [4, 5];
const RECOVERY_POINT: usize = 6;
const SEI_MESSAGES_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SetKind {
    Video,
    Sequence,
    Picture,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SetId {
    pub(super) kind: SetKind,
    pub(super) number: u32,
}

/// A parameter set's own id, and that of the set which it builds on. `None` for other units, and those of higher layers.
pub(super) fn set_ids(codec: VideoCodec, unit: &[u8]) -> Option<(SetId, Option<SetId>)> {
    let payload = payload(codec, unit, SET_HEAD_BYTES)?;
    let mut bits = Bits::new(&payload);
    let id = |kind: SetKind, number: Option<u32>| number.map(|number| SetId { kind, number });
    Some(match (codec, unit_type(codec, unit)?) {
        (VideoCodec::H264, 7) => (id(SetKind::Sequence, bits.skip(24).and(bits.golomb()))?, None),
        (VideoCodec::H265, 32) => (id(SetKind::Video, bits.number(4))?, None),
        (VideoCodec::H265, 33) => {
            let parent = id(SetKind::Video, bits.number(4));
            (id(SetKind::Sequence, skip_profiles(&mut bits).and(bits.golomb()))?, parent)
        }
        (VideoCodec::H264, 8) | (VideoCodec::H265, 34) => {
            (id(SetKind::Picture, bits.golomb())?, Some(id(SetKind::Sequence, bits.golomb())?))
        }
        _ => return None,
    })
}

/// From `sps_max_sub_layers_minus1` to the end of `profile_tier_level`.
fn skip_profiles(bits: &mut Bits<'_>) -> Option<()> {
    let sub_layers = bits.number(3)?;
    bits.skip(1 + 96)?;
    let mut length = if sub_layers > 0 { 2 * (8 - sub_layers) } else { 0 };
    for _ in 0..sub_layers {
        length += 88 * bits.number(1)? + 8 * bits.number(1)?;
    }
    bits.skip(length as usize)
}

/// What a picture says about decoding from it on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// IDR: nothing after it needs an earlier picture.
    Closed,
    /// CRA, BLA, or a recovery point whose picture is complete at once.
    Open,
    /// A recovery point after which the picture is completed piece by piece.
    Gradual,
    /// An intra picture of H.264 without any promise about those that follow.
    Unmarked,
    /// Parameter sets before a predicted picture of H.265, which is all that x265 sends when a refresh begins.
    Hinted,
    /// It may be shown before the last keyframe, and then needs pictures from before that: RASL, or a B-frame of H.264.
    MayLead,
    None,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct PictureHead {
    pub(super) access: Access,
    pub(super) set: Option<SetId>,
}

/// `None` if the sample has no slice. The first slice decides, since the second field of a keyframe may refer to the first.
pub(super) fn picture_head(
    codec: VideoCodec,
    sample: &[u8],
    follows_sequence_set: bool,
) -> Option<PictureHead> {
    let slice = coded_slices(codec, sample).next()?;
    let (kind, payload) =
        (unit_type(codec, slice)?, payload(codec, slice, SLICE_HEAD_BYTES).unwrap_or_default());
    let mut bits = Bits::new(&payload);
    let recovery = || units(sample).find_map(|unit| recovery_pictures(codec, unit));
    let access = if codec == VideoCodec::H264 {
        let slice_type = bits.golomb().and(bits.golomb()).map(|number| number % 5);
        let is_intra = matches!(slice_type, Some(2 | 4));
        match (kind, recovery()) {
            (5, _) => Access::Closed,
            (_, Some(0)) if is_intra => Access::Open,
            (_, Some(1..)) => Access::Gradual,
            _ if is_intra => Access::Unmarked,
            _ if slice_type == Some(1) => Access::MayLead,
            _ => Access::None,
        }
    } else {
        bits.skip(if (16..=23).contains(&kind) { 2 } else { 1 });
        match kind {
            19 | 20 => Access::Closed,
            16..=18 | 21 => Access::Open,
            8 | 9 => Access::MayLead,
            _ if recovery().is_some() => Access::Gradual,
            _ if follows_sequence_set => Access::Hinted,
            _ => Access::None,
        }
    };
    Some(PictureHead { access, set: bits.golomb().map(|number| SetId { kind: SetKind::Picture, number }) })
}

/// If the unit has a recovery point: 0 if its own picture is complete.
fn recovery_pictures(codec: VideoCodec, unit: &[u8]) -> Option<u32> {
    unit_type(codec, unit).filter(|kind| *kind == if codec == VideoCodec::H264 { 6 } else { 39 })?;
    let payload = payload(codec, unit, unit.len())?;
    let mut rest = &payload[..];
    loop {
        let (kind, size) = (sum_of_bytes(&mut rest)?, sum_of_bytes(&mut rest)?);
        if kind == RECOVERY_POINT {
            return Bits::new(rest).golomb();
        }
        rest = rest.get(size..)?;
    }
}

pub(super) fn is_sei(codec: VideoCodec, unit: &[u8]) -> bool {
    matches!((codec, unit_type(codec, unit)), (VideoCodec::H264, Some(6)) | (VideoCodec::H265, Some(39 | 40)))
}

pub(super) fn start_code(bytes: &[u8]) -> Option<usize> {
    bytes.windows(3).position(|three| three == [0, 0, 1])
}

/// Of the SEI unit that `bytes` begin with. A start code in them is part of a signature that isn't escaped, or else the camera
/// has joined another unit to it. The sizes of its messages tell which, and failing that the bytes after the start code.
pub(super) fn sei_length(codec: VideoCodec, bytes: &[u8]) -> usize {
    let Some(first_code) = start_code(bytes) else { return bytes.len() };
    unescaped_length(codec, bytes, first_code).unwrap_or_else(|| {
        let mut codes = (first_code..bytes.len()).filter(|at| bytes[*at..].starts_with(&[0, 0, 1]));
        let Some(code) = codes.find(|at| is_usual_header(codec, &bytes[at + 3..])) else {
            return bytes.len();
        };
        bytes[..code].iter().rposition(|byte| *byte != 0).map_or(code, |last| last + 1)
    })
}

/// `None` unless the messages add up without escapes. Only user data may contain a start code, so that a picture which follows
/// isn't taken for messages.
fn unescaped_length(codec: VideoCodec, bytes: &[u8], first_code: usize) -> Option<usize> {
    let mut rest = bytes.get(if codec == VideoCodec::H264 { 1 } else { 2 }..)?;
    for _ in 0..SEI_MESSAGES_MAX {
        let (kind, size) = (sum_of_bytes(&mut rest)?, sum_of_bytes(&mut rest)?);
        rest = rest.get(size..)?;
        if bytes.len() - rest.len() > first_code && !USER_DATA.contains(&kind) {
            return None;
        }
        let after = rest.strip_prefix(&[0x80]).unwrap_or(rest);
        match after.iter().position(|byte| *byte != 0) {
            None => return Some(bytes.len()),
            Some(zeros @ 2..) if after[zeros] == 1 => return Some(bytes.len() - after.len()),
            Some(_) => {}
        }
    }
    None
}

/// Of a slice, a parameter set, a delimiter or an SEI.
fn is_usual_header(codec: VideoCodec, unit: &[u8]) -> bool {
    match (codec, unit) {
        (VideoCodec::H264, [6 | 9, _, ..]) => true,
        (VideoCodec::H264, [first @ 0..0x80, _, ..]) => {
            matches!((first & 0x1f, first >> 5), (1, _) | (5 | 7 | 8, 1..))
        }
        (VideoCodec::H265, [first, 1..=7, _, ..]) => matches!(first >> 1, 0..=21 | 32..=35 | 39 | 40),
        _ => false,
    }
}

/// Bytes are added up to the first that isn't 255.
fn sum_of_bytes(rest: &mut &[u8]) -> Option<usize> {
    let full = rest.iter().position(|byte| *byte != 0xff)?;
    let sum = 255 * full + usize::from(rest[full]);
    *rest = &rest[full + 1..];
    Some(sum)
}

/// The beginning of a unit without its header and the bytes that prevent start codes. `None` above the base layer.
fn payload(codec: VideoCodec, unit: &[u8], most: usize) -> Option<Vec<u8>> {
    let escaped = match (codec, unit) {
        (VideoCodec::H264, [_, rest @ ..]) => rest,
        (VideoCodec::H265, [first, second, rest @ ..]) if first & 1 == 0 && second >> 3 == 0 => rest,
        _ => return None,
    };
    let is_escape = |at: usize| at >= 2 && escaped[at - 2..=at] == [0, 0, 3];
    Some((0..escaped.len().min(most)).filter(|at| !is_escape(*at)).map(|at| escaped[at]).collect())
}
