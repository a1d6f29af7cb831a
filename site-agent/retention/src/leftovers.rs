//! Deletes the files that retention doesn't know, once all footage and events that they may contain have expired.
//!
//! | file | may contain |
//! |---|---|
//! | in `discarded/`, of a segment that has or had an entry | the time of that segment |
//! | any other there whose name has a ledger | that camera, until the file was last written |
//! | any other there, `index-damaged-N`, a journal file that can't be read | all cameras, likewise |

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};

use archive::{Archive, ArchiveError, PrunedContent, PrunedSpan, Result, layout, record_as_lost};
use service::disk_calls;
use wire::clock::TrustedTime;
use wire::proto::GapCause;
use wire::{LedgerId, OriginId, RangeSet, SegmentNumber, SiteId, StreamId, TimeRange, UnixMicros};

use super::events::{DeletedWhere, ExpiryContext, micros};
use super::hidden_events::recorded;
use super::plan::{CameraKey, DeletionRules};
use super::{Now, RetentionSettings, TombstoneDestination};

/// How many damaged segments or leftover files are handled each time that the holds are locked.
const FILES_PER_STEP: usize = 64;
const BEGINNING: UnixMicros = UnixMicros(0);
const HOUR: Duration = Duration::from_secs(3600);

/// Gives up the damaged segments that have expired, and deletes the leftover files that have. It deletes nothing while the holds
/// are unknown or the index is incomplete. A file that fails doesn't stop the others.
pub(crate) fn delete_expired(
    archive: &Archive,
    settings: &RetentionSettings,
    now: TrustedTime,
) -> Result<()> {
    let mut outcome = Ok(());
    let mut after = None;
    loop {
        let damaged = archive.damaged(after.as_ref(), FILES_PER_STEP)?;
        let Some(last) = damaged.last() else { break };
        after = Some((last.ledger.clone(), last.seq));
        outcome = outcome.and(ExpiryChecker::with_holds_locked(archive, settings, now, |checker| {
            for entry in damaged.iter().filter(|entry| !archive.is_on_missing_disk(entry)) {
                let time = TimeRange::from_micros(entry.segment.start_us, entry.segment.end_us);
                // The segment's file waits in `media/` for a copy that may never come. This moves it to `discarded/`.
                if checker.has_expired(&checker.camera(&entry.ledger)?, time)? {
                    record_as_lost(archive, settings.writer, entry, GapCause::Corrupt)?;
                }
            }
            Ok(())
        }));
    }
    for files in find_leftovers(archive)?.chunks(FILES_PER_STEP) {
        outcome = outcome.and(ExpiryChecker::with_holds_locked(archive, settings, now, |checker| {
            files.iter().map(|file| checker.delete_if_expired(file)).fold(Ok(()), Result::and)
        }));
    }
    outcome
}

/// Lists the files and folders of the kinds in the table above.
fn find_leftovers(archive: &Archive) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut add = |folder: PathBuf, is_wanted: fn(&str) -> bool| {
        let names = layout::list_names(&folder)?.into_iter().filter(|name| is_wanted(name));
        found.extend(names.map(|name| folder.join(name)));
        Result::Ok(())
    };
    for disk in archive.disks().in_use() {
        add(disk.dir().join("discarded"), |_| true)?;
    }
    add(archive.dir().to_owned(), |name| name.starts_with("index-damaged-"))?;
    add(archive.dir().join("tails"), |name| name.ends_with(".unreadable"))?;
    Ok(found)
}

/// Decides whether leftover files have expired, and deletes them. It exists only while the holds are locked.
struct ExpiryChecker<'a> {
    archive: &'a Archive,
    rules: &'a DeletionRules,
    now: TrustedTime,
    is_vault: bool,
    /// The expired times of each camera that has been asked about.
    expired: BTreeMap<CameraKey, RangeSet>,
}

impl ExpiryChecker<'_> {
    /// Locks the holds and calls `act`. It does nothing while the holds are unknown or the index is incomplete.
    fn with_holds_locked(
        archive: &Archive,
        settings: &RetentionSettings,
        now: TrustedTime,
        act: impl FnOnce(&mut ExpiryChecker<'_>) -> Result<()>,
    ) -> Result<()> {
        let holds_state = settings.holds.lock_for_step();
        if holds_state.unknown.is_some() || archive.is_index_lost() {
            return Ok(());
        }
        let rules = DeletionRules { holds: holds_state.holds.clone(), ..(settings.rules)() };
        let is_vault = matches!(settings.writer, TombstoneDestination::Vault(_));
        act(&mut ExpiryChecker { archive, rules: &rules, now, is_vault, expired: BTreeMap::new() })
    }

    fn delete_if_expired(&mut self, path: &Path) -> Result<()> {
        let failed = |source| ArchiveError::Io { what: "delete the expired", path: path.to_owned(), source };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let has_expired = match self.ledger_in(&name) {
            Some(ledger) => {
                let time = match self.time_of_segment(&ledger, &name)? {
                    Some(time) => time,
                    None => {
                        TimeRange::new(BEGINNING, self.last_written(path, Some(&ledger)).map_err(failed)?)
                    }
                };
                self.has_expired(&self.camera(&ledger)?, time)?
            }
            None => self.has_all_expired(self.last_written(path, None).map_err(failed)?)?,
        };
        if has_expired {
            let delete =
                |path: &Path| if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
            disk_calls::on_disk(path, delete).map_err(failed)?;
            tracing::info!(target: "archive::retention::leftovers", file = %path.display(), "deleted a damaged file whose footage has expired");
        }
        Ok(())
    }

    /// Returns the known ledger that a file's name mentions. Names in `discarded/` have `CAMERA_STREAM_ORIGIN` in them, and no slug
    /// has an underscore.
    fn ledger_in(&self, name: &str) -> Option<LedgerId> {
        name.split('_').collect::<Vec<_>>().windows(3).find_map(|parts| {
            let stream = StreamId::new(parts[0], parts[1]).ok()?;
            let origin = parts[2].parse::<OriginId>().ok()?;
            Some(LedgerId { origin, stream }).filter(|ledger| self.archive.ledger(ledger).is_some())
        })
    }

    fn camera(&self, ledger: &LedgerId) -> Result<CameraKey> {
        let record =
            self.archive.ledger(ledger).ok_or_else(|| ArchiveError::UnknownLedger(ledger.clone()))?;
        Ok(CameraKey::of(&record.site()?, ledger))
    }

    /// Returns the time of the segment that a file is named after, if the index knows it. For a pruned segment, that is the time of
    /// all that was pruned with it.
    fn time_of_segment(&self, ledger: &LedgerId, name: &str) -> Result<Option<TimeRange>> {
        let number = name.rsplit('_').next().and_then(|file| layout::parse_segment_number(Path::new(file)));
        let Some(number @ SegmentNumber(wanted)) = number else { return Ok(None) };
        if let Some(seq) = self.archive.seq_of(ledger, number)?
            && let Some(segment) = self.archive.entry(ledger, seq)?.as_ref().and_then(|entry| entry.segment())
        {
            return Ok(Some(TimeRange::from_micros(segment.start_us, segment.end_us)));
        }
        // A file from `open/` never had an entry, and may have been begun long after the segment before it.
        if !name.starts_with("media_") {
            return Ok(None);
        }
        let may_have_it = |span: &PrunedSpan| {
            let PrunedContent::Segments { first_number } = span.content else { return false };
            let position = wanted.checked_sub(first_number);
            span.ledger == *ledger
                && position.is_some_and(|position| position < span.seqs.end - span.seqs.start)
        };
        let spans = self.archive.pruned_spans(
            &self.camera(ledger)?.site,
            &ledger.stream,
            TimeRange::new(BEGINNING, UnixMicros::MAX),
        )?;
        // Spans count the entries between segments too, so several may seem to have the segment. The last of them does.
        Ok(spans.into_iter().filter(may_have_it).max_by_key(|span| span.seqs.start).map(|span| span.time))
    }

    /// Returns when a file was last written. The kernel's clock may have been wrong then, so a time that can't be right is replaced
    /// by now, also on the file itself.
    fn last_written(&self, path: &Path, ledger: Option<&LedgerId>) -> io::Result<UnixMicros> {
        let opened = match ledger {
            Some(ledger) => self.archive.ledger(ledger).map(|record| record.opened()),
            None => self.archive.map_ledgers(|_, record| Some(record.opened())).into_iter().min(),
        };
        let written = BEGINNING
            + disk_calls::metadata(path)?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = self.now.get().max(wire::clock::wall());
        if opened.is_some_and(|opened| written + HOUR < opened) || written > now + HOUR {
            let modified = UNIX_EPOCH + now.since(BEGINNING);
            disk_calls::on_disk(path, move |path| fs::File::open(path)?.set_modified(modified))?;
            return Ok(now);
        }
        // An index is set aside at a start, before a site's clock is corrected.
        let rebuilt =
            self.archive.index_damage().filter(|_| disk_calls::is_dir(path)).map(|damage| damage.since_us);
        Ok(written.max(rebuilt.unwrap_or(written)))
    }

    /// Returns whether all of this time has expired for the camera, and no hold keeps any of it.
    fn has_expired(&mut self, camera: &CameraKey, time: TimeRange) -> Result<bool> {
        if !self.expired.contains_key(camera) {
            let Self { archive, rules, now, is_vault, .. } = *self;
            let now = Now { wall: now.get(), trusted: Some(now) };
            let context = ExpiryContext { archive, rules, now, is_vault };
            self.expired.insert(camera.clone(), context.expired(camera, BEGINNING, DeletedWhere::Here)?);
        }
        let time = micros(time);
        Ok(self.expired[camera].contains_all(time.start..time.end.max(time.start + 1)))
    }

    /// Returns whether everything before `until` has expired for all cameras. It is false if the archive knows no camera.
    fn has_all_expired(&mut self, until: UnixMicros) -> Result<bool> {
        let streams = self.archive.streams();
        // This includes the holds on cameras that a rebuilt index doesn't know.
        let is_held =
            self.rules.holds.iter().any(|hold| hold.time.start < until && hold.is_in_force(Some(self.now)));
        if is_held || streams.is_empty() {
            return Ok(false);
        }
        let camera = |(site, stream): &(SiteId, StreamId)| CameraKey {
            site: site.clone(),
            id: stream.camera().to_owned(),
        };
        for camera in streams.iter().map(camera).collect::<BTreeSet<_>>() {
            let mut until = until;
            // Without an age limit, nothing expires after the last footage of a camera that was removed.
            if self.rules.longest_age(&camera).is_none() {
                let recorded = recorded(self.archive, &camera, BEGINNING)?;
                let Some(last) = recorded.iter().next_back() else { continue };
                until = until.min(BEGINNING + Duration::from_micros(last.end));
            }
            if !self.has_expired(&camera, TimeRange::new(BEGINNING, until))? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
