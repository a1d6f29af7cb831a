//! Tracks whether footage of each camera becomes durable.

use std::time::Duration;

use crate::heartbeat::{CameraState, FragmentPosition, Heartbeat};
use crate::ids::CameraId;
use crate::time::BootInstant;

/// How far one run of a recorder has got with recording one camera, according to its heartbeats.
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
    /// Whether the camera is being recorded, and some of its footage is durable already.
    pub(super) fn is_recording(&self) -> bool {
        self.state == CameraState::Recording && self.durable.is_some()
    }

    /// Whether the camera isn't supposed to be recorded now.
    pub(super) fn is_idle(&self) -> bool {
        self.state == CameraState::Idle
    }

    /// Whether nothing new has become durable for more than `longer_than` although the camera should be recorded.
    pub(super) fn is_stalled(&self, now: BootInstant, longer_than: Duration) -> bool {
        !self.is_idle() && now.since(self.last_progress) > longer_than
    }
}

/// Updates `cameras` from a heartbeat, and drops those that it no longer lists. Cameras usually come in the same order, so each is
/// first looked up by its position.
pub(super) fn update(cameras: &mut Vec<CameraProgress>, now: BootInstant, beat: &Heartbeat) {
    for (position, reported) in beat.cameras.iter().enumerate() {
        let index = match cameras.get(position) {
            Some(known) if known.camera == reported.camera => Some(position),
            _ => cameras.iter().position(|known| known.camera == reported.camera),
        };
        let Some(known) = index.map(|index| &mut cameras[index]) else {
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
        known.state = reported.state;
        known.durable = reported.durable;
        known.keyframes = reported.keyframes;
    }
    if cameras.len() > beat.cameras.len() {
        cameras.retain(|known| beat.cameras.iter().any(|reported| reported.camera == known.camera));
    }
}
