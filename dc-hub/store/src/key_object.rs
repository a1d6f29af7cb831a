//! The copy of a hub key that the recovery key opens. `docs/design/store-keys.md` has the reasons.

use wire::seal::{OpeningKey, SealError, SealingKey};

use crate::keys::HubKey;

pub const FOLDER: &str = "keys";
/// An id and a secret.
pub const KEY_BYTES: usize = 8 + 32;

/// A hub key in the store: the installation and a line feed, the key sealed to the recovery key, and a tag of 32 bytes.
pub struct KeyObject<'a> {
    /// In plain, so that the store is recognised without its marker.
    pub installation: &'a str,
    sealed: &'a [u8],
    /// A hash under the key itself, so nodes can check the object without the recovery key.
    tag: &'a [u8; 32],
}

impl<'a> KeyObject<'a> {
    pub fn write(installation: &str, key: &HubKey, to: &SealingKey) -> Result<Vec<u8>, SealError> {
        let sealed = to.seal_bytes(&recovery_purpose(installation, &object_name(key.id)), &encode(key))?;
        let tag = Self::tag_of(installation, &sealed, key);
        Ok([installation.as_bytes(), b"\n".as_slice(), sealed.as_slice(), tag.as_slice()].concat())
    }

    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        let (rest, tag) = bytes.split_last_chunk::<32>()?;
        let end = rest.iter().position(|byte| *byte == b'\n')?;
        Some(Self { installation: std::str::from_utf8(&rest[..end]).ok()?, sealed: &rest[end + 1..], tag })
    }

    pub fn is_intact(&self, key: &HubKey) -> bool {
        Self::tag_of(self.installation, self.sealed, key) == *self.tag
    }

    /// The seal proves the key, so a damaged tag loses nothing.
    pub fn open(&self, name: &str, recovery: &OpeningKey) -> Option<HubKey> {
        decode(&recovery.open_bytes(&recovery_purpose(self.installation, name), self.sealed)?)
    }

    fn tag_of(installation: &str, sealed: &[u8], key: &HubKey) -> [u8; 32] {
        let derived = blake3::derive_key("holdfast 2026-12 store key object v1", &key.secret);
        let mut hasher = blake3::Hasher::new_keyed(&derived);
        *hasher.update(installation.as_bytes()).update(b"\n").update(sealed).finalize().as_bytes()
    }
}

pub fn object_name(id: u64) -> String {
    format!("{FOLDER}/{id:016x}")
}

/// For whatever is sealed to the recovery key in the object `name`.
pub fn recovery_purpose(installation: &str, name: &str) -> String {
    format!("{name} of {installation}")
}

pub fn encode(key: &HubKey) -> Vec<u8> {
    [&key.id.to_be_bytes()[..], &key.secret].concat()
}

pub fn decode(bytes: &[u8]) -> Option<HubKey> {
    let (id, secret) = bytes.split_first_chunk()?;
    Some(HubKey { id: u64::from_be_bytes(*id), secret: secret.try_into().ok()? })
}
