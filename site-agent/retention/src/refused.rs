//! Retention's answer to disks that refuse writes although they report free space. [`Refusals`] sets its bounds.
//!
//! [`Refusals`]: archive::refusals::Refusals

use std::collections::BTreeMap;

use archive::refusals::DiskSizes;
use archive::{Archive, DiskNumber};

use super::plan::{DeletionPlan, DeletionReason, RoomWanted, Segment, Watermarks};

/// Returns what is to be deleted on each disk with a pending refusal. `stored` is the footage on all disks.
pub(crate) fn wanted(
    archive: &Archive,
    candidates: &[Segment],
    stored: u64,
    marks: Option<Watermarks>,
) -> BTreeMap<DiskNumber, RoomWanted> {
    let disks = archive.disks().in_use();
    let stored = stored / disks.len().max(1) as u64;
    let free_low = marks.map_or(0, |marks| marks.low);
    let refusals = disks.iter().map(|disk| (disk.number(), *disk.disk_space().refusals()));
    refusals
        .filter(|(_, refusals)| refusals.is_pending())
        .filter_map(|(disk, refusals)| {
            Some((disk, refusals.wanted(DiskSizes { round: round_on(disk, candidates), stored, free_low })?))
        })
        .collect()
}

/// Returns the size of one segment of each stream on the disk, by adding up the largest candidate of each.
fn round_on(disk: DiskNumber, candidates: &[Segment]) -> u64 {
    let mut largest = BTreeMap::new();
    for segment in candidates.iter().filter(|segment| segment.disk == disk) {
        let bytes = largest.entry((&segment.camera.site, &segment.ledger.stream)).or_insert(0);
        *bytes = segment.bytes.max(*bytes);
    }
    largest.values().sum()
}

/// Returns the bytes that the plan deletes for room on each disk that wants some.
pub(crate) fn planned(
    wanted: &BTreeMap<DiskNumber, RoomWanted>,
    plan: &DeletionPlan,
) -> Vec<(DiskNumber, u64)> {
    let on = |disk: DiskNumber| {
        let for_room = plan
            .free
            .iter()
            .filter(|(segment, why)| segment.disk == disk && *why == DeletionReason::DiskFull);
        for_room.map(|(segment, _)| segment.bytes).sum()
    };
    wanted.keys().map(|disk| (*disk, on(*disk))).collect()
}

/// Tells each disk how many bytes were deleted for its refusal. Call it once the files are gone, so that it also answers the
/// refusals that came meanwhile.
pub(crate) fn note_deleted(archive: &Archive, deleted: &[(DiskNumber, u64)]) {
    for (number, bytes) in deleted {
        if let Some(disk) = archive.disks().get(*number) {
            disk.disk_space().refusals().note_step(*bytes);
        }
    }
}
