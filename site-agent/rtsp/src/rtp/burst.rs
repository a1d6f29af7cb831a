//! The packets of one frame in one buffer, so that each viewer costs one write and no copy.

use bytes::Bytes;
use rtp_types::RtpPacketBuilder;

/// With its RTP header. It fits the smallest MTU of IPv6, 1280, and so the usual VPNs, without being fragmented.
pub const PACKET_BYTES_MAX: usize = 1232;
const HEADER_BYTES: usize = 12;
pub(super) const PAYLOAD_BYTES_MAX: usize = PACKET_BYTES_MAX - HEADER_BYTES;
/// `$`, the channel and the length (RFC 2326, 10.12).
const PREFIX_BYTES: usize = 4;

/// RTP or RTCP packets, framed as on an RTSP connection. Clones share the buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Burst(Bytes);

impl Burst {
    pub(super) fn of_one(channel: u8, packet: &[u8]) -> Self {
        Self([&prefix(channel, packet.len())[..], packet].concat().into())
    }

    /// For an RTSP connection. It is copied only if `channel` isn't the track's usual one.
    pub fn interleaved(&self, channel: u8) -> Bytes {
        if self.0.get(1) == Some(&channel) {
            return self.0.clone();
        }
        let mut copy = Vec::with_capacity(self.0.len());
        for packet in self.datagrams() {
            copy.extend_from_slice(&prefix(channel, packet.len()));
            copy.extend_from_slice(packet);
        }
        copy.into()
    }

    /// For UDP. The pieces of a NAL unit or JPEG have [`PACKET_BYTES_MAX`] bytes, except for the last.
    pub fn datagrams(&self) -> impl Iterator<Item = &[u8]> {
        let mut rest = &self.0[..];
        std::iter::from_fn(move || {
            let ([_, _, high, low], behind) = rest.split_first_chunk::<PREFIX_BYTES>()?;
            let (packet, behind) = behind.split_at_checked(u16::from_be_bytes([*high, *low]).into())?;
            rest = behind;
            Some(packet)
        })
    }

    /// The size on an RTSP connection.
    pub fn bytes(&self) -> usize {
        self.0.len()
    }
}

fn prefix(channel: u8, length: usize) -> [u8; PREFIX_BYTES] {
    let [high, low] = (length as u16).to_be_bytes();
    [b'$', channel, high, low]
}

/// What a track has sent so far. All numbers wrap around.
#[derive(Clone, Copy, Debug)]
pub(super) struct Source {
    pub(super) ssrc: u32,
    pub(super) next_sequence: u16,
    pub(super) first_timestamp: u32,
    pub(super) packets: u32,
    pub(super) payload_bytes: u32,
}

#[derive(Clone, Copy)]
pub(super) struct Header {
    pub(super) channel: u8,
    pub(super) payload_type: u8,
    pub(super) timestamp: u32,
}

pub(super) struct BurstWriter<'a> {
    source: &'a mut Source,
    header: Header,
    buffer: Vec<u8>,
}

impl<'a> BurstWriter<'a> {
    pub(super) fn new(source: &'a mut Source, header: Header, frame_bytes: usize) -> Self {
        let buffer = Vec::with_capacity(frame_bytes + frame_bytes / 32 + 256);
        Self { source, header, buffer }
    }

    /// Adds a packet. `head` and `body` together must not exceed [`PAYLOAD_BYTES_MAX`].
    pub(super) fn packet(&mut self, head: &[u8], body: &[u8], marker: bool) {
        let payload_bytes = head.len() + body.len();
        self.buffer.extend_from_slice(&prefix(self.header.channel, HEADER_BYTES + payload_bytes));
        let mut header = [0; HEADER_BYTES];
        RtpPacketBuilder::<&[u8], &[u8]>::new()
            .payload_type(self.header.payload_type)
            .marker_bit(marker)
            .sequence_number(self.source.next_sequence)
            .timestamp(self.header.timestamp)
            .ssrc(self.source.ssrc)
            .write_into_unchecked(&mut header);
        for part in [&header[..], head, body] {
            self.buffer.extend_from_slice(part);
        }
        self.source.next_sequence = self.source.next_sequence.wrapping_add(1);
        self.source.packets = self.source.packets.wrapping_add(1);
        self.source.payload_bytes = self.source.payload_bytes.wrapping_add(payload_bytes as u32);
    }

    /// The following packets are this much later.
    pub(super) fn advance(&mut self, ticks: u32) {
        self.header.timestamp = self.header.timestamp.wrapping_add(ticks);
    }

    pub(super) fn finish(self) -> Burst {
        Burst(self.buffer.into())
    }
}
