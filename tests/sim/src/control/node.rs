//! Drives one hub node's cores: feeds them events and executes their outputs.

use decide::control::{ControlCommand, ControlState};
use decide::quorum::{HeartbeatGossip, QuorumAction, QuorumNode};
use decide::standby::{CameraReachability, StandbyRunner};
use decide::witness::LivenessChallenger;
use decide::{BootInstant, Term};

use crate::event::Event;
use crate::indices::{HubIx, NodeIx, SiteIx};
use crate::reach::State as Reached;
use crate::time::{Time, micros};
use crate::world::World;

impl World {
    pub fn hub_node(&self, hub: HubIx) -> NodeIx {
        NodeIx::at(self.stage.params.sites + hub.index())
    }

    /// The hub node that runs on `node`, if any.
    pub fn hub_of(&self, node: NodeIx) -> Option<HubIx> {
        let index = node.index().checked_sub(self.stage.params.sites)?;
        Some(HubIx(u8::try_from(index).unwrap_or(u8::MAX)))
    }

    /// The site whose agent runs on `node`, if any.
    pub fn site_at(&self, node: NodeIx) -> Option<SiteIx> {
        (node.index() < self.sites.len()).then_some(SiteIx(node.0))
    }

    /// Reads a machine's boot clock.
    pub fn boot(&self, node: NodeIx) -> BootInstant {
        BootInstant(micros(self.stage.node(node).clock.boot(self.stage.now)))
    }

    /// Starts a hub node with fresh cores that know only the applied state.
    pub fn start_hub(&mut self, hub: HubIx) {
        let node = self.hub_node(hub);
        let now = self.boot(node);
        let seed = self.stage.chance.hub.seed();
        let gateway_line = self.gateway_line();
        let names = &self.names;
        let host = names.hosts[hub.index()].clone();
        let (settings, rules) =
            (self.stage.params.runner.clone(), crate::mutant::Mutant::rules(self.stage.mutant));
        let state = &mut self.hubs[hub.index()];
        let runner = |site: &decide::SiteId| {
            StandbyRunner::new(site.clone(), host.clone(), settings.clone()).with_injected_bug(rules)
        };
        let break_after = self.stage.params.probe_every * 2;
        let prober = |site: &decide::SiteId| match gateway_line.clone() {
            Some(line) => {
                CameraReachability::new(site.clone(), host.clone(), line, break_after).through_gateway()
            }
            None => CameraReachability::new(site.clone(), host.clone(), names.path.clone(), break_after),
        };
        state.runners = names.sites.iter().map(runner).collect();
        state.probers = names.sites.iter().map(prober).collect();
        state.probing = vec![false; names.sites.len()];
        state.challengers = vec![LivenessChallenger::default(); names.sites.len()];
        state.delivered = state.applied;
        state.wake = Time::NEVER;
        let mut core = QuorumNode::new(hub.id(), self.stage.params.settings.clone(), now, seed);
        core.handle_applied(now, &state.state, &[]);
        state.core = Some(core);
        if gateway_line.is_some() {
            self.site_ixs().for_each(|site| self.challenge(hub, site));
        }
        self.follow_log(hub);
        self.drain(hub);
    }

    pub fn stop_hub(&mut self, hub: HubIx) {
        let host = &self.names.hosts[hub.index()];
        let state = &self.hubs[hub.index()];
        let in_failback = state.state.sites().values().any(
            |site| matches!(&site.authority, decide::authority::AuthorityState::Failback { host: there, .. } if there == host),
        );
        self.stage.reach.note_if(in_failback, Reached::StandbyDeadInFailback);
        let state = &mut self.hubs[hub.index()];
        state.core = None;
        state.leader_term = None;
        state.wake = Time::NEVER;
        if self.log.leader == Some(hub) {
            self.log.leader = None; // even a quick restart needs a new election
        }
    }

    /// Calls `act` on the node's core, if it is running, and executes the outputs.
    pub fn with_core(&mut self, hub: HubIx, act: impl FnOnce(&mut QuorumNode, BootInstant, &ControlState)) {
        let (now, lag) = (self.boot(self.hub_node(hub)), self.stage.node(self.hub_node(hub)).lag);
        let state = &mut self.hubs[hub.index()];
        let Some(core) = &mut state.core else { return };
        if !lag.is_zero() {
            core.handle_lateness(now);
        }
        act(core, now, &state.state);
        self.drain(hub);
    }

    fn drain(&mut self, hub: HubIx) {
        while let Some(output) = self.hubs[hub.index()].core.as_mut().and_then(QuorumNode::poll_output) {
            match output {
                QuorumAction::Propose(command) => self.propose(hub, command),
                QuorumAction::Hint(hint) => {
                    let Some(leader) = self.log.leader else { continue };
                    let (a, b) = (self.hub_node(hub), self.hub_node(leader));
                    let [Some(delay), _] = self.stage.net.datagram(a, b, false) else { continue };
                    self.stage.after(delay, Event::Hint { to: leader, from: hub, hint: Box::new(hint) });
                }
                QuorumAction::Gossip { to, gossip } => self.send_gossip(hub, to.map(HubIx::of), &gossip),
                QuorumAction::VerdictChanged(report) => {
                    self.stage.log(|| format!("h{} reads {}: {:?}", hub.0, report.site, report.verdict));
                }
            }
        }
        self.wake_later(hub);
    }

    fn send_gossip(&mut self, from: HubIx, to: Option<HubIx>, gossip: &HeartbeatGossip) {
        for other in self.hub_ixs().filter(|other| *other != from && to.is_none_or(|to| to == *other)) {
            let (a, b) = (self.hub_node(from), self.hub_node(other));
            if let [Some(delay), _] = self.stage.net.datagram(a, b, false) {
                let gossip = Box::new(gossip.clone());
                self.stage.after(delay, Event::Gossip { to: other, from, gossip });
            }
        }
    }

    /// Schedules the core's next timeout.
    fn wake_later(&mut self, hub: HubIx) {
        let node = self.hub_node(hub);
        let state = &mut self.hubs[hub.index()];
        let Some(core) = &state.core else { return };
        let machine = &self.stage.nodes[node.index()];
        let at = machine.clock.when(std::time::Duration::from_micros(core.poll_timeout().0));
        let at = at.max(self.stage.now);
        if at < state.wake {
            state.wake = at;
            self.stage.queue.put(at, Event::Wake { hub, incarnation: machine.incarnation });
        }
    }

    /// Fires the core's timer, unless it has been rescheduled.
    pub fn core_timer_fires(&mut self, hub: HubIx) {
        if self.stage.now < self.hubs[hub.index()].wake {
            return;
        }
        self.hubs[hub.index()].wake = Time::NEVER;
        self.with_core(hub, |core, now, state| core.handle_timeout(now, state));
    }

    /// Applies committed entries up to `end`.
    pub fn apply_log(&mut self, hub: HubIx, end: usize) {
        while self.hubs[hub.index()].applied < end {
            self.apply_next(hub);
        }
        self.follow_log(hub);
        self.reconcile_log();
    }

    fn apply_next(&mut self, hub: HubIx) {
        let index = self.hubs[hub.index()].applied;
        self.hubs[hub.index()].applied += 1;
        let entry = self.log.entries[index].clone();
        let Some(command) = &entry.command else {
            return self.term_begins(hub, entry.term);
        };
        let stamp = decide::control::LogPosition {
            index: index as u64 + 1,
            term: Term(entry.term),
            time: entry.time,
        };
        let state = &mut self.hubs[hub.index()].state;
        let applied = state.apply(stamp, command);
        self.note_applied(hub, index, &entry, &applied);
        let events = applied.unwrap_or_default();
        self.with_core(hub, |core, now, state| core.handle_applied(now, state, &events));
    }

    /// Handles a term's first entry: the new leader starts acting, and the old one steps down.
    fn term_begins(&mut self, hub: HubIx, term: u64) {
        let leads = self.log.leader == Some(hub) && self.log.term == term;
        self.hubs[hub.index()].leader_term = leads.then_some(term);
        self.with_core(hub, |core, now, _| core.handle_leadership(now, leads.then_some(Term(term))));
    }

    /// Makes a former leader step down on seeing a newer term.
    pub fn step_down(&mut self, hub: HubIx, term: u64) {
        let state = &mut self.hubs[hub.index()];
        if state.leader_term.is_some_and(|leader_term| leader_term < term) {
            state.leader_term = None;
            self.with_core(hub, |core, now, _| core.handle_leadership(now, None));
        }
    }

    /// Makes a leader step down if it still has no quorum.
    pub fn quorum_lost(&mut self, hub: HubIx) {
        let reaches = self.log.leader == Some(hub) && self.leads(hub);
        if reaches || self.hubs[hub.index()].leader_term.take().is_none() {
            return;
        }
        self.with_core(hub, |core, now, _| core.handle_leadership(now, None));
        if self.log.leader == Some(hub) {
            self.log.leader = None; // needs a new election even if the quorum returns
            self.reconcile_log();
        }
    }

    /// Whether any node's state has an open round.
    pub fn any_round_open(&self) -> bool {
        self.hubs.iter().any(|hub| hub.state.sites().values().any(|site| site.round.is_some()))
    }

    /// The state of the node that has applied most.
    pub fn newest_state(&self) -> &ControlState {
        let newest = self.hubs.iter().max_by_key(|hub| hub.applied);
        newest.map_or_else(|| unreachable!("there is at least one hub node"), |hub| &hub.state)
    }

    /// Proposes a command directly to the leader, bypassing the cores and the network.
    pub fn propose_directly(&mut self, command: ControlCommand) {
        if let Some(leader) = self.log.leader {
            self.proposal_arrives(leader, command);
        }
    }

    pub fn site_ixs(&self) -> impl Iterator<Item = SiteIx> + use<> {
        (0..u8::try_from(self.sites.len()).unwrap_or(u8::MAX)).map(SiteIx)
    }
}
