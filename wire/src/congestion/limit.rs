//! An upper limit for the window, learned from losses: what a policer or a very short queue lets pass.
//!
//! It is set when sending more causes more losses ([`LossCause`]), and raised, faster each time, when that is no
//! longer the case.

use super::losses::LossCause;

#[derive(Clone, Debug)]
pub(super) struct WindowLimit {
    bytes: Option<f64>,
    /// Consecutive probes that lost more than usual.
    harmed: u32,
    /// Consecutive probes that didn't.
    harmless: u32,
    /// Much is lost whatever the rate: then the limit is used to keep up the rate, not to reduce losses.
    sustain: bool,
    /// Cruise rounds before the next probe.
    patience: u32,
}

/// Rounds between probes that cause no additional losses.
pub(super) const CRUISE_ROUNDS: u32 = 6;
const CRUISE_ROUNDS_MAX: u32 = 24;
/// Above this share of losses, nothing is sent beyond the delivery rate, whatever the cause.
pub(super) const LOSS_HIGH: f64 = 0.2;

/// Estimates of how much the path holds, in bytes.
pub(super) struct PathCapacity {
    /// Without a queue, at the best known rate.
    pub(super) bdp: f64,
    /// Without a queue, at the rate of the last rounds.
    pub(super) recent: f64,
    /// Half of its best value. The limit is never lower.
    pub(super) least: f64,
}

impl Default for WindowLimit {
    fn default() -> Self {
        Self { bytes: None, harmed: 0, harmless: 0, sustain: false, patience: CRUISE_ROUNDS }
    }
}

impl WindowLimit {
    /// A probe has ended, and all its packets were acknowledged or lost. `share` is the current share of
    /// losses.
    pub(super) fn on_probe(&mut self, harm: LossCause, share: f64, capacity: &PathCapacity) {
        self.sustain = harm == LossCause::None && share >= LOSS_HIGH;
        if harm == LossCause::None && !self.sustain {
            return self.on_harmless(capacity.bdp);
        }
        self.harmless = 0;
        self.harmed += 1;
        // A single one may be chance.
        if self.harmed < 2 && share < LOSS_HIGH {
            return;
        }
        let bytes = match harm {
            LossCause::Probe => capacity.bdp,
            LossCause::Cruise => 0.97 * capacity.recent,
            // The losses don't seem to depend on our rate: send as much as keeps the delivery rate.
            LossCause::None => capacity.recent / (1.0 - share.min(0.5)),
        };
        self.bytes = Some(bytes.max(capacity.least));
        self.patience = (self.patience * 2).min(CRUISE_ROUNDS_MAX);
    }

    /// The cause of the limit may be gone.
    fn on_harmless(&mut self, bdp: f64) {
        (self.patience, self.harmed) = (CRUISE_ROUNDS, 0);
        self.harmless += 1;
        let raise = 1.0 + 0.1 * f64::from(1 << self.harmless.min(4));
        self.bytes = self.bytes.map(|bytes| raise * bytes).filter(|&bytes| bytes < 1.3 * bdp);
    }

    /// The path has changed.
    pub(super) fn clear(&mut self) {
        (self.bytes, self.harmed, self.patience) = (None, 0, CRUISE_ROUNDS);
    }

    /// After an outage the limit is unknown, but the interval between probes is kept.
    pub(super) fn lift(&mut self) {
        self.bytes = None;
    }

    pub(super) fn is_none(&self) -> bool {
        self.bytes.is_none()
    }

    /// Should a probe begin after this many cruise rounds? Normally only after `rested`; if there is a
    /// limit, also before that, because each harmless probe raises it. High `loss` in a round causes an
    /// earlier probe.
    pub(super) fn probe_due(&self, rounds: u32, rested: bool, loss: f64) -> bool {
        ((rested || self.bytes.is_some()) && rounds >= self.patience)
            || (loss > LOSS_HIGH && !self.sustain && rounds >= 2)
    }

    /// Can a higher rate during a probe be trusted? A policer lets the first burst after a pause through.
    pub(super) fn trusts_probe_rate(&self) -> bool {
        self.bytes.is_none() || self.harmless >= 2
    }

    /// The window while draining, limited from `bytes`.
    pub(super) fn drain_window(&self, bytes: f64) -> f64 {
        bytes.min(self.get())
    }

    /// The window while cruising, limited from `bytes`.
    pub(super) fn cruise_window(&self, bytes: f64) -> f64 {
        if self.sustain { bytes.max(self.bytes.unwrap_or(0.0)) } else { bytes.min(self.get()) }
    }

    /// The window while probing, limited from `bytes`.
    pub(super) fn probe_window(&self, bytes: f64, packet: f64) -> f64 {
        bytes.min((1.1 * self.get()).max(self.get() + 2.0 * packet))
    }

    fn get(&self) -> f64 {
        self.bytes.unwrap_or(f64::INFINITY)
    }
}
