//! QUIC with mutual TLS, between sites and the hub and between hub nodes.
//!
//! One private certificate authority signs all certificates. [`identity`] loads and checks them, [`names`]
//! reads who they belong to, `issuers` knows which issuers are revoked,
//! [`tls`] configures rustls, `incoming` handles incoming handshakes at the hub,
//! [`settings`] has all parameters with their reasons, [`endpoint`] opens sockets and connections,
//! [`egress`] selects network interfaces, `meter` counts their bytes, [`runtime`] has the threads for QUIC, `lanes` lets several read a hub's port,
//! `backlog` notices that they fall behind, [`tcp`] is TLS over TCP for
//! networks that block UDP, `stateless_reset` lets a restarted hub end its old connections, `silence` detects when a
//! path works again, and [`refusal`] explains failed handshakes.
//!
//! Where UDP is blocked, QUIC's packets go through a [`tunnel`] over TCP. `fallback` dials both ways and moves a connection
//! between them, `hub_socket` is the other end, and `carrier` tells which is in use.
//!
//! Where TCP is blocked too, it goes through a web `proxy`. A [`Destination`] says which of these ways lead to a node.
//!
//! Guarantees: TLS 1.3, and one of the protocols `holdfast/1`, `holdfast-hub/1` (between hub nodes),
//! `holdfast-host/1` (from standby hosts), `holdfast-gateway/1` and `holdfast-renew/1` (for certificates).
//! The hub knows the name of the site or node at the other end of
//! each connection. A site only talks to hubs of its own authority, whatever address it has connected to.
//!
//! This module never dials a lost connection again: callers decide when.

mod backlog;
mod buffers;
mod carrier;
mod certificate_time;
mod crypto;
mod destination;
pub mod egress;
pub mod endpoint;
mod error;
mod fallback;
mod gathering;
mod hub_socket;
pub mod identity;
mod incoming;
mod issuers;
mod lanes;
mod meter;
pub mod names;
mod paced_socket;
mod proxy;
pub mod refusal;
mod revocation_verifier;
pub mod runtime;
pub mod settings;
mod silence;
mod stateless_reset;
pub mod tcp;
pub mod tls;
pub mod tunnel;

#[cfg(test)]
mod tests;

pub use crate::transport::crypto::{
    ALPN, GATEWAY_ALPN, HOST_ALPN, HUB_ALPN, RELAY_ALPN, RENEWAL_ALPN, TlsError,
};
pub use crate::transport::error::EndpointError;
pub use backlog::Backlogs;
pub use carrier::{Carrier, peer_address};
pub use destination::Destination;
pub use egress::Egress;
pub use endpoint::{
    ConnectError, bind_client_endpoint, bind_hub, bind_hub_endpoint, bind_site_endpoint, can_listen, connect,
    connect_node, is_forwarder_connection, is_gateway_connection, is_relay_connection, is_renewal_connection,
    quic_config,
};
pub use fallback::{HubConnection, HubDialer};
pub use identity::{CertificateSubject, Identity, IdentityError};
pub use issuers::{CertificateChain, ISSUERS_MAX, RevokedIssuers, issuer_id};
pub use lanes::{HubEndpoints, is_on_nodes_lane};
pub use meter::ByteMeter;
pub use names::{
    CERTIFICATE_BACKDATE, CertificateSubjectError, GatewayCertificate, GatewayId, HUB_NAME, SiteCertificate,
    gateway_dns_name, hub_dns_names, node_of, peer_certificate_expiry, peer_gateway, peer_node, peer_site,
    peer_subject, site_certificate, site_dns_name, site_of,
};
pub use proxy::{Detour, Proxy, ProxyAnswer, ProxyError, ProxyRefusal};
pub use refusal::explain;
pub use runtime::{QuicHandle, QuicThreads, adopt};
pub use settings::{CongestionAlgorithm, TransportSettings};
pub use silence::probe_when_silent;
pub use tcp::{HubTcpListener, TcpConnection, TcpDialer, TcpError, TcpIncoming};
pub use tls::Protocol;
