//! Measures how fast a camera's RTP clock really runs.
//!
//! It should count 90,000 ticks per second. But some cameras use timestamps for 25 frames per second and
//! only send 21: played by its timestamps, an hour would last 50 minutes. So the camera's clock is compared
//! with ours. Frames can arrive late but never early, so only the least delayed frame of every ten seconds
//! is used. Then neither a stall nor the burst after it looks like a wrong clock.
//!
//! A wrong clock drifts steadily, whereas a network's delay changes in steps. So the rate is measured over a run of such frames
//! that keep one pace. The smaller the error, the longer the run that it takes to show.

use std::time::Duration;

use crate::VIDEO_TIMESCALE;
use crate::frame::ArrivalTime;

/// Each such time gives one frame to the measurement.
const WINDOW: Duration = Duration::from_secs(10);
/// A frame that is closer to the one before it says too little about the pace.
const SPACING_MIN_US: i64 = 5_000_000;
/// A frame keeps the pace if it arrives within this time of when it is expected.
const JITTER_US: u64 = 100_000;
/// The rate is changed when it is off by this much over a whole run.
const DRIFT_MIN_US: u64 = 500_000;
/// A run ends after this time. So the error of a common crystal never adds up to a change, and a new rate isn't hidden by the old one.
const RUN_MAX_US: i64 = 600_000_000;
/// Larger deviations can't come from a camera's clock.
const RATE_PPM: std::ops::RangeInclusive<i64> = 100_000..=10_000_000;
/// The value for a clock that counts 90,000 ticks per second.
pub(crate) const NOMINAL_PPM: i64 = 1_000_000;

/// Measures a camera's clock across connections.
pub(crate) struct ClockRate {
    /// The real duration of a second of the camera's clock, in microseconds.
    ppm: i64,
    window: Option<Window>,
    run: Option<Run>,
}

/// The first and the last of the least delayed frames that have kept one pace.
#[derive(Clone, Copy)]
struct Run {
    first: Frame,
    last: Frame,
}

impl Run {
    /// Returns the rate between its ends, if a clock can have it.
    fn ppm(self) -> Option<i64> {
        let stamped_us = Some(self.stamped_us()).filter(|us| *us > 0)?;
        let ppm = i128::from(self.real_us()) * i128::from(NOMINAL_PPM) / i128::from(stamped_us);
        i64::try_from(ppm).ok().filter(|ppm| RATE_PPM.contains(ppm))
    }

    fn real_us(self) -> i64 {
        self.last.boot_us.saturating_sub(self.first.boot_us)
    }

    fn stamped_us(self) -> i64 {
        self.last.pts_us.saturating_sub(self.first.pts_us)
    }

    /// Returns by how much its length is wrong if it is played at this rate.
    fn drift_us(self, ppm: i64) -> u64 {
        let played_us = i128::from(self.stamped_us()) * i128::from(ppm) / i128::from(NOMINAL_PPM);
        u64::try_from(played_us.abs_diff(self.real_us().into())).unwrap_or(u64::MAX)
    }

    /// Returns whether the next step keeps this run's pace. A clock that is far off is also less steady.
    fn is_continued_by(self, step: Self) -> bool {
        let tolerance_us = JITTER_US.max(step.drift_us(NOMINAL_PPM) / 4);
        self.real_us() < RUN_MAX_US && self.ppm().is_some_and(|ppm| step.drift_us(ppm) <= tolerance_us)
    }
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
        Self { ppm: NOMINAL_PPM, window: None, run: None }
    }
}

impl ClockRate {
    /// The camera's clock starts from a new value, but is still the same clock.
    pub(crate) fn restart(&mut self) {
        self.window = None;
        self.run = None;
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
        self.extend_run(least_delayed).is_some_and(|run| self.adopt(run))
    }

    /// Returns the run if the frame has kept its pace. Otherwise a new run begins with the step to this frame.
    fn extend_run(&mut self, frame: Frame) -> Option<Run> {
        let run = self.run.get_or_insert(Run { first: frame, last: frame });
        let step = Run { first: run.last, last: frame };
        if step.real_us() < SPACING_MIN_US {
            return None;
        }
        if !run.is_continued_by(step) {
            *run = step;
            return None;
        }
        run.last = frame;
        Some(*run)
    }

    /// Takes the run's rate if the present one is clearly wrong for it. Returns whether the rate has changed.
    fn adopt(&mut self, run: Run) -> bool {
        let Some(ppm) = run.ppm().filter(|_| run.drift_us(self.ppm) >= DRIFT_MIN_US) else { return false };
        self.ppm = if run.drift_us(NOMINAL_PPM) < DRIFT_MIN_US / 2 { NOMINAL_PPM } else { ppm };
        true
    }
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

    #[test]
    fn a_small_error_is_measured_as_soon_as_it_adds_up() {
        assert_eq!(rate_after(750, 41_600, |_| 0), 1_040_000, "4 % slow, after 31 s");
        assert_eq!(rate_after(800, 38_400, |_| 0), 960_000, "4 % fast, after 31 s");
        assert_eq!(rate_after(5_000, 40_080, |_| 0), NOMINAL_PPM, "0.2 % are 0.4 s after 200 s");
        assert_eq!(rate_after(7_500, 40_080, |_| 0), 1_002_000, "and 0.6 s after 300 s");
        assert_eq!(rate_after(200_000, 40_010, |_| 0), NOMINAL_PPM, "a common crystal, after two hours");
    }

    #[test]
    fn a_delay_that_stays_is_not_mistaken_for_clock_drift() {
        for step_us in [600_000, 8_000_000] {
            for frames in (500..5_000).step_by(250) {
                assert_eq!(rate_after(frames, 40_000, |n| n / 1_100 * step_us), NOMINAL_PPM);
            }
        }
    }

    #[test]
    fn a_queue_that_has_stopped_growing_leaves_the_clock_as_it_is() {
        let growing_for_40_s = |n: i64| n.min(1_000) * 1_600;
        assert_eq!(rate_after(2_500, 40_000, growing_for_40_s), NOMINAL_PPM);
    }
}
