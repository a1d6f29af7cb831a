//! Lists the backlog that goes first on a line which may never carry all of it. Pure.

use std::cmp::Reverse;

use wire::Seq;
use wire::session::site::{OwedEntries, Precedence, PreferredSegment};

use super::plan::PendingSegments;
use crate::line::ContendingStreams;

/// More than a thin line carries between two forecasts.
const PREFERRED_MAX: usize = 1024;

/// Held footage comes first. Then comes what is missing of the smallest streams, so that the hub has some picture of every moment,
/// and then the footage around events, beginning with the latest.
pub(crate) fn preferred_backlog(
    mut waiting: Vec<PendingSegments>,
    streams: &ContendingStreams,
    around_events: [&OwedEntries; 2],
) -> Vec<PreferredSegment> {
    if streams.is_empty() {
        return Vec::new();
    }
    // A closed window would keep these on the list, and others off it.
    waiting.retain(|one| !one.scheduled);
    waiting.sort_by_key(|one| (one.start, Reverse(one.priority)));
    let held = waiting.iter().filter(|one| one.is_held).flat_map(|one| entries(one, Precedence::Held));
    let smallest = waiting.iter().filter(|one| streams.get(&one.ledger.stream) == Some(&true));
    let smallest = smallest.flat_map(|one| entries(one, Precedence::Preferred));
    let eventful = waiting.iter().rev().flat_map(|one| {
        let sets = around_events.map(|entries| entries.of(&one.ledger));
        let has_any = sets.iter().any(|set| !set.is_empty());
        let seqs = (one.seq.0..=one.last.0).rev().take_while(move |_| has_any);
        seqs.filter(move |seq| sets.iter().any(|set| set.contains(*seq)))
            .map(move |seq| entry(one, seq, Precedence::Preferred))
    });
    held.chain(smallest).chain(eventful).take(PREFERRED_MAX).collect()
}

fn entries(one: &PendingSegments, precedence: Precedence) -> impl Iterator<Item = PreferredSegment> {
    (one.seq.0..=one.last.0).map(move |seq| entry(one, seq, precedence))
}

fn entry(one: &PendingSegments, seq: u64, precedence: Precedence) -> PreferredSegment {
    PreferredSegment { ledger: one.ledger.clone(), seq: Seq(seq), precedence }
}

#[cfg(test)]
mod tests {
    use wire::{LedgerId, OriginId, UnixMicros};

    use super::*;

    fn pending(stream: &str, first: u32, last: u32) -> PendingSegments {
        PendingSegments {
            ledger: LedgerId { origin: OriginId([1; 16]), stream: stream.parse().unwrap() },
            seq: Seq(first.into()),
            last: Seq(last.into()),
            segments: (last - first + 1).into(),
            priority: 100,
            scheduled: false,
            ended: false,
            start: UnixMicros(first.into()),
            end: UnixMicros((last + 1).into()),
            bytes: 1,
            expires: None,
            is_held: false,
        }
    }

    #[test]
    fn holds_come_before_the_smallest_streams_and_those_before_the_latest_events() {
        let held = PendingSegments { is_held: true, ..pending("b/main", 70, 70) };
        let waiting =
            vec![pending("a/main", 0, 49), pending("a/main", 50, 50), pending("a/sub", 60, 61), held];
        let mut events = OwedEntries::default();
        events.insert(&waiting[0].ledger, 7..8);
        events.insert(&waiting[0].ledger, 49..55);
        let order = |streams: &ContendingStreams| -> Vec<u64> {
            let preferred = preferred_backlog(waiting.clone(), streams, [&events, &OwedEntries::default()]);
            preferred.iter().map(|one| one.seq.0).collect()
        };
        assert_eq!(order(&[("a/sub".parse().unwrap(), true)].into()), [70, 60, 61, 50, 49, 7]);
        assert!(order(&ContendingStreams::new()).is_empty(), "a line with room keeps the forecast's order");
    }
}
