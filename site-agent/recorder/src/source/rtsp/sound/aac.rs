//! The configuration of an AAC decoder, as an AudioSpecificConfig or as ADTS headers (ISO/IEC 14496-3). Pure.

use media::{AudioCodec, AudioTrack, aac_sample_entry};

use crate::source::rtsp::bits::Bits;

const RATES: [u32; 13] =
    [96_000, 88_200, 64_000, 48_000, 44_100, 32_000, 24_000, 22_050, 16_000, 12_000, 11_025, 8000, 7350];
const INVALID: &str = "its configuration is invalid";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Config {
    bytes: Vec<u8>,
    /// As announced. For HE-AAC it isn't that of the core.
    object_type: u32,
    core: Core,
    frame_length: u32,
}

/// What an ADTS header says, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Core {
    object_type: u32,
    rate: u32,
    channels: u32,
}

impl Config {
    /// Keeps all bytes, since extensions may follow what is read here.
    pub(super) fn of(bytes: &[u8]) -> Result<Self, String> {
        Ok(Self { bytes: bytes.to_vec(), ..Self::read(&mut Bits::new(bytes))? })
    }

    /// For a configuration whose length isn't known.
    pub(super) fn read(bits: &mut Bits<'_>) -> Result<Self, String> {
        let mut start = bits.clone();
        let (object_type, mut core) = read_core(bits).ok_or(INVALID)?;
        let lengths = match core.object_type {
            1 | 2 | 4 | 6 | 7 | 17 | 19..=22 => [1024, 960],
            3 => [256, 256],
            23 | 39 => [512, 480],
            other => return Err(format!("it is MPEG-4 audio of type {other}, which isn't AAC")),
        };
        let is_short = bits.flag().ok_or(INVALID)?;
        // Cameras cut it short, and decoders go on with zeros.
        read_rest(bits, start.position(), &mut core);
        if !(1..=8).contains(&core.channels) || core.rate == 0 {
            return Err(INVALID.to_owned());
        }
        let bytes = start.copy(bits.position() - start.position()).ok_or(INVALID)?;
        Ok(Self { bytes, object_type, core, frame_length: lengths[usize::from(is_short)] })
    }

    pub(super) fn rate(&self) -> u32 {
        self.core.rate
    }

    pub(super) fn frame_length(&self) -> u32 {
        self.frame_length
    }

    /// ADTS can't name the extensions of HE-AAC, so a configuration that agrees with it says more.
    pub(super) fn agrees_with(&self, other: &Self) -> bool {
        self.core == other.core
    }

    pub(super) fn track(&self) -> AudioTrack {
        let (clock_rate, channels) = (self.core.rate, self.core.channels as u16);
        let sample_entry = aac_sample_entry(&self.bytes, channels, clock_rate);
        let codec = AudioCodec::Aac { sample_entry, frame_length: self.frame_length };
        AudioTrack { codec, clock_rate, channels, rfc6381: format!("mp4a.40.{}", self.object_type) }
    }
}

fn read_core(bits: &mut Bits<'_>) -> Option<(u32, Core)> {
    let (announced, rate) = (object_type(bits)?, rate(bits)?);
    let channels = *[0, 1, 2, 3, 4, 5, 6, 8, 99, 99, 99, 7, 8, 99, 8].get(bits.number(4)? as usize)?;
    let mut core = Core { object_type: announced, rate, channels };
    if matches!(announced, 5 | 29) {
        core.object_type = self::rate(bits).and(object_type(bits))?;
        bits.skip(if core.object_type == 22 { 4 } else { 0 })?;
    }
    Some((announced, core))
}

fn object_type(bits: &mut Bits<'_>) -> Option<u32> {
    match bits.number(5)? {
        31 => Some(32 + bits.number(6)?),
        short => Some(short),
    }
}

fn rate(bits: &mut Bits<'_>) -> Option<u32> {
    match bits.number(4)? {
        15 => bits.number(24),
        index => RATES.get(index as usize).copied(),
    }
}

/// What follows the frame length. `start` is where the configuration began.
fn read_rest(bits: &mut Bits<'_>, start: usize, core: &mut Core) -> Option<()> {
    if core.object_type == 39 {
        return bits.skip(4 + 4 + 2); // ELD without extensions
    }
    let core_delay_bits = 14 * bits.number(1)? as usize;
    let has_extension = bits.skip(core_delay_bits).and(bits.flag())?;
    if core.channels == 0 {
        core.channels = program_channels(bits, start)?;
    }
    bits.skip(if matches!(core.object_type, 6 | 20) { 3 } else { 0 })?;
    bits.skip(match core.object_type {
        _ if !has_extension => 0,
        22 => 16 + 1,
        17 | 19 | 20 | 23 => 3 + 1,
        _ => 1,
    })?;
    bits.skip(if core.object_type >= 17 { 2 } else { 0 }) // error protection
}

/// Counts the channels of a `program_config_element`.
fn program_channels(bits: &mut Bits<'_>, start: usize) -> Option<u32> {
    bits.skip(10)?;
    let placed = bits.number(4)? + bits.number(4)? + bits.number(4)?;
    let (low, data, coupled) = (bits.number(2)?, bits.number(3)?, bits.number(4)?);
    for mixdown_bits in [4, 4, 3] {
        let is_present = bits.flag()?;
        bits.skip(if is_present { mixdown_bits } else { 0 })?;
    }
    let mut channels = low;
    for _ in 0..placed {
        channels += 1 + (bits.number(5)? >> 4);
    }
    bits.skip((4 * (low + data) + 5 * coupled) as usize)?;
    let read = bits.position() - start;
    let comment_bytes = bits.skip(read.next_multiple_of(8) - read).and(bits.number(8))?;
    bits.skip(8 * comment_bytes as usize).map(|()| channels)
}

/// No bare unit begins like this: its first element would be its end.
pub(super) fn is_adts(bytes: &[u8]) -> bool {
    matches!(bytes, [0xff, second, ..] if second & 0xf6 == 0xf0)
}

/// The bare units of one or more ADTS frames, and what the last header says.
pub(super) fn without_adts(mut bytes: &[u8]) -> Result<(Vec<&[u8]>, Option<Config>), String> {
    let (mut units, mut config) = (Vec::new(), None);
    while is_adts(bytes) {
        let head: &[u8; 7] = bytes.first_chunk().ok_or("an ADTS header is cut short")?;
        if head[6] & 3 != 0 {
            return Err("an ADTS frame has several blocks, which only a decoder can separate".to_owned());
        }
        let length = (u32::from_be_bytes([0, head[3], head[4], head[5]]) >> 5) as usize & 0x1fff;
        let checksum_bytes = if head[1] & 1 == 0 { 2 } else { 0 };
        units.push(bytes.get(7 + checksum_bytes..length).ok_or("an ADTS header names a wrong length")?);
        let fields = u16::from_be_bytes([head[2], head[3]]);
        let (object_type, rate, channels) = ((fields >> 14) + 1, (fields >> 10) & 0xf, (fields >> 6) & 7);
        config = Config::of(&((object_type << 11) | (rate << 7) | (channels << 3)).to_be_bytes()).ok();
        bytes = &bytes[length..];
    }
    Ok((units, config))
}
