//! Asks every node how it is, and, on the leader, proposes what [`decide::moves`] decides.

use std::sync::Arc;
use std::time::Duration;

use cluster::boot;
use cluster::facts::keep_asking;
use cluster::relay::call;
use decide::NodeId;
use decide::control::{ControlCommand, ControlState, MoveReason};
use decide::moves::{ASK_INTERVAL, IndexState, NodeFitness, ReadSites};
use service::workers::Worker;
use wire::{SiteId, UnixMicros};

use super::{ANSWER_TIMEOUT, Keepers};

call!(pub(super) FITNESS = "keepers/fitness": () => NodeFitness, within ANSWER_TIMEOUT);
call!(pub(super) READ_SITES = "keepers/read-sites": () => Option<ReadSites>, within ANSWER_TIMEOUT);

/// How often a node that loads the store's index is asked which sites it has read.
const LOADING_ASK_INTERVAL: Duration = Duration::from_secs(1);
/// A node whose control log waits longer for its disk doesn't learn of decisions.
const WRITE_WAIT_MAX: Duration = Duration::from_secs(2);

pub(super) fn fitness(keepers: &Keepers, (): ()) -> Result<NodeFitness, String> {
    let _alone = keepers.checking_disks.try_lock_for(WRITE_WAIT_MAX).ok_or("its disk hangs")?;
    let (log, index) = (&keepers.log, keepers.keeping().index());
    let log_works = log.stopped().borrow().is_none() && log.waiting_write() <= WRITE_WAIT_MAX;
    Ok(NodeFitness { disks_work: log_works && keepers.vault.poisoned().is_none(), index })
}

/// [`decide::moves::KeeperWatch`] keeps the answers, since only time in which this node hears a majority makes them old.
pub(super) async fn watch(keepers: &Keepers) {
    let nodes = || {
        let state = keepers.log.state();
        keepers.watch.lock().handle_tick(boot(), &state);
        Vec::from_iter(state.membership().voters())
    };
    let ask = |node| async move {
        if let Ok(fitness) = keepers.relay.ask(node, FITNESS, &()).await {
            keepers.watch.lock().handle_answer(node, fitness);
        }
    };
    keep_asking(ASK_INTERVAL, nodes, ask).await;
}

pub(super) async fn watch_loading(keepers: &Keepers) {
    let nodes = || {
        let state = keepers.log.state();
        let watch = keepers.watch.lock();
        state.full_voters().filter(|node| watch.lacks_index(*node)).collect()
    };
    let ask = |node| async move {
        if let Ok(read) = keepers.relay.ask(node, READ_SITES, &()).await {
            keepers.watch.lock().handle_read_sites(node, read);
        }
    };
    keep_asking(LOADING_ASK_INTERVAL, nodes, ask).await;
}

pub(super) async fn propose(keepers: &Keepers, worker: &Worker) {
    while let Some(state) = next_turn(keepers, worker).await {
        let unstored_since = |node, site: &_| keepers.unstored_since(node, site).unwrap_or(UnixMicros(0));
        let command = keepers.watch.lock().poll_move(&state, unstored_since);
        carry_out(keepers, command).await;
    }
}

/// Watches and proposes in a hub without an object store. A single full node has nobody to watch.
pub(super) async fn without_store(keepers: &Keepers, worker: &Worker) {
    keepers.log.wait_for(|state| state.full_voters().count() > 1).await;
    let propose = async {
        while let Some(state) = next_turn(keepers, worker).await {
            let failed = keepers.watch.lock().failed_keeper(&state);
            let command = match failed {
                Some((node, reason)) => keepers.moves_off(&state, node, reason).await,
                None => keepers.watch.lock().poll_return(&state),
            };
            carry_out(keepers, command).await;
        }
    };
    tokio::join!(watch(keepers), propose);
}

/// Waits until this node leads, and a moment has passed. `None` if the control log has stopped.
async fn next_turn(keepers: &Keepers, worker: &Worker) -> Option<Arc<ControlState>> {
    worker.rest(ASK_INTERVAL).await;
    keepers.log.leadership().wait_for(|now| now.leader == Some(keepers.me)).await.ok()?;
    Some(keepers.log.state())
}

async fn carry_out(keepers: &Keepers, command: Option<ControlCommand>) {
    let Some(command) = command else { return };
    if !keepers.propose(command.clone()).await {
        return;
    }
    match command {
        ControlCommand::MoveVaults { from, sites, reason } => {
            let (node, why) = (keepers.name_of(from), reason.description());
            match reason {
                MoveReason::Balance => tracing::info!(node, "moving a site off a hub node that {why}"),
                _ => tracing::warn!(node, sites = sites.len(), "moving the sites of a hub node that {why}"),
            }
        }
        ControlCommand::MoveVault { site, to, .. } => {
            tracing::info!(%site, node = keepers.name_of(to), "moving a site back to the hub node that kept it");
        }
        _ => {}
    }
}

impl Keepers {
    /// How well a node knows what the store has of a site. `None` without a store, for a witness, for a node that doesn't work,
    /// and for one that hasn't read the site yet.
    pub fn index_of(&self, node: NodeId, site: &SiteId) -> Option<IndexState> {
        self.watch.lock().index_of_site(node, site)
    }

    /// A node that can play what the store has of a site, this one if possible.
    pub fn reader_of_store(&self, site: &SiteId) -> Option<NodeId> {
        let readers = self.log.state().full_voters().collect::<Vec<_>>().into_iter();
        let ranked = readers.filter_map(|node| Some((self.index_of(node, site)?, node == self.me, node)));
        ranked.max().map(|(.., node)| node)
    }

    /// Whether waiting for its answer would only hold up a site.
    pub(super) fn is_failing(&self, node: NodeId) -> bool {
        self.watch.lock().is_failing(node)
    }
}
