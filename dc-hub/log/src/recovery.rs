//! Brings a node that went back into the log again, and has a new leader commit what must come before any command.

use std::io;
use std::time::Duration;

use decide::control::review::ReviewCause;
use decide::epoch::Generation;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::AppendEntriesRequest;
use wire::UnixMicros;

use crate::log::{ControlLog, WeakLog};
use crate::message::Response;
use crate::raft::Vote;
use crate::rollback::{Following, Note};

/// In the log's folder: the state of a discarded log, as a backup.
const SET_ASIDE: &str = "set-aside.json";
/// While something is left to do.
const LOOK_EVERY: Duration = Duration::from_millis(100);

const WENT_BACK: &str = "its control log went back to an earlier state, as when a disk is put back to a snapshot. It neither \
    votes nor knows the latest changes until a majority of the other nodes has caught it up: start those that are down";
const BEHIND: &str = "its control log stays behind that of the other nodes, so it doesn't know the latest changes. If its \
    connections work, restart the leader";

impl WeakLog {
    /// Runs until the replica stops.
    pub(crate) async fn recover(self) {
        let Some((mut changes, mut leadership)) =
            self.upgrade().map(|log| (log.rollbacks().changes(), log.leadership()))
        else {
            return;
        };
        while let Some(log) = self.upgrade().filter(|log| log.stop_reason().is_none()) {
            if log.rollbacks().save().await.is_err() {
                return; // the disk has reported it, and the node stops
            }
            let is_busy = log.recovery_step().await;
            drop(log);
            tokio::select! {
                _ = changes.changed() => {}
                _ = leadership.changed() => {}
                () = tokio::time::sleep(LOOK_EVERY), if is_busy => {}
            }
        }
    }
}

impl ControlLog {
    /// Why this replica's state must not be taken for the present one, although it may hear the other nodes.
    pub fn why_behind(&self) -> Option<&'static str> {
        let rollbacks = self.rollbacks();
        rollbacks.went_back().then_some(WENT_BACK).or_else(|| rollbacks.is_behind().then_some(BEHIND))
    }

    /// Whether this replica has given up its entries, and hasn't got them all back yet. It lacks even what it once knew.
    pub fn is_fetched_anew(&self) -> bool {
        self.rollbacks().findings().is_emptied()
    }

    /// Whether this node is known to have been put back to a snapshot before it started, alone or with a majority. It may have
    /// caught up since.
    pub fn started_from_snapshot(&self) -> bool {
        let is_majority = self.state().review().is_some_and(|open| open.cause == ReviewCause::WentBack);
        is_majority || self.rollbacks().was_found()
    }

    /// Returns whether anything is left to do.
    async fn recovery_step(&self) -> bool {
        let (rollbacks, now) = (self.rollbacks(), self.raft().metrics().borrow_watched().clone());
        let (term, members) = (now.current_term, self.members().borrow().clone());
        if now.state.is_leader() {
            if !members.keys().all(|node| rollbacks.findings().is_elected_since(*node, term)) {
                self.call_election(term).await;
                return true;
            }
            rollbacks.findings().lead(term);
        }
        if now.last_applied.is_some_and(|last| rollbacks.findings().note_applied(last.leader_id.term)) {
            self.raft().runtime_config().elect(true);
            tracing::info!("this node's control log has caught up, and it votes again");
            return true;
        }
        let is_leading = self.leadership().borrow().own_term.is_some();
        if is_leading {
            let _ = tokio::time::timeout(self.timing().propose, self.prepare_for_commands()).await;
        }
        let went_back = members.keys().any(|node| rollbacks.findings().went_back(*node));
        let is_raise_due = is_leading && self.is_below_baseline();
        is_raise_due || went_back || rollbacks.went_back() || rollbacks.ended_generation().is_some()
    }

    /// Fails unless this node may take the entries of this leader.
    pub(crate) fn check_leader(&self, vote: &Vote, note: &Note) -> Result<(), Response> {
        let following = self.rollbacks().findings().following(note, vote.leader_id().term);
        match following {
            Following::Accept => return Ok(()),
            Following::DiscardFirst => self.discard(),
            Following::Refuse => {}
        }
        Err(self.waits_for_election())
    }

    pub(crate) fn check_candidate(&self, note: Option<&Note>) -> Result<(), Response> {
        let may_vote = self.rollbacks().findings().may_vote_for(note);
        if may_vote { Ok(()) } else { Err(self.waits_for_election()) }
    }

    fn waits_for_election(&self) -> Response {
        Response::NotDone(format!(
            "{} went back, and waits for a leader that is elected without it",
            self.me()
        ))
    }

    /// The leader lacks entries that were applied here. Raft can't take them back, so this replica begins anew.
    pub(crate) async fn give_way(&self, vote: Vote, leaders: Generation) -> Response {
        let empty =
            AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        if !self.raft().append_entries(empty).await.is_ok_and(|answer| answer.is_ok()) {
            return Response::NotDone(format!("{} knows a later leader", self.me()));
        }
        self.rollbacks().end_generation(leaders.max(self.state().generation()), UnixMicros::MAX);
        self.discard();
        self.waits_for_election()
    }

    /// Stops the replica. In the background, since the leader may not wait for the answer.
    fn discard(&self) {
        let log = self.clone();
        tokio::spawn(async move {
            let Ok(_alone) = log.recovery_lock().try_lock() else { return };
            if let Err(error) = log.set_aside().await {
                tracing::error!(%error, "can't set aside this node's control log, which differs from the leader's");
            }
        });
    }

    async fn set_aside(&self) -> io::Result<()> {
        if self.stop_reason().is_some() {
            return Ok(());
        }
        let (file, backup) = (self.dir().join(SET_ASIDE), self.export());
        let why = format!(
            "it differed from the leader's after disks were put back to a snapshot, and is fetched anew at the next start; its state is in {}",
            file.display()
        );
        let write = move || {
            wire::durable::replace_private(&file, backup.to_json().map_err(io::Error::other)?.as_bytes())
        };
        tokio::task::spawn_blocking(write).await.map_err(io::Error::other)??;
        self.rollbacks().discard();
        self.rollbacks().save().await?;
        tracing::error!("the control log stops: {why}");
        self.withdraw(why).await;
        Ok(())
    }
}
