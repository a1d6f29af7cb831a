//! Signs with a machine's keys.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use rustls::sign::CertifiedKey;
use rustls_pki_types::CertificateDer;

use super::authority::Authority;
use super::certificates::{Certificate, SCHEMES, SignatureError};
use super::revocations::Revocations;
use super::statement::{EntryPlace, Statement};
use super::verify::{Signatory, claimed_chain, signature_of, verify_document};
use crate::entry::Entry;
use crate::gateway::RecorderKey;
use crate::proto;
use crate::time::UnixMicros;
use crate::transport::{CertificateSubject, Identity};

/// A machine's keys, and what it knows of its authority. Clones share them.
///
/// The default has no key and signs nothing. Signing never fails: what can't be signed stays unsigned, and
/// [`Signer::trouble`] has the reason.
#[derive(Clone, Default)]
pub struct Signer(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The source of the certificate. It is asked before each use, so that a renewal counts at once.
    identity: Option<Identity>,
    credentials: Option<Arc<Credentials>>,
    /// The recorder's key that gateways pin. It signs in addition to the certificate's key.
    recorder_key: Option<Arc<RecorderKey>>,
    revocations: Arc<Revocations>,
    /// Why a key that the machine should have isn't loaded.
    missing_key: Option<String>,
    /// Why the latest signature failed, if it did.
    failure: Option<String>,
}

/// A machine's certificate with its key, and the roots that the machine trusts.
struct Credentials {
    certified: Arc<CertifiedKey>,
    roots: Vec<CertificateDer<'static>>,
    /// The tested key, or an error if verifiers would refuse its signatures. Honest footage must never look forged.
    key: Result<MachineKey, SigningError>,
}

/// A private key, and the certificates that go with each signature: the machine's own, then each one's issuer.
struct MachineKey {
    signer: Box<dyn rustls::sign::Signer>,
    certificates: Vec<Bytes>,
}

#[derive(Debug, thiserror::Error)]
enum SigningError {
    #[error("the key is neither ECDSA with P-256 or P-384, nor Ed25519, nor RSA")]
    Algorithm,
    #[error(transparent)]
    Key(#[from] rustls::Error),
    #[error("a signature for a test {0}")]
    Test(#[from] SignatureError),
    #[error("its certificates don't lead to its authority, or use an algorithm that verifiers lack")]
    Authority,
}

impl Signer {
    /// Returns a signer that signs with this identity's certificate and its renewals.
    pub fn new(identity: &Identity) -> Self {
        let signer = Self::default();
        signer.follow(identity);
        signer
    }

    /// Signs with this certificate and its renewals from now on.
    pub fn follow(&self, identity: &Identity) {
        self.0.lock().identity = Some(identity.clone());
        // A key that can't sign is reported at the start, not with the first segment.
        self.credentials();
    }

    pub(super) fn set_credentials(&self, certified: Arc<CertifiedKey>, roots: Vec<CertificateDer<'static>>) {
        self.0.lock().credentials = Some(Arc::new(Credentials::new(certified, roots)));
    }

    /// Sets the recorder's key, which from now on signs in addition to the certificate's key.
    pub fn set_recorder_key(&self, key: Arc<RecorderKey>) {
        let mut state = self.0.lock();
        state.recorder_key = Some(key);
        state.missing_key = None;
    }

    /// Notes why the recorder's key isn't loaded. [`Self::trouble`] reports that until a recorder's key is set.
    pub fn note_missing_key(&self, why: String) {
        self.0.lock().missing_key = Some(why);
    }

    /// Returns why this signer doesn't sign with every key that the machine has. Having no key at all is no trouble.
    pub fn trouble(&self) -> Option<String> {
        if let Some(Err(error)) = self.credentials().as_ref().map(|credentials| &credentials.key) {
            return Some(format!("this machine's certificate can't sign: {error}"));
        }
        let state = self.0.lock();
        state.failure.clone().or_else(|| state.missing_key.clone())
    }

    pub fn set_revocations(&self, revocations: Revocations) {
        self.0.lock().revocations = Arc::new(revocations);
    }

    /// Returns the roots that this machine trusts, and the revocations that it knows.
    pub fn authority(&self) -> Authority {
        let roots = self.credentials().map(|credentials| credentials.roots.clone()).unwrap_or_default();
        Authority { roots, revocations: Revocations::clone(&self.revocations()) }
    }

    /// Returns whether a root that this machine trusts vouches for `signatory`, revoked or not.
    pub fn vouches_for(&self, signatory: &Signatory) -> bool {
        let roots = self.credentials().map(|credentials| credentials.roots.clone()).unwrap_or_default();
        Authority { roots, revocations: Revocations::default() }.vouches_for(signatory)
    }

    pub fn revocations(&self) -> Arc<Revocations> {
        self.0.lock().revocations.clone()
    }

    /// Returns the subject of the certificate that signs, or `None` if this signer makes no signatures.
    pub fn holder(&self) -> Option<CertificateSubject> {
        let credentials = self.credentials()?;
        let own = credentials.key.as_ref().ok()?.certificates.first()?;
        crate::transport::names::subject_of(&CertificateDer::from(&own[..])).ok()
    }

    /// Returns the entry with this machine's signature. Events, entries that are signed already, and entries that can't be signed
    /// come back unchanged.
    #[must_use]
    pub fn sign_entry(&self, place: EntryPlace<'_>, entry: Entry) -> Entry {
        if !entry.is_of_signed_kind() || !entry.signature().is_empty() {
            return entry;
        }
        match self.sign(&Statement::entry(place, entry.bytes())) {
            Some(signature) => entry.with_signature(signature.encode_to_vec().into()),
            None => entry,
        }
    }

    /// Signs a receipt, which says that this hub node had the entry at the time `received`.
    ///
    /// Returns `None` if this machine is no hub node or can't sign, if the entry is an event, or if a revoked key has signed the
    /// entry, whoever delivers it.
    pub fn sign_receipt(
        &self,
        place: EntryPlace<'_>,
        entry: &Entry,
        received: UnixMicros,
    ) -> Option<proto::Receipt> {
        if !entry.is_of_signed_kind() || !matches!(self.holder(), Some(CertificateSubject::Hub(_))) {
            return None;
        }
        if self.may_have_revoked_signer_of(entry) {
            return None;
        }
        let signature = self.sign(&Statement::receipt(place, entry.bytes(), received))?;
        Some(proto::Receipt { received_us: received.0, signature: Some(signature) })
    }

    /// Signs a document, such as an export's proof. Returns `None` if this machine can't sign.
    pub fn sign_document(&self, document: &[u8]) -> Option<proto::Signature> {
        self.sign(&Statement::document(document))
    }

    /// Returns whether a revoked key may have signed the entry. If anything is revoked, that includes a signature that can't be
    /// read here, since another verifier might read it.
    fn may_have_revoked_signer_of(&self, entry: &Entry) -> bool {
        let revocations = self.revocations();
        if revocations.is_empty() {
            return false;
        }
        let Some(signature) = signature_of(entry).transpose() else { return false };
        let chain = signature.and_then(|signature| claimed_chain(&signature));
        chain.ok().is_none_or(|chain| revocations.covers(&chain))
    }

    pub(super) fn sign(&self, statement: &Statement) -> Option<proto::Signature> {
        let credentials = self.credentials()?;
        let recorder_key = self.0.lock().recorder_key.clone();
        let signed = credentials.key.as_ref().ok()?.sign(statement, recorder_key.as_deref());
        self.0.lock().failure = signed.as_ref().err().map(ToString::to_string);
        signed.inspect_err(|error| tracing::error!(%error, "can't sign: some footage will be unsigned")).ok()
    }

    /// Returns the current credentials, which are built and tested again whenever the identity has a new certificate.
    fn credentials(&self) -> Option<Arc<Credentials>> {
        let mut state = self.0.lock();
        if let Some(identity) = &state.identity {
            let certified = identity.certified_key();
            if !state.credentials.as_ref().is_some_and(|known| Arc::ptr_eq(&known.certified, &certified)) {
                let roots = identity.root_certificates();
                state.credentials = Some(Arc::new(Credentials::new(certified, roots)));
            }
        }
        state.credentials.clone()
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Signer").field(&self.holder()).finish()
    }
}

impl Credentials {
    fn new(certified: Arc<CertifiedKey>, roots: Vec<CertificateDer<'static>>) -> Self {
        let key = MachineKey::tested(&certified, &roots).inspect_err(|error| {
            tracing::error!(%error, "this machine's certificate can't sign: its footage and exports will be unsigned");
        });
        Self { key, certified, roots }
    }
}

impl MachineKey {
    /// Returns the key if a test signature verifies, and its certificates lead to one of `roots`.
    fn tested(certified: &CertifiedKey, roots: &[CertificateDer<'static>]) -> Result<Self, SigningError> {
        let signer = certified.key.choose_scheme(&SCHEMES).ok_or(SigningError::Algorithm)?;
        let key = Self { signer, certificates: certification_path(&certified.cert)? };
        let signatory = verify_document(&[], &key.sign(&Statement::document(&[]), None)?)?;
        let authority = Authority { roots: roots.to_vec(), revocations: Revocations::default() };
        if authority.vouches_for(&signatory) { Ok(key) } else { Err(SigningError::Authority) }
    }

    fn sign(
        &self,
        statement: &Statement,
        recorder: Option<&RecorderKey>,
    ) -> Result<proto::Signature, SigningError> {
        let own = self.certificates.first().ok_or(SignatureError::Malformed)?;
        let recorder_key = recorder.map(|key| key.public().to_bytes()).unwrap_or_default();
        let message = statement.message(own, &recorder_key);
        Ok(proto::Signature {
            value: self.signer.sign(&message)?.into(),
            certificates: self.certificates.clone(),
            recorder_key,
            recorder_value: recorder.map(|key| key.sign_labelled(&message)).unwrap_or_default(),
        })
    }
}

/// Returns the file's first certificate, then each one's issuer. A file for TLS may have the issuers in any order, and unrelated
/// certificates too.
fn certification_path(file: &[CertificateDer<'static>]) -> Result<Vec<Bytes>, SignatureError> {
    let (mut lower, others) = file.split_first().ok_or(SignatureError::Malformed)?;
    let mut others: Vec<_> = others.iter().collect();
    let mut path = Vec::new();
    loop {
        path.push(Bytes::copy_from_slice(lower));
        let parsed = Certificate::parse(lower)?;
        let is_issuer =
            |other: &[u8]| Certificate::parse(other).is_ok_and(|other| other.is_issuer_of(&parsed));
        let Some(upper) = others.iter().position(|other| is_issuer(other)) else { return Ok(path) };
        lower = others.remove(upper);
    }
}
