//! How the window behaves when other traffic keeps the queue full.
//!
//! The window follows the curve of CUBIC (RFC 9438), with two differences. A loss only counts while the
//! queue is almost full, so random loss is ignored. And if losses continue although we have reduced our
//! rate, the other traffic doesn't react to them (BBR version 1). Then we don't back off either, and grow
//! as long as few packets are lost, rather than be displaced.

/// In packets and seconds, as CUBIC is defined.
#[derive(Clone, Debug)]
pub(super) struct CompetitiveWindow {
    /// Packets in flight.
    window: f64,
    peak: f64,
    epoch: f64,
    reno: f64,
    cut_at: f64,
    /// The window before the last cut.
    cut_from: f64,
    /// The longest recent queueing delay.
    queue_max: f64,
    /// The share of packets lost over the last rounds.
    loss: f64,
    /// Reductions after which the queue didn't shrink, minus those after which it did.
    ignored: u32,
    /// Lost packets whose space in the window isn't available yet. A burst into a full queue is lost;
    /// without this, it would immediately allow the next burst.
    owed: f64,
    /// Consecutive rounds with far too many losses.
    flooded: u32,
    /// When to test next whether the other traffic is still there.
    pub(super) test_at: f64,
}

const C: f64 = 0.4;
const BETA: f64 = 0.7;
/// When not backing off: the share of losses above which the window shrinks after all. It grows below half
/// of this.
const INSIST: f64 = 0.05;
/// Above this share of losses, the remembered rate is reduced gradually…
const FLOODING: f64 = 0.12;
/// …after this many rounds.
const PATIENCE: u32 = 40;
/// How much space of lost packets becomes available for each acknowledged packet.
const REFILL: f64 = 0.5;
/// After this many reductions without effect, the other traffic is assumed not to react to losses.
const IN_VAIN: u32 = 3;

impl CompetitiveWindow {
    /// Starts with `window` packets at `now`. `peak` is the estimated fair share.
    pub(super) fn new(now: f64, window: f64, peak: f64, test_at: f64) -> Self {
        let peak = peak.max(window);
        Self {
            window,
            peak,
            epoch: now,
            reno: window,
            cut_at: now,
            cut_from: 0.0,
            queue_max: 0.0,
            loss: 0.0,
            ignored: 0,
            owed: 0.0,
            flooded: 0,
            test_at,
        }
    }

    /// `acked` packets were acknowledged. `srtt` is the smoothed round trip, `queue` the part of it spent
    /// waiting.
    pub(super) fn on_ack(&mut self, now: f64, acked: f64, srtt: f64, queue: f64) {
        self.queue_max =
            self.queue_max.max(queue) - (self.queue_max - queue).max(0.0) * acked / self.window / 64.0;
        self.owed = (self.owed - REFILL * acked).max(0.0);
        self.loss *= 1.0 - (acked / self.window / 8.0).min(1.0);
        if self.ignores_losses() {
            if self.loss < INSIST / 2.0 {
                self.window += 0.1 * acked;
            }
            return;
        }
        let k = ((self.peak - self.reno_start()).max(0.0) / C).cbrt();
        let target = C * (now - self.epoch + srtt - k).powi(3) + self.peak;
        self.reno += 0.53 * acked / self.window;
        if target > self.window {
            self.window += ((target - self.window) / self.window * acked).min(acked / 2.0);
        }
        self.window = self.window.max(self.reno);
    }

    fn reno_start(&self) -> f64 {
        self.peak * BETA
    }

    /// `packets` that were sent at `sent` were lost, with a queueing delay of `queue`.
    pub(super) fn on_loss(&mut self, now: f64, sent: f64, packets: f64, queue: f64) {
        let congested = queue > 0.6 * self.queue_max;
        self.owed += packets;
        if congested {
            self.loss += packets / self.window / 8.0;
        }
        if sent <= self.cut_at || !congested {
            return;
        }
        // If the other traffic had also backed off, our window would have had time to recover.
        let early = self.window < 0.85 * self.cut_from;
        if !self.ignores_losses() {
            self.ignored = if early { self.ignored + 1 } else { self.ignored.saturating_sub(1) };
        }
        if self.ignores_losses() {
            if self.loss > INSIST {
                self.window = (self.window * 0.9).max(4.0);
            }
            (self.cut_at, self.cut_from) = (now, self.window);
            return;
        }
        self.cut_from = self.window;
        self.peak = if self.window < self.peak { self.window * (1.0 + BETA) / 2.0 } else { self.window };
        self.window = (self.window * BETA).max(4.0);
        (self.epoch, self.reno, self.cut_at) = (now, self.window, now);
    }

    /// Bytes that may be in flight: CUBIC's window, at least `held` unless that causes too many losses, at
    /// most `limit`.
    pub(super) fn window(&self, packet: f64, held: f64, limit: f64) -> f64 {
        let whole = (self.window * packet).max(held).min(limit);
        whole - (self.owed * packet).min(0.3 * whole)
    }

    /// A round has ended. Returns the factor for the remembered rate: less than 1 if far too much was lost
    /// for a long time. BBR keeps its own estimate for ten rounds, so backing off earlier would be
    /// permanent.
    pub(super) fn rate_factor_after_round(&mut self) -> f64 {
        self.flooded = if self.loss > FLOODING { self.flooded + 1 } else { 0 };
        if self.flooded > PATIENCE { 0.95 } else { 1.0 }
    }

    /// The other traffic doesn't react to losses, so we don't either, within limits.
    pub(super) fn ignores_losses(&self) -> bool {
        self.ignored >= IN_VAIN
    }
}
