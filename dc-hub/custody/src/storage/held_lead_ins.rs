//! Extends holds back to the keyframes that their first pictures need, which may be in earlier packs.

use archive::ArchiveReader;
use decide::SiteId;
use decide::control::HoldSpec;
use wire::TimeRange;

/// Returns a site's holds with their lead-ins. It reads the index.
pub(super) fn with_lead_ins(
    archive: &ArchiveReader,
    site: &SiteId,
    holds: &[HoldSpec],
) -> archive::Result<Vec<HoldSpec>> {
    let extend = |hold: &HoldSpec| {
        let is_held =
            |name: &str| hold.cameras.is_empty() || hold.cameras.iter().any(|camera| camera.local() == name);
        let time = archive.with_lead_in_of_cameras(site, is_held, TimeRange::new(hold.from, hold.to))?;
        Ok(HoldSpec { from: time.start, ..hold.clone() })
    };
    holds.iter().map(extend).collect()
}
