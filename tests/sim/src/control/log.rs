//! A model of the control log: one sequence of committed entries, and a leader.
//!
//! As with a real log, followers may apply late, any prefix of a lost leader's pending proposals may commit, a paused
//! or partitioned leader may not know that it was replaced, and membership changes use joint consensus. Committed
//! entries are never lost, and each term has at most one leader. Elections take realistic time.

use std::collections::BTreeSet;

use decide::NodeId;
use decide::control::{ControlCommand, Membership};
use wire::UnixMicros;

use crate::event::Event;
use crate::indices::HubIx;
use crate::reach::State;
use crate::state::control::Entry;
use crate::time::ms;
use crate::world::World;

impl World {
    /// Whether both nodes are running and can reach each other.
    fn can_communicate(&self, a: HubIx, b: HubIx) -> bool {
        let (a, b) = (self.hub_node(a), self.hub_node(b));
        let awake = |node| self.stage.node(node).up && !self.stage.node(node).paused;
        awake(a) && awake(b) && (a == b || self.stage.net.flows(a, b))
    }

    /// Whether `hub` is a voter and reaches a majority of every voter set.
    fn can_lead(&self, hub: HubIx) -> bool {
        let reached: BTreeSet<NodeId> =
            self.hub_ixs().filter(|other| self.can_communicate(hub, *other)).map(HubIx::id).collect();
        self.log.membership.contains(hub.id()) && self.log.membership.is_majority(&reached)
    }

    /// Whether `hub` is a voter and reaches a quorum.
    pub fn leads(&self, hub: HubIx) -> bool {
        self.can_lead(hub)
    }

    /// Starts replacing a random voter with a node that has never voted, if there is one, through joint consensus.
    pub fn replace_voter(&mut self) {
        let [voters] = self.log.membership.sets.as_slice() else { return };
        let fresh = self.hub_ixs().map(HubIx::id).find(|id| !self.voted.contains(id));
        let (Some(fresh), true) = (fresh, self.log.leader.is_some()) else { return };
        let gone = self.stage.chance.log.below(voters.len());
        let new = voters.iter().copied().enumerate().filter(|(index, _)| *index != gone).map(|(_, id)| id);
        let new: BTreeSet<NodeId> = new.chain([fresh]).collect();
        self.voted.insert(fresh);
        let joint = Membership::joint(voters.iter().copied(), new);
        self.propose_directly(ControlCommand::Membership(joint));
        let wait = self.stage.chance.log.span(ms(500), ms(20_000));
        self.stage.after(wait, Event::LeaveJoint);
    }

    /// Proposes leaving joint consensus, and retries until that commits.
    pub fn leave_joint(&mut self) {
        if let [_, new] = self.log.membership.sets.as_slice() {
            let new = Membership::of(new.iter().copied());
            self.propose_directly(ControlCommand::Membership(new));
            self.stage.after(ms(5_000), Event::LeaveJoint);
        }
    }

    /// Re-evaluates leadership and replication after a change in liveness or connectivity.
    pub fn reconcile_log(&mut self) {
        let viable = self.log.leader.is_some_and(|leader| self.can_lead(leader));
        if !viable && !self.log.electing {
            self.log.electing = true;
            let wait = self.stage.chance.log.span(ms(1_500), ms(3_000));
            self.stage.after(wait, Event::Elect { forced: false });
        }
        if viable && !self.log.in_flight.is_empty() {
            let wait = self.stage.chance.log.span(ms(2), ms(30));
            self.stage.after(wait, Event::Commitment { term: self.log.term });
        }
        self.deliver();
        for hub in self.hub_ixs() {
            let stale = self.hubs[hub.index()].leader_term.is_some_and(|term| term < self.log.term);
            let leader = self.log.leader;
            if stale && leader.is_some_and(|leader| self.can_communicate(hub, leader)) {
                let wait = self.stage.chance.log.span(ms(1), ms(50));
                self.stage.after(wait, Event::Depose { hub, term: self.log.term });
            } else if self.hubs[hub.index()].leader_term.is_some() && !self.can_lead(hub) {
                let wait = self.stage.chance.log.span(ms(3_000), ms(6_000));
                self.stage.after(wait, Event::QuorumLost { hub });
            }
        }
    }

    /// Runs an election. Unless `forced`, does nothing while the leader has a quorum.
    pub fn elect(&mut self, forced: bool) {
        self.log.electing = false;
        let leader = self.log.leader;
        if !forced && leader.is_some_and(|leader| self.can_lead(leader)) {
            return;
        }
        let able: Vec<HubIx> = self.hub_ixs().filter(|hub| self.can_lead(*hub)).collect();
        let others: Vec<HubIx> = able.iter().copied().filter(|hub| Some(*hub) != leader).collect();
        let candidates = if others.is_empty() { able } else { others };
        if candidates.is_empty() {
            self.log.leader = None;
            return; // retried when a node or link recovers
        }
        let elected = *self.stage.chance.log.pick(&candidates);
        // An arbitrary prefix of the pending proposals survives.
        let kept = self.stage.chance.log.below(self.log.in_flight.len() + 1);
        self.stage.reach.note_if(!self.log.in_flight.is_empty(), State::OutcomeUnknown);
        let lost: Vec<_> = self.log.in_flight.drain(..).collect();
        let open_round = lost.iter().any(|entry| matches!(entry.command, Some(ControlCommand::Verdict(_))));
        self.stage.reach.note_if(open_round || self.any_round_open(), State::LeaderLostInRound);
        for entry in lost.into_iter().take(kept) {
            self.append(entry);
        }
        self.log.term += 1;
        self.log.leader = Some(elected);
        self.log.busy_until = self.stage.now;
        let term = self.log.term;
        self.stage.log_key_event(|| format!("h{} leads term {term}", elected.0));
        let time = self.wall_of(elected);
        self.append(Entry { term, time, command: None });
        self.reconcile_log();
    }

    /// Forwards a proposal to the leader. Drops it if no leader is reachable.
    pub fn propose(&mut self, from: HubIx, command: ControlCommand) {
        let Some(leader) = self.log.leader.filter(|leader| self.can_communicate(from, *leader)) else {
            return;
        };
        let (a, b) = (self.hub_node(from), self.hub_node(leader));
        let wait = self.stage.net.delay(a, b);
        self.propose_again(&command);
        let proposal = Box::new((leader, command));
        self.stage.after(wait, Event::Proposed { proposal });
    }

    /// Accepts a proposal, provided `leader` is still the leader.
    pub fn proposal_arrives(&mut self, leader: HubIx, command: ControlCommand) {
        if self.log.leader != Some(leader) {
            return;
        }
        let entry = Entry { term: self.log.term, time: self.wall_of(leader), command: Some(command) };
        self.log.in_flight.push_back(entry);
        let wait = self.stage.chance.log.span(ms(3), ms(25));
        self.log.busy_until = (self.stage.now + wait).max(self.log.busy_until);
        let term = self.log.term;
        self.stage.queue.put(self.log.busy_until, Event::Commitment { term });
    }

    /// Commits the oldest pending proposal if the leader has a quorum.
    pub fn commit_next_proposal(&mut self, term: u64) {
        let leads = self.log.leader.is_some_and(|leader| self.can_lead(leader));
        if term == self.log.term && leads {
            if let Some(entry) = self.log.in_flight.pop_front() {
                self.append(entry);
            }
            self.deliver();
        }
    }

    fn append(&mut self, entry: Entry) {
        if let Some(ControlCommand::Membership(membership)) = &entry.command {
            self.log.membership = membership.clone();
        }
        self.log.entries.push(entry);
    }

    /// Sends committed entries to every lagging node that the leader can reach.
    fn deliver(&mut self) {
        let Some(leader) = self.log.leader else { return };
        let end = self.log.entries.len();
        for hub in self.hub_ixs() {
            let state = &self.hubs[hub.index()];
            if state.applied < end && state.delivered < end && self.can_communicate(hub, leader) {
                let (a, b) = (self.hub_node(leader), self.hub_node(hub));
                let late = self.stage.chance.log.permille(self.stage.params.late_permille);
                let lag = if late { self.stage.chance.log.span(ms(50), ms(3_000)) } else { ms(0) };
                self.stage.reach.note_if(late, State::LateFollower);
                let wait = self.stage.net.delay(a, b) + lag;
                self.hubs[hub.index()].delivered = end;
                let incarnation = self.stage.node(b).incarnation;
                self.stage.after(wait, Event::Apply { hub, incarnation, end });
            }
        }
    }

    pub fn hub_ixs(&self) -> impl Iterator<Item = HubIx> + use<> {
        (0..u8::try_from(self.hubs.len()).unwrap_or(u8::MAX)).map(HubIx)
    }

    fn wall_of(&self, hub: HubIx) -> UnixMicros {
        self.stage.node(self.hub_node(hub)).clock.wall(self.stage.now)
    }
}
