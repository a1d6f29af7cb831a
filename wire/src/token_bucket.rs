//! Limits a rate, of events or of bytes. Pure.

use std::time::{Duration, Instant};

/// Allows a burst, and after it a steady rate.
#[derive(Clone, Debug)]
pub struct TokenBucket {
    per_second: f64,
    burst: f64,
    /// Negative while the bucket is overdrawn.
    tokens: f64,
    refilled: Instant,
}

impl TokenBucket {
    /// Holds `burst` tokens, and regains one in each `interval`.
    pub fn full(now: Instant, burst: u32, interval: Duration) -> Self {
        let burst = f64::from(burst);
        Self { per_second: interval.as_secs_f64().recip(), burst, tokens: burst, refilled: now }
    }

    /// Gains nothing until it has a rate.
    pub fn empty(now: Instant) -> Self {
        Self { per_second: 0.0, burst: 0.0, tokens: 0.0, refilled: now }
    }

    /// Also applies to the time since the last refill.
    pub fn set_rate(&mut self, per_second: f64, burst: f64) {
        (self.per_second, self.burst) = (per_second, burst);
    }

    /// Returns the tokens at `now`. Time that runs backwards earns nothing.
    pub fn refill(&mut self, now: Instant) -> f64 {
        let earned = self.per_second * now.saturating_duration_since(self.refilled).as_secs_f64();
        (self.tokens, self.refilled) = ((self.tokens + earned).min(self.burst), self.refilled.max(now));
        self.tokens
    }

    pub fn is_full(&mut self, now: Instant) -> bool {
        self.refill(now) >= self.burst
    }

    /// Takes one token, if there is one.
    pub fn try_take(&mut self, now: Instant) -> bool {
        let has_one = self.refill(now) >= 1.0;
        if has_one {
            self.tokens -= 1.0;
        }
        has_one
    }

    /// Takes any amount, or returns how long it takes until an earlier debt is paid. So amounts may exceed the burst, and the
    /// average rate is still exact. At a rate of zero, nothing is granted.
    pub fn overdraw(&mut self, now: Instant, amount: f64) -> Result<(), Duration> {
        if self.refill(now) < 0.0 || self.per_second <= 0.0 {
            return Err(Duration::from_secs_f64(self.tokens.abs() / self.per_second.max(1.0)));
        }
        self.tokens -= amount;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: Duration = Duration::from_secs(1);

    #[test]
    fn a_burst_is_followed_by_one_token_in_each_interval() {
        for interval in [4, 50, 100, 1_000, 5_000, 600_000].map(Duration::from_millis) {
            let start = crate::clock::now();
            let mut bucket = TokenBucket::full(start, 20, interval);
            let mut granted = |at: u32| (0..100).filter(|_| bucket.try_take(start + interval * at)).count();
            assert_eq!([0, 0, 1, 8, 3, 8, 1_000].map(&mut granted), [20, 0, 1, 7, 0, 0, 20], "{interval:?}");
            assert!(!bucket.is_full(start + interval * 1_019) && bucket.is_full(start + interval * 1_021));
        }
    }

    #[test]
    fn a_debt_is_paid_at_the_present_rate() {
        let start = crate::clock::now();
        let mut bucket = TokenBucket::empty(start);
        assert!(bucket.overdraw(start, 1.0).is_err());
        bucket.set_rate(100.0, 10.0);
        assert_eq!(bucket.overdraw(start, 400.0), Ok(()));
        assert_eq!(bucket.overdraw(start, 1.0), Err(4 * S));
        bucket.set_rate(200.0, 10.0);
        assert_eq!(bucket.overdraw(start + S, 1.0), Err(S));
        assert_eq!(bucket.overdraw(start + 2 * S, 1.0), Ok(()));
    }
}
