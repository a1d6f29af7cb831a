//! Notices that the recorder itself hasn't run for a while, as in a virtual machine that was paused. Pure.
//!
//! A session reads the clock at short intervals, even while its camera is silent. So a long time between two readings is no silence
//! of the camera, and the frames after it have waited in the connection.

use std::time::Duration;

/// A session that waits for its camera reads the clock this often.
pub(super) const READING_INTERVAL: Duration = Duration::from_millis(250);
/// This much time between two readings is a standstill.
const STANDSTILL_MIN_US: u64 = 1_000_000;

/// The standstills of one session. Times are in microseconds since boot.
pub(super) struct StandstillWatch {
    read_us: u64,
    /// A time within the last standstill, until a frame has arrived after it.
    standstill_us: Option<u64>,
}

impl StandstillWatch {
    pub(super) fn new(now_us: u64) -> Self {
        Self { read_us: now_us, standstill_us: None }
    }

    /// Takes a reading of the clock. Returns the length of the standstill before it, or zero.
    pub(super) fn read(&mut self, now_us: u64) -> Duration {
        let before_us = std::mem::replace(&mut self.read_us, now_us);
        let passed_us = now_us.saturating_sub(before_us);
        if passed_us < STANDSTILL_MIN_US {
            return Duration::ZERO;
        }
        self.standstill_us = Some(before_us.midpoint(now_us));
        Duration::from_micros(passed_us)
    }

    /// Leaves out a time since the last reading in which the session has waited for something else.
    pub(super) fn excuse(&mut self, waited: Duration) {
        self.read_us = self.read_us.saturating_add(waited.as_micros() as u64);
    }

    /// Returns whether a frame with this arrival is the first after a standstill. Frames that were read before it may come first.
    pub(super) fn is_first_after(&mut self, arrival_us: u64) -> bool {
        self.standstill_us.take_if(|standstill_us| arrival_us > *standstill_us).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_frame_that_was_read_after_a_standstill_follows_it() {
        let mut watch = StandstillWatch::new(1_000_000);
        assert_eq!(watch.read(9_000_000), Duration::from_secs(8));
        let arrivals_us = [1_000_000, 8_999_000, 9_000_000];
        assert_eq!(arrivals_us.map(|us| watch.is_first_after(us)), [false, true, false]);
    }

    #[test]
    fn a_silent_camera_and_a_full_queue_are_no_standstill() {
        let mut watch = StandstillWatch::new(0);
        assert!((1..=32).all(|reading| watch.read(reading * 250_000).is_zero()));
        watch.excuse(Duration::from_secs(3));
        assert_eq!(watch.read(11_100_000), Duration::ZERO);
        assert!(!watch.is_first_after(11_100_000));
    }
}
