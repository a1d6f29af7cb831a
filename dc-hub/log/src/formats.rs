//! Keeps a command out of the log until every member has said that it can read it.
//!
//! Each message names the newest format that its sender reads. The log's format is raised by an entry of its
//! own, just before the first command that needs it, and never lowered.

use decide::NodeId;
use decide::control::{ControlCommand, LogFormat};
use futures::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;

use crate::error::ProposeError;
use crate::log::ControlLog;
use crate::message::Response;

impl ControlLog {
    /// Whether every member, voter or not, has last said that it reads this format. Nobody is asked.
    pub fn do_all_members_read(&self, format: LogFormat) -> bool {
        let members = self.members().borrow().clone();
        let reads = |node: &NodeId| *node == self.me() || self.peer_client().format_of(*node) >= format;
        !members.is_empty() && members.keys().all(reads)
    }

    /// Fails if a member, voter or not, may be unable to read this command. One that doesn't answer now is taken at its
    /// last word.
    pub async fn check_readable(&self, command: &ControlCommand) -> Result<(), ProposeError> {
        let format = command.format();
        if format <= self.state().format() {
            return Ok(());
        }
        let members = self.raft().metrics().borrow_watched().membership_config.clone();
        let others = members.nodes().filter(|(id, _)| NodeId(**id) != self.me());
        let outdated = others.map(|(id, replica)| async move {
            let reads = self.peer_client().ask_format(NodeId(*id), replica.disk).await;
            (reads < format).then(|| replica.member.name.clone())
        });
        let outdated: Vec<_> = join_all(outdated).await.into_iter().flatten().collect();
        if outdated.is_empty() { Ok(()) } else { Err(ProposeError::OutdatedNodes(outdated)) }
    }

    /// On the leader: raises the log's format for rules that no command brings with it. Returns whether the log has it now.
    pub async fn raise_format(&self, format: LogFormat) -> bool {
        self.begin_due_generation().await.is_ok()
            && self.raise_format_for(&ControlCommand::RaiseFormat { format }).await.is_ok()
    }

    /// On the leader: raises the log's format if this command needs it.
    pub(crate) async fn raise_format_for(&self, command: &ControlCommand) -> Result<(), Response> {
        let format = command.format();
        if format <= self.state().format() {
            return Ok(());
        }
        // No node may join between the check and the entry.
        let _alone = self.membership_lock().lock().await;
        self.check_readable(command).await.map_err(|error| Response::NotDone(error.to_string()))?;
        match self.append(ControlCommand::RaiseFormat { format }).await {
            Response::Proposed(raised) if raised.outcome.is_ok() => {
                tracing::info!(%format, "raised the control log's format: earlier versions can't open it any more");
                Ok(())
            }
            Response::Proposed(_) => Ok(()), // another proposal was faster
            Response::Unknown(why) => Err(Response::NotDone(why)),
            not_done => Err(not_done),
        }
    }
}
