//! What a verifier trusts, and its file: the root certificates, and the revocations in a PEM block that other tools skip.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use input::pem::{Pem, PemError};
use rustls_pki_types::CertificateDer;

use super::certificates::Certificate;
use super::revocations::Revocations;
use super::verify::Signatory;
use crate::camera_tls::Fingerprint;

const REVOCATIONS_LABEL: &str = "HOLDFAST REVOCATIONS";
/// 64 characters of Base64.
const LINE_BYTES: usize = 48;

/// Reads as the end of a sentence that begins with the file's name.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    #[error(transparent)]
    Pem(#[from] PemError),
    #[error("has a list of revocations that is cut off or damaged: get the file again")]
    Revocations,
}

/// An installation's authority.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authority {
    /// Several while one replaces another.
    pub roots: Vec<CertificateDer<'static>>,
    pub revocations: Revocations,
}

impl Authority {
    /// Any `ca.pem` will do; it knows of no revocations then.
    pub fn from_pem(pem: &Pem) -> Result<Self, AuthorityError> {
        let roots = pem.certificates()?;
        if roots.iter().any(|root| Certificate::parse(root).is_err()) {
            return Err(PemError::Damaged("certificate").into());
        }
        let mut revocations = Revocations::default();
        for body in pem.bodies(REVOCATIONS_LABEL) {
            let json = body.and_then(|body| STANDARD.decode(body).ok());
            let listed = json.and_then(|json| serde_json::from_slice::<Revocations>(&json).ok());
            revocations.add(&listed.ok_or(AuthorityError::Revocations)?);
        }
        Ok(Self { roots, revocations })
    }

    pub fn to_pem(&self) -> String {
        let revocations = serde_json::to_vec(&self.revocations).expect("its keys are strings");
        let roots = self.roots.iter().map(|root| pem_block("CERTIFICATE", root));
        roots.chain([pem_block(REVOCATIONS_LABEL, &revocations)]).collect()
    }

    /// SHA-256 of each root, as OpenSSL and browsers show it.
    pub fn fingerprints(&self) -> impl Iterator<Item = Fingerprint> {
        self.roots.iter().map(|root| Fingerprint::of(root))
    }

    /// Keeps only the roots with these fingerprints. That makes trustworthy what an export says its authority is.
    #[must_use]
    pub fn pinned_to(mut self, fingerprints: &[Fingerprint]) -> Self {
        self.roots.retain(|root| fingerprints.contains(&Fingerprint::of(root)));
        self
    }

    /// The root that the machine's certificates lead to, even if it is revoked.
    pub fn root_of(&self, signatory: &Signatory) -> Option<Fingerprint> {
        let topmost = Certificate::parse(&signatory.topmost).ok()?;
        let has_signed =
            |root: &[u8]| Certificate::parse(root).is_ok_and(|root| root.has_signed_certificate(&topmost));
        self.roots.iter().find(|root| has_signed(root)).map(|root| Fingerprint::of(root))
    }

    /// Whether the machine is or was one of this installation. See also [`Self::has_revoked`].
    pub fn vouches_for(&self, signatory: &Signatory) -> bool {
        self.root_of(signatory).is_some()
    }

    pub fn has_revoked(&self, signatory: &Signatory) -> bool {
        self.revocations.covers(&signatory.chain)
    }
}

fn pem_block(label: &str, content: &[u8]) -> String {
    let lines: String = content.chunks(LINE_BYTES).map(|line| STANDARD.encode(line) + "\n").collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}
