//! Delays that double. Pure. Callers add the jitter, since what is safe depends on whom they call.

use std::time::Duration;

/// A delay that doubles with each failure, up to a maximum.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    first: Duration,
    max: Duration,
}

impl Backoff {
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max }
    }

    /// The delay after so many earlier failures, for callers that count them.
    pub fn after(self, failures: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(failures)).min(self.max)
    }

    pub fn longest(self) -> Duration {
        self.max
    }

    /// Returns the delay, and doubles it for the next time.
    pub fn advance(&mut self) -> Duration {
        let delay = self.after(0);
        self.first = self.after(1);
        delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));

    #[test]
    fn delays_double_up_to_the_maximum() {
        let (mut backoff, expected) = (BACKOFF, [1, 2, 4, 5, 5].map(Duration::from_secs));
        assert_eq!([0, 1, 2, 3, 4].map(|failures| BACKOFF.after(failures)), expected);
        assert_eq!([(); 5].map(|()| backoff.advance()), expected);
    }

    #[test]
    fn no_number_of_failures_overflows() {
        assert_eq!(BACKOFF.after(u32::MAX), Duration::from_secs(5));
        assert_eq!(Backoff::new(Duration::MAX, Duration::MAX).after(u32::MAX), Duration::MAX);
    }
}
