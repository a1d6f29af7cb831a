//! RTP and RTCP over UDP.
//!
//! All sessions send from one pair of ports. Each has a socket of its own for RTP: the packets for a client that has
//! vanished stay in their socket's buffer for seconds, and would hold up everybody else's.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use quinn::udp::{Transmit, UdpSocketState};
use socket2::{Domain, Type};
use tokio::io::Interest;
use tokio::net::UdpSocket;

use crate::request::Pair;

const FREE_PAIR_ATTEMPTS: usize = 64;
/// What is sent in one go, and the rest after it. UDP has no other protection for the client's receive buffer.
const BURST_BYTES: usize = 48 * 1024;
const BURST_REST: Duration = Duration::from_millis(1);

/// The two ends of an RTSP connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ends {
    pub(crate) server: IpAddr,
    pub(crate) client: SocketAddr,
}

pub(crate) struct Ports {
    rtp: SocketAddr,
    /// Keeps the port while there is no session.
    _reserved: Socket,
    rtcp: Socket,
    /// By the address from which a client sends its receiver reports.
    heard: Mutex<HashMap<SocketAddr, Weak<AtomicBool>>>,
}

/// Sends to the address of one connection's client, and to no other.
pub(crate) struct Sender {
    ports: Arc<Ports>,
    rtp: Socket,
    ends: Ends,
    heard: Arc<AtomicBool>,
}

struct Socket {
    io: UdpSocket,
    state: UdpSocketState,
}

impl Ports {
    /// `port` is [`crate::Settings::udp_port`].
    pub(crate) fn bind(listen: SocketAddr, port: Option<u16>) -> io::Result<Self> {
        let at = |port| Self::bind_at(SocketAddr::new(listen.ip(), port));
        let free = || {
            let attempt = |_| {
                let free = std::net::UdpSocket::bind((listen.ip(), 0))?.local_addr()?.port();
                at(free & !1)
            };
            (0..FREE_PAIR_ATTEMPTS).map(attempt).find(Result::is_ok).unwrap_or_else(|| attempt(0))
        };
        match (port, listen.port() & !1) {
            (Some(0), _) | (None, 0) => free(),
            (Some(port), _) => at(port),
            (None, beside) => at(beside).or_else(|_| free()),
        }
    }

    fn bind_at(rtp: SocketAddr) -> io::Result<Self> {
        let rtcp = Socket::new(std::net::UdpSocket::bind((rtp.ip(), rtp.port() | 1))?)?;
        // Unlike a shared socket, this fails if another program has the port.
        drop(std::net::UdpSocket::bind(rtp)?);
        Ok(Self { rtp, _reserved: Socket::shared(rtp)?, rtcp, heard: Mutex::default() })
    }

    pub(crate) fn numbers(&self) -> Pair<u16> {
        Pair { rtp: self.rtp.port(), rtcp: self.rtp.port() | 1 }
    }

    /// Notes who sends receiver reports. Never returns.
    pub(crate) async fn listen(&self) {
        let mut ignored = [0; 8];
        loop {
            match self.rtcp.io.recv_from(&mut ignored).await {
                Ok((_, from)) => {
                    if let Some(heard) = self.heard.lock().get(&from).and_then(Weak::upgrade) {
                        heard.store(true, Relaxed);
                    }
                }
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    }
}

impl Sender {
    pub(crate) fn new(ports: &Arc<Ports>, ends: Ends) -> io::Result<Self> {
        Ok(Self { rtp: Socket::shared(ports.rtp)?, ports: ports.clone(), ends, heard: Arc::default() })
    }

    fn client(&self, port: u16) -> SocketAddr {
        let mut address = self.ends.client;
        address.set_port(port);
        address
    }

    /// Receiver reports from these ports, and no longer from others, count for [`Self::was_heard`].
    pub(crate) fn expect_reports(&self, ports: impl Iterator<Item = u16>) {
        let (mut heard, own) = (self.ports.heard.lock(), Arc::downgrade(&self.heard));
        heard.retain(|_, flag| flag.strong_count() > 0 && !flag.ptr_eq(&own));
        heard.extend(ports.map(|port| (self.client(port), own.clone())));
    }

    /// Since the last call.
    pub(crate) fn was_heard(&self) -> bool {
        self.heard.swap(false, Relaxed)
    }

    pub(crate) async fn send_rtcp(&self, port: u16, packet: &[u8]) -> io::Result<()> {
        self.ports.rtcp.send(&self.transmit(port, packet)).await
    }

    /// Packets of one size, and a shorter one after them, take a single system call.
    pub(crate) async fn send_rtp(&self, port: u16, packets: &[&[u8]]) -> io::Result<()> {
        let mut packets = packets.iter().peekable();
        let (mut run, mut burst) = (Vec::new(), 0);
        while let Some(first) = packets.next() {
            if burst >= BURST_BYTES {
                tokio::time::sleep(BURST_REST).await;
                burst = 0;
            }
            let size = first.len().max(1);
            let most = (size * self.rtp.state.max_gso_segments()).min(BURST_BYTES);
            run.clear();
            run.extend_from_slice(first);
            while run.len() < most
                && run.len().is_multiple_of(size)
                && let Some(packet) = packets.next_if(|packet| packet.len() <= size)
            {
                run.extend_from_slice(packet);
            }
            burst += run.len();
            let segment_size = (run.len() > size).then_some(size);
            if self.rtp.send(&Transmit { segment_size, ..self.transmit(port, &run) }).await.is_err() {
                // Some network cards can't split a run.
                for packet in run.chunks(size) {
                    self.rtp.send(&self.transmit(port, packet)).await?;
                }
            }
        }
        Ok(())
    }

    /// From the address that the client has connected to, since players drop packets from any other.
    fn transmit<'a>(&self, port: u16, contents: &'a [u8]) -> Transmit<'a> {
        let src_ip = Some(self.ends.server);
        Transmit { destination: self.client(port), ecn: None, contents, segment_size: None, src_ip }
    }
}

impl Socket {
    fn new(socket: std::net::UdpSocket) -> io::Result<Self> {
        let state = UdpSocketState::new((&socket).into())?;
        Ok(Self { io: UdpSocket::from_std(socket)?, state })
    }

    /// It is never read.
    fn shared(address: SocketAddr) -> io::Result<Self> {
        let socket = socket2::Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
        socket.set_reuse_port(true)?;
        socket.set_recv_buffer_size(0)?;
        socket.bind(&address.into())?;
        Self::new(socket.into())
    }

    async fn send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.io.async_io(Interest::WRITABLE, || self.state.try_send((&self.io).into(), transmit)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn packets_keep_their_bounds_and_reports_are_heard() {
        let ports = Arc::new(Ports::bind(([127, 0, 0, 1], 0).into(), None).unwrap());
        assert!(Ports::bind(ports.rtp, Some(ports.rtp.port())).is_err());
        let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = client.local_addr().unwrap();
        let sender = Sender::new(&ports, Ends { server: address.ip(), client: address }).unwrap();
        let sizes = [20, 8, 1200, 1200, 1200, 300, 300, 1200, 1200, 1201];
        let packets: Vec<_> = sizes.into_iter().zip(0u8..).map(|(size, byte)| vec![byte; size]).collect();
        sender
            .send_rtp(address.port(), &packets.iter().map(Vec::as_slice).collect::<Vec<_>>())
            .await
            .unwrap();
        let mut buffer = [0; 4096];
        for packet in packets {
            let (length, from) = client.recv_from(&mut buffer).await.unwrap();
            assert_eq!((&buffer[..length], from), (&packet[..], ports.rtp));
        }

        sender.expect_reports([address.port()].into_iter());
        assert!(!sender.was_heard());
        client.send_to(&[0x80; 32], (address.ip(), ports.numbers().rtcp)).await.unwrap();
        let heard = async {
            while !sender.was_heard() {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! { () = heard => {}, () = ports.listen() => unreachable!() }
    }
}
