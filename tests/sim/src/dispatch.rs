//! Event dispatch. Events for a dead process are dropped, and those for a paused process are deferred.

use crate::event::Event;
use crate::indices::{NodeIx, PlaceIx, VaultIx};
use crate::reach::State;
use crate::state::conn::End;
use crate::world::World;

impl World {
    /// The machine that an event is addressed to, and the process incarnation if it matters.
    fn addressee(&self, event: &Event) -> Option<(NodeIx, Option<u32>)> {
        let place = |ix: &PlaceIx| self.places[ix.index()].node;
        let vault = |ix: &VaultIx| self.vaults[ix.index()].node;
        match event {
            Event::Connect { place: ix, incarnation, .. }
            | Event::Fragment { place: ix, incarnation, .. }
            | Event::Synced { place: ix, incarnation, .. }
            | Event::Commit { place: ix, incarnation }
            | Event::Dial { place: ix, incarnation }
            | Event::Beat { place: ix, incarnation }
            | Event::EpochAnnounced { place: ix, incarnation, .. }
            | Event::Connected { place: ix, incarnation, .. } => Some((place(ix), Some(*incarnation))),
            Event::ProbeDone { hub, incarnation, .. }
            | Event::Challenge { hub, incarnation, .. }
            | Event::Step { hub, incarnation, .. }
            | Event::Wake { hub, incarnation }
            | Event::Apply { hub, incarnation, .. } => Some((self.hub_node(*hub), Some(*incarnation))),
            Event::BeatArrives { hub, .. }
            | Event::AnswersArrive { hub, .. }
            | Event::Hint { to: hub, .. }
            | Event::Gossip { to: hub, .. }
            | Event::GatewayBeatArrives { hub, .. }
            | Event::ProofArrives { hub, .. }
            | Event::Depose { hub, .. }
            | Event::QuorumLost { hub } => Some((self.hub_node(*hub), None)),
            Event::Effect { node, incarnation, .. } => Some((*node, Some(*incarnation))),
            Event::Journal { vault: ix, incarnation }
            | Event::Index { vault: ix, incarnation }
            | Event::Assembled { vault: ix, incarnation, .. } => Some((vault(ix), Some(*incarnation))),
            Event::ToHub { conn, .. } => Some((self.stage.conns[conn.0 as usize].hub_node, None)),
            Event::ToSite { conn, .. } => Some((self.stage.conns[conn.0 as usize].site_node, None)),
            Event::Idle { conn, end } => {
                let conn = &self.stage.conns[conn.0 as usize];
                Some((if *end == End::Site { conn.site_node } else { conn.hub_node }, None))
            }
            Event::Fault(_)
            | Event::Heal(_)
            | Event::Quiet
            | Event::StopRecorders
            | Event::Finish
            | Event::Start(_)
            | Event::Proposed { .. }
            | Event::ProposedAgain { .. }
            | Event::Hasty { .. }
            | Event::Commitment { .. }
            | Event::Elect { .. }
            | Event::LeaveJoint
            | Event::EffectArrives { .. }
            | Event::CamerasGiveUp { .. }
            | Event::Status
            | Event::GatewayBeat(_)
            | Event::ChallengeArrives { .. }
            | Event::RecordingDue(_)
            | Event::TakeoverDue { .. } => None,
        }
    }

    pub fn handle(&mut self, event: Event) {
        if let Some((node, incarnation)) = self.addressee(&event) {
            let machine = self.stage.node_mut(node);
            if incarnation.is_some_and(|incarnation| !machine.up || machine.incarnation != incarnation) {
                return;
            }
            if machine.paused {
                return machine.deferred.push(event);
            }
        }
        match event {
            Event::Fault(index) => self.fault_begins(index),
            Event::Heal(index) => self.fault_ends(index),
            Event::Quiet => self.end_all_faults(),
            Event::StopRecorders => self.stop_recorders(),
            Event::Finish => self.finish(),
            Event::Start(node) => self.start_process(node),
            Event::Connect { place, stream, .. } => self.connect_camera(place, stream.into()),
            Event::Fragment { place, stream, session, .. } => {
                self.fragment_ends(place, stream.into(), session)
            }
            Event::Synced { place, stream, sync, .. } => {
                self.file_synced(place, stream.into(), sync.0, sync.1)
            }
            Event::Commit { place, .. } => self.commit_step(place),
            Event::Dial { place, .. } => self.dial(place),
            Event::Connected { place, hub_incarnation, .. } => self.connected(place, hub_incarnation),
            Event::ToHub { conn, lane } => {
                if let Some(message) = self.stage.arrives_up(conn, lane) {
                    self.hub_receives(conn, message);
                }
            }
            Event::ToSite { conn } => {
                if let Some(message) = self.stage.arrives_down(conn) {
                    self.site_receives(conn, message);
                }
            }
            Event::Idle { conn, end } => {
                if self.stage.is_idle(conn, end) {
                    let one_sided = self.stage.conns[conn.0 as usize].site_open
                        && self.stage.conns[conn.0 as usize].hub_open;
                    self.stage.reach.note_if(one_sided, State::OneSided);
                    match end {
                        End::Site => self.uplink_lost(conn),
                        End::Hub => self.downlink_lost(conn),
                    }
                }
            }
            Event::Beat { place, .. } => self.beat(place),
            Event::BeatArrives { hub, message } => self.beat_arrives(hub, &message),
            Event::EpochAnnounced { place, announcement, .. } => {
                self.epoch_announced(place, announcement.0, announcement.1)
            }
            Event::ProbeDone { hub, site, reached, .. } => self.probe_done(hub, site, reached),
            Event::AnswersArrive { hub, answers } => self.probe_results_arrive(hub, &answers),
            Event::GatewayBeat(site) => self.gateway_beats(site),
            Event::GatewayBeatArrives { hub, site } => self.gateway_beat_arrives(hub, site),
            Event::Challenge { hub, site, .. } => self.challenge(hub, site),
            Event::ChallengeArrives { hub, site, nonce } => self.challenge_arrives(hub, site, nonce),
            Event::ProofArrives { hub, site, nonce } => self.proof_arrives(hub, site, nonce),
            Event::Step { hub, site, .. } => self.run_next_standby_action(hub, site),
            Event::Wake { hub, .. } => self.core_timer_fires(hub),
            Event::Hint { to, from, hint } => {
                self.with_core(to, |core, now, _| core.handle_hint(now, from.id(), &hint));
            }
            Event::Gossip { to, from, gossip } => {
                self.with_core(to, |core, now, state| core.handle_gossip(now, from.id(), &gossip, state));
            }
            Event::Proposed { proposal } => self.proposal_arrives(proposal.0, proposal.1),
            Event::ProposedAgain { command } => self.propose_directly(*command),
            Event::Hasty { site } => self.hasty_verdict(site),
            Event::Commitment { term } => self.commit_next_proposal(term),
            Event::Apply { hub, end, .. } => self.apply_log(hub, end),
            Event::Elect { forced } => self.elect(forced),
            Event::Depose { hub, term } => self.step_down(hub, term),
            Event::QuorumLost { hub } => self.quorum_lost(hub),
            Event::LeaveJoint => self.leave_joint(),
            Event::Effect { node, site, .. } => self.effect(node, site),
            Event::EffectArrives { node, site, epoch } => self.effect_arrives(node, site, *epoch),
            Event::CamerasGiveUp { node, incarnation } => self.time_out_camera_sessions(node, incarnation),
            Event::Status => self.refresh_status(),
            Event::TakeoverDue { site, died } => self.takeover_due(site, died),
            Event::RecordingDue(site) => self.recording_due(site),
            Event::Journal { vault, .. } => self.journal_synced(vault),
            Event::Index { vault, .. } => self.index_synced(vault),
            Event::Assembled { vault, assembly, .. } => self.assembled(vault, *assembly),
        }
    }
}
