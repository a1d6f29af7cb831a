//! Random secrets that are shown once: API tokens and links.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

/// 256 random bits as text. Never printed by accident.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// `kind` is a short prefix by which people and scanners recognize it in a file.
    pub fn new(kind: &str) -> Self {
        let drawn = [wire::clock::random_id(), wire::clock::random_id()].concat();
        Self(format!("{kind}_{}", URL_SAFE_NO_PAD.encode(drawn)))
    }

    /// For showing it to the person who asked for it.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    pub fn hash(&self) -> SecretHash {
        SecretHash::of(&self.0)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// The stored form of a [`Secret`]. Secrets have enough entropy for a fast hash to be safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretHash([u8; 32]);

impl SecretHash {
    pub fn of(shown: &str) -> Self {
        Self(*blake3::hash(shown.as_bytes()).as_bytes())
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    pub fn to_bytes(self) -> Vec<u8> {
        self.0.to_vec()
    }
}
