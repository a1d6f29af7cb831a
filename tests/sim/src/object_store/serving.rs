//! The store answers a request, and what it is told is checked.

use archive::{LedgerUpdate, Pack};
use bytes::Bytes;
use store::{IndexObject, Listed, StoreError};
use wire::{LedgerId, RangeSet};

use super::bucket::{INDEX, Object, PACKS, Said};
use super::event::{Answer, Request};
use super::world::{LATE_MAX, StoreWorld};
use crate::mutant::Mutant;
use crate::reach::State;
use crate::violation::Invariant;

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
