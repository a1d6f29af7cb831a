//! Speaks for the cameras whose devices have no connection for a probe. Pure.
//!
//! While the site's heartbeats are on time, they show that the line holds, and stand in for the answers of these cameras. Once
//! one is overdue, only real answers count. So a shop behind one NVR is taken over as quickly as any other.

use std::collections::{BTreeMap, BTreeSet};

use decide::CameraId;
use decide::evidence::CameraProbeResult;
use recorder::probe::ProbeOutcome;

#[derive(Debug, Default)]
pub(super) struct FullDevices {
    /// The cameras of which the site's recorder reports nothing new. `None` while its heartbeat is overdue.
    stalled: Option<Vec<CameraId>>,
    /// The answer that each heartbeat repeats for a camera.
    stand_ins: BTreeMap<CameraId, CameraProbeResult>,
    /// The cameras whose devices had no connection to spare when the site's recorder was last heard.
    scarce: BTreeSet<CameraId>,
}

impl FullDevices {
    pub(super) fn handle_heartbeat(&mut self, stalled: &[CameraId]) {
        self.stalled = Some(stalled.to_vec());
    }

    pub(super) fn handle_overdue_heartbeat(&mut self) {
        self.stalled = None;
    }

    /// Takes in a probe of a camera whose answer was `before`. Returns whether heartbeats speak for the camera instead.
    pub(super) fn stands_in_for(
        &mut self,
        camera: &CameraId,
        outcome: ProbeOutcome,
        before: Option<CameraProbeResult>,
    ) -> bool {
        let is_recorded = self.stalled.as_ref().map(|stalled| !stalled.contains(camera));
        let stand_in = match (outcome, is_recorded) {
            (ProbeOutcome::GaveWay, Some(_)) => before,
            // If the site gets pictures from it, it is full rather than broken.
            (ProbeOutcome::HungUp, Some(is_recorded)) => {
                self.scarce.insert(camera.clone());
                is_recorded.then_some(CameraProbeResult::Busy)
            }
            (ProbeOutcome::Answered(..), Some(_)) => {
                self.scarce.remove(camera);
                None
            }
            _ => None,
        };
        match stand_in {
            Some(answer) => self.stand_ins.insert(camera.clone(), answer),
            None => self.stand_ins.remove(camera),
        };
        stand_in.is_some()
    }

    pub(super) fn stand_ins(&self) -> &BTreeMap<CameraId, CameraProbeResult> {
        &self.stand_ins
    }

    pub(super) fn scarce(&self) -> &BTreeSet<CameraId> {
        &self.scarce
    }

    pub(super) fn forget(&mut self, camera: &CameraId) {
        self.stand_ins.remove(camera);
        self.scarce.remove(camera);
    }
}

#[cfg(test)]
mod tests {
    use CameraProbeResult::{Busy, Free};

    use super::*;

    #[test]
    fn heartbeats_speak_for_a_camera_only_while_they_are_on_time() {
        let camera = CameraId::new("shop/till").unwrap();
        let mut full = FullDevices::default();
        let stand_in = |full: &mut FullDevices, outcome| {
            full.stands_in_for(&camera, outcome, Some(Free)).then(|| full.stand_ins()[&camera])
        };
        let outcomes = [ProbeOutcome::GaveWay, ProbeOutcome::HungUp, ProbeOutcome::Silent];
        full.handle_heartbeat(&[]);
        assert_eq!(outcomes.map(|outcome| stand_in(&mut full, outcome)), [Some(Free), Some(Busy), None]);
        full.handle_heartbeat(std::slice::from_ref(&camera));
        assert_eq!(outcomes.map(|outcome| stand_in(&mut full, outcome)), [Some(Free), None, None]);
        full.handle_overdue_heartbeat();
        assert_eq!(outcomes.map(|outcome| stand_in(&mut full, outcome)), [None; 3]);
        assert!(full.scarce().contains(&camera) && full.stand_ins().is_empty());
    }
}
