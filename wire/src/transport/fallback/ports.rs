//! The UDP sockets of one connection: the one that sends, and another that it may move to or has come from. Both receive.

use std::io::{self, IoSliceMut};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;
use quinn::AsyncUdpSocket;
use quinn::udp::RecvMeta;

use crate::transport::egress::Egress;
use crate::transport::endpoint::client_socket;
use crate::transport::error::EndpointError;
use crate::transport::runtime::QuicHandle;
use crate::transport::settings::TransportSettings;

#[derive(Debug)]
pub(super) struct Ports {
    egress: Egress,
    settings: TransportSettings,
    quic: QuicHandle,
    sockets: Mutex<Sockets>,
}

#[derive(Debug)]
struct Sockets {
    used: Arc<dyn AsyncUdpSocket>,
    other: Option<Arc<dyn AsyncUdpSocket>>,
    /// The task that receives. It is woken for a new socket, on which it doesn't wait yet.
    reader: Waker,
}

impl Ports {
    pub(super) fn open(
        egress: &Egress,
        settings: &TransportSettings,
        quic: &QuicHandle,
    ) -> Result<Self, EndpointError> {
        let used = client_socket(egress, settings, quic)?;
        let sockets = Mutex::new(Sockets { used, other: None, reader: Waker::noop().clone() });
        Ok(Self { egress: egress.clone(), settings: settings.clone(), quic: quic.clone(), sockets })
    }

    pub(super) fn used(&self) -> Arc<dyn AsyncUdpSocket> {
        self.sockets.lock().used.clone()
    }

    pub(super) fn other(&self) -> Option<Arc<dyn AsyncUdpSocket>> {
        self.sockets.lock().other.clone()
    }

    /// Replaces the other socket by one with a new port. There is none if that fails, as it does if the local port is configured.
    pub(super) fn renew_other(&self) {
        let opened = client_socket(&self.egress, &self.settings, &self.quic);
        let mut sockets = self.sockets.lock();
        sockets.other = opened.inspect_err(|error| tracing::debug!(%error, "no new port for UDP")).ok();
        sockets.reader.wake_by_ref();
    }

    /// Sends from the other socket from now on.
    pub(super) fn swap(&self) {
        let mut sockets = self.sockets.lock();
        if let Some(other) = sockets.other.take() {
            let before = std::mem::replace(&mut sockets.used, other);
            sockets.other = Some(before);
        }
    }

    pub(super) fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        metas: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let mut sockets = self.sockets.lock();
        sockets.reader.clone_from(cx.waker());
        let both = [Some(sockets.used.clone()), sockets.other.clone()];
        drop(sockets);
        let mut polls = both.iter().flatten().map(|socket| socket.poll_recv(cx, buffers, metas));
        polls.find(Poll::is_ready).unwrap_or(Poll::Pending)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, UdpSocket};

    use super::*;

    /// Sends a datagram to this socket's port, and waits until it is received.
    async fn receives(ports: &Ports, socket: &dyn AsyncUdpSocket) {
        let sender = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        sender.send_to(b"ping", socket.local_addr().unwrap()).unwrap();
        let mut buffer = [0; 16];
        let mut metas = [RecvMeta::default()];
        let receiving =
            std::future::poll_fn(|cx| ports.poll_recv(cx, &mut [IoSliceMut::new(&mut buffer)], &mut metas));
        tokio::time::timeout(std::time::Duration::from_secs(10), receiving).await.unwrap().unwrap();
        assert_eq!(&buffer[..metas[0].len], b"ping");
    }

    #[tokio::test]
    async fn answers_to_the_old_port_arrive_after_a_move() {
        let quic = QuicHandle::from(tokio::runtime::Handle::current());
        let egress = Egress { address: Some((Ipv4Addr::LOCALHOST, 0).into()), ..Egress::default() };
        let ports = Ports::open(&egress, &TransportSettings::default(), &quic).unwrap();
        let old = ports.used();
        ports.renew_other();
        ports.swap();
        assert_ne!(ports.used().local_addr().unwrap(), old.local_addr().unwrap());
        receives(&ports, &*old).await;
        receives(&ports, &*ports.used()).await;
        ports.swap();
        assert_eq!(ports.used().local_addr().unwrap(), old.local_addr().unwrap());
    }
}
