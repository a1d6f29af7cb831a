//! Encrypts objects, and hides the names of sites. Each object has a key of its own, derived from a hub key and the object's name.

use std::fmt;

use archive::{Pack, PackLoss};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use wire::{SiteId, UnixMicros};

use crate::error::StoreError;

/// What encryption adds to each piece.
pub(crate) const TAG_BYTES: usize = 16;
/// A sealed object begins with this, the id of its hub key, and a random salt.
const MAGIC: &[u8; 4] = b"HFO1";
const SALT_BYTES: usize = 16;

#[derive(Clone, PartialEq, Eq)]
pub struct HubKey {
    pub id: u64,
    pub secret: [u8; 32],
}

impl HubKey {
    pub fn random() -> Self {
        let mut secret = [0; 32];
        secret.chunks_mut(16).for_each(|half| half.copy_from_slice(&wire::clock::random_id()));
        Self { id: u128::from_be_bytes(wire::clock::random_id()) as u64, secret }
    }

    fn derive(&self, purpose: &str, parts: &[&[u8]]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(&blake3::derive_key(purpose, &self.secret));
        for part in parts {
            hasher.update(&(part.len() as u64).to_be_bytes()).update(part);
        }
        hasher.finalize()
    }
}

impl fmt::Debug for HubKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "hub key {:016x}", self.id)
    }
}

/// All keys that a hub has ever had.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keyring {
    installation: String,
    /// Never empty.
    keys: Vec<HubKey>,
    /// So many of the keys were those of stores that are lost.
    generation: u32,
    replaced_at: UnixMicros,
}

impl Keyring {
    /// `keys` are in the order of their making: the first names the sites' folders, and the last encrypts new objects. `None` without
    /// any.
    pub fn new(installation: String, keys: Vec<HubKey>) -> Option<Self> {
        (!keys.is_empty()).then_some(Self { installation, keys, generation: 0, replaced_at: UnixMicros(0) })
    }

    /// For a hub whose store was replaced at that time, when it had `generation` keys.
    #[must_use]
    pub fn replaced(self, generation: u32, at: UnixMicros) -> Self {
        Self { generation, replaced_at: at, ..self }
    }

    /// 0 for the hub's first store.
    pub fn generation(&self) -> u32 {
        self.generation
    }

    /// The loss of a pack that was uploaded to an earlier store, unless somebody has looked at it in the present one.
    pub(crate) fn loss_of(&self, pack: &Pack) -> Option<PackLoss> {
        let mut earlier = self.keys.iter().take(self.generation as usize);
        (pack.checked_us < self.replaced_at.0 && earlier.any(|key| key.id == pack.key)).then(|| PackLoss {
            pack: pack.id,
            ranges: pack.seqs().to_proto(),
            checked_us: self.replaced_at.0,
        })
    }

    pub fn installation(&self) -> &str {
        &self.installation
    }

    pub fn keys(&self) -> &[HubKey] {
        &self.keys
    }

    pub fn current(&self) -> &HubKey {
        &self.keys[self.keys.len() - 1]
    }

    pub fn site_folder(&self, site: &SiteId) -> String {
        let hash = self.keys[0].derive("holdfast 2026-12 store site name v1", &[site.as_str().as_bytes()]);
        hash.to_hex()[..32].to_owned()
    }

    /// It only opens under the same name.
    pub fn seal_object(&self, name: &str, plain: &[u8]) -> Vec<u8> {
        let (key, salt) = (self.current(), wire::clock::random_id());
        let mut object = [MAGIC.as_slice(), &key.id.to_be_bytes(), &salt, plain].concat();
        let start = object.len() - plain.len();
        Cipher::new(key, name, &salt).seal(&mut object, start);
        object
    }

    pub fn open_object(&self, name: &str, object: &[u8]) -> Result<Vec<u8>, StoreError> {
        let damaged = || StoreError::Damaged(format!("{name} was altered"));
        let (id, rest) =
            object.strip_prefix(MAGIC).and_then(<[u8]>::split_first_chunk).ok_or_else(damaged)?;
        let (salt, sealed) = rest.split_at_checked(SALT_BYTES).ok_or_else(damaged)?;
        let key = self.key(u64::from_be_bytes(*id), name)?;
        let start = (object.len() - sealed.len()) as u64;
        Cipher::new(key, name, salt).open(sealed.to_vec(), start).ok_or_else(damaged)
    }

    pub(crate) fn key(&self, id: u64, name: &str) -> Result<&HubKey, StoreError> {
        let unknown =
            || StoreError::Damaged(format!("{name} names key {id:016x}, which this node doesn't have"));
        self.keys.iter().find(|key| key.id == id).ok_or_else(unknown)
    }
}

/// Encrypts the pieces of one object. A piece's offset is its nonce, so name and salt must never be used for other contents.
pub(crate) struct Cipher(LessSafeKey);

impl Cipher {
    pub(crate) fn new(key: &HubKey, name: &str, salt: &[u8]) -> Self {
        let derived = key.derive("holdfast 2026-12 store object v1", &[name.as_bytes(), salt]);
        let key = UnboundKey::new(&AES_256_GCM, derived.as_bytes());
        Self(LessSafeKey::new(key.unwrap_or_else(|_| unreachable!("the key has 32 bytes"))))
    }

    /// Encrypts the end of an object from `start` on, and appends the tag.
    pub(crate) fn seal(&self, object: &mut Vec<u8>, start: usize) {
        let tag = self.0.seal_in_place_separate_tag(nonce(start as u64), Aad::empty(), &mut object[start..]);
        object.extend(tag.unwrap_or_else(|_| unreachable!("a piece has less than 64 GB")).as_ref());
    }

    /// `start` is where the piece lay in its object.
    pub(crate) fn open(&self, mut piece: Vec<u8>, start: u64) -> Option<Vec<u8>> {
        let length = self.0.open_in_place(nonce(start), Aad::empty(), &mut piece).ok()?.len();
        piece.truncate(length);
        Some(piece)
    }
}

fn nonce(offset: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[4..].copy_from_slice(&offset.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_opens_only_unaltered_under_its_name_also_after_a_new_key() {
        let (first, second) = (HubKey::random(), HubKey::random());
        let ring =
            |keys: &[&HubKey]| Keyring::new("a".into(), keys.iter().copied().cloned().collect()).unwrap();
        let (before, after) = (ring(&[&first]), ring(&[&first, &second]));
        let object = before.seal_object("index/a", b"shop-1");
        assert_eq!(after.open_object("index/a", &object).unwrap(), b"shop-1");
        assert_ne!(object, before.seal_object("index/a", b"shop-1"));
        assert!(after.open_object("index/b", &object).is_err());
        assert!(before.open_object("index/a", &after.seal_object("index/a", b"")).is_err());
        for at in 0..object.len() {
            let mut altered = object.clone();
            altered[at] ^= 1;
            assert!(after.open_object("index/a", &altered).is_err(), "byte {at}");
            assert!(after.open_object("index/a", &object[..at]).is_err(), "{at} bytes");
        }
        let site = SiteId::new("shop-1").unwrap();
        assert_eq!(before.site_folder(&site), after.site_folder(&site));
        assert_ne!(before.site_folder(&site), ring(&[&second]).site_folder(&site));
    }
}
