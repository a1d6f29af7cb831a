//! Finds the holes in a stream: times for which a camera that stays connected delivers no frames. Pure.
//!
//! A long step between two frames alone proves nothing, since cameras fall to one frame in several seconds at night. It is a hole if
//! packets were lost in it, or if the next frame follows quickly. A pause in the frames' arrival proves nothing either, since they may
//! all be waiting in the camera. Those would then come faster than they were taken. So frames are held back for a moment until that is clear.

use std::time::Duration;

use media::{ArrivalTime, VIDEO_TIMESCALE, VideoFrame};

use crate::recording::camera::CameraEvent;

/// A step without lost packets is a hole only if it lasts this long. Cameras pause for a second when they change to night mode.
const PAUSE_MIN_US: i64 = 2_000_000;
/// It must also be this many times as long as the steps before it and the one after it.
const PAUSE_FACTOR: i64 = 4;
/// A step in which packets were lost is a hole if it lasts this long. A shorter loss only marks the pictures as damaged.
const LOSS_MIN_US: i64 = 1_000_000;
/// It must also be this many times as long as the steps before it.
const LOSS_FACTOR: i64 = 2;
/// A frame that arrives this much later than its timestamp says has waited in the camera or the network.
const STALL_MIN_US: i64 = 1_000_000;
/// All frames that have waited arrive within this time.
const BACKLOG_US: i64 = 1_000_000;
/// Late frames are live if they keep the pace of their timestamps for this long.
const LIVE_MIN_US: i64 = 500_000;
/// They keep that pace if they are off by no more than this many percent.
const PACE_TOLERANCE_PERCENT: i64 = 10;

const PAUSE: &str = "the camera sent no frames for this time, although it stayed connected";
const LOSS: &str = "the frames of this time were lost on their way from the camera";

/// A frame's timestamp and arrival.
#[derive(Clone, Copy)]
struct Moment {
    pts_90k: i64,
    arrival: ArrivalTime,
}

impl Moment {
    fn of(frame: &VideoFrame) -> Self {
        Self { pts_90k: frame.pts_90k, arrival: frame.arrival }
    }

    fn stamped_us_since(self, earlier: Self) -> i64 {
        self.pts_90k.saturating_sub(earlier.pts_90k).saturating_mul(1_000_000) / i64::from(VIDEO_TIMESCALE)
    }

    fn passed_us_since(self, earlier: Self) -> i64 {
        self.arrival.boot_us.saturating_sub(earlier.arrival.boot_us).cast_signed()
    }

    /// Returns how much longer this frame was under way than the earlier one.
    fn delay_us_since(self, earlier: Self) -> i64 {
        self.passed_us_since(earlier).saturating_sub(self.stamped_us_since(earlier)).max(0)
    }
}

/// Why frames are held back.
#[derive(Clone, Copy)]
enum Doubt {
    /// The first of them came after a long step, which is a hole or the first step of a lower frame rate.
    Pause { step_us: i64 },
    /// They are late, and the camera may have dropped those that it had no room for. `before` is the last frame that was on time,
    /// and `first_late` the place of the next one among the held events.
    Stall { before: Moment, first_late: usize },
}

/// Passes a camera's events on in their order, with a [`CameraEvent::Skipped`] at each hole.
#[derive(Default)]
pub(super) struct HoleFinder {
    last: Option<Moment>,
    /// The latest steps between two frames that were no holes.
    steps_us: [i64; 8],
    /// Whether packets were lost since the last frame.
    follows_loss: bool,
    /// Whether there was a hole before the last frame.
    follows_hole: bool,
    /// The doubt about the held events, and the time since boot at which it is given up.
    doubt: Option<(Doubt, u64)>,
    held: Vec<CameraEvent>,
}

impl HoleFinder {
    /// Takes the next event, and returns those that can be recorded now.
    pub(super) fn push(&mut self, event: CameraEvent) -> Vec<CameraEvent> {
        match &event {
            CameraEvent::Video(frame) => self.judge(Moment::of(frame)),
            CameraEvent::FramesLost { .. } => self.follows_loss = true,
            CameraEvent::Skipped { .. } => {
                self.doubt = None;
                self.last = None;
            }
            CameraEvent::Connected { new_session: true, .. } | CameraEvent::Down { .. } => {
                *self = Self { held: self.release(), ..Self::default() };
            }
            CameraEvent::Connected { .. }
            | CameraEvent::Audio(_)
            | CameraEvent::Metadata { .. }
            | CameraEvent::Device { .. } => {}
        }
        self.held.push(event);
        if self.doubt.is_some() { Vec::new() } else { self.release() }
    }

    /// Returns the time since boot at which [`Self::release`] is due, if events are held back.
    pub(super) fn due_boot_us(&self) -> Option<u64> {
        self.doubt.map(|(_, until_us)| until_us)
    }

    /// Stops waiting for further frames, and returns the held events.
    pub(super) fn release(&mut self) -> Vec<CameraEvent> {
        match self.doubt.take() {
            Some((Doubt::Pause { step_us }, _)) => self.note_step(step_us),
            Some((Doubt::Stall { before, first_late }, _)) => self.mark_freeze(before, first_late),
            None => {}
        }
        std::mem::take(&mut self.held)
    }

    /// Judges the step to the next frame, which isn't among the held events yet.
    fn judge(&mut self, frame: Moment) {
        let follows_loss = std::mem::take(&mut self.follows_loss);
        let Some(last) = self.last.replace(frame) else { return };
        let doubt = self.doubt.take();
        let delay_us = match doubt {
            Some((Doubt::Stall { before, .. }, _)) => last.delay_us_since(before),
            _ => 0,
        };
        // Timestamps may jump, but no step is longer than the time that has passed.
        let stamped_us = frame.stamped_us_since(last);
        let step_us = stamped_us.saturating_abs().min(frame.passed_us_since(last).saturating_add(delay_us));
        match doubt {
            Some((Doubt::Pause { step_us: pause_us }, _)) if step_us <= pause_us / PAUSE_FACTOR => {
                let after = self.held.iter().rposition(|event| matches!(event, CameraEvent::Video(_)));
                self.held.insert(after.unwrap_or(0), CameraEvent::Skipped { detail: PAUSE });
            }
            Some((Doubt::Pause { step_us: pause_us }, _)) => self.note_step(pause_us),
            Some((Doubt::Stall { before, .. }, _)) if self.is_long(step_us, LOSS_MIN_US, LOSS_FACTOR) => {
                self.date_back(before);
                return self.held.push(CameraEvent::Skipped { detail: LOSS });
            }
            Some((Doubt::Stall { before, first_late }, until_us)) => {
                let is_late = frame.delay_us_since(before) >= STALL_MIN_US;
                self.doubt = doubt.filter(|_| is_late && frame.arrival.boot_us < until_us);
                if is_late && self.doubt.is_none() {
                    self.mark_freeze(before, first_late);
                }
                return self.note_step(step_us);
            }
            None => {}
        }
        let wait = |doubt, us: i64| Some((doubt, frame.arrival.boot_us.saturating_add_signed(us)));
        let follows_hole = std::mem::take(&mut self.follows_hole);
        if follows_loss && self.is_long(step_us, LOSS_MIN_US, LOSS_FACTOR) {
            self.held.push(CameraEvent::Skipped { detail: LOSS });
            self.follows_hole = true;
            // A camera that loses packets all the time may slow down, too.
            if follows_hole {
                self.note_step(step_us);
            }
        } else if self.is_long(step_us, PAUSE_MIN_US, PAUSE_FACTOR) {
            self.doubt = wait(Doubt::Pause { step_us }, step_us / PAUSE_FACTOR);
        } else {
            self.note_step(step_us);
            if stamped_us > 0 && frame.delay_us_since(last) >= STALL_MIN_US {
                self.doubt = wait(Doubt::Stall { before: last, first_late: self.held.len() }, BACKLOG_US);
            }
        }
    }

    /// Puts a hole before the late frames if they don't catch up. Then none has waited: the camera has frozen, and so have its timestamps.
    fn mark_freeze(&mut self, before: Moment, first_late: usize) {
        let mut late = self.held.iter().skip(first_late).filter_map(|event| match event {
            CameraEvent::Video(frame) => Some(Moment::of(frame)),
            _ => None,
        });
        let Some(first) = late.next() else { return };
        let Some(last) = late.max_by_key(|frame| frame.pts_90k) else { return };
        let passed_us = last.passed_us_since(first);
        let off_us = last.stamped_us_since(first).saturating_sub(passed_us).saturating_abs();
        let is_live = passed_us >= LIVE_MIN_US && off_us <= passed_us / 100 * PACE_TOLERANCE_PERCENT;
        if is_live && self.is_long(first.delay_us_since(before), PAUSE_MIN_US, PAUSE_FACTOR) {
            self.held.insert(first_late, CameraEvent::Skipped { detail: PAUSE });
        }
    }

    /// Returns whether a step lasts at least `least_us`, and `factor` times as long as each of the latest. No first step does.
    fn is_long(&self, step_us: i64, least_us: i64, factor: i64) -> bool {
        let usual_us = self.steps_us.into_iter().max().unwrap_or(0);
        usual_us > 0 && step_us >= least_us.max(usual_us.saturating_mul(factor))
    }

    fn note_step(&mut self, step_us: i64) {
        self.steps_us.rotate_right(1);
        self.steps_us[0] = step_us;
    }

    /// Gives the held frames the times at which they were taken, so that the hole is where frames are missing.
    fn date_back(&mut self, before: Moment) {
        let mut earliest_us = before.arrival.boot_us;
        for event in &mut self.held {
            let CameraEvent::Video(frame) = event else { continue };
            let ArrivalTime { wall, boot_us } = frame.arrival;
            let delay_us = Moment::of(frame).delay_us_since(before).unsigned_abs();
            // B-frames were taken before the frame that they follow.
            earliest_us = boot_us.saturating_sub(delay_us).max(earliest_us).min(boot_us);
            let wall = wall - Duration::from_micros(boot_us - earliest_us);
            frame.arrival = ArrivalTime { wall, boot_us: earliest_us };
        }
    }
}
