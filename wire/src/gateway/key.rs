//! The recorder's own signing key. Each signature covers its purpose and the site, so it is valid for nothing else.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use serde::{Deserialize, Serialize};

use crate::text::as_string;
use crate::{SiteId, clock, proto};

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    #[error("not a recorder's key: expected 64 hex digits, as `site-agent gateway-key` prints them")]
    MalformedKey,
    #[error("the signature isn't that of this site's recorder")]
    Mismatch,
}

#[derive(Clone, Copy)]
pub(super) enum Purpose {
    CameraList,
    Succession,
    Liveness,
}

impl Purpose {
    /// Unambiguous, because neither the label nor a site's name contains a zero byte.
    fn message(self, site: &SiteId, content: &[u8]) -> Vec<u8> {
        let label = match self {
            Self::CameraList => "holdfast camera list v1",
            Self::Succession => "holdfast key succession v1",
            Self::Liveness => "holdfast liveness v1",
        };
        [label.as_bytes(), site.as_str().as_bytes(), content].join(&0)
    }
}

/// The private key. It is created on the recorder and never leaves it.
pub struct RecorderKey {
    pair: Ed25519KeyPair,
    public: RecorderPublicKey,
}

impl RecorderKey {
    /// The secret of a new key.
    pub fn random_seed() -> [u8; 32] {
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(&clock::random_id());
        seed[16..].copy_from_slice(&clock::random_id());
        seed
    }

    pub fn from_seed(seed: &[u8; 32]) -> Self {
        let pair = Ed25519KeyPair::from_seed_unchecked(seed).expect("any 32 bytes are a seed");
        let mut public = [0; 32];
        public.copy_from_slice(pair.public_key().as_ref());
        Self { pair, public: RecorderPublicKey(public) }
    }

    pub fn public(&self) -> RecorderPublicKey {
        self.public
    }

    /// Lets gateways that have pinned this key move on to `next`.
    pub fn sign_succession(&self, site: &SiteId, next: &RecorderPublicKey) -> proto::KeySuccession {
        proto::KeySuccession {
            previous: self.public.to_bytes(),
            next: next.to_bytes(),
            signature: self.sign(Purpose::Succession, site, &next.0),
        }
    }

    pub(super) fn sign(&self, purpose: Purpose, site: &SiteId, content: &[u8]) -> Bytes {
        self.sign_labelled(&purpose.message(site, content))
    }

    /// `message` must begin with a label that no other purpose has, and a zero byte.
    pub(crate) fn sign_labelled(&self, message: &[u8]) -> Bytes {
        Bytes::copy_from_slice(self.pair.sign(message).as_ref())
    }
}

impl fmt::Debug for RecorderKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RecorderKey({})", self.public)
    }
}

/// Written as 64 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct RecorderPublicKey([u8; 32]);

impl RecorderPublicKey {
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SignatureError> {
        bytes.try_into().map(Self).map_err(|_| SignatureError::MalformedKey)
    }

    pub fn to_bytes(self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }

    /// The last key that `successions` lead to from this one.
    pub(super) fn follow(
        mut self,
        site: &SiteId,
        successions: &[proto::KeySuccession],
    ) -> Result<Self, SignatureError> {
        for succession in successions {
            if succession.previous == self.0[..] {
                self.verify(Purpose::Succession, site, &succession.next, &succession.signature)?;
                self = Self::from_bytes(&succession.next)?;
            }
        }
        Ok(self)
    }

    pub(super) fn verify(
        &self,
        purpose: Purpose,
        site: &SiteId,
        content: &[u8],
        signature: &[u8],
    ) -> Result<(), SignatureError> {
        UnparsedPublicKey::new(&ED25519, &self.0)
            .verify(&purpose.message(site, content), signature)
            .map_err(|_| SignatureError::Mismatch)
    }
}

impl fmt::Display for RecorderPublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl FromStr for RecorderPublicKey {
    type Err = SignatureError;
    fn from_str(text: &str) -> Result<Self, SignatureError> {
        // A hash has the same length and notation.
        blake3::Hash::from_hex(input::pasted::unwrapped(text))
            .map(|bytes| Self(bytes.into()))
            .map_err(|_| SignatureError::MalformedKey)
    }
}

as_string!(RecorderPublicKey);
