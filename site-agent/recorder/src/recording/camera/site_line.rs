//! The line over which a hub's standby receives a site's cameras. The standby describes it, and all sessions follow that.

use std::time::Duration;

use parking_lot::Mutex;

/// All streams together keep no more than this waiting at the site's modem, where the tills' packets wait behind it.
const QUEUE_MAX: Duration = Duration::from_millis(25);
/// The share of the line that live streams and a card's replay may fill together.
const REPLAY_SHARE: f64 = 0.95;

/// A site's line, shared by the sessions of its cameras.
#[derive(Debug, Default)]
pub struct SiteLine {
    state: Mutex<LineState>,
    /// Held during a card's replay, which gets all of the line's spare rate.
    pub(crate) replay_turn: tokio::sync::Mutex<()>,
}

impl SiteLine {
    pub fn state(&self) -> LineState {
        *self.state.lock()
    }

    pub fn set_state(&self, state: LineState) {
        *self.state.lock() = state;
    }
}

/// What a standby knows about a site's line. Times are in microseconds since boot.
#[derive(Clone, Copy, Debug, Default)]
pub struct LineState {
    pub rate_bps: u64,
    /// The sum of the planned rates of the open streams.
    pub used_bps: u64,
    /// The round trip without any queue.
    pub round_trip: Duration,
    /// The standby is trying whether the line carries one more stream.
    pub is_on_trial: bool,
    /// When packets last had to queue, or didn't get through.
    pub congested_us: Option<u64>,
    /// The last time at which nothing at the site answered.
    pub down_us: Option<u64>,
}

impl LineState {
    /// How many bytes a stream of this rate may have under way: its share of the line and of [`QUEUE_MAX`].
    pub(crate) fn window_bytes(&self, stream_bps: u64) -> Option<usize> {
        let share = (stream_bps as f64 / self.used_bps.max(1) as f64).min(1.0);
        (self.rate_bps > 0).then(|| self.bytes_under_way(self.rate_bps as f64 * share))
    }

    /// The rate that is left for a card's replay.
    pub(crate) fn spare_bps(&self) -> f64 {
        (self.rate_bps as f64 * REPLAY_SHARE - self.used_bps as f64).max(0.0)
    }

    pub(crate) fn bytes_under_way(&self, bps: f64) -> usize {
        (bps / 8.0 * (self.round_trip + QUEUE_MAX).as_secs_f64()) as usize
    }
}

/// How the line has cost a stream its frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineFault {
    Down,
    TooSlow,
}

impl LineFault {
    /// The explanation of the gap.
    pub(crate) fn detail(self) -> &'static str {
        match self {
            Self::Down => {
                "nothing at the site answered the standby: the line was down, or no camera had power"
            }
            Self::TooSlow => "the site's line didn't carry these frames to the standby",
        }
    }
}
