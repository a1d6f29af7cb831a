//! The socket of one connection to a hub node. It sends over UDP or through a tunnel, and receives from both.

use std::convert::Infallible;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::task::JoinSet;

use super::choice::Traffic;
use super::ports::Ports;
use crate::congestion::Delivery;
use crate::transport::carrier::{Carrier, as_ipv6};
use crate::transport::meter::ByteMeter;
use crate::transport::runtime::QuicHandle;
use crate::transport::tunnel::{Ends, Inbox, InboxSender, Outbox};

const INBOX_PACKETS: usize = 64;
/// One or two packets may be mere acknowledgements, which nobody answers. QUIC soon repeats any other.
const UNANSWERED_MIN: u32 = 3;
/// The start of a packet with a version of QUIC that is reserved for never existing, and two connection ids of four bytes.
const PROBE_HEADER: [u8; 15] = [0xc0, 0x1a, 0x2a, 0x3a, 0x4a, 4, 0, 0, 0, 0, 4, 0, 0, 0, 0];
/// Servers ignore smaller ones.
const PROBE_BYTES: usize = 1200;

/// What the socket shares with its monitor.
#[derive(Debug)]
pub(super) struct Routing {
    pub(super) udp: Ports,
    /// As it was dialled.
    pub(super) hub: SocketAddr,
    /// With the hub's address as the UDP socket reports it.
    pub(super) ends: Ends,
    pub(super) inbox_sender: InboxSender,
    /// See `TransportSettings::carrier`.
    pub(super) forced: Option<Carrier>,
    pub(super) delivery: Arc<Delivery>,
    /// For UDP. A tunnel's connection counts its own bytes.
    meter: ByteMeter,
    inbox: Inbox,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// `None`: packets are sent over UDP.
    tunnel: Option<Arc<Outbox>>,
    /// Transmissions since the hub was last heard over the carrier in use.
    unanswered: u32,
    heard: bool,
    probe_answered: bool,
}

impl Routing {
    pub(super) fn new(udp: Ports, hub: SocketAddr, forced: Option<Carrier>, meter: ByteMeter) -> Arc<Self> {
        let is_ipv6 = udp.used().local_addr().is_ok_and(|local| local.is_ipv6());
        let ends = Ends { remote: if is_ipv6 { as_ipv6(hub).into() } else { hub }, local: None };
        let (inbox_sender, inbox) = Inbox::new(INBOX_PACKETS);
        Arc::new(Self {
            udp,
            hub,
            ends,
            inbox_sender,
            forced,
            delivery: Arc::default(),
            meter,
            inbox,
            state: Mutex::default(),
        })
    }

    /// `None`: over UDP.
    pub(super) fn send_through(&self, tunnel: Option<Arc<Outbox>>) {
        let before = std::mem::replace(&mut *self.state.lock(), State { tunnel, ..State::default() });
        if let Some(outbox) = before.tunnel {
            outbox.take(); // quinn may be waiting for room in it
        }
    }

    /// What has happened since the last call.
    pub(super) fn take_traffic(&self) -> Traffic {
        let mut state = self.state.lock();
        let is_stuck = state.tunnel.as_ref().is_some_and(|outbox| outbox.is_busy());
        Traffic {
            heard: std::mem::take(&mut state.heard),
            awaits_answer: state.unanswered >= UNANSWERED_MIN || is_stuck,
            probe_answered: std::mem::take(&mut state.probe_answered),
        }
    }

    /// Asks over UDP for an unknown version of QUIC. A hub answers with its versions, and keeps no state (RFC 9000, 6).
    pub(super) fn probe_udp(&self, from: &dyn AsyncUdpSocket) {
        let mut contents = [0; PROBE_BYTES];
        contents[..PROBE_HEADER.len()].copy_from_slice(&PROBE_HEADER);
        let destination = self.ends.remote;
        let probe =
            Transmit { destination, ecn: None, contents: &contents, segment_size: None, src_ip: None };
        let _ = self.send_udp(from, &probe); // counts as unanswered
    }

    /// Where only TCP is allowed, a packet that finds no tunnel is lost, and QUIC repeats its content.
    fn send_udp(&self, from: &dyn AsyncUdpSocket, transmit: &Transmit<'_>) -> io::Result<()> {
        if self.forced != Some(Carrier::Tcp) {
            from.try_send(transmit)?;
            let bytes = transmit.contents.len();
            self.meter.add_udp(transmit.destination, bytes, transmit.segment_size.unwrap_or(bytes));
        }
        Ok(())
    }

    fn note_datagrams(&self, buffers: &[IoSliceMut<'_>], metas: &[RecvMeta]) {
        let (mut state, hub) = (self.state.lock(), self.ends.remote);
        for (buffer, meta) in buffers.iter().zip(metas) {
            self.meter.add_udp(meta.addr, meta.len, meta.stride);
            match buffer[..meta.len] {
                _ if (meta.addr.ip(), meta.addr.port()) != (hub.ip(), hub.port()) => {}
                [0x80..=0xff, 0, 0, 0, 0, ..] => state.probe_answered = true,
                _ if state.tunnel.is_none() => (state.heard, state.unanswered) = (true, 0),
                _ => {}
            }
        }
    }
}

#[derive(Debug)]
pub(super) struct FallbackSocket {
    pub(super) routing: Arc<Routing>,
    tasks: Mutex<JoinSet<Infallible>>,
}

impl FallbackSocket {
    pub(super) fn new(routing: Arc<Routing>) -> Self {
        Self { routing, tasks: Mutex::default() }
    }

    /// quinn drops the socket after the connection's last packet.
    pub(super) fn run_while_open(
        &self,
        task: impl Future<Output = Infallible> + Send + 'static,
        quic: &QuicHandle,
    ) {
        self.tasks.lock().spawn_on(task, quic.threads());
    }
}

impl AsyncUdpSocket for FallbackSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        let socket = self.routing.udp.used();
        Box::pin(Poller { udp: socket.clone().create_io_poller(), socket, routing: self.routing.clone() })
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let mut state = self.routing.state.lock();
        match &state.tunnel {
            Some(outbox) => outbox.put(transmit),
            None => self.routing.send_udp(&*self.routing.udp.used(), transmit)?,
        }
        state.unanswered = state.unanswered.saturating_add(1);
        Ok(())
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let routing = &self.routing;
        if let Poll::Ready(count) = routing.inbox.poll_recv(cx, buffers, metas) {
            let mut state = routing.state.lock();
            if state.tunnel.is_some() {
                (state.heard, state.unanswered) = (true, 0);
            }
            return Poll::Ready(Ok(count));
        }
        let count = std::task::ready!(routing.udp.poll_recv(cx, buffers, metas))?;
        routing.note_datagrams(buffers, &metas[..count]);
        Poll::Ready(Ok(count))
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.routing.udp.used().local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.routing.udp.used().max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.routing.udp.used().max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.routing.udp.used().may_fragment()
    }
}

#[derive(Debug)]
struct Poller {
    routing: Arc<Routing>,
    /// The socket that `udp` waits for.
    socket: Arc<dyn AsyncUdpSocket>,
    udp: Pin<Box<dyn UdpPoller>>,
}

impl UdpPoller for Poller {
    fn poll_writable(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let used = self.routing.udp.used();
        if !Arc::ptr_eq(&used, &self.socket) {
            self.udp = used.clone().create_io_poller();
            self.socket = used;
        }
        let room = self.routing.state.lock().tunnel.as_ref().map(|outbox| outbox.poll_room(cx));
        room.map_or_else(|| self.udp.as_mut().poll_writable(cx), |room| room.map(Ok))
    }
}
