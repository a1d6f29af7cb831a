//! The headers of RTP and RTCP packets. Pure.

use bytes::Bytes;
use media::{ArrivalTime, SenderReport};
use wire::UnixMicros;

const REPLAY_EXTENSION: u32 = 0xabac;
/// From 1900 to 1970.
const NTP_TO_UNIX_S: i64 = 2_208_988_800;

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
    pub(super) stamp: Option<ReplayStamp>,
}

/// What the first packet of a replayed frame says about it (ONVIF Streaming Specification, 6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReplayStamp {
    /// By the camera's clock.
    pub(super) recorded: UnixMicros,
    /// A pause in the recording follows, or its end.
    pub(super) ends_section: bool,
    /// No frame follows.
    pub(super) is_last: bool,
}

impl ReplayStamp {
    fn parse(extension: &[u8]) -> Option<Self> {
        u32_at(extension, 0).filter(|head| head >> 16 == REPLAY_EXTENSION && head & 0xffff >= 3)?;
        let (seconds, fraction) = (u32_at(extension, 4)?, u32_at(extension, 8)?);
        // The seconds wrap in 2036.
        let era = if seconds < 1 << 31 { 1 << 32 } else { 0 };
        let micros = (i64::from(fraction) * 1_000_000 + (1 << 31)) >> 32;
        let flags = *extension.get(12)?;
        Some(Self {
            recorded: UnixMicros((i64::from(seconds) + era - NTP_TO_UNIX_S) * 1_000_000 + micros),
            ends_section: flags & 0x40 != 0,
            is_last: flags & 0x10 != 0,
        })
    }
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
        let mut stamp = None;
        if first & 0x10 != 0 {
            stamp = bytes.get(start..).and_then(ReplayStamp::parse);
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
            stamp,
        })
    }
}

/// The report at the beginning of an RTCP packet, and its sender.
pub(super) fn sender_report(bytes: &[u8]) -> Option<(u32, SenderReport)> {
    bytes.get(1).filter(|kind| **kind == 200)?;
    let ntp = u64::from(u32_at(bytes, 8)?) << 32 | u64::from(u32_at(bytes, 12)?);
    Some((u32_at(bytes, 4)?, SenderReport { ntp, rtp: u32_at(bytes, 16)? }))
}

/// Whether one of the parts of an RTCP packet is a BYE.
pub(super) fn says_goodbye(mut bytes: &[u8]) -> bool {
    while let Some(head) = u32_at(bytes, 0) {
        if (head >> 16) & 0xff == 203 {
            return true;
        }
        bytes = bytes.get(4 + 4 * (head & 0xffff) as usize..).unwrap_or_default();
    }
    false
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
            stamp: None,
        }
    }

    #[test]
    fn a_replay_stamp_is_read_on_both_sides_of_2036() {
        let stamp = |profile: u8, seconds: u32, flags: u8| {
            let head = [0x90, 96, 0, 5, 0, 0, 0, 6, 0, 0, 0, 7, 0xab, profile, 0, 3];
            let bytes = [&head[..], &seconds.to_be_bytes(), &[0x40, 0, 0, 0, flags, 0, 0, 0]].concat();
            Packet::parse(bytes.into(), ARRIVAL).unwrap().stamp
        };
        let recorded = UnixMicros(1_791_011_200_250_000);
        let expected = ReplayStamp { recorded, ends_section: true, is_last: false };
        assert_eq!(stamp(0xac, 4_000_000_000, 0xc0), Some(expected));
        let recorded = UnixMicros(2_085_978_497_250_000);
        assert_eq!(stamp(0xac, 1, 0x10), Some(ReplayStamp { recorded, ends_section: false, is_last: true }));
        assert_eq!(stamp(0xad, 1, 0), None);
    }

    #[test]
    fn a_goodbye_is_found_behind_a_report() {
        let report = [0x80, 201, 0, 1, 0x81, 203, 0, 0];
        assert!(!says_goodbye(&report));
        assert!(says_goodbye(&[report, [0x81, 203, 0, 1, 0, 0, 0, 7]].concat()));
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
