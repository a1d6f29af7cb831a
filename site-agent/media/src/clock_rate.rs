//! Measures how fast a camera's RTP clock really runs.
//!
//! It should count 90,000 ticks per second. But some cameras use timestamps for 25 frames per second and
//! only send 21: played by its timestamps, an hour would last 50 minutes. So the camera's clock is compared
//! with ours. Frames can arrive late but never early, so only the least delayed frame of every ten seconds
//! is used. Then neither a stall nor the burst after it looks like a wrong clock.

use std::time::Duration;

use crate::VIDEO_TIMESCALE;
use crate::frame::ArrivalTime;

/// The duration of one measurement.
const WINDOW: Duration = Duration::from_secs(10);
/// Smaller deviations are attributed to the network.
const TOLERANCE_PPM: i64 = 50_000;
/// Larger deviations can't come from a camera's clock.
const RATE_PPM: std::ops::RangeInclusive<i64> = 100_000..=10_000_000;
/// The value for a clock that counts 90,000 ticks per second.
pub(crate) const NOMINAL_PPM: i64 = 1_000_000;

/// Measures a camera's clock across connections.
pub(crate) struct ClockRate {
    /// The real duration of a second of the camera's clock, in microseconds.
    ppm: i64,
    window: Option<Window>,
    /// The least delayed frame of the previous window.
    before: Option<Frame>,
    /// The result of the last two windows.
    measured: Option<i64>,
}

struct Window {
    began_us: u64,
    least_delayed: Frame,
}

#[derive(Clone, Copy)]
struct Frame {
    pts_us: i64,
    boot_us: i64,
}

impl Frame {
    fn delay_us(self) -> i64 {
        self.boot_us.saturating_sub(self.pts_us)
    }
}

impl Default for ClockRate {
    fn default() -> Self {
        Self { ppm: NOMINAL_PPM, window: None, before: None, measured: None }
    }
}

impl ClockRate {
    /// The camera's clock starts from a new value, but is still the same clock.
    pub(crate) fn restart(&mut self) {
        (self.window, self.before, self.measured) = (None, None, None);
    }

    /// The real duration of a second of the camera's clock, in microseconds.
    pub(crate) fn ppm(&self) -> i64 {
        self.ppm
    }

    /// Takes a frame's timestamp into account. Returns true if this changes the measured rate.
    pub(crate) fn observe(&mut self, pts_90k: i64, arrival: ArrivalTime) -> bool {
        let pts_us = i128::from(pts_90k) * 1_000_000 / i128::from(VIDEO_TIMESCALE);
        let (Ok(pts_us), Ok(boot_us)) = (i64::try_from(pts_us), i64::try_from(arrival.boot_us)) else {
            return false;
        };
        let frame = Frame { pts_us, boot_us };
        let window = self.window.get_or_insert(Window { began_us: arrival.boot_us, least_delayed: frame });
        if frame.delay_us() < window.least_delayed.delay_us() {
            window.least_delayed = frame;
        }
        if u128::from(arrival.boot_us.saturating_sub(window.began_us)) < WINDOW.as_micros() {
            return false;
        }
        let least_delayed = window.least_delayed;
        self.window = None;
        let before = self.before.replace(least_delayed);
        before.and_then(|before| measure(before, least_delayed)).is_some_and(|ppm| self.measured(ppm))
    }

    /// A result only counts if two consecutive measurements agree.
    fn measured(&mut self, ppm: i64) -> bool {
        let Some(before) = self.measured.replace(ppm) else { return false };
        if before.abs_diff(ppm) > TOLERANCE_PPM.unsigned_abs() {
            return false;
        }
        let mean = i64::midpoint(before, ppm);
        let mean = if mean.abs_diff(NOMINAL_PPM) < TOLERANCE_PPM.unsigned_abs() { NOMINAL_PPM } else { mean };
        let differs = mean.abs_diff(self.ppm) >= TOLERANCE_PPM.unsigned_abs();
        if differs {
            self.ppm = mean;
        }
        differs
    }
}

fn measure(before: Frame, now: Frame) -> Option<i64> {
    let (real, stamped) = (now.boot_us - before.boot_us, now.pts_us.checked_sub(before.pts_us)?);
    let ppm = i128::from(real) * i128::from(NOMINAL_PPM) / i128::from((stamped > 0).then_some(stamped)?);
    i64::try_from(ppm).ok().filter(|ppm| RATE_PPM.contains(ppm))
}

#[cfg(test)]
mod tests {
    use wire::UnixMicros;

    use super::*;

    /// Frames that say 40 ms and take `real_us`, each delayed by `delay_us` of its number.
    fn rate_after(frames: i64, real_us: i64, delay_us: impl Fn(i64) -> i64) -> i64 {
        let mut rate = ClockRate::default();
        for n in 0..frames {
            let boot_us = u64::try_from(1_000_000 + n * real_us + delay_us(n)).unwrap();
            rate.observe(n * 3_600, ArrivalTime { wall: UnixMicros(0), boot_us });
        }
        rate.ppm()
    }

    #[test]
    fn a_clock_that_runs_wrong_is_measured() {
        assert_eq!(
            rate_after(1_000, 47_619, |n| n % 7 * 9_000) / 1_000,
            1_190,
            "25 are said and 21 are sent"
        );
        assert_eq!(rate_after(2_000, 20_000, |_| 0) / 1_000, 500);
    }

    #[test]
    fn network_delay_is_not_mistaken_for_clock_drift() {
        assert_eq!(rate_after(5_000, 40_000, |n| n % 11 * 90_000), NOMINAL_PPM, "jitter of a second");
        let stalls = |n: i64| if n % 500 < 100 { (100 - n % 500) * 40_000 } else { 0 };
        assert_eq!(rate_after(5_000, 40_000, stalls), NOMINAL_PPM, "four seconds of every twenty");
        assert_eq!(rate_after(5_000, 40_010, |_| 0), NOMINAL_PPM, "a common crystal");
    }
}
