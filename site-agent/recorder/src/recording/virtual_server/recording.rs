//! The recording of one stream: the camera's task and the recorder's thread, connected by a queue.

use std::sync::{Arc, OnceLock};

use archive::ArchiveError;
use tokio::task::JoinHandle;

use super::recorder::{Recorder, RecorderState, StopReason};
use super::session::{CameraEvents, CameraSession};
use crate::recording::camera::CameraSessionOptions;

/// A stream that is being recorded, or was earlier in this run.
pub(super) struct Recording {
    session: CameraSession,
    stop_reason: Arc<OnceLock<StopReason>>,
    detections: JoinHandle<()>,
    recorder: std::thread::JoinHandle<RecorderState>,
    /// Set when the recorder's thread returns, which it doesn't if it panics.
    has_returned: Arc<OnceLock<()>>,
}

impl Recording {
    pub(super) fn start(
        session: CameraSession,
        events: CameraEvents,
        recorder: Recorder,
    ) -> Result<Self, ArchiveError> {
        let stop_reason = Arc::<OnceLock<StopReason>>::default();
        let reason = stop_reason.clone();
        let context = recorder.context().clone();
        let has_returned = Arc::<OnceLock<()>>::default();
        let returned = has_returned.clone();
        let run = move || {
            let state = recorder.run(events, || reason.get().copied().unwrap_or_default());
            returned.get_or_init(|| ());
            state
        };
        let thread = std::thread::Builder::new()
            .name(format!("rec-{}", context.ledger.stream.camera()))
            .spawn(run)
            .map_err(|source| ArchiveError::Io {
                what: "start recorder",
                path: context.ledger.stream.as_str().into(),
                source,
            })?;
        let detections =
            super::detections::start(context, session.options.subscribe(), session.cancel.clone());
        Ok(Self { session, stop_reason, detections, recorder: thread, has_returned })
    }

    /// Stops it. Returns immediately; the recorder commits what is open in the background.
    pub(super) fn stop(&self, stop_reason: StopReason) {
        let _ = self.stop_reason.set(stop_reason); // the first reason counts
        self.session.cancel.cancel();
    }

    /// Applies new settings; does nothing if they are unchanged.
    pub(super) fn reconfigure(&self, mut new: CameraSessionOptions) {
        self.session.options.send_if_modified(|task| {
            (new.connect_now, new.observer) = (task.connect_now.clone(), task.observer.clone());
            let changed = !new.is_equivalent(task);
            if changed {
                *task = Arc::new(new);
            }
            changed
        });
    }

    /// Ends the delay before the next connection attempt, if there is one.
    pub(super) fn connect_now(&self) {
        self.session.options.borrow().connect_now.notify_one();
    }

    pub(super) fn has_crashed(&self) -> bool {
        self.recorder.is_finished() && self.has_returned.get().is_none()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.session.cancel.is_cancelled()
    }

    /// Waits until everything recorded is committed. `None` if the recorder's thread panicked; the next run then recovers what
    /// was open.
    pub(super) async fn finished(self) -> Option<RecorderState> {
        let _ = self.session.task.await; // a task that panicked has nothing left to close
        let _ = self.detections.await;
        let recorder = self.recorder;
        tokio::task::spawn_blocking(move || recorder.join().ok()).await.ok().flatten()
    }
}
