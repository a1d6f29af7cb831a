//! What is learned from a complete round trip.

use super::phases::{RoundTrips, State};
use super::window::{CRUISE, PROBE};
use crate::congestion::limit::LOSS_HIGH;
use crate::congestion::model::PathModel;
use crate::congestion::round::Round;

/// Start-up continues as long as each round delivers this much more than the one before.
const GROWTH: f64 = 1.25;
/// After this many rounds without growth, start-up ends.
const FLAT_ROUNDS: u32 = 3;
/// A round with a queue that delivers less than this share of the best rate means that the path has become
/// slower.
const SHRUNK: f64 = 0.8;
/// The best rate decays over this many seconds.
const MEMORY: f64 = 60.0;

/// What one round has shown.
struct RoundSummary {
    rate: f64,
    /// The share of its packets that were lost.
    loss: f64,
    lost: f64,
    min_rtt: f64,
    /// The path has become slower, or is shared now.
    shrunk: bool,
    /// There was no queue during the whole round.
    calm: bool,
}

impl PathModel {
    pub(super) fn end_round(&mut self, now: f64, newest: f64) {
        let round = std::mem::replace(&mut self.round, Round::new(now, newest));
        let elapsed = (now - round.started).max(newest - round.newest);
        if round.broken || elapsed <= 0.0 || round.started == 0.0 {
            return;
        }
        if let State::Cruise { rounds: 3.., .. } = self.state
            && round.acked > 0.0
        {
            // Our own queue is only constant in this phase.
            self.noise.push(round.waited / round.acked - round.min_rtt);
        }
        let rate = round.acked / elapsed;
        let best = self.rates.max();
        self.rates.push(rate, round.app_limited);
        if round.app_limited {
            return;
        }
        self.remember(elapsed);
        let queued = round.min_rtt > self.min_rtt.get() * 1.25 + 0.005;
        let bare = self.min_rtt.get() + self.queue_threshold() / 2.0 + self.serialization_delay();
        let finding = RoundSummary {
            rate,
            loss: round.lost / (round.lost + round.acked),
            lost: round.lost,
            min_rtt: round.min_rtt,
            shrunk: queued && rate < SHRUNK * best,
            calm: round.waited / round.acked < bare,
        };
        self.on_finding(now, &finding);
    }

    /// Updates the best recent rate, which decays over time.
    fn remember(&mut self, elapsed: f64) {
        let kept = match &mut self.state {
            State::Compete(compete) => compete.rate_factor_after_round(),
            _ => (1.0 - elapsed / MEMORY).max(0.0),
        };
        self.capacity = self.rates.max().max(self.capacity * kept);
    }

    fn on_finding(&mut self, now: f64, finding: &RoundSummary) {
        match &mut self.state {
            State::Startup { .. } => self.end_startup_round(now, finding),
            State::Cruise { rounds, rested_at } => {
                *rounds += 1;
                let (rounds, rested) = (*rounds, now >= *rested_at);
                self.end_cruise_round(now, rounds, rested, finding);
            }
            State::Probe { rounds, base } => {
                let (rounds, base) = (*rounds + 1, *base);
                self.end_probe_round(now, rounds, base, finding);
            }
            State::Drain { low_since, seen, lowered, resume: None } if finding.shrunk && !*lowered => {
                // The window was still too large for a result, so it is reduced once more. Only once: if
                // other traffic fills the queue, the rate would follow the window down to nothing.
                (*low_since, *seen, *lowered) = (None, RoundTrips::NOTHING, true);
                self.rates.keep_last(1);
                self.losses.ignore_sent_before(now);
            }
            State::Compete(_) if finding.calm => {
                // The other traffic is gone.
                self.losses.ignore_sent_before(now);
                self.state = State::startup(finding.rate);
            }
            State::Drain { .. } | State::Compete(_) => {}
        }
    }

    fn end_startup_round(&mut self, now: f64, finding: &RoundSummary) {
        let State::Startup { base, flat, .. } = &mut self.state else { return };
        let grown = finding.rate >= *base * GROWTH;
        if grown {
            (*base, *flat) = (finding.rate, 0);
        } else {
            *flat += 1;
        }
        let spilled = finding.loss > LOSS_HIGH && finding.lost > 8.0 * self.packet && !grown;
        if *flat >= FLAT_ROUNDS || spilled {
            self.losses.ignore_sent_before(now);
            self.enter_drain(None);
        }
    }

    fn end_cruise_round(&mut self, now: f64, rounds: u32, rested: bool, finding: &RoundSummary) {
        // There is no queue although we send more than the path should hold, so it must be faster than we
        // know.
        let bare = self.min_rtt.get() + 0.25 * CRUISE.queue(self.effective_rtt()) + self.noise.get();
        let idle = finding.min_rtt < bare && self.limit.is_none() && rounds >= 4;
        if finding.shrunk {
            self.rates.keep_last(1);
            self.losses.ignore_sent_before(now);
            self.limit.clear();
            self.enter_drain(None);
        } else if self.has_rate_dropped() && !finding.calm && rounds >= 3 {
            self.enter_drain(None);
        } else if idle || self.limit.probe_due(rounds, rested, finding.loss) {
            self.state = State::Probe { rounds: 0, base: self.rates.max() };
            self.losses.begin_probe(now);
        }
    }

    fn end_probe_round(&mut self, now: f64, rounds: u32, base: f64, finding: &RoundSummary) {
        self.state = State::Probe { rounds, base };
        if rounds < 2 {
            return;
        }
        self.losses.end_probe(now);
        let span = self.effective_rtt();
        let hoped = PROBE.queue(span) / span;
        if self.limit.trusts_probe_rate() && finding.rate >= base * (1.0 + hoped / 2.0) {
            self.limit.clear();
            self.state = State::startup(finding.rate);
        } else {
            self.enter_drain(None);
        }
    }
}
