//! A vault without disks: what is in here is durable.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rand::RngExt;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::IteratorRandom;

use crate::chain::ChainHead;
use crate::entry::{Entry, part_count};
use crate::session::hub::{AssemblyResult, KnownSegment, SiteVaultView, VaultView};
use crate::session::settled::{LedgerSetDigest, SettledLedgers, is_settled};
use crate::session::site::recovered_from;
use crate::{LedgerId, RangeSet, SegmentNumber, Seq, StreamPolicies, UnixMicros, proto};

pub(super) type Key = (LedgerId, SegmentNumber);

#[derive(Clone, Debug, Default)]
pub(super) struct VaultLedger {
    pub(super) entries: Vec<Entry>,
    pub(super) held: RangeSet,
    /// Freed here.
    pub(super) gone: RangeSet,
    /// Held, and not in the object store yet.
    pub(super) received: RangeSet,
    /// The heads after pruned ranges, by the next seq. `entries` has gaps in their place.
    pub(super) heads: BTreeMap<u64, ChainHead>,
}

impl VaultLedger {
    fn hold(&mut self, seq: u64, has_store: bool) {
        self.held.insert_one(seq);
        if has_store {
            self.received.insert_one(seq);
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct VaultModel {
    pub(super) ledgers: BTreeMap<LedgerId, VaultLedger>,
    pub(super) tails: BTreeMap<Key, BTreeMap<u32, Bytes>>,
    pub(super) files: BTreeMap<Key, Vec<u8>>,
    /// As reported by the site.
    pub(super) policies: StreamPolicies,
    pub(super) has_store: bool,
    /// A deliberate omission from the digest, to check that it is detected.
    pub(super) blind: Option<DigestBug>,
}

/// A mistake in what a vault takes for settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DigestBug {
    /// Bytes that it lacks don't matter to it.
    Held,
    /// It waits for what it has freed.
    Gone,
    /// It tells how many entries there are, and not which.
    Head,
}

/// A known seq with other bytes.
#[derive(Debug)]
pub(super) struct Conflict;

impl VaultModel {
    pub(super) fn take_entries(
        &mut self,
        id: &LedgerId,
        first: Seq,
        entries: &[Entry],
    ) -> Result<(), Conflict> {
        let ledger = self.ledgers.entry(id.clone()).or_default();
        let first = usize::try_from(first.0).unwrap();
        assert!(first <= ledger.entries.len(), "entries with a hole in front came");
        for (seq, entry) in (first..).zip(entries) {
            match ledger.entries.get(seq) {
                Some(known) if known.bytes() == entry.bytes() => {}
                Some(_) => return Err(Conflict),
                None => {
                    ledger.entries.push(entry.clone());
                    if entry.segment().is_none() {
                        ledger.hold(seq as u64, self.has_store);
                    }
                }
            }
        }
        Ok(())
    }

    pub(super) fn take_pruned(&mut self, id: &LedgerId, pruned: &proto::Pruned) {
        let ledger = self.ledgers.entry(id.clone()).or_default();
        let next = ledger.entries.len() as u64;
        assert!(pruned.first <= next, "a pruned range with a hole in front came");
        if pruned.next > next {
            let filler = Entry::new(UnixMicros(0), proto::entry::Kind::Gap(proto::Gap::default()));
            ledger.entries.resize(pruned.next as usize, filler);
            ledger.gone.insert(next..pruned.next);
            ledger.heads.insert(pruned.next, ChainHead::from_bytes(&pruned.head).unwrap());
        }
    }

    pub(super) fn take_part(&mut self, id: &LedgerId, number: SegmentNumber, part: u32, data: Bytes) {
        self.tails.entry((id.clone(), number)).or_default().entry(part).or_insert(data);
    }

    /// Puts a segment together.
    pub(super) fn complete(&mut self, id: &LedgerId, number: SegmentNumber, seq: Seq) -> AssemblyResult {
        let entry = self.entry(id, seq).unwrap().clone();
        let segment = entry.segment().unwrap();
        let before = recovered_from(segment);
        let mut file = Vec::new();
        for part in 0..part_count(segment) {
            let own = self.tails.get(&(id.clone(), number)).and_then(|parts| parts.get(&part));
            let old = || self.tails.get(before.as_ref()?)?.get(&part);
            let Some(data) = own.or_else(old) else {
                // The segment of the other name was put together first, and has used them up. The real vault answers likewise.
                let name = Some((id.clone(), number));
                let is_other_name = |key: &Key| {
                    before.as_ref() == Some(key)
                        || self.segment(&key.0, key.1).unwrap().recovered_from == name
                };
                assert!(self.files.keys().any(is_other_name), "Complete came before all parts were durable");
                return AssemblyResult::Mismatch;
            };
            file.extend_from_slice(data);
        }
        let right = blake3::hash(&file).as_bytes().as_slice() == segment.hash;
        self.tails.remove(&(id.clone(), number));
        before.and_then(|key| self.tails.remove(&key));
        if !right {
            return AssemblyResult::Mismatch;
        }
        self.files.insert((id.clone(), number), file);
        self.ledgers.get_mut(id).unwrap().hold(seq.0, self.has_store);
        AssemblyResult::Held
    }

    /// Uploads what is received of a ledger from `from` on, and returns it.
    pub(super) fn store(&mut self, id: &LedgerId, from: u64) -> RangeSet {
        let stored = self.received(id).difference(&RangeSet::from(0..from));
        self.ledgers.get_mut(id).unwrap().received.remove(from..u64::MAX);
        stored
    }

    /// The file is found damaged: it is held no more.
    pub(super) fn lose(&mut self, id: &LedgerId, number: SegmentNumber, seq: Seq) {
        self.files.remove(&(id.clone(), number)).expect("it was held");
        self.ledgers.get_mut(id).unwrap().held.remove(seq.0..seq.0 + 1);
    }

    pub(super) fn entry(&self, id: &LedgerId, seq: Seq) -> Option<&Entry> {
        self.ledgers.get(id)?.entries.get(usize::try_from(seq.0).ok()?)
    }

    /// As after a disk's fault, or back from an older copy: the bytes of an entry are lost, or the end of a ledger.
    pub(super) fn lose_some(&mut self, random: &mut Xoshiro256PlusPlus) {
        let Some((id, ledger)) = self.ledgers.iter_mut().choose(random) else { return };
        let Some(seq) = (0..ledger.entries.len()).choose(random) else { return };
        let end = if random.random() { ledger.entries.len() } else { seq + 1 };
        for lost in seq..end {
            if let Some(segment) = ledger.entries[lost].segment() {
                self.files.remove(&(id.clone(), SegmentNumber(segment.number)));
                ledger.held.remove(lost as u64..lost as u64 + 1);
            }
        }
        if end == ledger.entries.len() {
            ledger.entries.truncate(seq);
            ledger.held.remove(seq as u64..u64::MAX);
        }
    }

    /// Ledgers that have tails.
    pub(super) fn ledgers_with_tails(&self) -> Vec<LedgerId> {
        let ledgers: BTreeSet<_> = self.tails.keys().map(|(ledger, _)| ledger.clone()).collect();
        ledgers.into_iter().collect()
    }

    /// Is this part durable here, under this name, as a tail or in a file?
    pub(super) fn has(&self, id: &LedgerId, number: SegmentNumber, part: u32) -> bool {
        let key = (id.clone(), number);
        self.files.contains_key(&key) || self.tails.get(&key).is_some_and(|parts| parts.contains_key(&part))
    }
}

impl VaultView for VaultModel {
    fn ledger(&self, id: &LedgerId) -> (Seq, ChainHead) {
        let entries = self.ledgers.get(id).map_or(&[][..], |ledger| &ledger.entries);
        let pruned = self.ledgers.get(id).and_then(|ledger| ledger.heads.last_key_value());
        let (from, head) = pruned.map_or((0, ChainHead::genesis(id)), |(next, head)| (*next as usize, *head));
        let head = entries[from..].iter().fold(head, |head, entry| head.after(entry.bytes()));
        (Seq(entries.len() as u64), head)
    }

    fn held(&self, id: &LedgerId) -> RangeSet {
        self.ledgers.get(id).map(|ledger| ledger.held.clone()).unwrap_or_default()
    }

    fn received(&self, id: &LedgerId) -> RangeSet {
        let Some(ledger) = self.ledgers.get(id) else { return RangeSet::new() };
        ledger.received.intersection(&ledger.held)
    }

    fn gone(&self, id: &LedgerId) -> RangeSet {
        self.ledgers.get(id).map(|ledger| ledger.gone.clone()).unwrap_or_default()
    }

    fn segment(&self, id: &LedgerId, number: SegmentNumber) -> Option<KnownSegment> {
        let entries = &self.ledgers.get(id)?.entries;
        let is_it = |entry: &Entry| entry.segment().is_some_and(|segment| segment.number == number.0);
        let seq = entries.iter().position(is_it)?;
        let segment = entries[seq].segment()?;
        let (parts, recovered_from) = (part_count(segment), recovered_from(segment));
        Some(KnownSegment { seq: Seq(seq as u64), parts, recovered_from })
    }

    fn tail(&self, id: &LedgerId, number: SegmentNumber) -> RangeSet {
        let parts = self.tails.get(&(id.clone(), number));
        parts
            .into_iter()
            .flat_map(|parts| parts.keys())
            .map(|part| u64::from(*part)..u64::from(*part) + 1)
            .collect()
    }

    fn tails(&self, id: &LedgerId) -> Vec<(SegmentNumber, RangeSet)> {
        let of_ledger = self.tails.keys().filter(|(ledger, _)| ledger == id);
        of_ledger.map(|(_, number)| (*number, self.tail(id, *number))).collect()
    }
}

impl SiteVaultView for VaultModel {
    fn digest(&self, except: &BTreeSet<LedgerId>) -> LedgerSetDigest {
        self.settled(except).digest()
    }

    fn settled(&self, except: &BTreeSet<LedgerId>) -> SettledLedgers {
        let mut settled = SettledLedgers::default();
        for id in self.ledgers.keys().filter(|id| !except.contains(id)) {
            let (next, head) = self.ledger(id);
            let done = match self.blind {
                Some(DigestBug::Held) => RangeSet::from(0..next.0),
                _ if self.policies.replicate(&id.stream).stays_at_site() => RangeSet::from(0..next.0),
                Some(DigestBug::Gone) => self.held(id),
                _ => self.durable(id).union(&self.gone(id)),
            };
            let head = if self.blind == Some(DigestBug::Head) { ChainHead([7; 32]) } else { head };
            if is_settled(next, &done) {
                settled.insert(id, &head);
            }
        }
        settled
    }
}
