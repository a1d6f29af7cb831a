//! The recording of one stream: the camera's task and the recorder's thread, connected by a queue.

use std::sync::{Arc, OnceLock};

use archive::ArchiveError;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::recorder::{Recorder, RecorderState, StopReason};
use crate::recording::camera::{self, CameraSessionOptions, DescribedSession};

/// About 20 s of video. If the disk stalls for longer, the camera's connection isn't read, and the camera decides what to
/// drop.
const QUEUE_FRAMES: usize = 512;

/// A stream that is being recorded, or was earlier in this run.
pub(super) struct Recording {
    cancel: CancellationToken,
    task: watch::Sender<Arc<CameraSessionOptions>>,
    stop_reason: Arc<OnceLock<StopReason>>,
    camera: JoinHandle<()>,
    detections: JoinHandle<()>,
    recorder: std::thread::JoinHandle<RecorderState>,
}

impl Recording {
    pub(super) fn start(
        task: CameraSessionOptions,
        prepared: Option<DescribedSession>,
        recorder: Recorder,
    ) -> Result<Self, ArchiveError> {
        let (events, queue) = mpsc::channel(QUEUE_FRAMES);
        let stop_reason = Arc::<OnceLock<StopReason>>::default();
        let reason = stop_reason.clone();
        let context = recorder.context().clone();
        let thread = std::thread::Builder::new()
            .name(format!("rec-{}", task.stream.id.camera()))
            .spawn(move || recorder.run(queue, || reason.get().copied().unwrap_or_default()))
            .map_err(|source| ArchiveError::Io {
                what: "start recorder",
                path: task.stream.id.as_str().into(),
                source,
            })?;
        let cancel = CancellationToken::new();
        let (task, tasks) = watch::channel(Arc::new(task));
        let detections = super::detections::start(context, tasks.clone(), cancel.clone());
        let camera = tokio::spawn(camera::run_reconfigurable(tasks, prepared, events, cancel.clone()));
        Ok(Self { cancel, task, stop_reason, camera, detections, recorder: thread })
    }

    /// Stops it. Returns immediately; the recorder commits what is open in the background.
    pub(super) fn stop(&self, stop_reason: StopReason) {
        let _ = self.stop_reason.set(stop_reason); // the first reason counts
        self.cancel.cancel();
    }

    /// Applies new settings; does nothing if they are unchanged.
    pub(super) fn reconfigure(&self, mut new: CameraSessionOptions) {
        self.task.send_if_modified(|task| {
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
        self.task.borrow().connect_now.notify_one();
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.cancel.is_cancelled()
    }

    /// Waits until everything recorded is committed. `None` if the recorder's thread panicked; the next run then recovers what
    /// was open.
    pub(super) async fn finished(self) -> Option<RecorderState> {
        let _ = self.camera.await; // a task that panicked has nothing left to close
        let _ = self.detections.await;
        let recorder = self.recorder;
        tokio::task::spawn_blocking(move || recorder.join().ok()).await.ok().flatten()
    }
}
