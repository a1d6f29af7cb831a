//! The object store, and what somebody who has nothing else can read from it.

use std::collections::BTreeMap;

use archive::{LedgerUpdate, Pack};
use bytes::Bytes;
use store::Keyring;
use wire::{LedgerId, RangeSet, UnixMicros};

use super::site::SiteLedger;
use crate::time::Time;

pub(super) const PACKS: &str = "packs/";
pub(super) const INDEX: &str = "index/";

pub(super) struct Object {
    pub(super) bytes: Bytes,
    pub(super) modified: UnixMicros,
    pub(super) listed_from: Time,
}

/// What an index object says.
pub(super) struct Said {
    pub(super) site: usize,
    pub(super) updates: Vec<(LedgerId, LedgerUpdate)>,
}

pub(super) struct Bucket {
    pub(super) keyring: Keyring,
    pub(super) objects: BTreeMap<String, Object>,
    pub(super) index: BTreeMap<String, Said>,
    pub(super) is_down_until: Time,
}

impl Said {
    pub(super) fn expires(&self) -> bool {
        self.updates.iter().any(|(_, update)| !update.expired.is_empty())
    }
}

impl Bucket {
    pub(super) fn new(keyring: Keyring) -> Self {
        Self { keyring, objects: BTreeMap::new(), index: BTreeMap::new(), is_down_until: Time::ZERO }
    }

    pub(super) fn updates<'a>(&'a self, ledger: &'a LedgerId) -> impl Iterator<Item = &'a LedgerUpdate> {
        let all = self.index.values().flat_map(|said| &said.updates);
        all.filter(move |(of, _)| of == ledger).map(|(_, update)| update)
    }

    pub(super) fn expired(&self, ledger: &LedgerId) -> RangeSet {
        self.updates(ledger).flat_map(|update| &update.expired).map(|range| range.start..range.end).collect()
    }

    /// A pack's name ends with its id.
    pub(super) fn has(&self, pack: &Pack) -> bool {
        let id = pack.id.to_string();
        self.objects
            .iter()
            .any(|(name, object)| name.ends_with(&id) && object.bytes.len() as u64 == pack.bytes)
    }

    /// The entries that are there as they were recorded, with their packs, or that have expired. It shares only the objects'
    /// encoding with the nodes.
    pub(super) fn accounts_for(&self, ledger: &LedgerId, recorded: &SiteLedger) -> RangeSet {
        let mut updates: Vec<_> = self.updates(ledger).collect();
        updates.sort_by_key(|update| update.first);
        let (mut next, mut found) = (0, self.expired(ledger));
        for update in &updates {
            let originals = recorded.entries.iter().skip(update.first as usize).take(update.entries.len());
            if update.first > next || !originals.map(|entry| entry.bytes()).eq(&update.entries) {
                break;
            }
            next = next.max(update.first + update.entries.len() as u64);
        }
        (0..next).filter(|seq| recorded.segment(*seq).is_none()).for_each(|seq| found.insert_one(seq));
        for pack in updates.iter().flat_map(|update| &update.packs) {
            if !pack.seqs().difference(&found).is_empty() && self.has(pack) {
                found = found.union(&pack.seqs());
            }
        }
        found.intersection(&(0..next).into())
    }
}
