//! Finds cameras that stop serving the site's recorder when a standby opens them as well.

use std::collections::BTreeSet;
use std::time::Duration;

use wire::OriginId;

use crate::heartbeat::{CameraState, Heartbeat};
use crate::ids::CameraId;
use crate::time::BootInstant;

/// A recorder notices a silent camera after 10 s.
const WATCH_FOR: Duration = Duration::from_secs(15);

/// What a heartbeat says about lost cameras.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostCameras {
    origin: OriginId,
    cameras: BTreeSet<CameraId>,
}

impl LostCameras {
    pub fn of(heartbeat: &Heartbeat) -> Self {
        let reports = heartbeat.cameras.iter();
        let lost = reports.filter(|report| matches!(report.state, CameraState::Down | CameraState::Refused));
        Self { origin: heartbeat.origin, cameras: lost.map(|report| report.camera.clone()).collect() }
    }
}

#[derive(Debug, Default)]
pub struct DisturbanceWatch {
    last: Option<LostCameras>,
    /// Cameras that the site had before a false start, and until when a loss is blamed on it.
    watched: BTreeSet<CameraId>,
    until: BootInstant,
}

impl DisturbanceWatch {
    /// Must come before the heartbeat that has ended it.
    pub fn handle_false_start(&mut self, now: BootInstant, cameras: impl IntoIterator<Item = CameraId>) {
        let Some(before) = &self.last else { return };
        self.watched.extend(cameras.into_iter().filter(|camera| !before.cameras.contains(camera)));
        self.until = now + WATCH_FOR;
    }

    /// Returns the cameras that were disturbed.
    pub fn handle_heartbeat(&mut self, now: BootInstant, lost: LostCameras) -> Vec<CameraId> {
        if now > self.until || self.last.as_ref().is_some_and(|last| last.origin != lost.origin) {
            self.watched.clear();
        }
        let disturbed = self.watched.extract_if(.., |camera| lost.cameras.contains(camera)).collect();
        self.last = Some(lost);
        disturbed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_loss_soon_after_a_false_start_in_the_same_run_is_blamed_on_it() {
        let [door, till, yard] = ["a/door", "a/till", "a/yard"].map(|id| CameraId::new(id).unwrap());
        let lost = |run: u8, cameras: &[&CameraId]| LostCameras {
            origin: OriginId([run; 16]),
            cameras: cameras.iter().copied().cloned().collect(),
        };
        let blamed = |run: u8, after_s: u64| {
            let mut watch = DisturbanceWatch::default();
            watch.handle_heartbeat(BootInstant(0), lost(1, &[&door]));
            watch.handle_false_start(BootInstant(1_000_000), [door.clone(), till.clone()]);
            watch.handle_heartbeat(BootInstant((1 + after_s) * 1_000_000), lost(run, &[&door, &till, &yard]))
        };
        assert_eq!(blamed(1, 11), std::slice::from_ref(&till));
        assert_eq!(blamed(1, 16), []);
        assert_eq!(blamed(2, 1), [], "the recorder has restarted");
    }
}
