//! Messages that wait to be sent to one node. Old messages are dropped, since a late heartbeat would be
//! misleading.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;
use wire::limits::WAITING_REPORTS;

/// More than a second of the reports about the most sites.
const WAITING_MAX: usize = WAITING_REPORTS.max;
/// Two heartbeats: by then there is a newer one.
const AGE_MAX: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Outbox {
    waiting: Mutex<VecDeque<(Instant, Bytes)>>,
    more: Notify,
}

impl Outbox {
    pub(super) fn put(&self, now: Instant, cast: Bytes) {
        let mut waiting = self.waiting.lock();
        while waiting.front().is_some_and(|(since, _)| *since + AGE_MAX < now) {
            waiting.pop_front();
        }
        if waiting.len() == WAITING_MAX {
            WAITING_REPORTS.note_reached();
            waiting.pop_front();
        }
        waiting.push_back((now, cast));
        drop(waiting);
        self.more.notify_one();
    }

    /// The oldest message that is not outdated.
    pub(super) fn take(&self, now: Instant) -> Option<Bytes> {
        let mut waiting = self.waiting.lock();
        while let Some((since, cast)) = waiting.pop_front() {
            if now.saturating_duration_since(since) <= AGE_MAX {
                return Some(cast);
            }
        }
        None
    }

    pub(super) async fn next(&self) -> Bytes {
        loop {
            if let Some(cast) = self.take(wire::clock::now()) {
                return cast;
            }
            self.more.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_messages_are_evicted_and_stale_ones_not_sent() {
        let (outbox, start) = (Outbox::default(), wire::clock::now());
        for n in 0..WAITING_MAX + 2 {
            outbox.put(start, n.to_string().into());
        }
        assert!(WAITING_REPORTS.was_reached());
        assert_eq!(outbox.take(start).unwrap(), "2");
        outbox.put(start + AGE_MAX, "new".into());
        let late = start + AGE_MAX + Duration::from_millis(1);
        assert_eq!(outbox.take(late).unwrap(), "new");
        assert!(outbox.take(late).is_none());
    }
}
