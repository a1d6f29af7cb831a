//! Places sound on the timeline of the pictures.
//!
//! A microphone has a clock of its own, which may run slower or faster than that of the pictures. So sound follows its
//! timestamps only while they agree with the sender reports, or without those, with its arrival. Samples are never changed:
//! a correction leaves a short pause, or lets some of them overlap.

use crate::VIDEO_TIMESCALE;
use crate::timeline::{JUMP_SECONDS, SoundPosition, rescale};

const SECOND: i64 = VIDEO_TIMESCALE as i64;
/// Some cameras' reports for the two tracks have nothing to do with each other. They show by being this far from the arrival.
const REPORTED_FROM_ARRIVAL_MAX: u64 = SECOND as u64;
/// Viewers don't notice less.
const REPORTED_TOLERANCE: i64 = SECOND / 25;
/// Networks delay sound and pictures unequally.
const ARRIVAL_TOLERANCE: i64 = SECOND * 3 / 10;
/// Sound is moved when all of it was too early, or all too late, for this long.
const OFF_FOR: i64 = 2 * SECOND;

impl SoundPosition {
    /// With the deviation that is tolerated.
    fn best(self) -> (i64, i64) {
        let is_credible = |reported: &i64| reported.abs_diff(self.arrived) <= REPORTED_FROM_ARRIVAL_MAX;
        self.reported
            .filter(is_credible)
            .map_or((self.arrived, ARRIVAL_TOLERANCE), |at| (at, REPORTED_TOLERANCE))
    }
}

/// Its times are in the time scale of the sound.
#[derive(Default)]
pub(crate) struct AudioClock {
    rate: u32,
    offset: Option<i64>,
    seen: Option<i64>,
    next: i64,
    off: Option<Deviation>,
}

/// In 1/90,000 s.
#[derive(Clone, Copy)]
struct Deviation {
    since: i64,
    /// Positive if the sound is placed too early.
    least: i64,
}

impl AudioClock {
    /// The camera's timestamps start from a new origin.
    pub(crate) fn reset(&mut self) {
        (self.offset, self.seen, self.off) = (None, None, None);
    }

    pub(crate) fn set_rate(&mut self, rate: u32) {
        if self.rate != rate {
            self.next = if self.rate == 0 { 0 } else { rescale(self.next, self.rate, rate) + 1 };
            self.rate = rate;
            self.reset();
        }
    }

    /// Observes the timestamp of a frame that isn't recorded.
    pub(crate) fn observe(&mut self, pts: i64) {
        let jump = u64::from(JUMP_SECONDS) * u64::from(self.rate);
        if self.seen.replace(pts).is_some_and(|seen| seen.abs_diff(pts) > jump) {
            (self.offset, self.off) = (None, None);
        }
    }

    /// The decode time of a frame to be recorded.
    pub(crate) fn place(&mut self, pts: i64, position: SoundPosition) -> i64 {
        self.observe(pts);
        let (wanted, tolerance) = position.best();
        let offset =
            self.offset.unwrap_or_else(|| rescale(wanted, VIDEO_TIMESCALE, self.rate).wrapping_sub(pts));
        let error = wanted.saturating_sub(rescale(pts.wrapping_add(offset), self.rate, VIDEO_TIMESCALE));
        let correction =
            self.correction(Some(error).filter(|error| error.saturating_abs() > tolerance), position.arrived);
        let offset =
            *self.offset.insert(offset.wrapping_add(rescale(correction, VIDEO_TIMESCALE, self.rate)));
        let time = pts.wrapping_add(offset).max(self.next);
        self.next = time.saturating_add(1);
        time
    }

    /// `error` is `None` if the frame is where it belongs.
    fn correction(&mut self, error: Option<i64>, now: i64) -> i64 {
        self.off = error.map(|error| match self.off {
            Some(off) if off.least > 0 && error > 0 => Deviation { least: off.least.min(error), ..off },
            Some(off) if off.least < 0 && error < 0 => Deviation { least: off.least.max(error), ..off },
            _ => Deviation { since: now, least: error },
        });
        self.off.take_if(|off| now.saturating_sub(off.since) >= OFF_FOR).map_or(0, |off| off.least)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arriving(arrived: i64) -> SoundPosition {
        SoundPosition { arrived, reported: None }
    }

    #[test]
    fn audio_follows_its_own_clock_after_the_first() {
        let mut clock = AudioClock::default();
        clock.set_rate(8_000);
        assert_eq!(clock.place(-5, arriving(90_000)), 8_000);
        assert_eq!(clock.place(155, arriving(0)), 8_160);
        assert_eq!(clock.place(100, arriving(0)), 8_161, "never back");
        assert_eq!(clock.place(1_000_000, arriving(900_000)), 80_000, "a jump is placed by arrival");
        clock.set_rate(16_000);
        assert_eq!(clock.place(0, arriving(0)), 2 * 80_001 + 1);
    }

    /// Ten minutes of frames that say 40 ms and take `real_90k`. Returns the largest distance in ms between the place of a
    /// frame and its true time, and how often the sound was moved.
    fn worst_and_moves(real_90k: i64, position: impl Fn(i64, i64) -> SoundPosition) -> (i64, usize) {
        let mut clock = AudioClock::default();
        clock.set_rate(8_000);
        let times: Vec<_> = (0..15_000).map(|n| clock.place(n * 320, position(n, n * real_90k))).collect();
        let worst = (0..).zip(&times).map(|(n, time)| (time / 8 - n * real_90k / 90).abs()).max().unwrap();
        (worst, times.windows(2).filter(|pair| pair[1] - pair[0] != 320).count())
    }

    #[test]
    fn a_slow_or_fast_microphone_follows_the_reports() {
        for real_90k in [3636, 3564] {
            let late =
                |n: i64, at: i64| SoundPosition { arrived: at + 20_000 + n % 7 * 3000, reported: Some(at) };
            assert!(worst_and_moves(real_90k, late).0 <= 70);
        }
    }

    #[test]
    fn without_usable_reports_it_follows_its_arrival() {
        for real_90k in [3636, 3564] {
            assert!(worst_and_moves(real_90k, |_, at| arriving(at)).0 <= 330);
            let unrelated = |_, at: i64| SoundPosition { arrived: at, reported: Some(at + 5 * SECOND) };
            assert!(worst_and_moves(real_90k, unrelated).0 <= 330);
        }
    }

    #[test]
    fn a_right_clock_is_left_alone_whatever_the_network_does() {
        let in_bursts = |n: i64, at: i64| arriving(at + (25 - n % 25) % 25 * 3600);
        assert_eq!(worst_and_moves(3600, in_bursts), (0, 0));
        let jitter =
            |n: i64, at: i64| SoundPosition { arrived: at + n % 11 * 8000, reported: Some(at + n % 3 * 900) };
        assert_eq!(worst_and_moves(3600, jitter), (0, 0));
    }
}
