//! The certificate authorities of an installation: a root that can stay offline, and issuing authorities on hub nodes.
//!
//! Keys are ECDSA P-256. A certificate identifies a site or a hub node by a DNS name that doesn't need to
//! exist in any DNS.

use std::net::IpAddr;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use input::pem::Pem;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyUsagePurpose,
    PublicKeyData, SerialNumber,
};
use rustls_pki_types::{CertificateDer, ServerName};
use time::OffsetDateTime;
use wire::transport::names::certificate_expiry;
use wire::transport::{
    CERTIFICATE_BACKDATE, CertificateSubject, gateway_dns_name, hub_dns_names, issuer_id, site_dns_name,
};
use wire::{IssuerId, UnixMicros};
use x509_parser::extensions::GeneralName;

use crate::certificate::{
    self, ISSUER_NAME, LIFETIME, ROOT_NAME, first_certificate_in_pem, read_key, read_pem,
};
use crate::messages::Certificates;

pub use rcgen::KeyPair;

/// The file names of certificate and key.
pub const ROOT_FILES: [&str; 2] = ["ca.pem", "ca-key.pem"];
pub const ISSUER_FILES: [&str; 2] = ["issuer.pem", "issuer-key.pem"];

/// Ten years.
const AUTHORITY_LIFETIME: Duration = Duration::from_secs(3653 * 24 * 3600);
const LOCAL_NAMES: [&str; 2] = ["localhost", "127.0.0.1"];

pub struct CertificateAuthority {
    certificate: String,
    signer: Issuer<'static, KeyPair>,
}

impl CertificateAuthority {
    /// Creates a root and its issuing authority, which expire together.
    pub fn create(now: UnixMicros) -> Result<(Self, Self)> {
        let root = Self::new(ROOT_NAME, None, now).context("create the root authority")?;
        let issuer = Self::new(ISSUER_NAME, Some(&root), now).context("create the issuing authority")?;
        Ok((root, issuer))
    }

    fn new(name: &str, parent: Option<&Self>, now: UnixMicros) -> Result<Self> {
        let key = wire::new_key()?;
        let params =
            authority_params(name, parent.is_none().into(), validity_period(AUTHORITY_LIFETIME, now))?;
        let certificate = match parent {
            Some(parent) => params.signed_by(&key, &parent.signer),
            None => params.self_signed(&key),
        };
        Ok(Self { certificate: certificate?.pem(), signer: Issuer::new(params, key) })
    }

    pub fn open(folder: &Path, files: [&str; 2]) -> Result<Self> {
        let certificate = certificate::read_certificate_text(&folder.join(files[0]))?;
        let key = read_key(&folder.join(files[1]))?;
        let der =
            first_certificate_in_pem(&certificate).with_context(|| format!("understand {}", files[0]))?;
        let fits = certificate::parse(&der)?.public_key().raw == key.subject_public_key_info();
        ensure!(fits, "{} and {} in {} don't belong together", files[0], files[1], folder.display());
        Ok(Self { signer: Issuer::from_ca_cert_der(&der, key)?, certificate })
    }

    /// The one of several certificates that is for `key`.
    pub fn with_key(certificates: &str, key: KeyPair) -> Result<Self> {
        let fitting = |text: String| {
            let der = first_certificate_in_pem(&text).ok()?;
            let fits = certificate::parse(&der).ok()?.public_key().raw == key.subject_public_key_info();
            fits.then_some((text, der))
        };
        let found = Pem::parse(certificates.as_bytes()).certificate_texts().find_map(fitting);
        let (certificate, der) = found.context("no certificate is for this key")?;
        Ok(Self { signer: Issuer::from_ca_cert_der(&der, key)?, certificate })
    }

    /// The certificate of another issuing authority of this root. It is as old as the root, for machines whose clock is
    /// stuck at the date of their own certificate.
    pub fn sign_issuer(&self, key: &impl PublicKeyData) -> Result<String> {
        let expires = certificate_expiry(&first_certificate_in_pem(&self.certificate)?)?;
        let params = authority_params(ISSUER_NAME, 0, self.issued()?..expires)?;
        Ok(params.signed_by(key, &self.signer).context("sign the issuer")?.pem())
    }

    pub fn id(&self) -> Result<IssuerId> {
        Ok(issuer_id(&first_certificate_in_pem(&self.certificate)?)?)
    }

    pub fn certificate_pem(&self) -> &str {
        &self.certificate
    }

    pub fn key_pem(&self) -> String {
        self.signer.key().serialize_pem()
    }

    /// The start of its own validity.
    pub fn issued(&self) -> Result<UnixMicros> {
        Ok(certificate::issued(&certificate::parse(&first_certificate_in_pem(&self.certificate)?)?))
    }

    /// The root that signed this authority. While a root is being replaced, the file has several.
    pub fn find_root_certificate(&self, file: &Path) -> Result<String> {
        let own = first_certificate_in_pem(&self.certificate)?;
        let own = certificate::parse(&own)?;
        let verify = |root: &str| -> Result<()> {
            Ok(own
                .verify_signature(Some(certificate::parse(&first_certificate_in_pem(root)?)?.public_key()))?)
        };
        let root = read_pem(file, |pem| Ok(pem.certificate_texts().find(|root| verify(root).is_ok())))?;
        root.with_context(|| {
            format!("{} wasn't signed by an authority in {}", ISSUER_FILES[0], file.display())
        })
    }

    /// Both certificates of a machine, each followed by this authority's. They expire [`LIFETIME`] after `now`.
    pub fn issue(
        &self,
        (holder, key): (&CertificateSubject, &impl PublicKeyData),
        issued: UnixMicros,
        https_names: &[String],
        now: UnixMicros,
    ) -> Result<Certificates> {
        https_names.iter().try_for_each(|name| check_https_name(name))?;
        let names = LOCAL_NAMES.map(String::from).into_iter().chain(https_names.iter().cloned());
        Ok(Certificates {
            identity: self.sign_identity(holder, key, issued..now + LIFETIME)? + &self.certificate,
            https: self.sign_https(names.collect(), key, validity_period(LIFETIME, now))? + &self.certificate,
        })
    }

    pub fn sign_identity(
        &self,
        holder: &CertificateSubject,
        key: &impl PublicKeyData,
        validity: Range<UnixMicros>,
    ) -> Result<String> {
        let (name, names, usages) = match holder {
            CertificateSubject::Site(site) => (site.as_str(), vec![site_dns_name(site)], vec![ClientAuth]),
            CertificateSubject::Gateway(gateway) => {
                (gateway.name.as_str(), vec![gateway_dns_name(gateway)], vec![ClientAuth])
            }
            // It accepts connections from sites, and connects to other hub nodes.
            CertificateSubject::Hub(node) => {
                let names = hub_dns_names(node).context("name the hub node")?;
                (node.as_str(), names.to_vec(), vec![ServerAuth, ClientAuth])
            }
        };
        self.sign(params(name, names, validity)?, usages, key)
    }

    pub fn sign_https(
        &self,
        names: Vec<String>,
        key: &impl PublicKeyData,
        validity: Range<UnixMicros>,
    ) -> Result<String> {
        self.sign(params("Holdfast", names, validity)?, vec![ServerAuth], key)
    }

    fn sign(
        &self,
        mut params: CertificateParams,
        usages: Vec<ExtendedKeyUsagePurpose>,
        key: &impl PublicKeyData,
    ) -> Result<String> {
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = usages;
        Ok(params.signed_by(key, &self.signer).context("sign a certificate")?.pem())
    }
}

/// Begins a little before `now`, since other clocks may be behind.
pub fn validity_period(lifetime: Duration, now: UnixMicros) -> Range<UnixMicros> {
    now - CERTIFICATE_BACKDATE..now + lifetime
}

/// Names under `holdfast.internal` are refused: a certificate with one would pass for that of a hub node.
pub fn check_https_name(name: &str) -> Result<()> {
    let shown = input::url::without_passwords(name);
    ensure!(
        ServerName::try_from(name).is_ok(),
        "{shown:?} is not a host name or an IP address, without https:// and a port"
    );
    let is_reserved = name.to_ascii_lowercase().trim_end_matches('.').ends_with("holdfast.internal");
    ensure!(!is_reserved, "{name} is reserved: use a name in your own domain, or an IP address");
    Ok(())
}

/// The host names and IP addresses in a certificate file.
pub fn read_subject_alt_names(file: &Path) -> Result<Vec<String>> {
    subject_alt_names(&read_pem(file, Pem::certificates)?.remove(0))
}

pub fn subject_alt_names(der: &CertificateDer<'_>) -> Result<Vec<String>> {
    let parsed = certificate::parse(der)?;
    let text = |name: &GeneralName<'_>| match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            Some(v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?.to_string())
        }
        _ => None,
    };
    let names = parsed.subject_alternative_name()?;
    Ok(names.iter().flat_map(|names| &names.value.general_names).filter_map(text).collect())
}

/// `depth` is how many levels of authorities may be below it.
fn authority_params(name: &str, depth: u8, validity: Range<UnixMicros>) -> Result<CertificateParams> {
    let mut params = params(name, Vec::new(), validity)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(depth));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn params(name: &str, dns_names: Vec<String>, validity: Range<UnixMicros>) -> Result<CertificateParams> {
    let mut params = CertificateParams::new(dns_names).context("put names into a certificate")?;
    (params.not_before, params.not_after) = (date(validity.start)?, date(validity.end)?);
    // The default is derived from the key, and browsers reject a second certificate with the same number.
    params.serial_number = Some(SerialNumber::from_slice(&wire::clock::random_id()));
    params.use_authority_key_identifier_extension = true;
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}

fn date(at: UnixMicros) -> Result<OffsetDateTime> {
    let nanos = i128::from(at.0) * 1000;
    OffsetDateTime::from_unix_timestamp_nanos(nanos).context("read the clock: it is out of range")
}
