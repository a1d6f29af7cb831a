//! Framing of messages on a byte stream: the length as big-endian `u32`, followed by the protobuf message.
//!
//! [`read`] and [`write()`] work on any tokio stream (QUIC, TCP, a pipe). Use [`Reader`] inside `select!`,
//! and [`Decoder`] without I/O.
//!
//! Guarantees:
//! * a message longer than the reader's limit is rejected before memory is allocated for it;
//! * memory grows with the bytes that have arrived, not with the announced length: at most twice as many,
//!   plus 64 KiB, unless the caller has set it aside ([`Reader::next_reserved`]);
//! * a message with more items than [`Reader::with_items_max`] allows is rejected before it is decoded: an
//!   empty item takes two bytes on the wire, and a hundred in memory;
//! * a stream that ends inside a frame is an error;
//! * `Bytes` fields of a message share memory with its frame.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::proto;
use crate::transport::refusal::explain_io;

/// The longest message on a control stream. What a large site has to offer is split into several messages,
/// well below this.
pub const CONTROL_BYTES_MAX: usize = 4 << 20;

/// The longest message on a data stream: a part and its name. It allows more than 300 Mbit/s for one
/// second, the longest duration of a fragment.
pub const PART_BYTES_MAX: usize = 40 << 20;

/// Length of the frame's header.
pub const HEAD_BYTES: usize = 4;

/// The smallest allocation for a message that hasn't arrived yet.
const STEP_BYTES: usize = 64 << 10;

/// Why a message could not be read or written. The stream can't be used afterwards, since the position of
/// the next frame is unknown.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    #[error("a message of {bytes} bytes exceeds the limit of {max} bytes")]
    TooLong {
        /// Announced length.
        bytes: u64,
        /// The reader's limit.
        max: usize,
    },
    /// The stream ended inside a frame.
    #[error("the stream ended inside a message, after {got} of {want} bytes")]
    Truncated {
        /// Bytes received, including the frame's header.
        got: u64,
        /// Length of the frame, including its header.
        want: u64,
    },
    #[error("a message has more than {max} items")]
    TooManyItems {
        /// The reader's limit.
        max: usize,
    },
    /// The frame is complete, but doesn't contain the expected message.
    #[error("can't decode a message of {bytes} bytes: {source}. Do both sides run the same version?")]
    Decode {
        /// Length of the message.
        bytes: usize,
        source: prost::DecodeError,
    },
    #[error("the stream failed: {}", explain_io(.0))]
    Io(io::Error),
}

impl From<io::Error> for FrameError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// Reads one message of at most `max` bytes. `None` if the stream has ended.
///
/// Not cancel safe: use [`Reader`] in `select!`.
pub async fn read<M, R>(stream: &mut R, max: usize) -> Result<Option<M>, FrameError>
where
    M: Message + Default,
    R: AsyncRead + Unpin + ?Sized,
{
    Decoder::new(max).fill(stream).await
}

/// Writes one message and flushes.
///
/// Not cancel safe: if it is dropped before it completes, the stream must be closed. Messages longer than
/// [`PART_BYTES_MAX`] are an error, since no reader accepts them.
pub async fn write<M, W>(stream: &mut W, message: &M) -> Result<(), FrameError>
where
    M: Message,
    W: AsyncWrite + Unpin + ?Sized,
{
    stream.write_all(&encode(message)?).await?;
    stream.flush().await?;
    Ok(())
}

/// Encodes a message as a frame. Fails above [`PART_BYTES_MAX`].
pub fn encode<M: Message>(message: &M) -> Result<Bytes, FrameError> {
    let bytes = message.encoded_len();
    let too_long = || FrameError::TooLong { bytes: bytes as u64, max: PART_BYTES_MAX };
    if bytes > PART_BYTES_MAX {
        return Err(too_long());
    }
    let mut frame = BytesMut::with_capacity(HEAD_BYTES + bytes);
    frame.put_u32(u32::try_from(bytes).map_err(|_| too_long())?);
    // BytesMut grows, so prost's only error (too little space) can't occur.
    message.encode(&mut frame).map_err(|_| too_long())?;
    Ok(frame.freeze())
}

/// Like [`encode`], but in two pieces, so that the video isn't copied. It becomes the last field.
pub fn encode_part(mut part: proto::Part) -> Result<[Bytes; 2], FrameError> {
    const DATA_FIELD: u32 = 5;
    let data = std::mem::take(&mut part.data);
    let mut head = part.encode_to_vec();
    encode_key(DATA_FIELD, WireType::LengthDelimited, &mut head);
    encode_varint(data.len() as u64, &mut head);
    let bytes = head.len() + data.len();
    let length = u32::try_from(bytes).ok().filter(|_| bytes <= PART_BYTES_MAX);
    let length = length.ok_or(FrameError::TooLong { bytes: bytes as u64, max: PART_BYTES_MAX })?;
    Ok([[&length.to_be_bytes(), &head[..]].concat().into(), data])
}

/// Reads messages from a stream. [`Reader::next`] is cancel safe, so it can be used in `select!`.
#[derive(Debug)]
pub struct Reader<R> {
    stream: R,
    decoder: Decoder,
}

impl<R: AsyncRead + Unpin> Reader<R> {
    /// Accepts messages of at most `max` bytes.
    pub fn new(stream: R, max: usize) -> Self {
        Self { stream, decoder: Decoder::new(max) }
    }

    /// Limits the items in a message: the fields of the message inside a
    /// [`SiteMessage`](crate::proto::SiteMessage).
    #[must_use]
    pub fn with_items_max(mut self, max: usize) -> Self {
        self.decoder.items_max = Some(max);
        self
    }

    /// The next message. `None` if the stream has ended.
    pub async fn next<M: Message + Default>(&mut self) -> Result<Option<M>, FrameError> {
        self.decoder.fill(&mut self.stream).await
    }

    /// Like [`Reader::next`], for a caller that has set aside the memory that [`Reader::next_len`] named. It is
    /// allocated at once, so that what has arrived isn't copied as it grows.
    pub async fn next_reserved<M: Message + Default>(&mut self) -> Result<Option<M>, FrameError> {
        let Some(bytes) = self.next_len().await? else { return Ok(None) };
        let body = &mut self.decoder.body;
        body.reserve_exact(bytes - body.len());
        self.next().await
    }

    /// The length of the next message, as soon as it is known. `None` if the stream has ended. Cancel safe.
    /// No memory is allocated for the message before [`Reader::next`] is called.
    pub async fn next_len(&mut self) -> Result<Option<usize>, FrameError> {
        self.decoder.fill_head(&mut self.stream).await
    }

    /// The underlying stream, for example to stop a QUIC stream.
    pub fn get_mut(&mut self) -> &mut R {
        &mut self.stream
    }
}

/// Decodes frames without I/O.
#[derive(Debug)]
pub struct Decoder {
    max: usize,
    items_max: Option<usize>,
    head: [u8; HEAD_BYTES],
    head_got: usize,
    /// The part of the message that has arrived.
    body: Vec<u8>,
}

/// What is missing to complete a frame.
enum NextRead {
    /// This many bytes of the header.
    Head(usize),
    /// This many bytes of the message.
    Body(usize),
    /// Nothing: the message is complete.
    Nothing(Bytes),
}

impl Decoder {
    /// Accepts messages of at most `max` bytes.
    pub fn new(max: usize) -> Self {
        Self { max, items_max: None, head: [0; HEAD_BYTES], head_got: 0, body: Vec::new() }
    }

    /// Consumes bytes of `input` up to the end of one frame. `None` if the frame isn't complete; then all
    /// of `input` is consumed.
    pub fn feed<M: Message + Default>(&mut self, input: &mut impl Buf) -> Result<Option<M>, FrameError> {
        loop {
            match self.needed()? {
                NextRead::Nothing(body) => return self.decode(body).map(Some),
                _ if !input.has_remaining() => return Ok(None),
                NextRead::Head(bytes) => {
                    let bytes = bytes.min(input.remaining());
                    input.copy_to_slice(&mut self.head[self.head_got..self.head_got + bytes]);
                    self.head_got += bytes;
                }
                NextRead::Body(bytes) => {
                    let bytes = bytes.min(input.remaining());
                    self.body.put(input.take(bytes));
                }
            }
        }
    }

    /// Fails if the input ended inside a frame.
    pub fn finish(&self) -> Result<(), FrameError> {
        if self.head_got == 0 {
            return Ok(());
        }
        let want = if self.head_got < HEAD_BYTES { 0 } else { u64::from(u32::from_be_bytes(self.head)) };
        let got = (self.head_got + self.body.len()) as u64;
        Err(FrameError::Truncated { got, want: HEAD_BYTES as u64 + want })
    }

    /// Reads only the header of a frame. Cancel safe: what was read is kept in `self`.
    async fn fill_head<R>(&mut self, stream: &mut R) -> Result<Option<usize>, FrameError>
    where
        R: AsyncRead + Unpin + ?Sized,
    {
        while self.head_got < HEAD_BYTES {
            let got = stream.read(&mut self.head[self.head_got..]).await?;
            if got == 0 {
                return self.finish().map(|()| None);
            }
            self.head_got += got;
        }
        self.length().map(Some)
    }

    /// The announced length, if it is within the limit.
    fn length(&self) -> Result<usize, FrameError> {
        let bytes = u32::from_be_bytes(self.head);
        let whole = usize::try_from(bytes).unwrap_or(usize::MAX);
        if whole > self.max {
            return Err(FrameError::TooLong { bytes: u64::from(bytes), max: self.max });
        }
        Ok(whole)
    }

    /// Reads one frame from `stream`. Cancel safe: what was read is kept in `self`.
    async fn fill<M, R>(&mut self, stream: &mut R) -> Result<Option<M>, FrameError>
    where
        M: Message + Default,
        R: AsyncRead + Unpin + ?Sized,
    {
        loop {
            let got = match self.needed()? {
                NextRead::Nothing(body) => return self.decode(body).map(Some),
                NextRead::Head(_) => {
                    let got = stream.read(&mut self.head[self.head_got..]).await?;
                    self.head_got += got;
                    got
                }
                // Never reads beyond the frame: what follows may be for another reader.
                NextRead::Body(bytes) => stream.read_buf(&mut (&mut self.body).limit(bytes)).await?,
            };
            if got == 0 {
                return self.finish().map(|()| None);
            }
        }
    }

    /// What to read next. Allocates memory for it, and takes out a complete message.
    fn needed(&mut self) -> Result<NextRead, FrameError> {
        if self.head_got < HEAD_BYTES {
            return Ok(NextRead::Head(HEAD_BYTES - self.head_got));
        }
        let whole = self.length()?;
        if self.body.len() == whole {
            self.head_got = 0;
            return Ok(NextRead::Nothing(Bytes::from(std::mem::take(&mut self.body))));
        }
        let lacking = whole - self.body.len();
        if self.body.len() == self.body.capacity() {
            // Exact, so that a complete message doesn't keep more memory than its own length.
            self.body.reserve_exact(lacking.min(self.body.len().max(STEP_BYTES)));
        }
        Ok(NextRead::Body(lacking.min(self.body.capacity() - self.body.len())))
    }
}

impl Decoder {
    fn decode<M: Message + Default>(&self, body: Bytes) -> Result<M, FrameError> {
        if let Some(max) = self.items_max
            && fields(&body).flatten().flat_map(fields).nth(max).is_some()
        {
            return Err(FrameError::TooManyItems { max });
        }
        let bytes = body.len();
        M::decode(body).map_err(|source| FrameError::Decode { bytes, source })
    }
}

/// The fields of a message up to the first invalid one: the content of fields that have a length, `None`
/// for others.
fn fields(mut message: &[u8]) -> impl Iterator<Item = Option<&[u8]>> {
    std::iter::from_fn(move || {
        let wire_type = varint(&mut message)? & 7;
        let length = match wire_type {
            0 => return varint(&mut message).map(|_| None),
            1 => 8,
            2 => usize::try_from(varint(&mut message)?).ok()?,
            5 => 4,
            _ => return None,
        };
        let (content, rest) = message.split_at_checked(length)?;
        message = rest;
        Some((wire_type == 2).then_some(content))
    })
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    prost::decode_length_delimiter(bytes).ok().map(|value| value as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::Index;

    fn part(part: u32, data: Vec<u8>) -> proto::Part {
        proto::Part { part, data: data.into(), live: true, ..Default::default() }
    }

    /// Runs a future that never waits for anything but memory.
    fn run<T>(future: impl Future<Output = T>) -> T {
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
    }

    proptest! {
        #[test]
        fn messages_survive_any_chunking(
            sent in vec((any::<u32>(), vec(any::<u8>(), 0..300)), 0..8),
            chunks in vec(1..200usize, 1..40),
        ) {
            let sent: Vec<_> = sent.into_iter().map(|(number, data)| part(number, data)).collect();
            let mut bytes: Vec<u8> = Vec::new();
            for message in &sent {
                bytes.extend_from_slice(&encode(message).unwrap());
            }
            let mut decoder = Decoder::new(CONTROL_BYTES_MAX);
            let mut got = Vec::new();
            let (mut rest, mut chunks) = (bytes.as_slice(), chunks.iter().cycle());
            while !rest.is_empty() {
                let (mut chunk, after) = rest.split_at((*chunks.next().unwrap()).min(rest.len()));
                rest = after;
                while let Some(message) = decoder.feed::<proto::Part>(&mut chunk).unwrap() {
                    got.push(message);
                }
                prop_assert!(chunk.is_empty());
            }
            prop_assert!(decoder.finish().is_ok());
            prop_assert_eq!(got, sent);
        }

        #[test]
        fn hostile_bytes_never_panic(bytes in vec(any::<u8>(), 0..400), max in 0..5000usize) {
            let mut input = bytes.as_slice();
            let mut decoder = Decoder::new(max);
            while let Ok(Some(_)) = decoder.feed::<proto::SiteMessage>(&mut input) {}
            let _ = decoder.finish();
            let mut stream = bytes.as_slice();
            while let Ok(Some(_)) = run(read::<proto::HubMessage, _>(&mut stream, max)) {}
        }

        #[test]
        fn a_cut_stream_is_an_error(data in vec(any::<u8>(), 0..100), cut in any::<Index>()) {
            let frame = encode(&part(7, data)).unwrap();
            let cut = cut.index(frame.len() - 1) + 1;
            let read = run(read::<proto::Part, _>(&mut &frame[..cut], 1000));
            if let Err(FrameError::Truncated { got, .. }) = read {
                prop_assert_eq!(got, cut as u64);
            } else {
                prop_assert!(false, "{:?}", read);
            }
        }
    }

    #[test]
    fn an_end_between_frames_is_no_error() {
        let mut stream: &[u8] = &encode(&part(1, vec![2; 10])).unwrap();
        assert_eq!(run(read(&mut stream, 1000)).unwrap(), Some(part(1, vec![2; 10])));
        assert_eq!(run(read::<proto::Part, _>(&mut stream, 1000)).unwrap(), None);
    }

    #[test]
    fn an_empty_frame_decodes_to_the_default_message() {
        let mut stream: &[u8] = &[0, 0, 0, 0];
        assert_eq!(run(read(&mut stream, 0)).unwrap(), Some(proto::Bye::default()));
        assert_eq!(run(read::<proto::Bye, _>(&mut stream, 0)).unwrap(), None);
    }

    #[test]
    fn a_length_over_the_limit_is_refused_at_once() {
        let mut stream: &[u8] = &u32::MAX.to_be_bytes();
        let refused = run(read::<proto::Part, _>(&mut stream, PART_BYTES_MAX));
        assert!(matches!(refused, Err(FrameError::TooLong { bytes: 0xffff_ffff, .. })), "{refused:?}");
    }

    #[test]
    fn a_message_of_many_empty_items_is_refused_before_it_takes_their_memory() {
        let hello = |cameras| proto::Hello {
            cameras: vec![proto::Camera::default(); cameras],
            software: "any".to_owned(),
            ..Default::default()
        };
        let message =
            |cameras| proto::SiteMessage { kind: Some(proto::site_message::Kind::Hello(hello(cameras))) };
        let read = |cameras| {
            let frame = encode(&message(cameras)).unwrap();
            run(Reader::new(&frame[..], CONTROL_BYTES_MAX).with_items_max(100).next::<proto::SiteMessage>())
        };
        assert_eq!(read(99).unwrap(), Some(message(99)));
        assert!(matches!(read(100), Err(FrameError::TooManyItems { max: 100 })));
    }

    #[test]
    fn a_length_is_known_before_its_message_is_read() {
        run(async {
            let (mut near, far) = tokio::io::duplex(1000);
            let mut reader = Reader::new(far, 1000);
            let frame = encode(&part(3, vec![1; 20])).unwrap();
            near.write_all(&frame).await.unwrap();
            for _ in 0..2 {
                assert_eq!(reader.next_len().await.unwrap(), Some(frame.len() - HEAD_BYTES));
                assert_eq!(reader.decoder.body.capacity(), 0);
            }
            assert_eq!(reader.next().await.unwrap(), Some(part(3, vec![1; 20])));
            near.write_all(&1001u32.to_be_bytes()).await.unwrap();
            assert!(matches!(reader.next_len().await, Err(FrameError::TooLong { bytes: 1001, max: 1000 })));
        });
    }

    #[test]
    fn a_declared_length_allocates_little_until_data_arrives() {
        let mut decoder = Decoder::new(PART_BYTES_MAX);
        let mut received = 0;
        let mut feed = |decoder: &mut Decoder, bytes: &[u8]| {
            received += bytes.len();
            assert!(decoder.feed::<proto::Part>(&mut &*bytes).unwrap().is_none());
            assert!(decoder.body.capacity() <= 2 * received + STEP_BYTES, "{}", decoder.body.capacity());
        };
        feed(&mut decoder, &(PART_BYTES_MAX as u32).to_be_bytes());
        for _ in 0..3000 {
            feed(&mut decoder, &[0; 1111]);
        }
    }

    #[test]
    fn the_bytes_of_a_part_are_not_copied_and_pin_no_more_than_the_frame() {
        let frame = encode(&part(1, vec![7; 300_000])).unwrap();
        let mut decoder = Decoder::new(PART_BYTES_MAX);
        let (mut early, mut last) = (&frame[..frame.len() - 1], &frame[frame.len() - 1..]);
        assert!(decoder.feed::<proto::Part>(&mut early).unwrap().is_none());
        let body = decoder.body.as_ptr_range();
        let part = decoder.feed::<proto::Part>(&mut last).unwrap().unwrap();
        assert!(body.contains(&part.data.as_ptr()), "the data was copied");
    }

    #[test]
    fn oversized_messages_are_not_written() {
        let refused = encode(&part(1, vec![0; PART_BYTES_MAX]));
        assert!(matches!(refused, Err(FrameError::TooLong { .. })));
        let refused = encode_part(part(1, vec![0; PART_BYTES_MAX]));
        assert!(matches!(refused, Err(FrameError::TooLong { .. })));
    }

    #[test]
    fn a_part_in_two_pieces_is_not_copied_and_is_read_like_a_whole_one() {
        let sent = part(2, vec![9; 300]);
        let pieces = encode_part(sent.clone()).unwrap();
        assert_eq!(pieces[1].as_ptr(), sent.data.as_ptr());
        assert_eq!(Decoder::new(PART_BYTES_MAX).feed(&mut &pieces.concat()[..]).unwrap(), Some(sent));
    }

    #[test]
    fn a_reserved_message_is_allocated_once() {
        run(async {
            let sent = part(1, vec![7; 300_000]);
            let frame = encode(&sent).unwrap();
            let (mut near, far) = tokio::io::duplex(frame.len());
            let mut reader = Reader::new(far, PART_BYTES_MAX);
            near.write_all(&frame[..100]).await.unwrap();
            assert!(futures::FutureExt::now_or_never(reader.next_reserved::<proto::Part>()).is_none());
            assert_eq!(reader.decoder.body.capacity(), frame.len() - HEAD_BYTES);
            near.write_all(&frame[100..]).await.unwrap();
            drop(near);
            assert_eq!(reader.next_reserved().await.unwrap(), Some(sent));
            assert_eq!(reader.next_reserved::<proto::Part>().await.unwrap(), None);
        });
    }

    #[test]
    fn reading_a_frame_is_cancel_safe() {
        run(async {
            let (mut near, far) = tokio::io::duplex(64);
            let mut reader = Reader::new(far, 1000);
            let frame = encode(&part(3, vec![1; 20])).unwrap();
            for piece in frame.chunks(3) {
                near.write_all(piece).await.unwrap();
                tokio::select! {
                    biased;
                    message = reader.next::<proto::Part>() => {
                        assert_eq!(message.unwrap(), Some(part(3, vec![1; 20])));
                        return;
                    }
                    () = std::future::ready(()) => {}
                }
            }
            panic!("the message never came");
        });
    }

    #[test]
    fn messages_written_are_read() {
        run(async {
            let (mut near, mut far) = tokio::io::duplex(1000);
            write(&mut near, &part(1, vec![5; 100])).await.unwrap();
            drop(near);
            assert_eq!(read(&mut far, 1000).await.unwrap(), Some(part(1, vec![5; 100])));
            assert_eq!(read::<proto::Part, _>(&mut far, 1000).await.unwrap(), None);
        });
    }
}
