//! The task that keeps one stream connected, and the queue that it fills.

use std::sync::Arc;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::recording::camera::{self, CameraEvent, CameraSessionOptions, DescribedSession};

/// About 20 s of video. If the disk stalls for longer, the camera's connection isn't read, and the camera decides what to
/// drop.
const QUEUE_FRAMES: usize = 512;

pub(super) struct CameraSession {
    pub(super) cancel: CancellationToken,
    pub(super) options: watch::Sender<Arc<CameraSessionOptions>>,
    pub(super) task: JoinHandle<()>,
}

pub(super) struct CameraEvents {
    /// Those of a head start, which come before the queue's.
    pub(super) earlier: Vec<CameraEvent>,
    /// Whether the head start ran out of memory after them. The queue is then that of a new session.
    pub(super) is_cut_short: bool,
    pub(super) queue: mpsc::Receiver<CameraEvent>,
}

impl CameraSession {
    pub(super) fn start(
        options: CameraSessionOptions,
        prepared: Option<DescribedSession>,
    ) -> (Self, CameraEvents) {
        let (events, queue) = mpsc::channel(QUEUE_FRAMES);
        let (cancel, (options, changes)) = (CancellationToken::new(), watch::channel(Arc::new(options)));
        let task = tokio::spawn(camera::run_reconfigurable(changes, prepared, events, cancel.clone()));
        (Self { cancel, options, task }, CameraEvents { earlier: Vec::new(), is_cut_short: false, queue })
    }
}
