//! Deletes what a disk still has of segments that moved to another disk when it failed. Recovering these files would
//! record their footage twice.

use std::path::Path;

use service::disk_calls;
use wire::{LedgerId, SegmentNumber};

use super::disks::Disk;
use super::{Archive, layout};

/// Deletes a segment's file if another disk has a file of that segment which is no shorter. Returns whether it did.
pub(super) fn delete_if_moved(
    archive: &Archive,
    disk: &Disk,
    file: &Path,
    (ledger, number): (&LedgerId, SegmentNumber),
) -> bool {
    if disk.unlisted || archive.is_index_lost() {
        return false;
    }
    let Some(site) = archive.ledger(ledger).and_then(|record| record.site().ok()) else { return false };
    let Ok(Some(own)) = disk_calls::length(file) else { return false };
    let has_it = |dir: &Path| {
        // In the order in which a file has these names.
        [layout::open_segment_path(dir, ledger, number), layout::segment_path(dir, &site, ledger, number)]
            .iter()
            .any(|path| disk_calls::length(path).is_ok_and(|length| length >= Some(own)))
    };
    archive.disks().in_use().iter().any(|other| other.dir() != disk.dir() && has_it(other.dir()))
        && disk_calls::remove_file(file).is_ok()
}

/// Likewise for a file in `open/`.
pub(super) fn delete_open_if_moved(archive: &Archive, disk: &Disk, file: &Path) -> bool {
    layout::parse_open_segment_path(disk.dir(), file)
        .is_some_and(|(ledger, number)| delete_if_moved(archive, disk, file, (&ledger, number)))
}
