//! The hub's side of TLS handshakes. Sites, hosts and other hub nodes connect to the same socket, each with
//! a protocol of its own.
//!
//! The client names its protocol in its first message and shows its certificate later. rustls reports the
//! first to the resolver of our certificate, and the second to the verifier of theirs. So each handshake
//! has its own configuration, in which the two share the client's protocol.
//!
//! Guarantee: after a successful handshake, the other side is a site for [`ALPN`], a hub node for
//! [`HUB_ALPN`] and [`RELAY_ALPN`], either of them for [`HOST_ALPN`], a gateway for [`GATEWAY_ALPN`], and any of the three for
//! [`RENEWAL_ALPN`] and [`TUNNEL_ALPN`].

use std::sync::{Arc, OnceLock};

use quinn::crypto::rustls::QuicServerConfig;
use quinn_proto::ConnectionId;
use quinn_proto::crypto::{Keys, ServerConfig, Session, UnsupportedVersion};
use quinn_proto::transport_parameters::TransportParameters;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::CryptoProvider;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, NamedGroup, SignatureScheme,
};
use rustls_pki_types::{CertificateDer, UnixTime};

use super::certificate_time::CertificateTime;
use super::identity::Identity;
use super::names::{CertificateSubject, certificate_expiry, subject_of};
use crate::crypto_provider;
use crate::time::UnixMicros;
use crate::transport::crypto::{
    ALPN, GATEWAY_ALPN, HOST_ALPN, HUB_ALPN, RELAY_ALPN, RENEWAL_ALPN, TUNNEL_ALPN, TlsError,
};

/// Creates the configuration for each handshake.
pub(super) struct IncomingHandshakes {
    /// Read at each handshake, because the certificate may have been replaced.
    identity: Identity,
    /// Everything that doesn't depend on the client.
    common: Arc<QuicServerConfig>,
}

/// The kind of client, by the protocol that it asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClientKind {
    Sites,
    Hosts,
    Renewals,
    Gateways,
    Hubs,
    Tunnels,
}

/// Empty until the client's first message has been read.
type SharedClientKind = Arc<OnceLock<ClientKind>>;

/// Tells the protocol that TLS will choose; `None` refuses the client.
type Classify = fn(&ClientHello<'_>) -> Option<ClientKind>;

impl IncomingHandshakes {
    pub(super) fn new(identity: &Identity) -> Result<Self, TlsError> {
        Ok(Self { identity: identity.clone(), common: Arc::new(one_handshake(identity)?) })
    }
}

fn one_handshake(identity: &Identity) -> Result<QuicServerConfig, TlsError> {
    // In the same order as in `quic_client_kind`: a client that offers several protocols is treated as a site.
    let protocols = [ALPN, HOST_ALPN, RENEWAL_ALPN, GATEWAY_ALPN, HUB_ALPN, RELAY_ALPN].map(Vec::from).into();
    Ok(QuicServerConfig::try_from(config(identity, quic_client_kind, protocols)?)?)
}

/// The configuration for TLS over TCP: heartbeats of sites, and beside a QUIC endpoint also tunnels and the relay.
pub(super) fn over_tcp(identity: &Identity, has_tunnels: bool) -> Result<rustls::ServerConfig, TlsError> {
    let protocols = [ALPN].into_iter().chain([TUNNEL_ALPN, RELAY_ALPN].into_iter().filter(|_| has_tunnels));
    config(identity, tcp_client_kind, protocols.map(Vec::from).collect())
}

/// Returns the algorithms without the key exchange on P-384, which a server of rustls chooses whenever it can. That would cost every
/// connection a second hello and many times the CPU time, and all our programs begin with X25519.
fn listener_provider() -> Arc<CryptoProvider> {
    let mut provider = Arc::unwrap_or_clone(crypto_provider());
    provider.kx_groups.retain(|group| group.name() != NamedGroup::secp384r1);
    Arc::new(provider)
}

fn config(
    identity: &Identity,
    classify: Classify,
    protocols: Vec<Vec<u8>>,
) -> Result<rustls::ServerConfig, TlsError> {
    let client_kind = SharedClientKind::default();
    let chain = WebPkiClientVerifier::builder_with_provider(identity.roots(), crypto_provider()).build()?;
    let ours = identity.certified_key();
    let mut config = rustls::ServerConfig::builder_with_details(
        listener_provider(),
        Arc::new(CertificateTime::of_listener()),
    )
    .with_protocol_versions(&[&rustls::version::TLS13])?
    .with_client_cert_verifier(Arc::new(Verifier {
        chain,
        client_kind: client_kind.clone(),
        identity: identity.clone(),
    }))
    .with_cert_resolver(Arc::new(Resolver { ours, classify, client_kind }));
    config.alpn_protocols = protocols;
    config.send_tls13_tickets = 0;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(config)
}

impl ServerConfig for IncomingHandshakes {
    fn initial_keys(&self, version: u32, to: &ConnectionId) -> Result<Keys, UnsupportedVersion> {
        self.common.initial_keys(version, to)
    }

    fn retry_tag(&self, version: u32, to: &ConnectionId, packet: &[u8]) -> [u8; 16] {
        self.common.retry_tag(version, to, packet)
    }

    fn start_session(self: Arc<Self>, version: u32, params: &TransportParameters) -> Box<dyn Session> {
        // This has already succeeded in `new`. If it fails nevertheless, `common` refuses the connection.
        let config = one_handshake(&self.identity);
        config.map_or_else(|_| self.common.clone(), Arc::new).start_session(version, params)
    }
}

/// Returns our certificate, and stores the client's protocol.
#[derive(Debug)]
struct Resolver {
    ours: Arc<CertifiedKey>,
    classify: Classify,
    client_kind: SharedClientKind,
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let client_kind = (self.classify)(&hello)?;
        // The client may have to repeat its first message, but must ask for the same protocol.
        (*self.client_kind.get_or_init(|| client_kind) == client_kind).then(|| self.ours.clone())
    }
}

fn offers(hello: &ClientHello<'_>, protocol: &[u8]) -> bool {
    hello.alpn().is_some_and(|mut offered| offered.any(|name| name == protocol))
}

fn quic_client_kind(hello: &ClientHello<'_>) -> Option<ClientKind> {
    Some(match () {
        () if offers(hello, ALPN) => ClientKind::Sites,
        () if offers(hello, HOST_ALPN) => ClientKind::Hosts,
        () if offers(hello, RENEWAL_ALPN) => ClientKind::Renewals,
        () if offers(hello, GATEWAY_ALPN) => ClientKind::Gateways,
        () => ClientKind::Hubs,
    })
}

fn tcp_client_kind(hello: &ClientHello<'_>) -> Option<ClientKind> {
    match () {
        () if offers(hello, ALPN) => Some(ClientKind::Sites),
        () if offers(hello, TUNNEL_ALPN) => Some(ClientKind::Tunnels),
        () if offers(hello, RELAY_ALPN) => Some(ClientKind::Hubs),
        () => None,
    }
}

/// Checks the certificate chain, and whether the certificate's holder may use the requested protocol. The
/// same authority signs certificates of sites and hub nodes, and neither may impersonate the other.
#[derive(Debug)]
struct Verifier {
    chain: Arc<dyn ClientCertVerifier>,
    identity: Identity,
    client_kind: SharedClientKind,
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chain.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let now = match (self.client_kind.get(), certificate_expiry(end_entity)) {
            // A tunnel may carry a renewal.
            (Some(ClientKind::Renewals | ClientKind::Tunnels), Ok(end)) => {
                now.min(UnixTime::since_unix_epoch(end.since(UnixMicros(0))))
            }
            _ => now,
        };
        let verified = self.chain.verify_client_cert(end_entity, intermediates, now)?;
        self.identity.revoked_issuers().borrow().check(end_entity, intermediates)?;
        match (subject_of(end_entity), self.client_kind.get()) {
            (Ok(CertificateSubject::Site(_)), Some(ClientKind::Sites | ClientKind::Hosts))
            | (Ok(CertificateSubject::Gateway(_)), Some(ClientKind::Gateways))
            | (Ok(_), Some(ClientKind::Renewals | ClientKind::Tunnels))
            | (Ok(CertificateSubject::Hub(_)), Some(ClientKind::Hubs | ClientKind::Hosts)) => Ok(verified),
            (holder, _) => {
                tracing::debug!(
                    ?holder,
                    "rejected a client's certificate: it doesn't match the requested protocol"
                );
                Err(Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure))
            }
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}
