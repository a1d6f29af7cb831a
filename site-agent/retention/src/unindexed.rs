//! Files without entries, while the index is being rebuilt (`store/rebuild.rs`). Their entries come back
//! from the other side. Until then it isn't known whether the hub has them, so they count as not
//! acknowledged. Their age is read from the files. If they were ignored, only new recordings could be
//! deleted.
//!
//! The first few files of each ledger are read, and the next ones after those are gone.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use wire::proto::entry::Kind;
use wire::{LedgerId, RangeSet, SegmentNumber, Seq, SiteId, TimeRange, UnixMicros, proto};

use super::RetentionWorker;
use super::context::{SurveyContext, Window};
use super::file_sizes::FileSizes;
use super::plan::{self, CameraKey, DeletionSortKey, Segment};
use archive::segment_files::{self, SegmentFile};
use archive::{ArchiveChange, DiskNumber, Result, layout};

/// Files per ledger and disk.
const WINDOW: usize = 4;

/// The oldest of these files.
#[derive(Default)]
pub(crate) struct Unindexed {
    /// Have all folders been read? Only done while the index is being rebuilt.
    looked: bool,
    ledgers: BTreeMap<(DiskNumber, LedgerId), UnreadLedger>,
    pub(crate) sizes: FileSizes,
}

/// A ledger with such files on a disk.
struct UnreadLedger {
    site: SiteId,
    window: Option<Window>,
    /// Numbers of files that can't be deleted, because of a hold or an error.
    passed: RangeSet,
}

impl Unindexed {
    /// Updates the candidates.
    pub(crate) fn update(&mut self, look: &SurveyContext<'_>) -> Result<()> {
        if !look.archive.is_index_lost() {
            *self = Self::default();
            return Ok(());
        }
        if !self.looked {
            for disk in look.disks.iter().filter_map(|disk| look.archive.disks().get(*disk)) {
                for (site, ledger) in segment_files::list_ledgers(disk.dir())? {
                    // A running recorder's files have entries.
                    if look.archive.ledger(&ledger).is_none_or(|record| record.ended) {
                        self.sizes.add(disk.dir(), &site, &ledger)?;
                    }
                    let unread = UnreadLedger { site, window: None, passed: RangeSet::new() };
                    self.ledgers.insert((disk.number(), ledger), unread);
                }
            }
            self.looked = true;
        }
        self.sizes.count_next_folders()?;
        for ((disk, ledger), unread) in &mut self.ledgers {
            if unread.window.is_none() {
                unread.window = Some(read_oldest(look, *disk, ledger, unread)?);
            }
        }
        self.ledgers
            .retain(|_, unread| unread.window.as_ref().is_some_and(|window| !window.segments.is_empty()));
        Ok(())
    }

    /// Entries for some of these files may have arrived.
    pub(crate) fn changed(&mut self, ledger: &LedgerId) {
        let theirs = self.ledgers.iter_mut().filter(|((_, of), _)| of == ledger);
        theirs.for_each(|(_, unread)| unread.window = None);
    }

    pub(crate) fn windows(&self, disk: DiskNumber, kind: usize) -> impl Iterator<Item = &Window> {
        // They count as not acknowledged.
        let of_kind = self.ledgers.iter().filter(move |((on, _), _)| *on == disk && kind == 1);
        of_kind.filter_map(|(_, unread)| unread.window.as_ref())
    }

    /// A file was deleted, or could not be: the next one takes its place.
    fn freed(&mut self, segment: &Segment, deleted: bool) {
        self.sizes.freed(&segment.camera, segment.bytes);
        if let Some(unread) = self.ledgers.get_mut(&(segment.disk, segment.ledger.clone())) {
            unread.window = None;
            if let Some(number) = segment.unindexed.filter(|_| !deleted) {
                unread.passed.insert_one(number.0);
            }
        }
    }
}

fn read_oldest(
    look: &SurveyContext<'_>,
    disk: DiskNumber,
    ledger: &LedgerId,
    unread: &mut UnreadLedger,
) -> Result<Window> {
    let Some(dir) = look.archive.disks().get(disk).map(|disk| disk.dir().to_owned()) else {
        return Ok(Window::default());
    };
    // The files of a running recorder get their entries soon.
    if look.archive.ledger(ledger).is_some_and(|record| !record.ended) {
        return Ok(Window::default());
    }
    let camera = CameraKey::of(&unread.site, ledger);
    let (files, more) = loop {
        let passed = &unread.passed;
        let wanted = |number: SegmentNumber| {
            Ok(!passed.contains(number.0) && look.archive.seq_of(ledger, number)?.is_none())
        };
        let mut files = segment_files::oldest_files(&dir, (&unread.site, ledger), WINDOW, wanted)?;
        let more = files.len() == WINDOW;
        let kept = |file: &mut SegmentFile| {
            look.rules.keeps(look.now, &camera, TimeRange::new(file.start, file.end))
        };
        let kept: Vec<_> = files.extract_if(.., kept).map(|file| file.number.0).collect();
        kept.into_iter().for_each(|number| unread.passed.insert_one(number));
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
        let changes = segments.iter().map(|segment| self.gone(segment, at)).collect::<Result<Vec<_>>>()?;
        let results = self.archive.submit_all_blocking(changes);
        let (mut folders, mut freed) = (BTreeSet::new(), 0);
        for (segment, results) in segments.iter().zip(results) {
            results?;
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

    /// The entry that records the deletion. The original entry's number is unknown, so it only contains the
    /// time.
    fn gone(&self, segment: &Segment, at: UnixMicros) -> Result<ArchiveChange> {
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
