//! Notifies subscribers of applied entries: of each entry in order, or only of the newest state if they are
//! too slow.

use std::sync::Arc;

use decide::control::{ControlEvent, ControlState};
use tokio::sync::{broadcast, watch};

/// Entries that a subscriber may lag behind before it only gets the newest state. Each may hold a copy of the
/// state.
const LAG_MAX: usize = 64;

/// The state after an entry of the log.
#[derive(Clone, Debug)]
pub struct AppliedEntry {
    pub index: u64,
    pub state: Arc<ControlState>,
    /// The changes caused by the entry. Also empty if the command was refused, for the first item of a
    /// subscriber, and after skipped entries.
    pub events: Arc<[ControlEvent]>,
}

pub(crate) struct AppliedEntryFeed {
    newest: watch::Sender<Option<AppliedEntry>>,
    each: broadcast::Sender<AppliedEntry>,
    /// The state before the first entry.
    initial: Arc<ControlState>,
}

impl AppliedEntryFeed {
    pub(crate) fn new() -> Self {
        Self {
            newest: watch::Sender::default(),
            each: broadcast::Sender::new(LAG_MAX),
            initial: Arc::default(),
        }
    }

    pub(crate) fn publish(&self, applied: AppliedEntry) {
        self.newest.send_replace(Some(AppliedEntry { events: Arc::default(), ..applied.clone() }));
        // Nobody may follow.
        let _ = self.each.send(applied);
    }

    pub(crate) fn state(&self) -> Arc<ControlState> {
        self.newest.borrow().as_ref().map_or(&self.initial, |newest| &newest.state).clone()
    }

    pub(crate) fn follow(&self) -> LogSubscription {
        // In this order, entries applied in between are received twice, and skipped.
        let (each, newest) = (self.each.subscribe(), self.newest.subscribe());
        let jump = newest.borrow().clone();
        LogSubscription { each, newest, seen: None, jump }
    }
}

/// A subscription to applied entries.
pub struct LogSubscription {
    each: broadcast::Receiver<AppliedEntry>,
    newest: watch::Receiver<Option<AppliedEntry>>,
    seen: Option<u64>,
    /// The state to return first.
    jump: Option<AppliedEntry>,
}

impl LogSubscription {
    /// The next entry. The first item is the present state, if anything was applied. `None` when the log is
    /// closed.
    pub async fn next(&mut self) -> Option<AppliedEntry> {
        loop {
            match self.jump.take() {
                Some(newest) if self.is_new(&newest) => return Some(newest),
                _ => {}
            }
            match self.each.recv().await {
                Ok(applied) if self.is_new(&applied) => return Some(applied),
                Ok(_) => {}
                Err(broadcast::error::RecvError::Lagged(_)) => {
                    self.each = self.each.resubscribe();
                    self.jump = self.newest.borrow().clone();
                }
                Err(broadcast::error::RecvError::Closed) => return None,
            }
        }
    }

    /// Like [`Self::next`], but skips to the present state, without events. For subscribers that come in thousands.
    pub async fn latest(&mut self) -> Option<AppliedEntry> {
        loop {
            let newest = self.newest.borrow_and_update().clone();
            match newest {
                Some(newest) if self.is_new(&newest) => return Some(newest),
                _ => self.newest.changed().await.ok()?,
            }
        }
    }

    fn is_new(&mut self, applied: &AppliedEntry) -> bool {
        let new = self.seen.is_none_or(|seen| seen < applied.index);
        self.seen = self.seen.max(Some(applied.index));
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(index: u64) -> AppliedEntry {
        AppliedEntry { index, state: Arc::default(), events: Arc::default() }
    }

    #[tokio::test]
    async fn subscribers_get_every_update_or_the_newest_if_they_lag() {
        let feed = AppliedEntryFeed::new();
        feed.publish(applied(1));
        let mut follow = feed.follow();
        assert_eq!(follow.next().await.unwrap().index, 1, "first the state as it is");
        (2..5).for_each(|index| feed.publish(applied(index)));
        for index in 2..5 {
            assert_eq!(follow.next().await.unwrap().index, index);
        }
        (5..500).for_each(|index| feed.publish(applied(index)));
        assert_eq!(follow.next().await.unwrap().index, 499);
        feed.publish(applied(500));
        assert_eq!(follow.next().await.unwrap().index, 500, "and then each again");
        (501..504).for_each(|index| feed.publish(applied(index)));
        assert_eq!(follow.latest().await.unwrap().index, 503);
        drop(feed);
        assert!(follow.next().await.is_none());
    }

    /// Otherwise a subscriber that waits for a change spins until the node's peers have started.
    #[test]
    fn the_state_before_the_first_entry_does_not_appear_to_change() {
        let feed = AppliedEntryFeed::new();
        let before = feed.state();
        assert!(Arc::ptr_eq(&before, &feed.state()));
        feed.publish(applied(1));
        assert!(!Arc::ptr_eq(&before, &feed.state()));
    }
}
