//! Finds the cameras of which a site's recorder reports nothing new. Only those need frequent probes. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use decide::heartbeat::{CameraReport, CameraState, FragmentPosition};
use decide::{BootInstant, CameraId};

/// It leaves a probe the time to fail before the quorum blames the recorder, which it does after 5 s.
const STALLED_AFTER: Duration = Duration::from_secs(2);

/// Each camera's last durable fragment, and when that was first reported.
#[derive(Debug, Default)]
pub(super) struct StalledCameras(BTreeMap<CameraId, (Option<FragmentPosition>, BootInstant)>);

impl StalledCameras {
    /// Returns the cameras of a heartbeat that should be recorded, and aren't.
    pub(super) fn update(&mut self, now: BootInstant, reports: &[CameraReport]) -> Vec<CameraId> {
        if self.0.len() > reports.len() {
            self.0.clear();
        }
        let is_stalled = |report: &&CameraReport| {
            let known = self.0.entry(report.camera.clone()).or_insert((report.durable, now));
            if known.0 != report.durable {
                *known = (report.durable, now);
            }
            report.state != CameraState::Idle
                && (!report.is_recorded() || now.since(known.1) >= STALLED_AFTER)
        };
        reports.iter().filter(is_stalled).map(|report| report.camera.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_camera_is_stalled_when_it_is_down_or_brings_nothing_new() {
        use CameraState::{Down, Idle, Recording};
        let mut cameras = StalledCameras::default();
        let beats = [
            (0, Recording, 1),
            (1, Recording, 1),
            (2, Recording, 1),
            (3, Recording, 2),
            (4, Down, 3),
            (9, Idle, 3),
        ];
        let stalled = beats.map(|(second, state, fragment)| {
            let durable = Some(FragmentPosition { segment: wire::SegmentNumber(0), fragment });
            let report =
                CameraReport { camera: CameraId::new("shop/door").unwrap(), state, durable, keyframes: 0 };
            cameras.update(BootInstant(second * 1_000_000), &[report]).len()
        });
        assert_eq!(stalled, [0, 0, 1, 0, 1, 0]);
    }
}
