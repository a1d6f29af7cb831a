//! Protocol names for the TLS handshake, and what can go wrong in setting it up.

use quinn::crypto::rustls::NoInitialCipherSuite;
use rustls::Error;
use rustls::server::VerifierBuilderError;

/// The protocol between sites and hub. It only changes with the framing; versions of messages are
/// negotiated in `Hello`.
pub const ALPN: &[u8] = b"holdfast/1";

/// The protocol between hub nodes, on the same port.
pub const HUB_ALPN: &[u8] = b"holdfast-hub/1";

/// The protocol with which hub nodes ask each other for footage and state. It has connections of its own, so that the
/// control log never waits behind video.
pub const RELAY_ALPN: &[u8] = b"holdfast-relay/1";

/// The protocol of a standby host (a hub node, or a site's machine) that forwards what it recorded for
/// another site.
pub const HOST_ALPN: &[u8] = b"holdfast-host/1";

/// The protocol between a camera gateway and a hub node.
pub const GATEWAY_ALPN: &[u8] = b"holdfast-gateway/1";

/// The protocol with which a site or hub node renews its certificate. No other accepts an expired one.
pub const RENEWAL_ALPN: &[u8] = b"holdfast-renew/1";

/// The protocol of a TCP connection that carries QUIC's packets. It gives no rights: the connection inside has its own
/// handshake.
pub(super) const TUNNEL_ALPN: &[u8] = b"holdfast-tunnel/1";

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The authority's certificate can't be used to verify others.
    #[error("the authority's certificate can't be used to verify others: {0}")]
    Authority(#[from] VerifierBuilderError),
    #[error("TLS can't be set up: {0}")]
    Rustls(#[from] Error),
    /// The cryptography library lacks the cipher suite that QUIC starts with.
    #[error("this build has no cipher suite for QUIC: {0}")]
    Suite(#[from] NoInitialCipherSuite),
}
