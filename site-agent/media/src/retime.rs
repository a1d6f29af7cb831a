//! Replaces timestamps that contradict a frame's arrival: single outliers, jumps, and a clock that stands still.
//!
//! A timestamp is believed if it isn't further ahead than the time that has passed, and not further back than a B-frame
//! can be. Any other frame is placed by its arrival. The frame after it may continue either the old timestamps or the new ones.

use crate::VIDEO_TIMESCALE;
use crate::frame::ArrivalTime;
use crate::timeline::{JUMP_SECONDS, ticks};

const SECOND: i64 = VIDEO_TIMESCALE as i64;
const JUMP: i64 = JUMP_SECONDS as i64 * SECOND;
/// A frame that B-frames refer to comes this many intervals early, within these bounds. In a stream that has shown B-frames, the
/// upper bound always applies, since their number varies.
const AHEAD_INTERVALS: i64 = 8;
const AHEAD: (i64, i64) = (SECOND / 2, 2 * SECOND);

#[derive(Default)]
pub(crate) struct Retimer {
    /// `None` before the first frame of a connection.
    clock: Option<Clock>,
    /// Frames that were placed by their arrival.
    pub(crate) count: u64,
}

struct Clock {
    /// What is added to the camera's timestamps.
    offset: i64,
    /// The same, if the last frame was the first after a jump.
    other_offset: Option<i64>,
    last_stamp: i64,
    /// The three latest times, the latest first. B-frames lie between them.
    latest: [i64; 3],
    /// The latest time that was believed, and its arrival since boot.
    believed: (i64, u64),
    /// The step before it.
    interval: Option<i64>,
    has_b_frames: bool,
    /// How far frames are behind their arrival. A camera that has stalled may skip that much.
    late: i64,
}

impl Retimer {
    /// The camera's timestamps start from a new origin.
    pub(crate) fn reset(&mut self) {
        self.clock = None;
    }

    /// The timestamp to use, in the same unit.
    pub(crate) fn correct(&mut self, stamp: i64, arrival: ArrivalTime) -> i64 {
        let Some(clock) = &mut self.clock else {
            self.clock = Some(Clock {
                offset: 0_i64.wrapping_sub(stamp),
                other_offset: None,
                last_stamp: stamp,
                latest: [0, -SECOND, -SECOND], // an open group of pictures begins before its keyframe
                believed: (0, arrival.boot_us),
                interval: None,
                has_b_frames: false,
                late: 0,
            });
            return 0;
        };
        let passed = ticks(arrival.boot_us.saturating_sub(clock.believed.1), VIDEO_TIMESCALE);
        let stands_still = std::mem::replace(&mut clock.last_stamp, stamp) == stamp;
        let other_offset = clock.other_offset.take();
        let mut offsets = [clock.offset].into_iter().chain(other_offset).filter(|_| !stands_still);
        if let Some(offset) = offsets.find(|offset| clock.is_credible(stamp.wrapping_add(*offset), passed)) {
            clock.offset = offset;
            return clock.believe(stamp.wrapping_add(offset), arrival, passed);
        }
        self.count += 1;
        // One interval leaves room for the next frame, whatever the network did to this one.
        let step = match clock.interval {
            Some(interval) if other_offset.is_none() && passed < interval.saturating_add(SECOND) => {
                interval.min(passed.max(interval / 2))
            }
            _ => passed,
        };
        let time = clock.believed.0.saturating_add(step).max(clock.latest[0].saturating_add(1));
        clock.other_offset = Some(time.wrapping_sub(stamp));
        clock.advance(time);
        time
    }
}

impl Clock {
    fn is_credible(&self, time: i64, passed: i64) -> bool {
        let ahead = self
            .interval
            .filter(|_| !self.has_b_frames)
            .map_or(AHEAD.1, |interval| interval.saturating_mul(AHEAD_INTERVALS).clamp(AHEAD.0, AHEAD.1));
        let most = passed.saturating_add(ahead);
        let most = most.saturating_add(self.late).min(most.max(JUMP));
        time > self.latest[2] && !self.latest.contains(&time) && time.saturating_sub(self.believed.0) <= most
    }

    fn believe(&mut self, time: i64, arrival: ArrivalTime, passed: i64) -> i64 {
        self.has_b_frames |= time < self.latest[0];
        if time > self.latest[0] {
            self.late = self
                .late
                .saturating_add(passed)
                .saturating_sub(time.saturating_sub(self.believed.0))
                .clamp(0, JUMP);
            self.interval = Some(time.saturating_sub(self.latest[0]));
            self.believed = (time, arrival.boot_us);
            self.advance(time);
        }
        time
    }

    fn advance(&mut self, time: i64) {
        self.latest = [time, self.latest[0], self.latest[1]];
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};
    use wire::UnixMicros;

    use super::*;

    const FRAME: i64 = 3600;

    /// Frames are sent every 40 ms. Returns their times, and how many were placed by arrival.
    fn corrected(frames: i64, stamp: impl Fn(i64) -> i64, delay_ms: impl Fn(i64) -> i64) -> (Vec<i64>, u64) {
        let (mut retimer, mut boot_us) = (Retimer::default(), 0);
        let correct = |n: i64| {
            boot_us = u64::try_from((n * 40 + delay_ms(n)) * 1000).unwrap().max(boot_us);
            retimer.correct(stamp(n), ArrivalTime { wall: UnixMicros(0), boot_us })
        };
        ((0..frames).map(correct).collect(), retimer.count)
    }

    #[test]
    fn b_frames_bursts_and_frames_skipped_after_a_stall_are_believed() {
        let reordered = |n: i64| (n + if n == 0 { 0 } else { [-1, 3, 0, -2][n as usize % 4] }) * FRAME;
        assert_eq!(corrected(99, reordered, |_| 0), ((0..99).map(reordered).collect(), 0));
        let at_once = |n: i64| (250 - n).max(0) * 40;
        assert_eq!(corrected(300, |n| n * FRAME, at_once).1, 0);
        // Ten frames wait for eight seconds, and the camera drops those that it has no room for.
        let skipping = |n: i64| (n + if n < 60 { 0 } else { 190 }) * FRAME;
        let stalled = |n: i64| if n < 50 { 0 } else { 7600 + (60 - n).max(0) * 40 };
        assert_eq!(corrected(99, skipping, stalled), ((0..99).map(skipping).collect(), 0));
    }

    #[test]
    fn sixteen_b_frames_after_none_are_believed() {
        let order: Vec<i64> = [0, 2, 1, 3, 4, 21].into_iter().chain(5..21).chain([22]).collect();
        assert_eq!(corrected(23, |n| order[n as usize] * FRAME, |_| 0).1, 0);
    }

    #[test]
    fn a_clock_that_stands_still_follows_arrival() {
        let (times, count) = corrected(100, |n| n.min(10) * FRAME, |_| 0);
        assert_eq!((times, count), ((0..100).map(|n| n * FRAME).collect(), 89));
    }

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

        #[test]
        fn outliers_and_jumps_keep_frames_in_order_and_near_their_arrival(
            faults in prop::collection::vec((2..300_i64, prop_oneof![-(1_i64 << 33)..-SECOND, 3 * SECOND..1 << 33], 1..3_i64, any::<bool>()), 0..12),
            delays in prop::collection::vec(0..40_i64, 300),
        ) {
            let applies = |n: i64, from: i64, frames: i64, stays: bool| n >= from && (stays || n < from + frames);
            let error = |n: i64| faults.iter().filter(|fault| applies(n, fault.0, fault.2, fault.3)).map(|fault| fault.1).sum::<i64>();
            let (times, _) = corrected(300, |n| n * FRAME + error(n), |n| delays[n as usize]);
            for (n, pair) in (1..).zip(times.windows(2)) {
                prop_assert!(pair[1] > pair[0] - FRAME, "frame {n} goes back");
                prop_assert!((pair[1] - n * FRAME).abs() < SECOND / 2, "frame {n} is at {}", pair[1]);
            }
        }
    }
}
