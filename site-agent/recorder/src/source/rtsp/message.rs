//! Splits the bytes of an RTSP connection into answers and packets, and skips what is neither. Pure.

use bytes::{Buf, Bytes, BytesMut};

pub(crate) const HEAD_BYTES_MAX: usize = 16 << 10;
/// Descriptions have a few kilobytes.
const BODY_BYTES_MAX: usize = 256 << 10;
/// How the lines begin that we expect.
const BEGINNINGS: [&[u8]; 6] =
    [b"RTSP/1.", b"HTTP/1.", b"OPTIONS ", b"GET_PARAMETER ", b"SET_PARAMETER ", b"ANNOUNCE "];
/// `$`, channel, length, and the fixed header of RTP.
const PACKET_HEAD_BYTES: usize = 4 + 12;
/// Of each channel. Stray bytes that look like a packet must not displace the real one.
const SENDERS_MAX: usize = 4;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Message {
    Response(Response),
    /// Some cameras ask whether their client is still there.
    Request(Head),
    Packet {
        channel: u8,
        bytes: Bytes,
    },
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Response {
    pub(super) status: u16,
    pub(super) head: Head,
    pub(super) body: String,
}

/// The first line and the headers.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Head(pub(super) String);

impl Head {
    /// The head with which `bytes` begin, and its length. `None` if it doesn't end within [`HEAD_BYTES_MAX`].
    pub(crate) fn read(bytes: &[u8]) -> Option<(Self, usize)> {
        let end = head_end(&bytes[..bytes.len().min(HEAD_BYTES_MAX)])?;
        Some((Self(String::from_utf8_lossy(&bytes[..end]).into_owned()), end))
    }

    /// `None` for a request.
    pub(crate) fn status(&self) -> Option<u16> {
        self.0.split_whitespace().nth(1).and_then(leading_number)
    }

    pub(crate) fn body_length(&self) -> usize {
        self.number("Content-Length").map_or(0, |length| length as usize)
    }

    pub(super) fn all(&self, name: &'static str) -> impl Iterator<Item = &str> {
        let headers = self.0.lines().skip(1).filter_map(|line| line.split_once(':'));
        headers
            .filter(move |(found, _)| found.trim().eq_ignore_ascii_case(name))
            .map(|(_, value)| value.trim())
    }

    pub(super) fn get(&self, name: &'static str) -> Option<&str> {
        self.all(name).next()
    }

    pub(super) fn number(&self, name: &'static str) -> Option<u32> {
        leading_number(self.get(name)?)
    }

    pub(super) fn is_http(&self) -> bool {
        self.0.starts_with("HTTP")
    }
}

pub(super) fn leading_number<T: std::str::FromStr>(text: &str) -> Option<T> {
    text.trim_start().split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// The value of `name` in a list such as `RTP/AVP;unicast;interleaved=0-1`.
pub(super) fn parameter<'a>(list: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = list.split([';', ',']).filter_map(|pair| pair.split_once('='));
    pairs
        .find(|(found, _)| found.trim().eq_ignore_ascii_case(name))
        .map(|(_, value)| value.trim().trim_matches('"'))
}

enum Found {
    Message(Message),
    Incomplete,
    Stray,
}

/// Holds at most one message, and what was added since [`Reader::next`] returned `None`.
#[derive(Default)]
pub(super) struct Reader {
    pub(super) buffer: BytesMut,
    /// Channel and sender of recent packets, the latest last.
    senders: Vec<(u8, [u8; 4])>,
    /// Set from a stray byte until the next certain message: a `$` then says little.
    is_searching: bool,
}

impl Reader {
    pub(super) fn next(&mut self) -> Option<Message> {
        loop {
            let found = match self.buffer.first()? {
                b'$' => self.packet(),
                b'\r' | b'\n' => {
                    self.buffer.advance(1);
                    continue;
                }
                _ => self.text(),
            };
            match found {
                Found::Message(message) => return Some(message),
                Found::Incomplete => return None,
                Found::Stray => {
                    self.buffer.advance(1);
                    self.is_searching = true;
                }
            }
        }
    }

    fn is_of_known_sender(&self, bytes: &[u8]) -> bool {
        let Some([b'$', channel, _, _, first, .., a, b, c, d]) = bytes.first_chunk::<PACKET_HEAD_BYTES>()
        else {
            return false;
        };
        first >> 6 == 2 && self.senders.contains(&(*channel, [*a, *b, *c, *d]))
    }

    fn packet(&mut self) -> Found {
        let Some([_, channel, high, low, first]) = self.buffer.first_chunk().copied() else {
            return Found::Incomplete;
        };
        let end = 4 + usize::from(u16::from_be_bytes([high, low]));
        if first >> 6 != 2 || end < 8 {
            return Found::Stray;
        }
        let is_expected = self.is_of_known_sender(&self.buffer);
        if !is_expected {
            // A doubtful packet must not overlap a certain one, and something that we expect has to follow it.
            let inside = (1..end.min(self.buffer.len())).filter(|at| self.buffer[*at] == b'$');
            let mut inside = inside.map(|at| &self.buffer[at..]);
            if inside.clone().any(|rest| self.is_of_known_sender(rest)) {
                return Found::Stray;
            }
            if self.is_searching {
                match self.buffer.get(end) {
                    Some(next) if !b"$R\r\n".contains(next) => return Found::Stray,
                    Some(_) if inside.all(|rest| rest.len() >= PACKET_HEAD_BYTES) => {}
                    _ => return Found::Incomplete,
                }
            }
        }
        if self.buffer.len() < end {
            return Found::Incomplete;
        }
        self.buffer.advance(4);
        let bytes = self.buffer.split_to(end - 4).freeze();
        self.is_searching &= !is_expected;
        if let Some(sender) = bytes.get(8..).and_then(<[u8]>::first_chunk) {
            self.remember(channel, *sender);
        }
        Found::Message(Message::Packet { channel, bytes })
    }

    fn remember(&mut self, channel: u8, sender: [u8; 4]) {
        if self.senders.last() == Some(&(channel, sender)) {
            return;
        }
        self.senders.retain(|known| *known != (channel, sender));
        let mut of_channel = (0..self.senders.len()).rev().filter(|at| self.senders[*at].0 == channel);
        if let Some(oldest) = of_channel.nth(SENDERS_MAX - 1) {
            self.senders.remove(oldest);
        }
        self.senders.push((channel, sender));
    }

    fn text(&mut self) -> Found {
        let begins_so =
            |beginning: &&[u8]| self.buffer.starts_with(beginning) || beginning.starts_with(&self.buffer);
        if !BEGINNINGS.iter().any(begins_so) {
            return Found::Stray;
        }
        let Some((head, head_end)) = Head::read(&self.buffer) else {
            return if self.buffer.len() < HEAD_BYTES_MAX { Found::Incomplete } else { Found::Stray };
        };
        let length = head.body_length();
        if length > BODY_BYTES_MAX {
            return Found::Stray;
        }
        if self.buffer.len() < head_end + length {
            return Found::Incomplete;
        }
        let body = self.buffer.split_to(head_end + length).split_off(head_end);
        let body = String::from_utf8_lossy(&body).into_owned();
        self.is_searching = false;
        Found::Message(match head.status() {
            Some(status) => Message::Response(Response { status, head, body }),
            None => Message::Request(head),
        })
    }
}

/// After the empty line, or before a packet if a camera leaves that line out.
fn head_end(bytes: &[u8]) -> Option<usize> {
    let mut lines = (1..=bytes.len()).filter(|at| bytes[at - 1] == b'\n');
    lines.find_map(|at| match bytes[at..] {
        [b'\r', b'\n', ..] => Some(at + 2),
        [b'\n', ..] => Some(at + 1),
        [b'$', ..] => Some(at),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha12Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn read(pieces: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<Message> {
        let (mut reader, mut messages) = (Reader::default(), Vec::new());
        for piece in pieces {
            reader.buffer.extend_from_slice(piece.as_ref());
            messages.extend(std::iter::from_fn(|| reader.next()));
        }
        messages
    }

    #[test]
    fn answers_that_bend_the_grammar_are_read() {
        let bytes = b"\r\nRTSP/1.0 200\nno colon\ncontent-length : 3 bytes\nServer: caf\xe9\n\nv=0\0\0\
                      OPTIONS * RTSP/1.0\r\nCSeq: 9\r\n\r\nRTSP/1.0 454 Gone\r\n$\0\0\x04\x80abc";
        for size in [1, 7, bytes.len()] {
            let messages = read(bytes.chunks(size));
            let [
                Message::Response(first),
                Message::Request(ping),
                Message::Response(last),
                Message::Packet { .. },
            ] = &messages[..]
            else {
                panic!("{messages:?}")
            };
            assert_eq!((first.status, first.body.as_str(), last.status), (200, "v=0", 454));
            assert_eq!(ping.number("CSeq"), Some(9));
        }
    }

    #[test]
    fn stray_bytes_between_packets_cost_no_packet() {
        for seed in 0..300 {
            let mut random = ChaCha12Rng::seed_from_u64(seed);
            let (mut stream, mut sent) = (Vec::new(), Vec::new());
            for number in 0..20_u8 {
                let payload: Vec<u8> = (0..random.random_range(0..300)).map(|_| random.random()).collect();
                let packet = [&[0x80, 96, 0, number, 0, 0, 0, 0, 1, 2, 3, 4], &payload[..]].concat();
                stream.extend(
                    [b'$', 0].into_iter().chain((packet.len() as u16).to_be_bytes()).chain(packet.clone()),
                );
                sent.push(Message::Packet { channel: 0, bytes: packet.into() });
                if number < 19 && random.random_bool(0.3) {
                    // Full of what a packet begins with.
                    let mut stray = || [b'$', 0x80, 0, 7, random.random()][random.random_range(0..5)];
                    stream.extend(std::iter::once(b'x').chain((0..60).map(|_| stray())));
                }
            }
            let mut received = read(stream.chunks(random.random_range(1..2000)));
            received.retain(|message| sent.contains(message));
            assert!(received == sent, "seed {seed}: {} packets", received.len());
        }
    }

    #[test]
    fn text_without_an_end_is_not_kept() {
        let mut reader = Reader::default();
        for start in ["RTSP/1.0 200 OK\r\nContent-Length: 999999999\r\n\r\n", "RTSP/1.0 200 OK\r\nA: "] {
            reader.buffer.extend_from_slice(&[start.as_bytes(), &[b'a'; HEAD_BYTES_MAX]].concat());
            assert_eq!((reader.next(), reader.buffer.len()), (None, 0));
        }
    }
}
