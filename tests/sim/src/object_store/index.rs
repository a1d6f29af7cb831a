//! What a node durably has of one site. The ranges are the archive's own; the rows beside them are modelled.

use std::collections::{BTreeMap, BTreeSet};

use archive::{LedgerRecord, LedgerUpdate, Pack, PackId};
use bytes::Bytes;
use wire::chain::ChainHead;
use wire::entry::{Entry, part_count};
use wire::proto::entry::Kind;
use wire::session::hub::{AssemblyResult, KnownSegment, SiteVaultView, VaultView};
use wire::session::settled::{LedgerSetDigest, SettledLedgers, is_settled};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq};

#[derive(Debug, Default)]
pub(super) struct NodeLedger {
    pub(super) record: LedgerRecord,
    pub(super) entries: Vec<Entry>,
    /// By seq. A file is evicted as soon as it is stored.
    pub(super) files: BTreeMap<u64, Bytes>,
    pub(super) packs: BTreeMap<PackId, Pack>,
    deleted_packs: BTreeSet<PackId>,
}

#[derive(Debug, Default)]
pub(super) struct SiteIndex {
    pub(super) ledgers: BTreeMap<LedgerId, NodeLedger>,
    pub(super) journal: BTreeMap<(LedgerId, SegmentNumber), BTreeMap<u32, Bytes>>,
}

impl NodeLedger {
    /// Makes a change as the archive does once the hub has a store.
    fn change<T>(&mut self, change: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.record.held();
        let result = change(self);
        self.record.note_arrivals(&before);
        result
    }

    fn hold(&mut self, seq: u64) {
        let one = RangeSet::from(seq..seq + 1);
        self.record.held_ranges = self.record.held().union(&one).to_proto();
        self.record.gone_ranges = self.record.gone().difference(&one).to_proto();
    }

    fn append(&mut self, entry: Entry) {
        if entry.segment().is_none() {
            self.hold(self.record.next);
        }
        self.record.head = self.record.head().after(entry.bytes()).0.to_vec();
        self.record.next += 1;
        self.entries.push(entry);
    }

    /// An update that says nothing yet.
    pub(super) fn update(&self) -> LedgerUpdate {
        LedgerUpdate { first: self.record.in_store.next, ..LedgerUpdate::default() }
    }

    /// Returns what is stored or has expired only now, or `None` if the update has to wait. With `revives`, a pack counts
    /// for more than an expiry.
    pub(super) fn apply(&mut self, update: &LedgerUpdate, revives: bool) -> Option<RangeSet> {
        let expired = RangeSet::from_proto(&update.expired);
        let has_expired =
            |pack: &Pack| pack.seqs().difference(&self.record.expired()).difference(&expired).is_empty();
        let may_delete = update.deleted.iter().all(|id| self.packs.get(id).is_none_or(has_expired));
        if update.first > self.record.in_store.next || !may_delete {
            return None;
        }
        let entries: Vec<_> = update
            .entries
            .iter()
            .map(|bytes| Entry::decode_stored(bytes.clone()).ok())
            .collect::<Option<_>>()?;
        Some(self.change(|it| {
            let mut stored = RangeSet::new();
            for (seq, entry) in (update.first..).zip(entries) {
                if entry.segment().is_none() {
                    stored.insert_one(seq);
                }
                if seq == it.record.next {
                    it.append(entry);
                }
            }
            it.record.in_store.next = it.record.in_store.next.max(update.next());
            let expired = expired.difference(&it.record.expired());
            it.record.mark_expired(&expired);
            for pack in update.packs.iter().filter(|pack| !it.deleted_packs.contains(&pack.id)) {
                stored = stored.union(&pack.readable());
                it.packs.insert(pack.id, pack.clone());
            }
            if revives {
                it.record.in_store.expired_ranges = it.record.expired().difference(&stored).to_proto();
            }
            let settled = it.record.mark_stored(&stored).union(&expired);
            it.record.mark_gone_in_store(&RangeSet::from_proto(&update.gone));
            it.record.mark_evicted(
                &settled
                    .values()
                    .filter(|seq| it.files.remove(seq).is_some())
                    .map(|seq| seq..seq + 1)
                    .collect(),
            );
            it.deleted_packs.extend(&update.deleted);
            it.packs.retain(|id, _| !update.deleted.contains(id));
            settled
        }))
    }
}

impl SiteIndex {
    pub(super) fn open(&mut self, ledger: &LedgerId) -> &mut NodeLedger {
        self.ledgers.entry(ledger.clone()).or_insert_with(|| {
            let record =
                LedgerRecord { head: ChainHead::genesis(ledger).0.to_vec(), ..LedgerRecord::default() };
            NodeLedger { record, ..NodeLedger::default() }
        })
    }

    /// Takes entries from the site.
    pub(super) fn take_entries(&mut self, ledger: &LedgerId, first: Seq, entries: &[Entry]) {
        for (seq, entry) in (first.0..).zip(entries) {
            let known = self.open(ledger);
            if seq != known.record.next {
                continue;
            }
            known.change(|it| it.append(entry.clone()));
            if let Some(Kind::Tombstone(tombstone)) = entry.kind()
                && let Ok(of) = LedgerId::from_proto(tombstone.ledger.as_ref())
                && let Some(NodeLedger { record, .. }) = self.ledgers.get_mut(&of)
            {
                let listed = RangeSet::from_proto(&tombstone.seqs).intersection(&(0..record.next).into());
                record.gone_ranges = record.gone().union(&listed.difference(&record.held())).to_proto();
            }
        }
    }

    pub(super) fn assemble(&mut self, ledger: &LedgerId, number: SegmentNumber, seq: Seq) -> AssemblyResult {
        let parts = self.journal.remove(&(ledger.clone(), number)).unwrap_or_default();
        let known = self.open(ledger);
        if known.record.held().union(&known.record.expired()).contains(seq.0) {
            return AssemblyResult::Held;
        }
        let file = Bytes::from(parts.into_values().collect::<Vec<_>>().concat());
        let segment = known.entries.get(seq.0 as usize).and_then(Entry::segment);
        if segment.is_none_or(|segment| segment.hash != blake3::hash(&file).as_bytes().as_slice()) {
            return AssemblyResult::Mismatch;
        }
        known.files.insert(seq.0, file);
        known.change(|it| it.hold(seq.0));
        AssemblyResult::Held
    }

    fn ranges(&self, ledger: &LedgerId, of: impl FnOnce(&LedgerRecord) -> RangeSet) -> RangeSet {
        self.ledgers.get(ledger).map(|known| of(&known.record)).unwrap_or_default()
    }
}

impl VaultView for SiteIndex {
    fn ledger(&self, ledger: &LedgerId) -> (Seq, ChainHead) {
        let known = self.ledgers.get(ledger).map(|known| (known.record.next(), known.record.head()));
        known.unwrap_or_else(|| (Seq(0), ChainHead::genesis(ledger)))
    }

    fn held(&self, ledger: &LedgerId) -> RangeSet {
        self.ranges(ledger, LedgerRecord::held)
    }

    fn received(&self, ledger: &LedgerId) -> RangeSet {
        self.ranges(ledger, LedgerRecord::received)
    }

    fn durable(&self, ledger: &LedgerId) -> RangeSet {
        self.ranges(ledger, LedgerRecord::acknowledgeable)
    }

    fn received_segments(&self, ledger: &LedgerId, most: usize) -> Vec<SegmentNumber> {
        let number =
            |seq| Some(SegmentNumber(self.ledgers.get(ledger)?.entries.get(seq as usize)?.segment()?.number));
        self.received(ledger).values().filter_map(number).take(most).collect()
    }

    fn gone(&self, ledger: &LedgerId) -> RangeSet {
        self.ranges(ledger, LedgerRecord::gone)
    }

    fn segment(&self, ledger: &LedgerId, number: SegmentNumber) -> Option<KnownSegment> {
        (0..).zip(&self.ledgers.get(ledger)?.entries).find_map(|(seq, entry)| {
            let segment = entry.segment().filter(|segment| segment.number == number.0)?;
            Some(KnownSegment { seq: Seq(seq), parts: part_count(segment), recovered_from: None })
        })
    }

    fn tail(&self, ledger: &LedgerId, number: SegmentNumber) -> RangeSet {
        let parts = self.journal.get(&(ledger.clone(), number)).into_iter().flat_map(BTreeMap::keys);
        parts.map(|part| u64::from(*part)..u64::from(*part) + 1).collect()
    }

    fn tails(&self, ledger: &LedgerId) -> Vec<(SegmentNumber, RangeSet)> {
        let numbers = self.journal.keys().filter(|(of, _)| of == ledger).map(|(_, number)| *number);
        numbers.map(|number| (number, self.tail(ledger, number))).collect()
    }
}

impl SiteVaultView for SiteIndex {
    fn digest(&self, except: &BTreeSet<LedgerId>) -> LedgerSetDigest {
        self.settled(except).digest()
    }

    fn settled(&self, except: &BTreeSet<LedgerId>) -> SettledLedgers {
        let mut settled = SettledLedgers::default();
        for (ledger, NodeLedger { record, .. }) in &self.ledgers {
            if !except.contains(ledger) && is_settled(record.next(), &record.durable().union(&record.gone()))
            {
                settled.insert(ledger, &record.head());
            }
        }
        settled
    }
}
