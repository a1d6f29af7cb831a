//! Notices that a hub node reads packets more slowly than they arrive.
//!
//! They then wait in the kernel, while the threads that read them are woken on time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The packets of a backlog that has lasted this long are dropped. Their senders have repeated them by then, so reading both would
/// only make it grow, and an old heartbeat hides a recorder's death.
const AGE_MAX: Duration = Duration::from_secs(1);

/// Since when one socket's queue hasn't been empty. Clones share that.
#[derive(Clone, Debug, Default)]
pub(super) struct Backlog(Arc<Mutex<Option<Instant>>>);

impl Backlog {
    /// Notes a read, after which the queue `is_empty` or not. Returns whether to drop the packets that it has brought.
    pub(super) fn handle_read(&self, now: Instant, is_empty: bool) -> bool {
        let mut since = self.0.lock();
        let began = since.unwrap_or(now);
        *since = (!is_empty).then_some(began);
        !is_empty && now.saturating_duration_since(began) >= AGE_MAX
    }

    /// No packet has waited for longer than this.
    fn age(&self, now: Instant) -> Duration {
        self.0.lock().map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }
}

/// The backlogs of all of a node's lanes. It doesn't keep their sockets open.
#[derive(Clone, Debug, Default)]
pub struct Backlogs(pub(super) Vec<Backlog>);

impl Backlogs {
    /// For how long the lane that is furthest behind has had packets waiting.
    pub fn age(&self, now: Instant) -> Duration {
        self.0.iter().map(|lane| lane.age(now)).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queue_that_is_never_empty_for_a_second_is_dropped_until_it_is() {
        let (lane, began) = (Backlog::default(), crate::clock::now());
        let all = Backlogs(vec![Backlog::default(), lane.clone()]);
        let read = |at_ms, is_empty| {
            let now = began + Duration::from_millis(at_ms);
            (lane.handle_read(now, is_empty), all.age(now).as_millis())
        };
        assert_eq!(
            [read(0, false), read(900, false), read(950, true)],
            [(false, 0), (false, 900), (false, 0)]
        );
        assert_eq!([read(5000, false), read(6000, false)], [(false, 0), (true, 1000)]);
        assert_eq!([read(6010, false), read(6020, true)], [(true, 1010), (false, 0)]);
    }
}
