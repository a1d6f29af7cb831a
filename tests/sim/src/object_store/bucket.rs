//! The object store, and what somebody who has nothing else can read from it.

use std::collections::BTreeMap;

use archive::{LedgerUpdate, PackId};
use bytes::Bytes;
use wire::{LedgerId, RangeSet};

use super::site::SiteLedger;
use crate::time::Time;

#[derive(Clone, Debug)]
pub(super) struct IndexObject {
    pub(super) name: u64,
    pub(super) site: usize,
    pub(super) updates: Vec<(LedgerId, LedgerUpdate)>,
}

#[derive(Debug, Default)]
pub(super) struct Bucket {
    /// Files by seq.
    pub(super) packs: BTreeMap<PackId, BTreeMap<u64, Bytes>>,
    /// With the time from which listings find them.
    pub(super) index: Vec<(IndexObject, Time)>,
    pub(super) is_down: bool,
}

impl Bucket {
    /// The entries that can be read as they were recorded, with their footage, or that have expired. It shares no code with
    /// the nodes.
    pub(super) fn accounts_for(&self, ledger: &LedgerId, recorded: &SiteLedger) -> RangeSet {
        let all = self.index.iter().flat_map(|(object, _)| &object.updates);
        let mut updates: Vec<_> = all.filter(|(of, _)| of == ledger).map(|(_, update)| update).collect();
        updates.sort_by_key(|update| update.first);
        let (mut next, mut found) = (0, RangeSet::new());
        for update in updates {
            let originals = recorded.entries.iter().skip(update.first as usize).take(update.entries.len());
            if update.first > next || !originals.map(|entry| entry.bytes()).eq(&update.entries) {
                break;
            }
            let end = update.first + update.entries.len() as u64;
            next = next.max(end);
            (update.first..end)
                .filter(|seq| recorded.segment(*seq).is_none())
                .for_each(|seq| found.insert_one(seq));
            update.expired.iter().for_each(|range| found.insert(range.start..range.end));
            for pack in &update.packs {
                let file = |seq| self.packs.get(&pack.id)?.get(&seq);
                let named = pack.segments.iter().map(|segment| segment.seq).filter(|seq| *seq < next);
                named
                    .filter(|seq| file(*seq) == recorded.files.get(seq))
                    .for_each(|seq| found.insert_one(seq));
            }
        }
        found
    }
}
