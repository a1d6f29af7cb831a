//! Tests whether cameras would deliver their streams, not just whether they respond.
//!
//! A test sends DESCRIBE with the stream's login, and never SETUP, since some cameras serve only one client. The streams of
//! one device are tested one after the other, so that they leave it room for a recording.

use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use wire::clock;

use super::schedule::{Schedule, StreamTestRecord};
use crate::recording::camera::{CameraSessionOptions, CameraUnavailable, test_stream};
use crate::settings::Camera;
use crate::source::device::ConnectionUse;
use crate::source::stream::Stream;

/// Limits concurrent tests: a node that has just started has hundreds of cameras to test.
static PERMITS: Semaphore = Semaphore::const_new(32);

/// Tests the cameras of one site.
pub struct CameraTester {
    schedule: Schedule,
    running: JoinSet<(Stream, Result<(), CameraUnavailable>)>,
}

impl CameraTester {
    pub fn new() -> Self {
        Self { schedule: Schedule::new(clock::seed()), running: JoinSet::new() }
    }

    /// Starts a test in the background if one is due.
    pub fn start_test_if_due(&mut self, camera: &Camera, stream: &Stream) {
        if !self.schedule.start_if_due(clock::now(), stream) {
            return;
        }
        let (task, stream) = (CameraSessionOptions::of(camera, stream), stream.clone());
        let device = task.device();
        let turn = device.turn_for_trial();
        self.running.spawn(async move {
            let _alone = turn.await;
            device.until_free(ConnectionUse::Session).await;
            let _turn = PERMITS.acquire().await; // the semaphore is never closed
            (stream, test_stream(task).await)
        });
    }

    /// Waits for a running test to finish. `None` if no test is running.
    pub async fn finished(&mut self) -> Option<()> {
        if let Ok((stream, outcome)) = self.running.join_next().await? {
            self.schedule.finished((clock::now(), clock::wall()), &stream, outcome);
        }
        Some(())
    }

    /// The last result for the stream's current configuration.
    pub fn last_result(&self, stream: &Stream) -> Option<&StreamTestRecord> {
        self.schedule.last_result(stream)
    }
}

impl Default for CameraTester {
    fn default() -> Self {
        Self::new()
    }
}
