//! Files without entries, while the index is being rebuilt (`store/rebuild.rs`). Their entries come back
//! from the other side. Until then it isn't known whether the hub has them, so they count as not
//! acknowledged. Their age is read from the files. If they were ignored, only new recordings could be
//! deleted.
//!
//! The first few files of each ledger are read, and the next ones after those are gone.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use archive::segment_files::{self, SegmentFile};
use archive::{ArchiveChange, DiskNumber, Result, layout};
use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, TimeRange, UnixMicros, proto};

use super::RetentionWorker;
use super::context::{SurveyContext, UNACKED, Window};
use super::file_sizes::FileSizes;
use super::plan::{self, CameraKey, DeletionSortKey, Segment};

/// How many files of each ledger on each disk are read at a time.
const WINDOW: usize = 4;

/// The oldest files without entries, as candidates for deletion.
#[derive(Default)]
pub(crate) struct Unindexed {
    /// Whether the ledgers on all disks have been listed. That is only done while the index is being rebuilt.
    is_listed: bool,
    ledgers: BTreeMap<(DiskNumber, LedgerId), UnindexedLedger>,
    pub(crate) sizes: FileSizes,
}

/// A ledger that may have files without entries on a disk.
struct UnindexedLedger {
    site: SiteId,
    /// The oldest of those files, or `None` if they have to be read again.
    window: Option<Window>,
    /// The numbers of the files that can't be deleted, because of a hold or an error.
    skipped: RangeSet,
}

impl Unindexed {
    /// Updates the candidates.
    pub(crate) fn update(&mut self, context: &SurveyContext<'_>) -> Result<()> {
        if !context.archive.is_index_lost() {
            *self = Self::default();
            return Ok(());
        }
        if !self.is_listed {
            for disk in context.disks.iter().filter_map(|disk| context.archive.disks().get(*disk)) {
                for (site, ledger) in segment_files::list_ledgers(disk.dir())? {
                    // A running recorder's files have entries.
                    if context.archive.ledger(&ledger).is_none_or(|record| record.ended) {
                        self.sizes.add(disk.dir(), &site, &ledger)?;
                    }
                    let unindexed = UnindexedLedger { site, window: None, skipped: RangeSet::new() };
                    self.ledgers.insert((disk.number(), ledger), unindexed);
                }
            }
            self.is_listed = true;
        }
        self.sizes.count_next_folders()?;
        for ((disk, ledger), unindexed) in &mut self.ledgers {
            if unindexed.window.is_none() {
                unindexed.window = Some(read_oldest(context, *disk, ledger, unindexed)?);
            }
        }
        self.ledgers.retain(|_, unindexed| {
            unindexed.window.as_ref().is_some_and(|window| !window.segments.is_empty())
        });
        Ok(())
    }

    /// Has the files of a ledger read again, since entries for some of them may have arrived.
    pub(crate) fn changed(&mut self, ledger: &LedgerId) {
        let theirs = self.ledgers.iter_mut().filter(|((_, of), _)| of == ledger);
        theirs.for_each(|(_, unindexed)| unindexed.window = None);
    }

    /// Returns the windows on a disk. Files without entries count as not acknowledged, so there are none unless `ack_index` is
    /// [`UNACKED`].
    pub(crate) fn windows(&self, disk: DiskNumber, ack_index: usize) -> impl Iterator<Item = &Window> {
        let on_disk = self.ledgers.iter().filter(move |((on, _), _)| *on == disk && ack_index == UNACKED);
        on_disk.filter_map(|(_, unindexed)| unindexed.window.as_ref())
    }

    /// Notes that a file was deleted, or could not be, so that the next one takes its place.
    fn freed(&mut self, segment: &Segment, deleted: bool) {
        self.sizes.freed(&segment.camera, segment.bytes);
        if let Some(unindexed) = self.ledgers.get_mut(&(segment.disk, segment.ledger.clone())) {
            unindexed.window = None;
            if let Some(number) = segment.unindexed.filter(|_| !deleted) {
                unindexed.skipped.insert_one(number.0);
            }
        }
    }
}

/// Reads the oldest files of a ledger on a disk that have no entry and are under no hold.
fn read_oldest(
    context: &SurveyContext<'_>,
    disk: DiskNumber,
    ledger: &LedgerId,
    unindexed: &mut UnindexedLedger,
) -> Result<Window> {
    let Some(dir) = context.archive.disks().get(disk).map(|disk| disk.dir().to_owned()) else {
        return Ok(Window::default());
    };
    // The files of a running recorder get their entries soon.
    if context.archive.ledger(ledger).is_some_and(|record| !record.ended) {
        return Ok(Window::default());
    }
    let camera = CameraKey::of(&unindexed.site, ledger);
    let (files, more) = loop {
        let skipped = &unindexed.skipped;
        let wanted = |number: SegmentNumber| {
            Ok(!skipped.contains(number.0) && context.archive.seq_of(ledger, number)?.is_none())
        };
        let mut files = segment_files::oldest_files(&dir, (&unindexed.site, ledger), WINDOW, wanted)?;
        let more = files.len() == WINDOW;
        let is_held = |file: &mut SegmentFile| {
            context.rules.keeps(context.now, &camera, TimeRange::new(file.start, file.end))
        };
        let held: Vec<_> = files.extract_if(.., is_held).map(|file| file.number.0).collect();
        held.into_iter().for_each(|number| unindexed.skipped.insert_one(number));
        if !files.is_empty() || !more {
            break (files, more);
        }
    };
    let mut latest = UnixMicros::MIN;
    let segment = |file: SegmentFile| {
        latest = latest.max(file.end);
        Segment {
            camera: camera.clone(),
            ledger: file.ledger,
            seq: Seq(0),
            from: Seq(0),
            time: TimeRange::new(file.start, file.end),
            other_time: None,
            needed_for: Duration::ZERO,
            bytes: file.bytes,
            acked: false,
            age: DeletionSortKey { own: true, current: false, end: latest },
            disk,
            unindexed: Some(file.number),
            in_order: true,
            in_order_on_disk: true,
        }
    };
    Ok(Window { segments: files.into_iter().map(segment).collect(), more })
}

impl RetentionWorker {
    /// Records the deletion of these files in the current run's ledgers, then deletes them.
    pub(crate) fn free_unindexed(&mut self, segments: &[Segment], at: UnixMicros) -> Result<usize> {
        let changes = segments
            .iter()
            .map(|segment| self.unindexed_tombstone(segment, at))
            .collect::<Result<Vec<_>>>()?;
        let results = self.archive.submit_all_blocking(changes);
        let mut folders = BTreeSet::new();
        let mut freed = 0;
        for (segment, result) in segments.iter().zip(results) {
            result?;
            let (Some(number), Some(path)) = (segment.unindexed, self.path_of(segment)) else { continue };
            let deleted = self.archive.delete_unindexed(&path, &segment.ledger, number);
            self.survey.unindexed.freed(segment, deleted.is_ok());
            if let Err(error) = deleted {
                tracing::error!(target: "archive::retention::unindexed", %error, "can't delete an unindexed segment file: skipping it");
                continue;
            }
            freed += 1;
            let cause = plan::tombstone_cause(&self.rules, segment);
            self.status.freed(1, segment.bytes, cause);
            tracing::info!(target: "archive::retention::unindexed", file = %path.display(), cause = cause.as_str_name(), "deleted an unindexed segment file");
            folders.extend(path.parent().map(ToOwned::to_owned));
        }
        for folder in folders {
            layout::sync_folder(&folder)?;
            layout::remove_folder_if_empty(&folder);
        }
        Ok(freed)
    }

    /// Returns the change that records the deletion of a file. The seq of the file's entry is unknown, so the tombstone has only
    /// its time.
    fn unindexed_tombstone(&self, segment: &Segment, at: UnixMicros) -> Result<ArchiveChange> {
        let ledger =
            self.settings.writer.ledger_about(&self.archive, &segment.camera.site, &segment.ledger, at)?;
        let end =
            self.path_of(segment).and_then(|path| segment_files::end_of(&path)).unwrap_or(segment.time.end);
        let gone = proto::Tombstone {
            ledger: Some(segment.ledger.to_proto()),
            seqs: Vec::new(),
            cause: plan::tombstone_cause(&self.rules, segment).into(),
            start_us: segment.time.start.0,
            end_us: end.0,
        };
        Ok(ArchiveChange::Append { ledger, at, kind: Kind::Tombstone(gone), file: None })
    }

    fn path_of(&self, segment: &Segment) -> Option<PathBuf> {
        let disk = self.archive.disks().get(segment.disk)?;
        Some(layout::segment_path(disk.dir(), &segment.camera.site, &segment.ledger, segment.unindexed?))
    }
}
