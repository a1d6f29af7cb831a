//! Raises the log's format, and keeps a command out of the log until every member has said that it can read it.
//!
//! Each message names the newest format that its sender reads. The log's format is raised by an entry of its own, and never
//! lowered: to [`LogFormat::BASELINE`] by a new leader, and beyond that just before the first command that needs it.

use decide::NodeId;
use decide::control::{ControlCommand, LogFormat};
use futures::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;

use crate::error::ProposeError;
use crate::log::ControlLog;
use crate::message::Response;

impl ControlLog {
    /// Fails if a member, voter or not, may be unable to read this command.
    pub async fn check_readable(&self, command: &ControlCommand) -> Result<(), ProposeError> {
        let format = command.format();
        if format <= self.state().format().max(LogFormat::BASELINE) {
            return Ok(());
        }
        let outdated = self.members_below(format).await;
        if outdated.is_empty() { Ok(()) } else { Err(ProposeError::OutdatedNodes(outdated)) }
    }

    /// The names of the members that aren't known to read this format. One that doesn't answer now is taken at its last word.
    pub(crate) async fn members_below(&self, format: LogFormat) -> Vec<String> {
        let members = self.raft().metrics().borrow_watched().membership_config.clone();
        let others = members.nodes().filter(|(id, _)| NodeId(**id) != self.me());
        let outdated = others.map(|(id, replica)| async move {
            let reads = self.peer_client().ask_format(NodeId(*id), replica.disk).await;
            (reads < format).then(|| replica.member.name.clone())
        });
        join_all(outdated).await.into_iter().flatten().collect()
    }

    pub(crate) fn is_below_baseline(&self) -> bool {
        self.state().format() < LogFormat::BASELINE
    }

    /// On the leader, before any other command. No member is asked, so a dead one holds nothing up: a node that reads less
    /// is refused anyway.
    pub(crate) async fn raise_to_baseline(&self) -> Result<(), Response> {
        if !self.is_below_baseline() {
            return Ok(());
        }
        let _alone = self.recovery_lock().lock().await;
        if self.is_below_baseline() { self.raise_format(LogFormat::BASELINE).await } else { Ok(()) }
    }

    /// On the leader, once the log has the baseline: raises its format if this command needs it.
    pub(crate) async fn raise_format_for(&self, command: &ControlCommand) -> Result<(), Response> {
        let format = command.format();
        if format <= self.state().format().max(LogFormat::BASELINE) {
            return Ok(());
        }
        // No node may join between the check and the entry.
        let _alone = self.membership_lock().lock().await;
        self.check_readable(command).await.map_err(|error| Response::NotDone(error.to_string()))?;
        self.raise_format(format).await
    }

    /// The error is the answer for the command that had to wait.
    async fn raise_format(&self, format: LogFormat) -> Result<(), Response> {
        match self.append(ControlCommand::RaiseFormat { format }).await {
            Response::Proposed(raised) if raised.outcome.is_ok() => {
                tracing::info!(%format, "raised the control log's format");
                Ok(())
            }
            Response::Proposed(_) => Ok(()), // another proposal was faster
            Response::Unknown(why) => Err(Response::NotDone(why)),
            not_done => Err(not_done),
        }
    }
}
