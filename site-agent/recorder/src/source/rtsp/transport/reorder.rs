//! Puts datagrams back into the order in which they were sent. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use bytes::Bytes;

/// How long a missing packet is waited for.
const WAIT_MAX: Duration = Duration::from_millis(200);
const WAITING_MAX: usize = 512;
/// A packet that is further back, or further ahead than [`WAITING_MAX`], begins a new sequence.
const LATE_MAX: i64 = 512;

#[derive(Default)]
pub(super) struct Reorder {
    /// The number that is due, without wraps.
    due: Option<i64>,
    waiting: BTreeMap<i64, (Instant, Bytes)>,
    ready: VecDeque<Bytes>,
    /// Packets in a row that came too late. Many of them are a sequence that has begun again a little earlier.
    late: Vec<Bytes>,
}

impl Reorder {
    pub(super) fn push(&mut self, sequence: u16, bytes: Bytes, now: Instant) {
        let due = *self.due.get_or_insert(sequence.into());
        let ahead = i64::from(sequence.wrapping_sub(due as u16).cast_signed());
        if (-LATE_MAX..0).contains(&ahead) && self.late.len() < 32 {
            return self.late.push(bytes);
        }
        let late = std::mem::take(&mut self.late);
        if (0..WAITING_MAX as i64).contains(&ahead) {
            self.waiting.insert(due + ahead, (now, bytes));
            return;
        }
        self.ready.extend(std::mem::take(&mut self.waiting).into_values().map(|(_, bytes)| bytes));
        self.ready.extend(late.into_iter().filter(|_| (-LATE_MAX..0).contains(&ahead)).chain([bytes]));
        self.due = Some(due + ahead + 1);
    }

    pub(super) fn pop(&mut self, now: Instant) -> Option<Bytes> {
        if let Some(bytes) = self.ready.pop_front() {
            return Some(bytes);
        }
        let first = self.waiting.first_entry()?;
        if Some(*first.key()) != self.due && now < first.get().0 + WAIT_MAX {
            return None;
        }
        self.due = Some(first.key() + 1);
        Some(first.remove().1)
    }

    /// When [`Self::pop`] gives up waiting.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.waiting.first_key_value().map(|(_, (since, _))| *since + WAIT_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One packet each 10 ms.
    fn reordered(sequences: impl IntoIterator<Item = u16>) -> Vec<u16> {
        let (mut reorder, mut now, mut out) = (Reorder::default(), wire::clock::now(), Vec::new());
        for sequence in sequences {
            now += Duration::from_millis(10);
            reorder.push(sequence, sequence.to_be_bytes().to_vec().into(), now);
            out.extend(std::iter::from_fn(|| reorder.pop(now)));
        }
        out.extend(std::iter::from_fn(|| reorder.pop(now + WAIT_MAX)));
        out.iter().map(|bytes| u16::from_be_bytes([bytes[0], bytes[1]])).collect()
    }

    #[test]
    fn swapped_and_doubled_packets_come_once_and_in_order() {
        assert_eq!(reordered([65_534, 0, 1, 65_535, 1, 3, 3, 2]), [65_534, 65_535, 0, 1, 2, 3]);
    }

    #[test]
    fn a_lost_packet_is_not_waited_for_long_and_is_dropped_if_it_comes_after_all() {
        let others = || [0].into_iter().chain(2..40);
        assert_eq!(reordered(others().chain([1, 40])), others().chain([40]).collect::<Vec<_>>());
    }

    #[test]
    fn a_sequence_that_begins_again_loses_nothing() {
        for start in [30_000, 900, 10] {
            let sent = || (990..1000).chain(start..start + 50);
            assert_eq!(reordered(sent()), sent().collect::<Vec<_>>());
        }
    }
}
