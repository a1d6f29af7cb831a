//! Places frames on one clock that never steps back, although their times of recording may jump.

use std::time::Instant;

use playback::feed::FeedFrame;
use wire::UnixMicros;

const SECOND: i64 = 1_000_000;
/// Pictures that are further apart have a gap between them. No camera is that slow.
const INTERVAL_MAX: i64 = 5 * SECOND;
/// Assumed until two pictures have been seen.
const USUAL_INTERVAL: i64 = SECOND / 25;
/// In a recording, a step to another recorder or other parameters is kept up to this length.
const RECORDED_STEP_MAX: i64 = SECOND;
/// Live, two recorders' clocks are believed if they make a break at most this much longer than it took.
const LIVE_LONGER_MAX: i64 = 2 * SECOND;
/// Or this much shorter, which is usual: the new recorder begins at a keyframe that it has kept.
const LIVE_SHORTER_MAX: i64 = 10 * SECOND;
/// No frame is shown further from its decoding. It bounds what a damaged recording can do to the clock.
const REORDERING_MAX: i64 = 60 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// A break stays as long as it was, so that players keep their delay.
    Live,
    /// A gap or a seek takes the time of one frame.
    Recorded,
}

/// A picture's times, in microseconds since the first.
#[derive(Clone, Copy)]
pub(super) struct Place {
    pub(super) decoded: i64,
    pub(super) shown: i64,
    pub(super) recorded: UnixMicros,
    /// Is the relation to the time of recording new?
    pub(super) is_jump: bool,
}

#[derive(Clone, Copy)]
struct Latest {
    place: Place,
    came: Instant,
    /// Of all pictures so far. With B-frames it isn't the last one's.
    shown_max: i64,
}

#[derive(Clone, Copy)]
pub(super) struct Timeline {
    mode: Mode,
    latest: Option<Latest>,
    interval: i64,
    is_starting: bool,
}

impl Timeline {
    pub(super) fn new(mode: Mode) -> Self {
        Self { mode, latest: None, interval: USUAL_INTERVAL, is_starting: true }
    }

    /// The next picture may be by another clock.
    pub(super) fn start(&mut self) {
        self.is_starting = true;
    }

    pub(super) fn latest(&self) -> Option<Place> {
        self.latest.map(|latest| latest.place)
    }

    pub(super) fn picture(&mut self, frame: &FeedFrame, now: Instant) -> Place {
        let recorded = frame.recorded.clamp_to_plausible();
        let shown_after = frame.shown_after_us.clamp(-REORDERING_MAX, REORDERING_MAX);
        let (decoded, is_jump) = match self.latest {
            None => (0, true),
            Some(Latest { place: last, came, shown_max }) => {
                let step = recorded.0 - last.recorded.0;
                let decoded = if !self.is_starting && (0..=INTERVAL_MAX).contains(&step) {
                    self.interval = if step > 0 { step.min(RECORDED_STEP_MAX) } else { self.interval };
                    last.decoded + step
                } else {
                    let waited = now.saturating_duration_since(came).as_micros();
                    let decoded = last.decoded + self.seam(step, i64::try_from(waited).unwrap_or(0));
                    let is_overtaken = frame.key && decoded + shown_after <= shown_max;
                    if is_overtaken { shown_max + self.interval - shown_after } else { decoded }
                };
                (decoded, decoded - last.decoded != step)
            }
        };
        let place = Place { decoded, shown: decoded + shown_after, recorded, is_jump };
        let shown_max = self.latest.map_or(place.shown, |latest| latest.shown_max.max(place.shown));
        (self.latest, self.is_starting) = (Some(Latest { place, came: now, shown_max }), false);
        place
    }

    /// How long to make a step between two times of recording that may not belong together.
    fn seam(&self, step: i64, waited: i64) -> i64 {
        let believed = match self.mode {
            Mode::Live => (waited - LIVE_SHORTER_MAX).max(1)..=waited + LIVE_LONGER_MAX,
            Mode::Recorded => 1..=RECORDED_STEP_MAX,
        };
        match self.mode {
            _ if believed.contains(&step) => step,
            Mode::Live => waited.max(self.interval),
            Mode::Recorded => self.interval,
        }
    }

    /// Sound follows the pictures' clock. `None` if it lies before the first picture, or in or beyond a gap.
    pub(super) fn sound(&self, recorded: UnixMicros) -> Option<i64> {
        let last = self.latest().filter(|_| !self.is_starting)?;
        let ahead = recorded.clamp_to_plausible().0 - last.recorded.0;
        Some(last.decoded + ahead).filter(|at| *at >= 0 && ahead <= INTERVAL_MAX)
    }
}

/// Rounded to the nearest, which restores the ticks that a time was made from.
pub(super) fn ticks(microseconds: i64, clock_rate: u32) -> i64 {
    let second = i128::from(SECOND);
    (i128::from(microseconds) * i128::from(clock_rate) + second / 2).div_euclid(second) as i64
}
