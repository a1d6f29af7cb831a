//! Runs requests that read a lot: one at a time, on a thread with low priority, so that they don't disturb recording.

use tokio::sync::oneshot;

use crate::http::error::ApiError;
use crate::http::work_queue::WorkQueue;

/// Threads with the default priority get about ten times as much CPU time.
const NICE: libc::c_int = 10;

/// Lets the work find out whether the client still waits for the response.
pub(crate) struct ResponseSender<T>(oneshot::Sender<T>);

impl<T> ResponseSender<T> {
    pub(crate) fn is_gone(&self) -> bool {
        self.0.is_closed()
    }
}

/// Runs `work` when no other is running. It should check regularly whether the client has disconnected, since it may take
/// seconds and others are waiting.
pub(crate) async fn run<T: Send + 'static>(
    queue: &WorkQueue,
    work: impl FnOnce(&ResponseSender<Result<T, ApiError>>) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let turn = queue.turn().await?;
    on_own_thread(move |asker| {
        let _turn = turn;
        work(asker)
    })
    .await
}

/// For a caller that limits by itself how many run at once.
pub(crate) async fn run_now<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    on_own_thread(|_| work()).await
}

async fn on_own_thread<T: Send + 'static>(
    work: impl FnOnce(&ResponseSender<Result<T, ApiError>>) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let (reply, answer) = oneshot::channel();
    let thread = move || {
        give_way();
        let asker = ResponseSender(reply);
        let done = work(&asker);
        let _ = asker.0.send(done); // the client may have disconnected
    };
    std::thread::Builder::new().name("http-reader".into()).spawn(thread).map_err(ApiError::internal)?;
    answer.await.map_err(|_| ApiError::internal("the request's thread panicked"))?
}

#[allow(unsafe_code)]
fn give_way() {
    // SAFETY: no memory is passed; 0 is the calling thread. If this fails, other threads merely get less CPU time.
    unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, NICE) };
}
