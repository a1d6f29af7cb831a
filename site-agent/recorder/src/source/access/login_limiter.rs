//! Limits repeated logins with a password that a camera has refused, and protects passwords from being sent in plain
//! text.
//!
//! Cameras lock out an address or user after 5 to 7 failed logins, often for half an hour and for people too. A site's
//! own recorder, its standby and a colocated recorder all use the same password and can't coordinate, so each has a
//! fixed budget ([`FailedLoginLimit`]). A changed password has a new budget. When the budget is used up, the password is
//! retried rarely, since some cameras temporarily refuse a correct one.
//!
//! A standby tests cameras in advance, which may use up its budget. A takeover therefore gets one more login, unless a
//! colocated recorder records the site as well: the camera may have been fixed since, and footage is being lost.
//!
//! A camera that has ever used digest authentication never gets the password in plain text again, because the request
//! may come from an attacker. Other cameras get it in the form they ask for, except through a tunnel, whose other
//! end could ask in their name.
//!
//! The history survives restarts. It is stored as keyed hashes, which don't reveal passwords or addresses.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::state_file::{StateFile, VersionedState};
use tokio::sync::OwnedMutexGuard;
use url::Url;
use wire::{StreamId, UnixMicros, clock};

use super::tunnel::TunnelDialer;
use crate::source::stream::{Credentials, Stream, uses_tls};

/// Retry interval for a password that has worked before. It may have been changed at the camera, or the camera is still
/// starting after a power cut.
const RETRY_KNOWN_GOOD_AFTER: Duration = Duration::from_secs(15 * 60);
/// Retry interval for a password that has never worked.
const RETRY_UNKNOWN_AFTER: Duration = Duration::from_secs(3600);
/// Retry interval after the first failure in a search. The usual cause is soon fixed: ONVIF needs a user of its own.
const RETRY_SEARCH_AFTER: Duration = Duration::from_secs(120);
/// The oldest records are dropped.
const RECORDS_MAX: usize = 8192;

/// How many logins in a row may fail before a password is only retried rarely.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedLoginLimit {
    /// For the site's own recorder.
    Site,
    /// For a machine that tests cameras in advance.
    Standby,
    /// For a standby that has taken over.
    Takeover,
    /// For trying a password that somebody has just entered.
    Trial,
}

impl FailedLoginLimit {
    fn failures_max(self) -> u32 {
        match self {
            Self::Standby | Self::Trial => 1,
            Self::Site | Self::Takeover => 2,
        }
    }
}

/// How a camera asks for the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuthScheme {
    /// It crosses the network in plain text.
    Basic,
    Digest,
}

/// Why no login was attempted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LoginDenied {
    #[error(
        "refused the password and is now retried only rarely, since cameras lock out clients after 5 to 7 failed logins: check username and password"
    )]
    BudgetUsedUp,
    #[error(
        "now asks for the password in plain text (Basic), but has used digest authentication before. The password was not sent, since the request may come from an attacker. If this is a new camera, set it to Digest or give it another user"
    )]
    PlaintextDowngrade,
    #[error(
        "asks for the password in plain text (Basic) through a gateway, but is not known to ask the site's recorder for that. The password was not sent: check the gateway, or set the camera to Digest"
    )]
    PlaintextInTunnel,
}

/// Decides whether a password may be sent to a camera. Clones of the history are shared; the budget isn't.
pub struct LoginLimiter {
    budget: FailedLoginLimit,
    history: Arc<LoginHistory>,
}

struct LoginHistory {
    file: Option<Arc<StateFile<SavedHistory>>>,
    key: [u8; 32],
    state: Mutex<State>,
    /// Held while the file is written, so that it always ends with the newest records.
    saving: Mutex<()>,
}

/// Hash of a camera and a user, or of a camera, a user and a password.
type LoginKey = u128;

#[derive(Default, Serialize, Deserialize)]
struct SavedHistory {
    records: BTreeMap<LoginKey, LoginRecord>,
}

impl VersionedState for SavedHistory {
    /// Earlier files have one record per line.
    fn upgrade(text: &[u8]) -> io::Result<Self> {
        let records: BTreeMap<_, _> = String::from_utf8_lossy(text).lines().filter_map(read_line).collect();
        if records.is_empty() {
            return Err(io::Error::other("it contains no valid record"));
        }
        Ok(Self { records })
    }
}

fn read_line(line: &str) -> Option<(LoginKey, LoginRecord)> {
    let mut words = line.split(' ');
    let name = u128::from_str_radix(words.next()?, 16).ok()?;
    let record = LoginRecord {
        failures: words.next()?.parse().ok()?,
        last_change: UnixMicros(words.next()?.parse().ok()?),
        worked: words.next()?.parse().ok()?,
        used_digest: words.next()?.parse().ok()?,
    };
    Some((name, record))
}

#[derive(Default)]
struct State {
    records: BTreeMap<LoginKey, LoginRecord>,
    /// Only one login at a time per camera and user, because each outcome affects the next.
    locks: BTreeMap<LoginKey, Arc<tokio::sync::Mutex<()>>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct LoginRecord {
    /// Failed logins since the last successful one.
    failures: u32,
    /// Time of the last failure, or when the camera first used digest authentication.
    last_change: UnixMicros,
    /// Whether the password has ever been accepted.
    worked: bool,
    /// Whether the camera has ever used digest authentication.
    used_digest: bool,
}

impl LoginRecord {
    fn may_log_in(&self, budget: FailedLoginLimit, now: UnixMicros) -> Result<(), LoginDenied> {
        let again = if self.worked { RETRY_KNOWN_GOOD_AFTER } else { RETRY_UNKNOWN_AFTER };
        // The clock may have been set back, which must not prolong the wait.
        let waited = now < self.last_change || now.since(self.last_change) >= again;
        if self.failures < budget.failures_max() || waited { Ok(()) } else { Err(LoginDenied::BudgetUsedUp) }
    }
}

impl LoginLimiter {
    /// Without a file: the history is lost on exit.
    pub fn in_memory(budget: FailedLoginLimit) -> Self {
        Self {
            budget,
            history: Arc::new(LoginHistory {
                file: None,
                key: [0; 32],
                state: Mutex::default(),
                saving: Mutex::default(),
            }),
        }
    }

    /// Loads the history from `file`. Anybody with the file and `key` can test guesses against its hashes.
    pub fn open(file: PathBuf, key: [u8; 32], budget: FailedLoginLimit) -> Self {
        let file = Arc::new(StateFile::new(file));
        let saved = file.load_or_set_aside("passwords that cameras have refused will be tried again");
        let SavedHistory { records } = saved.unwrap_or_default();
        let state = Mutex::new(State { records, ..State::default() });
        Self {
            budget,
            history: Arc::new(LoginHistory { file: Some(file), key, state, saving: Mutex::default() }),
        }
    }

    /// Runs `attempt` and remembers if it ends in `refusal`. If the service has refused this login recently, returns
    /// how long to wait instead.
    pub(crate) async fn limit_onvif<T, E: PartialEq>(
        &self,
        service: &Url,
        login: &Credentials,
        attempt: impl Future<Output = Result<T, E>>,
        refusal: &E,
    ) -> Result<Result<T, E>, Duration> {
        let key = self.history.key_of(service, &[service.path(), &login.username, login.password.reveal()]);
        let _alone = self.history.camera_lock(key).lock_owned().await;
        let (record, now) =
            (self.history.state.lock().records.get(&key).copied().unwrap_or_default(), clock::wall());
        let due =
            record.last_change + if record.failures > 1 { RETRY_UNKNOWN_AFTER } else { RETRY_SEARCH_AFTER };
        if record.failures > 0 && (record.last_change..due).contains(&now) {
            return Err(due.since(now));
        }
        let outcome = attempt.await;
        let failures = match &outcome {
            Ok(_) => 0,
            Err(error) => record.failures.saturating_add((error == refusal).into()),
        };
        if failures != record.failures {
            self.history.update(key, |record| (record.failures, record.last_change) = (failures, now)).await;
        }
        Ok(outcome)
    }

    /// Whether the camera has accepted this stream's password, and has never asked for a digest.
    pub fn uses_plaintext(&self, stream: &Stream) -> bool {
        let (camera, password) = self.history.keys_of(stream, None);
        let records = &self.history.state.lock().records;
        records.get(&password).is_some_and(|record| record.worked)
            && !records.get(&camera).is_some_and(|record| record.used_digest)
    }

    /// Shares the history, but with another budget.
    pub fn with_budget(&self, budget: FailedLoginLimit) -> Self {
        Self { budget, history: self.history.clone() }
    }
}

impl PartialEq for LoginLimiter {
    fn eq(&self, other: &Self) -> bool {
        self.budget == other.budget && Arc::ptr_eq(&self.history, &other.history)
    }
}

impl LoginHistory {
    /// `log_in` is a user, or a user and a password.
    fn key_of(&self, url: &Url, log_in: &[&str]) -> LoginKey {
        let mut hash = blake3::Hasher::new_keyed(&self.key);
        let port = url.port().unwrap_or(554).to_string();
        for text in [url.host_str().unwrap_or_default(), &port].iter().chain(log_in) {
            hash.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
        }
        let mut name = [0; 16];
        hash.finalize_xof().fill(&mut name);
        LoginKey::from_be_bytes(name)
    }

    /// The keys of the stream's user and of its password. Each tunnel has its own.
    fn keys_of(&self, stream: &Stream, tunnel: Option<&str>) -> (LoginKey, LoginKey) {
        let log_in = stream.credentials.as_ref();
        let (user, password) = log_in.map_or(("", ""), |log_in| (&log_in.username, log_in.password.reveal()));
        let scope = tunnel.map_or_else(Vec::new, |name| vec!["tunnel", name]);
        let key = |log_in: &[&str]| self.key_of(&stream.url, &[&scope, log_in].concat());
        (key(&[user]), key(&[user, password]))
    }

    fn camera_lock(&self, camera: LoginKey) -> Arc<tokio::sync::Mutex<()>> {
        let mut state = self.state.lock();
        state.locks.retain(|_, guard| Arc::strong_count(guard) > 1);
        state.locks.entry(camera).or_default().clone()
    }

    /// Updates a record and writes the file before returning.
    async fn update(self: &Arc<Self>, name: LoginKey, change: impl FnOnce(&mut LoginRecord)) {
        {
            let mut state = self.state.lock();
            let record = state.records.entry(name).or_default();
            let before = *record;
            change(record);
            if *record == before {
                return;
            }
            if state.records.len() > RECORDS_MAX {
                let oldest = state
                    .records
                    .iter()
                    .filter(|(other, _)| **other != name)
                    .min_by_key(|(_, record)| record.last_change);
                if let Some(oldest) = oldest.map(|(name, _)| *name) {
                    state.records.remove(&oldest);
                }
            }
        }
        let Some(file) = self.file.clone() else { return };
        let history = self.clone();
        let write = move || {
            let _saving = history.saving.lock();
            let saved = SavedHistory { records: history.state.lock().records.clone() };
            if let Err(error) = file.save(&saved) {
                tracing::warn!(file = %file.path().display(), %error, "can't save the camera login history");
            }
        };
        let _ = tokio::task::spawn_blocking(write).await; // it can't panic
    }
}

impl std::fmt::Debug for LoginLimiter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LoginLimiter").field("budget", &self.budget).finish_non_exhaustive()
    }
}

/// The login of one RTSP connection.
pub(crate) struct LoginAttempt {
    budget: FailedLoginLimit,
    history: Arc<LoginHistory>,
    stream: StreamId,
    camera: LoginKey,
    password: LoginKey,
    /// Logins with the same one wait for each other.
    lock: LoginKey,
    allows_plaintext: bool,
    is_encrypted: bool,
    /// Held from sending the password until the outcome is known.
    guard: Mutex<Option<OwnedMutexGuard<()>>>,
}

impl LoginAttempt {
    /// Fails if the password must not be sent now, so that there's no need to connect.
    pub(crate) fn new(
        log_ins: &LoginLimiter,
        stream: &Stream,
        tunnels: Option<&Arc<dyn TunnelDialer>>,
    ) -> Result<Arc<Self>, LoginDenied> {
        let LoginLimiter { budget, history } = log_ins;
        let (camera, password) = history.keys_of(stream, tunnels.map(|dialer| dialer.name()));
        let allows_plaintext = tunnels.is_none_or(|dialer| dialer.allows_plaintext_login(&stream.id));
        let record = history.state.lock().records.get(&password).copied().unwrap_or_default();
        record.may_log_in(*budget, clock::wall())?;
        let is_encrypted = uses_tls(&stream.url);
        let (budget, history, stream) = (*budget, history.clone(), stream.id.clone());
        let guard = Mutex::default();
        Ok(Arc::new(Self {
            budget,
            history,
            stream,
            camera,
            password,
            lock: camera,
            allows_plaintext,
            is_encrypted,
            guard,
        }))
    }

    /// A user may be allowed to watch but not to replay. So a refused replay is counted apart, once, and never keeps
    /// the stream from being recorded. Nor does a live login wait for a card that is slow to answer.
    pub(crate) fn for_replay(
        log_ins: &LoginLimiter,
        stream: &Stream,
        tunnels: Option<&Arc<dyn TunnelDialer>>,
    ) -> Result<Arc<Self>, LoginDenied> {
        let live = Self::new(log_ins, stream, tunnels)?;
        let password = live.history.key_of(&stream.url, &["replay", &live.password.to_string()]);
        let budget = FailedLoginLimit::Trial;
        let record = live.history.state.lock().records.get(&password).copied().unwrap_or_default();
        record.may_log_in(budget, clock::wall())?;
        let (history, stream) = (live.history.clone(), stream.id.clone());
        Ok(Arc::new(Self {
            budget,
            history,
            stream,
            password,
            lock: password,
            guard: Mutex::default(),
            ..*live
        }))
    }

    /// Must succeed before a challenge is answered for the first time.
    pub(crate) async fn approve(&self, scheme: AuthScheme) -> Result<(), LoginDenied> {
        // With RTSP over HTTP, the web server may have asked already.
        drop(self.guard.lock().take());
        let guard = self.history.camera_lock(self.lock).lock_owned().await;
        let (camera, password) = {
            let state = self.history.state.lock();
            let record = |name| state.records.get(name).copied().unwrap_or_default();
            (record(&self.camera), record(&self.password))
        };
        password.may_log_in(self.budget, clock::wall())?;
        match scheme {
            AuthScheme::Basic if !self.allows_plaintext => return Err(LoginDenied::PlaintextInTunnel),
            AuthScheme::Basic if camera.used_digest => return Err(LoginDenied::PlaintextDowngrade),
            AuthScheme::Basic if self.is_encrypted => {}
            AuthScheme::Basic => tracing::warn!(
                stream = %self.stream,
                "camera requests the password in plain text (Basic), so anybody on its network can read it; set the camera to Digest if possible"
            ),
            AuthScheme::Digest => {
                self.history
                    .update(self.camera, |record| {
                        (record.used_digest, record.last_change) = (true, clock::wall())
                    })
                    .await;
            }
        }
        *self.guard.lock() = Some(guard);
        Ok(())
    }

    /// Records the status code of a response, if the request carried the password.
    pub(crate) async fn handle_response(&self, status: u16) {
        let Some(guard) = self.guard.lock().take() else { return };
        match status {
            401 | 403 => {
                let now = clock::wall();
                let refuse = |record: &mut LoginRecord| {
                    (record.failures, record.last_change) = (record.failures.saturating_add(1), now)
                };
                self.history.update(self.password, refuse).await;
            }
            _ => {
                self.history
                    .update(self.password, |record| (record.failures, record.worked) = (0, true))
                    .await
            }
        }
        drop(guard);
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
        let limiter = LoginLimiter::open(file, [0; 32], FailedLoginLimit::Site);
        let expected =
            LoginRecord { failures: 2, last_change: UnixMicros(5), worked: false, used_digest: true };
        assert_eq!(limiter.history.state.lock().records, [(u128::MAX, expected)].into());
    }

    #[tokio::test]
    async fn logins_to_many_cameras_at_once_are_all_saved() {
        let dir = tempfile::tempdir().unwrap();
        let open = || LoginLimiter::open(dir.path().join("camera-log-ins"), [0; 32], FailedLoginLimit::Site);
        let history = open().history;
        futures::future::join_all((0..32).map(|name| history.update(name, |record| record.failures = 1)))
            .await;
        assert_eq!(open().history.state.lock().records.len(), 32);
    }
}
