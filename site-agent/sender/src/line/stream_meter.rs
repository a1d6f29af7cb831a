//! The rate of one stream, in bytes per second. Pure.

use std::time::Duration;

/// The mean reaches back about this many seconds.
const MEAN_PERIOD_S: f64 = 30.0;
/// After a shower, the mean stays several times too high for a minute. So it counts for at most this many times the present rate.
const MEAN_OVER_PRESENT_MAX: f64 = 2.0;

#[derive(Clone, Copy, Debug, Default)]
struct Amount {
    bytes: f64,
    seconds: f64,
}

impl Amount {
    fn plus(self, other: Self) -> Self {
        Self { bytes: self.bytes + other.bytes, seconds: self.seconds + other.seconds }
    }

    fn times(self, factor: f64) -> Self {
        Self { bytes: self.bytes * factor, seconds: self.seconds * factor }
    }

    fn rate(self) -> f64 {
        self.bytes / self.seconds.max(1.0)
    }
}

#[derive(Debug, Default)]
pub(super) struct StreamMeter {
    /// Everything so far, faded by its age.
    mean: Amount,
    /// With the open segment it gives the present rate. A shorter time might lack a keyframe.
    last_segment: Amount,
    open_segment: Amount,
}

impl StreamMeter {
    pub(super) fn add(&mut self, bytes: usize, length: Duration) {
        let part = Amount { bytes: bytes as f64, seconds: length.as_secs_f64() };
        self.mean = self.mean.times((-part.seconds / MEAN_PERIOD_S).exp()).plus(part);
        self.open_segment = self.open_segment.plus(part);
    }

    /// Call it only for a segment that begins with a keyframe.
    pub(super) fn begin_segment(&mut self) {
        self.last_segment = std::mem::take(&mut self.open_segment);
    }

    pub(super) fn rate(&self) -> f64 {
        let present = self.last_segment.plus(self.open_segment).rate();
        self.mean.rate().min(MEAN_OVER_PRESENT_MAX * present)
    }
}
