//! Lets one request try a password while the others wait for its outcome.
//!
//! A wrong password then fails once, instead of once for each channel. As soon as one request has succeeded, all that were
//! waiting go at the same time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use wire::clock;

/// The next request waits no longer than this for an outcome, unless the device is known to be slower. Most devices refuse a
/// password quickly, but may hang on a channel whose camera is gone.
const TURN_MAX: Duration = Duration::from_secs(3);

/// Hands out the turns in which requests may send one password to one device.
#[derive(Default)]
pub(super) struct Turns(watch::Sender<TurnState>);

#[derive(Default)]
struct TurnState {
    /// When the present turn ends at the latest.
    taken_until: Option<Instant>,
    /// When the device last accepted the password.
    accepted_at: Option<Instant>,
}

/// The permission to send the password. Dropping it lets the next request go.
pub(super) struct Turn {
    turns: Arc<Turns>,
    /// When this turn ends at the latest. It is `None` if the password was just accepted, so that no other request has to wait.
    until: Option<Instant>,
}

impl Turns {
    /// Takes a turn for a request that began to wait at `since`. `device_timeout` is the wait that the device is known to need.
    ///
    /// If another request has the turn, the error says when that turn ends at the latest.
    pub(super) fn try_take(
        self: &Arc<Self>,
        since: Instant,
        device_timeout: Duration,
    ) -> Result<Turn, Instant> {
        let now = clock::now();
        let mut outcome = Ok(None);
        self.0.send_if_modified(|state| {
            outcome = match state.taken_until.filter(|until| *until > now) {
                _ if state.accepted_at.is_some_and(|accepted| accepted >= since) => Ok(None),
                Some(until) => Err(until),
                None => Ok(Some(*state.taken_until.insert(now + TURN_MAX.max(device_timeout)))),
            };
            false
        });
        outcome.map(|until| Turn { turns: self.clone(), until })
    }

    /// Waits until [`Self::try_take`] succeeds.
    pub(super) async fn take(self: &Arc<Self>, since: Instant, device_timeout: Duration) -> Turn {
        loop {
            let mut changes = self.0.subscribe();
            match self.try_take(since, device_timeout) {
                Ok(turn) => return turn,
                Err(until) => _ = tokio::time::timeout_at(until.into(), changes.changed()).await,
            }
        }
    }

    /// Records that the device has accepted the password, which lets all waiting requests go.
    pub(super) fn note_success(&self) {
        self.0.send_modify(|state| state.accepted_at = Some(clock::now()));
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.turns.0.send_if_modified(|state| {
            state.taken_until.take_if(|until| Some(*until) == self.until).is_some()
        });
    }
}
