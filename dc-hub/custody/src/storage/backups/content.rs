//! What a backup contains. The hub key opens the control log in it; only the recovery key opens the node's own files.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use cluster::config::HubConfig;
use cluster::issuers::Issuer;
use control_log::LogBackup;
use serde::{Deserialize, Serialize};
use store::Keyring;
use wire::seal::{OpeningKey, SealingKey};

use super::names::BackupName;
use crate::storage::keys::recovery_purpose;

/// Compressed with zstd, then encrypted.
#[derive(Serialize, Deserialize)]
struct Stored {
    /// As `holdfast node backup` saves it.
    log: String,
    /// [`NodeFiles`], sealed to the recovery key.
    files: String,
}

pub struct Backup {
    pub log: LogBackup,
    pub files: NodeFiles,
}

/// Not `Debug`, since it has private keys.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeFiles {
    pub name: String,
    pub issuer: Option<IssuerFiles>,
    /// In base 64, by the key of the configuration that names the file. The store's credentials aren't among them.
    files: BTreeMap<String, String>,
}

/// In PEM format.
#[derive(Serialize, Deserialize)]
pub struct IssuerFiles {
    pub certificate: String,
    pub key: String,
}

impl NodeFiles {
    /// Stands for the configuration file itself.
    pub const CONFIGURATION: &str = "";

    /// Blocks. Returns also why a file is left out: the control log must be saved all the same.
    pub(super) fn read(config: &HubConfig, file: &Path, issuer: Option<Issuer>) -> (Self, Option<String>) {
        let (identity, tls) = (&config.identity, config.http.tls.as_ref());
        let named = [
            (Self::CONFIGURATION, Some(file)),
            ("identity.ca", Some(identity.ca.as_path())),
            ("identity.certificate", Some(identity.certificate.as_path())),
            ("identity.key", Some(identity.key.as_path())),
            ("http.certificate", tls.map(|tls| tls.certificate.as_path())),
            ("http.key", tls.map(|tls| tls.key.as_path())),
            ("openid.secret_file", config.openid.as_ref().map(|openid| openid.secret_file.as_path())),
        ];
        let (mut files, mut left_out) = (BTreeMap::new(), None);
        for (key, path) in named.into_iter().filter_map(|(key, path)| Some((key, path?))) {
            match input::file::read(path, input::file::CONFIGURATION) {
                Ok(bytes) => drop(files.insert(key.to_owned(), BASE64.encode(bytes))),
                Err(error) => left_out = Some(format!("{} {error}", path.display())),
            }
        }
        let issuer = issuer.map(|Issuer { authority, .. }| IssuerFiles {
            certificate: authority.certificate_pem().to_owned(),
            key: authority.key_pem(),
        });
        (Self { name: config.hub.name.clone(), issuer, files }, left_out)
    }

    pub fn file(&self, key: &str) -> Option<Vec<u8>> {
        BASE64.decode(self.files.get(key)?).ok()
    }
}

impl Backup {
    pub(super) fn seal(&self, name: BackupName, keyring: &Keyring) -> Result<Vec<u8>> {
        let (name, record) = (name.to_string(), self.log.state.store().context("the hub has no store")?);
        let purpose = recovery_purpose(keyring.installation(), &name);
        let files = SealingKey::from_text(&record.recovery_key)?
            .seal_bytes(&purpose, &serde_json::to_vec(&self.files)?)?;
        let stored = Stored { log: serde_json::to_string(&self.log)?, files: BASE64.encode(files) };
        seal_compressed(keyring, &name, &serde_json::to_vec(&stored)?)
    }

    /// Needs no recovery key.
    pub fn open_log(name: BackupName, object: &[u8], keyring: &Keyring) -> Result<LogBackup> {
        let stored: Stored = serde_json::from_slice(&open_compressed(keyring, &name.to_string(), object)?)?;
        Ok(LogBackup::from_json(&stored.log)?)
    }

    pub fn open(name: BackupName, object: &[u8], keyring: &Keyring, recovery: &OpeningKey) -> Result<Self> {
        let name = name.to_string();
        let stored: Stored = serde_json::from_slice(&open_compressed(keyring, &name, object)?)?;
        let files = recovery
            .open_bytes(&recovery_purpose(keyring.installation(), &name), &BASE64.decode(stored.files)?);
        let files =
            serde_json::from_slice(&files.context("the recovery key doesn't open the node's files")?)?;
        Ok(Self { log: LogBackup::from_json(&stored.log)?, files })
    }
}

pub(super) fn seal_compressed(keyring: &Keyring, name: &str, plain: &[u8]) -> Result<Vec<u8>> {
    Ok(keyring.seal_object(name, &zstd::encode_all(plain, 1)?))
}

pub(super) fn open_compressed(keyring: &Keyring, name: &str, object: &[u8]) -> Result<Vec<u8>> {
    let (compressed, most, mut plain) =
        (keyring.open_object(name, object)?, input::file::BACKUP.bytes(), Vec::new());
    zstd::Decoder::new(compressed.as_slice())?.take(most + 1).read_to_end(&mut plain)?;
    ensure!(plain.len() as u64 <= most, "{name} contains more than {} MiB", most >> 20);
    Ok(plain)
}
