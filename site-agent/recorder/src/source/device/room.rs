//! Decides when this machine leaves a device's connections to a recording that the device turns away. Pure.
//!
//! Nobody knows how many connections a device takes, nor why it turns one away: an NVR may answer a channel without a camera
//! as if it were full. So this machine tries leaving for a few seconds, and does that more rarely each time that it doesn't help.

use std::time::{Duration, Instant};

use wire::backoff::Backoff;

/// A recording that is turned away tries again within 2 s, so it gets several chances in this time.
const LEAVE_MAX: Duration = Duration::from_secs(6);
/// The time from the beginning of one leave to that of the next.
const LEAVE_INTERVALS: Backoff = Backoff::new(Duration::from_secs(20), Duration::from_secs(3600));
/// Closing a session costs this machine footage, so only the first leaves do that.
const LEAVES_OF_SESSIONS_MAX: u32 = 3;
/// Without any request for room in this time, the next one has another cause.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// The same if this machine has had no connection for this long, as while the device restarts.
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
    /// That of the site's own recorder, which has authority. Probes and sessions give way to it.
    SiteRecorder,
    /// Any other that matters more than a probe.
    Other,
}

/// This machine's connections for one use.
#[derive(Debug, Default)]
struct Connections {
    open: u32,
    left_until: Option<Instant>,
}

#[derive(Debug, Default)]
pub(super) struct Room {
    probes: Connections,
    sessions: Connections,
    /// When a connection was last closed.
    closed_at: Option<Instant>,
    asked_at: Option<Instant>,
    /// How often this machine has left for the present cause, and when it last began to.
    leaves: Option<(u32, Instant)>,
}

impl Room {
    pub(super) fn open(&mut self, purpose: ConnectionUse) {
        self.of_mut(purpose).open += 1;
    }

    pub(super) fn close(&mut self, purpose: ConnectionUse, now: Instant) {
        self.of_mut(purpose).open -= 1;
        self.closed_at = Some(now);
    }

    pub(super) fn has(&self, purpose: ConnectionUse) -> bool {
        self.of(purpose).open > 0
    }

    /// Until when there must be no such connection. `None` if there may be one now.
    pub(super) fn left_until(&self, purpose: ConnectionUse, now: Instant) -> Option<Instant> {
        self.of(purpose).left_until.filter(|until| *until > now)
    }

    pub(super) fn suspend_probe(&mut self, until: Instant) {
        self.probes.left_until = self.probes.left_until.max(Some(until));
    }

    /// Returns whether any connections have to be closed, or stay so.
    pub(super) fn ask(&mut self, now: Instant, asker: RoomFor, lease: Duration) -> bool {
        let is_past = |at: Option<Instant>, age: Duration| at.is_none_or(|at| now >= at + age);
        let is_away = self.probes.open + self.sessions.open == 0
            && is_past(self.closed_at.max(self.probes.left_until), AWAY_AFTER);
        if is_away || is_past(self.asked_at, FORGOTTEN_AFTER) {
            self.leaves = None;
        }
        self.asked_at = Some(now);
        let (count, began) = match self.leaves {
            Some((count, began)) if now < began + LEAVE_MAX => (count, began),
            Some((count, began)) if now < began + LEAVE_INTERVALS.after(count - 1) => return false,
            earlier => (earlier.map_or(1, |(count, _)| count.saturating_add(1)), now),
        };
        let closes_sessions = asker == RoomFor::SiteRecorder && count <= LEAVES_OF_SESSIONS_MAX;
        let is_in_the_way = self.probes.open > 0 || (closes_sessions && self.sessions.open > 0);
        if self.leaves != Some((count, began)) && !is_in_the_way {
            return false;
        }
        self.leaves = Some((count, began));
        let until = (now + lease).min(began + LEAVE_MAX);
        self.suspend_probe(until);
        if closes_sessions {
            self.sessions.left_until = Some(until);
        }
        true
    }

    fn of(&self, purpose: ConnectionUse) -> &Connections {
        match purpose {
            ConnectionUse::Probe => &self.probes,
            ConnectionUse::Session => &self.sessions,
        }
    }

    fn of_mut(&mut self, purpose: ConnectionUse) -> &mut Connections {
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
    fn seconds_left(asker: RoomFor, purpose: ConnectionUse) -> Vec<u32> {
        let mut room = Room::default();
        let began = wire::clock::now();
        room.open(purpose);
        let is_left = |second: &u32| {
            let now = began + SECOND * *second;
            room.ask(now, asker, SECOND);
            room.left_until(purpose, now).is_some()
        };
        (0..3600).filter(is_left).collect()
    }

    #[test]
    fn a_channel_that_is_always_turned_away_costs_the_others_little() {
        let probe = seconds_left(RoomFor::Other, Probe);
        assert_eq!(probe[..8], [0, 1, 2, 3, 4, 5, 20, 21]);
        assert_eq!(probe.len(), 48);
        assert_eq!(seconds_left(RoomFor::SiteRecorder, Session).last(), Some(&65));
        assert!(seconds_left(RoomFor::Other, Session).is_empty());
    }

    #[test]
    fn a_probe_returns_when_nobody_asks_any_more_and_leaves_again_after_each_restart_of_the_device() {
        let mut room = Room::default();
        let mut now = wire::clock::now();
        for _ in 0..5 {
            now += 4 * SECOND;
            assert!(!room.ask(now, RoomFor::SiteRecorder, SECOND), "the device is away");
            room.open(Probe);
            assert!(room.ask(now, RoomFor::SiteRecorder, SECOND));
            room.close(Probe, now);
            assert!(room.left_until(Probe, now).is_some() && room.left_until(Probe, now + SECOND).is_none());
        }
    }
}
