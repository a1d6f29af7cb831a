//! The heartbeats by which a recorder shows every voter that it is running.
//!
//! The caller has already verified signatures and certificates.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::{OriginId, SegmentNumber};

use crate::epoch::Epoch;
use crate::ids::CameraId;

/// Sent to every voter by the host that runs the recorder, every 500 ms by default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The run of the recorder that sent it. A restart begins a new run.
    pub origin: OriginId,
    /// Counts the run's heartbeats over all paths and to all voters.
    pub number: u64,
    /// The highest epoch this run knows of.
    pub epoch: Epoch,
    /// The last control log entry that the sender's host has applied; 0 if the host doesn't follow the log.
    pub applied_index: u64,
    /// In the same order for the whole run.
    pub cameras: Vec<CameraReport>,
}

/// The state of one camera, as reported by its recorder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraReport {
    pub camera: CameraId,
    /// What the recorder does with it.
    pub state: CameraState,
    /// The last fragment that is on disk and synced.
    pub durable: Option<FragmentPosition>,
    /// Keyframes of the main stream committed since the run began.
    pub keyframes: u64,
}

impl CameraReport {
    /// Whether it is being recorded and something of it is already on disk.
    pub fn is_recorded(&self) -> bool {
        self.state == CameraState::Recording && self.durable.is_some()
    }
}

/// The position of a fragment in the sending run's recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FragmentPosition {
    /// The segment it is in.
    pub segment: SegmentNumber,
    pub fragment: u32,
}

/// What a recorder is doing with a camera.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CameraState {
    /// Recording, or connecting in order to record.
    Recording,
    Down,
    /// The camera refused the connection, for example because of a wrong password.
    Refused,
    /// Frames arrive, but the disk is full.
    DiskFull,
    /// Frames arrive, but writing to the disk fails.
    DiskFailed,
    /// Not supposed to be recorded now.
    Idle,
}

/// Announces that a run ends on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShutdownNotice {
    /// It isn't coming back soon: the standby takes over at once.
    Shutdown,
    /// It is about to come back: the standby takes over only if it doesn't.
    Restart {
        /// How long the restart may take.
        back_in: Duration,
    },
    /// Another version is about to start: the standby takes over at once, and gives the cameras back soon.
    Update,
}
