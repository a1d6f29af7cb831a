//! What a node knows about who has gone back, and what each of them may do. Pure.

use std::collections::{BTreeMap, BTreeSet};

use decide::NodeId;
use decide::control::Membership;
use decide::epoch::Generation;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::disk_id::DiskId;
use crate::promises::{Mark, Promises};

/// Travels with every message between nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Note {
    /// The sender's, once it has checked what the receiver remembers of it.
    mark: Option<Mark>,
    /// The receiver's latest that the sender has seen.
    yours: Option<(DiskId, Mark)>,
    /// The sender's finding, until it has caught up.
    went_back: Option<u64>,
    /// When the sender learnt that the receiver went back.
    found: Option<Found>,
    /// The sender counts no majority without the nodes that went back.
    all_vote: bool,
    ended: Option<EndedGeneration>,
}

/// Every term above this one is elected without the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Found {
    finding: u64,
    term: u64,
}

/// A generation that may have lost committed entries, so that the next leader has to begin another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EndedGeneration {
    pub(crate) generation: Generation,
    /// The time of the last entry before those that may be lost.
    pub(crate) known_until: UnixMicros,
}

/// This node went back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Finding {
    /// Random.
    id: u64,
    /// It wrote to its log before it was found, so its entries may differ from others with the same term and index.
    has_acted: bool,
    /// It fetches the whole log anew.
    #[serde(default)]
    is_emptied: bool,
}

/// What outlives a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Kept {
    seen: BTreeMap<NodeId, (DiskId, Mark)>,
    pub(super) finding: Option<Finding>,
    pub(super) ended: Option<EndedGeneration>,
    /// The log is to be emptied at the next start.
    pub(super) discards: bool,
}

#[derive(Default)]
struct Peer {
    went_back: bool,
    found: Option<Found>,
}

/// What to do with a leader's entries.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Following {
    Accept,
    Refuse,
    DiscardFirst,
}

pub(crate) struct Findings {
    me: NodeId,
    disk: DiskId,
    pub(super) kept: Kept,
    /// The highest count of a lost mark, until the finding is on disk.
    pub(super) lost: Option<u64>,
    /// Whether the finding was made in this run, and not read from the disk.
    is_found_in_this_run: bool,
    /// This node's term when it was found, or at its start.
    own_term: u64,
    /// The term of a leader, elected since the finding, whose entries this node takes.
    follows: Option<u64>,
    /// Those that have sent a note in this run.
    peers: BTreeMap<NodeId, Peer>,
}

impl Findings {
    pub(super) fn new(me: NodeId, disk: DiskId, kept: Kept, own_term: u64) -> Self {
        let peers = BTreeMap::new();
        Self { me, disk, kept, lost: None, is_found_in_this_run: false, own_term, follows: None, peers }
    }

    pub(super) fn note_for(&self, node: NodeId, own: Option<Mark>, voters: &Membership) -> Note {
        let peer = self.peers.get(&node);
        Note {
            // It would replace the only evidence of a loss.
            mark: own.filter(|_| peer.is_some() && self.lost.is_none()),
            yours: self.kept.seen.get(&node).copied(),
            went_back: self.kept.finding.map(|finding| finding.id),
            found: peer.and_then(|peer| peer.found),
            all_vote: self.do_all_vote(voters),
            ended: self.kept.ended,
        }
    }

    /// `term` is this node's.
    pub(super) fn take_note(
        &mut self,
        (node, disk): (NodeId, DiskId),
        note: &Note,
        own: &Promises,
        term: u64,
        random: impl FnOnce() -> u64,
    ) {
        if let Some((_, mark)) = note.yours.filter(|(disk, mark)| *disk == self.disk && own.has_lost(*mark)) {
            self.lost = self.lost.max(Some(mark.count));
            self.find(own.has_own_run(), term, random);
        }
        if let Some(mark) = note.mark
            && self.kept.seen.get(&node).is_none_or(|known| known.0 != disk || known.1.count < mark.count)
        {
            self.kept.seen.insert(node, (disk, mark));
        }
        let peer = self.peers.entry(node).or_default();
        peer.went_back = note.went_back.is_some();
        if let Some(finding) = note.went_back.filter(|id| peer.found.is_none_or(|found| found.finding != *id))
        {
            peer.found = Some(Found { finding, term });
        }
        note.ended.into_iter().for_each(|ended| self.end(ended));
    }

    /// A finding from the disk is renewed, since a snapshot can bring back one that the others have dealt with already.
    fn find(&mut self, has_acted: bool, term: u64, random: impl FnOnce() -> u64) {
        let earlier = self.kept.finding;
        if earlier.is_some() && self.is_found_in_this_run {
            return;
        }
        let has_acted = has_acted || earlier.is_some_and(|finding| finding.has_acted);
        self.kept.finding = Some(Finding { id: random(), has_acted, is_emptied: self.is_emptied() });
        (self.own_term, self.follows, self.is_found_in_this_run) = (term, None, true);
    }

    pub(super) fn end(&mut self, ended: EndedGeneration) {
        let order = |one: &EndedGeneration| (one.generation, std::cmp::Reverse(one.known_until));
        self.kept.ended = self.kept.ended.into_iter().chain([ended]).max_by_key(order);
    }

    /// Without its entries, the node is like one that went back.
    pub(super) fn discard(&mut self, random: impl FnOnce() -> u64) {
        let id = self.kept.finding.map_or_else(random, |finding| finding.id);
        self.kept.finding = Some(Finding { id, has_acted: false, is_emptied: true });
        self.kept.discards = true;
    }

    /// Such a node must call no election, since it passes through earlier memberships, in which it may be the only voter.
    pub(crate) fn is_emptied(&self) -> bool {
        self.kept.finding.is_some_and(|finding| finding.is_emptied)
    }

    pub(crate) fn went_back(&self, node: NodeId) -> bool {
        match node == self.me {
            true => self.kept.finding.is_some(),
            false => self.peers.get(&node).is_some_and(|peer| peer.went_back),
        }
    }

    /// Whether no leader can be elected without nodes that went back.
    pub(super) fn do_all_vote(&self, voters: &Membership) -> bool {
        let all = voters.voters();
        let sound: BTreeSet<_> = all.iter().copied().filter(|node| !self.went_back(*node)).collect();
        sound.len() < all.len() && !voters.is_majority(&sound)
    }

    pub(crate) fn may_vote_for(&self, candidate: Option<&Note>) -> bool {
        !self.kept.discards && (!self.went_back(self.me) || candidate.is_some_and(|note| note.all_vote))
    }

    /// Whether a leader of this term was elected after all that this node knows of `node`, which may be itself.
    pub(crate) fn is_elected_since(&self, node: NodeId, term: u64) -> bool {
        let found = match node == self.me {
            true => Some(self.own_term),
            false => self.peers.get(&node).and_then(|peer| peer.found).map(|found| found.term),
        };
        !self.went_back(node) || found.is_some_and(|found| found < term)
    }

    pub(crate) fn following(&self, leader: &Note, term: u64) -> Following {
        let Some(finding) = self.kept.finding else { return Following::Accept };
        if !leader.found.is_some_and(|found| found.finding == finding.id && found.term < term) {
            return Following::Refuse;
        }
        // If all vote, the others may have nothing better.
        if finding.has_acted && !leader.all_vote && self.follows.is_none() {
            return Following::DiscardFirst;
        }
        if self.kept.discards { Following::Refuse } else { Following::Accept }
    }

    pub(crate) fn lead(&mut self, term: u64) {
        if self.own_term < term {
            self.follow(term);
        }
    }

    /// This node has accepted the leader of this term.
    pub(crate) fn follow(&mut self, term: u64) {
        self.follows.get_or_insert(term);
    }

    /// An entry of a leader's own term comes after all that was committed before. Returns whether that ends a finding.
    pub(crate) fn note_applied(&mut self, term: u64) -> bool {
        let is_settled = self.lost.is_none() && !self.kept.discards;
        let has_caught_up = is_settled && self.follows.is_some_and(|follows| follows <= term);
        self.kept.finding.take_if(|_| has_caught_up).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Node {
        findings: Findings,
        promises: Promises,
    }

    fn voters() -> Membership {
        Membership::of([1, 2, 3].map(NodeId))
    }

    fn node(id: u64) -> Node {
        let findings = Findings::new(NodeId(id), DiskId(id), Kept::default(), 0);
        Node { findings, promises: Promises::default() }
    }

    fn tell(from: &Node, to: &mut Node, term: u64) -> Note {
        let note = from.findings.note_for(to.findings.me, from.promises.latest(), &voters());
        to.findings.take_note((from.findings.me, from.findings.disk), &note, &to.promises, term, || 77);
        note
    }

    /// Node `id` promises something to the witness in term 4, and is put back.
    fn put_back(id: u64, witness: &mut Node) -> Node {
        let mut before = node(id);
        before.promises.add(|| id);
        tell(witness, &mut before, 4);
        tell(&before, witness, 4);
        node(id)
    }

    fn found(id: u64, witness: &mut Node) -> Node {
        let mut back = put_back(id, witness);
        tell(witness, &mut back, 2);
        tell(&back, witness, 4);
        back
    }

    #[test]
    fn a_node_that_went_back_takes_part_again_only_after_a_later_leader_has_caught_it_up() {
        let mut leader = node(1);
        let mut back = found(2, &mut leader);
        let note = tell(&leader, &mut back, 2);
        assert!(!back.findings.may_vote_for(Some(&note)) && !back.findings.may_vote_for(None));
        assert!(
            !leader.findings.is_elected_since(NodeId(2), 4) && leader.findings.is_elected_since(NodeId(2), 5)
        );
        assert_eq!(back.findings.following(&note, 4), Following::Refuse);
        assert_eq!(back.findings.following(&note, 5), Following::Accept);
        back.findings.lost = None;
        assert!(!back.findings.note_applied(9), "entries that it had before");
        back.findings.follow(5);
        assert!(!back.findings.note_applied(4) && back.findings.note_applied(5));
        assert!(back.findings.may_vote_for(None));
    }

    #[test]
    fn a_node_that_goes_back_to_a_time_when_it_was_catching_up_needs_another_election() {
        let mut leader = node(1);
        let mut back = found(2, &mut leader);
        back.findings.lost = None;
        let snapshot = back.findings.kept.clone();
        (0..2).for_each(|_| back.promises.add(|| 9));
        tell(&back, &mut leader, 5);
        assert!(leader.findings.is_elected_since(NodeId(2), 5));

        let findings = Findings::new(NodeId(2), DiskId(2), snapshot, 4);
        let mut again = Node { findings, promises: Promises::default() };
        let note = leader.findings.note_for(NodeId(2), None, &voters());
        again.findings.take_note((NodeId(1), DiskId(1)), &note, &again.promises, 4, || 78);
        tell(&again, &mut leader, 5);
        let note = tell(&leader, &mut again, 5);
        assert!(!leader.findings.is_elected_since(NodeId(2), 5));
        assert_eq!(again.findings.following(&note, 5), Following::Refuse);
        assert_eq!(again.findings.following(&note, 6), Following::Accept);
    }

    #[test]
    fn nodes_that_went_back_vote_only_if_there_is_no_majority_without_them() {
        let mut candidate = node(1);
        let mut first = found(2, &mut candidate);
        assert!(!candidate.findings.do_all_vote(&voters()));
        found(3, &mut candidate);
        let note = tell(&candidate, &mut first, 2);
        assert!(first.findings.may_vote_for(Some(&note)));
    }

    #[test]
    fn a_node_that_wrote_before_it_was_found_neither_hides_its_loss_nor_keeps_its_entries() {
        let mut witness = node(1);
        let mut back = put_back(2, &mut witness);
        (0..9).for_each(|_| back.promises.add(|| 8));
        tell(&back, &mut witness, 4);
        tell(&witness, &mut back, 4);
        assert!(back.findings.went_back(NodeId(2)));
        assert_eq!(tell(&back, &mut witness, 4).mark, None);
        let note = tell(&witness, &mut back, 4);
        assert_eq!(back.findings.following(&note, 5), Following::DiscardFirst);
    }
}
