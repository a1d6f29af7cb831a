//! The keys of footage that a site stores encrypted. `docs/design/encryption.md` has the reasons.

use std::fmt;
use std::str::FromStr;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, Tag, UnboundKey};
use serde::{Deserialize, Serialize};

use crate::seal::{OpeningKey, SealError, SealingKey};
use crate::{SiteId, clock};

const PURPOSE: &str = "key of a site's footage";
pub const SEALED_KEY_BYTES: usize = 96;
pub const RECORD_SEAL_BYTES: usize = 60;

pub type KeyId = [u8; 16];
pub type SiteHash = [u8; 16];
/// The hash of a record's text, its nonce and its tag.
pub type RecordSeal = [u8; RECORD_SEAL_BYTES];

/// The public half of a [`HubSecret`]. Its text has a checksum, since footage that is sealed to a mistyped one would be lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct RecoveryFingerprint(SealingKey);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not a whole fingerprint: copy the 68 digits that `holdfast encryption key` prints")]
pub struct InvalidFingerprint;

/// Opens the keys of all sites.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct HubSecret {
    secret: [u8; 32],
    key: OpeningKey,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct SiteKey(pub [u8; 32]);

/// A site's key for the footage of one site, which is another one at a partner.
#[derive(Clone)]
pub struct FileKey([u8; 32]);

impl fmt::Display for RecoveryFingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.0.to_text(), &blake3::hash(&self.0.to_bytes()).to_hex()[..4])
    }
}

impl FromStr for RecoveryFingerprint {
    type Err = InvalidFingerprint;

    fn from_str(text: &str) -> Result<Self, InvalidFingerprint> {
        let digits = input::pasted::unwrapped(text).to_ascii_lowercase().replace(['-', ':', ' '], "");
        let key = digits.get(..64).and_then(|key| SealingKey::from_text(key).ok());
        let is_whole = |found: &Self| found.to_string() == digits && found.0.seal_bytes(PURPOSE, &[]).is_ok();
        key.map(Self).filter(is_whole).ok_or(InvalidFingerprint)
    }
}

impl TryFrom<String> for RecoveryFingerprint {
    type Error = InvalidFingerprint;

    fn try_from(text: String) -> Result<Self, InvalidFingerprint> {
        text.parse()
    }
}

impl From<RecoveryFingerprint> for String {
    fn from(fingerprint: RecoveryFingerprint) -> Self {
        fingerprint.to_string()
    }
}

impl HubSecret {
    fn new(secret: [u8; 32]) -> Self {
        Self { secret, key: OpeningKey::derive(&secret) }
    }

    pub fn of_recovery_key(recovery: &OpeningKey) -> Self {
        Self::new(recovery.derive_secret("holdfast 2027-01 hub key for sites v1"))
    }

    pub fn fingerprint(&self) -> RecoveryFingerprint {
        RecoveryFingerprint(self.key.sealing_key().clone())
    }

    /// The key, and the site whose machine has made it.
    pub fn open(&self, sealed: &[u8]) -> Option<(SiteKey, SiteHash)> {
        let text = self.key.open_bytes(PURPOSE, sealed)?;
        let (key, machine) = text.split_first_chunk()?;
        Some((SiteKey(*key), machine.try_into().ok()?))
    }
}

impl TryFrom<String> for HubSecret {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Ok(Self::new(blake3::Hash::from_hex(text).map_err(|_| "the hub's key has 64 hex digits")?.into()))
    }
}

impl From<HubSecret> for String {
    fn from(hub: HubSecret) -> Self {
        blake3::Hash::from(hub.secret).to_string()
    }
}

impl SiteKey {
    pub fn random() -> Self {
        Self(blake3::hash(&[clock::random_id(), clock::random_id()].concat()).into())
    }

    pub fn id(&self) -> KeyId {
        short_hash("holdfast 2027-01 id of a site's key v1", &self.0)
    }

    /// The result has [`SEALED_KEY_BYTES`].
    pub fn seal(&self, to: &RecoveryFingerprint, machine: &SiteId) -> Result<Vec<u8>, SealError> {
        to.0.seal_bytes(PURPOSE, &[&self.0[..], &site_hash(machine)].concat())
    }

    pub fn for_footage_of(&self, site: &SiteHash) -> FileKey {
        FileKey(blake3::keyed_hash(&self.0, site).into())
    }
}

impl FileKey {
    /// `hash` is the BLAKE3 of `text`.
    pub fn encrypt(&self, hash: &[u8; 32], text: &mut [u8]) -> RecordSeal {
        let [nonce @ .., _, _, _, _] = clock::random_id();
        let tag = self.of_record(hash).seal_in_place_separate_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::empty(),
            text,
        );
        let mut seal = [0; RECORD_SEAL_BYTES];
        seal.copy_from_slice(
            &[&hash[..], &nonce, tag.expect("a record has less than 256 GB").as_ref()].concat(),
        );
        seal
    }

    /// `None` if anything was changed, or it is of another key.
    pub fn decrypt(&self, seal: &[u8], mut text: Vec<u8>) -> Option<Vec<u8>> {
        let (hash, rest) = seal.split_first_chunk()?;
        let (nonce, tag) = rest.split_first_chunk()?;
        let (nonce, tag) = (Nonce::assume_unique_for_key(*nonce), Tag::try_from(tag).ok()?);
        self.of_record(hash).open_in_place_separate_tag(nonce, Aad::empty(), tag, &mut text, 0..).ok()?;
        Some(text)
    }

    fn of_record(&self, hash: &[u8; 32]) -> LessSafeKey {
        let key = UnboundKey::new(&CHACHA20_POLY1305, blake3::keyed_hash(&self.0, hash).as_bytes());
        LessSafeKey::new(key.expect("the key has 32 bytes"))
    }
}

impl fmt::Debug for SiteKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SiteKey(…)")
    }
}

impl fmt::Debug for FileKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FileKey(…)")
    }
}

pub fn site_hash(site: &SiteId) -> SiteHash {
    short_hash("holdfast 2027-01 site of a key v1", site.as_str().as_bytes())
}

fn short_hash(context: &str, bytes: &[u8]) -> [u8; 16] {
    let hash = blake3::derive_key(context, bytes);
    std::array::from_fn(|at| hash[at])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_may_be_pasted_but_not_mistyped() {
        let fingerprint = HubSecret::new([1; 32]).fingerprint();
        let text = fingerprint.to_string();
        assert_eq!(format!(" {} {}\r\n", &text[..30], text[30..].to_uppercase()).parse(), Ok(fingerprint));
        for at in 0..text.len() {
            let mut typed = text.clone();
            typed.replace_range(at..=at, if &text[at..=at] == "0" { "1" } else { "0" });
            assert_eq!(typed.parse::<RecoveryFingerprint>(), Err(InvalidFingerprint));
            assert_eq!(text[..at].parse::<RecoveryFingerprint>(), Err(InvalidFingerprint));
        }
    }

    #[test]
    fn a_record_opens_only_whole_and_as_footage_of_its_site() {
        let (key, mut text) = (SiteKey::random(), b"a picture".to_vec());
        let [own, other] = [[1; 16], [2; 16]].map(|site| key.for_footage_of(&site));
        let seal = own.encrypt(blake3::hash(&text).as_bytes(), &mut text);
        assert_eq!(own.decrypt(&seal, text.clone()).unwrap(), b"a picture");
        assert_eq!((own.decrypt(&seal, text[..1].to_vec()), other.decrypt(&seal, text)), (None, None));
    }
}
