//! Whether a connection's packets travel over UDP or inside a TCP connection.
//!
//! quinn knows a peer only by its address, and behind a NAT one machine's TCP port may have the number of another's UDP port.
//! So the hub gives a tunnel the peer's real address in IPv6 form, with the tunnel's number as flow information. The kernel
//! leaves that field zero for UDP.

use std::fmt;
use std::net::{SocketAddr, SocketAddrV6};
use std::num::NonZeroU32;

use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Carrier {
    Udp,
    Tcp,
}

impl Carrier {
    /// For the remote address of a connection that a hub node has accepted. It changes while the connection lasts.
    pub fn of(remote: SocketAddr) -> Self {
        if tunnel_number(remote).is_some() { Self::Tcp } else { Self::Udp }
    }

    pub(super) fn other(self) -> Self {
        if self == Self::Udp { Self::Tcp } else { Self::Udp }
    }
}

impl fmt::Display for Carrier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Udp => "UDP",
            Self::Tcp => "TCP",
        })
    }
}

/// Where the packets of an accepted connection come from now, for people.
pub fn peer_address(connection: &quinn::Connection) -> SocketAddr {
    let remote = connection.remote_address();
    match Carrier::of(remote) {
        Carrier::Udp => remote,
        Carrier::Tcp => SocketAddr::new(remote.ip().to_canonical(), remote.port()),
    }
}

pub(super) fn tunnel_address(peer: SocketAddr, number: NonZeroU32) -> SocketAddr {
    let mut address = as_ipv6(peer);
    address.set_flowinfo(number.get());
    address.into()
}

pub(super) fn tunnel_number(address: SocketAddr) -> Option<NonZeroU32> {
    match address {
        SocketAddr::V4(_) => None,
        SocketAddr::V6(address) => NonZeroU32::new(address.flowinfo()),
    }
}

pub(super) fn as_ipv6(address: SocketAddr) -> SocketAddrV6 {
    match address {
        SocketAddr::V4(address) => SocketAddrV6::new(address.ip().to_ipv6_mapped(), address.port(), 0, 0),
        SocketAddr::V6(address) => address,
    }
}
