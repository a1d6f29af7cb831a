//! The status of each disk, for status pages and metrics.

use std::sync::Arc;
use std::time::Duration;

use api::status::Disk as DiskStatus;
use parking_lot::Mutex;
use service::disk_calls::{NO_ANSWER, Wait, is_timeout};
use service::metrics::Encoder;

use super::Disk;
use crate::mount::MissingDisk;
use crate::store::ballast::Ballast;
use crate::store::file_system::FileSystem;
use crate::store::{ArchiveReader, LedgerRecord};

/// A disk that stays in use, as the first one always does, is reported once a call has waited for this long.
const HANGS_AFTER: Duration = Duration::from_secs(10);
/// How long a disk is reported after its slowness has cost frames.
const TOO_SLOW_FOR: Duration = Duration::from_secs(60);

/// A part of a status that has to be read from a disk.
pub(in crate::store) struct LastAnswer<T>(Arc<Mutex<T>>);

impl<T: Clone + Send + 'static> LastAnswer<T> {
    pub(in crate::store) fn new(first: T) -> Self {
        Self(Arc::new(Mutex::new(first)))
    }

    /// Waits for `read` for a second at most, and not at all if the disk hangs already. A late answer serves the next caller.
    pub(in crate::store) fn refresh(&self, disk: &Disk, read: impl FnOnce() -> T + Send + 'static) -> T {
        let last = self.0.clone();
        let ask = move || {
            let answer = read();
            *last.lock() = answer;
            Ok(())
        };
        if let Some(calls) = &disk.calls {
            let _ = calls.run(Wait::Brief, ask); // the disk's own status names its silence
        }
        self.0.lock().clone()
    }
}

#[derive(Clone, Copy)]
pub(super) struct Glance {
    pub(super) file_system: FileSystem,
    ballast_bytes: u64,
}

impl Disk {
    /// Makes the status say that this folder stands in for a disk that isn't mounted.
    pub fn note_not_mounted(&self, missing: &MissingDisk) {
        let why = self.not_mounted.get_or_init(|| missing.to_string());
        tracing::error!(disk = %self.dir.display(), why, "the first disk is missing: recording on the disk of its parent folder");
    }

    /// Its space, for a status. It waits for a second at most, and then takes the latest answer.
    pub(super) fn glance(&self) -> Option<Glance> {
        let dir = self.dir.clone();
        let ask = move || {
            let file_system = FileSystem::of(&dir)?;
            Ok(Glance { file_system, ballast_bytes: Ballast::in_dir(&dir).bytes() })
        };
        let answer = self.calls.as_ref()?.run(Wait::Brief, ask);
        let mut last = self.last_glance.lock();
        if !answer.as_ref().is_err_and(is_timeout) {
            *last = answer.ok();
            return *last;
        }
        let file_system = self.room.latest().or(last.map(|last| last.file_system))?;
        Some(Glance { file_system, ballast_bytes: last.map_or(0, |last| last.ballast_bytes) })
    }

    pub(in crate::store) fn note_too_slow(&self) {
        *self.too_slow_at.lock() = Some(wire::clock::now());
    }

    fn is_too_slow(&self) -> bool {
        self.too_slow_at.lock().is_some_and(|at| wire::clock::now() < at + TOO_SLOW_FOR)
    }
}

impl ArchiveReader {
    /// The status of all disks, in order. The first one contains the index.
    pub fn disk_status(&self) -> Vec<DiskStatus> {
        let disks = self.disks().all();
        let mut shown: Vec<_> = disks.iter().map(|disk| self.shown(disk)).collect();
        for (dir, why) in self.disks().trouble.lock().iter() {
            if !disks.iter().any(|disk| disk.dir() == dir) {
                shown.push(DiskStatus {
                    dir: dir.display().to_string(),
                    detail: why.clone(),
                    ..DiskStatus::default()
                });
            }
        }
        shown
    }

    /// What can be recorded on the disks in use until each has `reserve` bytes left or is short of inodes, with
    /// segments of the size that they had so far.
    pub fn recordable_bytes(&self, reserve: u64) -> u64 {
        let sizes =
            |(bytes, count), record: &LedgerRecord| (bytes + record.bytes, count + record.present().len());
        let (bytes, count) = self.inner.ledgers.read().values().fold((0, 0), sizes);
        let segment_bytes = bytes.checked_div(count).filter(|bytes| *bytes > 0);
        let on_disk = |disk: &Arc<Disk>| {
            let found = disk.glance()?.file_system;
            let by_bytes = found.free_bytes.saturating_sub(reserve);
            let by_inodes = found
                .inodes
                .zip(segment_bytes)
                .map(|(inodes, bytes)| inodes.free.saturating_sub(inodes.low_mark()).saturating_mul(bytes));
            Some(by_inodes.map_or(by_bytes, |bytes| bytes.min(by_bytes)))
        };
        self.disks().in_use().iter().filter_map(on_disk).sum()
    }

    fn shown(&self, disk: &Arc<Disk>) -> DiskStatus {
        let glance = disk.is_in_use().then(|| disk.glance()).flatten();
        let (in_use, hangs) = (disk.is_in_use(), disk.is_silent() || disk.unanswered_for() >= HANGS_AFTER);
        // If all disks refuse, retention says so.
        let has_hope = |other: &Arc<Disk>| !other.room.is_hopeless();
        let refuses = !has_hope(disk) && self.disks().in_use().iter().any(has_hope);
        DiskStatus {
            dir: disk.dir().display().to_string(),
            number: Some(disk.number()),
            in_use,
            given_up: self.disks().is_written_off(disk.number()),
            detail: disk
                .unavailable_reason()
                .or_else(|| hangs.then(|| NO_ANSWER.to_owned()))
                .or_else(|| disk.not_mounted.get().cloned())
                .or_else(|| refuses.then(|| DiskStatus::REFUSES.to_owned()))
                .or_else(|| disk.is_too_slow().then(|| DiskStatus::TOO_SLOW.to_owned()))
                .unwrap_or_default(),
            free_bytes: glance.map(|glance| glance.file_system.free_bytes),
            free_inodes: glance.and_then(|glance| glance.file_system.inodes).map(|inodes| inodes.free),
            ballast_bytes: glance.map_or(0, |glance| glance.ballast_bytes),
            away: if in_use { 0 } else { self.last_known_away(disk) },
        }
    }

    /// The count may need the index, which is on the first disk. Errors of the index are reported elsewhere.
    fn last_known_away(&self, disk: &Arc<Disk>) -> u64 {
        let (archive, counted) = (self.clone(), disk.clone());
        let count = move || archive.unavailable_segment_count(&counted).unwrap_or(0);
        disk.away.refresh(self.disks().first(), count)
    }

    pub fn encode_disk_metrics(&self, metrics: &mut Encoder) {
        let disks = self.disk_status();
        let each = |value: fn(&DiskStatus) -> Option<u64>| {
            disks.iter().filter_map(move |disk| Some(([("disk", disk.dir.as_str())], value(disk)?)))
        };
        metrics
            .gauge("holdfast_archive_disk_in_use", "1 while the disk is in use.")
            .values(each(|disk| Some(disk.in_use.into())));
        metrics
            .gauge("holdfast_archive_disk_free_bytes", "Bytes free on the disk.")
            .values(each(|disk| disk.free_bytes));
        metrics
            .gauge("holdfast_archive_disk_free_inodes", "Files that can still be created on the disk.")
            .values(each(|disk| disk.free_inodes));
        metrics
            .gauge("holdfast_archive_disk_ballast_bytes", "Bytes reserved on the disk for when it is full.")
            .values(each(|disk| Some(disk.ballast_bytes)));
        metrics
            .gauge("holdfast_archive_disk_away_segments", "Segments that are on a missing disk.")
            .values(each(|disk| Some(disk.away)));
    }
}
