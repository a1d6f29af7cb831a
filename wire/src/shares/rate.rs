//! A burst and a steady rate that callers share. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::limit::{Refusal, SharedLimit};

/// What a caller takes counts towards the limit until time has paid it back. Time pays all who owe something equally, so each
/// gets an equal part of the rate however often another asks.
#[derive(Debug)]
pub struct SharedRate {
    burst: SharedLimit,
    /// Pays back one.
    interval: Duration,
    debts: BTreeMap<String, f64>,
    paid_until: Instant,
}

impl SharedRate {
    pub fn new(now: Instant, burst: SharedLimit, interval: Duration) -> Self {
        Self { burst, interval, debts: BTreeMap::new(), paid_until: now }
    }

    pub fn take(&mut self, now: Instant, caller: &str, amount: u32) -> Result<(), Refusal> {
        self.pay(now);
        let used = self.debts.iter().map(|(debtor, debt)| (debtor, debt.ceil() as u64));
        self.burst.admit(caller, amount.into(), used)?;
        *self.debts.entry(caller.to_owned()).or_default() += f64::from(amount);
        Ok(())
    }

    /// Whether it is as good as new.
    pub fn is_unused(&mut self, now: Instant) -> bool {
        self.pay(now);
        self.debts.is_empty()
    }

    fn pay(&mut self, now: Instant) {
        let mut earned = now.saturating_duration_since(self.paid_until).div_duration_f64(self.interval);
        self.paid_until = self.paid_until.max(now);
        // The smallest first, since what they don't need goes to the others.
        let mut debts: Vec<_> = self.debts.values_mut().collect();
        debts.sort_by(|one, other| other.total_cmp(one));
        while let Some(debt) = debts.pop() {
            let paid = f64::min(*debt, earned / (debts.len() + 1) as f64);
            (*debt, earned) = (*debt - paid, earned - paid);
        }
        self.debts.retain(|_, debt| *debt > 0.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// What a flood gets in ten minutes, and what another gets who asks for so many in each second.
    fn granted(asked: usize) -> [usize; 2] {
        let start = crate::clock::now();
        let mut rate = SharedRate::new(start, SharedLimit::new("events", 100), SECOND / 2);
        let mut granted = [0; 2];
        for now in (0..=600).map(|second| start + SECOND * second) {
            granted[0] += (0..100).filter(|_| rate.take(now, "flood", 1).is_ok()).count();
            granted[1] += (0..asked).filter(|_| rate.take(now, "till", 1).is_ok()).count();
        }
        assert!(!rate.is_unused(start + SECOND * 640) && rate.is_unused(start + SECOND * 651));
        granted
    }

    #[test]
    fn a_lone_caller_has_the_whole_rate_and_a_flood_leaves_another_half_of_it() {
        assert_eq!(granted(0), [90 + 1200, 0]);
        assert_eq!(granted(1), [90 + 600, 601]);
        let [flood, till] = granted(100);
        assert!(till >= 600 && flood + till <= 100 + 1200, "{flood} and {till}");
    }
}
