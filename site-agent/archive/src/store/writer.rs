//! The only thread that changes an archive. It takes all waiting changes and commits them together, in the
//! order of [`wire::commit`].

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;

use service::failpoint;
use tokio::sync::{mpsc, oneshot};
use wire::chain::ChainHead;
use wire::commit::{COMMIT_ORDER, CommitStep};
use wire::entry::{Entry, part_count};
use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId};

use super::change::{ArchiveChange, ChangeOutcome, Job};
use super::change_group::{ChangeGroup, Staged};
use super::deletion::Freed;
use super::disk_number::{DiskNumber, FIRST};
use super::disk_space::SpaceReservation;
use super::eviction::Eviction;
use super::extent_backfill::ExtentBackfill;
use super::index::FileDisposal;
use super::records::{LedgerRecord, LedgerSender};
use super::typed_events::{EventBackfill, new_record};
use super::{ArchiveError, ArchiveEvent, Inner, Result, full_disk, layout, place_files};

/// The highest number of waiting changes. Further callers have to wait.
const QUEUE: usize = 1024;
/// The highest number of changes synced together.
const GROUP: usize = 256;

/// Handle of the writer thread. When the last user drops it, it waits for the thread to end, so that the
/// archive can be opened again.
pub(super) struct Writer {
    jobs: Option<mpsc::Sender<Job>>,
    thread: Option<JoinHandle<()>>,
}

impl Writer {
    pub(super) fn jobs(&self) -> Result<&mpsc::Sender<Job>> {
        self.jobs.as_ref().ok_or(ArchiveError::Closed)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.jobs = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join(); // a thread that has panicked has ended, too
        }
    }
}

pub(super) fn start(inner: Arc<Inner>) -> Result<Writer> {
    let dir = inner.dir.clone();
    let (jobs, mut waiting) = mpsc::channel::<Job>(QUEUE);
    let run = move || {
        let _guard = PoisonOnPanic(inner.clone());
        let (mut extents, mut events) = (ExtentBackfill::new(&inner), EventBackfill::new(&inner));
        loop {
            while (extents.step(&inner, &mut waiting) || events.step(&inner, &mut waiting))
                && waiting.is_empty()
                && !waiting.is_closed()
            {}
            let Some(first) = waiting.blocking_recv() else { break };
            let mut group = vec![first];
            while group.len() < GROUP
                && let Ok(job) = waiting.try_recv()
            {
                group.push(job);
            }
            commit(&inner, group, &mut waiting);
        }
    };
    let spawned = std::thread::Builder::new().name("archive-writer".into()).spawn(run);
    let thread = spawned.map_err(|source| ArchiveError::Io {
        what: "start the writer of archive",
        path: dir,
        source,
    })?;
    Ok(Writer { jobs: Some(jobs), thread: Some(thread) })
}

/// A thread that panics isn't restarted. The archive then rejects all changes, so that the daemon becomes
/// unhealthy and ends ([`crate::disk_recovery`]).
struct PoisonOnPanic(Arc<Inner>);

impl Drop for PoisonOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.poison("the writer thread has panicked");
        }
    }
}

/// A change whose rows are in the batch, waiting for the sync.
struct Prepared {
    reply: oneshot::Sender<Result<ChangeOutcome>>,
    done: ChangeOutcome,
    event: Option<ArchiveEvent>,
}

fn commit(inner: &Inner, group: Vec<Job>, waiting: &mut mpsc::Receiver<Job>) {
    if let Some(why) = inner.poison.get() {
        for job in group {
            let _ = job.reply.send(Err(ArchiveError::Poisoned(why.clone())));
        }
        return;
    }
    failpoint::reached("commit/begun");
    // Checked beforehand, because a write that finds no space blocks everybody until there is some.
    let mut jobs = admitted(inner, group);
    let mut group = ChangeGroup::new(inner);
    let mut prepared = Vec::new();
    for step in COMMIT_ORDER {
        let done = match step {
            CommitStep::PlaceFiles => {
                prepared = group.take_all(std::mem::take(&mut jobs));
                Ok(())
            }
            CommitStep::SyncFolders => group.sync_folders(),
            CommitStep::WriteIndex => group.write_index(waiting),
            CommitStep::Publish => {
                group.accepted.events.drain(..).for_each(|event| drop(inner.events.send(event))); // there may be no receivers
                inner.typed_events.announce(std::mem::take(&mut group.accepted.typed_events.records));
                prepared.drain(..).for_each(|prepared| publish(inner, prepared));
                Ok(())
            }
        };
        if let Err(error) = done {
            inner.poison(&error.to_string());
            for prepared in prepared {
                let _ = prepared.reply.send(Err(ArchiveError::Poisoned(error.to_string())));
            }
            return;
        }
    }
}

/// Rejects changes for which there is no space. The free space is only checked once per group.
fn admitted(inner: &Inner, group: Vec<Job>) -> Vec<Job> {
    let room = inner.disks.first().disk_space();
    let index = room.admits(0, SpaceReservation::Index);
    let freeing = index || room.admits(0, SpaceReservation::Freeing);
    let mut admitted = Vec::with_capacity(group.len());
    for job in group {
        if if job.change.purpose() == SpaceReservation::Freeing { freeing } else { index } {
            admitted.push(job);
        } else {
            let _ = job.reply.send(Err(ArchiveError::Full(inner.dir.clone())));
        }
    }
    admitted
}

fn publish(inner: &Inner, prepared: Prepared) {
    if let Some(event) = prepared.event {
        let _ = inner.events.send(event); // there may be no receivers
    }
    let _ = prepared.reply.send(Ok(prepared.done)); // the caller may be gone; the change is durable anyway
}

impl ChangeGroup<'_> {
    /// Moves the files of all changes and adds their rows to the batch. Rejected changes are answered
    /// immediately.
    fn take_all(&mut self, group: Vec<Job>) -> Vec<Prepared> {
        let (group, placed) = place_files::place_group(self.inner, group);
        self.placed = placed;
        let mut prepared = Vec::new();
        for job in group {
            match self.take(job.change) {
                Ok((done, event)) => prepared.push(Prepared { reply: job.reply, done, event }),
                Err(error) => {
                    let _ = job.reply.send(Err(error));
                }
            }
        }
        prepared
    }

    pub(super) fn apply(&mut self, change: ArchiveChange) -> Result<(ChangeOutcome, Option<ArchiveEvent>)> {
        match change {
            ArchiveChange::Open { ledger, site, opened } => {
                if let Some(known) = self.record(&ledger) {
                    self.check_sender(&ledger, &known, &LedgerSender::agent(&site))?;
                    return Ok((ChangeOutcome::Stored, None));
                }
                let record = self.begin(&site, &ledger, opened);
                self.changed.insert(ledger.clone(), record);
                Ok((ChangeOutcome::Stored, Some(ArchiveEvent::Opened(ledger))))
            }
            ArchiveChange::OpenStandby { ledger, site, opened } => {
                let mut record = self.begin(&site, &ledger, opened);
                record.standby = true;
                self.changed.insert(ledger.clone(), record);
                Ok((ChangeOutcome::Stored, Some(ArchiveEvent::Opened(ledger))))
            }
            ArchiveChange::OpenHosted { ledger, by, opened } => {
                self.adopt_returned(&ledger, &by.site, by.host_name());
                if let Some(known) = self.record(&ledger) {
                    self.check_sender(&ledger, &known, &by)?;
                    return Ok((ChangeOutcome::Stored, None));
                }
                let mut record = self.begin(&by.site, &ledger, opened);
                (record.standby, record.host) = (true, by.host_name().to_owned());
                self.changed.insert(ledger, record);
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::OpenSalvage { ledger, site, opened } => {
                if self.record(&ledger).is_some() {
                    return Ok((ChangeOutcome::Stored, None));
                }
                let mut record = self.begin(&site, &ledger, opened);
                record.salvage = true;
                self.changed.insert(ledger.clone(), record);
                // A session with the site's keeper that is running already has to offer it.
                Ok((ChangeOutcome::Stored, Some(ArchiveEvent::Opened(ledger))))
            }
            ArchiveChange::OpenCopy { ledger, about } => self.open_copy(ledger, &about),
            ArchiveChange::AtOtherNode { ledger, node, held, deleted } => {
                self.note_other_node(ledger, node, &held, &deleted)
            }
            ArchiveChange::ReceivedEarlier { ledger, first, times } => {
                self.backdate_arrival(ledger, first, &times)
            }
            ArchiveChange::End { ledger } => {
                let mut record = self.require_record(&ledger)?;
                record.ended = true;
                record.extents.finish();
                self.changed.insert(ledger, record);
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::RemoveEmpty { ledger } => {
                if self.require_record(&ledger)?.next == 0 {
                    self.removed = Some(ledger);
                }
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::Append { ledger, at, kind, file } => {
                self.append(ledger, Entry::new(at, kind), file)
            }
            ArchiveChange::Entries { site, ledger, first, entries } => {
                self.store_received(&site, ledger, first, &entries)
            }
            ArchiveChange::Restored { ledger, about, first, entries, acked } => {
                self.store_restored(ledger, &about, (first, &entries), &acked)
            }
            ArchiveChange::Unwanted { ledger, seqs } => self.mark_unwanted(ledger, &seqs),
            ArchiveChange::Bytes { ledger, seq, file } => self.take_bytes(ledger, seq, &file),
            ArchiveChange::Free { ledger, at, of, seqs, cause } => {
                self.free(Freed { ledger, at, of, seqs, cause })
            }
            ArchiveChange::Damaged { ledger, seq } => self.damaged(ledger, seq),
            ArchiveChange::Scrubbed { note } => {
                self.inner.index.put_scrub_note(&mut self.batch, &note);
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::ReplaceTooLong { ledger, first } => self.replace_oversized_entries(ledger, first),
            ArchiveChange::Away { ledger, seqs } => self.away(ledger, &seqs),
            ArchiveChange::Back { ledger, whole, not } => self.back(ledger, &whole, &not),
            ArchiveChange::Deleted { files, outdated } => {
                for (ledger, number) in files {
                    self.inner.index.remove_freed(&mut self.batch, &ledger, number);
                }
                for (disk, ledger, number) in outdated {
                    self.inner.index.remove_outdated(&mut self.batch, disk, (&ledger, number));
                }
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::BeginStore => {
                self.inner.index.put_has_store(&mut self.batch);
                self.inner.store.apply_rules();
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::Stored { site, update } => self.apply_update(&site, &update),
            ArchiveChange::Applied { site, object } => {
                self.inner.index.put_applied(&mut self.batch, &site, &object);
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::Replaced { site, name } => {
                self.inner.index.remove_applied(&mut self.batch, &site, &name);
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::Listed { site, listed } => {
                self.inner.index.put_listed(&mut self.batch, &site, listed);
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::Evict { ledger, seqs } => {
                let mut record = self.require_record(&ledger)?;
                self.evict((&ledger, &mut record), &seqs, Eviction::ForRoom)?;
                self.changed.insert(ledger, record);
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::ExpireEvents(expiry) => {
                self.typed_events.expiries.push(expiry);
                Ok((ChangeOutcome::Stored, None))
            }
            #[cfg(test)]
            ArchiveChange::Test(call) => {
                call();
                Ok((ChangeOutcome::Stored, None))
            }
            ArchiveChange::Acked { ledger, seqs, all } => {
                let mut record = self.require_record(&ledger)?;
                let acked = if all { seqs } else { record.acked().union(&seqs) };
                record.acked_ranges = acked.to_proto();
                self.changed.insert(ledger, record);
                Ok((ChangeOutcome::Stored, None))
            }
        }
    }

    pub(super) fn append(
        &mut self,
        ledger: LedgerId,
        entry: Entry,
        file: Option<PathBuf>,
    ) -> Result<(ChangeOutcome, Option<ArchiveEvent>)> {
        let mut record = self.require_record(&ledger)?;
        if record.ended {
            return Err(ArchiveError::Ended(ledger));
        }
        // Checked before anything is written: an entry that no hub accepts would block all that follow.
        entry.check_length().map_err(|error| ArchiveError::TooLong(ledger.clone(), error))?;
        let site = record.site()?;
        let segment = entry.segment().map(|segment| (SegmentNumber(segment.number), part_count(segment)));
        // Checked before the file is moved, since it could replace another.
        self.check_new(&ledger, &entry)?;
        let mut disk = FIRST;
        if let (Some(file), Some((number, _))) = (file, segment) {
            disk = self.place(&site, &ledger, number, &file)?;
        }
        let seq = record.next();
        let head = self.add(&site, &ledger, &mut record, &entry)?;
        if let Some((number, _)) = segment.filter(|_| disk != FIRST) {
            self.inner.index.put_segment_disk(&mut self.batch, (&ledger, number), seq, disk);
        }
        record.hold(seq);
        record.bytes += entry.segment().map_or(0, |segment| segment.bytes);
        self.changed.insert(ledger.clone(), record);
        Ok((
            ChangeOutcome::Appended { seq, head },
            Some(ArchiveEvent::Appended { ledger, seq, head, segment }),
        ))
    }

    pub(super) fn store_received(
        &mut self,
        site: &SiteId,
        ledger: LedgerId,
        first: Seq,
        entries: &[Entry],
    ) -> Result<(ChangeOutcome, Option<ArchiveEvent>)> {
        let mut record = self.require_record(&ledger)?;
        self.check_owner(&ledger, &record, site)?;
        if !record.quarantined.is_empty() {
            return Err(ArchiveError::Quarantined { ledger, why: record.quarantined });
        }
        if first > record.next() {
            return Err(ArchiveError::OutOfOrder { ledger, first, next: record.next() });
        }
        for (seq, entry) in (first.0..).map(Seq).zip(entries) {
            if seq < record.next() {
                self.check_matches_stored(&ledger, seq, entry)?;
                continue;
            }
            self.add(site, &ledger, &mut record, entry)?;
            if entry.segment().is_none() {
                record.hold(seq);
            }
        }
        let by = record.sender()?;
        // Subscribers to a vault's standbys are also notified of entries forwarded by a host.
        let to_announce = by.host.is_some().then(|| ArchiveEvent::Forwarded(ledger.clone()));
        self.changed.insert(ledger, record);
        for entry in entries {
            if let Some(Kind::Tombstone(gone)) = entry.kind() {
                self.apply_remote_tombstone(&by, gone);
            }
        }
        Ok((ChangeOutcome::Stored, to_announce))
    }

    fn take_bytes(
        &mut self,
        ledger: LedgerId,
        seq: Seq,
        file: &Path,
    ) -> Result<(ChangeOutcome, Option<ArchiveEvent>)> {
        let mut record = self.require_record(&ledger)?;
        let entry = self.inner.index.entry(&ledger, seq)?;
        let segment = entry.as_ref().and_then(|(_, entry)| entry.segment());
        let Some(segment) = segment else {
            let what = "received footage for an entry that isn't a segment".to_owned();
            return Err(ArchiveError::Damaged(format!("{ledger} entry {seq}"), what));
        };
        let number = SegmentNumber(segment.number);
        if self.inner.index.seq_of(&ledger, number)? != Some(seq) {
            return Err(ArchiveError::NumberReused { ledger, number });
        }
        let (before, to) =
            (self.inner.index.disk_of(&ledger, number)?, self.inner.disks.of_path(file).number());
        if self.is_freed(to, &ledger, number)? {
            return Err(ArchiveError::BeingFreed(ledger, seq));
        }
        let site = record.site()?;
        if to == FIRST {
            let target = layout::segment_path(&self.inner.dir, &site, &ledger, number);
            place_files::clear_target(&self.inner.dir, &target, file, (&record, seq, segment))?;
        }
        let disk = self.place(&site, &ledger, number, file)?;
        if disk != before {
            self.inner.index.put_segment_disk(&mut self.batch, (&ledger, number), seq, disk);
            // Only if there may be a file: most footage that arrives was never here.
            let lost = self.inner.disks.is_written_off(before);
            if !lost && (before != FIRST || record.damaged().contains(seq.0)) {
                self.inner.index.put_outdated(&mut self.batch, before, (&ledger, number));
            }
        }
        if record.expired().contains(seq.0) {
            self.inner.index.put_freed(&mut self.batch, (&ledger, number), FileDisposal::Delete);
            return Ok((ChangeOutcome::Stored, None));
        }
        if !record.held().contains(seq.0) {
            record.bytes += segment.bytes;
        } else if !record.mark_cached(&RangeSet::from(seq.0..seq.0 + 1)).is_empty() {
            record.in_store.evicted_bytes = record.in_store.evicted_bytes.saturating_sub(segment.bytes);
        }
        if record.damaged().contains(seq.0) {
            self.inner.damage.repaired();
        }
        record.hold(seq);
        self.changed.insert(ledger, record);
        Ok((ChangeOutcome::Stored, None))
    }

    /// Adds an entry's rows to the batch and updates the record. Returns the new head.
    pub(super) fn add(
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
        let (seq, head) = (record.next(), record.head().after(entry.bytes()));
        self.inner.index.put_entry(&mut self.batch, site, ledger, seq, head, entry);
        if let Some(extent) = record.extents.add(seq, entry) {
            self.inner.index.put_extent(&mut self.batch, site, ledger, &extent);
        }
        self.typed_events.records.extend(new_record(site, ledger, record.is_recorded_by_standby(), entry));
        if record.events_indexed == seq.0 {
            record.events_indexed += 1;
        }
        record.next = seq.0 + 1;
        record.entry_bytes += entry.bytes().len() as u64;
        record.head = head.0.to_vec();
        record.note_time(entry);
        Ok(head)
    }

    /// Moves a file to its final path, durably. Returns its disk.
    fn place(
        &mut self,
        site: &SiteId,
        ledger: &LedgerId,
        number: SegmentNumber,
        file: &Path,
    ) -> Result<DiskNumber> {
        if let Some(disk) = self.placed.get(file) {
            return Ok(*disk);
        }
        let disk = self.inner.disks.of_path(file);
        if disk.number() != FIRST {
            // Its ledger is created in the same group.
            return place_files::place_one(
                &disk,
                &layout::segment_path(disk.dir(), site, ledger, number),
                file,
            );
        }
        let target = layout::segment_path(&self.inner.dir, site, ledger, number);
        match place_files::move_synced(&self.inner.dir, file, &target) {
            Ok(folder) => self.folders.insert(folder),
            Err(place_files::MoveError::Sync(error)) => {
                // After a failed sync, the kernel no longer knows which pages weren't written, so a retry
                // could falsely succeed.
                self.inner.poison(&error.to_string());
                return Err(error);
            }
            Err(place_files::MoveError::Other(error)) => return Err(error),
        };
        Ok(FIRST)
    }

    fn sync_folders(&mut self) -> Result<()> {
        if let Some(why) = self.inner.poison.get() {
            return Err(ArchiveError::Poisoned(why.clone()));
        }
        for folder in &self.folders {
            layout::sync_folder(folder)?;
        }
        failpoint::reached("commit/folders-synced");
        Ok(())
    }

    fn write_index(&mut self, waiting: &mut mpsc::Receiver<Job>) -> Result<()> {
        self.index_events();
        let Staged { changed, removed, mut batch, events, typed_events, .. } =
            std::mem::take(&mut self.accepted);
        for (ledger, record) in &changed {
            self.inner.index.put_ledger(&mut batch, ledger, record);
        }
        for ledger in &removed {
            self.inner.index.remove_ledger(&mut batch, ledger);
        }
        full_disk::write_rows(self.inner, &batch, waiting)?;
        failpoint::reached("commit/indexed");
        let mut ledgers = self.inner.write_ledgers();
        let mut by_site = self.inner.ledgers_by_site();
        let mut sites = self.inner.sites();
        let mut usages = self.inner.usages();
        let mut changes = self.inner.changes();
        for (ledger, record) in &changed {
            by_site.insert(ledger, record);
            sites.note(ledger, record);
            usages.change(ledgers.get(ledger), record);
            changes.note(ledger);
        }
        ledgers.extend(changed);
        for ledger in removed {
            if let Some(record) = ledgers.remove(&ledger) {
                by_site.remove(&ledger, &record);
                sites.remove(&ledger, &record);
                usages.remove(&record);
                changes.remove(&ledger);
            }
        }
        (self.accepted.events, self.accepted.typed_events) = (events, typed_events);
        Ok(())
    }
}
