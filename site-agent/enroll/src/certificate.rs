//! Reads certificates and signing requests.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rcgen::{CertificateSigningRequestParams, PublicKeyData};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use wire::UnixMicros;
use wire::transport::CertificateSubject;
use wire::transport::names::{certificate_expiry, subject_of};
use x509_parser::prelude::{FromDer, X509Certificate};

pub use rcgen::SubjectPublicKeyInfo;

/// The validity of certificates that the hub signs.
pub const LIFETIME: Duration = Duration::from_secs(90 * 24 * 3600);
/// Leaves a month for retries before the first warning about the expiry.
const RENEW_BEFORE: Duration = Duration::from_secs(60 * 24 * 3600);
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
        Self::parse(&first_certificate_in_pem(&read_text(file)?)?)
    }

    pub fn is_due(&self, now: UnixMicros) -> bool {
        self.expires.since(now) < RENEW_BEFORE
    }
}

/// The key of a signing request, after checking that its sender has the private key. Requested names are ignored.
pub fn public_key_from_csr(request: &str) -> Result<SubjectPublicKeyInfo> {
    ensure!(request.len() <= REQUEST_BYTES_MAX, "it is longer than {REQUEST_BYTES_MAX} bytes");
    let key = CertificateSigningRequestParams::from_pem(request)?.public_key;
    Ok(SubjectPublicKeyInfo::from_der(&key.subject_public_key_info())?)
}

/// The first certificate in PEM text.
pub fn first_certificate_in_pem(pem: &str) -> Result<CertificateDer<'static>> {
    CertificateDer::from_pem_slice(pem.as_bytes()).context("not a certificate in PEM format")
}

/// Splits PEM text after each certificate.
pub(crate) fn split_pem_certificates(pem: &str) -> impl Iterator<Item = String> {
    pem.split_inclusive("-----END CERTIFICATE-----").map(|one| format!("{}\n", one.trim()))
}

pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>> {
    Ok(X509Certificate::from_der(der).context("not a valid certificate")?.1)
}

pub(crate) fn issued(certificate: &X509Certificate<'_>) -> UnixMicros {
    UnixMicros(certificate.validity().not_before.timestamp().saturating_mul(1_000_000))
}

pub(crate) fn read_text(file: &Path) -> Result<String> {
    std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))
}
