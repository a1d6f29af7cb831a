//! How a session's bytes and packets get here. Each way has a module.

mod multicast;
mod reorder;
mod tcp;
mod tls;
pub(super) mod udp;

use std::net::SocketAddr;

use tokio::io::AsyncWriteExt;
use wire::proto::TunnelKind;

use super::error::RtspError;
use super::transcript::Transcript;
use crate::source::access::tunnel::{ByteStream, CameraEndpoint};
use crate::source::stream::{Stream, uses_tls};

/// Where all connections of one session go, whatever the camera's answers name.
pub(super) struct Route {
    endpoint: CameraEndpoint,
    tunnel_kind: TunnelKind,
    pace: tcp::Pace,
    stream: Stream,
    pub(super) transcript: Transcript,
}

impl Route {
    pub(super) fn new(endpoint: CameraEndpoint, stream: Stream, transcript: Transcript) -> Self {
        Self { endpoint, tunnel_kind: TunnelKind::Rtsp, pace: tcp::Pace::default(), stream, transcript }
    }

    pub(super) fn for_replay(self) -> Self {
        Self { tunnel_kind: TunnelKind::Replay, ..self }
    }

    pub(super) fn is_for_replay(&self) -> bool {
        self.tunnel_kind == TunnelKind::Replay
    }

    /// `None` through a tunnel.
    pub(super) fn address(&self) -> Option<SocketAddr> {
        self.endpoint.address()
    }

    pub(super) async fn open(&self) -> Result<Box<dyn ByteStream>, RtspError> {
        // The other end of a tunnel speaks TLS itself.
        let Some(address) = self.address() else {
            return self.endpoint.connect(self.tunnel_kind).await.map_err(RtspError::Unreachable);
        };
        self.transcript.note(format_args!("connecting to {address}"));
        let connection = tcp::connect(address, self.pace.clone()).await.map_err(RtspError::Unreachable)?;
        if self.uses_tls() {
            tls::secure(connection, &self.stream, &self.transcript).await
        } else {
            Ok(connection)
        }
    }

    pub(super) fn uses_tls(&self) -> bool {
        uses_tls(&self.stream.url)
    }

    pub(super) fn read_in_batches(&self) {
        self.pace.set_batches(true);
    }

    pub(super) fn limit_window(&self, bytes: Option<usize>) {
        self.pace.set_window(bytes);
    }

    pub(super) fn read_at_once(&self) {
        self.pace.set_batches(false);
    }
}

pub(super) async fn write_all(connection: &mut Box<dyn ByteStream>, bytes: &[u8]) -> Result<(), RtspError> {
    connection.write_all(bytes).await.map_err(RtspError::Broken)?;
    connection.flush().await.map_err(RtspError::Broken)
}

/// How the packets of one track come.
pub(super) enum Delivery {
    /// Within the RTSP connection: RTP on this channel, RTCP on the next.
    Interleaved(u8),
    Udp(Box<udp::Receiver>),
}

impl Delivery {
    pub(super) fn has_channel(&self, channel: u8) -> bool {
        matches!(self, Self::Interleaved(rtp) if channel.wrapping_sub(*rtp) < 2)
    }
}
