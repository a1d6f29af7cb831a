//! The media timeline of a ledger: assigns times to frames across connections.
//!
//! It begins at 0 with the first recorded frame. Within a connection it follows the camera's RTP clock,
//! corrected by its measured rate. Between connections, and after a long pause, it follows our
//! clock since boot. It never goes back.

use crate::VIDEO_TIMESCALE;
use crate::clock_rate::{ClockRate, NOMINAL_PPM};
use crate::frame::{ArrivalTime, AudioFrame, VideoFrame};

/// A longer step between timestamps is a pause of the camera, or a jump of its audio clock.
pub(crate) const JUMP_SECONDS: u32 = 10;
const JUMP_90K: i64 = (JUMP_SECONDS * VIDEO_TIMESCALE) as i64;

/// The duration of a frame if nothing else is known: 1/25 s.
pub(crate) const DEFAULT_FRAME_90K: i64 = (VIDEO_TIMESCALE / 25) as i64;

/// Converts microseconds to units of `1/rate` s.
pub(crate) fn ticks(us: u64, rate: u32) -> i64 {
    i64::try_from(u128::from(us) * u128::from(rate) / 1_000_000).unwrap_or(i64::MAX)
}

/// Converts a time to another time scale, rounding down.
pub(crate) fn rescale(time: i64, from: u32, to: u32) -> i64 {
    let scaled = i128::from(time) * i128::from(to);
    i64::try_from(scaled.div_euclid(i128::from(from.max(1)))).unwrap_or(i64::MAX)
}

/// Where a frame of sound belongs on the timeline, in 1/90,000 s.
#[derive(Clone, Copy)]
pub(crate) struct SoundPosition {
    pub(crate) arrived: i64,
    /// `None` unless both tracks have a sender report.
    pub(crate) reported: Option<i64>,
}

/// Assigns media times to video frames.
#[derive(Default)]
pub(crate) struct VideoClock {
    /// A timestamp of the camera and the media time that belongs to it. `None` until the first recorded
    /// frame of a connection.
    anchor: Option<(i64, i64)>,
    /// The measured rate of the camera's clock.
    rate: ClockRate,
    /// The timestamp of the last frame, recorded or not.
    seen: Option<i64>,
    /// The media time of the last recorded frame, and its arrival since boot.
    last: Option<(i64, u64)>,
    /// The NTP time of that frame according to the sender reports.
    last_reported: Option<u64>,
    /// The decode time at which the last closed fragment ends.
    end: i64,
}

impl VideoClock {
    /// The camera's timestamps start from a new origin.
    pub(crate) fn reset(&mut self) {
        self.anchor = None;
        self.seen = None;
        self.rate.restart();
    }

    fn media_time(&self, pts: i64) -> Option<i64> {
        let (from, media) = self.anchor?;
        let passed = i128::from(pts.wrapping_sub(from)) * i128::from(self.rate.ppm());
        Some(media.wrapping_add(i64::try_from(passed.div_euclid(NOMINAL_PPM.into())).unwrap_or(i64::MAX)))
    }

    /// Measures the camera's clock. Returns true if the measured rate has changed; then the offset of audio
    /// has to be calculated again.
    pub(crate) fn measure(&mut self, pts: i64, arrival: ArrivalTime) -> bool {
        let now = self.media_time(pts);
        let changed = self.rate.observe(pts, arrival);
        if let (true, Some(now)) = (changed, now) {
            self.anchor = Some((pts, now));
        }
        changed
    }

    /// Has the camera's clock jumped? True if the timestamp is too far from the previous one, or from the
    /// end of the timeline.
    pub(crate) fn jumps(&mut self, pts: i64) -> bool {
        let from_last =
            self.seen.replace(pts).is_some_and(|seen| seen.abs_diff(pts) > JUMP_90K.unsigned_abs());
        let from_end = self.media_time(pts).is_some_and(|time| time < self.end - JUMP_90K);
        from_last || from_end
    }

    /// The media time of a frame to be recorded. For the first frame of a connection it is calculated from
    /// its arrival.
    pub(crate) fn place(&mut self, pts: i64, arrival: ArrivalTime) -> i64 {
        let time = self.media_time(pts).unwrap_or_else(|| {
            let first = match self.last {
                None => 0,
                Some(last) => after(last, arrival).max(self.end + 1),
            };
            self.anchor = Some((pts, first));
            first
        });
        self.last = Some((time, arrival.boot_us));
        time
    }

    /// For the frame that was placed last. A report says nothing about the frames after it if the camera's clock runs wrong.
    pub(crate) fn note_report(&mut self, frame: &VideoFrame) {
        let report = frame.sender_report.filter(|_| self.rate.ppm() == NOMINAL_PPM);
        self.last_reported = report.map(|report| report.ntp_at(frame.rtp, VIDEO_TIMESCALE));
    }

    /// `None` before the first picture.
    pub(crate) fn position_of(&self, sound: &AudioFrame) -> Option<SoundPosition> {
        let last = self.last?;
        let reported = sound.reported_ntp.zip(self.last_reported).map(|(sound, picture)| {
            let ahead = i128::from(sound.wrapping_sub(picture).cast_signed());
            last.0.saturating_add(((ahead * i128::from(VIDEO_TIMESCALE)) >> 32) as i64)
        });
        Some(SoundPosition { arrived: after(last, sound.arrival), reported })
    }

    /// The decode time at which the last closed fragment ends.
    pub(crate) fn end(&self) -> i64 {
        self.end
    }

    pub(crate) fn close(&mut self, end: i64) {
        assert!(end >= self.end, "the timeline goes back from {} to {end}", self.end);
        self.end = end;
    }
}

fn after((time, boot_us): (i64, u64), arrival: ArrivalTime) -> i64 {
    time.saturating_add(ticks(arrival.boot_us.saturating_sub(boot_us), VIDEO_TIMESCALE))
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::UnixMicros;

    fn at(boot_us: u64) -> ArrivalTime {
        ArrivalTime { wall: UnixMicros(0), boot_us }
    }

    #[test]
    fn a_reconnection_is_placed_by_arrival() {
        let mut clock = VideoClock::default();
        assert_eq!(clock.place(5_000, at(1_000_000)), 0);
        assert_eq!(clock.place(8_600, at(1_040_000)), 3_600);
        clock.close(7_200);
        clock.reset();
        assert_eq!(clock.place(77, at(3_040_000)), 3_600 + 2 * 90_000);
        clock.close(200_000);
        clock.reset();
        assert_eq!(clock.place(77, at(3_040_001)), 200_001, "never before the end, whatever the arrival");
    }

    #[test]
    fn jump_detection_handles_extreme_timestamps() {
        let mut clock = VideoClock::default();
        assert!(!clock.jumps(i64::MIN));
        assert!(clock.jumps(i64::MAX));
        assert!(!clock.jumps(i64::MAX - 900_000));
    }
}
