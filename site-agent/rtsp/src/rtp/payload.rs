//! The payload formats of H.264 (RFC 6184), H.265 (RFC 7798), AAC (RFC 3640), Opus (RFC 7587) and G.711 (RFC 3551).

use media::VideoCodec;
use media::nal::units;

use super::burst::{BurstWriter, PAYLOAD_BYTES_MAX};
use super::error::RtpError;

/// The size of an access unit is sent in 13 bits.
const AAC_BYTES_MAX: usize = (1 << 13) - 1;

/// Sends a sample's NAL units, with `parameter_sets` in front. Both have four-byte lengths.
pub(super) fn nal_units(
    out: &mut BurstWriter<'_>,
    codec: VideoCodec,
    parameter_sets: &[u8],
    sample: &[u8],
) -> Result<(), RtpError> {
    let syntax = if codec == VideoCodec::H264 { Syntax::H264 } else { Syntax::H265 };
    let mut own = units(sample).filter(|unit| syntax.can_send(unit)).peekable();
    let delimiter = own.next_if(|unit| syntax.is_delimiter(unit)); // it must stay the first
    if own.peek().is_none() {
        return Err(RtpError::Frame("it has no NAL unit"));
    }
    let sets = units(parameter_sets).filter(|unit| syntax.can_send(unit));
    let mut all = delimiter.into_iter().chain(sets).chain(own).peekable();
    while let Some(unit) = all.next() {
        nal_unit(out, syntax, unit, all.peek().is_none());
    }
    Ok(())
}

#[derive(Clone, Copy)]
enum Syntax {
    H264,
    H265,
}

impl Syntax {
    /// The other types have no meaning in the codec, and RTP uses them for its own packets.
    fn can_send(self, unit: &[u8]) -> bool {
        match (self, unit) {
            (Self::H264, [first, ..]) => (1..24).contains(&(first & 0x1f)),
            (Self::H265, [first, _, ..]) => (first >> 1) & 0x3f < 48,
            _ => false,
        }
    }

    fn is_delimiter(self, unit: &[u8]) -> bool {
        unit.first().is_some_and(|first| match self {
            Self::H264 => first & 0x1f == 9,
            Self::H265 => (first >> 1) & 0x3f == 35,
        })
    }
}

fn nal_unit(out: &mut BurstWriter<'_>, syntax: Syntax, unit: &[u8], ends_frame: bool) {
    if unit.len() <= PAYLOAD_BYTES_MAX {
        return out.packet(&[], unit, ends_frame);
    }
    let (mut head, unit_type, body) = match syntax {
        Syntax::H264 => (vec![(unit[0] & 0xe0) | 28, 0], unit[0] & 0x1f, &unit[1..]),
        Syntax::H265 => (vec![(unit[0] & 0x81) | (49 << 1), unit[1], 0], (unit[0] >> 1) & 0x3f, &unit[2..]),
    };
    let flags_at = head.len() - 1;
    let pieces = body.chunks(PAYLOAD_BYTES_MAX - head.len());
    let last = pieces.len() - 1;
    for (number, piece) in pieces.enumerate() {
        head[flags_at] = (u8::from(number == 0) << 7) | (u8::from(number == last) << 6) | unit_type;
        out.packet(&head, piece, ends_frame && number == last);
    }
}

/// Sends one access unit. Each of its fragments names the size of the whole.
pub(super) fn aac(out: &mut BurstWriter<'_>, unit: &[u8]) -> Result<(), RtpError> {
    if unit.len() > AAC_BYTES_MAX {
        return Err(RtpError::Frame("it is larger than AAC allows"));
    }
    let [high, low] = ((unit.len() as u16) << 3).to_be_bytes();
    let head = [0, 16, high, low];
    let mut pieces = unit.chunks(PAYLOAD_BYTES_MAX - head.len()).peekable();
    while let Some(piece) = pieces.next() {
        out.packet(&head, piece, pieces.peek().is_none());
    }
    Ok(())
}

/// Sends samples of one byte for each channel.
pub(super) fn g711(out: &mut BurstWriter<'_>, channels: u16, samples: &[u8]) {
    let channels = usize::from(channels);
    for piece in samples.chunks(PAYLOAD_BYTES_MAX / channels * channels) {
        out.packet(&[], piece, false);
        out.advance((piece.len() / channels) as u32);
    }
}

/// Opus has no fragments.
pub(super) fn opus(out: &mut BurstWriter<'_>, packet: &[u8]) -> Result<(), RtpError> {
    if packet.len() > PAYLOAD_BYTES_MAX {
        return Err(RtpError::Frame("it is larger than a packet"));
    }
    out.packet(&[], packet, false);
    Ok(())
}
