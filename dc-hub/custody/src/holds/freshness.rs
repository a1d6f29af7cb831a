//! Until when this node has known all holds.
//!
//! A node that was paused or cut off may have missed one, or a longer retention. Until it has caught up, footage therefore gets no
//! older at this node than it was when the node lost touch.

use std::sync::Arc;
use std::time::Duration;

use cluster::positions::committed;
use cluster::time::NodeClock;
use control_log::ControlLog;
use parking_lot::Mutex;
use retention::plan::DeletionRules;
use service::workers::Worker;
use tokio::sync::watch;
use wire::clock::{self, boot_us};

/// A longer time without the leader may have hidden an entry. Nodes ask each other every two seconds at least.
const GAP_MAX: Duration = Duration::from_secs(4);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// By the clock since boot. Clones share it.
#[derive(Clone, Default)]
pub struct Freshness(Arc<Mutex<Option<u64>>>);

impl Freshness {
    pub fn postpone(&self, rules: DeletionRules) -> DeletionRules {
        let stale_for = self.0.lock().map(|known| between(known, boot_us()));
        postponed(rules, stale_for.filter(|stale_for| *stale_for > GAP_MAX).unwrap_or_default())
    }

    /// `enforced` is the entry whose holds retention has. Ends when that can't change any more.
    pub async fn track(
        &self,
        log: &ControlLog,
        clock: &NodeClock,
        enforced: &mut watch::Receiver<Option<u64>>,
        worker: &Worker,
    ) {
        // Nothing is deleted before that, and it follows an entry of this run.
        if enforced.wait_for(Option::is_some).await.is_err() {
            return;
        }
        let mut known = self.0.lock().unwrap_or_else(boot_us);
        loop {
            *self.0.lock() = Some(known);
            worker.rest(LOOK_EVERY).await;
            let Some(contact) = last_contact(log, clock) else { continue };
            if clock.is_alone() || between(known, contact) <= GAP_MAX {
                known = known.max(contact);
                continue;
            }
            let (asked, index) = (boot_us(), committed(log).await);
            if enforced.wait_for(|at| *at >= Some(index)).await.is_err() {
                return;
            }
            known = asked;
        }
    }
}

/// When entries could last reach this node and be applied. `None` if they can't now.
fn last_contact(log: &ControlLog, clock: &NodeClock) -> Option<u64> {
    if clock.is_alone() {
        return Some(boot_us());
    }
    if log.why_behind().is_some() {
        return None;
    }
    // Without a majority, the leader that this node hears may be one no longer.
    clock::trusted().filter(|_| log.waiting_write() < GAP_MAX)?;
    let leadership = *log.leadership().borrow();
    if leadership.own_term.is_some() { Some(boot_us()) } else { clock.answered_at(leadership.leader?) }
}

fn between(earlier: u64, later: u64) -> Duration {
    Duration::from_micros(later.saturating_sub(earlier))
}

fn postponed(mut rules: DeletionRules, by: Duration) -> DeletionRules {
    for policy in rules.cameras.values_mut().chain([&mut rules.policy]) {
        policy.age_max = policy.age_max.map(|age| age + by);
    }
    if !rules.spared_for.is_zero() {
        rules.spared_for += by;
    }
    rules
}

#[cfg(test)]
mod tests {
    use retention::plan::RetentionPolicy;

    use super::*;

    #[test]
    fn footage_gets_no_older_while_holds_may_be_missed() {
        let (day, freshness) = (Duration::from_secs(86_400), Freshness::default());
        let policy = RetentionPolicy { age_max: Some(day), bytes_max: Some(7) };
        let age_max = |stale_s: u64| {
            *freshness.0.lock() = Some(boot_us() - stale_s * 1_000_000);
            let rules = freshness.postpone(DeletionRules { policy, ..DeletionRules::default() });
            assert_eq!((rules.policy.bytes_max, rules.spared_for), (Some(7), Duration::ZERO));
            rules.policy.age_max.unwrap()
        };
        assert_eq!(age_max(0), day);
        assert!(age_max(5) >= day + Duration::from_secs(5));
    }
}
