//! Reads certificates and signing requests.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use input::pem::{Pem, PemError};
use rcgen::{CertificateParams, CertificateSigningRequestParams, KeyPair, PublicKeyData};
use wire::UnixMicros;
use wire::transport::CertificateSubject;
use wire::transport::names::{certificate_expiry, subject_of};
use x509_parser::prelude::{FromDer, X509Certificate};

pub use rcgen::SubjectPublicKeyInfo;
pub use rustls_pki_types::CertificateDer;

/// The validity of certificates that the hub signs.
pub const LIFETIME: Duration = Duration::from_secs(90 * 24 * 3600);
/// Leaves a month for retries before the first warning about the expiry.
const RENEW_BEFORE: Duration = Duration::from_secs(60 * 24 * 3600);
pub(crate) const ROOT_NAME: &str = "Holdfast CA";
pub(crate) const ISSUER_NAME: &str = "Holdfast issuing CA";
const REQUEST_BYTES_MAX: usize = 8192;

/// The certificate of a site or hub node.
#[derive(Debug)]
pub struct MachineCertificate {
    pub holder: CertificateSubject,
    pub key: SubjectPublicKeyInfo,
    /// The start of its validity. It identifies the machine in revocations, so renewals keep it.
    pub issued: UnixMicros,
    pub expires: UnixMicros,
    /// It was signed by the hub, and not by `holdfast init` or another authority.
    pub is_renewable: bool,
}

impl MachineCertificate {
    /// Doesn't check the signature.
    pub fn parse(der: &CertificateDer<'_>) -> Result<Self> {
        let parsed = parse(der)?;
        let is_renewable = parsed.issuer().iter_common_name().any(|name| name.as_str() == Ok(ISSUER_NAME));
        Ok(Self {
            holder: subject_of(der)?,
            key: SubjectPublicKeyInfo::from_der(parsed.public_key().raw)?,
            issued: issued(&parsed),
            expires: certificate_expiry(der)?,
            is_renewable,
        })
    }

    pub fn read(file: &Path) -> Result<Self> {
        Self::parse(&read_pem(file, Pem::certificates)?.remove(0))
    }

    pub fn is_due(&self, now: UnixMicros) -> bool {
        self.expires.since(now) < RENEW_BEFORE
    }
}

pub fn signing_request(key: &KeyPair) -> Result<String> {
    Ok(CertificateParams::default().serialize_request(key)?.pem()?)
}

/// The key of a signing request, after checking that its sender has the private key. Requested names are ignored.
pub fn public_key_from_csr(request: &str) -> Result<SubjectPublicKeyInfo> {
    ensure!(request.len() <= REQUEST_BYTES_MAX, "it is longer than {REQUEST_BYTES_MAX} bytes");
    let key = CertificateSigningRequestParams::from_pem(request)?.public_key;
    Ok(SubjectPublicKeyInfo::from_der(&key.subject_public_key_info())?)
}

/// Fails unless the first certificate in PEM text is that of an issuing authority.
pub fn check_is_issuer(pem: &str) -> Result<()> {
    let der = first_certificate_in_pem(pem)?;
    let parsed = parse(&der)?;
    let is_named = parsed.subject().iter_common_name().any(|name| name.as_str() == Ok(ISSUER_NAME));
    ensure!(parsed.is_ca() && is_named, "it is not the certificate of an issuing authority");
    Ok(())
}

/// Whether a file has a certificate from a Holdfast authority, which no browser knows. Doesn't check the signature.
pub fn is_of_an_installation(file: &Path) -> bool {
    let is_ours = |parsed: X509Certificate<'_>| {
        parsed.issuer().iter_common_name().any(|name| matches!(name.as_str(), Ok(ROOT_NAME | ISSUER_NAME)))
    };
    read_certificates(file).unwrap_or_default().iter().any(|der| parse(der).is_ok_and(is_ours))
}

/// All certificates in a file.
pub fn read_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>> {
    read_pem(file, Pem::certificates)
}

/// The same as PEM text, without whatever else the file has.
pub fn read_certificate_text(file: &Path) -> Result<String> {
    read_pem(file, |pem| Ok(pem.certificate_texts().collect()))
}

/// The first certificate in PEM text.
pub fn first_certificate_in_pem(pem: &str) -> Result<CertificateDer<'static>> {
    Ok(Pem::parse(pem.as_bytes()).certificates().map_err(|error| anyhow!("it {error}"))?.remove(0))
}

pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>> {
    Ok(X509Certificate::from_der(der).context("not a valid certificate")?.1)
}

pub(crate) fn issued(certificate: &X509Certificate<'_>) -> UnixMicros {
    UnixMicros(certificate.validity().not_before.timestamp().saturating_mul(1_000_000))
}

/// `part` of a file, with an error that names the file.
pub(crate) fn read_pem<T>(file: &Path, part: impl FnOnce(&Pem) -> Result<T, PemError>) -> Result<T> {
    Pem::read(file).and_then(|pem| part(&pem)).map_err(|error| anyhow!("{} {error}", file.display()))
}

pub fn read_key(file: &Path) -> Result<KeyPair> {
    KeyPair::try_from(&read_pem(file, Pem::private_key)?)
        .with_context(|| format!("understand {}", file.display()))
}
