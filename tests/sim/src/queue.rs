//! The scheduler's deterministic event queue.
//!
//! Events of one instant happen in the order in which they were scheduled.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::time::Time;

/// Time, sequence number and slot of an event. Reversed, because `BinaryHeap` is a max-heap.
type HeapKey = Reverse<(Time, u64, usize)>;

#[derive(Debug)]
pub struct Queue<E> {
    // Events are stored outside the heap to keep its items cheap to move.
    heap: BinaryHeap<HeapKey>,
    waiting: Vec<Option<E>>,
    free: Vec<usize>,
    scheduled: u64,
}

impl<E> Default for Queue<E> {
    fn default() -> Self {
        Self { heap: BinaryHeap::new(), waiting: Vec::new(), free: Vec::new(), scheduled: 0 }
    }
}

impl<E> Queue<E> {
    /// Schedules `event` for `at`.
    pub fn put(&mut self, at: Time, event: E) {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.waiting.push(None);
            self.waiting.len() - 1
        });
        self.waiting[slot] = Some(event);
        self.heap.push(Reverse((at, self.scheduled, slot)));
        self.scheduled += 1;
    }

    /// Removes and returns the earliest event.
    pub fn take(&mut self) -> Option<(Time, E)> {
        let Reverse((at, _, slot)) = self.heap.pop()?;
        self.free.push(slot);
        self.waiting[slot].take().map(|event| (at, event))
    }

    /// Likewise, unless it comes after `now`.
    pub fn take_until(&mut self, now: Time) -> Option<(Time, E)> {
        self.heap.peek().filter(|Reverse((at, ..))| *at <= now)?;
        self.take()
    }

    pub fn len(&self) -> usize {
        self.heap.len()
    }

    pub fn is_empty(&self) -> bool {
        self.heap.is_empty()
    }

    /// Total number of events ever scheduled.
    pub fn scheduled(&self) -> u64 {
        self.scheduled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_then_by_insertion() {
        let mut queue = Queue::default();
        for (at, event) in [(5, 'c'), (1, 'a'), (5, 'd'), (3, 'b')] {
            queue.put(Time(at), event);
        }
        let order: String = std::iter::from_fn(|| queue.take().map(|(_, event)| event)).collect();
        assert_eq!(order, "abcd");
    }
}
