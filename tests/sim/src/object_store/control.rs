//! The control log: moves of sites, approvals to delete, and holds.

use std::sync::Arc;
use std::time::Duration;

use decide::BootInstant;
use decide::control::storage::{NodeRetention, StorageCommand};
use decide::control::{CommandRefusal, ControlCommand, ControlEvent, HoldId, HoldSpec, LogPosition};
use decide::epoch::Term;
use decide::moves::{IndexState, NodeFitness};
use wire::UnixMicros;

use super::event::{Job, NodeEvent, Plan, Process, Step};
use super::world::{Health, NODES, PromisedHold, SITES, StoreWorld, node_id};
use crate::mutant::Mutant;
use crate::params::Params;
use crate::reach::State;
use crate::time::secs;

/// The index of an entry, and what it has caused.
type Committed = (u64, Vec<ControlEvent>);

impl StoreWorld {
    pub(super) fn set_up(&mut self, seed: u64) {
        let params = Params { hubs: NODES, voters: NODES, ..Params::of(seed) };
        let mut commands = crate::control::setup::commands(&params, &self.names);
        let retention =
            NodeRetention { age_max: Some(self.retention), age_min: Duration::ZERO, bytes_max: None };
        commands.push(ControlCommand::Storage(StorageCommand::SetRetention { node: node_id(0), retention }));
        for command in commands {
            if let Err(refusal) = self.commit(&command) {
                unreachable!("{command:?} is refused: {refusal}");
            }
        }
        self.nodes.iter_mut().for_each(|node| node.state = self.log.clone());
        (0..SITES).for_each(|site| self.restart_site(site));
    }

    fn commit(&mut self, command: &ControlCommand) -> Result<Committed, CommandRefusal> {
        let time = self.leader().map_or(self.wall(), |leader| self.clock_of(leader));
        let at = LogPosition { index: self.new_id(), term: Term(1), time };
        Ok((at.index, Arc::make_mut(&mut self.log).apply(at, command)?))
    }

    /// The first node of a majority.
    pub(super) fn leader(&self) -> Option<usize> {
        let mut well = (0..NODES).filter(|node| self.nodes[*node].health == Health::Well);
        well.next().filter(|_| well.count() + 1 > NODES / 2)
    }

    pub(super) fn tick_control(&mut self) {
        for me in 0..NODES {
            if self.nodes[me].is_running() {
                self.watch_keepers(me);
            }
        }
        let Some(leader) = self.leader() else { return };
        let node = &mut self.nodes[leader];
        if let Some(command) = node.watch.poll_move(&node.state, |_, _| UnixMicros(0))
            && self.commit(&command).is_ok()
        {
            self.reach.note(State::SitesMoved);
            self.log_line(|| format!("{command:?}"));
        }
        if !self.is_calm() && self.chance.permille(70) {
            self.change_holds();
        }
    }

    fn watch_keepers(&mut self, me: usize) {
        let is_connected = self.nodes[me].health == Health::Well;
        if is_connected && self.chance.permille(600) {
            self.nodes[me].state = self.log.clone();
        }
        for other in 0..NODES {
            if other == me || (is_connected && self.nodes[other].health == Health::Well) {
                let index = if self.nodes[other].disks.has_listed {
                    IndexState::UpToDate
                } else {
                    IndexState::NotLoaded
                };
                self.nodes[me].watch.handle_answer(node_id(other), NodeFitness { disks_work: true, index });
            }
        }
        let node = &mut self.nodes[me];
        node.watch.handle_tick(BootInstant(self.now.0), &node.state);
    }

    /// Places a hold on footage that is about to expire, or has just, or releases one.
    fn change_holds(&mut self) {
        let index = self.chance.below(SITES);
        let site = self.names.sites[index].clone();
        let by = "simulator".to_owned();
        if self.chance.permille(200) {
            let Some((hold, _)) = self.sites[index].holds.pop_first() else { return };
            let released = self.commit(&ControlCommand::ReleaseHold { site, hold, by }).is_ok();
            return self.log_line(|| format!("hold {hold} is released: {released}"));
        }
        let from = self.wall() - (self.retention + self.chance.span(Duration::ZERO, secs(40))) + secs(10);
        let camera = self.chance.pick(&self.names.cameras[index]).clone();
        let spec = HoldSpec {
            cameras: self.chance.coin().then_some(camera).into_iter().collect(),
            from,
            to: from + self.chance.span(secs(1), secs(12)),
            until: self.wall() + self.chance.span(secs(20), secs(150)),
            reason: "a theft".to_owned(),
            by,
        };
        let Ok((at, _)) = self.commit(&ControlCommand::PlaceHold { site: site.clone(), order: spec.clone() })
        else {
            return;
        };
        let certain_from = self.log.hold_certain_from(&site, HoldId(at)).cloned().unwrap_or_default();
        self.reach.note_if(!certain_from.is_empty(), State::LateHold);
        self.log_line(|| format!("hold {at} at s{index}: {spec:?}, certain from {certain_from:?}"));
        self.sites[index].holds.insert(HoldId(at), PromisedHold { spec, certain_from });
    }

    pub(super) fn commit_expiry(&mut self, from: Process, mut job: Job, plan: Plan) {
        let committed = self.leader().and_then(|_| self.commit(&plan.command()).ok());
        let mut events = committed.map(|(_, events)| events).unwrap_or_default();
        for event in events.iter_mut().filter(|_| self.mutant == Some(Mutant::PlannedHolds)) {
            if let ControlEvent::ExpiryApproved { holds, .. } = event {
                holds.clear();
            }
        }
        let planned = plan.packs.len();
        match plan.approved(&events) {
            None => self.reach.note(State::ExpiryRefused),
            Some(approved) => {
                self.reach.note_if(approved.packs.len() < planned, State::HoldAfterPlan);
                self.log_line(|| {
                    format!("h{} may delete {} of {planned} packs", from.node, approved.packs.len())
                });
                job.steps.push_back(Step::Approved(approved.packs.into_iter().map(|pack| pack.id).collect()));
            }
        }
        self.tell(from, NodeEvent::Continue(job));
    }
}
