//! Who has made a signature.

use bytes::Bytes;
use prost::Message;
use ring::signature::{ED25519, UnparsedPublicKey};
use rustls_pki_types::CertificateDer;

use super::certificates::{CERTIFICATE_BYTES_MAX, CERTIFICATES_MAX, Certificate, SignatureError};
use super::statement::{EntryPlace, Statement};
use crate::entry::Entry;
use crate::gateway::RecorderPublicKey;
use crate::proto;
use crate::time::UnixMicros;
use crate::transport::{CertificateChain, CertificateSubject};

/// The machine that has made a valid signature, as its own certificates describe it. Only
/// [`Authority::vouches_for`](super::Authority::vouches_for) says whether to believe them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signatory {
    /// Its holder is a site or a hub node.
    pub chain: CertificateChain,
    /// Set if this key has signed too.
    pub recorder_key: Option<RecorderPublicKey>,
    /// The certificate that a root has to have signed.
    pub(super) topmost: Bytes,
}

/// `None` if the entry is unsigned.
pub fn verify_entry(place: EntryPlace<'_>, entry: &Entry) -> Result<Option<Signatory>, SignatureError> {
    let Some(signature) = signature_of(entry)? else { return Ok(None) };
    let signed = entry.bytes_before_signature().ok_or(SignatureError::Malformed)?;
    verify(&Statement::entry(place, signed), &signature).map(Some)
}

/// The holder of the result is a hub node.
pub fn verify_receipt(
    place: EntryPlace<'_>,
    entry: &Entry,
    receipt: &proto::Receipt,
) -> Result<Signatory, SignatureError> {
    let signature = receipt.signature.as_ref().ok_or(SignatureError::Malformed)?;
    let signatory =
        verify(&Statement::receipt(place, entry.bytes(), UnixMicros(receipt.received_us)), signature)?;
    match signatory.chain.holder {
        CertificateSubject::Hub(_) => Ok(signatory),
        _ => Err(SignatureError::NotANode),
    }
}

pub fn verify_document(document: &[u8], signature: &proto::Signature) -> Result<Signatory, SignatureError> {
    verify(&Statement::document(document), signature)
}

pub(super) fn signature_of(entry: &Entry) -> Result<Option<proto::Signature>, SignatureError> {
    if entry.signature().is_empty() {
        return Ok(None);
    }
    proto::Signature::decode(entry.signature().clone()).map(Some).map_err(|_| SignatureError::Malformed)
}

/// What the certificates say, without checking any signature.
pub(super) fn claimed_chain(signature: &proto::Signature) -> Result<CertificateChain, SignatureError> {
    let certificates = &signature.certificates;
    let is_too_long = certificates.iter().any(|certificate| certificate.len() > CERTIFICATE_BYTES_MAX);
    if is_too_long || !(1..=CERTIFICATES_MAX).contains(&certificates.len()) {
        return Err(SignatureError::Malformed);
    }
    certificates.iter().try_for_each(|certificate| Certificate::parse(certificate).map(drop))?;
    let certificates: Vec<_> = certificates.iter().map(|der| CertificateDer::from(&der[..])).collect();
    let chain = CertificateChain::parse(&certificates).map_err(|_| SignatureError::NotAMachine)?;
    match chain.holder {
        CertificateSubject::Site(_) | CertificateSubject::Hub(_) => Ok(chain),
        CertificateSubject::Gateway(_) => Err(SignatureError::NotAMachine),
    }
}

fn verify(statement: &Statement, signature: &proto::Signature) -> Result<Signatory, SignatureError> {
    let chain = claimed_chain(signature)?;
    let (own, issuers) = signature.certificates.split_first().ok_or(SignatureError::Malformed)?;
    for (lower, upper) in signature.certificates.iter().zip(issuers) {
        if !Certificate::parse(upper)?.is_issuer_of(&Certificate::parse(lower)?) {
            return Err(SignatureError::BrokenChain);
        }
    }
    let message = statement.message(own, &signature.recorder_key);
    if !Certificate::parse(own)?.has_signed(&message, &signature.value) {
        return Err(SignatureError::Mismatch);
    }
    let recorder_key = verify_recorder(&message, signature)?;
    Ok(Signatory { chain, recorder_key, topmost: issuers.last().unwrap_or(own).clone() })
}

fn verify_recorder(
    message: &[u8],
    signature: &proto::Signature,
) -> Result<Option<RecorderPublicKey>, SignatureError> {
    if signature.recorder_key.is_empty() && signature.recorder_value.is_empty() {
        return Ok(None);
    }
    let key =
        RecorderPublicKey::from_bytes(&signature.recorder_key).map_err(|_| SignatureError::Malformed)?;
    UnparsedPublicKey::new(&ED25519, &signature.recorder_key)
        .verify(message, &signature.recorder_value)
        .map_err(|_| SignatureError::Mismatch)?;
    Ok(Some(key))
}
