//! Selects the connections over which a heartbeat is sent to a voter. Pure.
//!
//! Connections are ordered by preference: network paths as configured, and QUIC before TCP on each path. A heartbeat is sent over
//! the first connection with recent acknowledgements and over all preferred ones, to notice when those work again. The others are
//! backups for networks that suddenly drop packets: they are used when no preferred connection has acknowledged anything for a
//! second, and otherwise tested with an occasional heartbeat.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use wire::SLOW_HEARTBEAT_INTERVAL;
use wire::dial::PathIndex;

use crate::config::defaults::HEARTBEAT_INTERVAL;

/// If the next acknowledgement is this late, the backup connections are used as well. The voter then receives a heartbeat well before
/// its shortest timeout (2 s, `docs/design/quorum.md`).
const ACK_OVERDUE: Duration = Duration::from_millis(500);
/// How often a backup connection carries a heartbeat: the same interval as QUIC's keep-alive. It keeps NAT mappings alive and shows
/// that the connection works.
pub(crate) const KEEP_ALIVE: Duration = Duration::from_secs(4);
/// A connection without acknowledgements for this long is closed, as QUIC does.
const IDLE_MAX: Duration = Duration::from_secs(12);
/// A session switches to another network path if its own had no acknowledgements for this long: enough for QUIC to recover from a few
/// losses, and a third of QUIC's idle timeout.
const MOVE_AFTER: Duration = Duration::from_secs(4);
/// A preferred network path counts as recovered after working for this long.
const MENDED_AFTER: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HeartbeatTransport {
    /// A stream of a QUIC connection.
    Quic,
    /// A separate TLS connection.
    Tcp,
}

/// Smaller values are preferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HeartbeatPath {
    pub(crate) path: PathIndex,
    pub(crate) transport: HeartbeatTransport,
}

/// Why a session switches to another network path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SwitchReason {
    /// Its path doesn't work, but another one does.
    PathFailed,
    /// A preferred path works again.
    PreferredPathRecovered,
}

/// Distinguishes a connection from later ones over the same path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ConnectionId(u64);

#[derive(Clone, Copy, Debug)]
struct ConnectionState {
    connection_id: ConnectionId,
    /// When the voter last acknowledged something, or the connection was opened.
    acked: Instant,
    /// Start of the current period without interruptions. `None` until the first acknowledgement.
    heard_since: Option<Instant>,
    /// When the last heartbeat was sent.
    last_sent: Option<Instant>,
}

/// The open connections to one voter.
#[derive(Debug, Default)]
pub(super) struct HeartbeatPaths {
    open: BTreeMap<HeartbeatPath, ConnectionState>,
    tickets: u64,
    /// The highest acknowledged number, over any connection.
    acked: u64,
    /// The voter's last acknowledgement asked for fewer heartbeats.
    pub(super) wants_fewer: bool,
}

impl HeartbeatPaths {
    pub(super) fn opened(&mut self, heartbeat_path: HeartbeatPath, now: Instant) -> ConnectionId {
        self.tickets += 1;
        let connection_id = ConnectionId(self.tickets);
        self.open.insert(
            heartbeat_path,
            ConnectionState { connection_id, acked: now, heard_since: None, last_sent: None },
        );
        connection_id
    }

    pub(super) fn closed(&mut self, heartbeat_path: HeartbeatPath, connection_id: ConnectionId) {
        if self.open.get(&heartbeat_path).is_some_and(|open| open.connection_id == connection_id) {
            self.open.remove(&heartbeat_path);
        }
    }

    /// The voter has acknowledged a heartbeat.
    pub(super) fn acked(
        &mut self,
        heartbeat_path: HeartbeatPath,
        connection_id: ConnectionId,
        number: u64,
        now: Instant,
    ) {
        self.acked = self.acked.max(number);
        let break_after = 2 * self.patience();
        if let Some(open) =
            self.open.get_mut(&heartbeat_path).filter(|open| open.connection_id == connection_id)
        {
            if now.saturating_duration_since(open.acked) >= break_after {
                open.heard_since = None;
            }
            open.heard_since.get_or_insert(now);
            open.acked = now;
        }
    }

    pub(super) fn highest_acked(&self) -> u64 {
        self.acked
    }

    /// A heartbeat was sent.
    pub(super) fn note_sent(&mut self, heartbeat_path: HeartbeatPath, now: Instant) {
        if let Some(open) = self.open.get_mut(&heartbeat_path) {
            open.last_sent = Some(now);
        }
    }

    /// Whether to send the latest heartbeat over this connection now.
    pub(super) fn should_send(&self, heartbeat_path: HeartbeatPath, now: Instant) -> bool {
        let due = |open: &ConnectionState| {
            open.last_sent.is_none_or(|last_sent| now.saturating_duration_since(last_sent) >= KEEP_ALIVE)
        };
        let needed = !self.before(heartbeat_path).any(|open| self.is_fresh(open, now));
        needed || self.open.get(&heartbeat_path).is_some_and(due)
    }

    /// When [`Self::should_send`] must be checked again although there is no newer heartbeat.
    pub(super) fn next_check(&self, heartbeat_path: HeartbeatPath, now: Instant) -> Option<Instant> {
        let last = self.before(heartbeat_path).map(|open| open.acked).max()?;
        Some(last + self.patience()).filter(|at| *at > now)
    }

    /// Whether to close the connection because nothing is acknowledged.
    pub(super) fn is_dead(&self, heartbeat_path: HeartbeatPath, now: Instant) -> bool {
        self.open
            .get(&heartbeat_path)
            .is_some_and(|open| now.saturating_duration_since(open.acked) >= IDLE_MAX)
    }

    /// The preferred connection over which the voter currently receives heartbeats, including backups that are only tested.
    pub(super) fn best_working_path(&self, now: Instant) -> Option<HeartbeatPath> {
        let kept =
            |open: &ConnectionState| now.saturating_duration_since(open.acked) < KEEP_ALIVE + self.patience();
        let first = |is: &dyn Fn(&ConnectionState) -> bool| {
            self.open.iter().find(|(_, open)| is(open)).map(|(heartbeat_path, _)| *heartbeat_path)
        };
        first(&|open| self.is_fresh(open, now)).or_else(|| first(&kept))
    }

    /// Whether and why a session on this network path should switch to another.
    pub(super) fn switch_reason(&self, path: PathIndex, now: Instant) -> Option<SwitchReason> {
        let own = self.open.get(&HeartbeatPath { path, transport: HeartbeatTransport::Quic });
        let lost = own.is_some_and(|open| now.saturating_duration_since(open.acked) >= MOVE_AFTER);
        let mended = |open: &ConnectionState| {
            let since = open.heard_since.map(|since| now.saturating_duration_since(since));
            self.is_fresh(open, now) && since.is_some_and(|since| since >= MENDED_AFTER)
        };
        let mut heartbeat_paths = self.open.iter();
        if lost
            && heartbeat_paths
                .clone()
                .any(|(heartbeat_path, open)| heartbeat_path.path != path && self.is_fresh(open, now))
        {
            return Some(SwitchReason::PathFailed);
        }
        heartbeat_paths
            .any(|(heartbeat_path, open)| heartbeat_path.path < path && mended(open))
            .then_some(SwitchReason::PreferredPathRecovered)
    }

    /// Whether an acknowledgement is so recent that no loss is suspected.
    fn is_fresh(&self, open: &ConnectionState, now: Instant) -> bool {
        now.saturating_duration_since(open.acked) < self.patience()
    }

    /// The longest time between two acknowledgements of a connection that works.
    fn patience(&self) -> Duration {
        ACK_OVERDUE + if self.wants_fewer { SLOW_HEARTBEAT_INTERVAL } else { HEARTBEAT_INTERVAL }
    }

    /// Connections that are preferred to this one.
    fn before(&self, heartbeat_path: HeartbeatPath) -> impl Iterator<Item = &ConnectionState> {
        self.open.range(..heartbeat_path).map(|(_, open)| open)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUIC: HeartbeatPath = HeartbeatPath { path: PathIndex(0), transport: HeartbeatTransport::Quic };
    const TCP: HeartbeatPath = HeartbeatPath { path: PathIndex(0), transport: HeartbeatTransport::Tcp };
    const TCP_BESIDE: HeartbeatPath =
        HeartbeatPath { path: PathIndex(1), transport: HeartbeatTransport::Tcp };
    const QUIC_BESIDE: HeartbeatPath =
        HeartbeatPath { path: PathIndex(1), transport: HeartbeatTransport::Quic };

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Opens both connections at `now`; QUIC has acknowledged its first heartbeat.
    fn standing(now: Instant) -> (HeartbeatPaths, ConnectionId, ConnectionId) {
        let mut heartbeat_paths = HeartbeatPaths::default();
        let quic = heartbeat_paths.opened(QUIC, now);
        let tcp = heartbeat_paths.opened(TCP, now);
        heartbeat_paths.note_sent(TCP, now);
        heartbeat_paths.acked(QUIC, quic, 1, now);
        (heartbeat_paths, quic, tcp)
    }

    #[test]
    fn tcp_is_used_after_a_second_without_quic_acks_until_they_resume() {
        let began = wire::clock::now();
        let (mut heartbeat_paths, quic, _) = standing(began);
        assert!(!heartbeat_paths.should_send(TCP, began + ms(999)));
        assert_eq!(heartbeat_paths.next_check(TCP, began), Some(began + ms(1000)));
        assert!(heartbeat_paths.should_send(TCP, began + ms(1000)));
        assert_eq!(
            heartbeat_paths.next_check(TCP, began + ms(1000)),
            None,
            "only a new heartbeat matters now"
        );
        assert!(
            heartbeat_paths.should_send(QUIC, began + ms(5000)),
            "QUIC is always tried, to notice when it works again"
        );
        heartbeat_paths.acked(QUIC, quic, 9, began + ms(5000));
        heartbeat_paths.note_sent(TCP, began + ms(4500));
        assert!(!heartbeat_paths.should_send(TCP, began + ms(5001)));
    }

    #[test]
    fn the_rarer_heartbeats_that_a_voter_has_asked_for_are_no_reason_to_use_tcp() {
        let began = wire::clock::now();
        let (mut heartbeat_paths, _, _) = standing(began);
        heartbeat_paths.wants_fewer = true;
        assert_eq!([1749, 1750].map(|at| heartbeat_paths.should_send(TCP, began + ms(at))), [false, true]);
    }

    #[test]
    fn without_quic_tcp_takes_every_beat() {
        let began = wire::clock::now();
        let (mut heartbeat_paths, quic, _) = standing(began);
        heartbeat_paths.closed(QUIC, quic);
        assert!(heartbeat_paths.should_send(TCP, began));
    }

    #[test]
    fn a_replaced_connection_neither_closes_nor_acks_its_successor() {
        let began = wire::clock::now();
        let (mut heartbeat_paths, first, _) = standing(began);
        let second = heartbeat_paths.opened(QUIC, began);
        heartbeat_paths.closed(QUIC, first);
        heartbeat_paths.acked(QUIC, first, 7, began + ms(2000));
        assert_eq!(heartbeat_paths.highest_acked(), 7, "the voter has read it all the same");
        assert_eq!(heartbeat_paths.best_working_path(began + ms(6000)), None);
        heartbeat_paths.acked(QUIC, second, 8, began + ms(2000));
        assert_eq!(heartbeat_paths.best_working_path(began + ms(2000)), Some(QUIC));
    }

    #[test]
    fn an_idle_tcp_path_is_probed_every_four_seconds_and_dropped_after_twelve() {
        let began = wire::clock::now();
        let (mut heartbeat_paths, quic, tcp) = standing(began);
        heartbeat_paths.acked(QUIC, quic, 8, began + ms(4000));
        assert!(heartbeat_paths.should_send(TCP, began + ms(4000)));
        heartbeat_paths.note_sent(TCP, began + ms(4000));
        heartbeat_paths.acked(TCP, tcp, 8, began + ms(4100));
        assert!(!heartbeat_paths.should_send(TCP, began + ms(4500)));
        assert!(!heartbeat_paths.is_dead(TCP, began + ms(16_000)));
        assert!(heartbeat_paths.is_dead(TCP, began + ms(16_100)));
    }

    #[test]
    fn a_backup_path_is_used_only_while_the_preferred_path_has_no_acks() {
        let began = wire::clock::now();
        let (mut heartbeat_paths, _, tcp) = standing(began);
        let beside = heartbeat_paths.opened(TCP_BESIDE, began);
        heartbeat_paths.note_sent(TCP_BESIDE, began);
        assert!(!heartbeat_paths.should_send(TCP_BESIDE, began + ms(999)));
        assert!(
            heartbeat_paths.should_send(TCP, began + ms(1000))
                && heartbeat_paths.should_send(TCP_BESIDE, began + ms(1000))
        );
        heartbeat_paths.acked(TCP_BESIDE, beside, 3, began + ms(1050));
        assert_eq!(heartbeat_paths.best_working_path(began + ms(1100)), Some(TCP_BESIDE));
        assert!(heartbeat_paths.should_send(TCP, began + ms(1500)), "a preferred way is tried all the time");
        heartbeat_paths.note_sent(TCP_BESIDE, began + ms(1500));
        heartbeat_paths.acked(TCP, tcp, 4, began + ms(1600));
        assert!(!heartbeat_paths.should_send(TCP_BESIDE, began + ms(2000)));
    }

    #[test]
    fn a_session_switches_from_a_silent_path_to_a_working_one() {
        let began = wire::clock::now();
        let (mut heartbeat_paths, _, _) = standing(began);
        let later = began + ms(4000);
        assert_eq!(heartbeat_paths.switch_reason(PathIndex(0), later), None, "there is no other");
        let beside = heartbeat_paths.opened(TCP_BESIDE, began);
        assert_eq!(heartbeat_paths.switch_reason(PathIndex(0), later), None, "the other is silent, too");
        heartbeat_paths.acked(TCP_BESIDE, beside, 7, began + ms(3500));
        assert_eq!(heartbeat_paths.switch_reason(PathIndex(0), began + ms(3999)), None);
        assert_eq!(heartbeat_paths.switch_reason(PathIndex(0), later), Some(SwitchReason::PathFailed));
    }

    #[test]
    fn a_session_goes_back_once_the_preferred_path_was_heard_for_ten_seconds() {
        let began = wire::clock::now();
        let mut heartbeat_paths = HeartbeatPaths::default();
        let own = heartbeat_paths.opened(QUIC_BESIDE, began);
        let tcp = heartbeat_paths.opened(TCP, began);
        let mut number = 0;
        let mut heartbeats = |heartbeat_paths: &mut HeartbeatPaths, from: u64, to: u64| {
            for at in (from..=to).step_by(500) {
                number += 1;
                heartbeat_paths.acked(QUIC_BESIDE, own, number, began + ms(at));
                heartbeat_paths.acked(TCP, tcp, number, began + ms(at));
            }
        };
        heartbeats(&mut heartbeat_paths, 0, 5000);
        // After an interruption the period starts again.
        heartbeats(&mut heartbeat_paths, 7000, 16_500);
        assert_eq!(heartbeat_paths.switch_reason(PathIndex(1), began + ms(16_999)), None);
        heartbeats(&mut heartbeat_paths, 17_000, 17_000);
        assert_eq!(
            heartbeat_paths.switch_reason(PathIndex(1), began + ms(17_000)),
            Some(SwitchReason::PreferredPathRecovered)
        );
        assert_eq!(heartbeat_paths.switch_reason(PathIndex(0), began + ms(17_000)), None);
    }
}
