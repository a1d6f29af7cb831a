//! The set of voters, or two sets while a change is in progress.
//!
//! The consensus log changes the voters by its own rules, so such changes are never refused here. A removed
//! node id that comes back counts as a configured voter, but its votes don't.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;

/// What a node stores. Both kinds vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeRole {
    Full,
    Witness,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// One set, or the old and the new one during a change.
    pub sets: Vec<BTreeSet<NodeId>>,
}

impl Membership {
    pub fn of(voters: impl IntoIterator<Item = NodeId>) -> Self {
        Self { sets: vec![voters.into_iter().collect()] }
    }

    /// Old and new at once.
    pub fn joint(old: impl IntoIterator<Item = NodeId>, new: impl IntoIterator<Item = NodeId>) -> Self {
        Self { sets: vec![old.into_iter().collect(), new.into_iter().collect()] }
    }

    /// Whether the node is in any set.
    pub fn contains(&self, node: NodeId) -> bool {
        self.sets.iter().any(|set| set.contains(&node))
    }

    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.sets.iter().flatten().copied().collect()
    }

    /// Counts the votes of `said` in each set.
    pub fn count(&self, said: &BTreeSet<NodeId>) -> Vec<VoteTally> {
        let tally =
            |set: &BTreeSet<NodeId>| VoteTally { said: set.intersection(said).count(), voters: set.len() };
        self.sets.iter().map(tally).collect()
    }

    /// Whether these nodes are a majority of the configured voters in every set.
    pub fn is_majority(&self, said: &BTreeSet<NodeId>) -> bool {
        !self.sets.is_empty() && self.count(said).iter().all(VoteTally::is_majority)
    }
}

/// A count in one set of voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteTally {
    pub said: usize,
    /// Number of configured voters, whether they are running or not.
    pub voters: usize,
}

impl VoteTally {
    pub fn is_majority(&self) -> bool {
        self.said * 2 > self.voters
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
        ids.into_iter().map(NodeId).collect()
    }

    #[test]
    fn neither_half_nor_an_empty_set_is_a_majority() {
        let four = Membership::of(nodes(1..=4));
        assert!(!four.is_majority(&nodes([1, 2])) && four.is_majority(&nodes([1, 2, 3])));
        assert!(!Membership::default().is_majority(&nodes([1, 2, 3])));
        assert!(!Membership::of([]).is_majority(&nodes([])), "an empty set has no majority");
    }

    #[test]
    fn joint_membership_needs_a_majority_of_both_sets() {
        let joint = Membership::joint(nodes([1, 2, 3]), nodes([3, 4, 5]));
        assert!(!joint.is_majority(&nodes([1, 2, 3])), "only the old set");
        assert!(!joint.is_majority(&nodes([3, 4, 5])), "only the new set");
        assert!(joint.is_majority(&nodes([1, 3, 4])));
    }

    #[test]
    fn non_members_do_not_count() {
        assert!(!Membership::of(nodes([1, 2, 3])).is_majority(&nodes([1, 8, 9])));
    }
}
