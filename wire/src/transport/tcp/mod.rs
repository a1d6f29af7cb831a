//! TLS over TCP, for networks that block UDP. It uses the same port number and certificates and gives the
//! same guarantees. A connection carries a site's heartbeats or, as a tunnel, the packets of QUIC. Hub nodes also use it
//! for relayed downloads.

mod dialer;

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::{TlsAcceptor, TlsStream};

use super::hub_socket::Tunnels;
use super::identity::Identity;
use super::incoming;
use super::issuers::CertificateChain;
use super::meter::ByteMeter;
use super::names::{CertificateSubjectError, SiteCertificate, issued, site_certificate, subject_of};
use super::refusal::explain_io;
use crate::transport::crypto::{RELAY_ALPN, TUNNEL_ALPN};
use crate::transport::error::EndpointError;
use crate::transport::runtime::adopt;

pub use dialer::TcpDialer;
pub(super) use dialer::TunnelDialer;

/// Connections waiting to be accepted. After a restart of the hub, all sites connect within a second.
const WAITING: i32 = 1024;

#[derive(Debug, thiserror::Error)]
pub enum TcpError {
    /// The other side didn't answer, or stopped answering during the handshake.
    #[error("{address} didn't answer over TCP within {after:?}")]
    Timeout { address: SocketAddr, after: Duration },
    #[error("{address} over TCP: {}", explain_io(error))]
    Io { address: SocketAddr, error: io::Error },
    /// The certificate belongs to somebody else.
    #[error("{address} over TCP: {source}")]
    Names { address: SocketAddr, source: CertificateSubjectError },
    /// The way through the proxy has failed, and so has the direct one, if there is one.
    #[error("{why}{}", direct.as_ref().map(|error| format!("; without the proxy, {error}")).unwrap_or_default())]
    Proxy { why: String, direct: Option<Box<TcpError>> },
}

impl TcpError {
    /// Did the other side answer and refuse the connection?
    pub fn is_refusal(&self) -> bool {
        match self {
            Self::Timeout { .. } => false,
            // rustls uses `InvalidData`. A closed port doesn't count as a refusal.
            Self::Io { error, .. } => error.kind() == io::ErrorKind::InvalidData,
            Self::Names { .. } => true,
            // What a proxy says must not slow down the attempts on the direct way.
            Self::Proxy { direct, .. } => direct.as_deref().is_some_and(Self::is_refusal),
        }
    }
}

/// The hub's TCP listener.
#[derive(Debug)]
pub struct HubTcpListener {
    pub(super) listener: TcpListener,
    identity: Identity,
    pub(super) tunnels: Option<Arc<Tunnels>>,
    relays: Option<mpsc::Sender<TcpConnection>>,
}

/// An accepted connection before its TLS handshake.
#[derive(Debug)]
pub struct TcpIncoming {
    stream: TcpStream,
    from: SocketAddr,
    identity: Identity,
    tunnels: Option<Arc<Tunnels>>,
    relays: Option<mpsc::Sender<TcpConnection>>,
}

impl HubTcpListener {
    /// Listens for heartbeats only; [`super::bind_hub`] also takes tunnels. `[::]` also listens on IPv4.
    pub fn bind(listen: SocketAddr, identity: &Identity) -> Result<Self, EndpointError> {
        incoming::over_tcp(identity, false)?; // fails early if the identity is invalid
        let socket = listening_socket(listen)?;
        let listener = TcpListener::from_std(socket.into());
        let listener =
            listener.map_err(|source| EndpointError::Socket { what: "TCP", address: listen, source })?;
        Ok(Self { listener, identity: identity.clone(), tunnels: None, relays: None })
    }

    /// The connections that hub nodes open with [`TcpDialer::open_relay`]. Those that find the queue full are closed.
    pub fn relay_connections(&mut self) -> mpsc::Receiver<TcpConnection> {
        let (relays, connections) = mpsc::channel(WAITING as usize);
        self.relays = Some(relays);
        connections
    }

    pub async fn accept(&self) -> io::Result<TcpIncoming> {
        let (stream, from) = self.listener.accept().await?;
        let (tunnels, relays) = (self.tunnels.clone(), self.relays.clone());
        Ok(TcpIncoming { stream, from, identity: self.identity.clone(), tunnels, relays })
    }
}

pub(super) fn listening_socket(listen: SocketAddr) -> Result<Socket, EndpointError> {
    let open = || -> io::Result<Socket> {
        let socket = Socket::new(Domain::for_address(listen), Type::STREAM, Some(Protocol::TCP))?;
        if listen.is_ipv6() {
            socket.set_only_v6(!listen.ip().is_unspecified())?;
        }
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&listen.into())?;
        socket.listen(WAITING)?;
        Ok(socket)
    };
    open().map_err(|source| EndpointError::Socket { what: "TCP", address: listen, source })
}

impl TcpIncoming {
    pub fn from(&self) -> SocketAddr {
        self.from
    }

    /// This hub node's.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Completes the handshake, which identifies the site. `None` for a tunnel or a relay's connection, which others serve.
    pub async fn handshake(
        self,
        limit: Duration,
    ) -> Result<Option<(SiteCertificate, TlsStream<TcpStream>)>, TcpError> {
        let address = self.from;
        let shake = async {
            self.stream.set_nodelay(true)?;
            let config =
                incoming::over_tcp(&self.identity, self.tunnels.is_some()).map_err(io::Error::other)?;
            TlsAcceptor::from(Arc::new(config)).accept(self.stream).await
        };
        let mut stream = with_timeout(address, limit, shake).await?;
        if let Some(tunnels) = &self.tunnels
            && stream.get_ref().1.alpn_protocol() == Some(TUNNEL_ALPN)
        {
            adopt(tunnels.quic.threads(), stream.get_mut().0);
        }
        let tls = stream.get_ref().1;
        let names = |source| TcpError::Names { address, source };
        let shown = peer(tls.peer_certificates()).map_err(names)?;
        if tls.alpn_protocol() == Some(RELAY_ALPN) {
            if let Some(relays) = self.relays {
                drop(relays.try_send(TcpConnection(stream.into(), ByteMeter::default())));
            }
            return Ok(None);
        }
        if let Some(tunnels) = self.tunnels.filter(|_| tls.alpn_protocol() == Some(TUNNEL_ALPN)) {
            let holder = (subject_of(shown).map_err(names)?, issued(shown).map_err(names)?);
            return tunnels
                .serve(holder, stream)
                .map(|()| None)
                .map_err(|error| TcpError::Io { address, error });
        }
        Ok(Some((site_certificate(shown).map_err(names)?, stream.into())))
    }
}

/// A connection to a hub node that is closed properly whenever it is dropped. If the process is killed, it
/// isn't, so the hub can tell the difference.
#[derive(Debug)]
pub struct TcpConnection(TlsStream<TcpStream>, ByteMeter);

impl TcpConnection {
    pub fn peer_chain(&self) -> Result<CertificateChain, CertificateSubjectError> {
        CertificateChain::parse(self.0.get_ref().1.peer_certificates().unwrap_or_default())
    }
}

impl AsFd for TcpConnection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.get_ref().0.as_fd()
    }
}

impl Drop for TcpConnection {
    fn drop(&mut self) {
        // A few bytes. If the kernel doesn't accept them immediately, they are not sent.
        let _ = Pin::new(&mut self.0).poll_shutdown(&mut Context::from_waker(Waker::noop()));
    }
}

impl AsyncRead for TcpConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.0).poll_read(cx, buf);
        self.1.add_tls(buf.filled().len() - before);
        read
    }
}

impl AsyncWrite for TcpConnection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.0).poll_write(cx, buf);
        if let Poll::Ready(Ok(bytes)) = written {
            self.1.add_tls(bytes);
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

fn peer<'a>(
    chain: Option<&'a [CertificateDer<'static>]>,
) -> Result<&'a CertificateDer<'static>, CertificateSubjectError> {
    chain.and_then(<[_]>::first).ok_or(CertificateSubjectError::Missing)
}

async fn with_timeout<T>(
    address: SocketAddr,
    after: Duration,
    shake: impl Future<Output = io::Result<T>>,
) -> Result<T, TcpError> {
    match tokio::time::timeout(after, shake).await {
        Ok(done) => done.map_err(|error| TcpError::Io { address, error }),
        Err(_) => Err(TcpError::Timeout { address, after }),
    }
}
