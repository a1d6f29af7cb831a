//! What a site offers to the hub: ledgers with something left to send individually, all others as one
//! digest.
//!
//! A ledger moves from the digest to the individual ones when the hub reports it, or when it is in a bucket
//! in which the two sides differ. It never moves back in the same connection.

use std::collections::BTreeMap;

use super::owed::OwedEntries;
use super::settled::{DifferingBuckets, LedgerNameCodec, SettledLedgers, is_settled};
use crate::id::LedgerId;
use crate::policy::SessionPolicies;
use crate::proto;
use crate::range::{MESSAGE_RANGES_MAX, RangeSet};
use crate::session::ledger_summary::LedgerSummary;

/// Ledgers in one Offer message, to stay far below the frame limit.
const LEDGERS_MAX: usize = 1000;

/// The ledgers that the site believes to be equal at the hub, and the differences found so far.
#[derive(Debug)]
pub(super) struct SettledOffers {
    settled: BTreeMap<LedgerId, LedgerSummary>,
    /// Their heads at the beginning of the session, which are compared with the hub's.
    summary: SettledLedgers,
    differs: DifferingBuckets,
    /// The hub has reported differences and waits for an answer, even if it is empty.
    owed: bool,
}

impl SettledOffers {
    /// Returns the ledgers to offer individually, and all others. Ledgers whose footage stays at the site
    /// count as equal unless some is owed: their digest shows whether the hub has all entries.
    pub(super) fn new(
        ledgers: Vec<LedgerSummary>,
        policies: &SessionPolicies,
        owed: &OwedEntries,
    ) -> (Vec<LedgerSummary>, Self) {
        let withheld = |facts: &LedgerSummary| {
            policies.of(&facts.ledger).replicate.stays_at_site() && !owed.has_unacked(facts)
        };
        let equal =
            |facts: &LedgerSummary| facts.ended && (withheld(facts) || is_settled(facts.next, &facts.acked));
        let (settled, others): (Vec<_>, Vec<_>) = ledgers.into_iter().partition(equal);
        let mut summary = SettledLedgers::default();
        settled.iter().for_each(|facts| summary.insert(&facts.ledger, &facts.head));
        let settled = settled.into_iter().map(|facts| (facts.ledger.clone(), facts)).collect();
        (others, Self { settled, summary, differs: DifferingBuckets::default(), owed: false })
    }

    pub(super) fn contains(&self, ledger: &LedgerId) -> bool {
        self.settled.contains_key(ledger)
    }

    pub(super) fn get(&self, ledger: &LedgerId) -> Option<&LedgerSummary> {
        self.settled.get(ledger)
    }

    /// Footage was deleted at the site.
    pub(super) fn footage_deleted(&mut self, ledger: &LedgerId, seqs: &RangeSet) {
        if let Some(facts) = self.settled.get_mut(ledger) {
            facts.gone = facts.gone.union(seqs);
        }
    }

    /// Moves a ledger to the individual ones.
    pub(super) fn take(&mut self, ledger: &LedgerId) -> Option<LedgerSummary> {
        self.settled.remove(ledger)
    }

    /// The first messages of a connection.
    pub(super) fn initial_offers<'a>(
        &self,
        others: impl Iterator<Item = &'a LedgerSummary>,
    ) -> Vec<proto::Offer> {
        let mut offers = offers(others);
        if let Some(last) = offers.last_mut() {
            last.settled = Some(self.summary.digest().to_proto());
        }
        offers
    }

    /// The hub has a different digest for some bucket.
    pub(super) fn handle_split(&mut self, split: &proto::Split) {
        self.owed = true;
        self.differs.extend(self.summary.compare(split));
    }

    /// The next ledgers to offer individually, and the messages that offer them.
    pub(super) fn next_offers(&mut self) -> Option<(Vec<LedgerSummary>, Vec<proto::Offer>)> {
        if !std::mem::take(&mut self.owed) {
            return None;
        }
        let differs = std::mem::take(&mut self.differs);
        let found = self.settled.extract_if(.., |ledger, _| differs.offers(ledger)).map(|(_, facts)| facts);
        let found: Vec<_> = found.collect();
        let mut offers = offers(found.iter());
        if let Some(last) = offers.last_mut() {
            last.split = differs.split.into_iter().map(|bucket| bucket.to_proto()).collect();
        }
        Some((found, offers))
    }
}

/// Offers ledgers. The last message is marked as such.
fn offers<'a>(ledgers: impl Iterator<Item = &'a LedgerSummary>) -> Vec<proto::Offer> {
    let facts: Vec<_> = ledgers.collect();
    let one = |facts: &[&LedgerSummary]| {
        let mut names = LedgerNameCodec::default();
        let state = |facts: &&LedgerSummary| state_of(facts, names.write(&facts.ledger));
        proto::Offer { ledgers: facts.iter().map(state).collect(), ..Default::default() }
    };
    let mut offers = Vec::new();
    let mut first = 0;
    let mut ranges = 0;
    for (at, ledger) in facts.iter().enumerate() {
        ranges += ledger.gone.range_count();
        if at + 1 - first == LEDGERS_MAX || ranges >= MESSAGE_RANGES_MAX || at + 1 == facts.len() {
            offers.push(one(&facts[first..=at]));
            first = at + 1;
            ranges = 0;
        }
    }
    if offers.is_empty() {
        offers.push(proto::Offer::default());
    }
    if let Some(last) = offers.last_mut() {
        last.last = true;
    }
    offers
}

pub(super) fn state_of(facts: &LedgerSummary, name: proto::Ledger) -> proto::LedgerState {
    // The ledger's tombstones name the rest.
    let mut gone = facts.gone.to_proto();
    gone.truncate(MESSAGE_RANGES_MAX);
    proto::LedgerState {
        ledger: Some(name),
        floor: 0,
        next: facts.next.0,
        ended: facts.ended,
        gone,
        opened_us: facts.opened.0,
        ..Default::default()
    }
}
