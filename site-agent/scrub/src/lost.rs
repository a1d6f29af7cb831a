//! Decides what happens to damaged segments that nobody can replace.
//!
//! At a site with a hub, they are requested from the hub. In a vault, the site sends again what it still
//! has; what the site has deleted, and what the vault recorded itself, is recorded as lost. A site without
//! a hub has no other copy. Segments on a missing disk are only recorded as lost after a person has written
//! the disk off.

use wire::{LedgerId, Seq};

use archive::{Archive, Result, SegmentEntry};
use archive::{TombstoneDestination, record_as_lost};

/// Where intact copies of damaged segments may be.
#[derive(Clone, Copy, Debug)]
pub enum RepairSource {
    /// At the hub.
    Hub,
    /// At the site that recorded them. The vault's run records what is lost.
    Site(TombstoneDestination),
    /// Nowhere.
    Nobody(TombstoneDestination),
}

/// Records segments as lost if no other copy exists. Looks at `most` damaged segments after `after`, and
/// returns where to continue.
pub(crate) fn record_unrepairable(
    archive: &Archive,
    repair_source: RepairSource,
    after: Option<&(LedgerId, Seq)>,
    most: usize,
) -> Result<Option<(LedgerId, Seq)>> {
    let writer = match repair_source {
        RepairSource::Hub => return Ok(None),
        RepairSource::Site(writer) | RepairSource::Nobody(writer) => writer,
    };
    let damaged = archive.damaged(after, most)?;
    // After the last one, it starts from the beginning.
    let next = damaged.last().filter(|_| damaged.len() == most).map(|last| (last.ledger.clone(), last.seq));
    for placed in damaged.into_iter().filter(|placed| !archive.is_temporarily_unavailable(placed)) {
        let lost = match repair_source {
            RepairSource::Site(_) => is_lost(archive, &placed)?,
            _ => true,
        };
        if lost {
            record_as_lost(archive, writer, &placed, archive.cause_of_loss(&placed))?;
        }
    }
    Ok(next)
}

/// Will the site not send it again?
fn is_lost(archive: &Archive, placed: &SegmentEntry) -> Result<bool> {
    let Some(record) = archive.ledger(&placed.ledger) else { return Ok(false) };
    Ok(record.is_written_here() || !archive.deletion_causes(&record.site()?, placed)?.is_empty())
}
