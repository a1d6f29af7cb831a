//! Puts what one node knows into the control log, so that it outlives the node.

use std::sync::Arc;
use std::time::Duration;

use control_log::{ControlLog, ProposeError};
use decide::control::{CommandRefusal, ControlCommand, ControlState};
use service::workers::Worker;

const INTERVAL: Duration = Duration::from_millis(500);
/// Time for a committed entry to reach this node.
const APPLY_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub enum ShareError {
    #[error(transparent)]
    NotCommitted(#[from] ProposeError),
    #[error(transparent)]
    Refused(#[from] CommandRefusal),
    #[error("this node has lost contact with the other hub nodes")]
    NotApplied,
}

impl From<ShareError> for serve::ApiError {
    fn from(error: ShareError) -> Self {
        let kind = match error {
            ShareError::Refused(_) | ShareError::NotCommitted(ProposeError::OutdatedNodes(_)) => {
                serve::ErrorKind::Refused
            }
            ShareError::NotCommitted(_) | ShareError::NotApplied => serve::ErrorKind::NotDecided,
        };
        Self::new(kind, error.to_string())
    }
}

/// Returns a state that includes the change.
pub async fn commit(log: &ControlLog, command: ControlCommand) -> Result<Arc<ControlState>, ShareError> {
    let proposed = log.propose(command).await?;
    let state = applied(log, proposed.index).await?;
    Ok(proposed.outcome.map(|_| state)?)
}

async fn applied(log: &ControlLog, index: u64) -> Result<Arc<ControlState>, ShareError> {
    let mut entries = log.follow();
    while let Ok(Some(applied)) = tokio::time::timeout(APPLY_TIMEOUT, entries.latest()).await {
        if applied.index >= index {
            return Ok(applied.state);
        }
    }
    Err(ShareError::NotApplied)
}

/// Commits an entry without effect. All that was committed before has a lower index.
pub(crate) async fn barrier(log: &ControlLog) -> Result<u64, ProposeError> {
    Ok(log.propose(ControlCommand::Unfreeze { sites: Default::default(), by: None }).await?.index)
}

/// A state with all that was committed before the call.
pub async fn current(log: &ControlLog) -> Result<Arc<ControlState>, ShareError> {
    applied(log, barrier(log).await?).await
}

/// Like [`commit`], but it is no error if the log has it already.
pub async fn tell(log: &ControlLog, command: ControlCommand) -> Result<(), ShareError> {
    match commit(log, command).await {
        Ok(_) | Err(ShareError::Refused(CommandRefusal::NoChange)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Has a job's round repeated if it went wrong. That the log takes nothing now is no failure of the job: the hub names a
/// missing majority or an outdated node itself.
pub fn repeat_unless_done(worker: &Worker, outcome: Result<(), impl Into<anyhow::Error>>) {
    let Err(error) = outcome.map_err(Into::into) else { return };
    let is_undecided =
        matches!(error.downcast_ref(), Some(ShareError::NotCommitted(_) | ShareError::NotApplied));
    if is_undecided || error.is::<ProposeError>() { worker.postpone(error) } else { worker.retry(error) }
}

/// A job that calls `share` again and again. Until that succeeds, a node goes by what it knows itself.
pub async fn repeat<F: Future<Output = Result<(), ShareError>>>(worker: &Worker, share: impl Fn() -> F) {
    loop {
        repeat_unless_done(worker, share().await);
        worker.rest(INTERVAL).await;
    }
}
