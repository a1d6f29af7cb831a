//! The status of each disk, for status pages and metrics.

use std::sync::Arc;

use api::status::Disk as DiskStatus;
use service::metrics::Encoder;

use super::Disk;
use crate::store::{ArchiveReader, LedgerRecord};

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
            |(bytes, count), record: &LedgerRecord| (bytes + record.bytes, count + record.held().len());
        let (bytes, count) = self.inner.ledgers.read().values().fold((0, 0), sizes);
        let segment_bytes = bytes.checked_div(count).filter(|bytes| *bytes > 0);
        let on_disk = |disk: &Arc<Disk>| {
            let by_bytes = disk.disk_space().free_bytes().ok()?.saturating_sub(reserve);
            let by_inodes =
                disk.disk_space().inodes().zip(segment_bytes).map(|(inodes, bytes)| {
                    inodes.free.saturating_sub(inodes.low_mark()).saturating_mul(bytes)
                });
            Some(by_inodes.map_or(by_bytes, |bytes| bytes.min(by_bytes)))
        };
        self.disks().in_use().iter().filter_map(on_disk).sum()
    }

    fn shown(&self, disk: &Disk) -> DiskStatus {
        let in_use = disk.is_in_use();
        DiskStatus {
            dir: disk.dir().display().to_string(),
            number: Some(disk.number()),
            in_use,
            given_up: self.disks().is_written_off(disk.number()),
            detail: disk.unavailable_reason().unwrap_or_default(),
            free_bytes: in_use.then(|| disk.disk_space().free_bytes().ok()).flatten(),
            free_inodes: in_use.then(|| disk.disk_space().inodes()).flatten().map(|inodes| inodes.free),
            ballast_bytes: if in_use { disk.disk_space().ballast_bytes() } else { 0 },
            // Errors of the index are reported elsewhere.
            away: if in_use { 0 } else { self.unavailable_segment_count(disk).unwrap_or(0) },
        }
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
