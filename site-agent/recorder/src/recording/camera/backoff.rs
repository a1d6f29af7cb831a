//! Waiting times between connection attempts. Pure; deterministic for a seed.

use std::time::Duration;

use rand::rngs::ChaCha12Rng;
use rand::{RngExt, SeedableRng};
use wire::backoff::Backoff;

/// How soon to retry after a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetryDelay {
    /// 250 ms, doubling to 30 s, ±50 %: retrying does no harm.
    Short,
    /// 10 s, doubling to 5 min, plus up to 50 %: the camera refused a login. Cameras lock out an address after 5 to 7
    /// failed logins, often for half an hour and for people too. This delay
    /// isn't reset by other failures in between: a camera that alternates between refusing and hanging up isn't retried
    /// faster.
    AfterRefusal,
    /// 250 ms, doubling to 1.5 s, ±33 %: the device has no room, which costs no failed login and can end at any moment, as
    /// when a dead client's session expires. After a quarter of an hour, it grows to 15 s.
    NoSession,
    /// 60 s, ±50 %: somebody has to change something first.
    Long,
}

/// Refused logins are forgotten after a session that delivered frames for this long.
pub(super) const HEALTHY_AFTER: Duration = Duration::from_secs(30);
/// The short delay is reset after a session that delivered frames for this long. Some cameras hang up every few seconds, and
/// each wait then costs footage. Such a session's login was accepted, so it leads to no lock-out.
const WORTHWHILE_AFTER: Duration = Duration::from_secs(2);

const SHORT: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(30));
const AFTER_REFUSAL: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(300));
const NO_SESSION: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_millis(1_500));
/// About so many attempts take the time in which TCP gives up on a dead client.
const QUICK_ATTEMPTS_MAX: u32 = 600;
const NO_SESSION_LATER: Duration = Duration::from_secs(15);
const LONG: Duration = Duration::from_secs(60);

pub(super) struct CameraBackoff {
    rng: ChaCha12Rng,
    short: Backoff,
    after_refusal: Backoff,
    /// How often in a row the device has had no room.
    without_session: u32,
}

impl CameraBackoff {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            rng: ChaCha12Rng::seed_from_u64(seed),
            short: SHORT,
            after_refusal: AFTER_REFUSAL,
            without_session: 0,
        }
    }

    /// The delay before the next attempt, after a session that delivered frames for `healthy_for` (zero if it never started).
    pub(super) fn wait(&mut self, delay: RetryDelay, healthy_for: Duration) -> Duration {
        if healthy_for >= WORTHWHILE_AFTER {
            self.short = SHORT;
        }
        if healthy_for >= HEALTHY_AFTER {
            self.after_refusal = AFTER_REFUSAL;
        }
        let without_session = self.without_session;
        self.without_session =
            if delay == RetryDelay::NoSession { without_session.saturating_add(1) } else { 0 };
        match delay {
            RetryDelay::Short => self.short.advance().mul_f64(self.rng.random_range(0.5..1.5)),
            RetryDelay::AfterRefusal => self.after_refusal.advance().mul_f64(self.rng.random_range(1.0..1.5)),
            RetryDelay::NoSession => {
                let is_recent = without_session < QUICK_ATTEMPTS_MAX;
                let wait = if is_recent { NO_SESSION.after(without_session) } else { NO_SESSION_LATER };
                wait.mul_f64(self.rng.random_range(0.67..1.33))
            }
            RetryDelay::Long => LONG.mul_f64(self.rng.random_range(0.5..1.5)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waits(backoff: &mut CameraBackoff, delay: RetryDelay, count: usize) -> Vec<f64> {
        (0..count).map(|_| backoff.wait(delay, Duration::ZERO).as_secs_f64()).collect()
    }

    fn within(waits: &[f64], bases: &[f64], jitter: std::ops::Range<f64>) {
        assert_eq!(waits.len(), bases.len());
        for (wait, base) in waits.iter().zip(bases) {
            assert!(
                (base * jitter.start..base * jitter.end).contains(wait),
                "{wait} s is not about {base} s"
            );
        }
    }

    #[test]
    fn a_camera_that_is_down_is_tried_soon_then_every_half_minute() {
        let bases = [0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 16.0, 30.0, 30.0, 30.0];
        for seed in 0..100 {
            within(&waits(&mut CameraBackoff::new(seed), RetryDelay::Short, 10), &bases, 0.5..1.5);
        }
    }

    #[test]
    fn a_camera_that_refuses_is_never_tried_faster_than_every_ten_seconds() {
        let bases = [10.0, 20.0, 40.0, 80.0, 160.0, 300.0, 300.0];
        for seed in 0..100 {
            within(&waits(&mut CameraBackoff::new(seed), RetryDelay::AfterRefusal, 7), &bases, 1.0..1.5);
        }
    }

    #[test]
    fn a_full_device_is_tried_every_two_seconds_for_a_quarter_of_an_hour() {
        let waits = waits(&mut CameraBackoff::new(1), RetryDelay::NoSession, 601);
        assert!(waits[..600].iter().all(|wait| *wait < 2.0) && waits[..600].iter().sum::<f64>() > 850.0);
        within(&waits[600..], &[15.0], 0.67..1.33);
    }

    #[test]
    fn refusals_are_remembered_across_other_failures() {
        let mut backoff = CameraBackoff::new(1);
        within(&waits(&mut backoff, RetryDelay::AfterRefusal, 2), &[10.0, 20.0], 1.0..1.5);
        within(&waits(&mut backoff, RetryDelay::Short, 2), &[0.25, 0.5], 0.5..1.5);
        backoff.wait(RetryDelay::Short, HEALTHY_AFTER - Duration::from_millis(1));
        within(&waits(&mut backoff, RetryDelay::AfterRefusal, 1), &[40.0], 1.0..1.5);
    }

    #[test]
    fn half_a_minute_of_frames_resets_the_backoff() {
        let mut backoff = CameraBackoff::new(2);
        waits(&mut backoff, RetryDelay::Short, 9);
        waits(&mut backoff, RetryDelay::AfterRefusal, 9);
        let wait = backoff.wait(RetryDelay::Short, HEALTHY_AFTER).as_secs_f64();
        within(&[wait], &[0.25], 0.5..1.5);
        within(&waits(&mut backoff, RetryDelay::AfterRefusal, 1), &[10.0], 1.0..1.5);
    }

    #[test]
    fn a_camera_that_hangs_up_is_tried_at_once_only_if_it_gives_footage() {
        let after_sessions_of = |ms| {
            let mut backoff = CameraBackoff::new(4);
            [Duration::from_millis(ms); 5].map(|lasted| backoff.wait(RetryDelay::Short, lasted).as_secs_f64())
        };
        within(&after_sessions_of(5_000), &[0.25; 5], 0.5..1.5);
        within(&after_sessions_of(500), &[0.25, 0.5, 1.0, 2.0, 4.0], 0.5..1.5);
    }

    #[test]
    fn errors_that_need_an_operator_are_retried_once_a_minute() {
        within(&waits(&mut CameraBackoff::new(3), RetryDelay::Long, 5), &[60.0; 5], 0.5..1.5);
    }

    #[test]
    fn delays_are_determined_by_the_seed() {
        let ten = |seed| waits(&mut CameraBackoff::new(seed), RetryDelay::Short, 10);
        assert_eq!(ten(7), ten(7));
        assert_ne!(ten(7), ten(8));
    }
}
