//! Connects to a hub node over UDP, or through a tunnel over TCP where UDP is blocked or slower.
//!
//! A connection moves between the two while it lasts, and its streams go on: `choice` finds the one that gets through,
//! `contest` the faster one, `monitor` carries that out, and `socket` sends each packet the chosen way. On a thin line,
//! `port_choice` also moves it to new UDP `ports`, which a router may send over a better line.
//!
//! TCP is only used if UDP still fails after a tunnel has opened. Otherwise the end of every outage would be a race.

mod choice;
mod contest;
mod monitor;
mod port_choice;
mod ports;
mod socket;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use quinn::{ClientConfig, Connection, Endpoint};
use tokio::sync::watch;
use tokio::time::sleep;

use super::carrier::Carrier;
use super::destination::Destination;
use super::egress::Egress;
use super::endpoint::{self, ConnectError};
use super::error::EndpointError;
use super::identity::Identity;
use super::proxy::Detour;
use super::runtime::QuicHandle;
use super::settings::{CongestionAlgorithm, TransportSettings};
use super::tcp::{TcpDialer, TunnelDialer};
use super::tls::{self, Protocol};
use crate::congestion::delivery::ObservedFactory;

use monitor::{Monitor, Tunnel};
use ports::Ports;
use socket::{FallbackSocket, Routing};

/// A handshake over UDP that takes longer makes us open a tunnel.
const TCP_DELAY: Duration = Duration::from_millis(500);
const NO_ANSWER_IN_TUNNEL: &str = "it took the connection, but didn't answer";

/// What is needed to connect to a hub node.
#[derive(Clone, Copy)]
pub struct HubDialer<'a> {
    pub protocol: Protocol,
    pub identity: &'a Identity,
    pub settings: &'a TransportSettings,
    pub quic: &'a QuicHandle,
    pub egress: &'a Egress,
    /// A hub node dials over UDP from the port on which it listens, to the other's lane for nodes. Such a connection can't move to TCP:
    /// it ends when UDP gets blocked, and the next one uses a tunnel.
    pub listening: Option<&'a Endpoint>,
}

#[derive(Debug)]
pub struct HubConnection {
    pub endpoint: Endpoint,
    pub connection: Connection,
    /// Over which the hub was last heard.
    pub carrier: watch::Receiver<Carrier>,
}

impl HubDialer<'_> {
    /// Connects to `node`, or to whichever node answers. `timeout` applies to each handshake.
    ///
    /// The hub verifies our certificate only after this has returned: see [`endpoint::connect`].
    pub async fn connect(
        &self,
        node: Option<&str>,
        destination: impl Into<Destination>,
        timeout: Duration,
    ) -> Result<HubConnection, ConnectError> {
        let destination: Destination = destination.into();
        let address = match &destination {
            Destination::Direct(address)
            | Destination::Named(address, _)
            | Destination::Either(address, _) => *address,
            Destination::Proxied(detour) => return Box::pin(self.through_proxy(node, detour, timeout)).await,
        };
        let attempt = Attempt { dialer: *self, node, destination, address, timeout };
        // Boxed, because handshakes are large and many attempts are nested in one task.
        let (mut udp, mut fallback) = (Box::pin(attempt.over_udp()), Box::pin(attempt.fall_back()));
        match self.settings.carrier {
            Some(Carrier::Udp) => return udp.await,
            Some(Carrier::Tcp) => return Box::pin(attempt.over_tcp_only()).await,
            None => {}
        }
        let is_silence = |error: &ConnectError| {
            matches!(
                error,
                ConnectError::Timeout { .. }
                    | ConnectError::Handshake { source: quinn::ConnectionError::TimedOut, .. }
            )
        };
        tokio::select! {
            biased;
            dialled = &mut udp => match dialled {
                Err(error) if is_silence(&error) => fallback.await,
                answered => answered,
            },
            dialled = &mut fallback => match dialled {
                Err(over_tcp) => udp.await.map_err(|error| if is_silence(&error) { over_tcp } else { error }),
                connected => connected,
            },
        }
    }

    /// QUIC needs an address for its peer, so the proxy's stands in. Nothing is sent to it over UDP.
    async fn through_proxy(
        &self,
        node: Option<&str>,
        detour: &Detour,
        timeout: Duration,
    ) -> Result<HubConnection, ConnectError> {
        let failed = |why: String| ConnectError::ProxyOnly { why };
        if self.settings.carrier == Some(Carrier::Udp) {
            return Err(failed("uplink.transport allows only UDP, which no proxy carries".to_owned()));
        }
        let address = detour.proxy_address(timeout).await.map_err(|error| failed(error.to_string()))?;
        let settings = TransportSettings { carrier: Some(Carrier::Tcp), ..self.settings.clone() };
        let (dialer, destination) =
            (HubDialer { settings: &settings, ..*self }, Destination::Proxied(detour.clone()));
        let attempt = Attempt { dialer, node, destination, address, timeout };
        attempt.over_tcp_only().await.map_err(|error| match error {
            ConnectError::TcpOnly { why, .. } => failed(why),
            other => other,
        })
    }
}

struct Attempt<'a> {
    dialer: HubDialer<'a>,
    node: Option<&'a str>,
    destination: Destination,
    address: SocketAddr,
    timeout: Duration,
}

impl Attempt<'_> {
    async fn over_udp(&self) -> Result<HubConnection, ConnectError> {
        if let Some(endpoint) = self.dialer.listening {
            let HubDialer { identity, protocol, settings, .. } = self.dialer;
            let mut config =
                endpoint::quic_config(identity, protocol, settings).map_err(EndpointError::from)?;
            config.initial_dst_cid_provider(Arc::new(super::lanes::first_id_of_node));
            let connection = self.handshake(endpoint, config).await?;
            let carrier = watch::channel(Carrier::Udp).1;
            return Ok(HubConnection { endpoint: endpoint.clone(), connection, carrier });
        }
        let socket = self.bind()?;
        let (endpoint, config) = self.endpoint(&socket)?;
        let connection = self.handshake(&endpoint, config).await?;
        Ok(HubConnection { endpoint, connection, carrier: self.monitor(&socket, None)? })
    }

    async fn fall_back(&self) -> Result<HubConnection, ConnectError> {
        sleep(TCP_DELAY).await;
        let socket = self.bind()?;
        let blocked = |over_tcp| ConnectError::Blocked { address: self.address, over_tcp };
        let tcp = self.tcp()?;
        let mut tunnel =
            Tunnel::open(&tcp, &socket.routing, self.dialer.quic, self.timeout).await.map_err(blocked)?;
        socket.routing.send_through(Some(tunnel.outbox.clone()));
        let grace = choice::grace(tunnel.setup);
        let over_tcp = async {
            sleep(grace).await;
            // Only now: its buffers take megabytes, and during an outage many attempts overlap.
            let (endpoint, config) = self.endpoint(&socket)?;
            match self.handshake(&endpoint, config).await {
                Err(ConnectError::Timeout { .. }) => Err(blocked(NO_ANSWER_IN_TUNNEL.to_owned())),
                connection => Ok((endpoint, connection?)),
            }
        };
        let (endpoint, connection) = tokio::select! {
            biased;
            Ok(connected) = self.over_udp() => return Ok(connected),
            connected = over_tcp => connected?,
            why = tunnel.ended() => return Err(blocked(why)),
        };
        Ok(HubConnection { endpoint, connection, carrier: self.monitor(&socket, Some(tunnel))? })
    }

    async fn over_tcp_only(&self) -> Result<HubConnection, ConnectError> {
        let (socket, tcp) = (self.bind()?, self.tcp()?);
        let failed = |why| ConnectError::TcpOnly { address: self.address, why };
        let mut tunnel =
            Tunnel::open(&tcp, &socket.routing, self.dialer.quic, self.timeout).await.map_err(failed)?;
        socket.routing.send_through(Some(tunnel.outbox.clone()));
        let (endpoint, config) = self.endpoint(&socket)?;
        let connection = tokio::select! {
            biased;
            connection = self.handshake(&endpoint, config) => match connection {
                Err(ConnectError::Timeout { .. }) => return Err(failed(NO_ANSWER_IN_TUNNEL.to_owned())),
                connection => connection?,
            },
            why = tunnel.ended() => return Err(failed(why)),
        };
        Ok(HubConnection { endpoint, connection, carrier: self.monitor(&socket, Some(tunnel))? })
    }

    /// Each handshake has a new socket: after this machine's own address has changed, an older one may not work any more.
    fn bind(&self) -> Result<Arc<FallbackSocket>, EndpointError> {
        let udp = Ports::open(self.dialer.egress, self.dialer.settings, self.dialer.quic)?;
        let (forced, meter) = (self.dialer.settings.carrier, self.dialer.egress.meter.clone());
        Ok(Arc::new(FallbackSocket::new(Routing::new(udp, self.address, forced, meter))))
    }

    fn endpoint(&self, socket: &Arc<FallbackSocket>) -> Result<(Endpoint, ClientConfig), EndpointError> {
        let HubDialer { identity, protocol, settings, quic, .. } = self.dialer;
        endpoint::client_endpoint(
            socket.clone(),
            tls::client_config(identity, protocol)?,
            settings,
            quic,
            |config, pace| {
                let (inner, delivery) = (settings.controller(pace), socket.routing.delivery.clone());
                config.congestion_controller_factory(Arc::new(ObservedFactory { inner, delivery }));
            },
        )
    }

    async fn handshake(&self, endpoint: &Endpoint, config: ClientConfig) -> Result<Connection, ConnectError> {
        endpoint::connect_node(endpoint, config, (self.node, self.address), self.timeout).await
    }

    fn tcp(&self) -> Result<TunnelDialer, EndpointError> {
        let tcp = TcpDialer::new(self.dialer.identity)?.with_egress(self.dialer.egress);
        Ok(TunnelDialer { tcp, destination: self.destination.clone() })
    }

    fn monitor(
        &self,
        socket: &FallbackSocket,
        tunnel: Option<Tunnel>,
    ) -> Result<watch::Receiver<Carrier>, EndpointError> {
        let HubDialer { quic, settings, .. } = self.dialer;
        if settings.carrier == Some(Carrier::Udp) {
            return Ok(watch::channel(Carrier::Udp).1);
        }
        let ceiling = match settings.congestion {
            CongestionAlgorithm::Holdfast { ceiling } => ceiling.map(|rate| rate as f64),
            CongestionAlgorithm::Cubic => None,
        };
        let (monitor, carrier) =
            Monitor::new(socket.routing.clone(), self.tcp()?, quic.clone(), tunnel, ceiling);
        socket.run_while_open(monitor.run(), quic);
        Ok(carrier)
    }
}
