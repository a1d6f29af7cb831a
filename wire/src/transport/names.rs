//! Reads from a certificate which site or hub node it belongs to. Only its DNS names count.
//!
//! A site's certificate has one name under `site.holdfast.internal`. A hub node's has one under
//! `hub.holdfast.internal`, and [`HUB_NAME`]. Sites ask for the latter, whatever address they connect to,
//! so a hub can move without new certificates. The names are never looked up in DNS.
//! A gateway's has `NAME.SITE.gateway.holdfast.internal`.
//!
//! Guarantee: a certificate belongs to exactly one site, gateway or hub node. Ambiguous ones are rejected.

use std::fmt;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

use crate::id::{NameError, SiteId, check_slug};
use crate::time::UnixMicros;

/// `holdfast init` issues certificates that are valid since this long ago, because the other side's clock
/// may be behind.
pub const CERTIFICATE_BACKDATE: Duration = Duration::from_secs(24 * 3600);

/// The server name that sites ask for. The certificate of every hub node contains it.
pub const HUB_NAME: &str = "hub.holdfast.internal";

const SITE_SUFFIX: &str = ".site.holdfast.internal";

const GATEWAY_SUFFIX: &str = ".gateway.holdfast.internal";

const HUB_SUFFIX: &str = ".hub.holdfast.internal";

/// Why a certificate can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateSubjectError {
    #[error("can't read the certificate ({0}): create a new one with `holdfast init`")]
    Unreadable(String),
    #[error(
        "the certificate belongs to neither a site nor a hub (its names: {0}): create one with `holdfast init`"
    )]
    NotOurs(String),
    #[error("the certificate belongs to more than one site or hub node ({0}): create a certificate for each")]
    Ambiguous(String),
    /// A hub's certificate where a site's is needed.
    #[error("the certificate belongs to hub node `{0}`, but a site's is needed")]
    NotASite(String),
    /// A site's certificate where a hub node's is needed.
    #[error("the certificate belongs to site `{0}`, but a hub node's is needed")]
    NotAHub(SiteId),
    #[error("the certificate belongs to gateway `{0}`, which may only carry camera connections")]
    OfAGateway(GatewayId),
    #[error("the certificate isn't a gateway's: get one with `holdfast-gateway join`")]
    NotAGateway,
    /// The name has the right suffix, but the rest isn't a valid name.
    #[error("the certificate has an invalid name, `{name}`: {source}")]
    NotASlug { name: String, source: NameError },
    #[error("the other side sent no certificate")]
    Missing,
}

/// The owner of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificateSubject {
    Site(SiteId),
    Hub(String),
    Gateway(GatewayId),
}

/// Such as `site shop-1`. Fingerprints of machines depend on these words.
impl fmt::Display for CertificateSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Site(site) => write!(f, "site {site}"),
            Self::Hub(node) => write!(f, "node {node}"),
            Self::Gateway(gateway) => write!(f, "gateway {gateway}"),
        }
    }
}

/// A camera gateway. Its name is unique within its site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GatewayId {
    pub site: SiteId,
    pub name: String,
}

impl GatewayId {
    pub fn new(site: SiteId, name: &str) -> Result<Self, NameError> {
        check_slug(name)?;
        Ok(Self { site, name: name.to_owned() })
    }
}

impl fmt::Display for GatewayId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.site, self.name)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayCertificate {
    pub site: SiteId,
    pub name: String,
    /// As in [`SiteCertificate`].
    pub issued: UnixMicros,
}

/// A site's certificate. A site gets new ones over time, and the hub may trust newer but not older ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteCertificate {
    pub site: SiteId,
    /// Start of validity, in whole seconds, by the clock of the machine that signed it. For `holdfast
    /// init`, this is [`CERTIFICATE_BACKDATE`] before it was signed.
    pub issued: UnixMicros,
}

pub fn gateway_dns_name(gateway: &GatewayId) -> String {
    format!("{}.{}{GATEWAY_SUFFIX}", gateway.name, gateway.site)
}

pub fn site_dns_name(site: &SiteId) -> String {
    format!("{site}{SITE_SUFFIX}")
}

/// The DNS names in a hub node's certificate.
pub fn hub_dns_names(node: &str) -> Result<[String; 2], NameError> {
    check_slug(node)?;
    Ok([format!("{node}{HUB_SUFFIX}"), HUB_NAME.to_owned()])
}

/// The owner of a certificate. The signature isn't checked here, but in the handshake.
pub fn subject_of(cert: &CertificateDer<'_>) -> Result<CertificateSubject, CertificateSubjectError> {
    let cert = webpki::EndEntityCert::try_from(cert)
        .map_err(|error| CertificateSubjectError::Unreadable(error.to_string()))?;
    let names: Vec<&str> = cert.valid_dns_names().collect();
    let all = || if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    let mut holders = Vec::new();
    let mut says_hub = false;
    for name in &names {
        // DNS names ignore case, but our names are lower-case: `TILL.Site…` is recognized and then
        // rejected.
        let lower = name.to_ascii_lowercase();
        if lower == HUB_NAME {
            says_hub = true;
        } else if lower.ends_with(SITE_SUFFIX) {
            let slug = &name[..name.len() - SITE_SUFFIX.len()];
            holders.push(CertificateSubject::Site(SiteId::new(slug).map_err(|error| unusable(name, error))?));
        } else if lower.ends_with(GATEWAY_SUFFIX) {
            let labels = &name[..name.len() - GATEWAY_SUFFIX.len()];
            let (gateway, site) = labels.split_once('.').unwrap_or((labels, ""));
            let id = SiteId::new(site).and_then(|site| GatewayId::new(site, gateway));
            holders.push(CertificateSubject::Gateway(id.map_err(|error| unusable(name, error))?));
        } else if lower.ends_with(HUB_SUFFIX) {
            let slug = &name[..name.len() - HUB_SUFFIX.len()];
            check_slug(slug).map_err(|error| unusable(name, error))?;
            holders.push(CertificateSubject::Hub(slug.to_owned()));
        }
    }
    match (holders.pop(), says_hub) {
        (None, _) => Err(CertificateSubjectError::NotOurs(all())),
        (Some(_), _) if !holders.is_empty() => Err(CertificateSubjectError::Ambiguous(all())),
        (Some(CertificateSubject::Site(_) | CertificateSubject::Gateway(_)), true) => {
            Err(CertificateSubjectError::Ambiguous(all()))
        }
        (Some(CertificateSubject::Hub(_)), false) => Err(CertificateSubjectError::NotOurs(all())),
        (Some(holder), _) => Ok(holder),
    }
}

fn unusable(name: &str, source: NameError) -> CertificateSubjectError {
    CertificateSubjectError::NotASlug { name: name.to_owned(), source }
}

/// Fails for a hub's certificate.
pub fn site_of(cert: &CertificateDer<'_>) -> Result<SiteId, CertificateSubjectError> {
    match subject_of(cert)? {
        CertificateSubject::Site(site) => Ok(site),
        CertificateSubject::Hub(node) => Err(CertificateSubjectError::NotASite(node)),
        CertificateSubject::Gateway(gateway) => Err(CertificateSubjectError::OfAGateway(gateway)),
    }
}

/// Fails for a hub's certificate.
pub fn site_certificate(cert: &CertificateDer<'_>) -> Result<SiteCertificate, CertificateSubjectError> {
    Ok(SiteCertificate { site: site_of(cert)?, issued: issued(cert)? })
}

pub(super) fn issued(cert: &CertificateDer<'_>) -> Result<UnixMicros, CertificateSubjectError> {
    Ok(validity(cert)?.0)
}

/// End of validity, in whole seconds.
pub fn certificate_expiry(cert: &CertificateDer<'_>) -> Result<UnixMicros, CertificateSubjectError> {
    Ok(validity(cert)?.1)
}

fn validity(cert: &CertificateDer<'_>) -> Result<(UnixMicros, UnixMicros), CertificateSubjectError> {
    let (_, cert) = X509Certificate::from_der(cert)
        .map_err(|error| CertificateSubjectError::Unreadable(error.to_string()))?;
    let micros = |time: ASN1Time| UnixMicros(time.timestamp().saturating_mul(1_000_000));
    Ok((micros(cert.validity().not_before), micros(cert.validity().not_after)))
}

/// Fails for a site's certificate.
pub fn node_of(cert: &CertificateDer<'_>) -> Result<String, CertificateSubjectError> {
    match subject_of(cert)? {
        CertificateSubject::Hub(node) => Ok(node),
        CertificateSubject::Site(site) => Err(CertificateSubjectError::NotAHub(site)),
        CertificateSubject::Gateway(gateway) => Err(CertificateSubjectError::OfAGateway(gateway)),
    }
}

/// The certificate of the site at the other end of a connection.
pub fn peer_site(connection: &quinn::Connection) -> Result<SiteCertificate, CertificateSubjectError> {
    site_certificate(&peer_certificate(connection)?)
}

/// The certificate of the gateway at the other end of a connection.
pub fn peer_gateway(connection: &quinn::Connection) -> Result<GatewayCertificate, CertificateSubjectError> {
    match peer_subject(connection)? {
        (CertificateSubject::Gateway(GatewayId { site, name }), issued) => {
            Ok(GatewayCertificate { site, name, issued })
        }
        _ => Err(CertificateSubjectError::NotAGateway),
    }
}

/// The hub node at the other end of a connection.
pub fn peer_node(connection: &quinn::Connection) -> Result<String, CertificateSubjectError> {
    node_of(&peer_certificate(connection)?)
}

/// The owner of the certificate at the other end of a connection, and when it was issued.
pub fn peer_subject(
    connection: &quinn::Connection,
) -> Result<(CertificateSubject, UnixMicros), CertificateSubjectError> {
    let cert = peer_certificate(connection)?;
    Ok((subject_of(&cert)?, issued(&cert)?))
}

/// When the certificate at the other end of a connection expires.
pub fn peer_certificate_expiry(
    connection: &quinn::Connection,
) -> Result<UnixMicros, CertificateSubjectError> {
    certificate_expiry(&peer_certificate(connection)?)
}

fn peer_certificate(
    connection: &quinn::Connection,
) -> Result<CertificateDer<'static>, CertificateSubjectError> {
    peer_certificates(connection)?.into_iter().next().ok_or(CertificateSubjectError::Missing)
}

/// The certificate at the other end of a connection, followed by those of its issuers.
pub fn peer_certificates(
    connection: &quinn::Connection,
) -> Result<Vec<CertificateDer<'static>>, CertificateSubjectError> {
    let identity = connection.peer_identity().ok_or(CertificateSubjectError::Missing)?;
    let chain =
        identity.downcast::<Vec<CertificateDer<'static>>>().map_err(|_| CertificateSubjectError::Missing)?;
    Ok(*chain)
}
