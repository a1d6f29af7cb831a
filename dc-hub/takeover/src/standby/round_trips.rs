//! What the durations of probes say about a route: its round trip, and whether packets queue on it. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::{BootInstant, CameraId};
use recorder::probe::ROUND_TRIP_MAX;

/// A camera's quickest answer is remembered for one or two such periods.
const PERIOD: Duration = Duration::from_secs(300);
/// An answer that is this much slower than the camera's quickest has waited in a queue.
const QUEUE_MIN: Duration = Duration::from_millis(15);
/// A queue that no answer has avoided for this long is more than a burst of keyframes.
const STANDING_AFTER: Duration = Duration::from_millis(750);

#[derive(Debug, Default)]
pub(super) struct RoundTrips {
    /// Each camera's quickest answer in this period and in the one before.
    quickest: BTreeMap<CameraId, [Duration; 2]>,
    period_began: BootInstant,
    /// When an answer last came without a queue, and how long it took.
    unqueued: (BootInstant, Duration),
}

impl RoundTrips {
    pub(super) fn add(&mut self, now: BootInstant, camera: &CameraId, took: Duration) {
        if now.since(self.period_began) >= PERIOD {
            self.period_began = now;
            self.quickest.retain(|_, quickest| {
                *quickest = [Duration::MAX, quickest[0]];
                quickest[1] < Duration::MAX
            });
        }
        let quickest = self.quickest.entry(camera.clone()).or_insert([Duration::MAX; 2]);
        quickest[0] = quickest[0].min(took);
        if took < quickest[0].min(quickest[1]) + QUEUE_MIN {
            self.unqueued = (now, took);
        }
    }

    /// The round trip without a queue. Zero until a camera has answered.
    pub(super) fn base(&self) -> Duration {
        self.quickest.values().flatten().min().copied().unwrap_or_default().min(ROUND_TRIP_MAX)
    }

    /// Whether all recent probes have waited in a queue or got no answer.
    pub(super) fn is_congested(&self, now: BootInstant) -> bool {
        let (at, took) = self.unqueued;
        now.since(at) > STANDING_AFTER + took
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_delay_is_a_queue_at_first_and_the_round_trip_in_the_end() {
        let camera = CameraId::new("shop/door").unwrap();
        let mut trips = RoundTrips::default();
        let mut now = BootInstant(0);
        let mut after = |probes, took_ms| {
            for _ in 0..probes {
                now = now + Duration::from_millis(500);
                trips.add(now, &camera, Duration::from_millis(took_ms));
            }
            (trips.base().as_millis(), trips.is_congested(now))
        };
        assert_eq!(
            [after(9, 20), after(1, 600), after(1, 600), after(1200, 600)],
            [(20, false), (20, false), (20, true), (600, false)]
        );
    }
}
