//! The window in each phase.

use super::phases::State;
use crate::congestion::model::{INITIAL_PACKETS, MIN_PACKETS, PathModel};

/// Added to the window, so that small windows can grow, and receivers that only acknowledge every second
/// packet don't stall them.
const SPARE_PACKETS: f64 = 4.0;
/// Limits these packets to this many seconds of queue, but not below two packets.
const SPARE: f64 = 0.010;
/// The start-up window is at most this many times what the path held in the last round.
const STARTUP_GAIN: f64 = 4.0;
/// Less than the path holds, so that our queue drains.
pub(super) const DRAIN_GAIN: f64 = 0.96;
/// The share of the best known rate that is kept while other traffic fills the queue.
const HELD: f64 = 0.45;

/// How much to send beyond what the path holds: a share of it, limited in seconds of queue.
///
/// The limit matters on long paths: 8 % of 600 ms would be a queue of 48 ms.
#[derive(Clone, Copy)]
pub(super) struct WindowHeadroom {
    share: f64,
    seconds: f64,
}

pub(super) const CRUISE: WindowHeadroom = WindowHeadroom { share: 0.08, seconds: 0.008 };
pub(super) const PROBE: WindowHeadroom = WindowHeadroom { share: 0.25, seconds: 0.030 };

impl WindowHeadroom {
    /// The resulting queue in seconds, for a round trip of `span` seconds.
    pub(super) fn queue(self, span: f64) -> f64 {
        (self.share * span).min(self.seconds)
    }
}

impl PathModel {
    pub(super) fn set_window(&mut self) {
        let bdp = self.bdp();
        if bdp == 0.0 {
            return;
        }
        let (packet, span) = (self.packet, self.effective_rtt());
        let rate = bdp / span;
        let spare = (SPARE_PACKETS * packet).min((SPARE * rate).max(2.0 * packet));
        let over = |excess: WindowHeadroom| bdp + excess.queue(span) * rate + spare;
        let window = match &self.state {
            State::Startup { .. } => self.window.min((STARTUP_GAIN * bdp).max(INITIAL_PACKETS * packet)),
            // By the rate of the last rounds, since the best known one may be out of date.
            State::Drain { .. } => {
                DRAIN_GAIN * self.limit.drain_window(self.rates.recent_mean(3).min(rate) * span)
            }
            State::Cruise { .. } => self.limit.cruise_window(over(CRUISE)),
            State::Probe { .. } => self.limit.probe_window(over(PROBE), packet),
            State::Compete(compete) => {
                let most =
                    rate.max(self.capacity) * (4.0 * self.min_rtt.get()).max(self.min_rtt.get() + 0.25);
                compete.window(packet, HELD * self.capacity * self.srtt, most)
            }
        };
        let ceiling = self.ceiling.map_or(f64::INFINITY, |rate| rate * self.srtt);
        self.window = window.min(ceiling).max(MIN_PACKETS * packet);
    }
}
