//! Opens sockets and endpoints, and connects to hubs.
//!
//! quinn's tasks run on the threads of a [`QuicHandle`], whoever connects or accepts.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use quinn::crypto::rustls::{HandshakeData, QuicClientConfig};
use quinn::{
    AsyncUdpSocket, ClientConfig, Connection, ConnectionError, Endpoint, EndpointConfig, Runtime,
    ServerConfig, TransportConfig,
};
use socket2::{Domain, SockRef, Socket, Type};

use super::backlog::Backlogs;
use super::egress::Egress;
use super::error::EndpointError;
use super::hub_socket::HubSocket;
use super::identity::Identity;
use super::incoming::IncomingHandshakes;
use super::lanes::{self, HubEndpoints, Lane};
use super::names::{HUB_NAME, hub_dns_names};
use super::paced_socket::PacedSocket;
use super::refusal::explain;
use super::runtime::QuicHandle;
use super::settings::TransportSettings;
use super::tcp::HubTcpListener;
use super::tls::{self, Protocol};
use super::{buffers, stateless_reset, tcp};
use crate::congestion::PacingRate;
use crate::transport::crypto::{GATEWAY_ALPN, HOST_ALPN, RELAY_ALPN, RENEWAL_ALPN, TlsError};

#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error(
        "hub {address} didn't answer within {after:?}: check the address, that UDP port {} is open on the \
         way, and that the hub runs", address.port()
    )]
    Timeout { address: SocketAddr, after: Duration },
    #[error(
        "hub {address} answers neither over UDP nor over TCP ({over_tcp}): check the address, that port {} is \
         open on the way, and that the hub runs", address.port()
    )]
    Blocked { address: SocketAddr, over_tcp: String },
    #[error(
        "hub {address} doesn't answer over TCP ({why}), and uplink.transport allows no UDP: check the address, \
         that TCP port {} is open on the way, and that the hub runs", address.port()
    )]
    TcpOnly { address: SocketAddr, why: String },
    #[error("the hub's name isn't found on this machine, so only the proxy leads there: {why}")]
    ProxyOnly { why: String },
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    /// The other side answered, but the handshake failed.
    #[error("hub {address}: {}", explain(source))]
    Handshake { address: SocketAddr, source: ConnectionError },
    /// The attempt could not be started.
    #[error("hub {address} can't be dialled: {source}")]
    Dial { address: SocketAddr, source: quinn::ConnectError },
}

/// How many ports a hub tries that lets the kernel choose one.
const PORT_TRIES: usize = 32;

/// Listens over UDP and TCP. The endpoints also get the packets of the listener's tunnels. `[::]` also listens on IPv4.
/// The nodes' lane runs on `of_nodes`, unless the kernel allows only one lane.
pub fn bind_hub(
    listen: SocketAddr,
    identity: &Identity,
    settings: &TransportSettings,
    quic: &QuicHandle,
    of_nodes: &QuicHandle,
) -> Result<(HubEndpoints, HubTcpListener), EndpointError> {
    let (udp, mut tcp) = on_one_port(listen, settings, |address| HubTcpListener::bind(address, identity))?;
    let threads = |number: u8| if number == settings.lanes { of_nodes } else { quic };
    let sockets = lane_sockets(udp, settings).into_iter().zip(0..);
    let sockets = sockets.map(|(socket, number)| wrapped(socket, threads(number)));
    let (sockets, tunnels) = HubSocket::of_lanes(sockets.collect::<Result<_, _>>()?, quic);
    tcp.tunnels = Some(tunnels);
    let of = u8::try_from(sockets.len()).unwrap_or(u8::MAX);
    let backlogs = Backlogs(sockets.iter().map(|socket| socket.backlog.clone()).collect());
    let lane = |(number, socket)| {
        hub_endpoint(Arc::new(socket), Lane { number, of }, identity, settings, threads(number))
    };
    let lanes = (0..of).zip(sockets).map(lane).collect::<Result<_, _>>()?;
    Ok((HubEndpoints { lanes, backlogs }, tcp))
}

/// `first` and further sockets on its port, or `first` alone if the kernel can't share it. It is shared only after it was bound,
/// so that a second hub fails to start.
pub(super) fn lane_sockets(first: UdpSocket, settings: &TransportSettings) -> Vec<UdpSocket> {
    let others = || {
        let (shared, address) = (SockRef::from(&first), first.local_addr()?);
        shared.set_reuse_port(true)?;
        let open = |_| {
            let socket = unbound_socket(address, settings)?;
            socket.set_reuse_port(true)?;
            socket.bind(&address.into()).map(|()| socket.into())
        };
        let others = (0..settings.lanes).map(open).collect::<io::Result<Vec<UdpSocket>>>()?;
        lanes::steer(&shared, settings.lanes + 1).map(|()| others)
    };
    let others = others().unwrap_or_else(|error| {
        tracing::warn!(%error, "the kernel can't share the UDP port between sockets, so one thread reads it");
        Vec::new()
    });
    std::iter::once(first).chain(others).collect()
}

/// A UDP socket, and what `tcp` opens on the same port. For port 0 the kernel chooses one that is free for UDP, whether or
/// not it is for TCP.
pub(super) fn on_one_port<T>(
    listen: SocketAddr,
    settings: &TransportSettings,
    mut tcp: impl FnMut(SocketAddr) -> Result<T, EndpointError>,
) -> Result<(UdpSocket, T), EndpointError> {
    let mut tries_left = if listen.port() == 0 { PORT_TRIES } else { 1 };
    loop {
        let udp = socket(listen, settings, &Egress::default())?;
        tries_left -= 1;
        match tcp(udp.local_addr().unwrap_or(listen)) {
            Err(EndpointError::Socket { source, .. })
                if source.kind() == io::ErrorKind::AddrInUse && tries_left > 0 => {}
            opened => return Ok((udp, opened?)),
        }
    }
}

/// Like [`bind_hub`], over UDP only and with one lane.
pub fn bind_hub_endpoint(
    listen: SocketAddr,
    identity: &Identity,
    settings: &TransportSettings,
    quic: &QuicHandle,
) -> Result<Endpoint, EndpointError> {
    let socket = wrapped(socket(listen, settings, &Egress::default())?, quic)?;
    hub_endpoint(socket, Lane::ONLY, identity, settings, quic)
}

fn hub_endpoint(
    socket: Arc<dyn AsyncUdpSocket>,
    lane: Lane,
    identity: &Identity,
    settings: &TransportSettings,
    quic: &QuicHandle,
) -> Result<Endpoint, EndpointError> {
    let config = hub_quic_server_config(identity, settings)?;
    endpoint(socket, stateless_reset::endpoint_config(identity, settings, lane), Some(config), quic)
}

/// Can a hub listen on this address, over QUIC and TCP? Not while another one does.
pub fn can_listen(listen: SocketAddr) -> Result<(), EndpointError> {
    on_one_port(listen, &TransportSettings::default(), tcp::listening_socket).map(drop)
}

/// An endpoint to connect to hubs over UDP only. Without a local address, the kernel chooses the port, and IPv4 and IPv6
/// are used if the machine has both.
pub fn bind_site_endpoint(
    egress: &Egress,
    identity: &Identity,
    settings: &TransportSettings,
    quic: &QuicHandle,
) -> Result<Endpoint, EndpointError> {
    bind_client_endpoint(egress, identity, Protocol::Site, settings, quic, |_| ())
}

/// The same for any protocol. `adjust` can change quinn's configuration, for measurements.
pub fn bind_client_endpoint(
    egress: &Egress,
    identity: &Identity,
    protocol: Protocol,
    settings: &TransportSettings,
    quic: &QuicHandle,
    adjust: impl FnOnce(&mut TransportConfig),
) -> Result<Endpoint, EndpointError> {
    let tls = tls::client_config(identity, protocol)?;
    let (mut endpoint, config) =
        client_endpoint(client_socket(egress, settings, quic)?, tls, settings, quic, |config, _| {
            adjust(config)
        })?;
    endpoint.set_default_client_config(config);
    Ok(endpoint)
}

pub(super) fn client_socket(
    egress: &Egress,
    settings: &TransportSettings,
    quic: &QuicHandle,
) -> Result<Arc<dyn AsyncUdpSocket>, EndpointError> {
    let socket = match egress.address {
        Some(address) => socket(address, settings, egress)?,
        // The IPv6 socket fails if the kernel has IPv6 disabled.
        None => socket((Ipv6Addr::UNSPECIFIED, 0).into(), settings, egress)
            .or_else(|_| socket((Ipv4Addr::UNSPECIFIED, 0).into(), settings, egress))?,
    };
    wrapped(socket, quic)
}

/// An endpoint that sends at the pace of a connection with the returned configuration.
pub(super) fn client_endpoint(
    socket: Arc<dyn AsyncUdpSocket>,
    tls: QuicClientConfig,
    settings: &TransportSettings,
    quic: &QuicHandle,
    adjust: impl FnOnce(&mut TransportConfig, &Arc<PacingRate>),
) -> Result<(Endpoint, ClientConfig), EndpointError> {
    let pace = Arc::default();
    let mut transport = settings.transport(&pace);
    adjust(&mut transport, &pace);
    let mut config = ClientConfig::new(Arc::new(tls));
    config.transport_config(Arc::new(transport));
    let socket = PacedSocket::new(socket, quic, pace, settings.udp_payload_max);
    Ok((endpoint(socket, EndpointConfig::default(), None, quic)?, config))
}

fn hub_quic_server_config(
    identity: &Identity,
    settings: &TransportSettings,
) -> Result<ServerConfig, TlsError> {
    let mut config = ServerConfig::with_crypto(Arc::new(IncomingHandshakes::new(identity)?));
    config
        .transport_config(without_pacing(settings))
        .max_incoming(settings.handshakes_max)
        .incoming_buffer_size(settings.handshake_bytes)
        .incoming_buffer_size_total(settings.handshake_bytes.saturating_mul(settings.handshakes_max as u64));
    Ok(config)
}

/// The configuration for connections from the endpoint on which a hub node listens.
pub fn quic_config(
    identity: &Identity,
    protocol: Protocol,
    settings: &TransportSettings,
) -> Result<ClientConfig, TlsError> {
    let mut config = ClientConfig::new(Arc::new(tls::client_config(identity, protocol)?));
    config.transport_config(without_pacing(settings));
    Ok(config)
}

/// For endpoints with several connections; see `paced_socket`.
fn without_pacing(settings: &TransportSettings) -> Arc<TransportConfig> {
    Arc::new(settings.transport(&Arc::default()))
}

/// Does the other side connect as a standby host, to forward what it recorded?
pub fn is_forwarder_connection(connection: &Connection) -> bool {
    has_protocol(connection, HOST_ALPN)
}

/// Does the other side connect to renew its certificate? It may have expired, so the connection must not be used
/// for anything else.
pub fn is_renewal_connection(connection: &Connection) -> bool {
    has_protocol(connection, RENEWAL_ALPN)
}

pub fn is_gateway_connection(connection: &Connection) -> bool {
    has_protocol(connection, GATEWAY_ALPN)
}

pub fn is_relay_connection(connection: &Connection) -> bool {
    has_protocol(connection, RELAY_ALPN)
}

fn has_protocol(connection: &Connection, protocol: &[u8]) -> bool {
    let data = connection.handshake_data().and_then(|data| data.downcast::<HandshakeData>().ok());
    data.and_then(|data| data.protocol).as_deref() == Some(protocol)
}

/// Connects to `node`, or without one to any. The connection fails if another node answers, whatever the address.
pub async fn connect_node(
    endpoint: &Endpoint,
    config: ClientConfig,
    (node, address): (Option<&str>, SocketAddr),
    timeout: Duration,
) -> Result<Connection, ConnectError> {
    // If `node` isn't a valid name, rustls returns the error.
    let name_of = |node: &str| hub_dns_names(node).map_or_else(|_| node.to_owned(), |[name, _]| name);
    let name = node.map_or_else(|| HUB_NAME.to_owned(), name_of);
    let connecting = endpoint
        .connect_with(config, address, &name)
        .map_err(|source| ConnectError::Dial { address, source })?;
    within(timeout, address, connecting).await
}

/// Connects to any node of the hub.
///
/// The hub verifies our certificate only after this has returned. If it refuses the certificate, the first
/// read fails; [`explain`] turns that error into a message.
pub async fn connect(
    endpoint: &Endpoint,
    address: SocketAddr,
    timeout: Duration,
) -> Result<Connection, ConnectError> {
    let connecting =
        endpoint.connect(address, HUB_NAME).map_err(|source| ConnectError::Dial { address, source })?;
    within(timeout, address, connecting).await
}

async fn within(
    timeout: Duration,
    address: SocketAddr,
    connecting: quinn::Connecting,
) -> Result<Connection, ConnectError> {
    match tokio::time::timeout(timeout, connecting).await {
        Ok(Ok(connection)) => Ok(connection),
        Ok(Err(source)) => Err(ConnectError::Handshake { address, source }),
        Err(_) => Err(ConnectError::Timeout { address, after: timeout }),
    }
}

fn wrapped(socket: UdpSocket, quic: &QuicHandle) -> Result<Arc<dyn AsyncUdpSocket>, EndpointError> {
    let address = address_of(socket.local_addr());
    quic.wrap_udp_socket(socket).map_err(|source| EndpointError::Socket { what: "UDP", address, source })
}

fn address_of(local: io::Result<SocketAddr>) -> SocketAddr {
    local.unwrap_or_else(|_| (Ipv4Addr::UNSPECIFIED, 0).into())
}

fn endpoint(
    socket: Arc<dyn AsyncUdpSocket>,
    config: EndpointConfig,
    server: Option<ServerConfig>,
    quic: &QuicHandle,
) -> Result<Endpoint, EndpointError> {
    let address = address_of(socket.local_addr());
    Endpoint::new_with_abstract_socket(config, server, socket, Arc::new(quic.clone()))
        .map_err(|source| EndpointError::Socket { what: "UDP", address, source })
}

fn socket(
    address: SocketAddr,
    settings: &TransportSettings,
    egress: &Egress,
) -> Result<UdpSocket, EndpointError> {
    let open = || -> io::Result<Socket> {
        let socket = unbound_socket(address, settings)?;
        socket.bind(&address.into())?;
        Ok(socket)
    };
    let socket = open().map_err(|source| EndpointError::Socket { what: "UDP", address, source })?;
    egress.bind(&socket)?;
    Ok(socket.into())
}

fn unbound_socket(address: SocketAddr, settings: &TransportSettings) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(socket2::Protocol::UDP))?;
    if address.is_ipv6() {
        socket.set_only_v6(!address.ip().is_unspecified())?;
    }
    buffers::grow(&socket, settings.socket_buffer_bytes);
    Ok(socket)
}
