//! The issuers of this node: one that was granted to it, and one in the files beside its key.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use enroll::authority::{CertificateAuthority, ISSUER_FILES, KeyPair};
use enroll::certificate::{check_is_issuer, signing_request};
use parking_lot::Mutex;
use service::config::IdentityFiles;
use wire::IssuerId;
use wire::durable;

/// In the vault's folder, since the daemon can't write beside its key. Certificate and key share it, so that they are
/// replaced together.
const GRANTED_FILE: &str = "issuer-key.pem";

pub struct Issuer {
    pub authority: Arc<CertificateAuthority>,
    pub id: IssuerId,
    /// The certificate of its root, in PEM format.
    pub root: String,
}

impl Issuer {
    fn new(authority: Arc<CertificateAuthority>, files: &IdentityFiles) -> Result<Self> {
        Ok(Self { id: authority.id()?, root: authority.find_root_certificate(&files.ca)?, authority })
    }
}

pub(super) struct OwnIssuers {
    file: PathBuf,
    granted: Mutex<Option<Arc<CertificateAuthority>>>,
    /// The key of the last signing request.
    waiting: Mutex<Option<KeyPair>>,
}

impl OwnIssuers {
    pub(super) fn load(vault_dir: &Path) -> Self {
        let file = vault_dir.join(GRANTED_FILE);
        let granted = file.exists().then(|| CertificateAuthority::open(vault_dir, [GRANTED_FILE; 2]));
        let granted = granted.transpose().unwrap_or_else(|error| {
            tracing::error!(
                "can't read this node's issuer; run `holdfast node grant-issuer` again: {error:#}"
            );
            None
        });
        Self { file, granted: Mutex::new(granted.map(Arc::new)), waiting: Mutex::default() }
    }

    /// The granted one first. The files beside the key are read at each use, so that they can be added and removed while
    /// the node runs.
    pub(super) fn all(&self, files: &IdentityFiles) -> Vec<Result<Issuer>> {
        let folder = files.key.parent().unwrap_or(Path::new("."));
        let copied =
            folder.join(ISSUER_FILES[1]).exists().then(|| CertificateAuthority::open(folder, ISSUER_FILES));
        let granted = self.granted.lock().clone();
        let all = granted.map(Ok).into_iter().chain(copied.map(|copied| copied.map(Arc::new)));
        all.map(|authority| Issuer::new(authority?, files)).collect()
    }

    /// Makes a key, and returns its signing request.
    pub(super) fn new_key(&self) -> Result<String> {
        let key = wire::new_key()?;
        let request = signing_request(&key)?;
        *self.waiting.lock() = Some(key);
        Ok(request)
    }

    /// Pairs a certificate with the last key that was made.
    pub(super) fn complete(&self, certificate: &str, files: &IdentityFiles) -> Result<Issuer> {
        check_is_issuer(certificate).context("can't use the certificate")?;
        let key = self
            .waiting
            .lock()
            .take()
            .context("the node has no key that waits for a certificate: try again")?;
        let authority = CertificateAuthority::with_key(certificate, key)
            .context("the certificate isn't for the key that the node made last: try again")?;
        Issuer::new(Arc::new(authority), files)
    }

    /// Blocks until it is on disk.
    pub(super) fn install(&self, issuer: &Issuer) -> Result<()> {
        let text = issuer.authority.certificate_pem().to_owned() + &issuer.authority.key_pem();
        durable::replace_private(&self.file, text.as_bytes())
            .with_context(|| format!("write {}", self.file.display()))?;
        *self.granted.lock() = Some(issuer.authority.clone());
        Ok(())
    }
}
