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

use quinn::crypto::rustls::QuicClientConfig;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::sign::SingleCertAndKey;
use rustls_pki_types::ServerName;

use super::certificate_time::CertificateTime;
use super::crypto::{ALPN, GATEWAY_ALPN, HOST_ALPN, HUB_ALPN, RELAY_ALPN, RENEWAL_ALPN, TlsError};
use super::identity::Identity;
use super::names::HUB_NAME;
use super::revocation_verifier::RevocationVerifier;
use crate::crypto_provider;
use crate::time::UnixMicros;

/// What a connection is for.
#[derive(Clone, Copy, Debug)]
pub enum Protocol {
    Site,
    /// Refuses certificates that expired before `earliest`, whatever this machine's clock says.
    Gateway {
        earliest: UnixMicros,
    },
    Renewal,
    /// Of a standby host that forwards what it recorded. It shows a hub node's or a site's certificate.
    Forwarder,
    Node,
    Relay,
}

/// The TLS configuration for QUIC of whoever connects to a hub node.
pub(super) fn client_config(identity: &Identity, protocol: Protocol) -> Result<QuicClientConfig, TlsError> {
    let name = match protocol {
        Protocol::Site => ALPN,
        Protocol::Gateway { .. } => GATEWAY_ALPN,
        Protocol::Renewal => RENEWAL_ALPN,
        Protocol::Forwarder => HOST_ALPN,
        Protocol::Node => HUB_ALPN,
        Protocol::Relay => RELAY_ALPN,
    };
    let mut config = caller(identity, name, None)?;
    if let Protocol::Gateway { earliest } = protocol {
        config.time_provider = Arc::new(CertificateTime { earliest, is_node: false });
    }
    Ok(QuicClientConfig::try_from(config)?)
}

/// The same without QUIC. It accepts any node of the hub and nobody else, whatever host the hello names.
pub(super) fn caller_over_tcp(
    identity: &Identity,
    protocol: &[u8],
) -> Result<rustls::ClientConfig, TlsError> {
    let any_node =
        ServerName::try_from(HUB_NAME).map_err(|error| rustls::Error::General(error.to_string()))?;
    caller(identity, protocol, Some(any_node))
}

fn caller(
    identity: &Identity,
    protocol: &[u8],
    required_name: Option<ServerName<'static>>,
) -> Result<rustls::ClientConfig, TlsError> {
    let time = CertificateTime::of_caller(identity);
    let mut config = rustls::ClientConfig::builder_with_details(crypto_provider(), Arc::new(time))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(identity.roots())
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.certified_key())));
    let chain = WebPkiServerVerifier::builder_with_provider(identity.roots(), crypto_provider()).build()?;
    let verifier = RevocationVerifier { chain, identity: identity.clone(), required_name };
    config.dangerous().set_certificate_verifier(Arc::new(verifier));
    config.alpn_protocols = vec![protocol.to_vec()];
    config.resumption = Resumption::disabled();
    config.enable_early_data = false;
    Ok(config)
}
