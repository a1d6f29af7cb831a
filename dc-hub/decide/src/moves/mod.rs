//! Decides when sites get another keeper. With an object store a wrong move costs nothing, so they move soon. A hub
//! without one has its rules in `without_store`.
//!
//! Every node watches all others, so that a new leader knows at once how long its predecessor has been gone. Only the leader
//! proposes. A node counts time only while it runs and hears a majority: its own pause or isolation says nothing about others.

#[cfg(test)]
mod tests;
mod without_store;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::control::{ControlCommand, ControlState, MoveReason, VaultMove};
use crate::ids::{NodeId, SiteId};
use crate::time::BootInstant;

/// How often every node is asked, and [`KeeperWatch::handle_tick`] is called.
pub const ASK_INTERVAL: Duration = Duration::from_millis(250);
/// A keeper loses its sites after this time without a sign that it works.
pub const MOVE_AFTER: Duration = Duration::from_secs(5);
/// Time for a node that has started to read the index.
const INDEX_TIMEOUT: Duration = Duration::from_secs(60);
/// A node that has answered within this time is up.
const UP_WITHIN: Duration = Duration::from_secs(2);
/// Of the time between two ticks, no more than this counts.
const TICK_MAX: Duration = Duration::from_millis(750);
/// Sites move for balance only between nodes that have worked this long, and one at a time.
const STEADY_AFTER: Duration = Duration::from_secs(600);
const BALANCE_INTERVAL: Duration = Duration::from_secs(10);

/// What a node says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFitness {
    /// Those of its vault and of its control log.
    pub disks_work: bool,
    pub index: IndexState,
}

/// How well a node knows what is in the store. The best is last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum IndexState {
    NotLoaded,
    /// It was loaded once.
    Stale,
    UpToDate,
}

/// The sites that a node has read so far, while it loads the store's index.
pub type ReadSites = BTreeMap<SiteId, IndexState>;

#[derive(Clone, Debug, Default)]
struct Watched {
    last: Option<NodeFitness>,
    /// `None` unless it is loading the index.
    read: Option<ReadSites>,
    silent_for: Duration,
    /// Since it last said that its disks work.
    missed_for: Duration,
    without_index_for: Duration,
    /// Without a fault of any kind.
    steady_for: Duration,
    /// The same, whatever it knows of a store.
    working_for: Duration,
}

impl Watched {
    fn fitness(&self) -> Option<NodeFitness> {
        self.last.filter(|_| self.silent_for < UP_WITHIN)
    }

    /// `None` unless it can take any site.
    fn index(&self) -> Option<IndexState> {
        let working = self.fitness().filter(|fitness| fitness.disks_work)?;
        Some(working.index).filter(|index| *index != IndexState::NotLoaded)
    }

    /// `None` unless it can take this site.
    fn index_of_site(&self, site: &SiteId) -> Option<IndexState> {
        self.index().or_else(|| self.loading()?.get(site).copied())
    }

    fn loading(&self) -> Option<&ReadSites> {
        self.read.as_ref().filter(|_| self.fitness().is_some_and(|fitness| fitness.disks_work))
    }

    fn fault(&self) -> Option<MoveReason> {
        match self.fitness() {
            None if self.missed_for >= MOVE_AFTER => Some(MoveReason::Silent),
            Some(_) if self.missed_for >= MOVE_AFTER => Some(MoveReason::DiskFailed),
            _ => (self.without_index_for >= INDEX_TIMEOUT).then_some(MoveReason::NoIndex),
        }
    }
}

/// What one node knows of all voters, itself among them.
#[derive(Clone, Debug)]
pub struct KeeperWatch {
    nodes: BTreeMap<NodeId, Watched>,
    ticked: BootInstant,
    balanced: BootInstant,
}

impl KeeperWatch {
    pub fn new(now: BootInstant) -> Self {
        Self { nodes: BTreeMap::new(), ticked: now, balanced: now }
    }

    pub fn handle_answer(&mut self, node: NodeId, fitness: NodeFitness) {
        let watched = self.nodes.entry(node).or_default();
        (watched.last, watched.silent_for) = (Some(fitness), Duration::ZERO);
        if fitness.disks_work {
            watched.missed_for = Duration::ZERO;
        }
        if fitness.index != IndexState::NotLoaded {
            watched.without_index_for = Duration::ZERO;
            watched.read = None;
        }
    }

    /// Whether the node is up, and should be asked which sites it has read.
    pub fn lacks_index(&self, node: NodeId) -> bool {
        let fitness = self.nodes.get(&node).and_then(Watched::fitness);
        fitness.is_some_and(|fitness| fitness.index == IndexState::NotLoaded)
    }

    /// `read` is `None` if the node can't open the store.
    pub fn handle_read_sites(&mut self, node: NodeId, read: Option<ReadSites>) {
        if self.lacks_index(node) {
            self.nodes.entry(node).or_default().read = read;
        }
    }

    pub fn handle_tick(&mut self, now: BootInstant, state: &ControlState) {
        let passed = now.since(std::mem::replace(&mut self.ticked, now)).min(TICK_MAX);
        let voters = state.membership().voters();
        self.nodes.retain(|node, _| voters.contains(node));
        let heard = self.nodes.iter().filter(|(_, watched)| watched.fitness().is_some());
        let hears_majority = state.membership().is_majority(&heard.map(|(node, _)| *node).collect());
        let counted =
            |before: Duration, goes_on: bool| if goes_on { before + passed } else { Duration::ZERO };
        for node in voters {
            let watched = self.nodes.entry(node).or_default();
            watched.silent_for += passed;
            watched.missed_for = counted(watched.missed_for, hears_majority);
            watched.without_index_for = counted(watched.without_index_for, hears_majority);
            watched.working_for = counted(watched.working_for, watched.works());
            let is_steady = watched.index() == Some(IndexState::UpToDate) || watched.loading().is_some();
            watched.steady_for = counted(watched.steady_for, is_steady);
        }
    }

    /// Whether it has been silent or without a working disk for a while, so that nobody should wait for it.
    pub fn is_failing(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|watched| watched.missed_for >= UP_WITHIN)
    }

    /// `None` unless the node is up and works, and has read the site's index in the store.
    pub fn index_of_site(&self, node: NodeId, site: &SiteId) -> Option<IndexState> {
        self.nodes.get(&node)?.index_of_site(site)
    }

    /// The nodes that should get a site: the best of those that can take it.
    pub fn successors(&self, state: &ControlState, site: &SiteId) -> BTreeSet<NodeId> {
        let rank = |node| Some((!state.is_draining(node), self.index_of_site(node, site)?));
        let best = state.full_voters().filter_map(rank).max();
        state.full_voters().filter(|node| best.is_some() && rank(*node) == best).collect()
    }

    /// What the leader proposes now. `unstored_since` gives [`VaultMove::unstored_since`] for a keeper and its site.
    pub fn poll_move(
        &mut self,
        state: &ControlState,
        unstored_since: impl Fn(NodeId, &SiteId) -> UnixMicros,
    ) -> Option<ControlCommand> {
        let failed = |node| self.off_failed_keeper(state, node);
        let Plan { from, sites, reason } = match state.full_voters().find_map(failed) {
            Some(plan) => plan,
            None if self.ticked.since(self.balanced) < BALANCE_INTERVAL => return None,
            None => {
                self.balanced = self.ticked;
                self.towards_balance(state)?
            }
        };
        let one = |(site, to): (&SiteId, NodeId)| {
            (site.clone(), VaultMove { to, unstored_since: unstored_since(from, site) })
        };
        Some(ControlCommand::MoveVaults { from, sites: sites.into_iter().map(one).collect(), reason })
    }

    /// The largest site first, each to the node that then has the fewest streams. Sites out of service move too, since their
    /// keeper expires their footage. A site that no other node has read stays until one has.
    fn off_failed_keeper<'a>(&self, state: &'a ControlState, from: NodeId) -> Option<Plan<'a>> {
        let reason = self.nodes.get(&from)?.fault()?;
        let mut kept: Vec<_> = state.sites().iter().filter(|(_, site)| site.vault == Some(from)).collect();
        if let Some(read) = self.nodes.get(&from)?.read.as_ref().filter(|_| reason == MoveReason::NoIndex) {
            kept.retain(|(name, _)| !read.contains_key(*name));
        }
        kept.first()?;
        kept.sort_by_key(|(_, site)| Reverse(site.streams()));
        let others = state.full_voters().filter(|node| *node != from);
        let mut loads: Vec<_> = others.map(|node| (state.streams_kept_by(node), node)).collect();
        let mut sites = Vec::new();
        for (name, site) in kept {
            let successors = self.successors(state, name);
            let able = loads.iter_mut().filter(|(_, node)| successors.contains(node));
            let Some((streams, node)) = able.min() else { continue };
            *streams += if site.revoked { 0 } else { site.streams() };
            sites.push((name, *node));
        }
        (!sites.is_empty()).then_some(Plan { from, sites, reason })
    }

    /// Each such move narrows the difference between two nodes, so they come to an end.
    fn towards_balance<'a>(&self, state: &'a ControlState) -> Option<Plan<'a>> {
        let is_steady = |node: &NodeId| {
            !state.is_draining(*node)
                && self.nodes.get(node).is_some_and(|watched| watched.steady_for >= STEADY_AFTER)
        };
        let loads: BTreeMap<_, _> =
            state.full_voters().filter(is_steady).map(|node| (node, state.streams_kept_by(node))).collect();
        let mut targets = Vec::from_iter(loads.iter().map(|(node, streams)| (*streams, *node)));
        targets.sort_unstable();
        targets.into_iter().find_map(|(least, to)| {
            let displaced = state.sites().iter().filter(|(_, site)| site.displaced && !site.revoked);
            let read =
                displaced.filter(|(name, _)| self.index_of_site(to, name) == Some(IndexState::UpToDate));
            let movable = read.filter_map(|(name, site)| {
                let (from, streams) = loads.get_key_value(&site.vault?)?;
                (least + site.streams() < *streams).then_some((*streams, name, *from))
            });
            let (_, site, from) = movable.max()?;
            Some(Plan { from, sites: vec![(site, to)], reason: MoveReason::Balance })
        })
    }
}

struct Plan<'a> {
    from: NodeId,
    sites: Vec<(&'a SiteId, NodeId)>,
    reason: MoveReason,
}
