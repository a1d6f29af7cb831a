//! Decides which entries may leave the index. Pure: no clock, no disk.
//!
//! Guarantee: the entry of a segment goes only if its footage has been gone for [`PruningRules::margin`].

use std::collections::BTreeSet;
use std::time::Duration;

use archive::{LedgerRecord, PRUNED_RANGES_MAX};
use wire::clock::TrustedTime;
use wire::{RangeSet, SiteId, UnixMicros};

/// The default of [`PruningRules::margin`].
pub const PRUNING_MARGIN: Duration = Duration::from_secs(2 * 24 * 3600);

/// The rules for removing entries from the index once their footage is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PruningRules {
    /// Entries stay for at least this long after their footage has gone, and about twice as long at most.
    pub margin: Duration,
    pub owed: OwedLedgers,
}

/// The ledgers whose entries stay until the other side has acknowledged them, or a later one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwedLedgers {
    /// No entries are owed, as at a site without a hub.
    None,
    /// All entries are owed, as at a site with a hub.
    All,
    /// A hub node owes the ledgers that it has written itself for these sites, which another node keeps.
    WrittenFor(BTreeSet<SiteId>),
}

impl OwedLedgers {
    fn contains(&self, record: &LedgerRecord) -> bool {
        match self {
            Self::None => false,
            Self::All => true,
            Self::WrittenFor(sites) => {
                record.is_written_here() && record.site().is_ok_and(|site| sites.contains(&site))
            }
        }
    }
}

/// Returns whether it is time to prune a ledger by its mark, and to mark it anew.
pub(crate) fn is_due(record: &LedgerRecord, rules: &PruningRules, now: TrustedTime) -> bool {
    let now = now.get();
    match &record.pruning_mark {
        // A mark from the future was made by a wrong clock.
        Some(mark) => mark.at_us > now.0 || now.since(UnixMicros(mark.at_us)) >= rules.margin,
        None => record.next > 0 && !record.is_wholly_pruned(),
    }
}

/// What [`Candidates::judge`] has to know about an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryFacts {
    Segment {
        under_hold: bool,
        awaits_deletion: bool,
    },
    Tombstone,
    TypedEvent {
        under_hold: bool,
        is_indexed: bool,
    },
    /// A gap or another event. It has expired if footage of its time would have been deleted by now.
    Other {
        under_hold: bool,
        has_expired: bool,
    },
}

/// Whether an entry is pruned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Goes,
    Stays,
    /// The entry stays, and so do those that follow, up to the next whose footage is gone.
    StaysWithFollowing,
}

/// The entries of a ledger that may be pruned, as far as its record tells.
pub(crate) struct Candidates {
    /// No entry is pruned from this seq on.
    until: u64,
    /// The entries whose footage has been gone for longer than the margin, and is known to be gone wherever that matters.
    gone: RangeSet,
    pruned: RangeSet,
}

impl Candidates {
    pub(crate) fn of(record: &LedgerRecord, rules: &PruningRules, now: TrustedTime, has_store: bool) -> Self {
        let is_past_margin = |at: UnixMicros| now.has_reached(at + rules.margin);
        let mark = record.pruning_mark.as_ref().filter(|mark| is_past_margin(UnixMicros(mark.at_us)));
        // A quarantined ledger is evidence of what went wrong.
        let mark = mark.filter(|_| record.has_extents() && record.quarantined.is_empty());
        let mut until = mark.map_or(0, |mark| mark.next).min(record.events_indexed);
        let mut gone = mark.map(|mark| RangeSet::from_proto(&mark.gone_ranges)).unwrap_or_default();
        gone = gone.intersection(&record.gone());
        for needed in [record.present(), record.damaged(), record.elsewhere()] {
            gone = gone.difference(&needed);
        }
        if rules.owed.contains(record) {
            until = until.min(record.acked_end());
        }
        if has_store {
            until = until.min(record.in_store.next);
            gone = gone.intersection(&record.prunable_in_store());
        }
        Self { until, gone, pruned: record.pruned() }
    }

    /// Returns the first consecutive entries from `from` on that are worth reading.
    pub(crate) fn next_range(&self, from: u64) -> Option<std::ops::Range<u64>> {
        RangeSet::from(from..self.until.max(from)).difference(&self.pruned).iter().next()
    }

    /// Returns the next seq whose footage is gone, or `u64::MAX` if there is none. Reading goes on there after
    /// [`Verdict::StaysWithFollowing`].
    pub(crate) fn next_gone(&self, after: u64) -> u64 {
        let later = self.gone.iter().find(|range| range.end > after + 1);
        later.map_or(u64::MAX, |range| range.start.max(after + 1))
    }

    /// Decides whether the entry `seq` is pruned. `follows` says that the entry before it is pruned in the same step.
    pub(crate) fn judge(&self, seq: u64, facts: EntryFacts, follows: bool) -> Verdict {
        let is_gone = self.gone.contains(seq);
        let adjoins = follows || seq == 0 || self.pruned.contains(seq - 1);
        let is_within_range_limit = adjoins || self.pruned.range_count() < PRUNED_RANGES_MAX;
        let goes = match facts {
            EntryFacts::Segment { .. } if !is_gone => return Verdict::StaysWithFollowing,
            EntryFacts::Segment { under_hold, awaits_deletion } => !under_hold && !awaits_deletion,
            // Tombstones lie between entries of later times. Pruned alone, each would be a range of its own.
            EntryFacts::Tombstone => adjoins,
            EntryFacts::TypedEvent { under_hold: true, .. } | EntryFacts::Other { under_hold: true, .. } => {
                false
            }
            EntryFacts::TypedEvent { is_indexed: true, .. }
            | EntryFacts::Other { has_expired: false, .. }
                if !is_gone =>
            {
                return Verdict::StaysWithFollowing;
            }
            EntryFacts::TypedEvent { is_indexed, .. } => !is_indexed,
            EntryFacts::Other { .. } => true,
        };
        if goes && is_within_range_limit { Verdict::Goes } else { Verdict::Stays }
    }
}
