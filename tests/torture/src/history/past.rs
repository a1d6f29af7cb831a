//! What the machines of a history have been through.

use std::collections::{BTreeMap, BTreeSet};

use testbed::rig::Replica;

use super::model::{Period, Time};
use super::plan::{Machine, SITES};

/// The copies to which machines can go back, each with its time.
#[derive(Default)]
pub(super) struct Past {
    pub(super) snapshots: BTreeMap<Machine, Time>,
    pub(super) backup: Option<Time>,
    /// When each machine last had a fault or was switched off.
    pub(super) troubles: BTreeMap<Machine, Time>,
    /// When each site whose clock is wrong has first booted with it.
    pub(super) wrong_boots: BTreeMap<usize, Time>,
    /// When a node last went back, and the earliest time to which one did.
    pub(super) node_went_back: Option<(Time, Time)>,
    /// The control log may have gone back, so the hub may want a review and suspend deletion.
    pub(super) may_be_restored: bool,
    /// The sites whose lines an operator may have accepted as too thin.
    pub(super) accepted_lines: BTreeSet<usize>,
    /// A rebuilt node has a configuration of its own making.
    pub(super) is_rebuilt: bool,
    /// The store's replica, with the segments of each site that it certainly has.
    pub(super) replica: Option<(Replica, [Vec<Period>; SITES])>,
    /// When the store last burned or failed over.
    pub(super) store_lost_at: Option<Time>,
    /// A check has shown that the objects which the hub reports as lost were lost with the store.
    pub(super) are_lost_objects_explained: bool,
    /// While the store may be refilled: from when on the hub must know of its loss.
    pub(super) store_loss_known_from: Option<Time>,
}

impl Past {
    pub(super) fn note_trouble(&mut self, machine: Machine) {
        self.troubles.insert(machine, wire::clock::wall().0);
    }

    pub(super) fn is_calm_since(&self, time: Time) -> bool {
        self.troubles.values().all(|at| *at <= time)
    }

    /// They are of ids that the hub no longer has.
    pub(super) fn drop_snapshots_of_nodes(&mut self) {
        self.snapshots.retain(|machine, _| matches!(machine, Machine::Site(_)));
    }
}
