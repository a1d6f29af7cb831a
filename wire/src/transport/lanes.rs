//! Lanes: the sockets that share a hub node's UDP port, so that several threads can read it.
//!
//! Each lane is an endpoint of quinn with connections of its own. The first byte of a connection id names the lane, so a
//! connection keeps its lane when its peer's address changes, and when it moves between UDP and a tunnel.
//!
//! The last lane is for the connections between nodes, so that votes and a standby's footage never wait behind the packets of sites.

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::time::Duration;

use futures::future::{join_all, select_all};
use quinn::{ConnectionId, ConnectionIdGenerator, Endpoint, Incoming, VarInt};
use quinn_proto::RandomConnectionIdGenerator;
use socket2::SockRef;

use super::backlog::Backlogs;

/// Length of a connection id, which is in every packet to a hub: 4 bytes less than quinn's default. It is
/// enough for a hundred thousand connections; ids in use are drawn again.
const ID_BYTES: usize = 4;
/// Set in the first byte of a packet with a long header (RFC 8999).
const LONG_HEADER: u8 = 0x80;
/// Where the receiver's connection id begins, after a short and after a long header.
const ID_AT: [u8; 2] = [1, 6];
/// The first byte of the ids of the nodes' lane. A site chooses its first id at random, so one in 256 uses that lane too.
const NODES_BYTE: u8 = 0xff;
/// The id that a caller chooses must have at least 8 random bytes (RFC 9000, 7.2).
const FIRST_ID_BYTES: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lane {
    pub(super) number: u8,
    /// How many there are.
    pub(super) of: u8,
}

impl Lane {
    pub(super) const ONLY: Self = Self { number: 0, of: 1 };
}

/// Which of `lanes` a packet belongs to. [`steer`] tells the kernel the same.
pub(super) fn lane_of(packet: &[u8], lanes: usize) -> usize {
    let is_long = packet.first().is_some_and(|first| first & LONG_HEADER != 0);
    packet.get(usize::from(ID_AT[usize::from(is_long)])).map_or(0, |byte| lane_of_id(*byte, lanes))
}

fn lane_of_id(first_byte: u8, lanes: usize) -> usize {
    if first_byte == NODES_BYTE || lanes == 1 { lanes - 1 } else { usize::from(first_byte) % (lanes - 1) }
}

/// The id with which a node begins a connection to another, so that it reaches the nodes' lane.
pub(super) fn first_id_of_node() -> ConnectionId {
    let mut id = RandomConnectionIdGenerator::new(FIRST_ID_BYTES).generate_cid();
    id[0] = NODES_BYTE;
    id
}

/// Whether a caller has chosen the nodes' lane. That proves nothing about who it is.
pub fn is_on_nodes_lane(incoming: &Incoming) -> bool {
    incoming.orig_dst_cid().first() == Some(&NODES_BYTE)
}

/// Makes the kernel give each packet to the socket of its lane. The sockets count in the order in which they were bound, and
/// there are at least two.
#[allow(unsafe_code)]
pub(super) fn steer(socket: &SockRef<'_>, lanes: u8) -> io::Result<()> {
    use libc::{
        BPF_A, BPF_ABS, BPF_ALU, BPF_B, BPF_JA, BPF_JEQ, BPF_JMP, BPF_JSET, BPF_LD, BPF_MOD, BPF_RET,
    };
    let step = |code: u32, k: u8| libc::sock_filter { code: code as u16, jt: 0, jf: 0, k: k.into() };
    let load = |at| step(BPF_LD | BPF_B | BPF_ABS, at);
    let mut steps = [
        load(0),
        libc::sock_filter { jt: 2, ..step(BPF_JMP | BPF_JSET, LONG_HEADER) },
        load(ID_AT[0]),
        step(BPF_JMP | BPF_JA, 1),
        load(ID_AT[1]),
        libc::sock_filter { jf: 1, ..step(BPF_JMP | BPF_JEQ, NODES_BYTE) },
        step(BPF_RET, lanes - 1),
        step(BPF_ALU | BPF_MOD, lanes - 1),
        step(BPF_RET | BPF_A, 0),
    ];
    let program = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
    // SAFETY: the descriptor belongs to the socket. The kernel copies the program, whose steps outlive the call.
    let done = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_ATTACH_REUSEPORT_CBPF,
            (&raw const program).cast(),
            size_of_val(&program) as libc::socklen_t,
        )
    };
    if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

impl ConnectionIdGenerator for Lane {
    fn generate_cid(&mut self) -> ConnectionId {
        let mut random = RandomConnectionIdGenerator::new(ID_BYTES);
        loop {
            let id = random.generate_cid();
            if lane_of_id(id[0], self.of.into()) == usize::from(self.number) {
                return id;
            }
        }
    }

    fn cid_len(&self) -> usize {
        ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

/// The lanes on which a hub node listens. There is at least one.
#[derive(Clone, Debug)]
pub struct HubEndpoints {
    pub(super) lanes: Vec<Endpoint>,
    pub backlogs: Backlogs,
}

impl From<Endpoint> for HubEndpoints {
    fn from(endpoint: Endpoint) -> Self {
        Self { lanes: vec![endpoint], backlogs: Backlogs::default() }
    }
}

impl HubEndpoints {
    /// For the node's own connections to other nodes.
    pub fn nodes_lane(&self) -> &Endpoint {
        &self.lanes[self.lanes.len() - 1]
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.nodes_lane().local_addr()
    }

    /// `None` once they are closed. Cancel safe.
    pub async fn accept(&self) -> Option<Incoming> {
        select_all(self.lanes.iter().map(|lane| Box::pin(lane.accept()))).await.0
    }

    pub fn close(&self, code: VarInt, reason: &[u8]) {
        self.lanes.iter().for_each(|lane| lane.close(code, reason));
    }

    pub async fn wait_idle(&self) {
        join_all(self.lanes.iter().map(Endpoint::wait_idle)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use super::super::endpoint::lane_sockets;
    use super::super::settings::TransportSettings;
    use super::*;

    #[test]
    fn the_kernel_gives_each_packet_to_the_lane_that_issued_its_id() {
        let first = UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = first.local_addr().unwrap();
        let sockets = lane_sockets(first, &TransportSettings { lanes: 4, ..TransportSettings::default() });
        assert_eq!(sockets.len(), 5);
        assert!(UdpSocket::bind(address).is_err(), "a second hub can't take the port");
        for (number, socket) in (0..).zip(&sockets) {
            socket.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
            for header in [&[0x40][..], &[0xc0, 0, 0, 0, 1, 4]].repeat(20) {
                let packet = [header, &Lane { number, of: 5 }.generate_cid(), &[7; 30]].concat();
                // From a new port each time, as after a change of address.
                UdpSocket::bind("127.0.0.1:0").unwrap().send_to(&packet, address).unwrap();
                let mut received = [0; 64];
                let length = socket.recv(&mut received).unwrap();
                assert_eq!((&received[..length], lane_of(&packet, 5)), (&packet[..], number.into()));
            }
        }
        assert_eq!(lane_of_id(first_id_of_node()[0], 5), 4);
        assert_eq!((0..=u8::MAX).filter(|byte| lane_of_id(*byte, 5) == 4).count(), 1);
    }
}
