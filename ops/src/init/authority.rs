//! The certificate files of `holdfast init`. The root signs them directly, and they don't renew themselves.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use enroll::authority::{self, ISSUER_FILES, KeyPair, ROOT_FILES, validity_period};
use wire::transport::CertificateSubject;
use wire::{SiteId, UnixMicros};

use super::files::File;

/// Apple accepts 825 days. They include the day by which a certificate is dated back, and both its first and its last second.
const LIFETIME: Duration = Duration::from_secs(823 * 24 * 3600);

pub(super) const HTTPS: &str = "https.pem";
pub(super) const HTTPS_KEY: &str = "https-key.pem";

pub(super) struct Authority {
    root: authority::CertificateAuthority,
    /// Only in the run that creates the root, so that only the first hub node gets it.
    issuer: Option<authority::CertificateAuthority>,
    validity: Range<UnixMicros>,
}

impl Authority {
    pub(super) fn new(now: UnixMicros) -> Result<Self> {
        let (root, issuer) = authority::CertificateAuthority::create(now)?;
        Ok(Self { root, issuer: Some(issuer), validity: validity_period(LIFETIME, now) })
    }

    /// Reads the authority in `folder`.
    pub(super) fn open(folder: &Path, now: UnixMicros) -> Result<Self> {
        let root = authority::CertificateAuthority::open(folder, ROOT_FILES)?;
        Ok(Self { root, issuer: None, validity: validity_period(LIFETIME, now) })
    }

    pub(super) fn files(&self) -> Vec<File> {
        files_of(&self.root, ROOT_FILES).into_iter().chain(self.issuer_files()).collect()
    }

    fn issuer_files(&self) -> impl Iterator<Item = File> {
        self.issuer.iter().flat_map(|issuer| files_of(issuer, ISSUER_FILES))
    }

    /// The certificate files of a hub node.
    pub(super) fn hub(&self, name: &str) -> Result<Vec<File>> {
        let own = self.leaf("hub", &CertificateSubject::Hub(name.to_owned()), &new_key()?)?;
        Ok(own.into_iter().chain(self.issuer_files()).collect())
    }

    /// The same with an existing key.
    pub(super) fn hub_with_key(&self, name: &str, key: &KeyPair) -> Result<Vec<File>> {
        self.leaf("hub", &CertificateSubject::Hub(name.to_owned()), key)
    }

    /// The certificate files of a site.
    pub(super) fn site(&self, id: &SiteId) -> Result<Vec<File>> {
        self.leaf("site", &CertificateSubject::Site(id.clone()), &new_key()?)
    }

    /// The files with which a daemon serves HTTPS under these names and addresses.
    pub(super) fn https(&self, names: Vec<String>) -> Result<[File; 2]> {
        let key = new_key()?;
        let certificate = self.root.sign_https(names, &key, self.validity.clone())?;
        Ok([File::public(HTTPS, certificate), File::private(HTTPS_KEY, key.serialize_pem())])
    }

    fn leaf(&self, kind: &str, holder: &CertificateSubject, key: &KeyPair) -> Result<Vec<File>> {
        Ok(vec![
            File::public(ROOT_FILES[0], self.root.certificate_pem().to_owned()),
            File::public(format!("{kind}.pem"), self.root.sign_identity(holder, key, self.validity.clone())?),
            File::private(format!("{kind}-key.pem"), key.serialize_pem()),
        ])
    }
}

fn files_of(authority: &authority::CertificateAuthority, [certificate, key]: [&str; 2]) -> [File; 2] {
    [
        File::public(certificate, authority.certificate_pem().to_owned()),
        File::private(key, authority.key_pem()),
    ]
}

fn new_key() -> Result<KeyPair> {
    wire::new_key().context("make a key")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_lasts_no_longer_than_apple_allows() {
        let Range { start, end } = Authority::new(wire::clock::wall()).unwrap().validity;
        assert!(end.since(start) < Duration::from_secs(825 * 24 * 3600));
    }
}
