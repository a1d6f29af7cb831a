//! What a machine knows about each device that it talks to.
//!
//! A device is whatever answers at one host and port. It may be a single camera, or an NVR whose channels are many
//! cameras. Its streams share its logins, its connections and its speed, so a site's recorder, a standby and a partner all
//! go through a [`CameraDevice`] for each session, trial and probe.
//!
//! | module | what it knows |
//! |---|---|
//! | `login` | whether a request may carry the password now, and how the device has answered |
//! | `login_rules` | which refusals are the password's fault, and how often to try again (pure) |
//! | `login_history` | which logins were refused, also after a restart |
//! | `turns` | which request tries a password, while the others wait for its outcome |
//! | `room` | the connections that this machine has, and when it yields them to a recording (pure) |
//! | `pace` | how long the device needs for an answer (pure) |
//!
//! A device's identity and the timeout that it needs must reach standbys too, so they are kept in the
//! [`CameraMemory`](super::stream::CameraMemory).

pub(crate) mod login;
mod login_history;
mod login_rules;
mod pace;
mod room;
mod turns;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedMutexGuard, watch};
use url::Url;
use wire::clock;

use super::access::AllowedAddresses;
use super::stream::{Credentials, Stream, address_of};
use login_history::{LoginHistory, LoginKey};
pub use login_rules::FailedLoginLimit;
use login_rules::PasswordUse;
use pace::AdaptiveTimeout;
use room::ConnectionSharing;
pub(crate) use room::ConnectionUse;
pub use room::RoomFor;
use turns::Turns;

/// Beyond this number, devices that are not in use are forgotten.
const DEVICES_MAX: usize = 16_384;
/// Beyond this number, a device's passwords that are not in use are forgotten.
const PASSWORDS_MAX: usize = 256;

/// All devices that a machine talks to in one role, and its budget of failed logins at each.
pub struct DeviceRegistry {
    budget: FailedLoginLimit,
    history: Arc<LoginHistory>,
    devices: Arc<Mutex<BTreeMap<DeviceAddress, Arc<DeviceState>>>>,
}

/// The key of a device in the registry. Sites use the same addresses, so the key of a device behind a tunnel includes the tunnel.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct DeviceAddress {
    tunnel: Option<String>,
    host: String,
    port: u16,
}

/// What this process knows about one device. All of the device's streams share it.
#[derive(Default)]
struct DeviceState {
    passwords: Mutex<BTreeMap<LoginKey, Arc<PasswordState>>>,
    room: watch::Sender<ConnectionSharing>,
    pace: Mutex<AdaptiveTimeout>,
    /// Notified whenever a session receives a frame from the device.
    frames: Notify,
    /// Locked during a trial, so that trials never take more than one connection.
    trial: Arc<tokio::sync::Mutex<()>>,
}

/// What this process has seen of one password at one device.
#[derive(Default)]
struct PasswordState {
    usage: Mutex<PasswordUse>,
    /// The turns of logins that open a session.
    logins: Arc<Turns>,
    /// The turns of requests within running sessions. They are separate from `logins`, so that a dead session delays no new one.
    requests: Arc<Turns>,
}

impl DeviceRegistry {
    /// Makes a registry that forgets refused logins on exit.
    pub fn in_memory(budget: FailedLoginLimit) -> Self {
        Self { budget, history: Arc::default(), devices: Arc::default() }
    }

    /// Loads the refused logins from `file`. Anybody with the file and `key` can test guesses against its hashes.
    pub fn open(file: PathBuf, key: [u8; 32], budget: FailedLoginLimit) -> Self {
        Self { budget, history: Arc::new(LoginHistory::open(file, key)), devices: Arc::default() }
    }

    /// Returns a registry that shares this one's devices and login history, but has another budget of failed logins.
    pub fn with_budget(&self, budget: FailedLoginLimit) -> Self {
        Self { budget, history: self.history.clone(), devices: self.devices.clone() }
    }

    pub(crate) fn budget(&self) -> FailedLoginLimit {
        self.budget
    }

    /// Returns the device that serves a stream.
    pub fn of(&self, stream: &Stream, addresses: &AllowedAddresses) -> CameraDevice {
        let (host, port) = address_of(&stream.url);
        let tunnel = addresses.tunnels().map(|dialer| dialer.name().to_owned());
        let address = DeviceAddress { tunnel, host: host.to_ascii_lowercase(), port };
        let mut devices = self.devices.lock();
        if devices.len() >= DEVICES_MAX && !devices.contains_key(&address) {
            devices.retain(|_, device| Arc::strong_count(device) > 1);
        }
        CameraDevice(devices.entry(address).or_default().clone())
    }

    /// Whether the camera has accepted this stream's password, and has never asked for a digest.
    pub fn uses_plaintext(&self, stream: &Stream) -> bool {
        let keys = self.history.keys_of(stream, None);
        self.history.record(keys.password).worked && !self.history.record(keys.user).used_digest
    }

    /// Runs `attempt`, which logs in to an ONVIF service, and counts a failed login if its error equals `refusal`.
    ///
    /// If the service has refused this login recently, `attempt` isn't run, and the outer error says how long to wait.
    pub(crate) async fn limit_onvif<T, E: PartialEq>(
        &self,
        service: &Url,
        login: &Credentials,
        attempt: impl Future<Output = Result<T, E>>,
        refusal: &E,
    ) -> Result<Result<T, E>, Duration> {
        let key = self.history.key_of(service, &[service.path(), &login.username, login.password.reveal()]);
        let _one_at_a_time = self.history.lock_of(key).lock_owned().await;
        let record = self.history.record(key);
        let now = clock::wall();
        if let Some(wait) = login_rules::wait_for_onvif(record, now) {
            return Err(wait);
        }
        let outcome = attempt.await;
        let failures = match &outcome {
            Ok(_) => 0,
            Err(error) => record.failures.saturating_add((error == refusal).into()),
        };
        if failures != record.failures {
            self.history.change(key, |record| {
                record.failures = failures;
                record.last_change = now;
            });
            self.history.save().await;
        }
        Ok(outcome)
    }
}

impl PartialEq for DeviceRegistry {
    fn eq(&self, other: &Self) -> bool {
        self.budget == other.budget && Arc::ptr_eq(&self.history, &other.history)
    }
}

impl std::fmt::Debug for DeviceRegistry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DeviceRegistry").field("budget", &self.budget).finish_non_exhaustive()
    }
}

/// A handle to one camera or NVR. Clones are equal, and share all that is known about the device.
#[derive(Clone)]
pub struct CameraDevice(Arc<DeviceState>);

/// Counts one connection of this machine to a device as open, until the guard is dropped.
pub(crate) struct ConnectionGuard(CameraDevice, ConnectionUse);

impl CameraDevice {
    /// Reports that the device turns a recording away. This machine then closes its own connections to the device for `lease`, which
    /// the caller renews while the recording is turned away. If closing them doesn't help, it is done more and more rarely.
    pub fn ask_for_room(&self, asker: RoomFor, lease: Duration) {
        self.0.room.send_if_modified(|room| room.ask(clock::now(), asker, lease));
    }

    /// Keeps this machine's probe away from the device for `length`.
    pub fn suspend_probe(&self, length: Duration) {
        self.0.room.send_modify(|room| room.suspend_probe(clock::now() + length));
    }

    /// Counts a connection for `purpose` as open, until the returned guard is dropped.
    pub(crate) fn track_connection(&self, purpose: ConnectionUse) -> ConnectionGuard {
        self.change_room_quietly(|room| room.open(purpose));
        ConnectionGuard(self.clone(), purpose)
    }

    /// Whether this machine has a connection to the device for `purpose`.
    pub(crate) fn has(&self, purpose: ConnectionUse) -> bool {
        self.0.room.borrow().has(purpose)
    }

    /// Waits until this machine has to close its connections for `purpose`.
    pub(crate) async fn until_wanted_by_others(&self, purpose: ConnectionUse) {
        let mut room = self.0.room.subscribe();
        // The wait never fails, since `self` owns the sender.
        let _ = room.wait_for(|room| room.yielded_until(purpose, clock::now()).is_some()).await;
    }

    /// Waits until this machine may open connections for `purpose`.
    pub(crate) async fn until_free(&self, purpose: ConnectionUse) {
        loop {
            let Some(until) = self.0.room.borrow().yielded_until(purpose, clock::now()) else { return };
            tokio::time::sleep_until(until.into()).await;
        }
    }

    /// Records that a session has received a frame, which wakes the callers of [`Self::next_frame`].
    pub(crate) fn note_frame(&self) {
        self.0.frames.notify_waiters();
    }

    /// Waits until any session of this machine receives a frame from the device.
    pub(crate) async fn next_frame(&self) {
        self.0.frames.notified().await;
    }

    /// Waits until no other trial of this machine uses the device. Trials get their turns in the order of these calls.
    pub(crate) fn turn_for_trial(&self) -> impl Future<Output = OwnedMutexGuard<()>> + use<> {
        let mut waiting = Box::pin(self.0.trial.clone().lock_owned());
        // A future joins the lock's queue only when it is first polled, so poll it now.
        let at_once = (&mut waiting).now_or_never();
        async move {
            match at_once {
                Some(turn) => turn,
                None => waiting.await,
            }
        }
    }

    /// Returns how long to wait for each step of starting `stream`.
    pub(crate) fn timeout(&self, stream: &Stream) -> Duration {
        self.0.pace.lock().timeout(&stream.id, stream.known_timeout())
    }

    /// Records how long a successful step of starting `stream` took. If the device needs more than the configured timeout, the
    /// camera's memory learns that too.
    pub(crate) fn note_answer(&self, stream: &Stream, took: Duration) {
        let needed = self.0.pace.lock().note_answer(took);
        if let Some(memory) = stream.memory().filter(|_| needed > stream.connect_timeout) {
            memory.note_timeout(&stream.id, &stream.url, needed);
        }
    }

    /// Records that the device took the connection, but didn't finish a step of starting `stream` in time.
    pub(crate) fn note_timeout(&self, stream: &Stream) {
        self.0.pace.lock().note_timeout(&stream.id);
    }

    /// Records that all steps of starting `stream` have succeeded, so that its earlier timeouts no longer prolong its waits.
    pub(crate) fn note_success(&self, stream: &Stream) {
        self.0.pace.lock().note_success(&stream.id);
    }

    /// Returns the shared state of a password at this device, and creates it on first use.
    fn password(&self, key: LoginKey) -> Arc<PasswordState> {
        let mut passwords = self.0.passwords.lock();
        if passwords.len() >= PASSWORDS_MAX {
            passwords.retain(|_, password| Arc::strong_count(password) > 1);
        }
        passwords.entry(key).or_default().clone()
    }

    /// Applies `change` without waking the tasks that watch `room`.
    fn change_room_quietly(&self, change: impl FnOnce(&mut ConnectionSharing)) {
        self.0.room.send_if_modified(|room| {
            change(room);
            false
        });
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        self.0.change_room_quietly(|room| room.close(self.1, clock::now()));
    }
}

impl PartialEq for CameraDevice {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for CameraDevice {}

impl std::fmt::Debug for CameraDevice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("CameraDevice")
    }
}
