//! Limits how often passwords and codes can be guessed. Pure: `now` is the time since the machine was started.

use std::collections::BTreeMap;
use std::time::Duration;

/// Wrong passwords after which an account or address has to wait.
const FAILURES_MAX: u32 = 5;
/// How long it then has to wait. Failures are forgotten after the same time.
const WAIT: Duration = Duration::from_secs(15 * 60);
/// Accounts and addresses that are remembered. The oldest is forgotten first.
const REMEMBERED_MAX: usize = 10_000;

/// Failed attempts to sign in, by account and by address.
#[derive(Debug, Default)]
pub struct FailedAttempts(BTreeMap<String, Failures>);

#[derive(Clone, Copy, Debug)]
struct Failures {
    count: u32,
    last: Duration,
}

impl FailedAttempts {
    /// How long all of `keys` have to wait before the next attempt.
    pub fn wait(&self, keys: &[String], now: Duration) -> Option<Duration> {
        let of = |key: &String| {
            let failures = self.0.get(key).filter(|failures| failures.count >= FAILURES_MAX)?;
            WAIT.checked_sub(now.saturating_sub(failures.last)).filter(|left| !left.is_zero())
        };
        keys.iter().filter_map(of).max()
    }

    pub fn fail(&mut self, keys: &[String], now: Duration) {
        self.0.retain(|_, failures| now.saturating_sub(failures.last) < WAIT);
        for key in keys {
            if self.0.len() >= REMEMBERED_MAX && !self.0.contains_key(key) {
                let oldest =
                    self.0.iter().min_by_key(|(_, failures)| failures.last).map(|(key, _)| key.clone());
                oldest.map(|oldest| self.0.remove(&oldest));
            }
            let failures = self.0.entry(key.clone()).or_insert(Failures { count: 0, last: now });
            (failures.count, failures.last) = (failures.count + 1, now);
        }
    }

    /// Forgives the account's failures, also to the address. Its guesses at other accounts still count, or anybody with
    /// an account could guess for ever.
    pub fn succeed(&mut self, [account, address]: &[String; 2]) {
        let forgiven = self.0.remove(account).map_or(0, |failures| failures.count);
        if let Some(failures) = self.0.get_mut(address) {
            failures.count = failures.count.saturating_sub(forgiven);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guessing_is_slow_for_an_account_and_for_an_address() {
        let at = Duration::from_secs;
        let mut attempts = FailedAttempts::default();
        let keys = |user: &str, address: &str| [user.to_owned(), address.to_owned()];
        for _ in 0..FAILURES_MAX {
            assert_eq!(attempts.wait(&keys("ada", "10.0.0.1"), at(1)), None);
            attempts.fail(&keys("ada", "10.0.0.1"), at(1));
        }
        assert_eq!(attempts.wait(&keys("ada", "10.0.0.2"), at(1)), Some(WAIT), "from anywhere");
        assert_eq!(attempts.wait(&keys("bob", "10.0.0.1"), at(1)), Some(WAIT), "for anybody");
        assert_eq!(attempts.wait(&keys("bob", "10.0.0.2"), at(1)), None);
        assert_eq!(attempts.wait(&keys("ada", "10.0.0.1"), at(1 + WAIT.as_secs())), None);
        attempts.succeed(&keys("ada", "10.0.0.1"));
        assert_eq!(attempts.wait(&keys("ada", "10.0.0.1"), at(1)), None);
    }

    #[test]
    fn signing_in_does_not_forgive_guesses_at_other_accounts() {
        let (mut attempts, now) = (FailedAttempts::default(), Duration::ZERO);
        let keys = |user: &str| [user.to_owned(), "10.0.0.1".to_owned()];
        for victim in 0..FAILURES_MAX {
            attempts.succeed(&keys("eve"));
            attempts.fail(&keys(&format!("victim-{victim}")), now);
        }
        assert_eq!(attempts.wait(&keys("another"), now), Some(WAIT));
    }

    #[test]
    fn memory_is_bounded() {
        let mut attempts = FailedAttempts::default();
        let keys: Vec<_> = (0..100 + REMEMBERED_MAX).map(|number| number.to_string()).collect();
        for (micros, keys) in (0..).zip(keys.chunks(100)) {
            attempts.fail(keys, Duration::from_micros(micros));
        }
        assert_eq!(attempts.0.len(), REMEMBERED_MAX);
    }
}
