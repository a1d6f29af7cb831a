//! A tunnel: a TCP connection that carries QUIC's packets, each with two bytes of length in front.

use std::convert::Infallible;
use std::io::{self, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use quinn::udp::{RecvMeta, Transmit};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc};

use super::lanes::lane_of;

/// The largest packet that quinn accepts.
pub const PACKET_BYTES_MAX: usize = 1472;
/// Beyond this, outgoing packets are dropped as a router would drop them, and QUIC sends their content again.
const OUTBOX_BYTES_MAX: usize = 256 << 10;
/// A sender that can wait does so from here on. Data then stays in quinn, where heartbeats and live video overtake backlog.
const OUTBOX_BYTES_BUSY: usize = 32 << 10;
/// The same for what the kernel holds and hasn't sent yet.
const UNSENT_BYTES_MAX: u32 = 16 << 10;
/// Longer than QUIC's idle timeout, so only tunnels without a connection end this way.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// The size of a TLS record.
const READ_BYTES: usize = 16 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the other side sent a packet of {0} bytes, but 1 to {PACKET_BYTES_MAX} are allowed")]
pub struct PacketLengthError(usize);

/// Takes the first packet off `bytes`. `None` if it isn't complete yet.
pub fn take_packet<'a>(bytes: &mut &'a [u8]) -> Result<Option<&'a [u8]>, PacketLengthError> {
    let Some((length, rest)) = bytes.split_first_chunk() else { return Ok(None) };
    let length = usize::from(u16::from_be_bytes(*length));
    if !(1..=PACKET_BYTES_MAX).contains(&length) {
        return Err(PacketLengthError(length));
    }
    let Some((packet, rest)) = rest.split_at_checked(length) else { return Ok(None) };
    *bytes = rest;
    Ok(Some(packet))
}

/// Appends a packet of at most [`PACKET_BYTES_MAX`] bytes.
pub fn put_packet(bytes: &mut Vec<u8>, packet: &[u8]) {
    bytes.extend(u16::try_from(packet.len()).unwrap_or(u16::MAX).to_be_bytes());
    bytes.extend(packet);
}

pub(super) fn limit_unsent(stream: &TcpStream) -> io::Result<()> {
    socket2::SockRef::from(stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX)
}

/// Packets that wait to be written.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    waiting: Mutex<Waiting>,
    filled: Notify,
}

#[derive(Debug, Default)]
struct Waiting {
    bytes: Vec<u8>,
    sender: Option<Waker>,
}

impl Outbox {
    pub(super) fn put(&self, transmit: &Transmit<'_>) {
        let mut waiting = self.waiting.lock();
        if waiting.bytes.len() + transmit.contents.len() <= OUTBOX_BYTES_MAX {
            for packet in transmit.contents.chunks(transmit.segment_size.unwrap_or(usize::MAX)) {
                put_packet(&mut waiting.bytes, packet);
            }
            self.filled.notify_one();
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.waiting.lock().bytes.len() >= OUTBOX_BYTES_BUSY
    }

    /// For a single sender.
    pub(super) fn poll_room(&self, cx: &Context<'_>) -> Poll<()> {
        let mut waiting = self.waiting.lock();
        if waiting.bytes.len() < OUTBOX_BYTES_BUSY {
            return Poll::Ready(());
        }
        waiting.sender = Some(cx.waker().clone());
        Poll::Pending
    }

    /// Empties it, and wakes the sender.
    pub(super) fn take(&self) -> Vec<u8> {
        let Waiting { bytes, sender } = std::mem::take(&mut *self.waiting.lock());
        sender.into_iter().for_each(Waker::wake);
        bytes
    }
}

/// The addresses under which quinn sees a tunnel's packets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ends {
    pub(super) remote: SocketAddr,
    /// quinn answers from this address, also after the connection has moved to UDP.
    pub(super) local: Option<IpAddr>,
}

/// Where tunnels put what they receive. While it is full, they aren't read.
pub(super) type InboxSender = mpsc::Sender<(Ends, Vec<u8>)>;

/// Received packets on their way to quinn.
#[derive(Debug)]
pub(super) struct Inbox(Mutex<mpsc::Receiver<(Ends, Vec<u8>)>>);

impl Inbox {
    pub(super) fn new(packets: usize) -> (InboxSender, Self) {
        let (sender, receiver) = mpsc::channel(packets);
        (sender, Self(Mutex::new(receiver)))
    }

    /// Fills buffers as a UDP socket does, and returns how many.
    pub(super) fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<usize> {
        let mut receiver = self.0.lock();
        let mut count = 0;
        for (buffer, meta) in buffers.iter_mut().zip(metas) {
            let Poll::Ready(Some((ends, packet))) = receiver.poll_recv(cx) else { break };
            let len = packet.len().min(buffer.len());
            buffer[..len].copy_from_slice(&packet[..len]);
            *meta = RecvMeta { addr: ends.remote, len, stride: len, ecn: None, dst_ip: ends.local };
            count += 1;
        }
        if count == 0 { Poll::Pending } else { Poll::Ready(count) }
    }
}

/// Carries packets both ways. There is an inbox for each lane. Returns why the tunnel has ended.
pub(super) async fn carry(
    stream: impl AsyncRead + AsyncWrite,
    ends: Ends,
    outbox: &Outbox,
    inboxes: &[InboxSender],
) -> io::Error {
    let (reader, writer) = tokio::io::split(stream);
    tokio::select! {
        Err(error) = receive(reader, ends, inboxes) => error,
        Err(error) = send(writer, outbox) => error,
        () = async { for inbox in inboxes { inbox.closed().await } } => io::ErrorKind::NotConnected.into(),
    }
}

async fn receive(
    mut reader: impl AsyncRead + Unpin,
    ends: Ends,
    inboxes: &[InboxSender],
) -> io::Result<Infallible> {
    let mut bytes = Vec::with_capacity(READ_BYTES + PACKET_BYTES_MAX);
    loop {
        if tokio::time::timeout(IDLE_MAX, reader.read_buf(&mut bytes)).await?? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut rest = bytes.as_slice();
        while let Some(packet) = take_packet(&mut rest).map_err(io::Error::other)? {
            // A lane that has stopped must not cut off the last packets of the others.
            let _ = inboxes[lane_of(packet, inboxes.len())].send((ends, packet.to_vec())).await;
        }
        let taken = bytes.len() - rest.len();
        bytes.drain(..taken);
    }
}

async fn send(mut writer: impl AsyncWrite + Unpin, outbox: &Outbox) -> io::Result<Infallible> {
    loop {
        outbox.filled.notified().await;
        writer.write_all(&outbox.take()).await?;
        writer.flush().await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_packet_is_taken_once_it_is_complete_and_impossible_lengths_are_refused() {
        for (bytes, taken) in [
            (&[0][..], Ok(None)),
            (&[0, 2, 7], Ok(None)),
            (&[0, 2, 7, 8, 0], Ok(Some(&[7, 8][..]))),
            (&[0, 0], Err(PacketLengthError(0))),
            (&[5, 193], Err(PacketLengthError(1473))),
        ] {
            assert_eq!(take_packet(&mut &*bytes), taken);
        }
    }

    #[test]
    fn an_outbox_that_nobody_empties_first_makes_its_sender_wait_and_then_drops_whole_packets() {
        let (outbox, cx) = (Outbox::default(), Context::from_waker(Waker::noop()));
        let destination = ([127, 0, 0, 1], 1).into();
        let transmit =
            Transmit { destination, ecn: None, contents: &[7; 2000], segment_size: Some(1200), src_ip: None };
        assert!(outbox.poll_room(&cx).is_ready());
        (0..1000).for_each(|_| outbox.put(&transmit));
        assert!(outbox.poll_room(&cx).is_pending());
        let bytes = outbox.take();
        assert!(bytes.len().abs_diff(OUTBOX_BYTES_MAX) < 2004);
        let mut rest = bytes.as_slice();
        let lengths: Vec<_> =
            std::iter::from_fn(|| take_packet(&mut rest).unwrap().map(<[u8]>::len)).collect();
        assert!(rest.is_empty() && lengths.chunks(2).all(|pair| pair == [1200, 800]));
        assert!(outbox.poll_room(&cx).is_ready());
    }
}
