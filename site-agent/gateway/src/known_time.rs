//! The earliest that the time can be, on a machine that may start in 1970. Pure.
//!
//! It is stored and never goes back, so a date far ahead would make every certificate look expired for good.
//! Therefore neither the hub nor the machine's clock can advance it alone: only both together, or running time.

use std::time::Instant;

use wire::UnixMicros;

#[derive(Clone, Copy)]
pub(crate) struct KnownTime {
    time: UnixMicros,
    at: Instant,
}

impl KnownTime {
    pub(crate) fn new(time: UnixMicros, now: Instant) -> Self {
        Self { time, at: now }
    }

    pub(crate) fn get(self, now: Instant) -> UnixMicros {
        self.time + now.saturating_duration_since(self.at)
    }

    pub(crate) fn compare_clocks(&mut self, now: Instant, hub: UnixMicros, machine: UnixMicros) {
        *self = Self::new(self.get(now).max(hub.min(machine)), now);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn one_wrong_clock_does_not_advance_the_known_time() {
        let now = wire::clock::now();
        let mut known = KnownTime::new(UnixMicros(100), now);
        for (hub, machine, expected) in [(i64::MAX, 0, 100), (0, i64::MAX, 100), (500, 400, 400), (0, 0, 400)]
        {
            known.compare_clocks(now, UnixMicros(hub), UnixMicros(machine));
            assert_eq!(known.get(now), UnixMicros(expected));
        }
        assert_eq!(known.get(now + Duration::from_micros(7)), UnixMicros(407));
    }
}
