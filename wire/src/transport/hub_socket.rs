//! The socket of one of a hub node's lanes: its share of the UDP port and of all tunnels to it. quinn sees no difference, so a connection moves between
//! the two as it would between two addresses of a NAT.

use std::collections::HashMap;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::backlog::Backlog;
use super::carrier::{tunnel_address, tunnel_number};
use super::lanes::lane_of;
use super::names::CertificateSubject;
use super::refusal::explain_io;
use super::runtime::QuicHandle;
use super::tunnel::{self, Ends, Inbox, InboxSender, Outbox};
use crate::limits;
use crate::time::UnixMicros;

/// A site has one or two at each node, and one for each gateway.
const TUNNELS_MAX: usize = limits::TUNNELS.max;
/// As many as it may have QUIC connections.
const PER_CERTIFICATE_MAX: usize = 32;
const INBOX_PACKETS: usize = 1024;

/// A certificate and its renewals: the holder and the time of issue.
pub(super) type Holder = (CertificateSubject, UnixMicros);

/// The open tunnels of a node.
#[derive(Debug)]
pub(super) struct Tunnels {
    open: Mutex<OpenTunnels>,
    /// By lane.
    inboxes: Vec<InboxSender>,
    pub(super) quic: QuicHandle,
}

#[derive(Debug, Default)]
struct OpenTunnels {
    by_number: HashMap<NonZeroU32, (Holder, Arc<Outbox>)>,
    last_number: u32,
}

impl OpenTunnels {
    fn add(&mut self, holder: Holder, outbox: Arc<Outbox>) -> io::Result<NonZeroU32> {
        if self.by_number.len() >= TUNNELS_MAX {
            limits::TUNNELS.note_reached();
            return Err(io::Error::other(format!("this node has {TUNNELS_MAX} tunnels already")));
        }
        if self.by_number.values().filter(|(other, _)| *other == holder).count() >= PER_CERTIFICATE_MAX {
            return Err(io::Error::other(format!(
                "its certificate has {PER_CERTIFICATE_MAX} tunnels already"
            )));
        }
        loop {
            self.last_number = self.last_number.wrapping_add(1);
            let number = NonZeroU32::new(self.last_number);
            if let Some(number) = number.filter(|number| !self.by_number.contains_key(number)) {
                self.by_number.insert(number, (holder, outbox));
                return Ok(number);
            }
        }
    }
}

impl Tunnels {
    /// Serves a tunnel until it ends or the endpoint is gone, so that it still carries the last packets of a node that stops.
    pub(super) fn serve(self: &Arc<Self>, holder: Holder, stream: TlsStream<TcpStream>) -> io::Result<()> {
        let tcp = stream.get_ref().0;
        tunnel::limit_unsent(tcp)?;
        let (from, local) = (tcp.peer_addr()?, tcp.local_addr()?.ip());
        let (tunnels, outbox) = (self.clone(), Arc::<Outbox>::default());
        let number = self.open.lock().add(holder, outbox.clone())?;
        let ends = Ends { remote: tunnel_address(from, number), local: Some(local) };
        self.quic.threads().spawn(async move {
            let error = tunnel::carry(stream, ends, &outbox, &tunnels.inboxes).await;
            tunnels.open.lock().by_number.remove(&number);
            tracing::debug!(%from, why = explain_io(&error), "a tunnel over TCP has ended");
        });
        Ok(())
    }
}

#[derive(Debug)]
pub(super) struct HubSocket {
    udp: Arc<dyn AsyncUdpSocket>,
    pub(super) backlog: Backlog,
    lane: usize,
    tunnels: Arc<Tunnels>,
    inbox: Inbox,
    /// Alternates, so that neither UDP nor the tunnels can starve the other.
    tunnels_first: AtomicBool,
}

impl HubSocket {
    pub(super) fn of_lanes(
        udp: Vec<Arc<dyn AsyncUdpSocket>>,
        quic: &QuicHandle,
    ) -> (Vec<Self>, Arc<Tunnels>) {
        let (senders, inboxes): (_, Vec<_>) = udp.iter().map(|_| Inbox::new(INBOX_PACKETS)).unzip();
        let tunnels = Arc::new(Tunnels { open: Mutex::default(), inboxes: senders, quic: quic.clone() });
        let socket = |(lane, (udp, inbox))| Self {
            udp,
            backlog: Backlog::default(),
            lane,
            tunnels: tunnels.clone(),
            inbox,
            tunnels_first: AtomicBool::new(false),
        };
        (udp.into_iter().zip(inboxes).enumerate().map(socket).collect(), tunnels)
    }

    /// Reads from the UDP socket, and skips a backlog that is too old.
    fn poll_udp(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        loop {
            let received = self.udp.poll_recv(cx, buffers, metas)?;
            let is_empty = match received {
                Poll::Ready(count) => count < metas.len(),
                // Tokio also says that to a task whose turn is over.
                Poll::Pending => tokio::task::coop::has_budget_remaining(),
            };
            let is_too_old = self.backlog.handle_read(crate::clock::now(), is_empty);
            let count = ready!(received);
            if !is_too_old {
                let packets = buffers.iter().zip(&mut *metas).take(count);
                packets.for_each(|(buffer, meta)| self.pass_on_strays(buffer, meta));
                return Poll::Ready(Ok(count));
            }
        }
    }

    /// The kernel steers packets that it has joined by the first of them, and two nodes have several connections between the same
    /// ports. At a wrong lane, a packet would be answered with a reset that ends its connection.
    fn pass_on_strays(&self, buffer: &[u8], meta: &mut RecvMeta) {
        let (inboxes, packets) = (&self.tunnels.inboxes, buffer[..meta.len].chunks(meta.stride.max(1)));
        if packets.clone().all(|packet| lane_of(packet, inboxes.len()) == self.lane) {
            return;
        }
        let ends = Ends { remote: meta.addr, local: meta.dst_ip };
        for packet in packets {
            let _ = inboxes[lane_of(packet, inboxes.len())].try_send((ends, packet.to_vec())); // as a full socket would
        }
        meta.len = 0;
    }
}

impl AsyncUdpSocket for HubSocket {
    /// Nobody waits for a tunnel: one slow peer would hold up all others.
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        self.udp.clone().create_io_poller()
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let Some(number) = tunnel_number(transmit.destination) else { return self.udp.try_send(transmit) };
        let outbox = self.tunnels.open.lock().by_number.get(&number).map(|(_, outbox)| outbox.clone());
        if let Some(outbox) = outbox {
            outbox.put(transmit);
        }
        Ok(())
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let tunnels_first = self.tunnels_first.fetch_xor(true, Relaxed);
        for from_tunnels in [tunnels_first, !tunnels_first] {
            let received = match from_tunnels {
                true => self.inbox.poll_recv(cx, buffers, metas).map(Ok),
                false => self.poll_udp(cx, buffers, metas),
            };
            if received.is_ready() {
                return received;
            }
        }
        Poll::Pending
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.udp.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.udp.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.udp.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.udp.may_fragment()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn packets_that_the_kernel_has_joined_reach_their_own_lanes() {
        let quic = QuicHandle::from(tokio::runtime::Handle::current());
        let udp = || {
            quinn::Runtime::wrap_udp_socket(&quic, std::net::UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap()
        };
        let (lanes, _tunnels) = HubSocket::of_lanes(vec![udp(), udp(), udp()], &quic);
        let joined = [0x40, 2, 7, 0x40, 3, 8, 0x40, 4];
        let mut meta = RecvMeta { len: 8, stride: 3, ..RecvMeta::default() };
        lanes[0].pass_on_strays(&joined[..3], &mut RecvMeta { len: 3, ..meta });
        lanes[0].pass_on_strays(&joined, &mut meta);
        assert_eq!(meta.len, 0);
        let next = |lane: usize| {
            let (mut buffer, mut metas) = ([0; 8], [RecvMeta::default()]);
            let mut cx = Context::from_waker(std::task::Waker::noop());
            let polled =
                lanes[lane].inbox.poll_recv(&mut cx, &mut [IoSliceMut::new(&mut buffer)], &mut metas);
            polled.is_ready().then(|| buffer[..metas[0].len].to_vec())
        };
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| next(0))), [&joined[..3], &joined[6..]]);
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| next(1))), [&joined[3..6]]);
    }

    #[test]
    fn tunnels_are_limited_for_each_certificate_and_in_all() {
        let mut open = OpenTunnels { last_number: u32::MAX - 5, ..OpenTunnels::default() };
        let mut added = |issued| {
            let holder = (CertificateSubject::Hub("hub-2".to_owned()), UnixMicros(issued));
            std::iter::from_fn(|| open.add(holder.clone(), Arc::default()).ok()).count()
        };
        let counts: Vec<_> = (0..).map(&mut added).take_while(|count| *count > 0).collect();
        assert_eq!(counts, [PER_CERTIFICATE_MAX; TUNNELS_MAX / PER_CERTIFICATE_MAX]);
        assert!(limits::TUNNELS.was_reached());
    }
}
