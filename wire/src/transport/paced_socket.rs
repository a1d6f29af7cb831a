//! A socket that sends packets at the pace of the congestion controller.
//!
//! quinn also paces, but in groups of ten packets. On a line of 6 Mbit/s this is a burst every 20 ms, and
//! if other traffic keeps the queue full, only the first packets of a burst fit. So if the controller sets
//! a pace, the socket isn't writable until the next packet is due. quinn keeps the packet and tries again,
//! as with a socket whose buffer is full.
//!
//! Only for endpoints with a single connection, like a site's: several connections would wait for each
//! other's packets.

use std::fmt;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::time::{Sleep, sleep};

use super::runtime::QuicHandle;
use crate::clock;
use crate::congestion::pace::{Pacer, PacingRate};

#[derive(Debug)]
pub(super) struct PacedSocket {
    inner: Arc<dyn AsyncUdpSocket>,
    quic: QuicHandle,
    pace: Arc<PacingRate>,
    spacing: Mutex<Pacer>,
    /// The largest packet, in bytes of UDP payload.
    packet: f64,
}

impl PacedSocket {
    pub(super) fn new(
        inner: Arc<dyn AsyncUdpSocket>,
        quic: &QuicHandle,
        pace: Arc<PacingRate>,
        packet: u16,
    ) -> Arc<Self> {
        let spacing = Mutex::default();
        Arc::new(Self { inner, quic: quic.clone(), pace, spacing, packet: f64::from(packet) })
    }
}

impl AsyncUdpSocket for PacedSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        let inner = Arc::clone(&self.inner).create_io_poller();
        let timer = {
            let _within = self.quic.threads().enter();
            Box::pin(sleep(Duration::ZERO))
        };
        Box::pin(Poller { socket: self, inner, timer })
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.inner.try_send(transmit)?;
        self.spacing.lock().spend(clock::now(), transmit.contents.len(), self.pace.get());
        Ok(())
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        bufs: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.inner.poll_recv(cx, bufs, meta)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        let most = self.inner.max_transmit_segments();
        self.pace.get().map_or(most, |rate| Pacer::burst_packets(self.packet, rate).clamp(1, most))
    }

    fn max_receive_segments(&self) -> usize {
        self.inner.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.inner.may_fragment()
    }
}

/// Waits until the kernel accepts a packet, then until it is due.
struct Poller {
    socket: Arc<PacedSocket>,
    inner: Pin<Box<dyn UdpPoller>>,
    timer: Pin<Box<Sleep>>,
}

impl fmt::Debug for Poller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Poller").field("socket", &self.socket).finish_non_exhaustive()
    }
}

impl UdpPoller for Poller {
    fn poll_writable(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.inner.as_mut().poll_writable(cx))?;
        let due = self.socket.spacing.lock().wait(clock::now());
        let Some(due) = due else { return Poll::Ready(Ok(())) };
        self.timer.as_mut().reset(due.into());
        self.timer.as_mut().poll(cx).map(Ok)
    }
}
