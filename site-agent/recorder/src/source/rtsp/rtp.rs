//! The headers of RTP and RTCP packets. Pure.

use bytes::Bytes;
use media::{ArrivalTime, SenderReport};

#[derive(Clone, Debug)]
pub(super) struct Packet {
    pub(super) mark: bool,
    pub(super) payload_type: u8,
    pub(super) sequence: u16,
    pub(super) timestamp: u32,
    pub(super) ssrc: u32,
    pub(super) payload: Bytes,
    pub(super) arrival: ArrivalTime,
    /// How many packets are missing before it.
    pub(super) lost: u16,
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..)?.first_chunk().copied().map(u32::from_be_bytes)
}

pub(super) fn sequence(bytes: &[u8]) -> Option<u16> {
    u32_at(bytes, 0).map(|word| word as u16)
}

/// Some cameras send both kinds the same way.
pub(super) fn is_rtcp(bytes: &[u8]) -> bool {
    matches!(bytes, [_, 200..=204, ..])
}

impl Packet {
    /// Padding that is longer than the packet counts as none.
    pub(super) fn parse(bytes: Bytes, arrival: ArrivalTime) -> Option<Self> {
        let [first, second] = *bytes.first_chunk().filter(|[first, _]: &&[u8; 2]| first >> 6 == 2)?;
        let mut start = 12 + 4 * usize::from(first & 0x0f);
        if first & 0x10 != 0 {
            start += 4 + 4 * (u32_at(&bytes, start)? & 0xffff) as usize;
        }
        let length = bytes.len().checked_sub(start)?;
        let padding = bytes.last().filter(|_| first & 0x20 != 0).map_or(0, |last| usize::from(*last));
        Some(Self {
            mark: second & 0x80 != 0,
            payload_type: second & 0x7f,
            sequence: sequence(&bytes)?,
            timestamp: u32_at(&bytes, 4)?,
            ssrc: u32_at(&bytes, 8)?,
            payload: bytes.slice(start..start + length.checked_sub(padding).unwrap_or(length)),
            arrival,
            lost: 0,
        })
    }
}

/// The report at the beginning of an RTCP packet, and its sender.
pub(super) fn sender_report(bytes: &[u8]) -> Option<(u32, SenderReport)> {
    bytes.get(1).filter(|kind| **kind == 200)?;
    let ntp = u64::from(u32_at(bytes, 8)?) << 32 | u64::from(u32_at(bytes, 12)?);
    Some((u32_at(bytes, 4)?, SenderReport { ntp, rtp: u32_at(bytes, 16)? }))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    const ARRIVAL: ArrivalTime = ArrivalTime { wall: wire::UnixMicros(0), boot_us: 0 };

    pub(in crate::source::rtsp) fn packet(sequence: u16, timestamp: u32, payload: &[u8]) -> Packet {
        let payload = Bytes::copy_from_slice(payload);
        Packet {
            mark: true,
            payload_type: 96,
            sequence,
            timestamp,
            ssrc: 1,
            payload,
            arrival: ARRIVAL,
            lost: 0,
        }
    }

    #[test]
    fn sources_extension_and_padding_are_no_payload() {
        let head = [0xb1, 0xe0, 0, 5, 0, 0, 0, 6, 0, 0, 0, 7, 9, 9, 9, 9, 0xab, 0xac, 0, 1, 9, 9, 9, 9];
        let parse = |rest: &[u8]| Packet::parse([&head[..], rest].concat().into(), ARRIVAL).unwrap();
        let packet = parse(&[1, 2, 0, 2]);
        assert_eq!((packet.mark, packet.sequence, packet.timestamp, packet.ssrc), (true, 5, 6, 7));
        assert_eq!((&packet.payload[..], &parse(&[1, 99]).payload[..]), (&[1, 2][..], &[1, 99][..]));
        assert!((0..head.len()).all(|end| Packet::parse(head[..end].to_vec().into(), ARRIVAL).is_none()));
    }
}
