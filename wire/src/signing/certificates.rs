//! Checks signatures with the keys in certificates. Unlike a handshake, it ignores their dates: evidence outlives them,
//! and a recorder that can't renew goes on recording.

use ring::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use rustls::SignatureScheme;
use x509_parser::oid_registry as oid;
use x509_parser::prelude::{FromDer, X509Certificate};

/// In one signature: the machine's and its issuers'.
pub const CERTIFICATES_MAX: usize = 4;
pub const CERTIFICATE_BYTES_MAX: usize = 4096;

/// A key fits exactly one of these.
pub(super) const SCHEMES: [SignatureScheme; 4] = [
    SignatureScheme::ECDSA_NISTP256_SHA256,
    SignatureScheme::ECDSA_NISTP384_SHA384,
    SignatureScheme::ED25519,
    SignatureScheme::RSA_PKCS1_SHA256,
];

/// Reads as the end of a sentence that begins with "the signature".
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    #[error("can't be read")]
    Malformed,
    #[error("has certificates that don't vouch for each other")]
    BrokenChain,
    #[error("has a certificate of neither a site nor a hub node")]
    NotAMachine,
    #[error("is not that of a hub node")]
    NotANode,
    #[error("doesn't match")]
    Mismatch,
}

#[derive(Clone, Copy)]
enum KeyKind {
    P256,
    P384,
    Ed25519,
    Rsa,
}

pub(super) struct Certificate<'a>(X509Certificate<'a>);

impl<'a> Certificate<'a> {
    pub(super) fn parse(der: &'a [u8]) -> Result<Self, SignatureError> {
        match X509Certificate::from_der(der) {
            // No signature covers the outer name of the algorithm.
            Ok(([], parsed)) if parsed.signature_algorithm == parsed.tbs_certificate.signature => {
                Ok(Self(parsed))
            }
            _ => Err(SignatureError::Malformed),
        }
    }

    pub(super) fn has_signed(&self, message: &[u8], value: &[u8]) -> bool {
        let algorithm: &'static dyn VerificationAlgorithm = match self.key_kind() {
            Some(KeyKind::P256) => &signature::ECDSA_P256_SHA256_ASN1,
            Some(KeyKind::P384) => &signature::ECDSA_P384_SHA384_ASN1,
            Some(KeyKind::Ed25519) => &signature::ED25519,
            Some(KeyKind::Rsa) => &signature::RSA_PKCS1_2048_8192_SHA256,
            None => return false,
        };
        self.verify(algorithm, message, value)
    }

    /// Whether this is an intermediate authority that has signed `other`.
    pub(super) fn is_issuer_of(&self, other: &Certificate<'_>) -> bool {
        self.0.is_ca() && self.has_signed_certificate(other)
    }

    pub(super) fn has_signed_certificate(&self, other: &Certificate<'_>) -> bool {
        let named = &other.0.signature_algorithm.algorithm;
        let algorithm: &'static dyn VerificationAlgorithm = match self.key_kind() {
            Some(KeyKind::P256) if *named == oid::OID_SIG_ECDSA_WITH_SHA256 => {
                &signature::ECDSA_P256_SHA256_ASN1
            }
            Some(KeyKind::P256) if *named == oid::OID_SIG_ECDSA_WITH_SHA384 => {
                &signature::ECDSA_P256_SHA384_ASN1
            }
            Some(KeyKind::P384) if *named == oid::OID_SIG_ECDSA_WITH_SHA256 => {
                &signature::ECDSA_P384_SHA256_ASN1
            }
            Some(KeyKind::P384) if *named == oid::OID_SIG_ECDSA_WITH_SHA384 => {
                &signature::ECDSA_P384_SHA384_ASN1
            }
            Some(KeyKind::Ed25519) if *named == oid::OID_SIG_ED25519 => &signature::ED25519,
            Some(KeyKind::Rsa) if *named == oid::OID_PKCS1_SHA256WITHRSA => {
                &signature::RSA_PKCS1_2048_8192_SHA256
            }
            Some(KeyKind::Rsa) if *named == oid::OID_PKCS1_SHA384WITHRSA => {
                &signature::RSA_PKCS1_2048_8192_SHA384
            }
            Some(KeyKind::Rsa) if *named == oid::OID_PKCS1_SHA512WITHRSA => {
                &signature::RSA_PKCS1_2048_8192_SHA512
            }
            _ => return false,
        };
        self.verify(algorithm, other.0.tbs_certificate.as_ref(), &other.0.signature_value.data)
    }

    fn verify(&self, algorithm: &'static dyn VerificationAlgorithm, message: &[u8], value: &[u8]) -> bool {
        let key: &[u8] = &self.0.public_key().subject_public_key.data;
        UnparsedPublicKey::new(algorithm, key).verify(message, value).is_ok()
    }

    fn key_kind(&self) -> Option<KeyKind> {
        let identifier = &self.0.public_key().algorithm;
        if identifier.algorithm == oid::OID_KEY_TYPE_EC_PUBLIC_KEY {
            let curve = identifier.parameters.as_ref()?.as_oid().ok()?;
            (curve == oid::OID_EC_P256)
                .then_some(KeyKind::P256)
                .or((curve == oid::OID_NIST_EC_P384).then_some(KeyKind::P384))
        } else if identifier.algorithm == oid::OID_SIG_ED25519 {
            Some(KeyKind::Ed25519)
        } else {
            (identifier.algorithm == oid::OID_PKCS1_RSAENCRYPTION).then_some(KeyKind::Rsa)
        }
    }
}
