//! How the scrub's rate is limited by the disks and shared among them. Pure.

use std::time::Duration;

/// The highest rate of a disk, in bytes per second.
const DISK_RATE_MAX: f64 = 50e6;
/// A file system that would take longer at that rate is an array of disks, and may be read in this time.
const ARRAY_READ_IN: Duration = Duration::from_secs(10 * 24 * 3600);
/// In one step, a disk reads as many bytes as its rate allows in this time.
const STEP: Duration = Duration::from_secs(1);
/// The longest wait for commits after one read.
const YIELD_MAX: Duration = Duration::from_secs(1);
/// One measurement of the speed covers this much time spent reading.
const MEASURED_FOR: Duration = Duration::from_secs(600);

fn disk_rate_max(size: u64) -> f64 {
    DISK_RATE_MAX.max(size as f64 / ARRAY_READ_IN.as_secs_f64())
}

/// Returns the highest rate for disks of these sizes together.
pub(crate) fn rate_max(sizes: &[u64]) -> f64 {
    sizes.iter().map(|size| disk_rate_max(*size)).sum()
}

/// The rates at which one disk or all disks together are read, in bytes per second.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Pace {
    /// The average rate, including the pauses between steps.
    pub(crate) rate: f64,
    /// The highest rate while a file is being read.
    pub(crate) rate_max: f64,
}

impl Pace {
    /// Divides the rates among disks of these sizes, in proportion to each disk's own limit.
    pub(crate) fn shared(self, sizes: &[u64]) -> Vec<Self> {
        let rate = self.rate.min(self.rate_max);
        let sum = rate_max(sizes);
        let parts = sizes.iter().map(|size| disk_rate_max(*size) / sum);
        parts.map(|part| Self { rate: rate * part, rate_max: self.rate_max * part }).collect()
    }

    /// Returns the number of bytes after which a step begins no further segment.
    pub(crate) fn step_bytes(self) -> u64 {
        (self.rate * STEP.as_secs_f64()) as u64
    }

    /// Returns the pause after reading `bytes` in `spent`. Up to a limit of 5 s, it is at least as long as reading took, so that a
    /// busy disk is used at most half the time.
    pub(crate) fn pause_after_read(self, bytes: usize, spent: Duration) -> Duration {
        time_for(bytes, self.rate_max).saturating_sub(spent).max(spent).min(Duration::from_secs(5))
    }

    /// Returns how long to wait for commits at most, after reading `bytes`. A busy hub always has commits waiting, so this is only a
    /// quarter of the time that the period leaves for these bytes.
    pub(crate) fn commit_wait_max(self, bytes: usize) -> Duration {
        (time_for(bytes, self.rate) / 4).min(YIELD_MAX)
    }
}

fn time_for(bytes: usize, rate: f64) -> Duration {
    Duration::try_from_secs_f64(bytes as f64 / rate).unwrap_or(Duration::MAX)
}

/// How fast the disks really are, without the pauses between steps.
#[derive(Debug, Default)]
pub(crate) struct MeasuredSpeed {
    bytes: u64,
    spent: Duration,
    latest: Option<f64>,
}

impl MeasuredSpeed {
    pub(crate) fn add(&mut self, bytes: u64, spent: Duration) {
        self.bytes += bytes;
        self.spent += spent;
        if self.spent >= MEASURED_FOR {
            *self = Self { latest: Some(self.bytes as f64 / self.spent.as_secs_f64()), ..Self::default() };
        }
    }

    /// Returns the bytes per second of the last complete measurement, if there is one.
    pub(crate) fn latest(&self) -> Option<f64> {
        self.latest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TB: u64 = 1_000_000_000_000;

    #[test]
    fn the_limit_grows_with_the_disks_unless_one_is_configured() {
        assert_eq!(rate_max(&[TB]), 50e6);
        assert_eq!(rate_max(&[20 * TB; 24]), 1200e6);
        assert_eq!(rate_max(&[864 * TB]), 1000e6);
    }

    #[test]
    fn no_disk_gets_more_than_its_own_limit() {
        let sizes = [TB, 3 * 432 * TB / 10];
        let all = |rate| Pace { rate, rate_max: rate_max(&sizes) };
        let rates = |rate| all(rate).shared(&sizes).iter().map(|pace| pace.rate).collect::<Vec<_>>();
        assert_eq!((rates(4e6), rates(1e12)), (vec![1e6, 3e6], vec![50e6, 150e6]));
    }

    #[test]
    fn the_pause_after_a_slow_read_is_as_long_as_the_read() {
        let (pace, ms) = (Pace { rate: 1e6, rate_max: 20e6 }, Duration::from_millis);
        assert_eq!(pace.pause_after_read(200_000, ms(1)), ms(9));
        assert_eq!(pace.pause_after_read(200_000, ms(400)), ms(400));
    }

    #[test]
    fn commits_are_only_waited_for_as_long_as_the_period_allows() {
        let commit_wait_max = |rate| Pace { rate, rate_max: 50e6 }.commit_wait_max(200_000);
        assert_eq!([1e3, 0.0, 25e6].map(commit_wait_max), [YIELD_MAX, YIELD_MAX, Duration::from_millis(2)]);
    }

    #[test]
    fn the_speed_is_that_of_the_last_complete_measurement() {
        let mut speed = MeasuredSpeed::default();
        speed.add(0, MEASURED_FOR / 2);
        assert_eq!(speed.latest(), None);
        speed.add(6000, MEASURED_FOR / 2);
        assert_eq!(speed.latest(), Some(10.0));
        speed.add(600, MEASURED_FOR);
        assert_eq!(speed.latest(), Some(1.0));
    }
}
