//! Tells a track's packets from foreign ones, follows a camera that changes its identifiers, and counts what is lost. Pure.

use super::rtp::Packet;

/// A larger step in the sequence numbers is a new beginning, not a loss (RFC 3550, A.1).
const DROPOUT_MAX: u16 = 3000;
/// Another sender is the camera's new one if this many frames in a row are its own. What is left of an earlier session
/// alternates with ours.
const FRAMES_TO_SWITCH: usize = 3;
const HELD_BYTES_MAX: usize = 4 << 20;
const HELD_PACKETS_MAX: usize = 4096;

pub(super) struct Source {
    announced_type: Option<u8>,
    last: Option<Seen>,
    /// Packets of another sender or payload type since `last`.
    held: Vec<Packet>,
    held_bytes: usize,
    held_frames: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Seen {
    ssrc: u32,
    payload_type: u8,
    sequence: u16,
    timestamp: u32,
    first_bytes: Option<[u8; 8]>,
}

impl Seen {
    fn of(packet: &Packet) -> Self {
        let Packet { ssrc, payload_type, sequence, timestamp, .. } = *packet;
        Self { ssrc, payload_type, sequence, timestamp, first_bytes: packet.payload.first_chunk().copied() }
    }
}

impl Source {
    pub(super) fn new(announced_type: Option<u8>) -> Self {
        Self { announced_type, last: None, held: Vec::new(), held_bytes: 0, held_frames: 0 }
    }

    pub(super) fn ssrc(&self) -> Option<u32> {
        self.last.map(|last| last.ssrc)
    }

    /// Adds the packets that are the track's to `own`.
    pub(super) fn push(&mut self, packet: Packet, own: &mut Vec<Packet>) {
        let Some(last) = &mut self.last else { return self.accept(packet, own) };
        let follows = packet.sequence == last.sequence.wrapping_add(1);
        let is_announced = |payload_type: u8| self.announced_type == Some(payload_type);
        if packet.payload_type == last.payload_type && (packet.ssrc == last.ssrc || follows)
            || is_announced(packet.payload_type) && !is_announced(last.payload_type)
        {
            self.take_held();
            return self.accept(packet, own);
        }
        if follows && packet.ssrc == last.ssrc {
            last.sequence = packet.sequence; // a maker's own data among the pictures
        }
        let previous = self.held.last().map(Seen::of);
        if previous.is_some_and(|held| (held.ssrc, held.payload_type) != (packet.ssrc, packet.payload_type)) {
            self.take_held();
        }
        self.held_frames +=
            usize::from(self.held.last().is_none_or(|held| held.timestamp != packet.timestamp));
        self.held_bytes += packet.payload.len();
        // A copy, so that it doesn't keep the whole read buffer.
        self.held.push(Packet { payload: packet.payload.to_vec().into(), ..packet });
        if self.held_frames >= FRAMES_TO_SWITCH
            || self.held_bytes > HELD_BYTES_MAX
            || self.held.len() > HELD_PACKETS_MAX
        {
            self.last = None;
            self.take_held().into_iter().for_each(|packet| self.accept(packet, own));
        }
    }

    fn take_held(&mut self) -> Vec<Packet> {
        (self.held_bytes, self.held_frames) = (0, 0);
        std::mem::take(&mut self.held)
    }

    fn accept(&mut self, mut packet: Packet, own: &mut Vec<Packet>) {
        let seen = Seen::of(&packet);
        if let Some(last) = self.last.replace(seen) {
            if last == seen {
                return; // sent twice
            }
            let missing = packet.sequence.wrapping_sub(last.sequence).wrapping_sub(1);
            packet.lost = if missing < DROPOUT_MAX && last.ssrc == packet.ssrc { missing } else { 0 };
        }
        own.push(packet);
    }
}

#[cfg(test)]
mod tests {
    use super::super::rtp::tests::packet;
    use super::*;

    /// From sender, payload type and sequence number of one-packet frames to sequence numbers and losses.
    fn own(packets: &[(u32, u8, u16)]) -> Vec<(u16, u16)> {
        let (mut source, mut own) = (Source::new(Some(96)), Vec::new());
        for &(ssrc, payload_type, sequence) in packets {
            source.push(Packet { ssrc, payload_type, ..packet(sequence, sequence.into(), &[]) }, &mut own);
        }
        own.iter().map(|packet| (packet.sequence, packet.lost)).collect()
    }

    #[test]
    fn only_a_small_step_forward_is_a_loss() {
        let packets = [65_535, 0, 0, 3, 40_000, 7].map(|sequence| (1, 96, sequence));
        assert_eq!(own(&packets), [(65_535, 0), (0, 0), (3, 2), (40_000, 0), (7, 0)]);
    }

    #[test]
    fn a_new_sender_or_payload_type_is_followed_without_a_loss() {
        let packets = [
            (1, 96, 1),
            (2, 96, 2),
            (3, 96, 50),
            (3, 96, 51),
            (3, 96, 52),
            (3, 98, 53),
            (3, 98, 54),
            (3, 98, 55),
        ];
        assert_eq!(own(&packets), packets.map(|(.., sequence)| (sequence, 0)));
    }

    #[test]
    fn packets_of_an_earlier_session_and_private_data_are_left_out() {
        let packets =
            [(1, 96, 1), (9, 96, 70), (9, 96, 71), (1, 96, 2), (9, 96, 72), (1, 112, 3), (1, 96, 4)];
        assert_eq!(own(&packets), [(1, 0), (2, 0), (4, 0)]);
    }
}
