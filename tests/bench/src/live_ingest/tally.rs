//! What all cameras have sent, and how long the hub took to acknowledge it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Instant;

use serde::Serialize;
use wire::{LedgerId, RangeSet};

use crate::series::quantile;

#[derive(Default)]
pub(super) struct Tally {
    ledgers: BTreeMap<LedgerId, Unacked>,
    pub(super) sent_bytes: u64,
    pub(super) sent_segments: u64,
    pub(super) acked_segments: u64,
    fragments: Vec<Wait>,
    segments: Vec<Wait>,
}

/// Every entry is a segment, and its number is that of the segment.
#[derive(Default)]
struct Unacked {
    /// By segment and part: when its first frame arrived.
    fragments: BTreeMap<(u64, u32), Instant>,
    /// When each ended.
    segments: BTreeMap<u64, Instant>,
}

struct Wait {
    since: Instant,
    until: Instant,
}

pub(super) struct SentPart {
    pub(super) segment: u64,
    /// 0 is the header.
    pub(super) part: u32,
    pub(super) bytes: usize,
    pub(super) first_frame: Instant,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(super) struct Delays {
    pub(super) count: usize,
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
    pub(super) max_ms: f64,
}

impl Tally {
    pub(super) fn part_sent(&mut self, ledger: &LedgerId, sent: &SentPart) {
        self.sent_bytes += sent.bytes as u64;
        if sent.part > 0 {
            let unacked = self.ledgers.entry(ledger.clone()).or_default();
            unacked.fragments.insert((sent.segment, sent.part), sent.first_frame);
        }
    }

    pub(super) fn segment_sent(&mut self, ledger: &LedgerId, segment: u64, ended: Instant) {
        self.sent_segments += 1;
        self.ledgers.entry(ledger.clone()).or_default().segments.insert(segment, ended);
    }

    pub(super) fn parts_acked(&mut self, ledger: &LedgerId, segment: u64, parts: &RangeSet, until: Instant) {
        let Some(unacked) = self.ledgers.get_mut(ledger) else { return };
        let acked = unacked
            .fragments
            .extract_if(.., |(of, part), _| *of == segment && parts.contains((*part).into()));
        self.fragments.extend(acked.map(|(_, since)| Wait { since, until }));
    }

    /// That includes their fragments.
    pub(super) fn segments_acked(&mut self, ledger: &LedgerId, segments: &RangeSet, until: Instant) {
        let Some(unacked) = self.ledgers.get_mut(ledger) else { return };
        let acked = unacked.fragments.extract_if(.., |(of, _), _| segments.contains(*of));
        self.fragments.extend(acked.map(|(_, since)| Wait { since, until }));
        for (_, since) in unacked.segments.extract_if(.., |segment, _| segments.contains(*segment)) {
            self.acked_segments += 1;
            self.segments.push(Wait { since, until });
        }
    }

    pub(super) fn has_unacked_segment(&self, ledger: &LedgerId) -> bool {
        self.ledgers.get(ledger).is_some_and(|unacked| !unacked.segments.is_empty())
    }

    /// Of the fragments that began in this period, from their first frame.
    pub(super) fn fragment_delays(&self, period: &Range<Instant>) -> Delays {
        Delays::of(&self.fragments, period)
    }

    /// Of the segments that ended in this period, from their end.
    pub(super) fn segment_delays(&self, period: &Range<Instant>) -> Delays {
        Delays::of(&self.segments, period)
    }
}

impl Delays {
    fn of(waits: &[Wait], period: &Range<Instant>) -> Self {
        let waits = waits.iter().filter(|wait| period.contains(&wait.since));
        let mut ms: Vec<_> = waits.map(|wait| (wait.until - wait.since).as_secs_f64() * 1000.0).collect();
        let [p50_ms, p99_ms, max_ms] = [0.5, 0.99, 1.0].map(|share| quantile(&mut ms, share));
        Self { count: ms.len(), p50_ms, p99_ms, max_ms }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn ledger() -> LedgerId {
        LedgerId { origin: archive::random_origin_id(), stream: wire::StreamId::new("yard", "main").unwrap() }
    }

    #[test]
    fn a_fragment_counts_once_with_whichever_acknowledgement_comes_first() {
        let (mut tally, ledger, start) = (Tally::default(), ledger(), wire::clock::now());
        let at = |s| start + Duration::from_secs(s);
        for part in 0..3 {
            tally.part_sent(&ledger, &SentPart { segment: 0, part, bytes: 10, first_frame: at(0) });
        }
        tally.segment_sent(&ledger, 0, at(2));
        tally.parts_acked(&ledger, 0, &RangeSet::from(0..2), at(1));
        tally.parts_acked(&ledger, 1, &RangeSet::from(0..3), at(2));
        tally.segments_acked(&self::ledger(), &RangeSet::from(0..1), at(2));
        assert!(tally.has_unacked_segment(&ledger));
        tally.segments_acked(&ledger, &RangeSet::from(0..1), at(5));
        tally.segments_acked(&ledger, &RangeSet::from(0..1), at(6));
        assert_eq!(
            (tally.sent_bytes, tally.acked_segments, tally.has_unacked_segment(&ledger)),
            (30, 1, false)
        );
        let delays = Delays { count: 2, p50_ms: 1000.0, p99_ms: 5000.0, max_ms: 5000.0 };
        assert_eq!(tally.fragment_delays(&(at(0)..at(1))), delays);
        assert_eq!(tally.fragment_delays(&(at(1)..at(9))).count, 0);
        assert_eq!(tally.segment_delays(&(at(0)..at(3))).max_ms, 3000.0);
    }
}
