//! The access units in packets of `MP4A-LATM` (RFC 6416), with the configuration in the description or in the stream. Pure.

use super::Unit;
use super::aac::Config;
use crate::source::rtsp::bits::Bits;
use crate::source::rtsp::rtp::Packet;
use crate::source::rtsp::sdp::Media;

const INVALID: &str = "its LATM data is invalid";

pub(super) struct Latm {
    multiplex: Option<Multiplex>,
    /// `cpresent`. Cameras that leave it out mean either.
    carries_config: Option<bool>,
    /// The timestamp and the first fragments of an element.
    pub(super) begun: Option<(u32, Vec<u8>)>,
}

/// A `StreamMuxConfig`.
#[derive(Clone)]
struct Multiplex {
    config: Config,
    /// In each element.
    units: u32,
    other_bits: usize,
}

impl Latm {
    pub(super) fn of(media: &Media) -> Result<Self, String> {
        let carries_config = media.number::<u8>("cpresent").map(|flag| flag != 0);
        // Senders leave out the fields at the end if they are zero.
        let described =
            media.config().map(|bytes| Multiplex::read(&mut Bits::new(&[bytes, vec![0; 4]].concat())));
        let multiplex = match carries_config {
            Some(false) => Some(described.ok_or("its configuration is missing")??),
            _ => described.and_then(Result::ok),
        };
        Ok(Self { multiplex, carries_config, begun: None })
    }

    pub(super) fn config(&self) -> Option<&Config> {
        self.multiplex.as_ref().map(|multiplex| &multiplex.config)
    }

    pub(super) fn push(&mut self, packet: &Packet) -> Result<Vec<Unit>, String> {
        let begun =
            self.begun.take().filter(|(timestamp, _)| *timestamp == packet.timestamp && packet.lost == 0);
        let bytes = [&begun.unwrap_or_default().1, &packet.payload[..]].concat();
        let read = match self.carries_config {
            Some(carries_config) => self.elements(&bytes, carries_config),
            None => self.elements(&bytes, false).or_else(|_| self.elements(&bytes, true)),
        };
        match read {
            Err(_) if !packet.mark => {
                self.begun = Some((packet.timestamp, bytes));
                Ok(Vec::new())
            }
            read => read.map(|(units, multiplex)| {
                self.multiplex = Some(multiplex);
                units
            }),
        }
    }

    /// Fails unless the bytes are whole `AudioMuxElement`s.
    fn elements(&self, bytes: &[u8], carries_config: bool) -> Result<(Vec<Unit>, Multiplex), String> {
        const UNKNOWN: &str = "its configuration hasn't been sent";
        let (mut bits, mut units, mut known) = (Bits::new(bytes), Vec::new(), self.multiplex.clone());
        while bits.left() > 0 {
            if carries_config && !bits.flag().ok_or(INVALID)? {
                known = Some(Multiplex::read(&mut bits)?);
            }
            let multiplex = known.as_ref().ok_or(UNKNOWN)?;
            for _ in 0..multiplex.units {
                units.push(Unit { index: units.len() as u32, data: unit(&mut bits).ok_or(INVALID)? });
            }
            bits.skip(multiplex.other_bits).ok_or(INVALID)?;
            bits.skip(bits.left() % 8);
        }
        Ok((units, known.ok_or(UNKNOWN)?))
    }
}

fn unit(bits: &mut Bits<'_>) -> Option<Vec<u8>> {
    let mut length = 0;
    loop {
        let byte = bits.number(8)? as usize;
        length += byte;
        if byte < 255 {
            return bits.copy(8 * length);
        }
    }
}

impl Multiplex {
    fn read(bits: &mut Bits<'_>) -> Result<Self, String> {
        let has_lengths = bits.flag().ok_or(INVALID)?;
        if has_lengths {
            bits.flag().filter(|is_reserved| !is_reserved).and(value(bits)).ok_or(INVALID)?;
        }
        let (framing, units) = bits.flag().zip(bits.number(6)).ok_or(INVALID)?;
        if !framing || bits.number(4 + 3) != Some(0) {
            return Err("its LATM has several programs or layers".to_owned());
        }
        let config = match has_lengths {
            true => Config::of(&value(bits).and_then(|length| bits.copy(length)).ok_or(INVALID)?)?,
            false => Config::read(bits)?,
        };
        let other_bits = read_rest(bits, has_lengths).ok_or(INVALID)?;
        Ok(Self { config, units: units + 1, other_bits })
    }
}

/// What follows the decoder's configuration. Returns how many bits of other data each element has.
fn read_rest(bits: &mut Bits<'_>, has_lengths: bool) -> Option<usize> {
    // The other ways of giving a unit's length are for speech codecs, or have no use in RTP.
    bits.number(3).filter(|length_type| *length_type == 0)?;
    bits.skip(8)?;
    let (mut other_bits, mut goes_on) = (0_usize, bits.flag()?);
    if has_lengths && goes_on {
        (other_bits, goes_on) = (value(bits)?, false);
    }
    while goes_on {
        goes_on = bits.flag()?;
        other_bits = other_bits.checked_mul(256)? + bits.number(8)? as usize;
    }
    let checksum_bits = 8 * bits.number(1)? as usize;
    bits.skip(checksum_bits).map(|()| other_bits)
}

/// `LatmGetValue`.
fn value(bits: &mut Bits<'_>) -> Option<usize> {
    let bytes = bits.number(2)? as usize + 1;
    bits.number(8 * bytes).map(|value| value as usize)
}
