//! Pacing: how far apart packets leave the socket.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// The rate at which the socket sends, in bytes per second. The congestion controller sets it, the socket
/// reads it.
#[derive(Debug, Default)]
pub struct PacingRate(AtomicU64);

impl PacingRate {
    /// `None`: packets leave without pacing.
    pub(crate) fn set(&self, rate: Option<f64>) {
        self.0.store(rate.map_or(0, |rate| rate.max(1.0) as u64), Relaxed);
    }

    /// `None`: packets leave without pacing.
    pub(crate) fn get(&self) -> Option<f64> {
        let rate = self.0.load(Relaxed);
        (rate > 0).then_some(rate as f64)
    }
}

/// The maximum burst, as time at the pacing rate. It compensates for timers, which are up to a millisecond late. Longer
/// delays aren't made up for, since that would cause a burst.
const BURST: Duration = Duration::from_micros(1_500);

/// When the next packet may leave (generic cell rate algorithm). Pure.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pacer {
    /// When all packets so far would have left at the exact pace.
    due: Option<Instant>,
}

impl Pacer {
    /// `None`: now.
    pub(crate) fn wait(&self, now: Instant) -> Option<Instant> {
        self.due?.checked_sub(BURST).filter(|&at| at > now)
    }

    /// `bytes` were sent, at a pace of `rate` bytes per second.
    pub(crate) fn spend(&mut self, now: Instant, bytes: usize, rate: Option<f64>) {
        self.due = rate.map(|rate| {
            self.due.map_or(now, |due| due.max(now)) + Duration::from_secs_f64(bytes as f64 / rate.max(1.0))
        });
    }

    /// The number of packets of `bytes` that may be passed to the kernel at once.
    pub(crate) fn burst_packets(bytes: f64, rate: f64) -> usize {
        (rate * BURST.as_secs_f64() / bytes) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    const PACKET: usize = 1_250;
    /// A packet a millisecond.
    const RATE: f64 = 1.25e6;

    /// Packets that leave in a second if whoever sends is woken `late`.
    fn sent(late: Duration) -> usize {
        let begin = clock::now();
        let (mut now, mut spacing, mut packets) = (begin, Pacer::default(), 0);
        while now < begin + Duration::from_secs(1) {
            match spacing.wait(now) {
                Some(at) => now = at + late,
                None => {
                    spacing.spend(now, PACKET, Some(RATE));
                    packets += 1;
                }
            }
        }
        packets
    }

    #[test]
    fn a_timer_that_is_a_little_late_costs_nothing() {
        for late_us in [0, 500, 1_000, 1_400] {
            let packets = sent(Duration::from_micros(late_us));
            assert!((985..=1_010).contains(&packets), "{packets} packets, woken {late_us} us late");
        }
        assert!(sent(Duration::from_millis(4)) < 500, "what was missed by more is not sent in one go");
    }

    #[test]
    fn packets_are_not_delayed_without_a_pacing_rate() {
        let (now, mut spacing) = (clock::now(), Pacer::default());
        for _ in 0..100 {
            assert_eq!(spacing.wait(now), None);
            spacing.spend(now, PACKET, None);
        }
        spacing.spend(now, 100 * PACKET, Some(RATE));
        assert!(spacing.wait(now).is_some());
        spacing.spend(now, PACKET, None);
        assert_eq!(spacing.wait(now), None, "a pace that is given up binds no longer");
    }
}
