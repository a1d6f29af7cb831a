//! A vault's durable state, and the views that the session queries.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use wire::chain::ChainHead;
use wire::entry::{Entry, part_count};
use wire::session::hub::{KnownSegment, SiteVaultView, VaultView};
use wire::session::settled::{LedgerSetDigest, SettledLedgers, is_settled};
use wire::session::site::recovered_from;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, StreamPolicies};

use crate::indices::PlaceIx;

/// A ledger's row, and all its entries.
#[derive(Clone, Debug)]
pub struct VaultRow {
    /// The oracle's number for this ledger.
    pub known: u32,
    /// The ledger's writer.
    pub place: PlaceIx,
    /// Entries by seq.
    pub entries: Vec<Entry>,
    /// The chain head after the last entry.
    pub head: ChainHead,
    /// Seqs whose segment is stored, or that have no segment.
    pub held: RangeSet,
    /// Segments by their number.
    pub segments: BTreeMap<SegmentNumber, KnownSegment>,
}

impl VaultRow {
    /// Marks `seq` as held.
    pub fn hold(&mut self, seq: Seq, over_holes_of: u64) {
        self.held.insert_merging_gaps(seq.0..seq.0 + 1, over_holes_of);
    }
}

#[derive(Clone, Debug, Default)]
pub struct Store {
    pub rows: BTreeMap<LedgerId, VaultRow>,
    /// Parts of segments that are not held.
    pub tails: BTreeMap<(LedgerId, SegmentNumber), BTreeMap<u32, Bytes>>,
    /// Holes up to this size count as held. Zero except under the `ranges` mutant.
    pub over_holes_of: u64,
}

/// An entry differs from the stored one, or would leave a hole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Conflict(pub Seq);

impl Store {
    /// Registers a ledger if it is new.
    pub fn claim(&mut self, ledger: &LedgerId, known: u32, place: PlaceIx) {
        self.rows.entry(ledger.clone()).or_insert_with(|| VaultRow {
            known,
            place,
            entries: Vec::new(),
            head: ChainHead::genesis(ledger),
            held: RangeSet::new(),
            segments: BTreeMap::new(),
        });
    }

    /// Stores entries and returns the seqs that were new.
    pub fn take_entries(
        &mut self,
        id: &LedgerId,
        first: Seq,
        entries: &[Entry],
    ) -> Result<Vec<Seq>, Conflict> {
        let Some(row) = self.rows.get_mut(id) else { return Err(Conflict(first)) };
        let mut new = Vec::new();
        for (seq, entry) in (first.0..).map(Seq).zip(entries) {
            let next = row.entries.len() as u64;
            let known = row.entries.get(usize::try_from(seq.0).unwrap_or(usize::MAX));
            match known {
                Some(known) if known.bytes() == entry.bytes() => continue,
                Some(_) => return Err(Conflict(seq)),
                None if seq.0 > next => return Err(Conflict(seq)),
                None => {}
            }
            match entry.segment() {
                None => row.hold(seq, self.over_holes_of),
                Some(segment) => {
                    let known = KnownSegment {
                        seq,
                        parts: part_count(segment),
                        recovered_from: recovered_from(segment),
                    };
                    row.segments.insert(SegmentNumber(segment.number), known);
                }
            }
            row.head = row.head.after(entry.bytes());
            row.entries.push(entry.clone());
            new.push(seq);
        }
        Ok(new)
    }

    /// Stores a journalled part, unless its segment is already held.
    pub fn take_part(&mut self, id: &LedgerId, number: SegmentNumber, part: u32, data: Bytes) {
        let row = self.rows.get(id);
        let held = row.is_some_and(|row| {
            row.segments.get(&number).is_some_and(|segment| row.held.contains(segment.seq.0))
        });
        if !held {
            self.tails.entry((id.clone(), number)).or_default().entry(part).or_insert(data);
        }
    }

    /// A segment's parts, from its own tail or the one it was recovered from. `None` if any is missing.
    pub fn parts(&self, id: &LedgerId, number: SegmentNumber) -> Option<Vec<Bytes>> {
        let known = self.rows.get(id)?.segments.get(&number)?;
        let own = self.tails.get(&(id.clone(), number));
        let before = known.recovered_from.as_ref().and_then(|name| self.tails.get(name));
        let part = |part: u32| {
            own.and_then(|parts| parts.get(&part))
                .or_else(|| before.and_then(|parts| parts.get(&part)))
                .cloned()
        };
        (0..known.parts).map(part).collect()
    }

    /// Drops a segment's parts from the journal.
    pub fn forget(&mut self, id: &LedgerId, number: SegmentNumber) {
        self.tails.remove(&(id.clone(), number));
        let known = self.rows.get(id).and_then(|row| row.segments.get(&number));
        if let Some(before) = known.and_then(|known| known.recovered_from.as_ref()) {
            self.tails.remove(before);
        }
    }

    /// The ledgers of `place` that have parts of unfinished segments.
    pub fn unfinished(&self, place: PlaceIx) -> Vec<LedgerId> {
        let of_place = |id: &&LedgerId| self.rows.get(*id).is_some_and(|row| row.place == place);
        let ledgers: BTreeSet<_> = self.tails.keys().map(|(id, _)| id).filter(of_place).collect();
        ledgers.into_iter().cloned().collect()
    }

    pub fn entry(&self, id: &LedgerId, seq: Seq) -> Option<&Entry> {
        self.rows.get(id)?.entries.get(usize::try_from(seq.0).ok()?)
    }
}

impl VaultView for Store {
    fn ledger(&self, id: &LedgerId) -> (Seq, ChainHead) {
        let row = self.rows.get(id);
        row.map_or((Seq(0), ChainHead::genesis(id)), |row| (Seq(row.entries.len() as u64), row.head))
    }

    fn held(&self, id: &LedgerId) -> RangeSet {
        self.rows.get(id).map(|row| row.held.clone()).unwrap_or_default()
    }

    fn segment(&self, id: &LedgerId, number: SegmentNumber) -> Option<KnownSegment> {
        self.rows.get(id)?.segments.get(&number).cloned()
    }

    fn tail(&self, id: &LedgerId, number: SegmentNumber) -> RangeSet {
        self.tails.get(&(id.clone(), number)).map(part_set).unwrap_or_default()
    }

    fn tails(&self, id: &LedgerId) -> Vec<(SegmentNumber, RangeSet)> {
        let first = (id.clone(), SegmentNumber(0));
        let of_ledger = self.tails.range(first..).take_while(|((ledger, _), _)| ledger == id);
        of_ledger.map(|((_, number), parts)| (*number, part_set(parts))).collect()
    }
}

/// A view of the store restricted to one place.
pub struct PlaceView<'a> {
    pub store: &'a Store,
    pub place: PlaceIx,
    /// The replication policies that the place announced.
    pub policies: &'a StreamPolicies,
}

impl SiteVaultView for PlaceView<'_> {
    fn digest(&self, except: &BTreeSet<LedgerId>) -> LedgerSetDigest {
        self.settled(except).digest()
    }

    fn settled(&self, except: &BTreeSet<LedgerId>) -> SettledLedgers {
        let rows = self.store.rows.iter();
        let mut settled = SettledLedgers::default();
        for (id, row) in rows.filter(|(id, row)| row.place == self.place && !except.contains(id)) {
            let withheld = self.policies.replicate(&id.stream).stays_at_site();
            if withheld || is_settled(Seq(row.entries.len() as u64), &self.store.held(id)) {
                settled.insert(id, &row.head);
            }
        }
        settled
    }
}

fn part_set(parts: &BTreeMap<u32, Bytes>) -> RangeSet {
    parts.keys().map(|part| u64::from(*part)..u64::from(*part) + 1).collect()
}
