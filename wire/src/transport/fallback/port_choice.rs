//! Moves a connection to a new UDP port now and then while its line is too thin for live footage. Pure.
//!
//! A router with two lines keeps each flow on the line that it began on, even after the better one is back. A new port is a new
//! flow. Behind any other router it takes the same line, and the hub sees only what it would if a NAT had changed the port.

use std::time::{Duration, Instant};

use crate::congestion::delivery::Progress;

/// How long live footage is late or left out before a move. It doubles after each move that was taken back, since a router that
/// spreads flows over its lines may choose the worse one again.
const WAIT_MIN: Duration = Duration::from_secs(30);
const WAIT_MAX: Duration = Duration::from_secs(960);
/// A new port is used only if the hub answers a probe from it within this time.
const PROBING: Duration = Duration::from_millis(1500);
/// A new port is judged after this time, while a NAT still knows the old one.
const TRIAL: Duration = Duration::from_secs(4);
/// It is left sooner if nothing is delivered for this long.
const STALL: Duration = Duration::from_millis(1500);
/// It is left if it delivers less than this share of the rate before, although data waits. It needn't be faster, since the
/// congestion controller takes longer than a trial to find a higher rate.
const SHARE_MIN: f64 = 0.75;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PortStep {
    Open,
    Probe,
    Move,
    MoveBack,
}

/// The rates are those of the old port, in bytes per second.
#[derive(Clone, Copy, Debug)]
enum State {
    Waiting,
    Probing { rate: f64 },
    Trying { rate: f64 },
}

#[derive(Debug)]
pub(super) struct PortChoice {
    state: State,
    /// When the state began.
    since: Instant,
    /// What has been delivered in this state.
    bytes: u64,
    last_delivery: Instant,
    wait: Duration,
}

impl PortChoice {
    pub(super) fn new(now: Instant) -> Self {
        Self { state: State::Waiting, since: now, bytes: 0, last_delivery: now, wait: WAIT_MIN }
    }

    /// `is_on_udp` is false while a tunnel is used or wanted.
    pub(super) fn update(
        &mut self,
        now: Instant,
        is_on_udp: bool,
        progress: Progress,
        probe_answered: bool,
    ) -> Option<PortStep> {
        self.bytes += progress.bytes;
        if progress.bytes > 0 {
            self.last_delivery = now;
        }
        let lasted = now - self.since;
        let delivered = self.bytes as f64 / lasted.as_secs_f64().max(1e-3);
        let is_delivering = is_on_udp && now - self.last_delivery < STALL;
        let is_slower = |rate: f64| !progress.ran_dry && delivered < SHARE_MIN * rate;
        let (state, step) = match self.state {
            State::Waiting if !is_on_udp || !progress.is_live_late => (State::Waiting, None),
            State::Waiting if lasted < self.wait || !is_delivering => return None,
            State::Waiting => (State::Probing { rate: delivered }, Some(PortStep::Open)),
            State::Probing { .. } if !is_delivering || lasted > PROBING => (State::Waiting, None),
            State::Probing { rate } if probe_answered => (State::Trying { rate }, Some(PortStep::Move)),
            State::Probing { .. } => return Some(PortStep::Probe),
            State::Trying { .. } if is_delivering && lasted < TRIAL => return None,
            State::Trying { rate } if is_delivering && !is_slower(rate) => {
                self.wait = WAIT_MIN;
                (State::Waiting, None)
            }
            State::Trying { .. } => {
                self.wait = (2 * self.wait).min(WAIT_MAX);
                (State::Waiting, Some(PortStep::MoveBack))
            }
        };
        self.state = state;
        self.since = now;
        self.bytes = 0;
        step
    }
}

#[cfg(test)]
mod tests {
    use super::PortStep::{Move, MoveBack};
    use super::*;

    /// In kB a second.
    const CAMERAS: u64 = 150;
    const DSL: u64 = 500;
    const LTE: u64 = 60;

    /// Plays a connection that begins on a line of `rate`. `new_line` gives the rate of a flow that begins in this second, or
    /// `None` if its probes aren't answered. Returns the moves with their seconds.
    fn moves(seconds: u32, mut rate: u64, new_line: impl Fn(u32) -> Option<u64>) -> Vec<(u32, PortStep)> {
        let began = crate::clock::now();
        let mut choice = PortChoice::new(began);
        let mut other = None;
        let mut step = None;
        let mut moves = Vec::new();
        for tick in 1..4 * seconds {
            let progress = Progress {
                bytes: 250 * rate.min(CAMERAS),
                ran_dry: rate > CAMERAS,
                is_live_late: rate < CAMERAS,
            };
            let probe_answered = step == Some(PortStep::Probe) && other.is_some();
            step = choice.update(began + Duration::from_millis(250) * tick, true, progress, probe_answered);
            match step {
                Some(PortStep::Open) => other = new_line(tick / 4),
                Some(step @ (Move | MoveBack)) => {
                    rate = other.replace(rate).unwrap();
                    moves.push((tick / 4, step));
                }
                _ => {}
            }
        }
        moves
    }

    #[test]
    fn a_line_that_carries_all_live_footage_is_left_alone() {
        assert_eq!(moves(600, DSL, |_| Some(LTE)), []);
    }

    #[test]
    fn the_first_move_after_the_better_line_is_back_is_the_last() {
        let moves = moves(600, LTE, |second| Some(if second < 70 { LTE } else { DSL }));
        assert_eq!(moves, [(30, Move), (65, Move), (99, Move)]);
    }

    #[test]
    fn a_worse_line_is_left_and_tried_ever_more_rarely() {
        let moves = moves(230, 100, |_| Some(LTE));
        assert_eq!(
            moves,
            [(30, Move), (34, MoveBack), (95, Move), (99, MoveBack), (219, Move), (223, MoveBack)]
        );
    }

    #[test]
    fn a_port_that_passes_only_probes_is_left_within_two_seconds() {
        assert_eq!(moves(60, LTE, |_| Some(0)), [(30, Move), (32, MoveBack)]);
    }

    #[test]
    fn a_port_that_gets_no_answer_is_not_used() {
        assert_eq!(moves(600, LTE, |_| None), []);
    }
}
