//! Tells a lapse of a camera's protection that lasts from one that passes, such as the time until its first probe. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::cameras::RecordingSnapshot;
use decide::control::ControlState;
use decide::recording::RecordedBy;
use decide::{BootInstant, CameraId, SiteId};

use crate::standby::CameraProtection;

/// The cameras that are unprotected although they should be protected, each with its grace period and the time when that began.
#[derive(Debug, Default)]
pub(super) struct Lapses(BTreeMap<CameraId, (Duration, BootInstant)>);

impl Lapses {
    /// Marks the cameras whose lapse has outlasted its grace period. The time starts anew whenever a camera isn't `expected` to be
    /// protected.
    pub(super) fn mark_lasting(
        &mut self,
        now: BootInstant,
        cameras: &mut BTreeMap<CameraId, CameraProtection>,
        is_expected: impl Fn(&CameraId) -> bool,
    ) {
        let earlier = std::mem::take(&mut self.0);
        for (camera, known) in cameras {
            let Some(grace) = known.grace_period().filter(|_| is_expected(camera)) else { continue };
            let running = earlier.get(camera).filter(|(earlier_grace, _)| *earlier_grace == grace);
            let since = running.map_or(now, |(_, since)| *since);
            known.is_lasting = now.since(since) >= grace;
            self.0.insert(camera.clone(), (grace, since));
        }
    }
}

/// Whether a standby should be able to record a camera now, because its site does. That leaves out a camera that is down or outside
/// its hours, a site that isn't heard, and a drill that hides the cameras.
pub(super) fn is_protection_expected(
    state: &ControlState,
    recording: &RecordingSnapshot,
    camera: &CameraId,
) -> bool {
    let Ok(site) = SiteId::new(camera.site()) else { return false };
    let status = recording.sites.get(&site).and_then(|cameras| cameras.get(camera));
    status.is_some_and(|status| status.recorded_by == RecordedBy::Site)
        && state.site(&site).is_some_and(|site| !site.simulates_unreachable_cameras())
}

#[cfg(test)]
mod tests {
    use decide::standby::{StandbyReadiness, UnprotectedReason};

    use super::*;

    const SILENT: StandbyReadiness = StandbyReadiness::Unprotected(UnprotectedReason::NoAnswer);

    /// Each step is a time in seconds, the camera's readiness, and whether its site records it. Returns after which of them the
    /// camera needs attention.
    fn attention<const N: usize>(steps: [(u64, StandbyReadiness, bool); N]) -> [bool; N] {
        let camera = CameraId::new("shop-1/door").unwrap();
        let mut lapses = Lapses::default();
        steps.map(|(seconds, readiness, is_recorded)| {
            let mut cameras =
                BTreeMap::from([(camera.clone(), CameraProtection::new(readiness, None, None))]);
            lapses.mark_lasting(BootInstant(0) + Duration::from_secs(seconds), &mut cameras, |_| is_recorded);
            cameras[&camera].needs_attention()
        })
    }

    #[test]
    fn a_silence_needs_attention_once_it_has_lasted() {
        let answers = StandbyReadiness::Protected;
        let steps = [
            (0, SILENT, true),
            (19, SILENT, true),
            (20, SILENT, true),
            (21, answers, true),
            (22, SILENT, true),
        ];
        assert_eq!(attention(steps), [false, false, true, false, false]);
    }

    #[test]
    fn the_time_in_which_the_site_did_not_record_the_camera_does_not_count() {
        let steps = [(0, SILENT, true), (600, SILENT, false), (601, SILENT, true), (621, SILENT, true)];
        assert_eq!(attention(steps), [false, false, false, true]);
    }

    #[test]
    fn a_camera_that_is_left_out_needs_attention_once_there_was_time_to_measure() {
        let left_out = StandbyReadiness::Unprotected(UnprotectedReason::NoUplink);
        assert_eq!(attention([0, 60, 120].map(|at| (at, left_out, true))), [false, false, true]);
        assert_eq!(attention([(0, left_out, true), (60, SILENT, true)]), [false, false], "one lost probe");
    }
}
