//! Connects to hub nodes over TCP: directly if that works, and otherwise through the proxy, if there is one.
//!
//! The TLS hello names the host that was dialled, since proxies and firewalls decide by that name what they inspect. The
//! certificate is checked for [`HUB_NAME`] all the same.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::{TcpConnection, TcpError, peer, with_timeout};
use crate::transport::crypto::{ALPN, RELAY_ALPN, TUNNEL_ALPN, TlsError};
use crate::transport::destination::Destination;
use crate::transport::egress::Egress;
use crate::transport::identity::Identity;
use crate::transport::names::{CertificateSubjectError, HUB_NAME, node_of};
use crate::transport::proxy::Detour;
use crate::transport::refusal::explain_io;
use crate::transport::{tls, tunnel};

/// The head start of the direct way. It applies even if that fails at once, since another address of the hub may work.
const PROXY_DELAY: Duration = Duration::from_secs(1);

/// Connects to hubs over TCP.
#[derive(Clone, Debug)]
pub struct TcpDialer {
    identity: Identity,
    egress: Egress,
}

impl TcpDialer {
    pub fn new(identity: &Identity) -> Result<Self, TlsError> {
        tls::caller_over_tcp(identity, ALPN)?; // fails early if the identity is invalid
        Ok(Self { identity: identity.clone(), egress: Egress::default() })
    }

    /// The same, over another network interface. The address in `egress` is ignored.
    pub fn with_egress(&self, egress: &Egress) -> Self {
        Self { egress: egress.clone(), ..self.clone() }
    }

    /// Connects, and returns the name of the hub node. The hub may still refuse our certificate: see
    /// [`crate::transport::connect`]. `limit` applies to each step through a proxy.
    pub async fn connect(
        &self,
        destination: impl Into<Destination>,
        limit: Duration,
    ) -> Result<(String, TcpConnection), TcpError> {
        let destination: Destination = destination.into();
        self.connect_with(ALPN, &destination, limit).await
    }

    /// Connects a hub node to another, and returns the name of that. The connection fails once it has been broken for `limit`.
    pub async fn open_relay(
        &self,
        address: SocketAddr,
        limit: Duration,
    ) -> Result<(String, TcpConnection), TcpError> {
        let (node, stream) = self.directly(RELAY_ALPN, address, HUB_NAME, limit).await?;
        let (socket, second) = (SockRef::from(stream.0.get_ref().0), Duration::from_secs(1));
        let probes = socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(second).with_interval(second));
        probes
            .and(socket.set_tcp_user_timeout(Some(limit)))
            .map_err(|error| TcpError::Io { address, error })?;
        Ok((node, stream))
    }

    /// The race includes TLS, because a firewall may take the connection only to show a page of its own.
    async fn connect_with(
        &self,
        protocol: &[u8],
        destination: &Destination,
        limit: Duration,
    ) -> Result<(String, TcpConnection), TcpError> {
        let (address, detour) = match destination {
            Destination::Direct(address) => return self.directly(protocol, *address, HUB_NAME, limit).await,
            Destination::Named(address, host) => return self.directly(protocol, *address, host, limit).await,
            Destination::Proxied(detour) => {
                let dialled = Box::pin(self.through(protocol, detour, limit)).await;
                return dialled.map_err(|why| TcpError::Proxy { why, direct: None });
            }
            Destination::Either(address, detour) => (*address, detour),
        };
        let host = if detour.is_by_name() { detour.host() } else { HUB_NAME };
        let mut direct = Box::pin(self.directly(protocol, address, host, limit));
        let mut proxied = Box::pin(async {
            sleep(PROXY_DELAY).await;
            self.through(protocol, detour, limit).await
        });
        let both = |why: String, direct: TcpError| TcpError::Proxy { why, direct: Some(Box::new(direct)) };
        tokio::select! {
            biased;
            dialled = &mut direct => match dialled {
                Ok(connected) => Ok(connected),
                Err(error) => proxied.await.map_err(|why| both(why, error)),
            },
            dialled = &mut proxied => match dialled {
                Ok(connected) => Ok(connected),
                Err(why) => direct.await.map_err(|error| both(why, error)),
            },
        }
    }

    async fn directly(
        &self,
        protocol: &[u8],
        address: SocketAddr,
        host: &str,
        limit: Duration,
    ) -> Result<(String, TcpConnection), TcpError> {
        let shake = async { self.shake_hands(protocol, host, self.egress.connect(address).await?).await };
        let stream = with_timeout(address, limit, shake).await?;
        self.named(stream).map_err(|source| TcpError::Names { address, source })
    }

    async fn through(
        &self,
        protocol: &[u8],
        detour: &Detour,
        limit: Duration,
    ) -> Result<(String, TcpConnection), String> {
        let stream = detour.open(&self.egress, limit).await.map_err(|error| error.to_string())?;
        let why = match timeout(limit, self.shake_hands(protocol, detour.host(), stream)).await {
            Ok(Ok(stream)) => {
                tracing::debug!("connected to {detour}");
                return self.named(stream).map_err(|error| format!("{detour}: {error}"));
            }
            Ok(Err(error)) => explain_io(&error),
            Err(_) => format!("no answer within {limit:?}"),
        };
        Err(format!("{detour}: {why}; if the proxy inspects TLS, have it except the hub"))
    }

    /// If `host` is an IP address, the hello names nothing, so a proxy goes by the address that it was asked for.
    async fn shake_hands(
        &self,
        protocol: &[u8],
        host: &str,
        stream: TcpStream,
    ) -> io::Result<TlsStream<TcpStream>> {
        if protocol == TUNNEL_ALPN {
            tunnel::limit_unsent(&stream)?;
        }
        let name = ServerName::try_from(host.to_owned()).or_else(|_| ServerName::try_from(HUB_NAME));
        let name = name.map_err(io::Error::other)?;
        let config = tls::caller_over_tcp(&self.identity, protocol).map_err(io::Error::other)?;
        TlsConnector::from(Arc::new(config)).connect(name, stream).await
    }

    fn named(
        &self,
        stream: TlsStream<TcpStream>,
    ) -> Result<(String, TcpConnection), CertificateSubjectError> {
        let node = peer(stream.get_ref().1.peer_certificates()).and_then(node_of)?;
        self.egress.meter.add_tls_handshake();
        Ok((node, TcpConnection(stream.into(), self.egress.meter.clone())))
    }
}

/// Opens the tunnels of one connection.
#[derive(Clone, Debug)]
pub(in crate::transport) struct TunnelDialer {
    pub(in crate::transport) tcp: TcpDialer,
    pub(in crate::transport) destination: Destination,
}

impl TunnelDialer {
    pub(in crate::transport) async fn open(&self, limit: Duration) -> Result<TcpConnection, TcpError> {
        Ok(self.tcp.connect_with(TUNNEL_ALPN, &self.destination, limit).await?.1)
    }
}
