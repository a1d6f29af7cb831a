//! Finds out whether sending more causes more losses.

/// Bytes delivered and lost, separately for packets sent while probing, while draining, and otherwise.
///
/// Random loss affects all three equally. A policer, or a queue too short to show in the round trip, drops
/// more of what was sent above its rate. The window is only reduced for that difference, not for losses as
/// such.
#[derive(Clone, Debug, Default)]
pub(super) struct LossTracker {
    probe: LossRatio,
    base: LossRatio,
    low: LossRatio,
    /// Moving average of the share of packets lost.
    share: f64,
    /// When the last probe and the last drain began and ended.
    probing: (f64, f64),
    lowered: (f64, f64),
    /// Packets sent before this don't count.
    blind: f64,
    seen: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct LossRatio {
    good: f64,
    bad: f64,
}

impl LossRatio {
    fn total(self) -> f64 {
        self.good + self.bad
    }

    fn fade(&mut self) {
        self.good *= 0.7;
        self.bad *= 0.7;
    }

    /// Did this lose more than `other`'s share and chance explain? By at least 4 % of its packets, and by 3
    /// packets plus two standard deviations.
    fn exceeds(self, other: LossRatio, packet: f64) -> bool {
        if other.total() < 8.0 * packet {
            return false;
        }
        let expected = other.bad / other.total() * self.total() / packet;
        let excess = self.bad / packet - expected;
        let spread = (expected * (1.0 + self.total() / other.total())).sqrt();
        excess > 3.0 + 2.0 * spread && excess * packet > 0.04 * self.total()
    }
}

impl LossTracker {
    /// A probe begins: packets sent from `now` until [`LossTracker::end_probe`] belong to it.
    pub(super) fn begin_probe(&mut self, now: f64) {
        (self.probing, self.seen) = ((now, f64::INFINITY), false);
        for share in [&mut self.probe, &mut self.base, &mut self.low] {
            share.fade();
        }
    }

    pub(super) fn end_probe(&mut self, now: f64) {
        self.probing.1 = self.probing.1.min(now);
    }

    /// A drain begins: less than the capacity of the path is in flight.
    pub(super) fn begin_drain(&mut self, now: f64) {
        self.lowered = (now, f64::INFINITY);
    }

    /// The drain ends.
    pub(super) fn end_drain(&mut self, now: f64) {
        self.lowered.1 = self.lowered.1.min(now);
    }

    /// Ignores losses of packets sent until now, at start-up or before the path was found to be slower:
    /// they say nothing about later windows.
    pub(super) fn ignore_sent_before(&mut self, now: f64) {
        (self.probe, self.base, self.low) =
            (LossRatio::default(), LossRatio::default(), LossRatio::default());
        (self.blind, self.seen) = (now, true);
    }

    /// `bytes` that were sent at `sent` were delivered or `lost`. `horizon` is the number of bytes in a few
    /// rounds.
    pub(super) fn record_outcome(&mut self, sent: f64, bytes: f64, lost: bool, horizon: f64) {
        self.share += (f64::from(u8::from(lost)) - self.share) * (bytes / horizon).min(0.1);
        if sent <= self.blind {
            return;
        }
        let during = |(from, to): (f64, f64)| (from..=to).contains(&sent);
        let share = if during(self.probing) {
            &mut self.probe
        } else if during(self.lowered) {
            &mut self.low
        } else {
            &mut self.base
        };
        *if lost { &mut share.bad } else { &mut share.good } += bytes;
    }

    pub(super) fn loss_ratio(&self) -> f64 {
        self.share
    }

    /// Returns once per probe whether sending more lost more, as soon as packets sent after it are
    /// acknowledged (`newest`).
    pub(super) fn take_probe_result(&mut self, newest: f64, packet: f64) -> Option<LossCause> {
        if self.seen || newest <= self.probing.1 {
            return None;
        }
        self.seen = true;
        Some(if self.base.exceeds(self.low, packet) {
            LossCause::Cruise
        } else if self.probe.exceeds(self.base, packet) {
            LossCause::Probe
        } else {
            LossCause::None
        })
    }
}

/// Which window causes losses that a smaller one doesn't.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LossCause {
    None,
    /// Only the one used while probing.
    Probe,
    /// Also the one used while cruising.
    Cruise,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_loss_does_not_count_against_a_probe_and_a_policer_does() {
        for (probe_lost, harm) in [(5.0, LossCause::None), (25.0, LossCause::Probe)] {
            let mut losses = LossTracker::default();
            losses.record_outcome(0.5, 950.0, false, 1e3);
            losses.record_outcome(0.5, 50.0, true, 1e3);
            losses.begin_probe(1.0);
            losses.end_probe(2.0);
            losses.record_outcome(1.5, 100.0 - probe_lost, false, 1e3);
            losses.record_outcome(1.5, probe_lost, true, 1e3);
            assert_eq!(losses.take_probe_result(2.0, 1.0), None, "not settled yet");
            assert_eq!(losses.take_probe_result(2.1, 1.0), Some(harm));
            assert_eq!(losses.take_probe_result(2.2, 1.0), None, "said once");
        }
    }
}
