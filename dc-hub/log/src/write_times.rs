//! Measures the duration of writes. Unfinished writes count as well, to detect a disk that hangs.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Unfinished writes, and the duration of the slowest finished one.
#[derive(Debug, Default)]
pub(crate) struct WriteTimes(Mutex<Writes>);

#[derive(Debug, Default)]
struct Writes {
    begun: BTreeMap<u64, Instant>,
    next: u64,
    slowest: Duration,
}

impl WriteTimes {
    pub(crate) fn of<T>(&self, write: impl FnOnce() -> T) -> T {
        let ticket = self.0.lock().begin(wire::clock::now());
        let done = write();
        self.0.lock().end(ticket, wire::clock::now());
        done
    }

    /// The duration of the slowest write since the last call, including unfinished ones.
    pub(crate) fn slowest(&self) -> Duration {
        self.0.lock().slowest(wire::clock::now())
    }

    /// For how long the oldest unfinished write has been waiting.
    pub(crate) fn waiting(&self) -> Duration {
        self.0.lock().waiting(wire::clock::now())
    }
}

impl Writes {
    fn begin(&mut self, now: Instant) -> u64 {
        self.next += 1;
        self.begun.insert(self.next, now);
        self.next
    }

    fn end(&mut self, ticket: u64, now: Instant) {
        if let Some(begun) = self.begun.remove(&ticket) {
            self.slowest = self.slowest.max(now.saturating_duration_since(begun));
        }
    }

    fn slowest(&mut self, now: Instant) -> Duration {
        std::mem::take(&mut self.slowest).max(self.waiting(now))
    }

    fn waiting(&self, now: Instant) -> Duration {
        self.begun.values().map(|begun| now.saturating_duration_since(*begun)).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: Duration = Duration::from_secs(1);

    #[test]
    fn the_slowest_write_includes_pending_writes_and_finished_ones_once() {
        let began = wire::clock::now();
        let mut writes = Writes::default();
        let slow = writes.begin(began);
        let quick = writes.begin(began + 3 * S);
        writes.end(quick, began + 4 * S);
        assert_eq!(writes.slowest(began + 4 * S), 4 * S);
        assert_eq!(writes.slowest(began + 5 * S), 5 * S);
        writes.end(slow, began + 6 * S);
        assert_eq!(writes.slowest(began + 9 * S), 6 * S);
        assert_eq!(writes.slowest(began + 9 * S), Duration::ZERO);
    }
}
