//! Encryption for one particular machine, whoever transports or stores the result: HPKE (RFC 9180) in base
//! mode, with X25519, HKDF-SHA256 and ChaCha20-Poly1305.
//!
//! A hub node sends its [`SealingKey`] in `Welcome`, and the site encrypts its cameras' addresses and
//! passwords with it. The node stores them encrypted and only decrypts them in memory: a copy of its disk
//! without its private key reveals nothing. This doesn't prove who encrypted something; the connection
//! does.

use bytes::Bytes;
use hpke::aead::ChaCha20Poly1305;
use hpke::kdf::HkdfSha256;
use hpke::kem::X25519HkdfSha256;
use hpke::{Deserializable, Kem, OpModeR, OpModeS, Serializable, single_shot_open, single_shot_seal};

use crate::{SiteId, proto};

/// A label for domain separation, so that one kind of message can't be mistaken for another.
const CONFIGURATION: &[u8] = b"holdfast 2026-11 configuration of a site v1";
const SECRET: &[u8] = b"holdfast 2026-12 secret of a hub v1";
const KEY_BYTES: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The bytes aren't a valid public key.
    #[error("invalid encryption key ({0} bytes)")]
    InvalidKey(usize),
    /// It was encrypted for another machine, or for an earlier key of this machine.
    #[error("it is encrypted for another key than this machine's current one")]
    WrongKey,
    /// It was modified, or belongs to another site.
    #[error("the encrypted data was modified, or belongs to another site")]
    Altered,
}

/// The public key, used to encrypt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealingKey(<X25519HkdfSha256 as Kem>::PublicKey);

/// The private key, used to decrypt.
#[derive(Clone)]
pub struct OpeningKey {
    private: <X25519HkdfSha256 as Kem>::PrivateKey,
    public: SealingKey,
}

impl SealingKey {
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SealError> {
        Deserializable::from_bytes(bytes).map(Self).map_err(|_| SealError::InvalidKey(bytes.len()))
    }

    pub fn to_bytes(&self) -> Bytes {
        Bytes::copy_from_slice(&self.0.to_bytes())
    }

    /// 64 hex digits.
    pub fn to_text(&self) -> String {
        hex::encode(self.to_bytes())
    }

    pub fn from_text(text: &str) -> Result<Self, SealError> {
        let bytes = blake3::Hash::from_hex(text).map_err(|_| SealError::InvalidKey(text.len() / 2))?;
        Self::from_bytes(bytes.as_bytes())
    }

    /// The result opens only for the same `purpose`, and doesn't show whom it is for.
    pub fn seal_bytes(&self, purpose: &str, secret: &[u8]) -> Result<Vec<u8>, SealError> {
        let sealed = single_shot_seal::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
            &OpModeS::Base,
            &self.0,
            SECRET,
            secret,
            purpose.as_bytes(),
        );
        let (key, text) = sealed.map_err(|_| SealError::InvalidKey(KEY_BYTES))?;
        Ok([&key.to_bytes()[..], &text].concat())
    }

    /// Encrypts a site's configuration.
    pub fn seal(&self, site: &SiteId, configuration: &[u8]) -> Result<proto::Sealed, SealError> {
        let sealed = single_shot_seal::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
            &OpModeS::Base,
            &self.0,
            CONFIGURATION,
            configuration,
            site.as_str().as_bytes(),
        );
        // Fails for keys of small order, which are never valid.
        let (key, text) = sealed.map_err(|_| SealError::InvalidKey(self.to_bytes().len()))?;
        Ok(proto::Sealed {
            to: self.to_bytes(),
            key: Bytes::copy_from_slice(&key.to_bytes()),
            text: text.into(),
            issued_us: 0,
        })
    }
}

impl OpeningKey {
    /// The same secret always gives the same key.
    pub fn derive(secret: &[u8; 32]) -> Self {
        let (private, public) = X25519HkdfSha256::derive_keypair(secret);
        Self { private, public: SealingKey(public) }
    }

    /// A secret for another purpose, named by `context`. It is the same at each start.
    pub fn derive_secret(&self, context: &str) -> [u8; 32] {
        blake3::derive_key(context, &self.private.to_bytes())
    }

    pub fn sealing_key(&self) -> &SealingKey {
        &self.public
    }

    /// Reverses [`SealingKey::seal_bytes`]. Another key or purpose can't be told from an alteration.
    pub fn open_bytes(&self, purpose: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let (key, text) = sealed.split_at_checked(KEY_BYTES)?;
        let opened = single_shot_open::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
            &OpModeR::Base,
            &self.private,
            &Deserializable::from_bytes(key).ok()?,
            SECRET,
            text,
            purpose.as_bytes(),
        );
        opened.ok()
    }

    /// Decrypts a site's configuration.
    pub fn open(&self, site: &SiteId, sealed: &proto::Sealed) -> Result<Vec<u8>, SealError> {
        if sealed.to != self.public.to_bytes() {
            return Err(SealError::WrongKey);
        }
        let key = Deserializable::from_bytes(&sealed.key).map_err(|_| SealError::Altered)?;
        let opened = single_shot_open::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
            &OpModeR::Base,
            &self.private,
            &key,
            CONFIGURATION,
            &sealed.text,
            site.as_str().as_bytes(),
        );
        opened.map_err(|_| SealError::Altered)
    }
}

impl std::fmt::Debug for OpeningKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OpeningKey").field("public", &self.public).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn site(n: u8) -> SiteId {
        SiteId::new(format!("shop-{n}")).unwrap()
    }

    #[test]
    fn opening_requires_the_right_key_and_site() {
        let (own, other) = (OpeningKey::derive(&[1; 32]), OpeningKey::derive(&[2; 32]));
        let public_key = SealingKey::from_bytes(&own.sealing_key().to_bytes()).unwrap();
        let sealed = public_key.seal(&site(1), b"rtsp://10.0.0.5/ viewer secret").unwrap();
        assert!(!sealed.text.windows(6).any(|bytes| bytes == b"secret"));
        assert_eq!(own.open(&site(1), &sealed).unwrap(), b"rtsp://10.0.0.5/ viewer secret");
        assert_eq!(
            OpeningKey::derive(&[1; 32]).open(&site(1), &sealed).unwrap().len(),
            30,
            "at the next start"
        );
        assert_eq!(own.open(&site(2), &sealed), Err(SealError::Altered));
        assert_eq!(other.open(&site(1), &sealed), Err(SealError::WrongKey));
        let renamed = proto::Sealed { to: other.sealing_key().to_bytes(), ..sealed };
        assert_eq!(other.open(&site(1), &renamed), Err(SealError::Altered));
        assert_eq!(SealingKey::from_bytes(&[7; 31]), Err(SealError::InvalidKey(31)));
    }

    #[test]
    fn bytes_open_only_with_their_key_and_purpose() {
        let (own, other) = (OpeningKey::derive(&[1; 32]), OpeningKey::derive(&[2; 32]));
        let public_key = SealingKey::from_text(&own.sealing_key().to_text()).unwrap();
        let sealed = public_key.seal_bytes("a", b"secret").unwrap();
        assert_eq!(own.open_bytes("a", &sealed).unwrap(), b"secret");
        assert_eq!((own.open_bytes("b", &sealed), other.open_bytes("a", &sealed)), (None, None));
        assert_eq!(own.open_bytes("a", &sealed[..31]), None);
    }

    #[test]
    fn sealing_to_an_invalid_key_fails() {
        let nobody = SealingKey::from_bytes(&[0; 32]);
        assert_eq!(nobody.and_then(|key| key.seal(&site(1), b"secret")), Err(SealError::InvalidKey(32)));
    }

    #[test]
    fn private_keys_are_never_printed() {
        let key = OpeningKey::derive(&[1; 32]);
        let shown = format!("{key:?}");
        assert!(shown.contains("public") && !shown.contains("private"), "{shown}");
    }

    proptest! {
        #[test]
        fn tampered_messages_fail_to_open(at in 0usize..92, bit in 0u8..8) {
            let own = OpeningKey::derive(&[1; 32]);
            let mut sealed = own.sealing_key().seal(&site(1), &[9; 12]).unwrap();
            let mut all = [&sealed.to[..], &sealed.key, &sealed.text].concat();
            prop_assert_eq!(all.len(), 92);
            all[at] ^= 1 << bit;
            (sealed.to, sealed.key, sealed.text) = (
                Bytes::copy_from_slice(&all[..32]),
                Bytes::copy_from_slice(&all[32..64]),
                Bytes::copy_from_slice(&all[64..]),
            );
            // The highest bit of an X25519 key says nothing (RFC 7748, 5); the copy that the secret is bound to does.
            prop_assert!(own.open(&site(1), &sealed).is_err());
        }

        #[test]
        fn random_bytes_fail_to_open(to in any::<bool>(), key: Vec<u8>, text: Vec<u8>) {
            let own = OpeningKey::derive(&[1; 32]);
            let to = if to { own.sealing_key().to_bytes() } else { Bytes::new() };
            let sealed = proto::Sealed { to, key: key.into(), text: text.into(), issued_us: 0 };
            prop_assert!(own.open(&site(1), &sealed).is_err());
        }
    }
}
