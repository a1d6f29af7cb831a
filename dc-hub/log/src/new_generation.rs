//! Treats a log that may have lost committed entries as one that was restored from a backup.

use decide::control::review::{ReviewCause, ReviewCommand};
use decide::control::{ControlCommand, LogPosition};
use decide::epoch::Generation;

use crate::log::ControlLog;
use crate::message::Response;
use crate::positions;

/// An entry that was once applied, as somebody outside the log remembers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeenEntry {
    pub generation: Generation,
    pub at: LogPosition,
}

impl ControlLog {
    /// Whether this replica doesn't have the entry, which may be because it lags. An entry of an earlier generation, or one that
    /// has given way to a snapshot, isn't missed.
    pub fn misses(&self, seen: SeenEntry) -> bool {
        let (state, disk) = (self.state(), self.disk());
        match state.at().filter(|at| at.index >= seen.at.index) {
            _ if seen.generation != state.generation() => seen.generation > state.generation(),
            None => true,
            // While a snapshot is installed, the entries on disk aren't those that were applied.
            Some(at) => {
                positions::has(disk, at).unwrap_or(false) && positions::lacks(disk, seen.at).unwrap_or(false)
            }
        }
    }

    /// For an entry that is missed although all committed entries are applied. A new generation begins before the next command
    /// of this node.
    pub fn report_lost(&self, seen: SeenEntry) {
        self.rollbacks().end_generation(seen.generation, seen.at.time);
    }

    /// On the leader, before any other command.
    pub(crate) async fn begin_due_generation(&self) -> Result<(), Response> {
        let due = || self.rollbacks().ended_generation().filter(|_| self.leader() == Some(self.me()));
        if due().is_none() {
            return Ok(());
        }
        let _alone = self.recovery_lock().lock().await;
        let Some(ended) = due() else { return Ok(()) };
        let notes = self.state().review().map(|open| open.notes.clone()).unwrap_or_default();
        let (cause, known_until) = (ReviewCause::WentBack, ended.known_until);
        let review = ControlCommand::Review(ReviewCommand::Open { cause, known_until, notes });
        committed(self.append(review).await)?;
        let begin = ControlCommand::BeginGeneration { seen: ended.generation, salt: wire::clock::seed() };
        committed(self.append(begin).await)?;
        tracing::error!(
            "the control log has gone back to an earlier state, so the hub goes on as after a restore: see `holdfast status`"
        );
        Ok(())
    }
}

/// The error is the answer for the command that had to wait.
fn committed(answer: Response) -> Result<(), Response> {
    match answer {
        Response::Proposed(_) => Ok(()),
        Response::Unknown(why) => Err(Response::NotDone(why)),
        not_done => Err(not_done),
    }
}
