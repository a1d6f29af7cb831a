//! What each change does to the index. Nothing here touches a segment's file.

use wire::chain::ChainHead;
use wire::entry::{Entry, part_count};
use wire::proto::entry::Kind;
use wire::signing::EntryPlace;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, proto};

use crate::store::change::{ArchiveChange, VaultChange};
use crate::store::change_group::ChangeGroup;
use crate::store::clock_notes::ClockNotes;
use crate::store::deletion::Freed;
use crate::store::disk_number::{DiskNumber, FIRST};
use crate::store::eviction::Eviction;
use crate::store::index::FileDisposal;
use crate::store::place_files::Placement;
use crate::store::pruning::Returned;
use crate::store::records::{LedgerRecord, LedgerSender};
use crate::store::typed_events::new_record;
use crate::store::{ArchiveError, ArchiveEvent, Result};

impl ChangeGroup<'_> {
    /// Stages what a change does to the index. If the change has a file, that is already at its final path on `disk`.
    pub(in crate::store) fn apply(&mut self, change: VaultChange, disk: DiskNumber) -> Result<()> {
        match change {
            VaultChange::Common(change) => self.apply_common(change, disk),
            VaultChange::OpenHosted { ledger, by, opened } => {
                self.adopt_returned(&ledger, &by.site, by.host_name());
                if let Some(known) = self.record(&ledger) {
                    self.check_sender(&ledger, &known, &by)?;
                    return Ok(());
                }
                let mut record = self.begin(&by.site, &ledger, opened);
                record.standby = true;
                record.host = by.host_name().to_owned();
                self.save(ledger, record)
            }
            VaultChange::OpenCopy { ledger, about } => self.open_copy(ledger, &about),
            VaultChange::AtOtherNode { ledger, node, present, deleted } => {
                self.note_other_node(ledger, node, &present, &deleted)
            }
            VaultChange::ReceivedEarlier { ledger, first, times } => {
                self.backdate_arrival(ledger, first, &times)
            }
            VaultChange::Entries { site, ledger, first, entries, receipts } => {
                self.store_received(&site, ledger, first, &entries, &receipts)
            }
            VaultChange::Returned { site, ledger, first, head_before, entries } => {
                let returned = Returned { first, head_before, entries: &entries };
                self.store_returned(&site, ledger, &returned)
            }
            VaultChange::BeginStore => {
                self.batch.put_has_store();
                self.inner.store.apply_rules();
                Ok(())
            }
            VaultChange::Stored { site, update } => self.apply_update(&site, &update),
            VaultChange::Applied { site, object } => {
                self.batch.put_applied(&site, &object);
                Ok(())
            }
            VaultChange::Replaced { site, name } => {
                self.batch.remove_applied(&site, &name);
                Ok(())
            }
            VaultChange::Listed { site, listed } => {
                self.batch.put_listed(&site, listed);
                Ok(())
            }
            VaultChange::Summarised { site, change } => {
                self.inner.index.put_summarised(&mut self.batch, &site, &change)?;
                Ok(())
            }
            VaultChange::Evict { ledger, seqs } => {
                let mut record = self.require_record(&ledger)?;
                self.evict((&ledger, &mut record), &seqs, Eviction::ForRoom)?;
                self.save(ledger, record)
            }
        }
    }

    fn apply_common(&mut self, change: ArchiveChange, disk: DiskNumber) -> Result<()> {
        match change {
            ArchiveChange::Open { ledger, site, opened } => {
                if let Some(known) = self.record(&ledger) {
                    self.check_sender(&ledger, &known, &LedgerSender::agent(&site))?;
                    return Ok(());
                }
                let mut record = self.begin(&site, &ledger, opened);
                record.clock = wire::clock::setting::present().map(|now| ClockNotes::opened_in(now.boot));
                self.changed.insert(ledger.clone(), record);
                self.announce(ArchiveEvent::Opened(ledger))
            }
            ArchiveChange::OpenStandby { ledger, site, opened } => {
                let mut record = self.begin(&site, &ledger, opened);
                record.standby = true;
                self.changed.insert(ledger.clone(), record);
                self.announce(ArchiveEvent::Opened(ledger))
            }
            ArchiveChange::OpenSalvage { ledger, site, opened } => {
                if self.record(&ledger).is_some() {
                    return Ok(());
                }
                let mut record = self.begin(&site, &ledger, opened);
                record.salvage = true;
                self.changed.insert(ledger.clone(), record);
                // A session with the site's keeper that is running already has to offer it.
                self.announce(ArchiveEvent::Opened(ledger))
            }
            ArchiveChange::End { ledger } => {
                let mut record = self.require_record(&ledger)?;
                record.ended = true;
                record.extents.finish();
                self.save(ledger, record)
            }
            ArchiveChange::RemoveEmpty { ledger } => {
                if self.require_record(&ledger)?.next == 0 {
                    self.removed = Some(ledger);
                }
                Ok(())
            }
            ArchiveChange::Append { ledger, at, kind, file } => {
                self.append(ledger, Entry::new(at, kind), file.map(|_| disk))
            }
            ArchiveChange::Receipts { ledger, receipts, next } => self.store_receipts(ledger, receipts, next),
            ArchiveChange::Restored { ledger, about, first, entries, acked } => {
                self.store_restored(ledger, &about, (first, &entries), &acked)
            }
            ArchiveChange::Pruned { site, ledger, pruned } => self.store_pruned(&site, ledger, &pruned),
            ArchiveChange::MarkForPruning { ledger, at } => self.mark_for_pruning(ledger, at),
            ArchiveChange::Prune { ledger, prunable } => self.prune(ledger, prunable),
            ArchiveChange::Unwanted { ledger, seqs } => self.mark_unwanted(ledger, &seqs),
            ArchiveChange::Bytes { ledger, seq, .. } => self.store_footage(ledger, seq, disk),
            ArchiveChange::Free { ledger, at, of, seqs, cause } => {
                self.free(Freed { ledger, at, of, seqs, cause })
            }
            ArchiveChange::GiveUp { ledger, at, of, seq, cause } => {
                let seqs = RangeSet::from(seq.0..seq.0 + 1).difference(&self.require_record(&of)?.present());
                self.free(Freed { ledger, at, of, seqs, cause })
            }
            ArchiveChange::Damaged { ledger, seq } => self.damaged(ledger, seq),
            ArchiveChange::Scrubbed { note } => {
                self.batch.put_scrub_note(&note);
                Ok(())
            }
            ArchiveChange::ReplaceTooLong { ledger, first } => self.replace_oversized_entries(ledger, first),
            ArchiveChange::Away { ledger, seqs } => self.away(ledger, &seqs),
            ArchiveChange::Back { ledger, whole, not } => self.back(ledger, &whole, &not),
            ArchiveChange::Deleted { files, outdated } => {
                for (ledger, number) in files {
                    self.batch.remove_freed(&ledger, number);
                }
                for (disk, ledger, number) in outdated {
                    self.batch.remove_outdated(disk, (&ledger, number));
                }
                Ok(())
            }
            ArchiveChange::ExpireEvents(expiry) => {
                self.typed_events.expiries.push(expiry);
                Ok(())
            }
            #[cfg(test)]
            ArchiveChange::Test(call) => {
                call();
                Ok(())
            }
            ArchiveChange::Acked { ledger, seqs, all } => {
                let mut record = self.require_record(&ledger)?;
                let acked = if all { seqs } else { record.acked().union(&seqs) };
                record.acked_ranges = acked.to_proto();
                self.save(ledger, record)
            }
        }
    }

    /// Signs an entry and appends it to a ledger that is written here. `disk` is the disk with its file, if it has one.
    pub(in crate::store) fn append(
        &mut self,
        ledger: LedgerId,
        entry: Entry,
        disk: Option<DiskNumber>,
    ) -> Result<()> {
        let mut record = self.check_append(&ledger, &entry)?;
        let site = record.site()?;
        let place =
            EntryPlace { site: &site, ledger: &ledger, seq: record.next(), head_before: record.head() };
        let entry = self.inner.signing.sign(place, entry);
        let segment = entry.segment().map(|segment| (SegmentNumber(segment.number), part_count(segment)));
        let seq = record.next();
        let head = self.add(&site, &ledger, &mut record, &entry)?;
        self.countersign(place, &mut record, &entry, None)?;
        if let (Some((number, _)), Some(disk)) = (segment, disk.filter(|disk| *disk != FIRST)) {
            self.batch.put_segment_disk((&ledger, number), seq, disk);
        }
        record.mark_present(seq);
        record.bytes += entry.segment().map_or(0, |segment| segment.bytes);
        self.changed.insert(ledger.clone(), record);
        self.announce(ArchiveEvent::Appended { ledger, seq, head, segment })
    }

    /// Stores entries that a peer has sent, from `first` on. Those that are here already must match, unless they are pruned.
    /// `receipts` is empty or has one for each entry, and they are believed.
    pub(in crate::store) fn store_received(
        &mut self,
        site: &SiteId,
        ledger: LedgerId,
        first: Seq,
        entries: &[Entry],
        receipts: &[proto::Receipt],
    ) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        self.check_owner(&ledger, &record, site)?;
        if !record.quarantined.is_empty() {
            return Err(ArchiveError::Quarantined { ledger, why: record.quarantined });
        }
        if first > record.next() {
            return Err(ArchiveError::OutOfOrder { ledger, first, next: record.next() });
        }
        for (at, entry) in entries.iter().enumerate() {
            let seq = Seq(first.0 + at as u64);
            let their_receipt = receipts.get(at).cloned();
            if seq < record.next() {
                if !record.is_pruned(seq) {
                    self.check_matches_stored(&ledger, seq, entry)?;
                    self.adopt_receipt((&ledger, seq), entry, their_receipt)?;
                }
                continue;
            }
            let place = EntryPlace { site, ledger: &ledger, seq, head_before: record.head() };
            self.add(site, &ledger, &mut record, entry)?;
            self.countersign(place, &mut record, entry, their_receipt)?;
            if entry.segment().is_none() {
                record.mark_present(seq);
            }
        }
        let by = record.sender()?;
        // Subscribers to a vault's standbys are also notified of entries forwarded by a host.
        self.events.extend(by.host.is_some().then(|| ArchiveEvent::Forwarded(ledger.clone())));
        self.changed.insert(ledger, record);
        for entry in entries {
            if let Some(Kind::Tombstone(gone)) = entry.kind() {
                self.apply_remote_tombstone(&by, gone);
            }
        }
        Ok(())
    }

    /// Records that the file of a known entry is now on `disk`. If the entry has expired, the file is marked for deletion instead.
    fn store_footage(&mut self, ledger: LedgerId, seq: Seq, disk: DiskNumber) -> Result<()> {
        let mut record = self.require_record(&ledger)?;
        let segment = self.segment_for_footage(&ledger, &record, seq, disk)?;
        let number = SegmentNumber(segment.number);
        let former_disk = self.inner.index.disk_of(&ledger, number)?;
        if disk != former_disk {
            self.batch.put_segment_disk((&ledger, number), seq, disk);
            // The former disk is only cleaned up if it may have a file: most footage that arrives was never here.
            let lost = self.inner.disks.is_written_off(former_disk);
            if !lost && (former_disk != FIRST || record.damaged().contains(seq.0)) {
                self.batch.put_outdated(former_disk, (&ledger, number));
            }
        }
        if record.expired().contains(seq.0) {
            self.batch.put_freed((&ledger, number), FileDisposal::Delete);
            return Ok(());
        }
        if !record.present().contains(seq.0) {
            record.bytes += segment.bytes;
        } else if !record.mark_cached(&RangeSet::from(seq.0..seq.0 + 1)).is_empty() {
            record.in_store.evicted_bytes = record.in_store.evicted_bytes.saturating_sub(segment.bytes);
        }
        if record.damaged().contains(seq.0) {
            self.inner.damage.repaired();
        }
        record.mark_present(seq);
        self.save(ledger, record)
    }

    /// Returns where the file of a change has to be moved, or `None` if there is nothing to move. It makes every check of the change
    /// beforehand, since the move could replace another file.
    pub(super) fn plan_placement(&self, change: &VaultChange) -> Result<Option<Placement>> {
        let VaultChange::Common(change) = change else { return Ok(None) };
        match change {
            ArchiveChange::Append { ledger, at, kind, file: Some(file) } => {
                let entry = Entry::new(*at, kind.clone());
                let site = self.check_append(ledger, &entry)?.site()?;
                let number = entry.segment().map(|segment| SegmentNumber(segment.number));
                Ok(number.map(|number| Placement::new(self.inner, file, &site, ledger, number)))
            }
            ArchiveChange::Bytes { ledger, seq, file } => {
                let record = self.require_record(ledger)?;
                let disk = self.inner.disks.of_path(file).number();
                let segment = self.segment_for_footage(ledger, &record, *seq, disk)?;
                let number = SegmentNumber(segment.number);
                let mut placement = Placement::new(self.inner, file, &record.site()?, ledger, number);
                let was_here = record.present().contains(seq.0) || record.damaged().contains(seq.0);
                placement.replaces_only = (!was_here).then_some(segment);
                // With an object store, the file is uploaded next, so it stays in the page cache.
                placement.leaves_cache = !self.inner.store.rules_apply();
                Ok(Some(placement))
            }
            _ => Ok(None),
        }
    }

    /// Returns the ledger's record if this entry may be appended to it.
    fn check_append(&self, ledger: &LedgerId, entry: &Entry) -> Result<LedgerRecord> {
        let record = self.require_record(ledger)?;
        if record.ended {
            return Err(ArchiveError::Ended(ledger.clone()));
        }
        // An entry that no hub accepts would block all that follow.
        entry.check_length().map_err(|error| ArchiveError::TooLong(ledger.clone(), error))?;
        self.check_new(ledger, entry)?;
        Ok(record)
    }

    /// Returns the segment that an entry describes. It fails unless the footage of that segment may be stored on `disk`.
    fn segment_for_footage(
        &self,
        ledger: &LedgerId,
        record: &LedgerRecord,
        seq: Seq,
        disk: DiskNumber,
    ) -> Result<proto::Segment> {
        let entry = self.inner.index.entry(ledger, seq)?.filter(|_| !record.is_pruned(seq));
        let Some(segment) = entry.as_ref().and_then(|(_, entry)| entry.segment()) else {
            let what = "received footage for an entry that isn't a segment".to_owned();
            return Err(ArchiveError::Damaged(format!("{ledger} entry {seq}"), what));
        };
        let number = SegmentNumber(segment.number);
        if self.inner.index.seq_of(ledger, number)? != Some(seq) {
            return Err(ArchiveError::NumberReused { ledger: ledger.clone(), number });
        }
        if self.is_freed(disk, ledger, number)? {
            return Err(ArchiveError::BeingFreed(ledger.clone(), seq));
        }
        Ok(segment.clone())
    }

    /// Adds an entry's rows to the batch and updates the record. Returns the new head.
    pub(in crate::store) fn add(
        &mut self,
        site: &SiteId,
        ledger: &LedgerId,
        record: &mut LedgerRecord,
        entry: &Entry,
    ) -> Result<ChainHead> {
        self.check_new(ledger, entry)?;
        if let Some(segment) = entry.segment() {
            self.numbers.insert((ledger.clone(), SegmentNumber(segment.number)));
        }
        let seq = record.next();
        let head = record.head().after(entry.bytes());
        self.batch.put_entry(site, ledger, seq, head, entry);
        if let Some(extent) = record.extents.add(seq, entry) {
            self.batch.put_extent(site, ledger, &extent);
        }
        self.typed_events.records.extend(new_record(site, ledger, record.is_recorded_by_standby(), entry));
        if record.events_indexed == seq.0 {
            record.events_indexed += 1;
        }
        record.next = seq.0 + 1;
        record.entry_bytes += entry.bytes().len() as u64;
        record.head = head.0.to_vec();
        record.note_time(entry);
        ClockNotes::note(&mut record.clock, seq, entry, self.now);
        Ok(head)
    }
}
