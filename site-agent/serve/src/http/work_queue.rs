//! Limits how much work runs at once, and how much waits for its turn.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::http::error::{ApiError, ErrorKind};

/// Clones share the limits.
#[derive(Clone)]
pub struct WorkQueue {
    /// In the plural, for messages.
    what: &'static str,
    running: Arc<Semaphore>,
    running_or_waiting: Arc<Semaphore>,
}

/// Permission to run. The next in the queue gets it when this is dropped.
pub(crate) struct WorkPermit {
    _permits: [OwnedSemaphorePermit; 2],
}

#[derive(Debug, thiserror::Error)]
pub enum WorkError {
    #[error("too many {0} are waiting already; try again in a moment")]
    QueueFull(&'static str),
    #[error("the request's thread panicked, or the daemon is stopping")]
    Aborted,
}

impl WorkQueue {
    pub fn new(what: &'static str, running_max: usize, waiting_max: usize) -> Self {
        let [running, running_or_waiting] =
            [running_max, running_max + waiting_max].map(|permits| Arc::new(Semaphore::new(permits)));
        Self { what, running, running_or_waiting }
    }

    pub(crate) async fn turn(&self) -> Result<WorkPermit, WorkError> {
        let place = self.running_or_waiting.clone().try_acquire_owned();
        let place = place.map_err(|_| WorkError::QueueFull(self.what))?;
        let running = self.running.clone().acquire_owned().await.map_err(|_| WorkError::Aborted)?;
        Ok(WorkPermit { _permits: [place, running] })
    }

    /// Runs `work` on a blocking thread. It keeps its turn until it ends, even if the client has disconnected.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, WorkError> {
        let turn = self.turn().await?;
        let work = move || {
            let _turn = turn;
            work()
        };
        tokio::task::spawn_blocking(work).await.map_err(|_| WorkError::Aborted)
    }
}

impl From<WorkError> for ApiError {
    fn from(error: WorkError) -> Self {
        match error {
            WorkError::QueueFull(_) => Self::new(ErrorKind::Busy, error.to_string()),
            WorkError::Aborted => Self::internal(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn abandoned_work_keeps_its_turn_and_the_queue_is_bounded() {
        let queue = WorkQueue::new("tests", 1, 1);
        let (finish, finished) = std::sync::mpsc::channel::<()>();
        let mut abandoned = Box::pin(queue.run(move || finished.recv()));
        assert!(futures::poll!(&mut abandoned).is_pending());
        drop(abandoned);

        let mut waiting = Box::pin(queue.turn());
        assert!(futures::poll!(&mut waiting).is_pending());
        assert!(matches!(queue.run(|| ()).await, Err(WorkError::QueueFull("tests"))));
        drop(finish);
        assert!(waiting.await.is_ok());
    }
}
