//! The datagrams with which a gateway asks the recorder to sign a voter's nonce.

use bytes::Bytes;

use super::key::{Purpose, RecorderKey, RecorderPublicKey, SignatureError};
use crate::{SiteId, clock, proto};

/// The length of both datagrams: an answer is no longer than its question, so it can't amplify an attack.
pub const CHALLENGE_BYTES: usize = 88;
const CHALLENGE_TAG: &[u8; 8] = b"HFALIVE?";
const PROOF_TAG: &[u8; 8] = b"HFALIVE!";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Nonce(pub [u8; 16]);

impl Nonce {
    pub fn random() -> Self {
        Self(clock::random_id())
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    pub fn to_bytes(self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }

    pub fn to_datagram(self) -> Vec<u8> {
        [&CHALLENGE_TAG[..], &self.0, &[0; 64]].concat()
    }

    pub fn from_datagram(datagram: &[u8]) -> Option<Self> {
        split(datagram, CHALLENGE_TAG).map(|(nonce, _)| nonce)
    }
}

impl proto::LivenessProof {
    pub fn sign(site: &SiteId, key: &RecorderKey, nonce: Nonce) -> Self {
        Self { nonce: nonce.to_bytes(), signature: key.sign(Purpose::Liveness, site, &nonce.0) }
    }

    /// The nonce that the recorder has signed. The caller checks that it is a fresh one of its own.
    pub fn verify(&self, site: &SiteId, key: &RecorderPublicKey) -> Result<Nonce, SignatureError> {
        let nonce = Nonce::from_bytes(&self.nonce).ok_or(SignatureError::Mismatch)?;
        key.verify(Purpose::Liveness, site, &nonce.0, &self.signature).map(|()| nonce)
    }

    pub fn to_datagram(&self) -> Vec<u8> {
        [&PROOF_TAG[..], &self.nonce, &self.signature].concat()
    }

    pub fn from_datagram(datagram: &[u8]) -> Option<Self> {
        let (nonce, signature) = split(datagram, PROOF_TAG)?;
        Some(Self { nonce: nonce.to_bytes(), signature: Bytes::copy_from_slice(signature) })
    }
}

fn split<'a>(datagram: &'a [u8], tag: &[u8; 8]) -> Option<(Nonce, &'a [u8])> {
    let (nonce, rest) = datagram.strip_prefix(tag)?.split_first_chunk()?;
    (datagram.len() == CHALLENGE_BYTES).then_some((Nonce(*nonce), rest))
}
