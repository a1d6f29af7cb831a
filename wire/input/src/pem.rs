//! Certificates and private keys, as authorities send them and as they are after a way through mail or Windows.

use std::collections::BTreeSet;
use std::path::Path;

use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::file::{self, FileError};
use crate::pasted;

const CERTIFICATE: &str = "CERTIFICATE";
const KEYS: [&str; 3] = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];
const LINE_CHARACTERS: usize = 64;

/// Reads as the end of a sentence that begins with the file's name.
#[derive(Debug, thiserror::Error)]
pub enum PemError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("contains no {wanted} in PEM format{found}")]
    Missing { wanted: &'static str, found: String },
    #[error("has a {0} that is cut off or damaged: copy it again, with its BEGIN and END lines")]
    Damaged(&'static str),
    #[error(
        "has a key that is encrypted with a passphrase: decrypt it with `openssl pkey -in FILE -out NEW-FILE`"
    )]
    Encrypted,
    #[error(
        "has a key that can't be used: it must be RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"
    )]
    UnsupportedKey,
    #[error(
        "is in DER format, which can't hold the chain: convert it to PEM with `openssl x509 -inform der -in FILE`, and append the authority's intermediate certificates"
    )]
    NoChain,
    #[error("has a key that doesn't belong to the certificate: is one of them from an earlier request?")]
    Mismatch,
}

/// The content of a file.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    sections: Vec<Section>,
    /// The whole file, if it has no section and begins like DER.
    der: Option<Vec<u8>>,
}

#[derive(Clone, PartialEq, Eq)]
struct Section {
    label: String,
    /// Without blanks. `None` if the END line is missing.
    body: Option<String>,
}

impl Pem {
    pub fn read(path: &Path) -> Result<Self, PemError> {
        let bytes = file::read(path, file::PEM)?;
        let pem = Self::parse(&bytes);
        if pem.sections.is_empty() && pem.der.is_none() {
            // The encoding may be the reason why nothing is found.
            file::decode(&bytes).map_err(FileError::from)?;
        }
        Ok(pem)
    }

    pub fn parse(bytes: &[u8]) -> Self {
        // The text between sections may be in any encoding.
        let text = file::decode_lossy(bytes);
        let sections = sections(&text.replace("\\r", "\r").replace("\\n", "\n"));
        let is_der = sections.is_empty() && bytes.first() == Some(&0x30);
        Self { sections, der: is_der.then(|| bytes.to_vec()) }
    }

    /// At least one, in the order of the file.
    pub fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, PemError> {
        if let Some(der) = self.der.as_ref().filter(|der| is_certificate(der)) {
            return Ok(vec![der.clone().into()]);
        }
        let found = self.sections.iter().filter(|section| section.label == CERTIFICATE).map(Section::decode);
        let found: Vec<_> = found.collect::<Option<_>>().ok_or(PemError::Damaged("certificate"))?;
        if found.is_empty() { Err(self.missing("certificate")) } else { Ok(found) }
    }

    /// Like [`Self::certificates`], for a server. Without its chain, clients would refuse it.
    pub fn chain(&self) -> Result<Vec<CertificateDer<'static>>, PemError> {
        self.certificates()
            .and_then(|chain| if self.der.is_some() { Err(PemError::NoChain) } else { Ok(chain) })
    }

    /// Like [`Self::certificates`], each as a text of its own.
    pub fn certificate_texts(&self) -> impl Iterator<Item = String> {
        self.sections.iter().filter(|section| section.label == CERTIFICATE).filter_map(Section::text)
    }

    /// The Base64 text of each section with this label. `None` for one that is cut off.
    pub fn bodies<'a>(&'a self, label: &'a str) -> impl Iterator<Item = Option<&'a str>> {
        self.sections
            .iter()
            .filter(move |section| section.label == label)
            .map(|section| section.body.as_deref())
    }

    /// The first one.
    pub fn private_key(&self) -> Result<PrivateKeyDer<'static>, PemError> {
        let is_encrypted = |section: &Section| section.label == "ENCRYPTED PRIVATE KEY";
        match self.sections.iter().find(|section| KEYS.contains(&section.label.as_str())) {
            Some(Section { body: Some(body), .. }) if body.starts_with("Proc-Type:") => {
                Err(PemError::Encrypted)
            }
            Some(section) => section.decode().ok_or(PemError::Damaged("key")),
            None if self.sections.iter().any(is_encrypted) => Err(PemError::Encrypted),
            None => self
                .der
                .clone()
                .and_then(|der| der.try_into().ok())
                .ok_or_else(|| self.missing("private key")),
        }
    }

    fn missing(&self, wanted: &'static str) -> PemError {
        let labels: BTreeSet<_> = self.sections.iter().map(|section| section.label.as_str()).collect();
        let found = match labels.first() {
            _ if labels.contains("PKCS7") => ": convert it with `openssl pkcs7 -print_certs -in FILE`".to_owned(),
            Some(label) => format!(", but a {}: is it the right file?", pasted::quoted(label)),
            None if self.der.as_ref().is_some_and(|der| !is_certificate(der)) => {
                ", but binary data: convert a .pfx or .p12 with `openssl pkcs12 -nodes -in FILE`, and a .p7b with \
                 `openssl pkcs7 -inform der -print_certs -in FILE`"
                    .to_owned()
            }
            None => ": is it the right file?".to_owned(),
        };
        PemError::Missing { wanted, found }
    }
}

/// What a TLS server needs. The certificate of `key` comes first, wherever it was in `chain`.
pub fn certified_key(
    mut chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, PemError> {
    let provider = crate::crypto::crypto_provider();
    let key = provider.key_provider.load_private_key(key).map_err(|_| PemError::UnsupportedKey)?;
    let mut seen = BTreeSet::new();
    chain.retain(|certificate| seen.insert(certificate.to_vec()));
    let fits = |one: &CertificateDer<'static>| {
        CertifiedKey::new(vec![one.clone()], key.clone()).keys_match().is_ok()
    };
    let Some(own) = chain.iter().position(fits) else {
        // A line that is missing from a section isn't noticed before this.
        let is_whole = chain.iter().all(|certificate| is_certificate(certificate));
        return Err(if is_whole { PemError::Mismatch } else { PemError::Damaged("certificate") });
    };
    chain[..=own].rotate_right(1);
    Ok(CertifiedKey::new(chain, key))
}

fn is_certificate(der: &[u8]) -> bool {
    X509Certificate::from_der(der).is_ok_and(|(rest, _)| rest.is_empty())
}

impl Section {
    /// As RFC 7468 wants it.
    fn text(&self) -> Option<String> {
        let characters: Vec<char> = self.body.as_ref()?.chars().collect();
        let lines: String =
            characters.chunks(LINE_CHARACTERS).flat_map(|line| line.iter().chain(&['\n'])).collect();
        Some(format!("-----BEGIN {0}-----\n{lines}-----END {0}-----\n", self.label))
    }

    fn decode<T: PemObject>(&self) -> Option<T> {
        T::from_pem_slice(self.text()?.as_bytes()).ok()
    }
}

/// Sections may be indented, on one line, or joined without a line break. One that is commented out doesn't count.
fn sections(text: &str) -> Vec<Section> {
    let mut pieces = text.split("-----BEGIN ");
    let mut before = pieces.next().unwrap_or_default();
    let mut sections = Vec::new();
    for piece in pieces {
        let (label, rest) = piece.split_once("-----").unwrap_or((piece, ""));
        let ended = rest.split_once(&format!("-----END {label}-----"));
        let margin = before.rsplit(['\r', '\n']).next().unwrap_or_default();
        if margin.chars().all(|character| pasted::is_blank(character) || character == '"') {
            let body = ended.map(|(body, _)| body.replace(pasted::is_blank, ""));
            sections.push(Section { label: label.to_owned(), body });
        }
        before = ended.map_or(rest, |(_, after)| after);
    }
    sections
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::tests::utf16;

    fn made() -> (rcgen::Certificate, rcgen::KeyPair) {
        let made = rcgen::generate_simple_self_signed(["hub".to_owned()]).unwrap();
        (made.cert, made.signing_key)
    }

    #[test]
    fn a_file_is_the_same_after_every_way_it_travels() {
        let ((own, key), (other, _)) = (made(), made());
        let text = own.pem() + &other.pem() + &key.serialize_pem();
        for (way, bytes) in [
            ("as it is", text.clone().into_bytes()),
            ("CRLF", text.replace('\n', "\r\n").into()),
            ("marks", text.replace("-----BEGIN", "\u{feff}-----BEGIN").into()),
            ("UTF-16", utf16(&format!("\u{feff}{text}"))),
            ("indented", text.replace('\n', " \n\u{a0}  ").into()),
            ("one line", text.replace('\n', " ").into()),
            ("joined", text.replace("-\n-", "--").into()),
            ("JSON", format!("{text:?}").into()),
            ("attributes", [b"friendlyName: S\xfcd\n", text.as_bytes()].concat()),
        ] {
            let pem = Pem::parse(&bytes);
            assert_eq!(pem.certificates().unwrap(), [own.der().clone(), other.der().clone()], "{way}");
            assert_eq!(pem.certificate_texts().collect::<Vec<_>>(), [own.pem(), other.pem()], "{way}");
            assert_eq!(pem.private_key().unwrap().secret_der(), key.serialize_der(), "{way}");
        }
        assert_eq!(Pem::parse(own.der()).certificates().unwrap(), [own.der().clone()]);
        assert_eq!(Pem::parse(&key.serialize_der()).private_key().unwrap().secret_der(), key.serialize_der());
    }

    #[test]
    fn a_file_in_utf16_without_a_mark_is_refused_for_its_encoding() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), utf16(&made().0.pem())).unwrap();
        assert!(matches!(Pem::read(file.path()), Err(PemError::File(FileError::NotText(_)))));
    }

    #[test]
    fn a_certificate_that_is_commented_out_is_not_trusted() {
        let (old, new) = (made().0, made().0);
        let text = format!("#{}\n{}", old.pem(), new.pem());
        assert_eq!(Pem::parse(text.as_bytes()).certificates().unwrap(), [new.der().clone()]);
    }

    #[test]
    fn a_wrong_file_is_refused_with_its_cause() {
        let (certificate, key) = made();
        let section =
            |label: &str, body: &str| format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n");
        for (text, cause) in [
            (key.serialize_pem(), "but a `PRIVATE KEY`"),
            (section("CERTIFICATE REQUEST", "AAAA"), "but a `CERTIFICATE REQUEST`"),
            (section("PKCS7", "AAAA"), "openssl pkcs7"),
            (certificate.pem()[..200].to_owned(), "cut off"),
            ("0\u{3}\u{2}\u{1}\u{3}".to_owned(), "openssl pkcs12"),
            (String::new(), "no certificate in PEM format"),
        ] {
            let error = Pem::parse(text.as_bytes()).certificates().unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
        for text in [
            section("ENCRYPTED PRIVATE KEY", "AAAA"),
            section("RSA PRIVATE KEY", "Proc-Type: 4,ENCRYPTED\n\nAAAA"),
        ] {
            assert!(matches!(Pem::parse(text.as_bytes()).private_key(), Err(PemError::Encrypted)));
        }
        assert!(matches!(Pem::parse(certificate.der()).chain(), Err(PemError::NoChain)));
        let error = Pem::parse(certificate.der()).private_key().unwrap_err();
        assert!(matches!(error, PemError::Missing { .. }), "{error}");
    }

    #[test]
    fn the_certificate_of_the_key_is_served_first() {
        let ((own, key), (other, _)) = (made(), made());
        let (own, other) = (own.der().clone(), other.der().clone());
        let key = || PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let served = certified_key(vec![other.clone(), own.clone(), other.clone()], key()).unwrap();
        assert_eq!(served.cert, [own, other.clone()]);
        assert!(matches!(certified_key(vec![other], key()), Err(PemError::Mismatch)));
    }
}
