//! One writer at a time for each segment's file: the site and another node may send the same segment.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use tokio::sync::Mutex;
use wire::{LedgerId, SegmentNumber};

#[derive(Default)]
pub(crate) struct SegmentLocks {
    locks: BTreeMap<(LedgerId, SegmentNumber), Weak<Mutex<()>>>,
    /// Unused locks are removed when there are this many, so that a call takes constant time on average.
    sweep_at: usize,
}

impl SegmentLocks {
    pub(crate) fn of(&mut self, ledger: &LedgerId, number: SegmentNumber) -> Arc<Mutex<()>> {
        if self.locks.len() >= self.sweep_at {
            self.locks.retain(|_, lock| lock.strong_count() > 0);
            self.sweep_at = 2 * (self.locks.len() + 1);
        }
        let known = self.locks.entry((ledger.clone(), number)).or_default();
        let lock = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&lock);
        lock
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_lasts_while_it_is_used_and_others_are_removed() {
        let (mut locks, ledger) = (SegmentLocks::default(), archive::fixtures::ledger(1));
        let used = locks.of(&ledger, SegmentNumber(0));
        (1..100).for_each(|number| drop(locks.of(&ledger, SegmentNumber(number))));
        assert!(Arc::ptr_eq(&used, &locks.of(&ledger, SegmentNumber(0))));
        assert!(locks.locks.len() <= 4);
    }
}
