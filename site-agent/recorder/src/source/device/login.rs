//! The password of one RTSP connection: whether a request may carry it, and how the device has answered.
//!
//! A camera that has ever used digest authentication never gets the password in plain text again, because the request
//! may come from an attacker. Other cameras get it in the form they ask for, except through a tunnel, whose other
//! end could ask in their name.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use wire::{StreamId, clock};

use super::login_history::{LoginHistory, LoginKeys};
use super::login_rules::{FailedLoginLimit, PasswordUse, Refusals, Refused};
use super::room::ConnectionUse;
use super::turns::Turn;
use super::{CameraDevice, DeviceRegistry, PasswordState};
use crate::source::access::AllowedAddresses;
use crate::source::stream::{Stream, uses_tls};

/// How a camera asks for the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuthScheme {
    /// The password crosses the network in plain text.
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
        "refuses this stream, although it accepts the same login for others: check that the user may watch this channel"
    )]
    ChannelRefused,
    #[error(
        "now asks for the password in plain text (Basic), but has used digest authentication before. The password was not sent, since the request may come from an attacker. If this is a new camera, set it to Digest or give it another user"
    )]
    PlaintextDowngrade,
    #[error(
        "asks for the password in plain text (Basic) through a gateway, but is not known to ask the site's recorder for that. The password was not sent: check the gateway, or set the camera to Digest"
    )]
    PlaintextInTunnel,
}

/// Whether a keep-alive or TEARDOWN may carry the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionLogin {
    Send,
    /// Another session is finding out whether the password is still right. Ask again in a moment.
    Wait,
    /// The request goes without the password, since the device has refused that in a running session.
    Withheld,
}

/// The login of one RTSP connection.
pub(crate) struct LoginAttempt {
    budget: FailedLoginLimit,
    history: Arc<LoginHistory>,
    device: CameraDevice,
    password: Arc<PasswordState>,
    stream: StreamId,
    keys: LoginKeys,
    /// Whether the route permits Basic authentication. A direct connection always does; a tunnel decides for each stream.
    allows_plaintext: bool,
    /// Whether the connection uses TLS.
    is_encrypted: bool,
    began: Instant,
    progress: Mutex<Progress>,
}

/// How far a connection's present request has got with sending the password.
#[derive(Default)]
struct Progress {
    /// The connection's turn, which it keeps from sending the password until the outcome is known.
    turn: Option<Turn>,
    /// When the next request began to wait for its turn.
    waiting_since: Option<Instant>,
    /// When the last wait for a turn ended.
    waited_until: Option<Instant>,
    is_refused_in_session: bool,
}

impl LoginAttempt {
    /// Prepares the login of a live stream. It fails if the password must not be sent now, so that there's no need to connect.
    pub(crate) fn new(
        devices: &DeviceRegistry,
        stream: &Stream,
        addresses: &AllowedAddresses,
    ) -> Result<Arc<Self>, LoginDenied> {
        let tunnels = addresses.tunnels();
        let keys = devices.history.keys_of(stream, tunnels.map(|dialer| dialer.name()));
        let device = devices.of(stream, addresses);
        let attempt = Self {
            budget: devices.budget,
            history: devices.history.clone(),
            password: device.password(keys.password),
            device,
            stream: stream.id.clone(),
            keys,
            allows_plaintext: tunnels.is_none_or(|dialer| dialer.allows_plaintext_login(&stream.id)),
            is_encrypted: uses_tls(&stream.url),
            began: clock::now(),
            progress: Mutex::default(),
        };
        attempt.check_budget().map(|()| Arc::new(attempt))
    }

    /// Prepares the login for replaying a camera's card.
    ///
    /// A user may be allowed to watch but not to replay. So refused replays have their own budget, of one failure, and never keep
    /// the stream from being recorded. Nor does a live login wait for a card that is slow to answer.
    pub(crate) fn for_replay(
        devices: &DeviceRegistry,
        stream: &Stream,
        addresses: &AllowedAddresses,
    ) -> Result<Arc<Self>, LoginDenied> {
        let live = Self::new(devices, stream, addresses)?;
        let replay_key = |key: u128| live.history.key_of(&stream.url, &["replay", &key.to_string()]);
        let keys = LoginKeys {
            password: replay_key(live.keys.password),
            channel: replay_key(live.keys.channel),
            ..live.keys
        };
        let attempt = Self {
            budget: FailedLoginLimit::Trial,
            history: live.history.clone(),
            password: live.device.password(keys.password),
            device: live.device.clone(),
            stream: stream.id.clone(),
            keys,
            progress: Mutex::default(),
            ..*live
        };
        attempt.check_budget().map(|()| Arc::new(attempt))
    }

    /// Waits for this connection's turn, and checks that the password may be sent with `scheme`. This must succeed before a
    /// challenge is answered for the first time.
    pub(crate) async fn approve(&self, scheme: AuthScheme) -> Result<(), LoginDenied> {
        // With RTSP over HTTP, the web server may have asked already.
        *self.progress.lock() = Progress { waiting_since: Some(clock::now()), ..Progress::default() };
        let device_timeout = self.device.0.pace.lock().needed();
        let turn = self.password.logins.take(self.began, device_timeout).await;
        *self.progress.lock() = Progress { waited_until: Some(clock::now()), ..Progress::default() };
        self.check_budget()?;
        let has_used_digest = self.history.record(self.keys.user).used_digest;
        match scheme {
            AuthScheme::Basic if !self.allows_plaintext => return Err(LoginDenied::PlaintextInTunnel),
            AuthScheme::Basic if has_used_digest => return Err(LoginDenied::PlaintextDowngrade),
            AuthScheme::Basic if self.is_encrypted => {}
            AuthScheme::Basic => tracing::warn!(
                stream = %self.stream,
                "camera requests the password in plain text (Basic), so anybody on its network can read it; set the camera to Digest if possible"
            ),
            AuthScheme::Digest if has_used_digest => {}
            AuthScheme::Digest => {
                self.history.change(self.keys.user, |record| {
                    record.used_digest = true;
                    record.last_change = clock::wall();
                });
                self.history.save().await;
            }
        }
        self.progress.lock().turn = Some(turn);
        Ok(())
    }

    /// Records the status code of a response, if it is the first to a request with the password.
    pub(crate) async fn handle_response(&self, status: u16) {
        let Some(turn) = self.progress.lock().turn.take() else { return };
        let has_changed = if matches!(status, 401 | 403) {
            let refused = Refused {
                channel: self.keys.channel,
                budget: self.budget,
                is_forbidden: status == 403,
                is_device_playing: self.device.has(ConnectionUse::Session),
            };
            self.update(|usage, refusals| usage.refuse(refusals, refused, clock::now(), clock::wall()))
        } else {
            let has_changed = self.update(|usage, refusals| {
                usage.is_withheld_in_sessions = false;
                usage.accept(refusals, self.keys.channel, clock::now());
            });
            self.password.logins.note_success();
            has_changed
        };
        drop(turn);
        if has_changed {
            self.history.save().await;
        }
    }

    /// Returns the last moment at which the request was waiting for its turn, which is now if it still waits. The time until then
    /// is not the device's fault.
    pub(crate) fn last_wait(&self) -> Option<Instant> {
        let progress = self.progress.lock();
        progress.waiting_since.map(|_| clock::now()).or(progress.waited_until)
    }

    /// Whether the password was sent, and the device has neither accepted nor refused it yet.
    pub(crate) fn is_unanswered(&self) -> bool {
        self.progress.lock().turn.is_some()
    }

    /// Whether the device refuses this stream, but not the password.
    pub(crate) fn is_only_channel_refused(&self) -> bool {
        let refusals = self.refusals();
        refusals.channel.failures > 0 && refusals.is_password_good()
    }

    /// Asks for the turn of a request within the running session. After `wait_max` the request goes without a turn, since the
    /// session would expire.
    pub(crate) fn turn_in_session(&self, wait_max: Duration) -> SessionLogin {
        let mut progress = self.progress.lock();
        progress.turn = None;
        let since = progress.waiting_since.take().unwrap_or_else(clock::now);
        if progress.is_refused_in_session || self.password.usage.lock().is_withheld_in_sessions {
            return SessionLogin::Withheld;
        }
        progress.turn = self.password.requests.try_take(since, Duration::ZERO).ok();
        if progress.turn.is_some() || clock::since(since) >= wait_max {
            return SessionLogin::Send;
        }
        progress.waiting_since = Some(since);
        SessionLogin::Wait
    }

    /// Records that a request within the session was not refused. `proves_password` is false for a request that devices answer
    /// whatever its login.
    pub(crate) fn accepted_in_session(&self, proves_password: bool) {
        if proves_password
            && self.update(|usage, refusals| usage.accept(refusals, self.keys.channel, clock::now()))
        {
            drop(self.history.save());
        }
        self.password.requests.note_success();
        self.progress.lock().turn = None;
    }

    /// Records that a request within the session was refused, and stops sessions from sending the password. It was probably changed
    /// at the device, and each further request with it would count towards a lock-out.
    pub(crate) fn refused_in_session(&self) {
        tracing::warn!(stream = %self.stream, "the camera has refused the password in a running session; was it changed?");
        if self.update(|usage, refusals| usage.refuse_in_session(refusals, self.budget, clock::wall())) {
            drop(self.history.save());
        }
        *self.progress.lock() = Progress { is_refused_in_session: true, ..Progress::default() };
    }

    /// Fails if the password or this channel has been refused too often to try again now.
    fn check_budget(&self) -> Result<(), LoginDenied> {
        let usage = self.password.usage.lock();
        let refusals = self.refusals();
        match usage.may_log_in(refusals, self.budget, clock::wall()) {
            true => Ok(()),
            false if refusals.is_password_good() => Err(LoginDenied::ChannelRefused),
            false => Err(LoginDenied::BudgetUsedUp),
        }
    }

    fn refusals(&self) -> Refusals {
        Refusals {
            password: self.history.record(self.keys.password),
            channel: self.history.record(self.keys.channel),
        }
    }

    /// Applies `change` to what is known of the password and this channel. Returns whether the history has to be saved.
    fn update(&self, change: impl FnOnce(&mut PasswordUse, &mut Refusals)) -> bool {
        let mut usage = self.password.usage.lock();
        let mut refusals = self.refusals();
        change(&mut usage, &mut refusals);
        self.history.change(self.keys.password, |record| *record = refusals.password)
            | self.history.change(self.keys.channel, |record| *record = refusals.channel)
    }
}
