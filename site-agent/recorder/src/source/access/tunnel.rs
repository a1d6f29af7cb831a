//! Connections to cameras that another machine makes for this one.
//!
//! A tunnel is opened by the name of a stream, and no socket is involved on this side. So no address in a URL or in
//! a camera's answer can lead into this machine's own network. URLs pass unchanged, as digest logins require.

use std::sync::Arc;
use std::{fmt, io};

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use wire::StreamId;
use wire::proto::TunnelKind;

/// A reliable connection to a camera.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> ByteStream for T {}

/// Opens tunnels to the cameras of one site. The machine at the other end is not trusted.
pub trait TunnelDialer: Send + Sync {
    /// Unique among all sites. Failed logins are counted under this name: sites share addresses and passwords, and
    /// one must not use up the attempts of another.
    fn name(&self) -> &str;
    /// Whether it is known from another source that the camera needs its password in plain text.
    fn allows_plaintext_login(&self, stream: &StreamId) -> bool;
    /// Whether the other end is known to open tunnels to this stream. One probe then speaks for all such streams of a device.
    fn passes(&self, _: &StreamId) -> bool {
        false
    }
    /// Whether tunnels to the card of this stream's camera would be opened.
    fn passes_replay(&self, stream: &StreamId) -> bool;
    /// The caller sets the timeout.
    fn open(
        &self,
        stream: &StreamId,
        kind: TunnelKind,
    ) -> BoxFuture<'static, io::Result<Box<dyn ByteStream>>>;
}

impl PartialEq for dyn TunnelDialer {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl Eq for dyn TunnelDialer {}

impl fmt::Debug for dyn TunnelDialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Where the connections of one session go.
#[derive(Clone, Debug)]
pub(crate) enum CameraEndpoint {
    Socket(std::net::SocketAddr),
    Tunnel(Arc<dyn TunnelDialer>, StreamId),
}

impl CameraEndpoint {
    pub(crate) async fn connect(&self, kind: TunnelKind) -> io::Result<Box<dyn ByteStream>> {
        match self {
            Self::Socket(address) => {
                let connection = tokio::net::TcpStream::connect(address).await?;
                connection.set_nodelay(true)?;
                Ok(Box::new(connection))
            }
            Self::Tunnel(dialer, stream) => dialer.open(stream, kind).await,
        }
    }

    /// `None` for a tunnel.
    pub(crate) fn address(&self) -> Option<std::net::SocketAddr> {
        match self {
            Self::Socket(address) => Some(*address),
            Self::Tunnel(..) => None,
        }
    }
}
