//! Finds out from timestamps how long frames have waited for a site's line, and which never came. Pure.
//!
//! A camera whose client is slow holds a few seconds and then skips frames, often without a hole in its packets' numbers. Cameras also
//! lower their frame rate at night, and some have wrong clocks. So a step in the timestamps is a loss only after a delay, and a
//! frame is dated back only if the line is known to have been congested while it waited, or after the recorder itself has stood still.

use std::time::Duration;

use media::VIDEO_TIMESCALE;

use super::site_line::{LineFault, LineState};

/// A stream is behind from this delay on, which no keyframe causes on a line that carries it.
const BEHIND_US: i64 = 700_000;
/// Cameras hold about two seconds for a slow client.
const TRIAL_DELAY_MAX_US: i64 = 1_500_000;
const CAUGHT_UP_US: i64 = 250_000;
/// A camera that skips nothing falls behind by as much as its TCP buffer holds, which is over a minute of a small stream.
const DELAY_MAX_US: i64 = 120_000_000;
/// B-frames are out of order by up to this. A timestamp that is further off is a jump of the camera's clock.
const DISORDER_US: i64 = 2_000_000;
/// Congestion explains the delay of frames for this long afterwards, and that of all frames which were waiting during it.
const CONGESTION_LASTS_US: u64 = 2_000_000;
/// A shorter loss within a group of pictures is no gap, since a gap would also cost the frames up to the next keyframe.
const GAP_MIN_US: i64 = 1_000_000;
/// On the recorder's own network, all that has waited during a standstill arrives within this time. Later frames are live.
const LOCAL_BACKLOG_US: u64 = 5_000_000;

/// How a stream has come over a site's line, in all its sessions. Times are in microseconds since boot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamDelivery {
    /// The length of the video that has arrived.
    pub video: Duration,
    /// When a frame last arrived late or after a loss.
    pub behind_us: Option<u64>,
    /// When the camera last skipped frames because the line was too slow.
    pub skipped_us: Option<u64>,
}

/// A frame as it has arrived.
#[derive(Clone, Copy)]
pub(super) struct Received {
    pub(super) pts_90k: i64,
    pub(super) boot_us: u64,
    pub(super) is_key: bool,
    pub(super) follows_lost_packets: bool,
    /// Whether this process hasn't run for a while before it, as in a virtual machine that was paused.
    pub(super) follows_standstill: bool,
}

/// Frames that are missing before the one that has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Skip {
    pub(super) frames: u64,
    pub(super) fault: LineFault,
    /// Whether the recording gets a gap. Otherwise it is marked as damaged.
    pub(super) is_gap: bool,
}

/// The delay of one session's frames.
#[derive(Default)]
pub(super) struct Transit {
    /// The frame with the latest timestamp.
    latest: Option<Received>,
    /// The last steps between timestamps.
    steps_us: [i64; 8],
    delay_us: i64,
    /// The part of the delay that the line is known to have caused.
    waited_us: i64,
    is_behind: bool,
    /// When the last standstill ended.
    woke_us: u64,
}

impl Transit {
    /// How much earlier the last frame would have arrived over a free line.
    pub(super) fn waited(&self) -> Duration {
        Duration::from_micros(self.waited_us.unsigned_abs())
    }

    pub(super) fn is_behind(&self) -> bool {
        self.is_behind
    }

    /// Whether the stream has to take all that it can get of the line, or risk its frames. A trial is expected to delay it a little.
    pub(super) fn is_pressed(&self, line: &LineState) -> bool {
        self.is_behind && (!line.is_on_trial || self.delay_us >= TRIAL_DELAY_MAX_US)
    }

    pub(super) fn add(
        &mut self,
        frame: Received,
        line: &LineState,
        delivery: &mut StreamDelivery,
    ) -> Option<Skip> {
        let (before, passed_us, step_us) = self.advance(frame)?;
        let usual_us = self.steps_us.into_iter().max().filter(|us| *us > 0).unwrap_or(step_us);
        let was_down = line.down_us >= Some(before.boot_us.saturating_sub(self.delay_us.unsigned_abs()));
        let is_explained = self.is_behind || was_down || frame.follows_lost_packets;
        let skip = (is_explained && step_us > usual_us * 7 / 4).then(|| Skip {
            frames: ((step_us - usual_us / 2) / usual_us).unsigned_abs(),
            fault: if was_down { LineFault::Down } else { LineFault::TooSlow },
            is_gap: frame.is_key || step_us >= GAP_MIN_US,
        });
        if skip.is_none() || !frame.is_key {
            self.steps_us.rotate_left(1);
            self.steps_us[7] = step_us;
        }
        if skip.is_some() && self.is_behind && !was_down {
            delivery.skipped_us = Some(frame.boot_us);
        }
        let congested_us = line.congested_us.max(delivery.skipped_us);
        let explained_us = CONGESTION_LASTS_US.max(self.waited_us.unsigned_abs());
        let is_congested = congested_us >= Some(before.boot_us.saturating_sub(explained_us));
        self.follow_delay(passed_us, step_us, is_congested || self.has_stood_still_since(before));
        delivery.video += Duration::from_micros(skip.map_or(step_us, |_| usual_us).unsigned_abs());
        if self.is_behind || skip.is_some() {
            delivery.behind_us = Some(frame.boot_us);
        }
        skip
    }

    /// Adds a frame that has come over no site's line. It can only have waited for the recorder.
    pub(super) fn add_local(&mut self, frame: Received) {
        if let Some((before, passed_us, step_us)) = self.advance(frame) {
            self.follow_delay(passed_us, step_us, self.has_stood_still_since(before));
        }
        if frame.boot_us > self.woke_us + LOCAL_BACKLOG_US {
            (self.delay_us, self.waited_us) = (0, 0);
        }
    }

    /// Returns whether the recorder has stood still since this frame arrived.
    fn has_stood_still_since(&self, frame: Received) -> bool {
        frame.boot_us < self.woke_us
    }

    /// Returns the frame before this one, the time between their arrivals, and that between their timestamps.
    /// Returns `None` for a frame that is out of order, and after a jump of the camera's clock.
    fn advance(&mut self, frame: Received) -> Option<(Received, i64, i64)> {
        if frame.follows_standstill {
            self.woke_us = frame.boot_us;
        }
        let before = *self.latest.get_or_insert(frame);
        let passed_us = frame.boot_us.saturating_sub(before.boot_us).cast_signed();
        let step_us = frame.pts_90k.saturating_sub(before.pts_90k).saturating_mul(1_000_000)
            / i64::from(VIDEO_TIMESCALE);
        if (-DISORDER_US..=0).contains(&step_us) {
            if step_us < 0 && self.has_stood_still_since(before) {
                // A B-frame was taken before the frame that it follows, so it has waited at least since that arrived.
                self.waited_us = self.waited_us.min(self.delay_us) + passed_us;
            }
            return None;
        }
        self.latest = Some(frame);
        (0..=self.delay_us + passed_us + DISORDER_US)
            .contains(&step_us)
            .then_some((before, passed_us, step_us))
    }

    fn follow_delay(&mut self, passed_us: i64, step_us: i64, is_congested: bool) {
        // This much is put down to a slow clock in the camera.
        let drift_us = passed_us / if is_congested { 1000 } else { 50 };
        self.delay_us = (self.delay_us + passed_us - step_us - drift_us).clamp(0, DELAY_MAX_US);
        self.is_behind = self.delay_us >= if self.is_behind { CAUGHT_UP_US } else { BEHIND_US };
        // The frames' times keep advancing while they are dated further back.
        let growth_us = if is_congested { (passed_us - step_us / 2).max(0) } else { 0 };
        self.waited_us = self.delay_us.min(self.waited_us + growth_us);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes each frame's timestamp and arrival in ms, with a keyframe each second. Returns the skips and the last frame's wait.
    fn receive(frames: impl Iterator<Item = (i64, i64)>, line: LineState) -> (Vec<Skip>, u128) {
        let mut transit = Transit::default();
        let mut delivery = StreamDelivery::default();
        let skips = Vec::from_iter(frames.filter_map(|(taken, arrived)| {
            let boot_us = arrived.unsigned_abs() * 1000;
            let frame = Received {
                pts_90k: taken * 90,
                boot_us,
                is_key: taken % 1000 == 0,
                follows_lost_packets: false,
                follows_standstill: false,
            };
            transit.add(frame, &line, &mut delivery)
        }));
        (skips, transit.waited().as_millis())
    }

    fn congested() -> LineState {
        LineState { congested_us: Some(u64::MAX), ..LineState::default() }
    }

    #[test]
    fn frames_that_queue_are_dated_back_and_those_skipped_after_them_are_counted() {
        let at_half_speed = || (0..20).map(|n| (n * 100, n * 200));
        assert_eq!(receive(at_half_speed(), congested()), (vec![], 1896));
        let (skips, _) = receive(at_half_speed().chain([(3000, 4000)]), congested());
        assert_eq!(skips, [Skip { frames: 10, fault: LineFault::TooSlow, is_gap: true }]);
    }

    #[test]
    fn a_camera_that_holds_a_minute_of_frames_is_not_stretched() {
        assert_eq!(receive((0..=600).map(|n| (n * 100, n * 200)), congested()), (vec![], 59_880));
    }

    #[test]
    fn frames_that_were_waiting_are_dated_back_after_the_probes_have_stopped_queueing() {
        let line = LineState { congested_us: Some(20_000_000), ..LineState::default() };
        let waited_ms = |frames| receive((0..=frames).map(|n| (n * 100, n * 200)), line).1;
        assert_eq!(waited_ms(150), 14_970);
        // Later frames may come from a slow clock, so they are dated back no further.
        assert_eq!(waited_ms(300), waited_ms(600));
    }

    #[test]
    fn a_cut_that_the_connection_survives_is_named() {
        let frames = (0..30).map(|n| (n * 100, if n < 10 { n * 100 } else { 7000 })).chain([(7000, 7010)]);
        let (skips, _) = receive(frames, LineState { down_us: Some(6_000_000), ..congested() });
        assert_eq!(skips, [Skip { frames: 40, fault: LineFault::Down, is_gap: true }]);
    }

    /// Takes each frame's timestamp and arrival in ms, and returns the time that it is given. A pause of 10 s is a standstill.
    fn date_local(frames: &[(i64, u64)]) -> Vec<u64> {
        let (mut transit, mut last) = (Transit::default(), 0);
        let date = |&(taken, arrived): &(i64, u64)| {
            transit.add_local(Received {
                pts_90k: taken * 90,
                boot_us: arrived * 1000,
                is_key: false,
                follows_lost_packets: false,
                follows_standstill: arrived > std::mem::replace(&mut last, arrived) + 10_000,
            });
            (arrived - transit.waited().as_millis() as u64) / 100 * 100
        };
        frames.iter().map(date).collect()
    }

    #[test]
    fn frames_that_have_waited_for_a_frozen_recorder_keep_their_times() {
        let skipping = [(0, 0), (200, 23_000), (400, 23_000), (23_200, 23_200)];
        assert_eq!(date_local(&skipping), [0, 200, 400, 23_200]);
        let after_b_frame = date_local(&[(0, 0), (300, 300), (100, 23_000), (600, 23_000)]);
        assert_eq!(after_b_frame, [0, 300, 300, 600]);
        // This camera has stood still too, and so has its clock.
        assert_eq!(date_local(&[(0, 0), (200, 23_000), (6200, 29_000)]), [0, 200, 29_000]);
        assert_eq!(date_local(&[(0, 0), (200, 4000), (400, 8000)]), [0, 4000, 8000]);
    }

    #[test]
    fn a_lower_frame_rate_and_a_wrong_clock_are_no_fault_of_the_line() {
        let at_night = (0..20).map(|n| n * 100).chain((2..9).map(|n| n * 1000));
        assert_eq!(receive(at_night.map(|ms| (ms, ms)), congested()), (vec![], 0));
        let jumping = (0..40).map(|n| (n * 100 + n / 20 * 3_600_000, n * 100));
        assert_eq!(receive(jumping, congested()), (vec![], 0));
        assert_eq!(receive((0..500).map(|n| (n * 50, n * 100)), LineState::default()), (vec![], 0));
    }
}
