//! Carries SEI units of H.264 through retina exactly as they came. Pure.
//!
//! A camera that signs its video may leave these units unescaped (ONVIF Media Signing). retina refuses the runs of zeros in
//! them, or takes them for start codes. So their zeros are masked in the packets, and put back in the finished frame.

use media::VideoCodec::H264;

use super::set_finder::precedes_slices;
use super::syntax::{is_sei, sei_length, start_code};
use crate::source::rtsp::rtp::Packet;

const MASK: u8 = 0xff;
/// Of one frame. Further units, and longer ones, are left to retina as they are.
const MASKED_UNITS_MAX: usize = 64;
const UNIT_BYTES_MAX: usize = 4 << 20;
const UNIT_PACKETS_MAX: usize = 4096;
const AGGREGATE: u8 = 24;
const FRAGMENT: u8 = 28;

#[derive(Default)]
pub(in crate::source::rtsp) struct UnescapedSei {
    /// The fragments so far of a unit that may be an SEI or contain one.
    held: Vec<Packet>,
    held_bytes: usize,
    /// What was masked, after the number of the packet that completed it.
    originals: Vec<(u64, Vec<u8>)>,
    packets: u64,
}

impl UnescapedSei {
    /// The packets to go on with.
    pub(in crate::source::rtsp) fn mask(
        &mut self,
        mut packet: Packet,
    ) -> impl Iterator<Item = Packet> + use<> {
        self.packets += 1;
        // Cameras fill pauses with empty packets.
        if packet.payload.is_empty() && packet.lost == 0 {
            return Vec::new().into_iter().chain(Some(packet));
        }
        let flags = match packet.payload[..] {
            [first, flags, ..] if first & 0x1f == FRAGMENT => Some(flags),
            _ => None,
        };
        let continues = flags.is_some_and(|flags| flags & 0x80 == 0)
            && packet.lost == 0
            && self.held.last().is_some_and(|last| last.timestamp == packet.timestamp)
            && self.held_bytes < UNIT_BYTES_MAX
            && self.held.len() < UNIT_PACKETS_MAX;
        let mut ready = if continues { Vec::new() } else { self.take_held() };
        match flags {
            Some(flags) if continues || (flags & 0x80 != 0 && precedes_slices(H264, &[flags])) => {
                self.held_bytes += packet.payload.len();
                self.held.push(packet);
                if flags & 0x40 != 0 {
                    ready.extend(self.mask_fragments());
                }
                return ready.into_iter().chain(None);
            }
            Some(_) => {}
            None => self.mask_packet(&mut packet),
        }
        ready.into_iter().chain(Some(packet))
    }

    /// For each frame that retina makes. Its units have four-byte lengths.
    pub(in crate::source::rtsp) fn restore(&mut self, mut frame: &mut [u8]) {
        while !self.originals.is_empty()
            && let Some((length, rest)) = std::mem::take(&mut frame).split_first_chunk_mut::<4>()
            && let Some((unit, rest)) = rest.split_at_mut_checked(u32::from_be_bytes(*length) as usize)
        {
            let is_it = |original: &[u8]| {
                original.len() == unit.len()
                    && original.iter().map(|byte| masked(*byte)).eq(unit.iter().copied())
            };
            if let Some(at) = self.originals.iter().position(|(_, original)| is_it(original)) {
                unit.copy_from_slice(&self.originals.remove(at).1);
            }
            frame = rest;
        }
        // The latest packet may belong to the next frame. Earlier ones belong to frames that were lost.
        self.originals.retain(|(packet, _)| *packet == self.packets);
    }

    fn take_held(&mut self) -> Vec<Packet> {
        self.held_bytes = 0;
        std::mem::take(&mut self.held)
    }

    fn mask_fragments(&mut self) -> Vec<Packet> {
        let mut packets = self.take_held();
        let head = packets.first().map(|first| (first.payload[0] & 0xe0) | (first.payload[1] & 0x1f));
        let mut unit: Vec<u8> = head.into_iter().collect();
        packets.iter().for_each(|packet| unit.extend_from_slice(&packet.payload[2..]));
        self.mask_joined(&mut unit);
        let mut at = 1;
        for packet in &mut packets {
            let end = at + packet.payload.len() - 2;
            packet.payload = [&packet.payload[..2], &unit[at..end]].concat().into();
            at = end;
        }
        packets
    }

    fn mask_packet(&mut self, packet: &mut Packet) {
        let is_aggregate = packet.payload.first().is_some_and(|first| first & 0x1f == AGGREGATE);
        if !is_aggregate && !precedes_slices(H264, &packet.payload) {
            return;
        }
        let mut payload = packet.payload.to_vec();
        if is_aggregate {
            let mut at = 1;
            while let Some(&[high, low]) = payload.get(at..at + 2) {
                let end = at + 2 + usize::from(u16::from_be_bytes([high, low]));
                let Some(unit) = payload.get_mut(at + 2..end) else { break };
                self.mask_joined(unit);
                at = end;
            }
        } else {
            self.mask_joined(&mut payload);
        }
        packet.payload = payload.into();
    }

    /// In one unit, or in several that a camera has joined with start codes.
    fn mask_joined(&mut self, bytes: &mut [u8]) {
        let mut at = 0;
        while precedes_slices(H264, &bytes[at..]) && self.originals.len() < MASKED_UNITS_MAX {
            if is_sei(H264, &bytes[at..]) {
                let end = at + sei_length(H264, &bytes[at..]);
                let unit = &mut bytes[at..end];
                if unit.ends_with(&[0]) || unit.windows(3).any(|three| matches!(three, [0, 0, 0..=2])) {
                    self.originals.push((self.packets, unit.to_vec()));
                    unit.iter_mut().for_each(|byte| *byte = masked(*byte));
                }
                at = end;
            }
            let Some(code) = start_code(&bytes[at..]) else { return };
            at += code + 3;
        }
    }
}

fn masked(byte: u8) -> u8 {
    if byte == 0 { MASK } else { byte }
}
