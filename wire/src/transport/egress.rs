//! Which network interface and address a connection uses, so that a second path is really independent.

use std::io;
use std::net::SocketAddr;

use socket2::{SockRef, Socket};
use tokio::net::{TcpSocket, TcpStream};

use crate::transport::error::EndpointError;
use crate::transport::meter::ByteMeter;

/// The local end of connections. By default, the routing table decides.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Egress {
    /// The local address and port. `None`: the kernel chooses.
    pub address: Option<SocketAddr>,
    /// The network interface to use, whatever the routing table says. It needs its own route, usually a
    /// default route with a higher metric than that of the first interface.
    pub interface: Option<String>,
    /// Counts the traffic of the connections that `HubDialer` and `TcpDialer` open this way.
    pub meter: ByteMeter,
}

impl Egress {
    pub fn from_interface(interface: Option<String>) -> Self {
        Self { interface, ..Self::default() }
    }

    /// Uses the interface, but not the local address.
    pub(super) async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        self.bind(&SockRef::from(&socket)).map_err(io::Error::other)?;
        let stream = socket.connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    pub(super) fn bind(&self, socket: &Socket) -> Result<(), EndpointError> {
        let Some(interface) = &self.interface else { return Ok(()) };
        socket
            .bind_device(Some(interface.as_bytes()))
            .map_err(|source| EndpointError::Interface { interface: interface.clone(), source })
    }
}
