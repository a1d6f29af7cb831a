//! Limits how fast one caller adds to the audit log, whose oldest records are deleted when it is full. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use wire::token_bucket::TokenBucket;

/// Records that may be added at once: more than a wall of all cameras, or an hour of searching, needs.
const BURST: u32 = 2000;
/// After that, one record in this time. At this rate it takes months to fill the log.
const INTERVAL: Duration = Duration::from_secs(1);

/// Each has a quota of its own, so that somebody who has watched a lot can still act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    Viewing,
    Changing,
}

/// Full quotas aren't listed.
#[derive(Default)]
pub(crate) struct AuditQuotas(BTreeMap<(String, Activity), TokenBucket>);

impl AuditQuotas {
    /// Counts one record, unless the quota is used up.
    pub(crate) fn try_take(&mut self, who: &str, activity: Activity, now: Instant) -> bool {
        self.0.retain(|_, quota| !quota.is_full(now));
        let quota = self.0.entry((who.to_owned(), activity));
        quota.or_insert_with(|| TokenBucket::full(now, BURST, INTERVAL)).try_take(now)
    }

    /// Whether more than half of the quota is used up.
    pub(crate) fn is_low(&mut self, who: &str, activity: Activity, now: Instant) -> bool {
        let quota = self.0.get_mut(&(who.to_owned(), activity));
        quota.is_some_and(|quota| quota.refill(now) < f64::from(BURST / 2))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_refills_up_to_its_burst() {
        let (mut quotas, start) = (AuditQuotas::default(), wire::clock::now());
        let mut granted = |intervals: u32| {
            (0..5000)
                .filter(|_| quotas.try_take("vera", Activity::Viewing, start + INTERVAL * intervals))
                .count()
        };
        assert_eq!([granted(0), granted(0), granted(7), granted(1_000_000)], [2000, 0, 7, 2000]);
    }
}
