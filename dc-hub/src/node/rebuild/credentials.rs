//! The certificates and secrets of the rebuilt node. Sites trust whatever the root has signed, so they need no change.
//!
//! A file that is on the machine already is never replaced.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use custody::storage::backups::content::NodeFiles;
use decide::control::ControlState;
use enroll::authority::{CertificateAuthority, ISSUER_FILES, KeyPair, check_https_name, subject_alt_names};
use enroll::certificate::{CertificateDer, MachineCertificate, read_certificates, read_key};
use enroll::install::https_certificate_path;
use input::pem::Pem;
use wire::transport::{CertificateChain, CertificateSubject};

use super::draft::Outline;

pub(super) struct Credentials<'a> {
    pub name: &'a str,
    /// The host in its address.
    pub host: Option<String>,
    pub outline: &'a Outline,
    pub state: &'a ControlState,
    /// The node that it replaces, or else the first one.
    pub earlier: &'a NodeFiles,
    pub nodes: &'a [NodeFiles],
}

type NewFiles = Vec<(PathBuf, Vec<u8>)>;

impl Credentials<'_> {
    /// The files that the machine lacks.
    pub(super) fn missing(&self) -> Result<NewFiles> {
        let (outline, identity, issuer) = (self.outline, &self.outline.identity, self.issuer());
        let mut files = NewFiles::new();
        self.check_root()?;
        if !identity.certificate.exists() && !self.takes_earlier_certificate(issuer.is_some()) {
            files = self.issue(issuer.as_ref().with_context(|| {
                format!(
                    "the backups have no certificate for {} and no issuer that could sign one: create one with `holdfast \
                     init`, and put it at {}",
                    self.name,
                    identity.certificate.display()
                )
            })?)?;
        }
        if let Some(issuer) = &issuer {
            let [certificate, key] = ISSUER_FILES.map(|file| identity.key.with_file_name(file));
            if !key.exists() {
                files
                    .extend([(certificate, issuer.certificate_pem().into()), (key, issuer.key_pem().into())]);
            }
        }
        let named = [
            ("identity.ca", Some(&identity.ca)),
            ("identity.key", Some(&identity.key)),
            ("identity.certificate", Some(&identity.certificate)),
            ("http.key", outline.https_key.as_ref()),
            ("http.certificate", outline.https_certificate.as_ref()),
            ("openid.secret_file", outline.openid_secret.as_ref()),
        ];
        for (key, path) in named {
            let path = path.filter(|path| files.iter().all(|(known, _)| known != *path));
            files.extend(path.cloned().zip(self.earlier.file(key)));
        }
        files.retain(|(path, _)| !path.exists());
        Ok(files)
    }

    /// One that the hub didn't sign lasts for years, and may lie where the daemon couldn't renew it.
    fn takes_earlier_certificate(&self, has_issuer: bool) -> bool {
        let chain = self.earlier_certificates("identity.certificate");
        let Some(own) = chain.first().and_then(|first| MachineCertificate::parse(first).ok()) else {
            return false;
        };
        let is_revoked =
            |chain: CertificateChain| chain.issuers.iter().any(|id| self.state.issuers().is_revoked(*id));
        let is_usable = own.holder == CertificateSubject::Hub(self.name.to_owned())
            && own.expires > wire::clock::wall()
            && !CertificateChain::parse(&chain).is_ok_and(is_revoked);
        is_usable && !(has_issuer && own.is_renewable)
    }

    fn issuer(&self) -> Option<CertificateAuthority> {
        let of_nodes =
            std::iter::once(self.earlier).chain(self.nodes).filter_map(|node| node.issuer.as_ref());
        of_nodes
            .filter_map(|files| {
                CertificateAuthority::with_key(&files.certificate, KeyPair::from_pem(&files.key).ok()?).ok()
            })
            .find(|issuer| issuer.id().is_ok_and(|id| !self.state.issuers().is_revoked(id)))
    }

    fn issue(&self, issuer: &CertificateAuthority) -> Result<NewFiles> {
        let identity = &self.outline.identity;
        let key = if identity.key.exists() { read_key(&identity.key)? } else { wire::new_key()? };
        let earlier = self.earlier_certificates("http.certificate");
        let mut names = earlier.first().and_then(|first| subject_alt_names(first).ok()).unwrap_or_default();
        names.extend(self.host.iter().chain(&self.state.joins().hub_names).cloned());
        names.retain(|name| {
            check_https_name(name).is_ok() && !["localhost", "127.0.0.1"].contains(&name.as_str())
        });
        names.sort();
        names.dedup();
        let holder = CertificateSubject::Hub(self.name.to_owned());
        let issued = issuer.issue((&holder, &key), issuer.issued()?, &names, wire::clock::wall())?;
        let served = self
            .outline
            .https_certificate
            .clone()
            .filter(|_| self.outline.https_key.as_ref() == Some(&identity.key));
        Ok(vec![
            // In this order, an attempt that was interrupted leaves no certificate without the rest.
            (identity.key.clone(), key.serialize_pem().into()),
            (served.unwrap_or_else(|| https_certificate_path(&identity.certificate)), issued.https.into()),
            (identity.certificate.clone(), issued.identity.into()),
        ])
    }

    /// Certificates that `dc-hub init` has made on this machine belong to a hub that no site knows.
    fn check_root(&self) -> Result<()> {
        let (file, earlier): (&Path, _) =
            (&self.outline.identity.ca, self.earlier_certificates("identity.ca"));
        if file.exists() && !earlier.is_empty() {
            ensure!(
                read_certificates(file)?.iter().any(|root| earlier.contains(root)),
                "{} is the authority of another installation, which the sites don't trust: remove it, and the \
                 certificates and keys beside it",
                file.display()
            );
        }
        Ok(())
    }

    fn earlier_certificates(&self, key: &str) -> Vec<CertificateDer<'static>> {
        self.earlier.file(key).and_then(|bytes| Pem::parse(&bytes).certificates().ok()).unwrap_or_default()
    }
}
