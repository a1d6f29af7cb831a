//! Extends holds and age limits back to the keyframes that their first pictures need, which may be in earlier packs.

use archive::ArchiveReader;
use decide::SiteId;
use decide::control::HoldSpec;
use wire::expiry::LEAD_IN_KEPT_MAX;
use wire::{StreamId, TimeRange, UnixMicros};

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

/// Returns the time before an age limit that the later footage of a stream needs. It is empty if that needs none, and reads the index.
pub(super) fn lead_in_at(
    archive: &ArchiveReader,
    stream: (&SiteId, &StreamId),
    limit: UnixMicros,
) -> archive::Result<TimeRange> {
    let kept = archive.with_lead_in(stream, TimeRange::new(limit, UnixMicros::MAX))?;
    Ok(TimeRange::new(kept.start.max(limit - LEAD_IN_KEPT_MAX), limit))
}

#[cfg(test)]
mod tests {
    use archive::Archive;
    use archive::fixtures::{ledger, open_ledger, record_rare_keyframes, site};
    use decide::CameraId;

    use super::*;

    const S: i64 = 1_000_000;

    #[test]
    fn holds_and_age_limits_reach_back_to_their_keyframes() {
        let dir = tempfile::tempdir().unwrap();
        let archive = Archive::open(dir.path()).unwrap();
        open_ledger(&archive, &ledger(1));
        record_rare_keyframes(&archive, &ledger(1));
        let needed_s = |limit_s: i64| {
            let needed = lead_in_at(&archive, (&site(), &ledger(1).stream), UnixMicros(limit_s * S));
            needed.unwrap().duration().as_secs()
        };
        assert_eq!([70, 100, 160].map(needed_s), [70, 0, 70]);

        let hold = |camera: &str| HoldSpec {
            cameras: [CameraId::new(format!("{}/{camera}", site())).unwrap()].into(),
            from: UnixMicros(160 * S),
            to: UnixMicros(165 * S),
            until: UnixMicros::MAX,
            reason: String::new(),
            by: "ada".into(),
        };
        let holds = [hold(ledger(1).stream.camera()), hold("other")];
        let extended = with_lead_ins(&archive, &site(), &holds).unwrap();
        assert_eq!(Vec::from_iter(extended.iter().map(|hold| hold.from.0 / S)), [90, 160]);
    }
}
