//! Compares a camera's clock with ours. Pure.
//!
//! A camera tells only whole seconds. Each answer bounds the offset from both sides, and the requests are timed so that
//! they close in on the moment at which its second changes.

use std::time::Duration;

use wire::UnixMicros;

const SECOND_US: i64 = 1_000_000;
const READINGS_MAX: usize = 30;
/// No reading begins later than this after the first.
const DURATION_MAX: Duration = Duration::from_secs(5);
/// Beyond the shortest round trip, which no number of readings can undercut.
const WIDTH_WANTED_US: i64 = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CameraClock {
    /// How far the camera's clock is ahead of ours.
    pub offset_us: i64,
    /// The true offset was within this of `offset_us` when the clocks were compared.
    pub error_us: u64,
}

impl CameraClock {
    pub fn to_ours(self, cameras: UnixMicros) -> UnixMicros {
        UnixMicros(cameras.0.saturating_sub(self.offset_us))
    }

    pub fn to_cameras(self, ours: UnixMicros) -> UnixMicros {
        UnixMicros(ours.0.saturating_add(self.offset_us))
    }
}

#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub(super) sent: UnixMicros,
    pub(super) received: UnixMicros,
    /// A whole second.
    pub(super) shown: UnixMicros,
}

#[derive(Default)]
pub(super) struct Comparison {
    readings: Vec<Reading>,
}

impl Comparison {
    pub(super) fn add(&mut self, reading: Reading) {
        self.readings.push(reading);
    }

    /// The least and the greatest offset that all readings allow. They cross if the readings contradict each other.
    fn bounds(&self) -> Option<(i64, i64)> {
        let least = self.readings.iter().map(|one| one.shown.0 - one.received.0).max()?;
        let greatest = self.readings.iter().map(|one| one.shown.0 + SECOND_US - one.sent.0).min()?;
        Some((least, greatest))
    }

    fn has_ticked(&self) -> bool {
        self.readings.windows(2).any(|pair| pair[1].shown > pair[0].shown)
    }

    /// Until the next reading; `None` if there are enough.
    pub(super) fn pause(&self, now: UnixMicros) -> Option<Duration> {
        let (least, greatest) = self.bounds()?;
        if self.readings.len() >= READINGS_MAX || now.since(self.readings[0].sent) >= DURATION_MAX {
            return None;
        }
        let round_trip = self.readings.iter().map(|one| one.received.0 - one.sent.0).min()?;
        // A request that is sent when a clock with this offset changes its second tells on which side the camera's is.
        let tested = if greatest - least > round_trip + WIDTH_WANTED_US {
            greatest - (greatest - least - round_trip) / 3
        } else if self.has_ticked() {
            return None;
        } else {
            return Some(Duration::from_millis(250));
        };
        let late = (now.0 + tested).rem_euclid(SECOND_US);
        // A request that is a little late tests a smaller offset, which is as good.
        let pause = if tested - late > least + round_trip { 0 } else { SECOND_US - late };
        Some(Duration::from_micros(pause.unsigned_abs()))
    }

    /// `None` if either clock has jumped, or the camera's stands still.
    pub(super) fn result(&self) -> Option<CameraClock> {
        let (least, greatest) = self.bounds()?;
        let is_plausible = self.readings.iter().all(|one| one.shown.is_plausible());
        if !is_plausible || !self.has_ticked() || least - greatest > SECOND_US {
            return None;
        }
        // A camera whose answers contradict each other a little updates what it shows only now and then.
        let error_us = if least > greatest { SECOND_US } else { (greatest - least + 1) / 2 };
        Some(CameraClock { offset_us: least + (greatest - least) / 2, error_us: error_us.unsigned_abs() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `camera` turns our time into the camera's. It reads its clock after a third of the round trip.
    fn compare(round_trip_us: i64, camera: impl Fn(i64) -> i64) -> Option<CameraClock> {
        let (mut comparison, mut now) = (Comparison::default(), UnixMicros(1_800_000_000_123_456));
        loop {
            let shown = UnixMicros(camera(now.0 + round_trip_us / 3).div_euclid(SECOND_US) * SECOND_US);
            let received = UnixMicros(now.0 + round_trip_us);
            comparison.add(Reading { sent: now, received, shown });
            let Some(pause) = comparison.pause(received) else { return comparison.result() };
            now = received + pause;
        }
    }

    #[test]
    fn the_offset_is_within_the_stated_error_which_is_far_below_a_second() {
        for (round_trip_us, error_max_us) in [(2000, 15_000), (100_000, 80_000), (1_500_000, 1_250_000)] {
            for offset_us in (-420_000_000..-419_000_000).step_by(7919) {
                let clock = compare(round_trip_us, |ours| ours + offset_us).unwrap();
                let is_right = clock.offset_us.abs_diff(offset_us) <= clock.error_us;
                assert!(is_right && clock.error_us <= error_max_us, "{round_trip_us} {offset_us} {clock:?}");
                assert_eq!(clock.to_ours(clock.to_cameras(UnixMicros(5))), UnixMicros(5));
            }
        }
    }

    #[test]
    fn a_clock_that_stands_still_or_jumps_gives_no_offset() {
        assert_eq!(compare(2000, |_| 1_700_000_000_000_000), None);
        assert_eq!(
            compare(2000, |ours| ours + if ours > 1_800_000_000_300_000 { 60_000_000 } else { 0 }),
            None
        );
    }
}
