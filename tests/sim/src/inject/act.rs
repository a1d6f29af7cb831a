//! Injecting and healing faults.

use std::time::Duration;

use wire::proto::GapCause;

use crate::event::Event;
use crate::fault::{Directions, Fault, text};
use crate::indices::{NodeIx, PlaceIx, SiteIx};
use crate::reach::State;
use crate::state::place::StreamRun;
use crate::time::{Time, ms};
use crate::world::World;

impl World {
    pub fn fault_begins(&mut self, index: usize) {
        let planned = self.plan[index].clone();
        let sites = self.stage.params.sites;
        self.stage.log_key_event(|| format!("-- {}", text::describe(&planned.fault, sites)));
        let calm_since = self.disturbed_at;
        self.cancel_takeover_deadlines();
        if planned.fault.has_duration() {
            self.active.insert(index);
            self.stage.after(planned.lasts, Event::Heal(index));
        }
        self.begin(&planned.fault);
        if let Fault::Kill(node) | Fault::Power(node) = planned.fault {
            self.note_death(node, calm_since);
            self.expect_recording(node, planned.lasts);
        }
        self.reconcile_log();
    }

    pub fn active_faults(&self) -> impl Iterator<Item = &Fault> {
        self.active.iter().map(|index| &self.plan[*index].fault)
    }

    /// Ends a fault if it is still active.
    pub fn fault_ends(&mut self, index: usize) {
        if !self.active.remove(&index) {
            return;
        }
        let fault = self.plan[index].fault.clone();
        let sites = self.stage.params.sites;
        self.stage.log_key_event(|| format!("-- end of {}", text::describe(&fault, sites)));
        self.cancel_takeover_deadlines();
        self.end(&fault);
        self.reconcile_log();
    }

    fn begin(&mut self, fault: &Fault) {
        match *fault {
            Fault::Cut(a, b, ways) => self.each_way(a, b, ways, |way| way.cuts += 1),
            Fault::UdpBlock(a, b) => self.each_way(a, b, Directions::Both, |way| way.udp_blocks += 1),
            Fault::Clog(a, b, by) => self.each_way(a, b, Directions::Both, |way| way.clog += by),
            Fault::Loss(a, b, permille) => {
                self.each_way(a, b, Directions::Both, |way| way.loss_permille += permille);
            }
            Fault::Kill(node) => {
                self.stage.node_mut(node).downs += 1;
                self.connections_close(node);
                self.stop_process(node, false);
            }
            Fault::Power(node) => {
                self.stage.node_mut(node).downs += 1;
                self.stop_process(node, true);
            }
            Fault::Pause(node) => self.pause(node),
            Fault::Slow(node, by) => self.stage.node_mut(node).lag += by,
            Fault::Thin(..) | Fault::Rain(_) => self.register_sites(),
            Fault::Camera(site, camera) => self.camera_down(site, camera),
            Fault::Wall(node, by) => {
                let jump = Duration::from_secs(by.unsigned_abs());
                self.stage.node_mut(node).clock.jump(jump, by > 0);
            }
            Fault::Stall(node, by) => self.stage.node_mut(node).disk_stall += by,
            Fault::Snapshot(site) => {
                let place = &mut self.places[site.index()];
                let mut copy = place.archive.clone();
                copy.batch = None;
                place.snapshot = Some(Box::new(copy));
            }
            Fault::Restore(site) => self.restore(site),
            Fault::Dark(site) => self.go_dark(site),
            Fault::Elect => self.elect(true),
            Fault::Replace => self.replace_voter(),
            Fault::Rot(site) => self.rot(site),
            Fault::Stop(node) => {
                self.announce_shutdown(node);
                self.begin(&Fault::Kill(node));
            }
            Fault::Freeze(site, camera) => {
                self.sites[site.index()].cameras[camera].freeze(self.stage.now);
            }
            Fault::Refuse(site, camera) => self.camera_refuses(site, camera),
            Fault::Full(node) => self.fill_disk(node),
            Fault::Expire(site) => self.sites[site.index()].expired += 1,
            Fault::Unprotect(site) => self.sites[site.index()].unprotected += 1,
            Fault::Revoke(site) => self.revoke_machine(site),
            Fault::GatewayDown(site) => self.change_gateway_links(site, None, |link| link.cuts += 1),
            Fault::GatewayCut(site, hub) => self.change_gateway_links(site, Some(hub), |link| link.cuts += 1),
            Fault::GatewayLies(site, lie) => self.gateways[site.index()].lies.push(lie),
        }
    }

    fn end(&mut self, fault: &Fault) {
        match *fault {
            Fault::Cut(a, b, ways) => self.each_way(a, b, ways, |way| way.cuts -= 1),
            Fault::UdpBlock(a, b) => self.each_way(a, b, Directions::Both, |way| way.udp_blocks -= 1),
            Fault::Clog(a, b, by) => self.each_way(a, b, Directions::Both, |way| way.clog -= by),
            Fault::Loss(a, b, permille) => {
                self.each_way(a, b, Directions::Both, |way| way.loss_permille -= permille);
            }
            Fault::Kill(node) | Fault::Power(node) => {
                self.stage.node_mut(node).downs -= 1;
                let wait = self.stage.chance.record.span(ms(100), ms(1_500));
                self.stage.after(wait, Event::Start(node));
            }
            Fault::Pause(node) => {
                let machine = self.stage.node_mut(node);
                machine.pauses -= 1;
                if machine.pauses == 0 {
                    self.resume(node);
                }
            }
            Fault::Slow(node, by) => self.stage.node_mut(node).lag -= by,
            Fault::Thin(..) | Fault::Rain(_) => self.register_sites(),
            Fault::Camera(site, camera) => self.camera_up(site, camera),
            Fault::Stall(node, by) => self.stage.node_mut(node).disk_stall -= by,
            Fault::Dark(site) => self.restore_site_power(site),
            Fault::Stop(node) => self.end(&Fault::Kill(node)),
            Fault::Freeze(site, camera) => self.camera_thaws(site, camera),
            Fault::Refuse(site, camera) => {
                self.sites[site.index()].cameras[camera].admit(self.stage.now);
            }
            Fault::Full(node) => self.empty_disk(node),
            Fault::Expire(site) => self.sites[site.index()].expired -= 1,
            Fault::Unprotect(site) => self.sites[site.index()].unprotected -= 1,
            Fault::Revoke(site) => self.replace_machine(site),
            Fault::GatewayDown(site) => self.change_gateway_links(site, None, |link| link.cuts -= 1),
            Fault::GatewayCut(site, hub) => self.change_gateway_links(site, Some(hub), |link| link.cuts -= 1),
            Fault::GatewayLies(site, lie) => self.gateways[site.index()].lies.retain(|told| *told != lie),
            Fault::Wall(..)
            | Fault::Snapshot(_)
            | Fault::Restore(_)
            | Fault::Rot(_)
            | Fault::Elect
            | Fault::Replace => {}
        }
    }

    fn each_way(
        &mut self,
        a: NodeIx,
        b: NodeIx,
        ways: Directions,
        change: impl Fn(&mut crate::model::net::Direction),
    ) {
        for (from, to, hit) in [(a, b, ways != Directions::Back), (b, a, ways != Directions::There)] {
            if !hit {
                continue;
            }
            self.change_shared_line(from, to, &change);
            let now = self.stage.now;
            let way = self.stage.net.way_mut(from, to);
            let (before, was_cut) = (way.stops_quic(), way.is_cut());
            change(way);
            let (is_cut, cut_at) = (way.is_cut(), way.cut_at);
            if is_cut && !was_cut {
                way.cut_at = now;
            }
            let stops = way.stops_quic();
            if was_cut && !is_cut {
                self.beats_flow_again(from, to, now.since(cut_at));
            }
            match (before, stops) {
                (false, true) => self.stage.on_quic_blocked(from, to),
                (true, false) => self.stage.on_quic_unblocked(from, to),
                _ => {}
            }
        }
    }

    fn camera_down(&mut self, site: SiteIx, camera: usize) {
        self.sites[site.index()].downs[camera] += 1;
        self.sites[site.index()].cameras[camera].power_off(self.stage.now);
        self.sessions_end(site, camera, self.stage.now, GapCause::CameraDown);
    }

    /// Ends all sessions with a camera as of `at`. Paused recorders don't notice.
    pub(super) fn sessions_end(&mut self, site: SiteIx, camera: usize, at: Time, cause: GapCause) {
        for index in 0..self.places.len() {
            let place = &self.places[index];
            let run =
                place.run.as_ref().filter(|_| place.site == site && !self.stage.node(place.node).paused);
            // A standby has one stream per activation of the camera. At most one of them has a session.
            let has_it = |stream: &StreamRun| stream.camera == camera && stream.on.is_some();
            if let Some(stream) = run.and_then(|run| run.streams.iter().position(has_it)) {
                let ix = PlaceIx(u16::try_from(index).unwrap_or(u16::MAX));
                self.stream_ends(ix, stream, at, cause);
            }
        }
    }

    fn camera_up(&mut self, site: SiteIx, camera: usize) {
        let downs = &mut self.sites[site.index()].downs[camera];
        *downs -= 1;
        if *downs == 0 {
            self.sites[site.index()].cameras[camera].power_on(self.stage.now);
        }
    }

    fn go_dark(&mut self, site: SiteIx) {
        for camera in 0..self.stage.params.cameras {
            self.camera_down(site, camera);
        }
        for hub in self.hub_ixs() {
            self.begin(&Fault::Cut(site.node(), self.hub_node(hub), Directions::Both));
        }
        self.begin(&Fault::Power(site.node()));
        self.begin(&Fault::GatewayDown(site));
    }

    fn restore_site_power(&mut self, site: SiteIx) {
        for camera in 0..self.stage.params.cameras {
            self.camera_up(site, camera);
        }
        for hub in self.hub_ixs() {
            self.end(&Fault::Cut(site.node(), self.hub_node(hub), Directions::Both));
        }
        self.end(&Fault::Power(site.node()));
        self.end(&Fault::GatewayDown(site));
    }

    fn restore(&mut self, site: SiteIx) {
        let home = site.index();
        if self.places[home].snapshot.is_none() {
            return;
        }
        self.stop_process(site.node(), true);
        let place = &mut self.places[home];
        if let Some(copy) = &place.snapshot {
            place.archive = (**copy).clone();
        }
        place.restores += 1;
        let state = if place.restores == 1 { State::RestoredOnce } else { State::RestoredTwice };
        self.stage.reach.note(state);
        for truth in self.stage.oracle.ledgers.iter_mut().filter(|truth| truth.site == site) {
            truth.rolled_back = true;
        }
        self.stage.node_mut(site.node()).ran.clear();
        self.stage.after(ms(800), Event::Start(site.node()));
    }

    fn rot(&mut self, site: SiteIx) {
        let vault = &mut self.vaults[site.index()];
        let which = self.stage.chance.hub.below(vault.store.tails.len());
        let Some(parts) = vault.store.tails.values_mut().nth(which) else { return };
        if let Some(part) = parts.values_mut().next() {
            let mut bytes = part.to_vec();
            bytes.iter_mut().take(1).for_each(|byte| *byte ^= 1);
            *part = bytes.into();
        }
    }
}
