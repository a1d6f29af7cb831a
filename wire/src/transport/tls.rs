//! The rustls configuration of both sides.
//!
//! ring is passed explicitly instead of using a process-wide default. Only TLS 1.3 is allowed, as QUIC
//! requires. Both sides show a certificate.
//!
//! Guarantee: the hub only completes handshakes with a site or another hub node, depending on the protocol;
//! `incoming` checks the certificate before any data is read.
//!
//! Session tickets are disabled: a resumed session doesn't check the certificate again, so an expired or
//! revoked one could be used until the ticket expires. A full handshake costs one more round trip, and
//! reconnecting is rare. Without tickets there is also no 0-RTT data, which could be replayed.

use std::sync::Arc;

use quinn::crypto;
use quinn::crypto::rustls::QuicClientConfig;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::sign::SingleCertAndKey;

use super::certificate_time::CertificateTime;
use super::crypto::{
    ALPN, GATEWAY_ALPN, HOST_ALPN, HUB_ALPN, RELAY_ALPN, RENEWAL_ALPN, TUNNEL_ALPN, TlsError, provider,
};
use super::expiry_only::ExpiryOnlyVerifier;
use super::identity::Identity;
use super::incoming::IncomingHandshakes;
use super::revocation_verifier::RevocationVerifier;
use crate::time::UnixMicros;

/// The hub's TLS configuration for QUIC.
pub fn hub_server_config(identity: &Identity) -> Result<Arc<dyn crypto::ServerConfig>, TlsError> {
    Ok(Arc::new(IncomingHandshakes::new(identity)?))
}

/// A site's TLS configuration for QUIC.
pub fn site_client_config(identity: &Identity) -> Result<QuicClientConfig, TlsError> {
    Ok(QuicClientConfig::try_from(caller(identity, ALPN)?)?)
}

/// The TLS configuration of a hub node that connects to another.
pub fn node_client_config(identity: &Identity) -> Result<QuicClientConfig, TlsError> {
    Ok(QuicClientConfig::try_from(caller(identity, HUB_ALPN)?)?)
}

pub(super) fn relay_client_config(identity: &Identity) -> Result<QuicClientConfig, TlsError> {
    Ok(QuicClientConfig::try_from(caller(identity, RELAY_ALPN)?)?)
}

/// The TLS configuration of a standby host that forwards what it recorded. It shows a hub node's or a
/// site's certificate.
pub fn forwarder_client_config(identity: &Identity) -> Result<QuicClientConfig, TlsError> {
    Ok(QuicClientConfig::try_from(caller(identity, HOST_ALPN)?)?)
}

/// The TLS configuration of a site or hub node that renews its certificate.
pub fn renewal_client_config(identity: &Identity) -> Result<QuicClientConfig, TlsError> {
    Ok(QuicClientConfig::try_from(caller(identity, RENEWAL_ALPN)?)?)
}

/// The TLS configuration of a gateway, which knows that the time is `earliest` or later.
pub(super) fn gateway_client_config(
    identity: &Identity,
    earliest: UnixMicros,
) -> Result<QuicClientConfig, TlsError> {
    let mut config = caller(identity, GATEWAY_ALPN)?;
    config.time_provider = Arc::new(CertificateTime { earliest, is_node: false });
    Ok(QuicClientConfig::try_from(config)?)
}

/// A site's TLS configuration without QUIC.
pub(super) fn site_rustls_config(identity: &Identity) -> Result<rustls::ClientConfig, TlsError> {
    caller(identity, ALPN)
}

pub(super) fn relay_rustls_config(identity: &Identity) -> Result<rustls::ClientConfig, TlsError> {
    caller(identity, RELAY_ALPN)
}

pub(super) fn tunnel_rustls_config(identity: &Identity) -> Result<rustls::ClientConfig, TlsError> {
    caller(identity, TUNNEL_ALPN)
}

fn caller(identity: &Identity, protocol: &[u8]) -> Result<rustls::ClientConfig, TlsError> {
    let time = CertificateTime::of_caller(identity);
    let mut config = rustls::ClientConfig::builder_with_details(provider(), Arc::new(time))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(identity.roots())
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.certified_key())));
    let chain = WebPkiServerVerifier::builder_with_provider(identity.roots(), provider()).build()?;
    let chain: Arc<dyn ServerCertVerifier> =
        if identity.gateway().is_ok() { Arc::new(ExpiryOnlyVerifier(chain)) } else { chain };
    let verifier = RevocationVerifier { chain, identity: identity.clone() };
    config.dangerous().set_certificate_verifier(Arc::new(verifier));
    config.alpn_protocols = vec![protocol.to_vec()];
    config.resumption = Resumption::disabled();
    config.enable_early_data = false;
    Ok(config)
}
