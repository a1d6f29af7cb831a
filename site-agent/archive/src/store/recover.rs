//! Recovery at the start of a run: finds ledgers that were never ended, and files that aren't in the index.
//!
//! Nothing is appended to an ended ledger. The files are passed to the new run, which adds them to its own
//! ledgers and refers to their former names.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};

use service::disk_calls::{self, is_timeout, on_disk, while_disk_answers};
use wire::proto::{self, ClockSetting, entry::Kind};
use wire::{LedgerId, OriginId, OriginKind, SegmentNumber, UnixMicros};

use super::change::ArchiveChange;
use super::damage::move_to_discarded;
use super::disks::{Disk, FIRST};
use super::moved_segments::{delete_if_moved, delete_open_if_moved};
use super::transient::{is_transient, retry_transient};
use super::{Archive, ArchiveError, Result, layout};
use crate::footage_files::rebuild_entry;

/// A file with complete fragments but without an entry.
#[derive(Debug)]
pub struct RecoveredFile {
    /// The ledger that the file was recorded for.
    pub ledger: LedgerId,
    /// The segment's number in that ledger.
    pub number: SegmentNumber,
    /// The content of the entry for the new ledger. The `number` has to be set.
    pub segment: proto::Segment,
    /// The file, truncated after the last complete fragment.
    pub file: PathBuf,
    /// When the first frame arrived, in microseconds since the boot in which it was recorded.
    began_boot_us: u64,
}

impl RecoveredFile {
    /// Notes in the segment how the clock was set, as its recorder would have done, if that clock hadn't been compared with the hub's.
    pub(super) fn note_unchecked_clock(&mut self, archive: &Archive) {
        let is_unchecked =
            self.segment.clock_offset_us.is_none() && self.ledger.origin.kind() == OriginKind::Recorder;
        let boot = archive.ledger(&self.ledger).and_then(|record| record.boot()).filter(|_| is_unchecked);
        let start = UnixMicros(self.segment.start_us);
        let setting = boot.map(|boot| ClockSetting::of(boot, start, self.began_boot_us));
        self.segment.unchecked_clock = setting.filter(|setting| !setting.is_checked());
    }

    pub(super) fn former_name(&self) -> proto::SegmentName {
        proto::SegmentName {
            origin: bytes::Bytes::copy_from_slice(&self.ledger.origin.0),
            stream: self.ledger.stream.as_str().to_owned(),
            number: self.number.0,
        }
    }

    /// Returns the change that adds the file to a new run's ledger under this number, with a reference to its former name.
    pub fn into_change(self, origin: OriginId, number: SegmentNumber, at: UnixMicros) -> ArchiveChange {
        let segment =
            proto::Segment { number: number.0, recovered_from: Some(self.former_name()), ..self.segment };
        let ledger = LedgerId { origin, stream: self.ledger.stream };
        ArchiveChange::Append { ledger, at, kind: Kind::Segment(segment), file: Some(self.file) }
    }
}

/// The unfinished files and the open ledgers that earlier runs have left.
#[derive(Debug)]
pub struct PreviousRunLeftovers {
    /// Files to be added to the new run's ledgers.
    pub files: Vec<RecoveredFile>,
    /// Ledgers to be ended once the files are added. They must not be ended before, since files of ended ledgers aren't searched for.
    pub ledgers: Vec<LedgerId>,
}

/// Finds what earlier runs of a site's own recorder have left; [`recover_standby_runs`] does the same for
/// standbys. Files without a complete fragment are moved to `discarded/`.
pub fn recover(archive: &Archive) -> Result<PreviousRunLeftovers> {
    collect(archive, &|ledger| !is_from_local_standby(archive, ledger))
}

/// Finds what earlier runs of standbys have left, in a vault or at a host. Other open ledgers there belong
/// to sites that are recording.
pub fn recover_standby_runs(archive: &Archive) -> Result<PreviousRunLeftovers> {
    collect(archive, &|ledger| is_from_local_standby(archive, ledger))
}

fn is_from_local_standby(archive: &Archive, ledger: &LedgerId) -> bool {
    archive.ledger(ledger).is_some_and(|record| record.is_from_local_standby())
}

/// Searches all disks in use for leftovers of the ledgers that `is_own` accepts. Disks that are connected later are handled by
/// [`super::disks`].
fn collect(archive: &Archive, is_own: &dyn Fn(&LedgerId) -> bool) -> Result<PreviousRunLeftovers> {
    let mut ledgers: Vec<_> = archive.open_ledgers().into_iter().filter(is_own).collect();
    let mut recovered: Vec<RecoveredFile> = Vec::new();
    for disk in archive.disks().in_use() {
        let files = match unfinished_files(archive, &disk, &ledgers, is_own) {
            // The disk has stopped answering, and is searched when it is back.
            Err(_) if !disk.is_in_use() => continue,
            files => files?,
        };
        for file in files {
            let found = salvage_or_discard(&disk, &file);
            // Files that stay in place are searched for again at the next start.
            if found.is_none()
                && disk_calls::exists(&file)
                && let Some((_, unrecovered, _)) = layout::parse_segment_path(disk.dir(), &file)
            {
                ledgers.retain(|ledger| *ledger != unrecovered);
            }
            recovered.extend(found);
        }
    }
    recovered.iter_mut().for_each(|found| found.note_unchecked_clock(archive));
    recovered.sort_by_key(|found| (found.segment.start_us, found.number));
    Ok(PreviousRunLeftovers { files: recovered, ledgers })
}

/// Returns the files on a disk that may be recovered: those in `open/` unless `is_own` rejects their ledger, and those of `ledgers`
/// that are at their final path without an entry. Copies of segments that have moved to another disk are deleted on the way.
fn unfinished_files(
    archive: &Archive,
    disk: &Disk,
    ledgers: &[LedgerId],
    is_own: &dyn Fn(&LedgerId) -> bool,
) -> Result<Vec<PathBuf>> {
    let mut files = layout::list_files(&disk.dir().join("open"))?;
    let named = |file: &PathBuf| layout::parse_open_segment_path(disk.dir(), file);
    files.retain(|file| named(file).is_none_or(|(ledger, _)| is_own(&ledger)));
    files.retain(|file| !delete_open_if_moved(archive, disk, file));
    for ledger in ledgers {
        // While the index is incomplete, the hub may have the entries of a site's files.
        if !archive.is_index_lost() || is_from_local_standby(archive, ledger) {
            files.extend(files_without_entry(archive, disk, ledger)?);
        }
    }
    Ok(files)
}

/// Returns the files of a ledger that were renamed to their final path, but whose entries were never written. They are the newest
/// ones of their ledger, so only its last folder on the disk is searched, unless the index has lost entries.
pub(super) fn files_without_entry(archive: &Archive, disk: &Disk, ledger: &LedgerId) -> Result<Vec<PathBuf>> {
    let Some(record) = archive.ledger(ledger) else { return Ok(Vec::new()) };
    let media = layout::ledger_media_dir(disk.dir(), &record.site()?, ledger);
    let Some(last) = layout::list_names(&media)?.into_iter().max() else { return Ok(Vec::new()) };
    let folder = media.join(last);
    let files = match archive.is_index_lost() {
        true => layout::list_files(&media)?,
        false => layout::list_names(&folder)?.into_iter().map(|name| folder.join(name)).collect(),
    };
    let mut found = Vec::new();
    for file in files {
        let Some(number) = layout::parse_segment_number(&file) else { continue };
        let seq = archive.seq_of(ledger, number)?;
        // The entry of an outdated copy may have been pruned while its disk was missing.
        let is_outdated = || archive.inner.index.is_outdated(disk.number(), ledger, number);
        match seq {
            None if !is_outdated()? => found.push(file),
            // The disk hung during the commit, and renamed the file when it answered again.
            Some(seq)
                if disk.number() != FIRST
                    && archive.disk_number(ledger, number)? != disk.number()
                    && archive.has_file(ledger, seq)
                    && !is_outdated()? =>
            {
                delete_if_moved(archive, disk, &file, (ledger, number));
            }
            _ => {}
        }
    }
    found.sort();
    Ok(found)
}

/// Recovers a file, and only logs a failure: a single bad file must not prevent the recovery of others, or recording.
///
/// A file that can't be read, or has no complete fragment, is moved to `discarded/` for a person to look at. It stays in place if
/// that fails, or if the error may pass.
pub(super) fn salvage_or_discard(disk: &Disk, file: &Path) -> Option<RecoveredFile> {
    match salvage(file) {
        Ok(Some(found)) => return Some(found),
        Ok(None) => {
            tracing::warn!(
                file = %file.display(),
                "an unfinished segment contains no playable video: moving it to `discarded/`"
            );
        }
        Err(ArchiveError::Io { source, .. }) if is_transient(&source) || is_timeout(&source) => {
            tracing::error!(file = %file.display(), error = %source, "can't read an unfinished segment now: the next start tries again");
            return None;
        }
        Err(error) => {
            tracing::error!(file = %file.display(), %error, "can't recover an unfinished segment: moving it to `discarded/`");
        }
    }
    if let Err(error) = move_to_discarded(disk.dir(), file) {
        tracing::error!(
            file = %file.display(), %error,
            "can't move an unfinished segment to `discarded/`: the next start tries again"
        );
    }
    None
}

/// Cuts a file after its last complete fragment, and rebuilds its entry. Returns `None` if it has no such fragment.
pub(super) fn salvage(file: &Path) -> Result<Option<RecoveredFile>> {
    let io = |what| move |source| ArchiveError::Io { what, path: file.to_owned(), source };
    let bytes = retry_transient(|| while_disk_answers(file, |file| fs::read(file)))
        .map_err(io("read open segment"))?;
    let Some((rebuilt, first)) = rebuild_entry(&bytes) else { return Ok(None) };
    let length = rebuilt.valid_bytes as u64;
    let cut = move |file: &Path| {
        let open = OpenOptions::new().write(true).open(file)?;
        open.set_len(length)?;
        open.sync_all()
    };
    retry_transient(|| on_disk(file, cut)).map_err(io("truncate incomplete segment"))?;
    Ok(Some(RecoveredFile {
        began_boot_us: first.first_arrival_boot_us,
        ledger: rebuilt.ledger,
        number: rebuilt.number,
        segment: rebuilt.segment,
        file: file.to_owned(),
    }))
}

/// Returns the files under `media/` that the index doesn't know, which are all but `known`.
pub(super) fn orphan_files(dir: &Path, known: &BTreeSet<PathBuf>) -> Result<Vec<PathBuf>> {
    let files = layout::list_files(&dir.join("media"))?;
    Ok(files.into_iter().filter(|file| !known.contains(file)).collect())
}
