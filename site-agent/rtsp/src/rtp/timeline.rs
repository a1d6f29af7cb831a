//! Places frames on one clock that never steps back, although their times of recording may jump.

use std::time::Instant;

use playback::feed::FeedFrame;
use wire::UnixMicros;

const SECOND: i64 = 1_000_000;
/// Pictures that are further apart have a gap between them. No camera is that slow.
const INTERVAL_MAX: i64 = 5 * SECOND;
/// The pictures on both sides of a seam are at least this far apart, so that their timestamps differ.
const INTERVAL_MIN: i64 = SECOND / 200;
/// Assumed until two pictures have been seen.
const USUAL_INTERVAL: i64 = SECOND / 25;
/// In a recording, a step to another recorder or other parameters is kept up to this length.
const RECORDED_STEP_MAX: i64 = SECOND;
/// Live, two recorders' clocks are believed if they make a break at most this much longer than it took.
const LIVE_LONGER_MAX: i64 = 2 * SECOND;
/// Or this much shorter, which is usual: the new recorder begins at a keyframe that it has kept.
const LIVE_SHORTER_MAX: i64 = 10 * SECOND;
/// Two recorders date the same picture a little differently, so a break of no length may look like a step back.
const LIVE_OVERLAP_MAX: i64 = SECOND;
/// Sender reports hide a step back of up to this length, because ffmpeg takes its timestamps from them.
const HIDDEN_STEP_MAX: i64 = SECOND / 4;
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
    /// The time of recording that sender reports give. It may be later by up to [`HIDDEN_STEP_MAX`].
    pub(super) reported: UnixMicros,
    /// Is the relation between `decoded` and `reported` new?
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
        let mut place = Place { decoded: 0, shown: 0, recorded, reported: recorded, is_jump: true };
        if let Some(Latest { place: last, came, shown_max }) = self.latest {
            let step = recorded.0 - last.recorded.0;
            let is_seam = self.is_starting || !(0..=INTERVAL_MAX).contains(&step);
            if is_seam {
                let waited = now.saturating_duration_since(came).as_micros();
                place.decoded = last.decoded + self.seam(step, i64::try_from(waited).unwrap_or(0));
                if frame.key && place.decoded + shown_after < shown_max + INTERVAL_MIN {
                    place.decoded = shown_max + self.interval - shown_after;
                }
            } else {
                self.interval = step.clamp(INTERVAL_MIN, SECOND);
                place.decoded = last.decoded + step;
            }
            let continued = UnixMicros(last.reported.0 + place.decoded - last.decoded);
            if !is_seam || (0..=HIDDEN_STEP_MAX).contains(&(continued.0 - recorded.0)) {
                (place.reported, place.is_jump) = (continued, false);
            }
        }
        place.shown = place.decoded + shown_after;
        let shown_max = self.latest.map_or(place.shown, |latest| latest.shown_max.max(place.shown));
        (self.latest, self.is_starting) = (Some(Latest { place, came: now, shown_max }), false);
        place
    }

    /// How long to make a step between two times of recording that may not belong together.
    fn seam(&self, step: i64, waited: i64) -> i64 {
        let believed = match self.mode {
            Mode::Live => (waited - LIVE_SHORTER_MAX).max(-LIVE_OVERLAP_MAX)..=waited + LIVE_LONGER_MAX,
            Mode::Recorded => 1..=RECORDED_STEP_MAX,
        };
        match self.mode {
            _ if believed.contains(&step) && step > 0 => step,
            Mode::Live if !believed.contains(&step) => waited.max(self.interval),
            Mode::Live | Mode::Recorded => self.interval,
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
