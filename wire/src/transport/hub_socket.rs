//! The socket of a hub node: its UDP port and all tunnels to it. quinn sees no difference, so a connection moves between
//! the two as it would between two addresses of a NAT.

use std::collections::HashMap;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll};

use parking_lot::Mutex;
use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::carrier::{tunnel_address, tunnel_number};
use super::names::CertificateSubject;
use super::refusal::explain_io;
use super::runtime::QuicHandle;
use super::tunnel::{self, Ends, Inbox, InboxSender, Outbox};
use crate::time::UnixMicros;

/// A site has one or two at each node, and one for each gateway.
const TUNNELS_MAX: usize = 8192;
/// As many as it may have QUIC connections.
const PER_CERTIFICATE_MAX: usize = 32;
const INBOX_PACKETS: usize = 1024;

/// A certificate and its renewals: the holder and the time of issue.
pub(super) type Holder = (CertificateSubject, UnixMicros);

/// The open tunnels of a node.
#[derive(Debug)]
pub(super) struct Tunnels {
    open: Mutex<OpenTunnels>,
    inbox: InboxSender,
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
            let error = tunnel::carry(stream, ends, &outbox, &tunnels.inbox).await;
            tunnels.open.lock().by_number.remove(&number);
            tracing::debug!(%from, why = explain_io(&error), "a tunnel over TCP has ended");
        });
        Ok(())
    }
}

#[derive(Debug)]
pub(super) struct HubSocket {
    udp: Arc<dyn AsyncUdpSocket>,
    pub(super) tunnels: Arc<Tunnels>,
    inbox: Inbox,
    /// Alternates, so that neither UDP nor the tunnels can starve the other.
    tunnels_first: AtomicBool,
}

impl HubSocket {
    pub(super) fn new(udp: Arc<dyn AsyncUdpSocket>, quic: &QuicHandle) -> Self {
        let (sender, inbox) = Inbox::new(INBOX_PACKETS);
        let tunnels = Arc::new(Tunnels { open: Mutex::default(), inbox: sender, quic: quic.clone() });
        Self { udp, tunnels, inbox, tunnels_first: AtomicBool::new(false) }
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
                false => self.udp.poll_recv(cx, buffers, metas),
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

    #[test]
    fn tunnels_are_limited_for_each_certificate_and_in_all() {
        let mut open = OpenTunnels { last_number: u32::MAX - 5, ..OpenTunnels::default() };
        let mut added = |issued| {
            let holder = (CertificateSubject::Hub("hub-2".to_owned()), UnixMicros(issued));
            std::iter::from_fn(|| open.add(holder.clone(), Arc::default()).ok()).count()
        };
        let counts: Vec<_> = (0..).map(&mut added).take_while(|count| *count > 0).collect();
        assert_eq!(counts, [PER_CERTIFICATE_MAX; TUNNELS_MAX / PER_CERTIFICATE_MAX]);
    }
}
