//! What the daemon's RTSP server tells the API about itself.

use std::net::SocketAddr;

#[derive(Clone, Debug, Default)]
pub enum RtspState {
    #[default]
    Off,
    /// It is configured, but doesn't listen for this reason.
    Down(String),
    Listening(RtspAddresses),
}

#[derive(Clone, Debug, Default)]
pub struct RtspAddresses {
    pub plain: Option<SocketAddr>,
    pub tls: Option<SocketAddr>,
    /// Replaces the listener with its scheme. Behind a proxy that ends TLS there may be none.
    pub public_url: Option<String>,
}
