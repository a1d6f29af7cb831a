//! A histogram of the gaps between heartbeats, in fixed memory, in which older gaps count less.

use std::time::Duration;

/// Buckets per doubling of the gap. Gaps are rounded up to the end of their bucket, by a quarter at most.
const BUCKETS_PER_DOUBLING: u32 = 4;
/// The first bucket begins at 2 to this power, in microseconds (1 ms).
const LOWEST_EXPONENT: u32 = 10;
/// The buckets cover this many doublings, which reach to 1,000 s.
const DOUBLINGS: u32 = 20;
const BUCKETS: usize = (BUCKETS_PER_DOUBLING * DOUBLINGS) as usize;
/// Once this many gaps are stored, every bucket is halved. At two heartbeats per second, that many arrive in half an hour.
const HALVE_AT_SAMPLES: u32 = 4_096;

/// Counts the gaps between a recorder's heartbeats by their length, in logarithmic buckets.
#[derive(Clone, Debug)]
pub struct HeartbeatIntervalHistogram {
    counts: [u16; BUCKETS],
    total: u32,
    /// The 99.9th percentile, which is cached because it is read more often than it changes.
    p999: Duration,
}

impl Default for HeartbeatIntervalHistogram {
    fn default() -> Self {
        Self { counts: [0; BUCKETS], total: 0, p999: Duration::ZERO }
    }
}

impl HeartbeatIntervalHistogram {
    pub fn add(&mut self, gap: Duration) {
        let bucket = bucket_of(gap);
        self.counts[bucket] += 1;
        self.total += 1;
        if self.total >= HALVE_AT_SAMPLES {
            self.forget_half();
        }
        // Only a gap above the percentile, or enough gaps below it, can move it.
        if upper_end(bucket) > self.p999 || self.total.is_multiple_of(64) {
            self.p999 = self.percentile_999();
        }
    }

    /// Returns the 99.9th percentile of the gaps, or the longest gap if there are fewer than a thousand.
    pub fn p999(&self) -> Duration {
        self.p999
    }

    fn percentile_999(&self) -> Duration {
        let above = self.total / 1_000;
        let mut seen = 0;
        for bucket in (0..BUCKETS).rev() {
            seen += u32::from(self.counts[bucket]);
            if seen > above {
                return upper_end(bucket);
            }
        }
        Duration::ZERO
    }

    fn forget_half(&mut self) {
        self.total = 0;
        for count in &mut self.counts {
            *count /= 2;
            self.total += u32::from(*count);
        }
    }
}

fn bucket_of(gap: Duration) -> usize {
    let micros = u64::try_from(gap.as_micros()).unwrap_or(u64::MAX).max(1 << LOWEST_EXPONENT);
    let doubling = micros.ilog2();
    // The two bits below the highest one select the quarter.
    let quarter = (micros >> (doubling - 2)) & 3;
    let bucket = u64::from((doubling - LOWEST_EXPONENT) * BUCKETS_PER_DOUBLING) + quarter;
    usize::try_from(bucket).unwrap_or(BUCKETS).min(BUCKETS - 1)
}

fn upper_end(bucket: usize) -> Duration {
    let doubling = bucket as u32 / BUCKETS_PER_DOUBLING + LOWEST_EXPONENT;
    let quarter = bucket as u64 % u64::from(BUCKETS_PER_DOUBLING);
    Duration::from_micros((5 + quarter) << (doubling - 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_bucket_ends_just_above_its_intervals() {
        for micros in [1_024, 1_500, 499_000, 500_000, 524_287, 524_288, 7_000_000, 14_999_999] {
            let (gap, end) =
                (Duration::from_micros(micros), upper_end(bucket_of(Duration::from_micros(micros))));
            assert!(gap < end && end <= gap.mul_f64(1.26), "{gap:?} {end:?}");
        }
        assert_eq!(bucket_of(Duration::ZERO), 0);
        assert_eq!(bucket_of(Duration::MAX), BUCKETS - 1);
    }

    #[test]
    fn p999_ignores_one_outlier_but_not_ten() {
        let mut gaps = HeartbeatIntervalHistogram::default();
        (0..2_000).for_each(|_| gaps.add(ms(500)));
        gaps.add(ms(4_000));
        assert!(gaps.p999() < ms(700), "{:?}", gaps.p999());
        (0..10).for_each(|_| gaps.add(ms(4_000)));
        assert!(gaps.p999() >= ms(4_000), "{:?}", gaps.p999());
    }

    #[test]
    fn old_intervals_decay_and_the_sample_count_stays_bounded() {
        let mut gaps = HeartbeatIntervalHistogram::default();
        (0..100).for_each(|_| gaps.add(ms(8_000)));
        (0..100_000).for_each(|_| gaps.add(ms(500)));
        assert!(gaps.p999() < ms(700), "{:?}", gaps.p999());
        assert!(gaps.total < HALVE_AT_SAMPLES);
    }

    #[test]
    fn with_few_samples_the_longest_gap_is_used() {
        let mut gaps = HeartbeatIntervalHistogram::default();
        [500, 510, 900].into_iter().for_each(|gap| gaps.add(ms(gap)));
        assert!(gaps.p999() >= ms(900));
    }
}
