//! The recovery key opens everything that a hub keeps in its object store, and what sites encrypt. The hub itself doesn't have it.
//!
//! Its text is `holdfast-recovery-` and 17 groups of four hex digits, of which the last is a checksum.

use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use anyhow::{Result, anyhow};
use wire::footage_key::HubSecret;
use wire::seal::OpeningKey;

const PREFIX: &str = "holdfast-recovery-";
const DIGITS: usize = 68;

pub struct RecoveryKey([u8; 32]);

/// Reads as the end of a sentence that begins with the file's name. It never repeats the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoveryKeyError {
    #[error("is not a recovery key, which is one line that begins with `{PREFIX}`")]
    NotAKey,
    #[error("has {0} digits instead of {DIGITS}: was all of the recovery key copied?")]
    Length(usize),
    #[error("has a mistyped recovery key: its checksum is wrong")]
    Checksum,
}

impl RecoveryKey {
    pub fn random() -> Self {
        let mut secret = [0; 32];
        secret.chunks_mut(16).for_each(|half| half.copy_from_slice(&wire::clock::random_id()));
        Self(secret)
    }

    /// Also as typed from paper: case, dashes, blanks and lines that begin with `#` don't count.
    pub fn parse(text: &str) -> Result<Self, RecoveryKeyError> {
        let lines = text.lines().filter(|line| !input::pasted::trim(line).starts_with('#'));
        let word = input::pasted::unwrapped(&lines.collect::<Vec<_>>().join(" "));
        let word = word.to_ascii_lowercase().replace('-', "");
        let after_prefix = word.strip_prefix(&PREFIX.replace('-', ""));
        let digits = after_prefix.unwrap_or(&word).replace('o', "0").replace(['i', 'l'], "1");
        let bytes = match hex::decode(&digits) {
            Ok(bytes) if digits.len() == DIGITS => bytes,
            _ if after_prefix.is_none() => return Err(RecoveryKeyError::NotAKey),
            _ if digits.bytes().all(|digit| digit.is_ascii_hexdigit()) => {
                return Err(RecoveryKeyError::Length(digits.len()));
            }
            _ => return Err(RecoveryKeyError::Checksum),
        };
        let (secret, checksum) = bytes.split_first_chunk().ok_or(RecoveryKeyError::NotAKey)?;
        Some(Self(*secret)).filter(|key| key.checksum() == checksum).ok_or(RecoveryKeyError::Checksum)
    }

    pub fn read(file: &Path) -> Result<Self> {
        let named = |why: &dyn std::fmt::Display| anyhow!("{} {why}", file.display());
        let text = input::file::read_text(file, input::file::SECRET).map_err(|error| named(&error))?;
        Self::parse(&text).map_err(|error| named(&error))
    }

    /// Creates `file`, or fills an empty one, for this user only. When it returns, the key is on the disk.
    pub fn save(&self, file: &Path) -> io::Result<()> {
        let mut written = OpenOptions::new().append(true).create(true).mode(0o600).open(file)?;
        let found = written.metadata()?;
        if !found.is_file() || found.len() > 0 {
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, "it exists, and is never overwritten"));
        }
        // A memory stick may have no permissions.
        let _ = written.set_permissions(Permissions::from_mode(0o600));
        let line = self.reveal() + "\n";
        if let Err(error) = written.write_all(line.as_bytes()).and_then(|()| written.sync_all()) {
            let _ = written.set_len(0); // so that the next attempt can use it
            return Err(error);
        }
        wire::durable::sync_folder_of(&fs::canonicalize(file)?)
    }

    /// The secret itself, as text.
    pub fn reveal(&self) -> String {
        let bytes = [&self.0[..], &self.checksum()].concat();
        let groups: Vec<_> = bytes.chunks(2).map(hex::encode).collect();
        format!("{PREFIX}{}", groups.join("-"))
    }

    pub fn opening_key(&self) -> OpeningKey {
        OpeningKey::derive(&self.0)
    }

    /// The hub's key for sites that encrypt.
    pub fn hub_secret(&self) -> HubSecret {
        HubSecret::of_recovery_key(&self.opening_key())
    }

    /// As the control log has it.
    pub fn public_text(&self) -> String {
        self.opening_key().sealing_key().to_text()
    }

    fn checksum(&self) -> [u8; 2] {
        let [first, second, ..] =
            self.opening_key().derive_secret("holdfast 2026-12 recovery key checksum v1");
        [first, second]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_the_same_however_it_was_saved_or_typed() {
        let (key, dir) = (RecoveryKey([0x10; 32]), tempfile::tempdir().unwrap());
        let (text, file) = (key.reveal(), dir.path().join("key"));
        let utf16 = format!("\u{feff}{text}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let saved = [
            format!("\u{feff}# hub, 2026\r\n  “{text}” \r\n\r\n"),
            text.to_uppercase().replace('-', " "),
            text.replace("1010-", "lO10–\n"),
            text[PREFIX.len()..].replace('-', ""),
        ];
        for bytes in saved.map(String::into_bytes).into_iter().chain([utf16]) {
            fs::write(&file, &bytes).unwrap();
            assert_eq!(RecoveryKey::read(&file).unwrap().0, key.0, "{}", String::from_utf8_lossy(&bytes));
        }
    }

    #[test]
    fn mistakes_are_named() {
        let text = RecoveryKey([0x10; 32]).reveal();
        let error = |text: &str| RecoveryKey::parse(text).err();
        assert_eq!(error(&text.replacen("1010", "1001", 1)), Some(RecoveryKeyError::Checksum));
        assert_eq!(error(&text[..text.len() - 5]), Some(RecoveryKeyError::Length(64)));
        assert_eq!([error(""), error("-----BEGIN KEY-----")], [Some(RecoveryKeyError::NotAKey); 2]);
    }

    #[test]
    fn a_file_is_private_and_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let (key, file) = (RecoveryKey::random(), dir.path().join("key"));
        fs::write(&file, "").unwrap();
        key.save(&file).unwrap();
        assert_eq!(RecoveryKey::random().save(&file).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(RecoveryKey::read(&file).unwrap().0, key.0);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
}
