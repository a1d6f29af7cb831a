//! Puts what one node knows into the control log, so that it outlives the node.

use std::sync::Arc;
use std::time::Duration;

use control_log::{ControlLog, ProposeError};
use decide::control::{CommandRefusal, ControlCommand, ControlState, LogFormat};

const INTERVAL: Duration = Duration::from_millis(500);
/// While there is no majority, or a node is of an earlier release.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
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

/// A single node has nobody to tell, and its log stays readable for earlier releases.
pub fn is_needed(log: &ControlLog) -> bool {
    log.state().format() >= LogFormat::ONE_HUB || log.members().borrow().len() > 1
}

/// Returns a state that includes the change.
pub async fn commit(log: &ControlLog, command: ControlCommand) -> Result<Arc<ControlState>, ShareError> {
    let proposed = log.propose(command).await?;
    let mut entries = log.follow();
    while let Ok(Some(applied)) = tokio::time::timeout(APPLY_TIMEOUT, entries.latest()).await {
        if applied.index >= proposed.index {
            return Ok(proposed.outcome.map(|_| applied.state)?);
        }
    }
    Err(ShareError::NotApplied)
}

/// A state with all that was committed before the call.
pub async fn current(log: &ControlLog) -> Result<Arc<ControlState>, ShareError> {
    tell(log, ControlCommand::Unfreeze { sites: Default::default(), by: None }).await?;
    Ok(log.state())
}

/// Like [`commit`], but it is no error if the log has it already.
pub async fn tell(log: &ControlLog, command: ControlCommand) -> Result<(), ShareError> {
    match commit(log, command).await {
        Ok(_) | Err(ShareError::Refused(CommandRefusal::NoChange)) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Calls `share` again and again. Until it succeeds, a node goes by what it knows itself.
pub async fn repeat<F: Future<Output = Result<(), ShareError>>>(log: &ControlLog, share: impl Fn() -> F) {
    loop {
        let shared = if is_needed(log) { share().await } else { Ok(()) };
        if let Err(error) = &shared {
            tracing::debug!(%error, "can't tell the other nodes yet");
        }
        tokio::time::sleep(if shared.is_ok() { INTERVAL } else { RETRY_INTERVAL }).await;
    }
}
