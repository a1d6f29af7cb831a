//! Lets one request try a password while the others wait for its outcome.
//!
//! A wrong password then fails once, instead of once for each channel. As soon as one request has succeeded, all that were
//! waiting go at the same time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use wire::clock;

/// The next request waits no longer than this for an outcome, unless the device is known to be slower. Most refuse a password
/// quickly, but may hang on a channel whose camera is gone.
const TURN_MAX: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Turns(watch::Sender<TurnState>);

#[derive(Default)]
struct TurnState {
    /// When the turn ends that is under way.
    taken_until: Option<Instant>,
    accepted_at: Option<Instant>,
}

/// The permission to send the password. Dropping it lets the next request go.
pub(super) struct Turn {
    turns: Arc<Turns>,
    /// `None` if others needn't wait for it.
    until: Option<Instant>,
}

impl Turns {
    /// Takes a turn for a request that has been waiting `since` then, at a device that needs up to `pace`.
    /// The error says when the present turn ends at the latest.
    pub(super) fn try_take(self: &Arc<Self>, since: Instant, pace: Duration) -> Result<Turn, Instant> {
        let now = clock::now();
        let mut until = Ok(None);
        self.0.send_if_modified(|state| {
            until = match state.taken_until.filter(|until| *until > now) {
                _ if state.accepted_at.is_some_and(|accepted| accepted >= since) => Ok(None),
                Some(until) => Err(until),
                None => Ok(Some(*state.taken_until.insert(now + TURN_MAX.max(pace)))),
            };
            false
        });
        until.map(|until| Turn { turns: self.clone(), until })
    }

    pub(super) async fn take(self: &Arc<Self>, since: Instant, pace: Duration) -> Turn {
        loop {
            let mut changes = self.0.subscribe();
            match self.try_take(since, pace) {
                Ok(turn) => return turn,
                Err(until) => _ = tokio::time::timeout_at(until.into(), changes.changed()).await,
            }
        }
    }

    /// The device has accepted the password.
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
