//! The phases, and what one acknowledgement changes in them.

use crate::congestion::compete::CompetitiveWindow;
use crate::congestion::limit::CRUISE_ROUNDS;
use crate::congestion::model::{MIN_PACKETS, PathModel};
use crate::congestion::round::AckBatch;

/// The current phase and its data.
#[derive(Clone, Debug)]
pub(in crate::congestion) enum State {
    /// `base`: the rate to exceed. `flat`: rounds that didn't exceed it. `held`: since when there seems to
    /// be a queue.
    Startup {
        base: f64,
        flat: u32,
        held: Option<f64>,
    },
    /// `low_since`: when the target window was reached. `seen`: round trips since then. `lowered`: was the
    /// window reduced once more? `resume`: the state to return to if the queue remains.
    Drain {
        low_since: Option<f64>,
        seen: RoundTrips,
        lowered: bool,
        resume: Option<Box<CompetitiveWindow>>,
    },
    /// `rested_at`: the earliest time for the next regular probe.
    Cruise {
        rounds: u32,
        rested_at: f64,
    },
    /// `base`: the rate before the probe.
    Probe {
        rounds: u32,
        base: f64,
    },
    Compete(Box<CompetitiveWindow>),
}

/// Round trips: the shortest one, their sum and number.
#[derive(Clone, Copy, Debug)]
pub(in crate::congestion) struct RoundTrips {
    min: f64,
    sum: f64,
    count: u32,
}

impl RoundTrips {
    pub(super) const NOTHING: Self = Self { min: f64::INFINITY, sum: 0.0, count: 0 };

    fn take(&mut self, rtt: f64) {
        self.min = self.min.min(rtt);
        self.sum += rtt;
        self.count += 1;
    }

    fn mean(self) -> f64 {
        self.sum / f64::from(self.count)
    }
}

/// Seconds from a drain to the next regular probe. If a path holds nine packets, a drain leaves the line
/// unused for the time of two of them.
const REST: f64 = 0.6;
/// How long start-up waits, in seconds, before it treats longer round trips as a queue.
const DOUBT: f64 = 0.060;
/// Above this share of losses the drain takes a whole round trip, to find out whether sending less loses
/// less.
const LOSS_NOTED: f64 = 0.02;
/// Below this share of the best known rate, a drain also has to find out whether there is other traffic.
const DISPUTED: f64 = 0.6;
/// The share of the best known rate that is kept when a drain finds no other traffic.
const GIVEN_UP: f64 = 0.5;
/// The number of samples needed to detect a queue: in a round, and in a drain.
const SAMPLES: (u32, u32) = (8, 4);

impl State {
    /// `base` is the rate to exceed, in bytes per second.
    pub(super) fn startup(base: f64) -> Self {
        Self::Startup { base, flat: 0, held: None }
    }
}

/// An acknowledgement, and what its round trip means.
struct AckInfo<'a> {
    batch: &'a AckBatch,
    rtt: f64,
    /// The application had enough to send.
    full: bool,
    /// The round trip is as short as without a queue.
    bare: bool,
    /// All round trips of the current round were longer than without a queue.
    queued: bool,
}

impl PathModel {
    /// Updates the phase after each acknowledgement.
    pub(super) fn step(&mut self, now: f64, batch: &AckBatch, rtt: f64) {
        let (near, tolerance) = (self.min_rtt.get() + self.serialization_delay(), self.queue_threshold());
        let ack = AckInfo {
            batch,
            rtt,
            full: batch.newest > self.app_limited_at,
            bare: rtt <= near + tolerance / 2.0,
            queued: self.round.samples >= SAMPLES.0 && self.round.min_rtt > near + tolerance,
        };
        match self.state {
            State::Startup { .. } => self.on_startup_ack(now, &ack),
            State::Drain { .. } => self.on_drain_ack(now, &ack),
            State::Compete(_) => self.on_compete_ack(now, &ack),
            State::Probe { .. } if ack.queued => {
                self.losses.end_probe(now);
                self.enter_drain(None);
            }
            State::Cruise { .. } | State::Probe { .. } => {}
        }
    }

    fn on_startup_ack(&mut self, now: f64, ack: &AckInfo) {
        let State::Startup { held, .. } = &mut self.state else { return };
        match *held {
            // Even if the application had too little to send.
            None if ack.queued => *held = Some(now),
            None if ack.full => self.window += ack.batch.bytes,
            None => {}
            // After a short wait, a queue can be told from jitter.
            Some(_) if ack.bare => *held = None,
            Some(since) if now >= since + DOUBT => {
                self.losses.ignore_sent_before(now);
                self.enter_drain(None);
            }
            Some(_) => {}
        }
    }

    fn on_drain_ack(&mut self, now: f64, ack: &AckInfo) {
        let (disputed, newest) = (self.has_rate_dropped(), ack.batch.newest);
        let low = self.in_flight <= self.window;
        let State::Drain { low_since, seen, .. } = &mut self.state else { return };
        if low_since.is_none() && low {
            *low_since = Some(now);
            self.losses.begin_drain(now);
        }
        let settled = low_since.is_some_and(|low| newest >= low);
        if settled {
            seen.take(ack.rtt);
        }
        let long = if disputed { self.srtt } else { self.srtt / 2.0 };
        if !disputed && ack.bare && (settled || self.losses.loss_ratio() < LOSS_NOTED) {
            self.on_drained(now);
        } else if low_since.is_some_and(|low| newest >= low + long) && seen.count >= SAMPLES.1 {
            let seen = *seen;
            self.on_settled(now, seen, disputed);
        }
    }

    fn on_compete_ack(&mut self, now: f64, ack: &AckInfo) {
        let (srtt, queue, packet) = (self.srtt, self.queue(), self.packet);
        let State::Compete(compete) = &mut self.state else { return };
        if ack.full {
            compete.on_ack(now, ack.batch.bytes / packet, srtt, queue);
        }
        if now >= compete.test_at {
            let resume = compete.clone();
            self.enter_drain(Some(resume));
        }
    }

    pub(super) fn enter_drain(&mut self, resume: Option<Box<CompetitiveWindow>>) {
        self.state = State::Drain { low_since: None, seen: RoundTrips::NOTHING, lowered: false, resume };
    }

    /// Is the rate much lower than it used to be? Either the path has become slower, or other traffic takes
    /// the rest.
    pub(super) fn has_rate_dropped(&self) -> bool {
        self.rates.max() < DISPUTED * self.capacity
    }

    /// Enough round trips were measured with the smaller window.
    fn on_settled(&mut self, now: f64, seen: RoundTrips, disputed: bool) {
        let burst = 4.0 * self.packet
            / self.rates.recent_mean(3).max(self.trains.rate().min(self.capacity)).max(self.packet);
        let near = self.min_rtt.get() + self.queue_threshold() / 2.0 + self.serialization_delay();
        if disputed && seen.mean() <= near + burst {
            // There is no other traffic, so the path has become slower. The estimate is reduced in steps,
            // because BBR empties the queue for a moment every ten seconds.
            self.capacity = self.rates.max().max(GIVEN_UP * self.capacity);
            self.on_drained(now);
        } else if !disputed && seen.min <= near + self.queue_threshold() / 2.0 {
            self.on_drained(now);
        } else {
            self.on_stuck(now);
        }
    }

    /// The queue is gone, so it was caused by us.
    fn on_drained(&mut self, now: f64) {
        self.stuck = (self.stuck - 0.34).max(0.0);
        self.losses.end_drain(now);
        self.state = State::Cruise { rounds: 0, rested_at: now + REST };
    }

    /// We sent less than the path can hold for a round trip, and the queue is still there.
    fn on_stuck(&mut self, now: f64) {
        self.losses.end_drain(now);
        let State::Drain { resume, .. } = &mut self.state else { return };
        let interval = (20.0 * self.srtt).max(4.0);
        // A connection that began later than the other traffic has never had the line to itself.
        self.capacity = self.capacity.max(self.trains.rate().min(16.0 * self.capacity));
        if let Some(mut compete) = resume.take() {
            compete.test_at = now + interval;
            self.state = State::Compete(compete);
            return;
        }
        self.stuck += if self.has_rate_dropped() { 2.0 } else { 1.0 };
        if self.stuck < 2.0 {
            self.state = State::Cruise { rounds: CRUISE_ROUNDS - 2, rested_at: now };
            return;
        }
        let window = self.rates.recent_mean(2).max(0.4 * self.capacity) * self.srtt / self.packet;
        self.stuck = 0.0;
        self.limit.clear();
        let fair = 0.5 * self.capacity * self.srtt / self.packet;
        self.state = State::Compete(Box::new(CompetitiveWindow::new(
            now,
            window.max(MIN_PACKETS),
            fair,
            now + interval,
        )));
    }
}
