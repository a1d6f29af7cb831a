//! Decides when this machine yields a device's connections to a recording that the device turns away. Pure.
//!
//! Nobody knows how many connections a device takes, nor why it turns one away: an NVR may answer a channel without a camera
//! as if it were full. So this machine closes its connections for a few seconds, which is a *yield*. Each time that a yield doesn't
//! help, the next one comes later.

use std::time::{Duration, Instant};

use wire::backoff::Backoff;

/// The longest that a yield lasts. A recording that is turned away tries again within 2 s, so it gets several chances.
const YIELD_MAX: Duration = Duration::from_secs(6);
/// The time from the beginning of one yield to the beginning of the next.
const YIELD_INTERVALS: Backoff = Backoff::new(Duration::from_secs(20), Duration::from_secs(3600));
/// The number of yields for one cause that may close sessions as well as probes. Closing a session costs this machine footage.
const SESSION_YIELDS_MAX: u32 = 3;
/// After this long without a request for room, the next request is taken to have a new cause.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// A request for room is also taken to have a new cause if this machine has had no connection for this long, as happens while the
/// device restarts.
const AWAY_AFTER: Duration = Duration::from_secs(3);

/// What a connection to a device is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionUse {
    Probe,
    Session,
}

/// Whose connection a device turns away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoomFor {
    /// The connection of the site's own recorder, which has authority. Probes and sessions give way to it.
    SiteRecorder,
    /// Any other connection that matters more than a probe. Only probes give way to it.
    Other,
}

/// This machine's connections for one use.
#[derive(Debug, Default)]
struct Connections {
    open: u32,
    /// The time until which these connections must stay closed.
    yielded_until: Option<Instant>,
}

/// This machine's connections to one device, and how it has yielded them to others.
#[derive(Debug, Default)]
pub(super) struct ConnectionSharing {
    probes: Connections,
    sessions: Connections,
    /// When a connection was last closed.
    closed_at: Option<Instant>,
    /// When room was last asked for.
    asked_at: Option<Instant>,
    /// How often this machine has yielded for the present cause, and when the last yield began.
    yields: Option<(u32, Instant)>,
}

impl ConnectionSharing {
    pub(super) fn open(&mut self, purpose: ConnectionUse) {
        self.connections_mut(purpose).open += 1;
    }

    pub(super) fn close(&mut self, purpose: ConnectionUse, now: Instant) {
        self.connections_mut(purpose).open -= 1;
        self.closed_at = Some(now);
    }

    pub(super) fn has(&self, purpose: ConnectionUse) -> bool {
        self.connections(purpose).open > 0
    }

    /// Returns the time until which connections for `purpose` must stay closed, or `None` if they may be open now.
    pub(super) fn yielded_until(&self, purpose: ConnectionUse, now: Instant) -> Option<Instant> {
        self.connections(purpose).yielded_until.filter(|until| *until > now)
    }

    pub(super) fn suspend_probe(&mut self, until: Instant) {
        self.probes.yielded_until = self.probes.yielded_until.max(Some(until));
    }

    /// Handles a request for room: begins a yield or prolongs it by up to `lease`, unless the last one was too recent or no
    /// connection is in the way. Returns whether any connections have to be closed, or to stay closed.
    pub(super) fn ask(&mut self, now: Instant, asker: RoomFor, lease: Duration) -> bool {
        let is_past = |at: Option<Instant>, age: Duration| at.is_none_or(|at| now >= at + age);
        let is_away = self.probes.open + self.sessions.open == 0
            && is_past(self.closed_at.max(self.probes.yielded_until), AWAY_AFTER);
        if is_away || is_past(self.asked_at, FORGOTTEN_AFTER) {
            self.yields = None;
        }
        self.asked_at = Some(now);
        let (count, began) = match self.yields {
            Some((count, began)) if now < began + YIELD_MAX => (count, began),
            Some((count, began)) if now < began + YIELD_INTERVALS.after(count - 1) => return false,
            earlier => (earlier.map_or(1, |(count, _)| count.saturating_add(1)), now),
        };
        let closes_sessions = asker == RoomFor::SiteRecorder && count <= SESSION_YIELDS_MAX;
        let is_in_the_way = self.probes.open > 0 || (closes_sessions && self.sessions.open > 0);
        if self.yields != Some((count, began)) && !is_in_the_way {
            return false;
        }
        self.yields = Some((count, began));
        let until = (now + lease).min(began + YIELD_MAX);
        self.suspend_probe(until);
        if closes_sessions {
            self.sessions.yielded_until = Some(until);
        }
        true
    }

    fn connections(&self, purpose: ConnectionUse) -> &Connections {
        match purpose {
            ConnectionUse::Probe => &self.probes,
            ConnectionUse::Session => &self.sessions,
        }
    }

    fn connections_mut(&mut self, purpose: ConnectionUse) -> &mut Connections {
        match purpose {
            ConnectionUse::Probe => &mut self.probes,
            ConnectionUse::Session => &mut self.sessions,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ConnectionUse::{Probe, Session};
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// The seconds of an hour in which a connection is closed, if room is asked for in each.
    fn seconds_yielded(asker: RoomFor, purpose: ConnectionUse) -> Vec<u32> {
        let mut room = ConnectionSharing::default();
        let began = wire::clock::now();
        room.open(purpose);
        let is_yielded = |second: &u32| {
            let now = began + SECOND * *second;
            room.ask(now, asker, SECOND);
            room.yielded_until(purpose, now).is_some()
        };
        (0..3600).filter(is_yielded).collect()
    }

    #[test]
    fn a_channel_that_is_always_turned_away_costs_the_others_little() {
        let probe = seconds_yielded(RoomFor::Other, Probe);
        assert_eq!(probe[..8], [0, 1, 2, 3, 4, 5, 20, 21]);
        assert_eq!(probe.len(), 48);
        assert_eq!(seconds_yielded(RoomFor::SiteRecorder, Session).last(), Some(&65));
        assert!(seconds_yielded(RoomFor::Other, Session).is_empty());
    }

    #[test]
    fn a_probe_returns_when_nobody_asks_any_more_and_leaves_again_after_each_restart_of_the_device() {
        let mut room = ConnectionSharing::default();
        let mut now = wire::clock::now();
        for _ in 0..5 {
            now += 4 * SECOND;
            assert!(!room.ask(now, RoomFor::SiteRecorder, SECOND), "the device is away");
            room.open(Probe);
            assert!(room.ask(now, RoomFor::SiteRecorder, SECOND));
            room.close(Probe, now);
            assert!(
                room.yielded_until(Probe, now).is_some() && room.yielded_until(Probe, now + SECOND).is_none()
            );
        }
    }
}
