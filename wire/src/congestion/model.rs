//! Decides how much may be in flight, as a pure state machine over what was sent, acknowledged and lost,
//! and when.
//!
//! The window is (highest delivery rate of ten rounds) × (shortest round trip) × a factor near one, plus a
//! few packets. Random loss has no influence. `docs/design/congestion.md` explains the reasons and numbers.
//!
//! The window is at least four packets, and at most the configured ceiling times the round trip. Times are
//! durations since the connection began.

mod phases;
mod rounds;
mod window;

use std::time::Duration;

use super::filters::{DeliveryRateFilter, JitterFilter, MinRtt, PacketTrainEstimator};
use super::limit::{PathCapacity, WindowLimit};
use super::losses::{LossCause, LossTracker};
use super::round::{AckBatch, Round};
use crate::congestion::model::phases::State;
use crate::congestion::model::window::DRAIN_GAIN;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Phase {
    /// Grows with each acknowledgement, until the rate stops growing or a queue builds up.
    Startup,
    /// Sends less than the path can hold, until the queue is empty or turns out to be caused by other
    /// traffic.
    Drain,
    /// Sends slightly more than the path can hold.
    Cruise,
    /// Sends more for one or two rounds, to find out whether the path has become faster.
    Probe,
    /// Other traffic keeps the queue full.
    Compete,
}

/// What the model has measured.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PathEstimate {
    /// The delivery rate, in bytes per second.
    pub rate: f64,
    /// The round trip without a queue. Zero before the first sample.
    pub min_rtt: Duration,
    /// The current delay caused by the queue.
    pub queue: Duration,
    /// The share of packets lost recently, from 0 to 1.
    pub loss: f64,
    /// Bytes that may be in flight.
    pub window: u64,
    pub phase: Phase,
}

/// The state of the congestion controller. See the module's documentation.
#[derive(Clone, Debug)]
pub struct PathModel {
    pub(super) packet: f64,
    pub(super) ceiling: Option<f64>,
    pub(super) window: f64,
    pub(super) state: State,
    pub(super) rates: DeliveryRateFilter,
    pub(super) min_rtt: MinRtt,
    pub(super) losses: LossTracker,
    pub(super) srtt: f64,
    pub(super) last_rtt: f64,
    pub(super) round: Round,
    pub(super) batch: AckBatch,
    pub(super) in_flight: f64,
    /// Bytes in flight at the last acknowledgement.
    pub(super) in_flight_acked: f64,
    /// Packets sent before this time were sent while the application had nothing more to send.
    pub(super) app_limited_at: f64,
    pub(super) last_ack: f64,
    /// When a packet was last allowed beyond the window during silence.
    pub(super) nudged: f64,
    pub(super) limit: WindowLimit,
    /// Recent drains after which the queue remained, minus a third of those after which it was gone.
    pub(super) stuck: f64,
    /// The highest rate of about the last minute, which decays slowly. Shares of the line are relative to
    /// this.
    pub(super) capacity: f64,
    pub(super) noise: JitterFilter,
    pub(super) trains: PacketTrainEstimator,
}

/// Packets in flight before anything was measured.
pub(super) const INITIAL_PACKETS: f64 = 32.0;
/// The smallest window: a loss is detected by three later packets.
pub(super) const MIN_PACKETS: f64 = 4.0;
/// The shortest duration of a round, in seconds, except during start-up.
const ROUND: f64 = 0.040;
/// The window covers at least this round trip, in seconds. On a local network the shortest one is that of two idle machines,
/// and a busy one answers ten times later: window and rate would follow each other down to a few packets.
const ROUND_TRIP_MIN: f64 = 0.002;
/// During silence, one packet is allowed beyond the window at this interval, in seconds. Its
/// acknowledgement shows that the path works again. quinn's own probes become as rare as the outage is
/// long.
const NUDGE: f64 = 0.25;

/// Packets leave faster than necessary by this factor, to compensate for late timers. quinn's own pacing
/// does the same.
const PACE: f64 = 1.25;

impl PathModel {
    /// `packet` is the size of packets, `ceiling` a limit in bytes per second.
    pub fn new(packet: u64, ceiling: Option<u64>) -> Self {
        let packet = packet as f64;
        Self {
            packet,
            ceiling: ceiling.map(|rate| rate as f64),
            window: INITIAL_PACKETS * packet,
            state: State::startup(0.0),
            rates: DeliveryRateFilter::default(),
            min_rtt: MinRtt::default(),
            losses: LossTracker::default(),
            srtt: 0.0,
            last_rtt: 0.0,
            round: Round::new(0.0, 0.0),
            batch: AckBatch::default(),
            in_flight: 0.0,
            in_flight_acked: 0.0,
            app_limited_at: -1.0,
            last_ack: 0.0,
            nudged: 0.0,
            limit: WindowLimit::default(),
            stuck: 0.0,
            capacity: 0.0,
            noise: JitterFilter::default(),
            trains: PacketTrainEstimator::default(),
        }
    }

    /// Sets the size of packets.
    pub fn set_packet_size(&mut self, packet: u64) {
        self.packet = packet as f64;
    }

    pub fn on_sent(&mut self, now: Duration, bytes: u64) {
        let now = now.as_secs_f64();
        if self.silent(now) {
            self.nudged = now;
        } else if self.in_flight <= 0.0 {
            // Silence is measured from here after a pause.
            self.last_ack = now;
        }
        let sum = self.in_flight + bytes as f64;
        // `bytes` includes packets with acknowledgements only, which are never in flight, so the sum must
        // be limited. It isn't during silence, when nothing can be acknowledged.
        let most = self.in_flight_acked + self.window + INITIAL_PACKETS * self.packet;
        self.in_flight = if self.silent(now) { sum } else { sum.min(most) };
    }

    /// `bytes` that were sent at `sent` were acknowledged.
    pub fn on_ack(&mut self, now: Duration, sent: Duration, bytes: u64, app_limited: bool) {
        let (sent, bytes) = (sent.as_secs_f64(), bytes as f64);
        self.batch.bytes += bytes;
        self.batch.waited += bytes * (now.as_secs_f64() - sent);
        self.batch.newest = self.batch.newest.max(sent);
        self.batch.app_limited |= app_limited;
        self.losses.record_outcome(sent, bytes, false, self.horizon());
    }

    /// The end of one acknowledgement. `in_flight` bytes remain.
    pub fn on_end_acks(&mut self, now: Duration, in_flight: u64, app_limited: bool) {
        let now = now.as_secs_f64();
        self.in_flight = in_flight as f64;
        self.in_flight_acked = self.in_flight;
        let batch = std::mem::take(&mut self.batch);
        if batch.bytes == 0.0 {
            return;
        }
        if app_limited || batch.app_limited {
            self.app_limited_at = now;
        }
        let rtt = (now - batch.newest).max(1e-5);
        self.take_rtt(now, rtt);
        self.trains.on_ack(now, batch.newest, batch.bytes, 4.0 * self.packet);
        self.round.on_ack(&batch, rtt, batch.newest <= self.app_limited_at);
        self.round.broken |= now - self.last_ack > (4.0 * self.srtt).max(0.2);
        self.last_ack = now;
        if let Some(harm) = self.losses.take_probe_result(batch.newest, self.packet) {
            self.on_probe_settled(harm);
        }
        let long = matches!(self.state, State::Startup { .. }) || now - self.round.started >= ROUND;
        let round_over = batch.newest >= self.round.started && long;
        self.step(now, &batch, rtt);
        if round_over {
            self.end_round(now, batch.newest);
        }
        self.set_window();
    }

    /// `bytes` were lost; the last of them were sent at `sent`. `persistent`: nothing has arrived for
    /// several probe timeouts.
    pub fn on_loss(&mut self, now: Duration, sent: Duration, bytes: u64, persistent: bool) {
        let (now, sent, bytes) = (now.as_secs_f64(), sent.as_secs_f64(), bytes as f64);
        self.in_flight = (self.in_flight - bytes).max(0.0);
        self.round.lost += bytes;
        let (queue, packet) = (self.queue(), self.packet);
        if persistent {
            // After an outage the losses say nothing about the rate. Start again at half of it.
            self.round.broken = true;
            self.limit.lift();
            self.window = (0.5 * self.bdp()).max(INITIAL_PACKETS * packet);
            self.state = State::startup(0.0);
            return;
        }
        self.losses.record_outcome(sent, bytes, true, self.horizon());
        if let State::Compete(compete) = &mut self.state {
            compete.on_loss(now, sent, bytes / packet, queue);
            self.set_window();
        }
    }

    /// A router has marked packets (ECN) instead of dropping them, because of a queue that round trips
    /// don't show. Drain it.
    pub fn on_ecn_mark(&mut self, now: Duration) {
        if matches!(self.state, State::Startup { .. } | State::Cruise { .. } | State::Probe { .. }) {
            self.losses.ignore_sent_before(now.as_secs_f64());
            self.enter_drain(None);
            self.set_window();
        }
    }

    /// Bytes that may be in flight.
    pub fn window(&self) -> u64 {
        self.window as u64
    }

    /// Like [`PathModel::window`]; during silence, one packet more than is in flight is allowed four times per
    /// second.
    pub fn window_at(&self, now: Duration) -> u64 {
        let now = now.as_secs_f64();
        if self.silent(now) && now - self.nudged >= NUDGE {
            return self.window.max(self.in_flight + 3.0 * self.packet) as u64;
        }
        self.window()
    }

    /// The rate in bytes per second at which single packets should leave. `None` if quinn may send them in
    /// bursts. If other traffic keeps the queue full, a burst doesn't fit into it. Otherwise bursts are
    /// useful to measure the speed of the line.
    pub fn pace(&self) -> Option<f64> {
        matches!(self.state, State::Compete(_)).then(|| PACE * self.window / self.srtt.max(1e-3))
    }

    pub fn estimate(&self) -> PathEstimate {
        let min_rtt = if self.last_rtt > 0.0 { self.min_rtt.get() } else { 0.0 };
        PathEstimate {
            rate: self.rates.max(),
            min_rtt: Duration::from_secs_f64(min_rtt),
            queue: Duration::from_secs_f64(self.queue()),
            loss: self.losses.loss_ratio(),
            window: self.window(),
            phase: self.phase(),
        }
    }

    fn phase(&self) -> Phase {
        match self.state {
            State::Startup { .. } => Phase::Startup,
            State::Drain { .. } => Phase::Drain,
            State::Cruise { .. } => Phase::Cruise,
            State::Probe { .. } => Phase::Probe,
            State::Compete(_) => Phase::Compete,
        }
    }

    fn silent(&self, now: f64) -> bool {
        self.in_flight > 0.0 && self.srtt > 0.0 && now - self.last_ack > (3.0 * self.srtt).max(0.5)
    }

    pub(super) fn queue(&self) -> f64 {
        if self.last_rtt > 0.0 { (self.srtt - self.min_rtt.get()).max(0.0) } else { 0.0 }
    }

    /// The bandwidth-delay product: bytes that the path holds while its queue is empty.
    pub(super) fn bdp(&self) -> f64 {
        let rate = self.rates.max();
        if rate > 0.0 {
            self.ceiling.map_or(rate, |ceiling| rate.min(ceiling)) * self.effective_rtt()
        } else {
            0.0
        }
    }

    /// The round trip that the window has to cover: the shortest one, plus the jitter of the path.
    pub(super) fn effective_rtt(&self) -> f64 {
        (self.min_rtt.get() + 2.0 * self.noise.get()).max(ROUND_TRIP_MIN)
    }

    /// The number of bytes in a few rounds.
    fn horizon(&self) -> f64 {
        (4.0 * self.window).max(64.0 * self.packet)
    }

    /// Round trips that exceed the shortest one by more than this mean that there is a queue.
    pub(super) fn queue_threshold(&self) -> f64 {
        (self.min_rtt.get() / 10.0).clamp(0.004, 0.012) + self.noise.get()
    }

    /// The delay that a slow line adds by itself: the queue that even the smallest window causes, and the
    /// transmission time of two packets per acknowledgement, which was shorter when the shortest round trip
    /// was measured.
    pub(super) fn serialization_delay(&self) -> f64 {
        let rate = self.rates.recent_mean(3);
        if rate <= 0.0 {
            return 0.0;
        }
        let smallest = (MIN_PACKETS * self.packet - DRAIN_GAIN * self.bdp()).max(0.0) / rate;
        let slower = 2.0 * self.packet * (1.0 / rate - 1.0 / self.capacity.max(rate));
        smallest + slower
    }

    fn on_probe_settled(&mut self, harm: LossCause) {
        let fits = PathCapacity {
            bdp: self.bdp(),
            recent: self.rates.recent_mean(4) * self.effective_rtt(),
            least: 0.5 * self.capacity * self.effective_rtt(),
        };
        self.limit.on_probe(harm, self.losses.loss_ratio(), &fits);
    }

    fn take_rtt(&mut self, now: f64, rtt: f64) {
        let span = match self.state {
            State::Compete(_) | State::Drain { resume: Some(_), .. } => 15.0,
            _ => (12.0 * self.srtt).max(5.0),
        };
        self.min_rtt.sample(now, rtt, span);
        if self.last_rtt == 0.0 {
            self.srtt = rtt;
        } else {
            self.srtt += (rtt - self.srtt) / 8.0;
        }
        self.last_rtt = rtt;
    }
}
