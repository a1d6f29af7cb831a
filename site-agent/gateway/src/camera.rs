//! Connects to a camera, and only to the device that the recorder has listed.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use wire::camera_tls::{self, HandshakeError};

use crate::network::LocalNetwork;
use crate::refusal::{Refusal, RefusalCode};
use crate::shared::NodeLink;
use crate::state::TunnelDestination;

/// For connecting, and again for TLS.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// Without a limit, the kernel would queue megabytes for each camera while the uplink is full.
const SOCKET_BUFFER_BYTES: u32 = 128 << 10;

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

pub(crate) type CameraConnection = Box<dyn Duplex>;

/// TLS ends here, so that the filter sees every request.
pub(crate) async fn connect(
    link: &NodeLink,
    destination: &TunnelDestination,
) -> Result<CameraConnection, Refusal> {
    let socket = open_socket(link, destination).await?;
    let Some(pinned) = destination.certificate else { return Ok(Box::new(socket)) };
    let address = destination.address;
    match timeout(STEP_TIMEOUT, camera_tls::handshake(socket)).await.unwrap_or(Err(HandshakeError::Broken)) {
        Ok((stream, shown)) if shown == pinned => Ok(Box::new(stream)),
        Ok(_) => Err(Refusal::new(
            RefusalCode::WrongCertificate,
            format!("the device at {address} shows another certificate than the recorder has pinned"),
        )),
        Err(error) => {
            Err(Refusal::new(RefusalCode::CameraUnreachable, format!("the camera at {address} {error}")))
        }
    }
}

async fn open_socket(link: &NodeLink, destination: &TunnelDestination) -> Result<TcpStream, Refusal> {
    let TunnelDestination { address, mac, .. } = *destination;
    LocalNetwork::read()?.check_camera(address, mac, &link.gateway.config.camera_networks)?;
    let connecting = async {
        let socket = TcpSocket::new_v4()?;
        socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
        socket.set_nodelay(true)?;
        timeout(STEP_TIMEOUT, socket.connect(address)).await?
    };
    let failed = |code, error: io::Error| {
        Refusal::new(code, format!("the gateway can't connect to {address}: {error}"))
    };
    match connecting.await {
        Err(error) if error.kind() != io::ErrorKind::ConnectionRefused => {
            Err(failed(RefusalCode::CameraUnreachable, error))
        }
        answered => {
            LocalNetwork::read()?.check_device(address, mac)?;
            answered.map_err(|error| failed(RefusalCode::CameraPortClosed, error))
        }
    }
}
