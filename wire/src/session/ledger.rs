//! The state of one ledger in a site's session: what the hub has, what is being sent, what is missing.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use crate::id::{SegmentNumber, Seq};
use crate::policy::{ReplicationMode, StreamPolicy};
use crate::range::RangeSet;
use crate::session::ledger_summary::{LedgerSummary, LivePart};

#[derive(Debug)]
pub(super) struct Ledger {
    pub(super) facts: LedgerSummary,
    pub(super) policy: StreamPolicy,
    /// Entries that the hub has, or that were sent in this connection.
    pub(super) entries_sent: u64,
    pub(super) acked: RangeSet,
    /// Entries that the hub has on one node, and will acknowledge once they are in its object store.
    pub(super) received: RangeSet,
    /// Entries whose footage was sent completely in this connection.
    pub(super) sent: RangeSet,
    pub(super) under_way: RangeSet,
    /// Entries whose footage the hub has requested but doesn't have yet.
    pub(super) requested: RangeSet,
    /// Entries around events that the hub hasn't acknowledged.
    pub(super) owed: RangeSet,
    /// The entries in `under_way` that are being sent because the hub requested them.
    pub(super) requested_under_way: RangeSet,
    /// The entries in `under_way` that have to be sent once more afterwards.
    pub(super) send_again: RangeSet,
    /// For each segment that is neither acknowledged nor received: the parts that the hub has, that were sent,
    /// or that are queued.
    pub(super) parts: BTreeMap<SegmentNumber, RangeSet>,
    /// The entries of committed segments that are neither acknowledged nor received, to find them after a Resend
    /// or when the live queue is dropped.
    pub(super) seqs: BTreeMap<SegmentNumber, Seq>,
    /// Segments of which nothing more is to be sent: they have arrived, or were sent as backlog without any live part.
    pub(super) sent_whole: RangeSet,
    /// How often the hub has discarded a segment's parts in this connection.
    pub(super) resends: BTreeMap<SegmentNumber, u32>,
    pub(super) live: VecDeque<LivePart>,
    pub(super) quarantined: bool,
    /// The hub has listed other entries under this ledger's name, so its acknowledgements aren't about these.
    pub(super) differs: bool,
}

impl Ledger {
    pub(super) fn new(facts: LedgerSummary, policy: StreamPolicy) -> Self {
        Self {
            policy,
            requested: RangeSet::new(),
            owed: RangeSet::new(),
            requested_under_way: RangeSet::new(),
            entries_sent: 0,
            acked: facts.acked.clone(),
            received: RangeSet::new(),
            facts,
            sent: RangeSet::new(),
            under_way: RangeSet::new(),
            send_again: RangeSet::new(),
            parts: BTreeMap::new(),
            seqs: BTreeMap::new(),
            sent_whole: RangeSet::new(),
            resends: BTreeMap::new(),
            live: VecDeque::new(),
            quarantined: false,
            differs: false,
        }
    }

    /// The footage of this entry has to be sent send_again.
    pub(super) fn mark_unsent(&mut self, seq: Seq) {
        self.sent.remove(seq.0..seq.0 + 1);
        if self.under_way.contains(seq.0) {
            self.send_again.insert_one(seq.0);
        }
    }

    /// The hub has these entries completely. Forgets what was kept to send them, so that it doesn't grow while
    /// acknowledgements wait for the object store.
    pub(super) fn forget_arrived(&mut self, seqs: &RangeSet) {
        seqs.iter().for_each(|range| self.sent.remove(range));
        let has_arrived =
            |_: &SegmentNumber, seq: &mut Seq| self.acked.contains(seq.0) || self.received.contains(seq.0);
        for (number, _) in self.seqs.extract_if(.., has_arrived) {
            self.parts.remove(&number);
            self.resends.remove(&number);
            // A backlog job that has already begun may still ask which parts are missing.
            self.sent_whole.insert_one(number.0);
        }
    }

    /// The hub requests the footage of these entries.
    pub(super) fn request(&mut self, seqs: &RangeSet) {
        if self.policy.replicate != ReplicationMode::Never {
            let to_come = RangeSet::from(self.facts.next.0..u64::MAX);
            let more = seqs.difference(&to_come).difference(&self.acked).difference(&self.facts.gone);
            self.requested = self.requested.union(&more);
        }
    }

    /// Returns the entries that weren't owed before. Other policies than `Events` owe nothing.
    pub(super) fn owe(&mut self, seqs: &RangeSet) -> RangeSet {
        if self.policy.replicate != ReplicationMode::Events {
            return RangeSet::new();
        }
        let new = seqs.difference(&self.acked).difference(&self.facts.gone).difference(&self.owed);
        self.owed = self.owed.union(&new);
        new
    }

    /// The first requested entry that can be sent now.
    pub(super) fn next_requested(&self) -> Option<u64> {
        if self.quarantined || self.requested.is_empty() {
            return None;
        }
        self.requested
            .difference(&self.received)
            .difference(&self.sent)
            .difference(&self.under_way)
            .first()
            .filter(|seq| *seq < self.entries_sent)
    }

    /// The entries that are not acknowledged and not deleted.
    pub(super) fn unacked(&self) -> RangeSet {
        let all = match self.policy.replicate.stays_at_site() {
            false => RangeSet::from(0..self.facts.next.0),
            true => {
                self.requested.union(&self.owed).union(&RangeSet::from(self.entries_sent..self.facts.next.0))
            }
        };
        all.difference(&self.acked).difference(&self.facts.gone)
    }

    /// May backlog be sent now, without a request?
    fn may_send_backlog(&self, window: bool) -> bool {
        let now = match self.policy.replicate {
            ReplicationMode::Live | ReplicationMode::Events => true,
            ReplicationMode::Scheduled => window,
            ReplicationMode::OnDemand | ReplicationMode::Never => false,
        };
        now && !self.quarantined
    }

    /// Entries for which nothing is left to be sent.
    fn settled(&self) -> [&RangeSet; 5] {
        [&self.acked, &self.received, &self.facts.gone, &self.sent, &self.under_way]
    }

    /// Should the footage of this entry be sent now, without a request?
    pub(super) fn is_backlog(&self, seq: u64, window: bool) -> bool {
        self.may_send_backlog(window)
            && seq < self.entries_sent
            && (self.policy.replicate != ReplicationMode::Events || self.owed.contains(seq))
            && !self.settled().iter().any(|set| set.contains(seq))
    }

    /// The first entry whose footage should be sent now, without a request.
    pub(super) fn next_backlog(&self, window: bool) -> Option<u64> {
        if !self.may_send_backlog(window) {
            return None;
        }
        match self.policy.replicate {
            ReplicationMode::Events => self.owed.iter().find_map(|seqs| self.first_unsettled(seqs)),
            _ => self.first_unsettled(0..u64::MAX),
        }
    }

    /// The first entry of the backlog whose segment has been sent in part.
    pub(super) fn next_begun(&self, window: bool) -> Option<u64> {
        let begun = self.parts.iter().filter(|(_, parts)| !parts.is_empty());
        begun
            .filter_map(|(number, _)| Some(self.seqs.get(number)?.0))
            .find(|seq| self.is_backlog(*seq, window))
    }

    fn first_unsettled(&self, seqs: Range<u64>) -> Option<u64> {
        let mut from = seqs.start;
        // The sets have few gaps, so this looks at a few ranges, not at each entry.
        'search: while from < self.entries_sent.min(seqs.end) {
            for set in self.settled() {
                if let Some(end) = set.end_of(from) {
                    from = end;
                    continue 'search;
                }
            }
            return Some(from);
        }
        None
    }

    /// Drops the live queue. What was in it is sent as backlog.
    pub(super) fn drop_live_queue(&mut self) {
        let mut dropped = BTreeSet::new();
        for part in self.live.drain(..) {
            if let Some(parts) = self.parts.get_mut(&part.segment) {
                parts.remove(u64::from(part.part)..u64::from(part.part) + 1);
            }
            dropped.insert(part.segment);
        }
        for number in dropped {
            if let Some(seq) = self.seqs.get(&number).copied() {
                self.mark_unsent(seq);
            }
        }
    }
}
