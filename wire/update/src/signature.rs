//! Keys and signatures in minisign's format.

use std::fmt;
use std::io::{self, Read};
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use minisign_verify::{PublicKey, StreamVerifier};
use ring::signature::{ED25519, UnparsedPublicKey};

use crate::hash::is_sha256;
use crate::outcome::Refusal;
use crate::statement::Statement;
use crate::{PACKAGE_BYTES_MAX, SIGNATURE_BYTES_MAX};

const KEYS_MAX: usize = 16;
/// The algorithm and the key's ID.
const HEAD_BYTES: usize = 10;

/// A public key, written as in the second line of `minisign.pub`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    text: String,
    id: String,
    key: PublicKey,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("a public key of minisign has 56 characters and begins with RW")]
    NotAKey,
    #[error("line {0} is not a public key of minisign, which has 56 characters and begins with RW")]
    Line(usize),
    #[error("this is a secret key, which must never be at a site; use the public one, minisign.pub")]
    Secret,
    #[error("there are more than {KEYS_MAX} keys")]
    TooMany,
}

impl Key {
    /// As minisign prints it.
    pub fn id(&self) -> &str {
        &self.id
    }
}

/// Keys and signatures both begin with two bytes for the algorithm and eight for the key's ID.
fn key_id(line: &str) -> Option<String> {
    let id = u64::from_le_bytes(STANDARD.decode(line).ok()?.get(2..10)?.try_into().ok()?);
    Some(format!("{id:X}"))
}

impl FromStr for Key {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let text = input::pasted::unwrapped(text);
        let key = PublicKey::from_base64(&text).map_err(|_| KeyError::NotAKey)?;
        Ok(Self { id: key_id(&text).ok_or(KeyError::NotAKey)?, text, key })
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The keys that a site has pinned: one to a line, or several `minisign.pub` one after the other. `#` begins a comment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys(pub Vec<Key>);

impl FromStr for Keys {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let mut keys = Vec::new();
        for (index, line) in text.lines().enumerate() {
            let line = line.split('#').next().unwrap_or_default().trim();
            match line.strip_prefix("untrusted comment:") {
                Some(comment) if comment.ends_with("secret key") => return Err(KeyError::Secret),
                None if !line.is_empty() => keys.push(line.parse().map_err(|_| KeyError::Line(index + 1))?),
                _ => {}
            }
            if keys.len() > KEYS_MAX {
                return Err(KeyError::TooMany);
            }
        }
        Ok(Self(keys))
    }
}

impl Keys {
    /// Whether one of these keys has signed the statement. That can be known before the package is there, because minisign signs
    /// the trusted comment separately, together with the package's signature.
    pub fn know(&self, signature: &Signature) -> Result<(), Refusal> {
        self.verifier(signature)?;
        let key = STANDARD.decode(&self.key_of(signature)?.text).unwrap_or_default();
        let signed =
            [signature.of_package.as_slice(), signature.signature.trusted_comment().as_bytes()].concat();
        let key = UnparsedPublicKey::new(&ED25519, key.get(HEAD_BYTES..).unwrap_or_default());
        key.verify(&signed, &signature.of_statement).map_err(|_| Refusal::Altered)
    }

    /// Returns the statement, if one of these keys has signed it together with exactly these bytes.
    pub fn verify(&self, signature: &Signature, package: impl Read) -> Result<Statement, Refusal> {
        let mut verifier = self.verifier(signature)?;
        let (mut package, mut buffer) = (package.take(PACKAGE_BYTES_MAX + 1), vec![0; 64 << 10]);
        loop {
            match package.read(&mut buffer) {
                Ok(0) => break,
                Ok(length) => verifier.update(&buffer[..length]),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(Refusal::Unreadable(error.to_string())),
            }
        }
        if package.limit() == 0 {
            return Err(Refusal::TooLarge);
        }
        verifier.finalize().map_err(|_| Refusal::Altered)?;
        Ok(signature.claim.clone())
    }

    fn verifier<'a>(&'a self, signature: &'a Signature) -> Result<StreamVerifier<'a>, Refusal> {
        self.key_of(signature)?.key.verify_stream(&signature.signature).map_err(|_| Refusal::LegacySignature)
    }

    fn key_of(&self, signature: &Signature) -> Result<&Key, Refusal> {
        let key = self.0.iter().find(|key| key.id == signature.key_id);
        key.ok_or_else(|| Refusal::UnknownKey(signature.key_id.clone()))
    }
}

/// The content of `NAME.deb.minisig`.
#[derive(Clone)]
pub struct Signature {
    signature: minisign_verify::Signature,
    key_id: String,
    claim: Statement,
    of_package: Vec<u8>,
    of_statement: Vec<u8>,
}

impl Signature {
    pub fn parse(bytes: &[u8]) -> Result<Self, Refusal> {
        if bytes.is_empty() {
            return Err(Refusal::Unsigned);
        }
        if bytes.len() as u64 > SIGNATURE_BYTES_MAX {
            return Err(Refusal::NotASignature);
        }
        let text = input::file::decode(bytes).map_err(|_| Refusal::NotASignature)?;
        let signature = minisign_verify::Signature::decode(&text).map_err(|_| Refusal::NotASignature)?;
        let key_id = text.lines().nth(1).and_then(key_id).ok_or(Refusal::NotASignature)?;
        let line = |index| text.lines().nth(index).and_then(|line| STANDARD.decode(line).ok());
        let of_package = line(1).and_then(|line| Some(line.get(HEAD_BYTES..)?.to_vec()));
        let (of_package, of_statement) = of_package.zip(line(3)).ok_or(Refusal::NotASignature)?;
        Ok(Self { claim: signature.trusted_comment().parse()?, key_id, signature, of_package, of_statement })
    }

    /// The package's SHA-256 in lower-case hex, as the trusted comment states it. With it, the command line and the hub can tell
    /// that a package and a signature belong together, although they have no key.
    pub fn sha256(&self) -> Result<String, Refusal> {
        let mut words = self.signature.trusted_comment().split_whitespace();
        let hash = words.find_map(|word| word.strip_prefix("sha256=")).map(str::to_ascii_lowercase);
        hash.filter(|hash| is_sha256(hash)).ok_or(Refusal::NoHash)
    }

    /// What it says about the package. Anybody can write that: only [`Keys::verify`] shows that it is true.
    pub fn claim(&self) -> &Statement {
        &self.claim
    }

    /// The [`Key::id`] of the key that it names.
    pub fn key_id(&self) -> &str {
        &self.key_id
    }
}

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "signature of key {} for {}", self.key_id, self.claim)
    }
}
