//! Measures a stream's frame rate and bit rate, over whole groups of pictures where it can. Pure.

use std::ops::RangeInclusive;

use media::{VIDEO_TIMESCALE, VideoFrame};

/// A measurement ends at a keyframe within this time, or without one at its end. Somebody waits for the first.
const FIRST_S: RangeInclusive<f64> = 0.9..=3.0;
const LATER_S: RangeInclusive<f64> = 10.0..=60.0;
/// The camera's timestamps are exact, and are used if arrival agrees with them this well.
const AGREEMENT_S: f64 = 0.25;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Measurement {
    pub(super) fps: f32,
    pub(super) rate_bps: u64,
    /// The rate of the sound, which `rate_bps` leaves out.
    pub(super) sound_bps: u64,
    /// Long enough to plan with.
    pub(super) is_reliable: bool,
}

#[derive(Default)]
pub(super) struct Meter {
    /// Arrival and timestamp of the first frame.
    began: Option<(u64, i64)>,
    frames: u32,
    bytes: u64,
    sound_bytes: u64,
    has_measured: bool,
}

impl Meter {
    pub(super) fn add_sound(&mut self, bytes: usize) {
        self.sound_bytes += bytes as u64;
    }

    pub(super) fn add(&mut self, frame: &VideoFrame) -> Option<Measurement> {
        let now = (frame.arrival.boot_us, frame.pts_90k);
        let began = *self.began.insert(self.began.or(frame.key.then_some(now))?);
        let arrived_s = now.0.saturating_sub(began.0) as f64 / 1e6;
        let length_s = if self.has_measured { LATER_S } else { FIRST_S };
        let measured = (arrived_s >= *if frame.key { length_s.start() } else { length_s.end() }).then(|| {
            let stamped_s = now.1.saturating_sub(began.1) as f64 / f64::from(VIDEO_TIMESCALE);
            let seconds = if (stamped_s - arrived_s).abs() < AGREEMENT_S { stamped_s } else { arrived_s };
            let (fps, rate_bps) = (f64::from(self.frames) / seconds, self.bytes as f64 * 8.0 / seconds);
            let sound_bps = (self.sound_bytes as f64 * 8.0 / seconds) as u64;
            Measurement {
                fps: fps as f32,
                rate_bps: rate_bps as u64,
                sound_bps,
                is_reliable: self.has_measured,
            }
        });
        if measured.is_some() {
            *self = Self { began: Some(now), has_measured: true, ..Self::default() };
        }
        self.frames = self.frames.saturating_add(1);
        self.bytes += frame.data.len() as u64;
        measured
    }
}

#[cfg(test)]
mod tests {
    use media::ArrivalTime;

    use super::*;

    /// 25 frames a second, of which keyframes have 10,000 bytes and the others 1,000.
    fn measure(gop: i64, pts_90k: impl Fn(i64) -> i64) -> Vec<(f32, u64, bool)> {
        let mut meter = Meter::default();
        let frame = |number: i64| VideoFrame {
            pts_90k: pts_90k(number),
            rtp: 0,
            key: number % gop == 0,
            data: vec![0; if number % gop == 0 { 10_000 } else { 1000 }].into(),
            arrival: ArrivalTime { wall: wire::UnixMicros(0), boot_us: number as u64 * 40_000 },
            sender_report: None,
        };
        (gop - 3..gop + 330)
            .filter_map(|number| meter.add(&frame(number)))
            .map(|found| (found.fps, found.rate_bps, found.is_reliable))
            .collect()
    }

    #[test]
    fn whole_groups_are_measured_whatever_the_timestamps_say() {
        for pts_90k in [|number| number * 3600, |_| 0] {
            assert_eq!(measure(50, pts_90k), [(25.0, 236_000, false), (25.0, 236_000, true)]);
        }
    }

    #[test]
    fn the_first_result_does_not_wait_for_a_rare_keyframe() {
        assert_eq!(measure(500, |number| number * 3600), [(25.0, 224_000, false)]);
    }
}
