//! Where a case needs copies, and who makes them. Pure.

use std::collections::{BTreeMap, BTreeSet};

use decide::NodeId;
use decide::control::cases::CaseRecord;

/// On nodes, of a case that isn't in the object store.
const COPIES: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Up,
    Down,
    /// Its copies don't count.
    LongDown,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Node {
    pub(super) is_full: bool,
    pub(super) is_draining: bool,
    pub(super) presence: Presence,
}

/// The hub's members, as one of them sees them.
pub(super) struct Nodes {
    pub(super) all: BTreeMap<NodeId, Node>,
    /// The failure domains of the full nodes.
    pub(super) domains: BTreeMap<NodeId, String>,
    pub(super) has_store: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Risk {
    OneCopy,
    /// None that can be reached.
    NoCopy,
}

impl Node {
    fn is_up(&self) -> bool {
        self.presence == Presence::Up
    }

    fn keeps_cases(&self) -> bool {
        self.is_full && !self.is_draining && self.presence != Presence::LongDown
    }
}

impl Nodes {
    fn holders(&self, case: &CaseRecord) -> impl Iterator<Item = (NodeId, Node)> {
        case.holders.iter().filter_map(|id| Some((*id, *self.all.get(id)?)))
    }

    pub(super) fn can_have_two_copies(&self) -> bool {
        self.has_store || self.all.values().filter(|node| node.is_full).count() >= COPIES
    }

    pub(super) fn first_full(&self) -> Option<NodeId> {
        self.all.iter().find(|(_, node)| node.is_full && node.is_up()).map(|(id, _)| *id)
    }

    /// The holder that makes the next copy. One that is being drained goes first, so that it can say what it waits for.
    pub(super) fn copier(&self, case: &CaseRecord) -> Option<NodeId> {
        let up = self.holders(case).filter(|(_, node)| node.is_up());
        up.min_by_key(|(id, node)| (!node.is_full, !node.is_draining, *id)).map(|(id, _)| id)
    }

    pub(super) fn wants_upload(&self, case: &CaseRecord) -> bool {
        self.has_store && !case.is_stored
    }

    /// Two copies in one failure domain get a third in another, if a node there can take it.
    pub(super) fn wants_node(&self, case: &CaseRecord) -> bool {
        !case.is_stored && (self.keeping(case).count() < COPIES || !self.takers(case).is_empty())
    }

    /// The holders whose copies count.
    fn keeping(&self, case: &CaseRecord) -> impl Iterator<Item = NodeId> {
        self.holders(case).filter(|(_, node)| node.keeps_cases()).map(|(id, _)| id)
    }

    /// The nodes whose copy would make the case safer, in the order in which to try them: those in another failure domain first.
    /// Otherwise it varies, so that cases spread.
    pub(super) fn takers(&self, case: &CaseRecord) -> Vec<NodeId> {
        let domain = |id: &NodeId| self.domains.get(id).ok_or(*id);
        let has_copies = BTreeSet::from_iter(self.keeping(case).map(|id| domain(&id)));
        let lacks_copies = self.keeping(case).count() < COPIES;
        let helps =
            |id: &NodeId| lacks_copies || (has_copies.len() < COPIES && !has_copies.contains(&domain(id)));
        let can_take = |(id, node): &(&NodeId, &Node)| {
            node.keeps_cases() && node.is_up() && !case.holders.contains(id) && helps(id)
        };
        let mut takers: Vec<_> = self.all.iter().filter(can_take).map(|(id, _)| *id).collect();
        let first = case.bytes() % takers.len().max(1) as u64;
        takers.rotate_left(first as usize);
        takers.sort_by_key(|id| has_copies.contains(&domain(id)));
        takers
    }

    pub(super) fn risk(&self, case: &CaseRecord) -> Option<Risk> {
        let copies = self.holders(case).filter(|(_, node)| node.presence != Presence::LongDown).count();
        match () {
            () if case.is_stored => None,
            () if self.copier(case).is_none() => Some(Risk::NoCopy),
            () if copies < COPIES && !case.is_new && self.can_have_two_copies() => Some(Risk::OneCopy),
            () => None,
        }
    }

    /// Whether a drain of `node` has to wait: until the case is as safe without it as the other nodes can make it.
    pub(super) fn needs(&self, case: &CaseRecord, node: NodeId) -> bool {
        let is_elsewhere =
            self.holders(case).any(|(id, other)| id != node && other.keeps_cases() && other.is_up());
        let can_be_safer = self.wants_node(case) && !self.takers(case).is_empty();
        case.holders.contains(&node) && !case.is_stored && (!is_elsewhere || can_be_safer)
    }

    /// A copy on a node that is down may be lost already.
    pub(super) fn is_only_on(&self, case: &CaseRecord, node: NodeId) -> bool {
        let is_elsewhere = self.holders(case).any(|(id, other)| id != node && other.is_up());
        case.holders.contains(&node) && !case.is_stored && !is_elsewhere
    }

    /// Whom `me`, which lacks the files, asks for them: the holders, and if it can't read the store, the nodes that can.
    pub(super) fn servers(&self, case: &CaseRecord, me: NodeId, reads_store: bool) -> Vec<NodeId> {
        let (holders, others): (Vec<_>, Vec<_>) = (self.all.iter())
            .filter(|(id, node)| **id != me && node.is_up())
            .partition(|(id, _)| case.holders.contains(id));
        let readers = others.into_iter().filter(|(_, node)| node.is_full && case.is_stored && !reads_store);
        holders.into_iter().chain(readers).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use wire::SiteId;

    use super::*;

    /// A letter for each node from 1 on: up, down, long down, emptied or witness.
    fn nodes(letters: &str) -> Nodes {
        let node = |letter| Node {
            is_full: letter != 'w',
            is_draining: letter == 'e',
            presence: match letter {
                'd' => Presence::Down,
                'l' => Presence::LongDown,
                _ => Presence::Up,
            },
        };
        Nodes {
            all: (1..).map(NodeId).zip(letters.chars().map(node)).collect(),
            domains: BTreeMap::new(),
            has_store: false,
        }
    }

    fn on(holders: &[u64]) -> CaseRecord {
        CaseRecord::new(
            SiteId::new("shop-1").unwrap(),
            NodeId(1),
            holders.iter().copied().map(NodeId).collect(),
        )
    }

    #[test]
    fn a_holder_is_replaced_once_it_is_removed_drained_or_down_for_long() {
        for (letters, holders, takers) in [
            ("uuu", &[1, 2][..], &[][..]),
            ("udu", &[1, 2], &[]),
            ("ulu", &[1, 2], &[3]),
            ("ueu", &[1, 2], &[3]),
            ("uuw", &[1, 9], &[2]),
            ("wuu", &[1, 2], &[3]),
        ] {
            let (nodes, case) = (nodes(letters), on(holders));
            let wanted = nodes.takers(&case).into_iter().filter(|_| nodes.wants_node(&case));
            assert_eq!(Vec::from_iter(wanted.map(|node| node.0)), takers, "{letters}");
        }
    }

    #[test]
    fn a_case_gets_a_copy_in_another_domain() {
        let takers = |letters, domains: &str, holders: &[u64]| {
            let domains = (1..).map(NodeId).zip(domains.chars().map(String::from)).collect();
            let (nodes, case) = (Nodes { domains, ..nodes(letters) }, on(holders));
            let wanted = nodes.takers(&case).into_iter().filter(|_| nodes.wants_node(&case));
            Vec::from_iter(wanted.map(|node| node.0))
        };
        assert_eq!(takers("uuu", "aab", &[1]), [3, 2]);
        assert_eq!(takers("uud", "aab", &[1]), [2], "a second copy doesn't wait for that");
        assert_eq!(takers("uuuu", "aaba", &[1, 2]), [3]);
        for (letters, domains, holders) in
            [("uuu", "aab", [1, 3]), ("uuu", "aaa", [1, 2]), ("uud", "aab", [1, 2])]
        {
            assert_eq!(takers(letters, domains, &holders), [0; 0], "{letters} in {domains}");
        }
    }

    #[test]
    fn a_case_is_at_risk_unless_it_is_stored_or_on_two_nodes_or_the_hub_has_no_second_place() {
        let risk = |letters, holders: &[u64]| nodes(letters).risk(&on(holders));
        assert_eq!([risk("uuu", &[1, 3]), risk("uww", &[1])], [None, None]);
        assert_eq!([risk("uuu", &[1, 9]), risk("ulw", &[1, 2])], [Some(Risk::OneCopy); 2]);
        assert_eq!([risk("udd", &[2, 3]), risk("u", &[])], [Some(Risk::NoCopy); 2]);
        let with_store = Nodes { has_store: true, ..nodes("u") };
        assert_eq!(with_store.risk(&on(&[1])), Some(Risk::OneCopy));
        assert_eq!(with_store.risk(&CaseRecord { is_stored: true, ..on(&[]) }), None);
    }

    #[test]
    fn a_drain_waits_for_every_copy_that_can_be_made_and_for_one_that_is_up() {
        let waits = |letters, holders: &[u64]| nodes(letters).needs(&on(holders), NodeId(1));
        assert!(
            waits("euu", &[1]) && waits("euu", &[1, 2]) && waits("edw", &[1, 2]) && waits("eew", &[1, 2])
        );
        assert!(!waits("euu", &[1, 2, 3]) && !waits("euw", &[1, 2]) && !waits("euu", &[2]));
    }

    #[test]
    fn a_witness_asks_the_holders_and_then_whoever_reads_the_store() {
        let case = CaseRecord { is_stored: true, ..on(&[3, 4]) };
        assert_eq!(nodes("wuud").servers(&case, NodeId(1), false), [NodeId(3), NodeId(2)]);
        assert_eq!(nodes("uuud").servers(&case, NodeId(1), true), [NodeId(3)]);
    }
}
