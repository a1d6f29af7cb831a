//! How long to wait between attempts to connect. Pure: time and random numbers are passed in.
//!
//! A path that works again should be used within about a second. So during the first minute a new attempt
//! begins every 0.5 to 1 s, while earlier ones may still be running (see `dial`). After that, the interval
//! is a sixtieth of the outage's length, at most 5 s. This limits the traffic to a hub that is down: an
//! attempt is up to three packets of 1,200 bytes, so 1,000 sites send 38 Mbit/s at first, and 8 Mbit/s
//! after five minutes.
//!
//! When a hub comes back, its sites don't all connect at the same moment: attempts are spread over a
//! second, and a handshake takes about 1 ms of a core. 1,000 sites are connected within about two seconds.
//!
//! A client that was refused (because of its certificate, a limit, or a second agent with the same
//! certificate) will most likely be refused again. It waits 1, 2, 4, then 5 s, less up to half of that.

use std::time::{Duration, Instant};

use crate::backoff::Backoff;

/// The longest wait before the first attempt: all sites notice the hub's failure at the same time.
const FIRST_PAUSE_MAX: Duration = Duration::from_millis(250);
/// The shortest interval between two attempts, before jitter.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest interval between two attempts.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The interval is the length of the outage divided by this.
const OUTAGE_DIVISOR: u32 = 60;

/// A connection that lasted this long has ended the outage.
const HEALTHY_AFTER: Duration = Duration::from_secs(10);

/// The state of one outage.
#[derive(Debug)]
pub struct ReconnectBackoff {
    since: Instant,
    first: bool,
    /// How often the other side answered and refused.
    refusals: u32,
}

impl ReconnectBackoff {
    /// The connection was lost at `now`.
    pub fn new(now: Instant) -> Self {
        Self { since: now, first: true, refusals: 0 }
    }

    /// The other side refused, during the handshake or soon after it.
    pub fn refused(&mut self) {
        self.first = false;
        self.refusals = self.refusals.saturating_add(1);
    }

    /// A connection has ended after `lasted`, which is zero if it couldn't be opened. Only this one counts, however well
    /// earlier ones worked.
    pub fn connection_ended(&mut self, now: Instant, lasted: Duration) {
        if lasted >= HEALTHY_AFTER {
            *self = Self::new(now);
        } else {
            self.refused();
        }
    }

    /// The time until the next attempt begins. `draw` is a random number from 0 to 1.
    pub fn pause(&mut self, now: Instant, draw: f64) -> Duration {
        if std::mem::take(&mut self.first) {
            return FIRST_PAUSE_MAX.mul_f64(draw);
        }
        let outage = now.saturating_duration_since(self.since) / OUTAGE_DIVISOR;
        let doubled = Backoff::new(PAUSE_MIN, PAUSE_MAX).after(self.refusals.saturating_sub(1));
        outage.clamp(doubled, PAUSE_MAX).mul_f64(0.5 + draw / 2.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: Duration = Duration::from_secs(1);

    #[test]
    fn retries_every_second_at_first_and_every_five_later() {
        let began = crate::clock::now();
        let mut backoff = ReconnectBackoff::new(began);
        assert_eq!(backoff.pause(began, 1.0), FIRST_PAUSE_MAX);
        assert_eq!(backoff.pause(began, 1.0), S);
        assert_eq!(backoff.pause(began + 60 * S, 1.0), S);
        assert_eq!(backoff.pause(began + 120 * S, 1.0), 2 * S);
        assert_eq!(backoff.pause(began + 86_400 * S, 1.0), 5 * S);
        assert_eq!(backoff.pause(began + 86_400 * S, 0.0), 5 * S / 2);
    }

    #[test]
    fn refusals_increase_the_backoff() {
        let began = crate::clock::now();
        let mut backoff = ReconnectBackoff::new(began);
        let pauses = (0..5).map(|_| {
            backoff.refused();
            backoff.pause(began, 1.0)
        });
        assert_eq!(pauses.collect::<Vec<_>>(), [S, 2 * S, 4 * S, PAUSE_MAX, PAUSE_MAX]);
    }

    #[test]
    fn failures_after_a_good_connection_are_backed_off_again() {
        let began = crate::clock::now();
        let mut backoff = ReconnectBackoff::new(began);
        let pauses = [0, 0, 3600, 0, 0, 1, 0, 0].map(|lasted| {
            backoff.connection_ended(began, lasted * S);
            backoff.pause(began, 1.0)
        });
        assert_eq!(pauses, [S, 2 * S, FIRST_PAUSE_MAX, S, 2 * S, 4 * S, PAUSE_MAX, PAUSE_MAX]);
    }

    #[test]
    fn dials_of_many_sites_are_spread() {
        let began = crate::clock::now();
        let pauses = (0..=10).map(|site| {
            let mut backoff = ReconnectBackoff::new(began);
            backoff.pause(began, f64::from(site) / 10.0) + backoff.pause(began, f64::from(site) / 10.0)
        });
        let pauses: Vec<_> = pauses.collect();
        assert_eq!(pauses[10] - pauses[0], S / 2 + FIRST_PAUSE_MAX);
    }
}
