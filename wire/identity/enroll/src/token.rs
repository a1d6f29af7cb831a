//! The text of a join token: `join_SECRET.FINGERPRINT`.

use std::str::FromStr;

use access::{Secret, SecretHash};
use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use input::pem::Pem;
use sha2::{Digest, Sha256};

use crate::certificate::first_certificate_in_pem;

/// The secret authenticates the machine to the hub, and the fingerprint the hub to the machine.
#[derive(Clone)]
pub struct Token {
    secret: String,
    /// SHA-256 of the root certificate.
    fingerprint: [u8; 32],
}

impl Token {
    pub fn new(root_pem: &str) -> Result<Self> {
        Ok(Self { secret: Secret::new("join").reveal().to_owned(), fingerprint: fingerprint(root_pem)? })
    }

    pub fn reveal(&self) -> String {
        format!("{}.{}", self.secret, URL_SAFE_NO_PAD.encode(self.fingerprint))
    }

    pub fn hash(&self) -> SecretHash {
        SecretHash::of(&self.secret)
    }

    /// The certificate with this token's fingerprint, and nothing else of the untrusted text.
    pub fn find_root_certificate(&self, pem: &str) -> Option<String> {
        Pem::parse(pem.as_bytes())
            .certificate_texts()
            .find(|root| fingerprint(root).is_ok_and(|found| found == self.fingerprint))
    }
}

fn fingerprint(pem: &str) -> Result<[u8; 32]> {
    Ok(Sha256::digest(first_certificate_in_pem(pem)?).into())
}

impl FromStr for Token {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let text = input::pasted::unwrapped(text);
        let parse = || {
            let (secret, fingerprint) = text.split_once('.')?;
            let fingerprint = URL_SAFE_NO_PAD.decode(fingerprint).ok()?.try_into().ok()?;
            secret.starts_with("join_").then(|| Self { secret: secret.to_owned(), fingerprint })
        };
        parse().context("this is not a complete join token: copy the whole line that the hub printed")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authority::CertificateAuthority;

    #[test]
    fn a_token_accepts_only_its_own_root() {
        let root =
            || CertificateAuthority::create(wire::clock::wall()).unwrap().0.certificate_pem().to_owned();
        let (own, other) = (root(), root());
        let text = Token::new(&own).unwrap().reveal();
        let token: Token = text.parse().unwrap();
        assert_eq!(token.find_root_certificate(&other), None);
        assert_eq!(token.find_root_certificate(&format!("{other}{own}{other}")), Some(own));
        assert!(text[..text.len() - 1].parse::<Token>().is_err());
    }

    #[test]
    fn a_token_survives_a_mail() {
        let root = CertificateAuthority::create(wire::clock::wall()).unwrap().0;
        let text = Token::new(root.certificate_pem()).unwrap().reveal();
        let (first, second) = text.split_at(30);
        for copied in
            [format!("“{text}”."), format!("{first}\r\n> {second}"), format!("{first}\u{200b}{second}")]
        {
            assert_eq!(copied.parse::<Token>().unwrap().reveal(), text);
        }
    }
}
