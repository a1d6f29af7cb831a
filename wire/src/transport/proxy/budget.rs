//! Decides when a login that the proxy has refused may be tried again. Pure.
//!
//! A proxy usually asks a directory, which locks an account after five wrong passwords, and forgets them after half an hour
//! without another. So there are four refusals at first, and then one at a time with more than half an hour between them.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The wait after each refusal in a row; the last one repeats. The first are short, since a proxy also refuses logins while
/// it can't reach its directory.
const WAITS: [Duration; 4] = [
    Duration::from_secs(15),
    Duration::from_secs(60),
    Duration::from_secs(5 * 60),
    Duration::from_secs(35 * 60),
];
/// A hub names the targets, so their number needs a bound.
const TARGETS_MAX: usize = 64;

/// What a proxy has answered to one login, over all connections of a daemon. A target is `HOST:PORT`.
#[derive(Debug, Default)]
pub(super) struct LoginBudget {
    /// The targets to which the proxy has connected.
    reached: BTreeSet<String>,
    refusals: Option<Refusals>,
}

/// The refusals since the login last worked.
#[derive(Clone, Copy, Debug)]
struct Refusals {
    count: usize,
    last: Instant,
    /// Whether one of them was for a target that had been reached. Otherwise the proxy may only have a rule against some
    /// targets, which must not close the way to the others.
    concern_all: bool,
}

impl LoginBudget {
    /// Returns the whole length of the wait, if a request for `target` has to wait.
    pub(super) fn wait(&self, target: &str, now: Instant) -> Option<Duration> {
        let refusals =
            self.refusals.filter(|refusals| refusals.concern_all || !self.reached.contains(target))?;
        let wait = WAITS[refusals.count.min(WAITS.len()) - 1];
        (now < refusals.last + wait).then_some(wait)
    }

    pub(super) fn note_refused(&mut self, target: &str, now: Instant) {
        let before = self.refusals;
        self.refusals = Some(Refusals {
            count: before.map_or(0, |before| before.count).saturating_add(1),
            last: now,
            concern_all: before.is_some_and(|before| before.concern_all) || self.reached.contains(target),
        });
    }

    /// A target that was never held back says nothing about the refusals of the others.
    pub(super) fn note_connected(&mut self, target: &str) {
        let is_new = !self.reached.contains(target);
        self.refusals.take_if(|refusals| refusals.concern_all || is_new);
        if self.reached.len() < TARGETS_MAX {
            self.reached.insert(target.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Asks for each target once a second, and returns the seconds in which the proxy has got a request and refused it.
    fn refused_at(budget: &mut LoginBudget, targets: &[&str], began: Instant, seconds: u32) -> Vec<u32> {
        let mut refused = Vec::new();
        for second in 0..seconds {
            let now = began + second * SECOND;
            for target in targets {
                if budget.wait(target, now).is_none() {
                    budget.note_refused(target, now);
                    refused.push(second);
                }
            }
        }
        refused
    }

    #[test]
    fn a_changed_password_is_tried_four_times_and_then_once_in_over_half_an_hour() {
        let began = crate::clock::now();
        let nodes = ["a:1", "b:1", "c:1"];
        let mut budget = LoginBudget::default();
        nodes.iter().for_each(|node| budget.note_connected(node));
        assert_eq!(refused_at(&mut budget, &nodes, began, 5000), [0, 15, 75, 375, 2475, 4575]);
        budget.note_connected("b:1");
        assert_eq!(refused_at(&mut budget, &nodes, began + 5000 * SECOND, 20), [0, 15]);
    }

    #[test]
    fn a_target_that_was_never_allowed_holds_back_no_other_and_gets_no_tries_from_it() {
        let began = crate::clock::now();
        let mut budget = LoginBudget::default();
        budget.note_connected("allowed:1");
        assert_eq!(refused_at(&mut budget, &["other:1", "third:1"], began, 100), [0, 15, 75]);
        let now = began + 100 * SECOND;
        assert_eq!(budget.wait("allowed:1", now), None);
        budget.note_connected("allowed:1");
        assert_eq!(budget.wait("other:1", now), Some(300 * SECOND));
    }
}
