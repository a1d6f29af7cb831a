//! The invariants of a hub with an object store.

use wire::{LedgerId, RangeSet};

use super::index::SiteIndex;
use super::world::{NODES, PromisedHold, SITES, StoreWorld};
use crate::violation::Invariant;

impl StoreWorld {
    /// Whatever a site has had acknowledged can be read from the store alone, unless it has expired.
    pub(super) fn check_acked(&mut self, site: usize, ledger: &LedgerId) {
        let recorded = &self.sites[site].ledgers[ledger];
        let lost = recorded.ever_acked.difference(&self.bucket.accounts_for(ledger, recorded));
        if !lost.is_empty() {
            self.violate(
                Invariant::Stored,
                format!("s{site} has {ledger} {lost:?} acked, which the store lacks"),
            );
        }
    }

    /// These expire now. No hold may have promised to keep them.
    pub(super) fn check_not_held(&mut self, site: usize, ledger: &LedgerId, seqs: &RangeSet) {
        let (now, of_site) = (self.wall(), &self.sites[site]);
        let mut cameras = self.names.cameras[site].iter();
        let Some(camera) = cameras.find(|id| id.as_str().ends_with(ledger.stream.camera())) else {
            unreachable!("{ledger} is of no camera")
        };
        let keeps = |PromisedHold { spec, certain_from }: &PromisedHold, seq: u64| {
            let late = certain_from.cameras.get(camera).copied().or(certain_from.other_cameras);
            let from = late.map_or(spec.from, |late| late.max(spec.from));
            let applies = now < spec.until
                && from < spec.to
                && (spec.cameras.is_empty() || spec.cameras.contains(camera));
            let segment = of_site.ledgers[ledger].segment(seq);
            applies && segment.is_some_and(|segment| segment.start_us < spec.to.0 && segment.end_us > from.0)
        };
        let broken = seqs
            .values()
            .find_map(|seq| Some((*of_site.holds.iter().find(|(_, hold)| keeps(hold, seq))?.0, seq)));
        if let Some((hold, seq)) = broken {
            self.violate(Invariant::Holds, format!("{ledger} {seq} of s{site} expires under hold {hold}"));
        }
    }

    pub(super) fn check_old_enough(&mut self, site: usize, ledger: &LedgerId, seqs: &RangeSet) {
        let (recorded, old_until) = (&self.sites[site].ledgers[ledger], self.wall() - self.retention);
        let is_young =
            |seq: &u64| recorded.segment(*seq).is_some_and(|segment| segment.end_us >= old_until.0);
        let young = seqs.values().find(is_young);
        if let Some(seq) = young {
            self.violate(Invariant::Retention, format!("{ledger} {seq} of s{site} expires too early"));
        }
    }

    pub(super) fn check_stays_expired(&mut self, node: usize, site: usize, ledger: &LedgerId) {
        let disks = &self.nodes[node].disks;
        let (Some(expired), Some(known)) =
            (disks.told_expired.get(ledger), disks.sites[site].ledgers.get(ledger))
        else {
            return;
        };
        let revived = expired.intersection(&known.record.held());
        if !revived.is_empty() {
            self.violate(
                Invariant::Indexes,
                format!("h{node} holds {ledger} {revived:?}, which has expired"),
            );
        }
    }

    /// Everything is stored and acknowledged, and all nodes know the same.
    pub(super) fn check_end(&mut self) {
        for site in 0..SITES {
            for ledger in Vec::from_iter(self.sites[site].ledgers.keys().cloned()) {
                self.check_acked(site, &ledger);
                let recorded = &self.sites[site].ledgers[&ledger];
                let left =
                    RangeSet::from(0..recorded.next()).difference(&recorded.acked).difference(&recorded.gone);
                if !left.is_empty() {
                    self.violate(
                        Invariant::Equal,
                        format!("s{site} still waits for the ack of {ledger} {left:?}"),
                    );
                }
            }
            let first = describe(&self.nodes[0].disks.sites[site]);
            for node in 0..NODES {
                let index = &self.nodes[node].disks.sites[site];
                let unstored = index.ledgers.iter().find(|(_, known)| {
                    known.record.has_unstored()
                        || !known.record.received().is_empty()
                        || !known.files.is_empty()
                });
                let (unstored, theirs) = (unstored.map(|(ledger, _)| ledger.clone()), describe(index));
                if let Some(ledger) = unstored {
                    self.violate(Invariant::Equal, format!("h{node} hasn't stored all of {ledger}"));
                }
                if theirs != first {
                    self.violate(Invariant::Indexes, format!("h0 has {first:?}, and h{node} {theirs:?}"));
                }
            }
        }
    }
}

/// A line for each ledger with entries.
fn describe(index: &SiteIndex) -> Vec<String> {
    let ledgers = index.ledgers.iter().filter(|(_, known)| known.record.next > 0);
    ledgers
        .map(|(ledger, known)| {
            let (record, packs) = (&known.record, known.packs.keys());
            let ranges = [record.held(), record.stored(), record.gone(), record.expired()];
            format!("{ledger}: {:?}, held, stored, gone, expired {ranges:?}, packs {packs:?}", record.head())
        })
        .collect()
}
