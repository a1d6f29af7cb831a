//! Limits how much work runs at once, and how much waits for its turn.

use wire::shares::{Queue, Refusal, Turn, current_caller};

use crate::http::error::ApiError;

/// Work counts towards the share of the [current caller](current_caller). Clones share the limits.
#[derive(Clone)]
pub struct WorkQueue {
    queue: Queue,
}

#[derive(Debug, thiserror::Error)]
pub enum WorkError {
    #[error("{0}; try again in a moment")]
    QueueFull(Refusal),
    #[error("the request's thread panicked, or the daemon is stopping")]
    Aborted,
}

impl WorkQueue {
    pub fn new(what: &'static str, running_max: usize, waiting_max: usize) -> Self {
        Self { queue: Queue::new(what, running_max, waiting_max) }
    }

    pub(crate) async fn turn(&self) -> Result<Turn, WorkError> {
        self.queue.turn(&current_caller()).await.map_err(WorkError::QueueFull)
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
            WorkError::QueueFull(refusal) => refusal.into(),
            WorkError::Aborted => Self::internal(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::error::ErrorKind;

    #[tokio::test]
    async fn abandoned_work_keeps_its_turn_and_the_queue_is_bounded() {
        let queue = WorkQueue::new("tests", 1, 1);
        let (finish, finished) = std::sync::mpsc::channel::<()>();
        let mut abandoned = Box::pin(queue.run(move || finished.recv()));
        assert!(futures::poll!(&mut abandoned).is_pending());
        drop(abandoned);

        let mut waiting = Box::pin(queue.turn());
        assert!(futures::poll!(&mut waiting).is_pending());
        assert!(matches!(queue.run(|| ()).await, Err(WorkError::QueueFull(_))));
        drop(finish);
        assert!(waiting.await.is_ok());
    }

    #[tokio::test]
    async fn a_caller_who_fills_its_share_has_made_too_many_requests() {
        let queue = WorkQueue::new("tests", 10, 0);
        let _turns = futures::future::try_join_all((0..9).map(|_| queue.turn())).await.unwrap();
        assert_eq!(ApiError::from(queue.turn().await.unwrap_err()).kind(), ErrorKind::TooManyRequests);
    }
}
