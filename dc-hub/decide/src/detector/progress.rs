//! Tracks whether footage of each camera becomes durable.

use std::time::Duration;

use crate::heartbeat::{CameraState, FragmentPosition, Heartbeat};
use crate::ids::CameraId;
use crate::time::BootInstant;

/// One camera of one run.
#[derive(Clone, Debug)]
pub(super) struct CameraProgress {
    pub(super) camera: CameraId,
    pub(super) keyframes: u64,
    state: CameraState,
    durable: Option<FragmentPosition>,
    /// When something new last became durable, or the camera was not to be recorded.
    last_progress: BootInstant,
}

impl CameraProgress {
    pub(super) fn is_recording(&self) -> bool {
        self.state == CameraState::Recording && self.durable.is_some()
    }

    /// Whether the camera isn't supposed to be recorded now.
    pub(super) fn is_idle(&self) -> bool {
        self.state == CameraState::Idle
    }

    /// Whether nothing new has become durable for longer than this although the camera should be recorded.
    pub(super) fn is_stalled(&self, now: BootInstant, longer_than: Duration) -> bool {
        !self.is_idle() && now.since(self.last_progress) > longer_than
    }
}

/// Applies a heartbeat. Cameras usually come in the same order, so the lookup by position succeeds.
pub(super) fn update(cameras: &mut Vec<CameraProgress>, now: BootInstant, beat: &Heartbeat) {
    for (at, reported) in beat.cameras.iter().enumerate() {
        let place = match cameras.get(at) {
            Some(known) if known.camera == reported.camera => Some(at),
            _ => cameras.iter().position(|known| known.camera == reported.camera),
        };
        let Some(known) = place.map(|place| &mut cameras[place]) else {
            cameras.push(CameraProgress {
                camera: reported.camera.clone(),
                keyframes: reported.keyframes,
                state: reported.state,
                durable: reported.durable,
                last_progress: now,
            });
            continue;
        };
        if reported.state == CameraState::Idle || reported.durable > known.durable {
            known.last_progress = now;
        }
        (known.state, known.durable, known.keyframes) =
            (reported.state, reported.durable, reported.keyframes);
    }
    if cameras.len() > beat.cameras.len() {
        cameras.retain(|known| beat.cameras.iter().any(|reported| reported.camera == known.camera));
    }
}
