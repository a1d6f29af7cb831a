//! The object store, and what somebody who has nothing else can read from it.

use std::collections::BTreeMap;

use archive::{LedgerUpdate, Pack};
use bytes::Bytes;
use store::{IndexObject, Keyring, Listed, StoreError};
use wire::{LedgerId, RangeSet, UnixMicros};

use super::event::{Answer, Request};
use super::site::SiteLedger;
use super::world::{LATE_MAX, StoreWorld};
use crate::mutant::Mutant;
use crate::reach::State;
use crate::time::Time;
use crate::violation::Invariant;

pub(super) const PACKS: &str = "packs/";
const INDEX: &str = "index/";

struct Object {
    bytes: Bytes,
    modified: UnixMicros,
    listed_from: Time,
}

/// What an index object says.
pub(super) struct Said {
    site: usize,
    pub(super) updates: Vec<(LedgerId, LedgerUpdate)>,
}

pub(super) struct Bucket {
    pub(super) keyring: Keyring,
    objects: BTreeMap<String, Object>,
    index: BTreeMap<String, Said>,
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

    fn updates<'a>(&'a self, ledger: &'a LedgerId) -> impl Iterator<Item = &'a LedgerUpdate> {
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

impl StoreWorld {
    /// `None` if the request doesn't upload an index object.
    pub(super) fn said_by(&self, request: &Request) -> Option<Said> {
        let Request::Put(name, bytes) = request else { return None };
        let object =
            IndexObject::open(&self.bucket.keyring, name.starts_with(INDEX).then_some(name)?, bytes).ok()?;
        let site = self.sites.iter().position(|site| site.name.as_str() == object.site)?;
        let of_ledger =
            |update: LedgerUpdate| Some((LedgerId::from_proto(update.ledger.as_ref()).ok()?, update));
        Some(Said { site, updates: object.ledgers.into_iter().filter_map(of_ledger).collect() })
    }

    pub(super) fn serve(&mut self, from: usize, request: Request) -> Result<Answer, StoreError> {
        let said = self.said_by(&request);
        let hides_expiry = self.mutant == Some(Mutant::HiddenExpiry) && from == 0;
        let is_hidden =
            |name: &String| hides_expiry && self.bucket.index.get(name).is_some_and(Said::expires);
        match request {
            Request::Put(name, bytes) => self.put(from, name, bytes, said),
            Request::Delete(name) => {
                self.log_line(|| format!("h{from} deletes {name}"));
                self.bucket.objects.remove(&name);
                self.bucket.index.remove(&name);
                self.check_all_acked();
            }
            Request::Get(name, range) => {
                let object = self.bucket.objects.get(&name).filter(|_| !is_hidden(&name));
                let bytes = &object.ok_or(StoreError::NotFound(name))?.bytes;
                let within = |at: u64| bytes.len().min(at as usize);
                let range = range.map_or(0..bytes.len(), |range| within(range.start)..within(range.end));
                return Ok(Answer { bytes: bytes.slice(range), ..Answer::default() });
            }
            Request::List(prefix) => {
                let all = self
                    .bucket
                    .objects
                    .range(prefix.clone()..)
                    .take_while(|(name, _)| name.starts_with(&prefix));
                let listed = all
                    .filter(|(name, object)| object.listed_from <= self.now && !is_hidden(name))
                    .map(|(name, object)| Listed {
                        name: name.clone(),
                        bytes: object.bytes.len() as u64,
                        modified: object.modified,
                    });
                return Ok(Answer { listed: listed.collect(), ..Answer::default() });
            }
        }
        Ok(Answer::default())
    }

    fn put(&mut self, from: usize, mut name: String, bytes: Bytes, said: Option<Said>) {
        let mut listed_from = self.now;
        if let Some(said) = said {
            self.log_line(|| format!("h{from} puts {name}: {}", describe(&said)));
            said.updates.iter().for_each(|(ledger, update)| self.observe(said.site, ledger, update));
            listed_from = self.now + self.lateness(60, LATE_MAX).unwrap_or_default();
            self.bucket.index.insert(name.clone(), said);
        }
        if self.mutant == Some(Mutant::ShortNames) && name.starts_with(PACKS) {
            name.truncate(name.rfind('/').unwrap_or(0));
        }
        let object = Object { bytes, modified: self.time.wall(), listed_from };
        let is_written_once = name.starts_with(PACKS) || name.starts_with(INDEX);
        if self.bucket.objects.insert(name.clone(), object).is_some() && is_written_once {
            self.violate(Invariant::Overwritten, format!("h{from} overwrites {name}"));
        }
    }

    fn observe(&mut self, site: usize, ledger: &LedgerId, update: &LedgerUpdate) {
        let expired = self.bucket.expired(ledger);
        for pack in &update.packs {
            let mut others = self.bucket.updates(ledger).flat_map(|update| &update.packs);
            let is_twice = others
                .any(|other| other.id != pack.id && !other.seqs().intersection(&pack.seqs()).is_empty());
            self.reach.note_if(is_twice, State::UploadedTwice);
            self.reach.note_if(!pack.seqs().intersection(&expired).is_empty(), State::PackAfterExpiry);
            self.reach.note_if(!self.sites[site].ledgers.contains_key(ledger), State::TailSalvaged);
        }
        self.check_may_expire(site, ledger, &RangeSet::from_proto(&update.expired).difference(&expired));
    }
}

fn describe(said: &Said) -> String {
    let one = |(ledger, update): &(LedgerId, LedgerUpdate)| {
        let (packs, expired) =
            (Vec::from_iter(update.packs.iter().map(Pack::seqs)), RangeSet::from_proto(&update.expired));
        format!(
            "{ledger} {}..{} packs {packs:?} expired {expired:?} deleted {}",
            update.first,
            update.next(),
            update.deleted.len()
        )
    };
    Vec::from_iter(said.updates.iter().map(one)).join("; ")
}
