//! Decides what happens to damaged segments that nobody can replace.
//!
//! At a site with a hub, damaged segments are requested from the hub. In a vault, the site sends again what it still
//! has; what the site has deleted, and what the vault recorded itself, is recorded as lost. A site without
//! a hub has no other copy. Segments on a missing disk are only recorded as lost after a person has written
//! the disk off.

use archive::{Archive, Result, SegmentEntry, TombstoneDestination, record_as_lost};
use wire::{LedgerId, Seq};

/// Where intact copies of damaged segments may be.
#[derive(Clone, Copy, Debug)]
pub enum RepairSource {
    /// The hub may have them, so nothing is recorded as lost here.
    Hub,
    /// The site that recorded them may have them. The vault's run records what is lost.
    Site(TombstoneDestination),
    /// There is no other copy, so damaged segments are recorded as lost in these ledgers.
    Nobody(TombstoneDestination),
}

/// Records segments as lost if no other copy exists. Looks at `most` damaged segments after `after`, and
/// returns the segment after which to continue, or `None` to begin at the first again.
pub(crate) fn record_unrepairable(
    archive: &Archive,
    repair_source: RepairSource,
    after: Option<&(LedgerId, Seq)>,
    most: usize,
) -> Result<Option<(LedgerId, Seq)>> {
    let destination = match repair_source {
        RepairSource::Hub => return Ok(None),
        RepairSource::Site(destination) | RepairSource::Nobody(destination) => destination,
    };
    let damaged = archive.damaged(after, most)?;
    let next = damaged.last().filter(|_| damaged.len() == most).map(|last| (last.ledger.clone(), last.seq));
    for entry in damaged.into_iter().filter(|entry| !archive.is_temporarily_unavailable(entry)) {
        let lost = match repair_source {
            RepairSource::Site(_) => is_lost(archive, &entry)?,
            _ => true,
        };
        if lost {
            record_as_lost(archive, destination, &entry, archive.cause_of_loss(&entry))?;
        }
    }
    Ok(next)
}

/// Returns whether a vault can't get this segment from its site again, because the vault wrote it itself or a tombstone names it.
fn is_lost(archive: &Archive, entry: &SegmentEntry) -> Result<bool> {
    let Some(record) = archive.ledger(&entry.ledger) else { return Ok(false) };
    Ok(record.is_written_here() || !archive.deletion_causes(&record.site()?, entry)?.is_empty())
}
