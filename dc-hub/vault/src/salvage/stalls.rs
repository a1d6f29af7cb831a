//! Notices which unfinished segments have stopped growing. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use wire::{LedgerId, SegmentNumber, UnixMicros};

use crate::journal::JournaledSegment;

/// Segments that one look returns. A sender can put millions into the journal.
const DUE_MAX: usize = 256;

/// For each unfinished segment: how many parts it has, and since when.
#[derive(Debug)]
pub struct Stalls {
    patience: Duration,
    seen: BTreeMap<(LedgerId, SegmentNumber), Growth>,
}

/// What the last look has found of one segment.
#[derive(Clone, Copy, Debug)]
struct Growth {
    parts: usize,
    start: UnixMicros,
    grew: Instant,
    /// When it last grew or was due.
    waits_since: Instant,
}

impl Stalls {
    pub fn new(patience: Duration) -> Self {
        Self { patience, seen: BTreeMap::new() }
    }

    /// Returns those of `tails` that haven't grown for as long as the patience lasts. Their wait begins again, as does that of
    /// a segment that is left out of a look.
    pub fn due(
        &mut self,
        now: Instant,
        tails: impl IntoIterator<Item = JournaledSegment>,
    ) -> Vec<JournaledSegment> {
        let (before, mut due) = (std::mem::take(&mut self.seen), Vec::new());
        for tail in tails {
            let (name, parts) = ((tail.ledger.clone(), tail.segment), tail.fragments.len());
            let fresh = Growth { parts, start: tail.start, grew: now, waits_since: now };
            let mut growth = before.get(&name).copied().filter(|known| known.parts == parts).unwrap_or(fresh);
            if now.saturating_duration_since(growth.waits_since) >= self.patience && due.len() < DUE_MAX {
                due.push(tail);
                growth.waits_since = now;
            }
            self.seen.insert(name, growth);
        }
        due
    }

    /// Treats a segment as new, so that one which can't be salvaged doesn't keep the others waiting.
    pub fn postpone(&mut self, ledger: LedgerId, number: SegmentNumber) {
        self.seen.remove(&(ledger, number));
    }

    /// For how long each segment of the last look hasn't grown. The longest time comes first, and then the oldest footage.
    pub fn idle_times(&self, now: Instant) -> Vec<(LedgerId, SegmentNumber, Duration)> {
        let idle = |growth: &Growth| now.saturating_duration_since(growth.grew);
        let mut all = Vec::from_iter(&self.seen);
        all.sort_by_key(|(_, growth)| (Reverse(idle(growth)), growth.start));
        all.into_iter().map(|((ledger, number), growth)| (ledger.clone(), *number, idle(growth))).collect()
    }
}

#[cfg(test)]
mod tests {
    use archive::fixtures::{ledger, site};

    use super::*;
    use crate::journal::JournaledFragment;

    fn tail(number: u64, parts: u32) -> JournaledSegment {
        let (start, end) = (UnixMicros(0), UnixMicros(1));
        JournaledSegment {
            site: site(),
            ledger: ledger(1),
            segment: SegmentNumber(number),
            parts: (0..u64::from(parts)).into(),
            start,
            end,
            fragments: (0..parts).map(|part| JournaledFragment { part, start, end, key: true }).collect(),
        }
    }

    #[test]
    fn a_segment_is_due_once_it_has_not_grown_for_the_whole_patience() {
        let (mut stalls, began) = (Stalls::new(Duration::from_secs(20)), wire::clock::now());
        let mut due = |second, tails: &[(u64, u32)]| {
            let tails = tails.iter().map(|(number, parts)| tail(*number, *parts));
            Vec::from_iter(
                stalls.due(began + Duration::from_secs(second), tails).iter().map(|tail| tail.segment.0),
            )
        };
        assert!(due(0, &[(0, 5), (1, 1), (2, 1)]).is_empty());
        assert!(due(19, &[(0, 5), (1, 2)]).is_empty());
        assert_eq!(due(20, &[(0, 5), (1, 2), (2, 1)]), [0]);
        assert_eq!(due(39, &[(0, 5), (1, 2), (2, 1)]), [1]);
        assert_eq!(due(40, &[(0, 5), (1, 2), (2, 1)]), [0, 2]);
        let idle = stalls.idle_times(began + Duration::from_secs(50));
        let idle = Vec::from_iter(idle.iter().map(|(_, number, idle)| (number.0, idle.as_secs())));
        assert_eq!(idle, [(0, 50), (1, 31), (2, 30)], "being due is no growth");
    }

    #[test]
    fn a_flood_of_segments_is_returned_in_portions() {
        let (mut stalls, began) = (Stalls::new(Duration::from_secs(20)), wire::clock::now());
        let mut due = |second| {
            let all = (0..=DUE_MAX as u64).map(|number| tail(number, 1));
            stalls.due(began + Duration::from_secs(second), all).len()
        };
        assert_eq!([due(0), due(20), due(21)], [0, DUE_MAX, 1]);
    }
}
