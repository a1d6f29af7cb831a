//! RTP and RTCP as UDP datagrams, taken from the camera's address only.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use socket2::SockRef;
use tokio::io::ReadBuf;
use tokio::net::UdpSocket;
use tokio::time::Sleep;

use super::super::rtp;
use super::multicast;
use super::reorder::Reorder;

/// A large keyframe comes in one burst. The kernel may allow less (`net.core.rmem_max`).
const SOCKET_BUFFER_BYTES: usize = 4 << 20;
const BIND_ATTEMPTS: usize = 64;
/// An RTP packet without payload. It opens firewalls on the way, as the first report does for RTCP.
const HELLO: [u8; 12] = [0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

/// An even port for RTP, and the next one for RTCP.
pub(in crate::source::rtsp) struct Sockets {
    pub(in crate::source::rtsp) port: u16,
    rtp: UdpSocket,
    rtcp: UdpSocket,
    camera: IpAddr,
    /// Where receiver reports go. `None` until the camera has named a port, or has sent RTCP from one.
    reports_to: Option<SocketAddr>,
}

impl Sockets {
    pub(in crate::source::rtsp) fn bind(camera: IpAddr) -> io::Result<Self> {
        let camera = camera.to_canonical();
        let any: IpAddr =
            if camera.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let bind = |port: u16| {
            let socket = std::net::UdpSocket::bind((any, port))?;
            socket.set_nonblocking(true)?;
            UdpSocket::from_std(socket)
        };
        for _ in 0..BIND_ATTEMPTS {
            let one = bind(0)?;
            let port = one.local_addr()?.port();
            let Ok(other) = bind(port ^ 1) else { continue };
            let (rtp, rtcp) = if port % 2 == 0 { (one, other) } else { (other, one) };
            SockRef::from(&rtp).set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
            return Ok(Self { port: port & !1, rtp, rtcp, camera, reports_to: None });
        }
        Err(io::Error::new(ErrorKind::AddrInUse, "no two UDP ports in a row are free"))
    }

    /// `group` has the port for RTP, which is not the last one. Reports go to the group, across `hops` routers at most.
    pub(in crate::source::rtsp) fn join(group: SocketAddr, camera: SocketAddr, hops: u8) -> io::Result<Self> {
        let reports_to = SocketAddr::new(group.ip(), group.port() + 1);
        let (rtp, rtcp) = (multicast::join(group, camera, hops)?, multicast::join(reports_to, camera, hops)?);
        SockRef::from(&rtp).set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
        Ok(Self { port: group.port(), rtp, rtcp, camera: camera.ip(), reports_to: Some(reports_to) })
    }

    /// With the camera's ports for RTP and RTCP, if it names them. Packets may come from others.
    pub(in crate::source::rtsp) fn connect(mut self, camera_ports: Option<(u16, u16)>) -> Receiver {
        if let Some((rtp, rtcp)) = camera_ports {
            send(&self.rtp, SocketAddr::new(self.camera, rtp), &HELLO);
            self.reports_to = Some(SocketAddr::new(self.camera, rtcp));
        }
        Receiver {
            sockets: self,
            datagram: vec![0; u16::MAX.into()],
            reorder: Reorder::default(),
            timer: Box::pin(tokio::time::sleep(Duration::ZERO)),
        }
    }
}

fn send(socket: &UdpSocket, to: SocketAddr, bytes: &[u8]) {
    let _ = SockRef::from(socket).send_to(bytes, &to.into()); // like any datagram, it may be lost
}

pub(in crate::source::rtsp) struct Receiver {
    sockets: Sockets,
    datagram: Vec<u8>,
    reorder: Reorder,
    timer: Pin<Box<Sleep>>,
}

impl Receiver {
    pub(in crate::source::rtsp) fn send_report(&self, report: &[u8]) {
        if let Some(to) = self.sockets.reports_to {
            send(&self.sockets.rtcp, to, report);
        }
    }

    /// Whether it is RTCP, and the packet.
    pub(in crate::source::rtsp) fn poll_packet(&mut self, context: &mut Context<'_>) -> Poll<(bool, Bytes)> {
        loop {
            if let Some(bytes) = self.reorder.pop(wire::clock::now()) {
                return Poll::Ready((false, bytes));
            }
            if let Some(bytes) = self.receive(true, context) {
                return Poll::Ready((true, bytes));
            }
            if let Some(bytes) = self.receive(false, context) {
                match rtp::sequence(&bytes).filter(|_| !rtp::is_rtcp(&bytes)) {
                    Some(sequence) => self.reorder.push(sequence, bytes, wire::clock::now()),
                    None => return Poll::Ready((true, bytes)),
                }
                continue;
            }
            let Some(deadline) = self.reorder.deadline() else { return Poll::Pending };
            self.timer.as_mut().reset(deadline.into());
            std::task::ready!(self.timer.as_mut().poll(context));
        }
    }

    fn receive(&mut self, is_rtcp: bool, context: &mut Context<'_>) -> Option<Bytes> {
        let socket = if is_rtcp { &self.sockets.rtcp } else { &self.sockets.rtp };
        loop {
            let mut buffer = ReadBuf::new(&mut self.datagram);
            match socket.poll_recv_from(context, &mut buffer) {
                Poll::Ready(Ok(from)) if from.ip().to_canonical() == self.sockets.camera => {
                    self.sockets.reports_to = self.sockets.reports_to.or(is_rtcp.then_some(from));
                    return Some(Bytes::copy_from_slice(buffer.filled()));
                }
                Poll::Ready(_) => {}
                Poll::Pending => return None,
            }
        }
    }
}
