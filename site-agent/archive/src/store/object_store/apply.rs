//! Applies one ledger's part of an index object, whichever node has uploaded it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Slot;

use wire::chain::ChainHead;
use wire::entry::{Entry, EntryError};
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, UnixMicros, proto};

use crate::store::change::CopiedLedger;
use crate::store::change_group::ChangeGroup;
use crate::store::index::FileDisposal;
use crate::store::pruning::Returned;
use crate::store::records::{LedgerRecord, UNKNOWN_HOST};
use crate::store::store_messages::{LedgerUpdate, Pack, PackId};
use crate::store::{ArchiveError, ArchiveEvent, PrunedEntries, Result};

/// A ledger while it is changed. The index shows none of that until the commit.
struct Updating {
    ledger: LedgerId,
    record: LedgerRecord,
    /// The number and size of segments.
    segments: BTreeMap<u64, (SegmentNumber, u64)>,
    packs: BTreeMap<PackId, Pack>,
}

impl ChangeGroup<'_> {
    /// Fails with [`ArchiveError::OutOfOrder`] if it has to wait for another update. No two updates of a ledger may be submitted at
    /// the same time.
    pub(in crate::store) fn apply_update(&mut self, site: &SiteId, update: &LedgerUpdate) -> Result<()> {
        let ledger = LedgerId::from_proto(update.ledger.as_ref())
            .map_err(|error| ArchiveError::Damaged("an index object".into(), error.to_string()))?;
        let (opened, host) = (UnixMicros(update.opened_us), update.host.clone());
        self.open_copy(
            ledger.clone(),
            &CopiedLedger { site: site.clone(), opened, writer: update.writer(), host },
        )?;
        let record = self.require_record(&ledger)?;
        let mut it = Updating { ledger, record, segments: BTreeMap::new(), packs: BTreeMap::new() };
        if update.first > it.record.in_store.next {
            return Err(match it.record.quarantined.is_empty() {
                true => it.must_wait(update),
                false => ArchiveError::Quarantined { ledger: it.ledger, why: it.record.quarantined },
            });
        }
        let without_footage = match &update.pruned {
            Some(pruned) => self.take_pruned(site, &mut it, update, pruned).map(|()| RangeSet::new())?,
            None => self.take_entries(site, &mut it, update)?,
        };
        it.record.in_store.next = it.record.in_store.next.max(update.next());
        let pruned = it.record.pruned();
        // Between deleted segments they stay gone, which keeps the number of ranges low.
        let gone =
            it.record.gone().union(&RangeSet::from_proto(&update.gone)).difference(&it.record.present());
        let known = RangeSet::from(0..it.record.in_store.next);
        self.expire(&mut it, &RangeSet::from_proto(&update.expired).intersection(&known))?;
        let lost = self.take_packs(&mut it, update)?;
        let readable = it.packs.values().fold(RangeSet::new(), |all, pack| all.union(&pack.readable()));
        // The entries of footage in a pack are in some index object, however many nodes have pruned them.
        if !readable.intersection(&pruned).difference(&it.record.expired()).is_empty() {
            return Err(it.must_wait(update));
        }
        let stored =
            self.store(&mut it, &without_footage.difference(&gone).union(&readable.intersection(&known)))?;
        self.unstore(&mut it, &lost.difference(&readable))?;
        it.record.mark_gone_in_store(&RangeSet::from_proto(&update.gone).intersection(&known));
        self.put_packs(&it, update)?;
        // A site calls everything ended that it sends back.
        let is_believed = update.host != UNKNOWN_HOST || it.record.host == UNKNOWN_HOST;
        if update.ended && is_believed && (it.record.ended || !it.record.is_written_here()) {
            (it.record.ended, it.record.in_store.ended) = (true, true);
            it.record.extents.finish();
        }
        let Updating { ledger, record, .. } = it;
        self.changed.insert(ledger.clone(), record);
        self.events.extend((!stored.is_empty()).then_some(ArchiveEvent::Stored { ledger, seqs: stored }));
        Ok(())
    }

    /// It hides no entry that is here, and no copy.
    fn take_pruned(
        &mut self,
        site: &SiteId,
        it: &mut Updating,
        update: &LedgerUpdate,
        pruned: &proto::Pruned,
    ) -> Result<()> {
        let is_alone = update.entries.is_empty() && pruned.first == update.first;
        let Some(head) = ChainHead::from_bytes(&pruned.head).filter(|_| is_alone) else {
            let source = EntryError::Invalid("a pruned range doesn't fit its index object");
            return Err(ArchiveError::Invalid { ledger: it.ledger.clone(), source });
        };
        if let Some(before) = ChainHead::from_bytes(&update.head) {
            self.check_head(it, update, update.first, before)?;
        }
        let (first, next, extents) = (Seq(pruned.first), Seq(pruned.next), pruned.extents.clone());
        self.add_pruned(site, &it.ledger, &mut it.record, &PrunedEntries { first, next, head, extents })?;
        it.record.mark_gone_in_store(&(first.0..next.0).into());
        Ok(())
    }

    /// Compares the chain's head before `seq` with the one here. Among pruned entries there may be none.
    fn check_head(&self, it: &Updating, update: &LedgerUpdate, seq: u64, theirs: ChainHead) -> Result<()> {
        let ours = match seq == it.record.next {
            true => Some(it.record.head()),
            false => self.inner.index.head_before(&it.ledger, Seq(seq))?,
        };
        let last = Seq(seq.saturating_sub(1));
        match ours {
            Some(ours) if ours != theirs => {
                Err(ArchiveError::Conflict { ledger: it.ledger.clone(), seq: last })
            }
            None if !it.record.is_pruned(last) => Err(it.must_wait(update)),
            Some(_) | None => Ok(()),
        }
    }

    /// Compares the entries that are known here, and brings back those that are pruned, unless all of them have expired: somebody
    /// may have pruned what was only gone for them.
    fn take_known_entries(
        &mut self,
        site: &SiteId,
        it: &mut Updating,
        update: &LedgerUpdate,
        known: &[Entry],
    ) -> Result<()> {
        let (first, end) = (update.first, update.first + known.len() as u64);
        let Some(head) = ChainHead::from_bytes(&update.head) else {
            return match update.head.is_empty() && update.entries.is_empty() {
                true => Ok(()),
                false => {
                    Err(ArchiveError::Conflict { ledger: it.ledger.clone(), seq: Seq(end.saturating_sub(1)) })
                }
            };
        };
        self.check_head(it, update, end, known.iter().fold(head, |head, entry| head.after(entry.bytes())))?;
        let (pruned, expired) = (it.record.pruned().intersection(&(first..end).into()), it.record.expired());
        if !pruned.difference(&expired).difference(&RangeSet::from_proto(&update.expired)).is_empty() {
            let returned = Returned { first: Seq(first), head_before: head, entries: known };
            self.unprune(site, &it.ledger, &mut it.record, &returned)?;
            it.record.mark_expired(&pruned.intersection(&expired));
        }
        Ok(())
    }

    /// Returns the entries without footage.
    fn take_entries(&mut self, site: &SiteId, it: &mut Updating, update: &LedgerUpdate) -> Result<RangeSet> {
        let (ledger, index) = (it.ledger.clone(), &self.inner.index);
        let invalid = |source| ArchiveError::Invalid { ledger: ledger.clone(), source };
        let entries = update.entries.iter().map(|bytes| Entry::decode_stored(bytes.clone()).map_err(invalid));
        let entries = entries.collect::<Result<Vec<_>>>()?;
        let (shared_end, pruned_before) = (update.next().min(it.record.next), it.record.pruned());
        self.take_known_entries(site, it, update, &entries[..(shared_end - update.first) as usize])?;
        let mut without_footage = RangeSet::new();
        for (at, entry) in entries.iter().enumerate() {
            let seq = Seq(update.first + at as u64);
            if it.record.is_pruned(seq) {
                continue;
            }
            let theirs = update.received_us.get(at).copied().filter(|us| *us != 0).map(UnixMicros);
            let is_earlier = if seq.0 < shared_end {
                pruned_before.contains(seq.0)
                    || theirs.is_some() && theirs < index.received(site, (&ledger, seq), entry)?
            } else {
                self.add(site, &ledger, &mut it.record, entry)?;
                true
            };
            if let Some(theirs) = theirs.filter(|_| is_earlier) {
                self.batch.put_time(site, (&ledger, seq), entry, theirs);
            }
            self.adopt_receipt((&ledger, seq), entry, update.receipts.get(at).cloned())?;
            match entry.segment() {
                Some(segment) => {
                    it.segments.insert(seq.0, (SegmentNumber(segment.number), segment.bytes));
                }
                None => without_footage.insert_one(seq.0),
            }
        }
        Ok(without_footage)
    }

    /// Collects the packs that are new or have changed. Returns the segments that are lost in them.
    fn take_packs(&mut self, it: &mut Updating, update: &LedgerUpdate) -> Result<RangeSet> {
        let index = &self.inner.index;
        for pack in &update.packs {
            let is_known =
                index.pack(&it.ledger, pack.id)?.is_some_and(|known| known.checked_us >= pack.checked_us);
            if !is_known && !index.is_pack_deleted(&it.ledger, pack.id)? {
                it.packs.insert(pack.id, pack.clone());
            }
        }
        for loss in &update.lost {
            if let Slot::Vacant(slot) = it.packs.entry(loss.pack) {
                match index.pack(&it.ledger, loss.pack)? {
                    Some(pack) => drop(slot.insert(pack)),
                    None if index.is_pack_deleted(&it.ledger, loss.pack)? => {}
                    None => return Err(it.must_wait(update)),
                }
            }
            if let Some(pack) = it.packs.get_mut(&loss.pack).filter(|pack| pack.checked_us < loss.checked_us)
            {
                (pack.lost_ranges, pack.checked_us) = (loss.ranges.clone(), loss.checked_us);
            }
        }
        Ok(it
            .packs
            .values()
            .fold(RangeSet::new(), |all, pack| all.union(&pack.lost().intersection(&pack.seqs()))))
    }

    fn put_packs(&mut self, it: &Updating, update: &LedgerUpdate) -> Result<()> {
        let index = &self.inner.index;
        it.packs.values().for_each(|pack| self.batch.put_pack(&it.ledger, pack));
        for id in &update.deleted {
            let known = it.packs.get(id).cloned().or(index.pack(&it.ledger, *id)?);
            let seqs = known.map(|pack| pack.seqs()).unwrap_or_default();
            // Its segments must not count as stored without it.
            if !seqs.difference(&it.record.expired()).is_empty() {
                return Err(it.must_wait(update));
            }
            self.batch.put_pack_deleted(&it.ledger, *id, &seqs);
        }
        Ok(())
    }

    /// Returns what wasn't stored before.
    fn store(&mut self, it: &mut Updating, seqs: &RangeSet) -> Result<RangeSet> {
        let (present, damaged, away) = (it.record.present(), it.record.damaged(), it.record.away());
        let new = it.record.mark_stored(seqs);
        for (seq, number, bytes) in self.segments(it, &new)? {
            it.record.in_store.stored_bytes += bytes;
            if !present.contains(seq) {
                it.record.bytes += bytes;
                it.record.in_store.evicted_bytes += bytes;
            }
            if away.contains(seq) {
                self.outdate_file(&it.ledger, number)?;
            } else if damaged.contains(seq) {
                self.batch.put_freed((&it.ledger, number), FileDisposal::Discard);
                self.inner.damage.repaired();
            }
        }
        Ok(new)
    }

    /// These are lost in the packs that have changed. Another may have them.
    fn unstore(&mut self, it: &mut Updating, seqs: &RangeSet) -> Result<()> {
        let (index, mut lost) = (&self.inner.index, seqs.clone());
        for seq in seqs.values() {
            for id in
                index.packs_of(&it.ledger, Seq(seq))?.into_iter().filter(|id| !it.packs.contains_key(id))
            {
                if index.pack(&it.ledger, id)?.is_some_and(|pack| !pack.lost().contains(seq)) {
                    lost.remove(seq..seq + 1);
                }
            }
        }
        let evicted = it.record.evicted();
        let lost = it.record.mark_unstored(&lost);
        for (seq, segment, bytes) in self.segments(it, &lost)? {
            it.forget_bytes(
                bytes,
                Counted { present: evicted.contains(seq), stored: true, evicted: evicted.contains(seq) },
            );
            if evicted.contains(seq) {
                self.events.push(ArchiveEvent::Damaged { ledger: it.ledger.clone(), seq: Seq(seq), segment });
            }
        }
        Ok(())
    }

    fn expire(&mut self, it: &mut Updating, seqs: &RangeSet) -> Result<()> {
        let seqs = seqs.difference(&it.record.expired());
        if seqs.is_empty() {
            return Ok(());
        }
        let record = &it.record;
        let (present, stored, evicted) = (record.present(), record.stored(), record.evicted());
        let (with_file, away) = (record.local().union(&record.damaged()), record.away());
        for (seq, number, bytes) in self.segments(it, &seqs.intersection(&present.union(&with_file)))? {
            let counted = Counted {
                present: present.contains(seq),
                stored: stored.contains(seq),
                evicted: evicted.contains(seq),
            };
            it.forget_bytes(bytes, counted);
            if away.contains(seq) {
                self.outdate_file(&it.ledger, number)?;
            } else if with_file.contains(seq) {
                self.batch.put_freed((&it.ledger, number), FileDisposal::Delete);
            }
        }
        it.record.mark_expired(&seqs);
        self.events.push(ArchiveEvent::Freed { ledger: it.ledger.clone(), seqs });
        Ok(())
    }

    /// The seq, number and size of the segments among these entries.
    fn segments(&self, it: &Updating, seqs: &RangeSet) -> Result<Vec<(u64, SegmentNumber, u64)>> {
        let mut found = Vec::new();
        for seq in seqs.values() {
            let known = match it.segments.get(&seq) {
                Some(known) => Some(*known),
                None => self.inner.index.entry(&it.ledger, Seq(seq))?.and_then(|(_, entry)| {
                    entry.segment().map(|segment| (SegmentNumber(segment.number), segment.bytes))
                }),
            };
            found.extend(known.map(|(number, bytes)| (seq, number, bytes)));
        }
        Ok(found)
    }
}

/// The sums that a segment leaves.
struct Counted {
    present: bool,
    stored: bool,
    evicted: bool,
}

impl Updating {
    fn must_wait(&self, update: &LedgerUpdate) -> ArchiveError {
        let (first, next) = (Seq(update.first), Seq(self.record.in_store.next));
        ArchiveError::OutOfOrder { ledger: self.ledger.clone(), first, next }
    }

    fn forget_bytes(&mut self, bytes: u64, counted: Counted) {
        let LedgerRecord { bytes: present, in_store, .. } = &mut self.record;
        let sums = [
            (present, counted.present),
            (&mut in_store.stored_bytes, counted.stored),
            (&mut in_store.evicted_bytes, counted.evicted),
        ];
        for (sum, _) in sums.into_iter().filter(|(_, is_counted)| *is_counted) {
            *sum = sum.saturating_sub(bytes);
        }
    }
}
