//! Remembers which logins devices have refused, also after a restart.
//!
//! Logins are stored as keyed hashes, which don't reveal passwords or addresses.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use url::{Position, Url};
use wire::UnixMicros;

use crate::source::stream::Stream;

/// Beyond this number of records, the one with the oldest `last_change` is dropped.
const RECORDS_MAX: usize = 8192;

/// A hash of a device's address, and of a user, a password or a channel there.
pub(super) type LoginKey = u128;

/// The keys of the records that concern one stream.
#[derive(Clone, Copy)]
pub(super) struct LoginKeys {
    /// The key of the user, whose record says whether the device has used digest authentication.
    pub(super) user: LoginKey,
    /// The key of the user and password, which all channels of the device share.
    pub(super) password: LoginKey,
    /// The key of the password at this stream's path. It has a record only while the device refuses it.
    pub(super) channel: LoginKey,
}

/// What is saved about a user, a password or a channel at one device.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LoginRecord {
    /// Failed logins since the last successful one.
    pub(super) failures: u32,
    /// Time of the last failure, or when the camera first used digest authentication.
    pub(super) last_change: UnixMicros,
    /// Whether the password has ever been accepted.
    pub(super) worked: bool,
    /// Whether the camera has ever used digest authentication.
    pub(super) used_digest: bool,
}

/// The login records of all devices. Without a file, they are kept only in memory.
#[derive(Default)]
pub(super) struct LoginHistory {
    file: Option<Arc<StateFile<SavedHistory>>>,
    /// The secret with which each [`LoginKey`] is hashed.
    key: [u8; 32],
    records: Mutex<BTreeMap<LoginKey, LoginRecord>>,
    /// These locks allow one ONVIF login at a time for each key, because each outcome affects the next login.
    locks: Mutex<BTreeMap<LoginKey, Arc<tokio::sync::Mutex<()>>>>,
    /// Locked while the file is written, so that the last write always has the newest records.
    saving: Mutex<()>,
}

#[derive(Default, Serialize, Deserialize)]
struct SavedHistory {
    records: BTreeMap<LoginKey, LoginRecord>,
}

impl VersionedState for SavedHistory {
    /// Reads the earlier format, which has one record per line.
    fn upgrade(text: &[u8]) -> io::Result<Self> {
        let records: BTreeMap<_, _> =
            String::from_utf8_lossy(text).lines().filter_map(parse_old_line).collect();
        if records.is_empty() {
            return Err(io::Error::other("it contains no valid record"));
        }
        Ok(Self { records })
    }
}

fn parse_old_line(line: &str) -> Option<(LoginKey, LoginRecord)> {
    let mut words = line.split(' ');
    let key = u128::from_str_radix(words.next()?, 16).ok()?;
    let record = LoginRecord {
        failures: words.next()?.parse().ok()?,
        last_change: UnixMicros(words.next()?.parse().ok()?),
        worked: words.next()?.parse().ok()?,
        used_digest: words.next()?.parse().ok()?,
    };
    Some((key, record))
}

impl LoginHistory {
    pub(super) fn open(file: PathBuf, key: [u8; 32]) -> Self {
        let file = Arc::new(StateFile::new(file));
        let saved = file.load_or_set_aside("passwords that cameras have refused will be tried again");
        let SavedHistory { records } = saved.unwrap_or_default();
        Self { file: Some(file), key, records: Mutex::new(records), ..Self::default() }
    }

    /// Hashes the URL's host and port with these texts.
    pub(super) fn key_of(&self, url: &Url, texts: &[&str]) -> LoginKey {
        let mut hash = blake3::Hasher::new_keyed(&self.key);
        let port = url.port().unwrap_or(554).to_string();
        for text in [url.host_str().unwrap_or_default(), &port].iter().chain(texts) {
            hash.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
        }
        let mut bytes = [0; 16];
        hash.finalize_xof().fill(&mut bytes);
        LoginKey::from_be_bytes(bytes)
    }

    /// Returns the keys of a stream's user, password and channel. Each tunnel has its own keys.
    pub(super) fn keys_of(&self, stream: &Stream, tunnel: Option<&str>) -> LoginKeys {
        let login = stream.credentials.as_ref();
        let user = login.map_or("", |login| &login.username);
        let password = login.map_or("", |login| login.password.reveal());
        let scope = tunnel.map_or_else(Vec::new, |name| vec!["tunnel", name]);
        let key = |texts: &[&str]| self.key_of(&stream.url, &[&scope, texts].concat());
        LoginKeys {
            user: key(&[user]),
            password: key(&[user, password]),
            channel: key(&[user, password, "channel", &stream.url[Position::BeforePath..]]),
        }
    }

    /// Returns the lock that an ONVIF login with this key must take.
    pub(super) fn lock_of(&self, key: LoginKey) -> Arc<tokio::sync::Mutex<()>> {
        let mut locks = self.locks.lock();
        locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        locks.entry(key).or_default().clone()
    }

    /// Returns the record of `key`, or an empty record if there is none.
    pub(super) fn record(&self, key: LoginKey) -> LoginRecord {
        self.records.lock().get(&key).copied().unwrap_or_default()
    }

    /// Changes a record in memory. Returns whether it has changed, and so has to be saved.
    pub(super) fn change(&self, key: LoginKey, change: impl FnOnce(&mut LoginRecord)) -> bool {
        let mut records = self.records.lock();
        let before = records.remove(&key).unwrap_or_default();
        let mut record = before;
        change(&mut record);
        if record != LoginRecord::default() {
            if records.len() >= RECORDS_MAX {
                let oldest = records.iter().min_by_key(|(_, record)| record.last_change).map(|(key, _)| *key);
                oldest.and_then(|oldest| records.remove(&oldest));
            }
            records.insert(key, record);
        }
        record != before
    }

    /// Writes the file in the background. The result need not be awaited.
    pub(super) fn save(self: &Arc<Self>) -> impl Future<Output = ()> + use<> {
        let history = self.clone();
        let writing = self.file.clone().map(|file| {
            tokio::task::spawn_blocking(move || {
                let _saving = history.saving.lock();
                let saved = SavedHistory { records: history.records.lock().clone() };
                if let Err(error) = file.save(&saved) {
                    tracing::warn!(file = %file.path().display(), %error, "can't save the camera login history");
                }
            })
        });
        async move {
            futures::future::OptionFuture::from(writing).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_one_record_per_line_is_still_read() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("camera-log-ins");
        std::fs::write(&file, format!("{:032x} 2 5 false true\n", u128::MAX)).unwrap();
        let expected =
            LoginRecord { failures: 2, last_change: UnixMicros(5), worked: false, used_digest: true };
        assert_eq!(*LoginHistory::open(file, [0; 32]).records.lock(), [(u128::MAX, expected)].into());
    }

    #[tokio::test]
    async fn logins_to_many_cameras_at_once_are_all_saved() {
        let dir = tempfile::tempdir().unwrap();
        let open = || Arc::new(LoginHistory::open(dir.path().join("camera-log-ins"), [0; 32]));
        let history = open();
        let refuse = |key| {
            history.change(key, |record| record.failures = 1);
            history.save()
        };
        futures::future::join_all((0..32).map(refuse)).await;
        assert_eq!(open().records.lock().len(), 32);
    }
}
