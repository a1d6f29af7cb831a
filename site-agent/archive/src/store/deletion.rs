//! Deleting footage.
//!
//! The deletion is first recorded in a ledger of the current run. This becomes durable together with a list
//! of files to delete. Only then are the files deleted, and removed from the list. So at any time a file is
//! either present, or known to be deleted, and an interrupted deletion is completed later
//! ([`Archive::delete_freed_files`]).

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use service::disk_calls;
use service::failpoint;
use wire::entry::Entry;
use wire::proto::GapCause;
use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, TimeRange, UnixMicros, proto};

use super::change::ArchiveChange;
use super::change_group::ChangeGroup;
use super::damage::move_to_discarded;
use super::disk_number::DiskNumber;
use super::index::FileDisposal;
use super::records::LedgerSender;
use super::transient::retry_transient;
use super::{Archive, ArchiveError, ArchiveEvent, ArchiveReader, Result, SegmentEntry, layout};

/// The longest time that one entry about deletions covers. Queries rely on this ([`super::query`]).
pub const TOMBSTONE_SPAN_MAX: std::time::Duration = std::time::Duration::from_secs(3600);
/// Segments that are no further apart than this count as one recording.
const HOLE_MAX: Duration = Duration::from_secs(1);

/// Returns whether a tombstone for the time `span` may also name a segment of `time`. A tombstone explains all of its time. Across
/// a hole, it would hide why there is no footage of that, such as a power cut or a loss.
pub fn fits_tombstone(span: TimeRange, time: TimeRange) -> bool {
    let is_adjacent = time.start <= span.end + HOLE_MAX && span.start <= time.end + HOLE_MAX;
    is_adjacent && span.hull(time).duration() <= TOMBSTONE_SPAN_MAX
}

/// A segment whose footage is here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSegment {
    pub seq: Seq,
    /// The first of the entries without footage directly before it. They are included in the range, which
    /// keeps the number of ranges low.
    pub from: Seq,
    pub number: SegmentNumber,
    pub start: UnixMicros,
    pub end: UnixMicros,
    pub bytes: u64,
}

impl StoredSegment {
    pub fn time(&self) -> TimeRange {
        TimeRange::new(self.start, self.end)
    }
}

impl ArchiveReader {
    /// The causes in all tombstones that name a segment, whoever wrote them. Pruned ones count: a hold may keep footage here for
    /// longer than the tombstone of another copy.
    pub fn deletion_causes(&self, site: &SiteId, placed: &SegmentEntry) -> Result<Vec<GapCause>> {
        let (stream, start) = (&placed.ledger.stream, UnixMicros(placed.segment.start_us));
        let end = UnixMicros(placed.segment.end_us).max(start + Duration::from_micros(1));
        let entries = self.query(site, stream, TimeRange::new(start, end))?;
        let pruned = self.pruned_deletions(site, stream, TimeRange::new(start, end))?;
        let unpruned = entries.iter().filter_map(|one| match one.entry.kind()? {
            Kind::Tombstone(gone) => Some(gone),
            _ => None,
        });
        let names_it = |gone: &&proto::Tombstone| {
            let of = LedgerId::from_proto(gone.ledger.as_ref());
            of.is_ok_and(|of| of == placed.ledger) && RangeSet::from_proto(&gone.seqs).contains(placed.seq.0)
        };
        let tombstones = unpruned.chain(pruned.iter().map(|(_, gone)| gone));
        Ok(tombstones.filter(names_it).map(proto::Tombstone::cause).collect())
    }

    /// The first segments among `seqs`, at most `most`. All of `seqs` must be present.
    pub fn stored_segments(
        &self,
        ledger: &LedgerId,
        seqs: &RangeSet,
        most: usize,
    ) -> Result<Vec<StoredSegment>> {
        self.stored_segments_with(ledger, seqs, most, |_| Ok(true))
    }

    /// Only those that `wanted` accepts.
    pub fn stored_segments_with(
        &self,
        ledger: &LedgerId,
        seqs: &RangeSet,
        most: usize,
        mut wanted: impl FnMut(&StoredSegment) -> Result<bool>,
    ) -> Result<Vec<StoredSegment>> {
        let mut found = Vec::new();
        for range in seqs.iter() {
            let mut from = Seq(range.start);
            self.inner.index.walk_while(ledger, range, |seq, _, entry| {
                if let Some(segment) = entry.segment() {
                    let present = StoredSegment {
                        seq,
                        from,
                        number: SegmentNumber(segment.number),
                        start: UnixMicros(segment.start_us),
                        end: UnixMicros(segment.end_us),
                        bytes: segment.bytes,
                    };
                    if wanted(&present)? {
                        found.push(present);
                    }
                    from = Seq(seq.0 + 1);
                }
                Ok(found.len() < most)
            })?;
            if found.len() >= most {
                break;
            }
        }
        Ok(found)
    }
}

impl Archive {
    /// Deletes at most `most` files of freed segments, and returns their number. This includes files left
    /// by a crash between recording and deleting.
    pub fn delete_freed_files(&self, most: usize) -> Result<usize> {
        // Files on missing disks are deleted later.
        let may = |ledger: &LedgerId, number| {
            let disk = self.disk_of(ledger, number)?;
            Ok(disk.is_in_use()
                && !self.inner.undeletable.lock().is_waiting(&(disk.number(), ledger.clone(), number)))
        };
        let mut files = self.inner.index.freed(most, may)?;
        let mut folders = BTreeSet::new();
        let mut failed = Vec::new();
        for (ledger, number, then) in &files {
            let (disk, path) = (self.disk_of(ledger, *number)?, self.segment_path(ledger, *number)?);
            let done = match then {
                FileDisposal::Delete => remove(&path),
                FileDisposal::Discard => move_to_discarded(disk.dir(), &path),
            };
            let file = (disk.number(), ledger.clone(), *number);
            if let Err(error) = done {
                if disk.is_in_use() {
                    self.inner.undeletable.lock().add(file, error)?;
                }
                failed.push((ledger.clone(), *number));
                continue;
            }
            self.inner.undeletable.lock().remove(&file);
            failpoint::reached("free/file-deleted");
            self.note_folder(ledger, &path, &mut folders);
        }
        files.retain(|(ledger, number, _)| !failed.contains(&(ledger.clone(), *number)));
        let outdated = self.delete_outdated(most, &mut folders)?;
        for (folder, ended) in folders {
            if disk_calls::is_dir(&folder) {
                layout::sync_folder(&folder)?;
            }
            if ended {
                layout::remove_folder_if_empty(&folder);
            }
        }
        failpoint::reached("free/files-deleted");
        let deleted = files.len() + outdated.len();
        if deleted > 0 {
            let files = files.into_iter().map(|(ledger, number, _)| (ledger, number)).collect();
            self.submit_blocking(ArchiveChange::Deleted { files, outdated })?;
            failpoint::reached("free/completed");
        }
        Ok(deleted)
    }

    /// Files that were replaced by a copy on another disk while their disk was missing.
    fn delete_outdated(
        &self,
        most: usize,
        folders: &mut BTreeSet<(PathBuf, bool)>,
    ) -> Result<Vec<(DiskNumber, LedgerId, SegmentNumber)>> {
        let mut outdated = Vec::new();
        if !self.disks().is_multi_disk() {
            return Ok(outdated);
        }
        for disk in self.disks().in_use() {
            let may = |ledger: &LedgerId, number| {
                !self.inner.undeletable.lock().is_waiting(&(disk.number(), ledger.clone(), number))
            };
            for (ledger, number) in self.inner.index.outdated(disk.number(), most, may)? {
                let Some(record) = self.ledger(&ledger) else { continue };
                let path = layout::segment_path(disk.dir(), &record.site()?, &ledger, number);
                if let Err(error) = remove(&path) {
                    if disk.is_in_use() {
                        self.inner.undeletable.lock().add((disk.number(), ledger, number), error)?;
                    }
                    continue;
                }
                self.note_folder(&ledger, &path, folders);
                outdated.push((disk.number(), ledger, number));
            }
        }
        Ok(outdated)
    }

    /// Deletes a file without an entry. If its entry arrived at the same moment, another copy of the
    /// footage is requested.
    pub fn delete_unindexed(&self, path: &Path, ledger: &LedgerId, number: SegmentNumber) -> Result<()> {
        remove(path)?;
        match self.seq_of(ledger, number)? {
            Some(seq) if self.has_file(ledger, seq) => {
                self.submit_blocking(ArchiveChange::Damaged { ledger: ledger.clone(), seq }).map(drop)
            }
            _ => Ok(()),
        }
    }

    /// A message about files that can't be deleted: their number and the first error.
    pub fn undeletable_message(&self) -> Option<String> {
        self.inner.undeletable.lock().shown()
    }

    fn note_folder(&self, ledger: &LedgerId, path: &Path, folders: &mut BTreeSet<(PathBuf, bool)>) {
        if let Some(folder) = path.parent() {
            let ended = self.ledger(ledger).is_some_and(|record| record.ended);
            folders.insert((folder.to_owned(), ended));
        }
    }
}

/// Files that could not be deleted. They are tried again later, while the others are deleted.
#[derive(Default)]
pub(super) struct Undeletable(BTreeMap<FreedFile, (Instant, ArchiveError)>);

type FreedFile = (DiskNumber, LedgerId, SegmentNumber);

/// If there are more, the problem isn't single files: then deleting stops with an error.
const UNDELETABLE_MAX: usize = 1000;
const DELETED_AGAIN_AFTER: Duration = Duration::from_secs(600);

impl Undeletable {
    fn is_waiting(&self, file: &FreedFile) -> bool {
        self.0.get(file).is_some_and(|(since, _)| since.elapsed() < DELETED_AGAIN_AFTER)
    }

    fn add(&mut self, file: FreedFile, error: ArchiveError) -> Result<()> {
        if self.0.len() >= UNDELETABLE_MAX && !self.0.contains_key(&file) {
            return Err(error);
        }
        tracing::error!(%error, "can't delete a segment file: trying again in 10 min");
        self.0.insert(file, (wire::clock::now(), error));
        Ok(())
    }

    fn remove(&mut self, file: &FreedFile) {
        self.0.remove(file);
    }

    fn shown(&self) -> Option<String> {
        let (_, first) = self.0.values().next()?;
        Some(format!("can't delete {} old segment files; first error: {first}", self.0.len()))
    }
}

fn remove(path: &Path) -> Result<()> {
    match retry_transient(|| disk_calls::remove_file(path)) {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
            Err(ArchiveError::Io { what: "delete segment", path: path.to_owned(), source })
        }
        _ => Ok(()),
    }
}

/// A deletion to record.
pub(super) struct Freed {
    /// The ledger that records it.
    pub(super) ledger: LedgerId,
    pub(super) at: UnixMicros,
    /// The ledger whose footage is deleted.
    pub(super) of: LedgerId,
    pub(super) seqs: RangeSet,
    pub(super) cause: GapCause,
}

impl ChangeGroup<'_> {
    /// Records a deletion, and adds the files to the list of files to delete.
    pub(super) fn free(&mut self, freed: Freed) -> Result<()> {
        let Freed { ledger, at, of, seqs, cause } = freed;
        let writer = self.require_record(&ledger)?;
        if writer.ended {
            return Err(ArchiveError::Ended(ledger));
        }
        let mut record = self.require_record(&of)?;
        if record.site != writer.site || of.stream != ledger.stream {
            return Err(ArchiveError::NotYours { ledger: of, owner: record.site()? });
        }
        // Footage on a missing disk isn't lost, unless a person has written the disk off.
        let away = record.away();
        let seqs = seqs.difference(&self.entries_on_missing_disks(&of, away.clone(), &seqs)?);
        // Only an `Expire` deletes from the object store.
        let seqs = seqs.difference(&record.stored());
        let (present, damaged, missing) = (record.present(), record.damaged(), record.missing());
        let (mut bytes, mut span, mut freed) = (0, None::<(i64, i64)>, Vec::new());
        for range in seqs.iter() {
            self.inner.index.walk(&of, range, |seq, _, entry| {
                let then = match (present.contains(seq.0), damaged.contains(seq.0)) {
                    (true, _) => Some(FileDisposal::Delete),
                    (_, true) if away.contains(seq.0) => None, // its file is on the missing disk
                    (_, true) => Some(FileDisposal::Discard),
                    _ if missing.contains(seq.0) => None, // no copy exists, and there is no file
                    _ => return Ok(()),
                };
                if let Some(segment) = entry.segment() {
                    bytes += if then == Some(FileDisposal::Delete) { segment.bytes } else { 0 };
                    let (start, end) = span.unwrap_or((segment.start_us, segment.end_us));
                    span = Some((start.min(segment.start_us), end.max(segment.end_us)));
                    freed.extend(then.map(|then| (SegmentNumber(segment.number), then)));
                }
                Ok(())
            })?;
        }
        let Some((start_us, end_us)) = span else { return Ok(()) };
        for (number, then) in freed {
            self.batch.put_freed((&of, number), then);
            if then == FileDisposal::Discard {
                self.inner.damage.count_lost();
            }
        }
        record.mark_deleted(&seqs);
        record.bytes = record.bytes.saturating_sub(bytes);
        self.changed.insert(of.clone(), record);
        self.events.push(ArchiveEvent::Freed { ledger: of.clone(), seqs: seqs.clone() });
        let gone = proto::Tombstone {
            ledger: Some(of.to_proto()),
            seqs: seqs.to_proto(),
            cause: cause.into(),
            // Archives from before times were checked may contain others.
            start_us: UnixMicros(start_us).clamp_to_plausible().0,
            end_us: UnixMicros(end_us).clamp_to_plausible().0,
        };
        self.append(ledger, Entry::new(at, Kind::Tombstone(gone)), None)
    }

    /// A ledger from elsewhere records deletions there: that footage won't arrive here any more.
    pub(super) fn apply_remote_tombstone(&mut self, by: &LedgerSender, gone: &proto::Tombstone) {
        let Ok(of) = LedgerId::from_proto(gone.ledger.as_ref()) else { return };
        let Some(mut record) = self.record(&of).filter(|record| by.owns(record)) else { return };
        let listed: RangeSet = RangeSet::from_proto(&gone.seqs)
            .iter()
            .map(|range| range.start..range.end.min(record.next))
            .collect();
        // Local damage is recorded locally, with its own cause.
        record.mark_absent(&listed);
        self.changed.insert(of, record);
    }

    /// Is a file with this name still to be deleted, on this disk or a former one?
    pub(super) fn is_freed(
        &self,
        disk: DiskNumber,
        ledger: &LedgerId,
        number: SegmentNumber,
    ) -> Result<bool> {
        let index = &self.inner.index;
        Ok(index.is_freed(ledger, number)? || index.is_outdated(disk, ledger, number)?)
    }
}
