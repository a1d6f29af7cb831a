//! Executes the standby runner's actions. A standby uses the same recorder, archive and uplink as a site.

use decide::CameraId;
use decide::control::StandbyTier;
use decide::standby::StandbyAction;
use wire::proto::GapCause;

use crate::event::Event;
use crate::indices::{HubIx, NodeIx, PlaceIx, SiteIx};
use crate::model::disk::WriteError;
use crate::reach::State;
use crate::state::archive::Archive;
use crate::state::place::Place;
use crate::time::ms;
use crate::violation::Invariant;
use crate::world::World;

impl World {
    /// Passes newly applied state to this host's runners and executes their actions.
    pub fn follow_log(&mut self, hub: HubIx) {
        for site in self.site_ixs() {
            let state = &mut self.hubs[hub.index()];
            if state.core.is_none() {
                return;
            }
            let acts = state.runners[site.index()].handle_state(&state.state);
            for act in acts {
                self.act(hub, site, act);
            }
            self.probe_if_watching(hub, site);
            self.run_next_standby_action(hub, site);
        }
    }

    /// Executes the runner's next action, if one is due.
    pub fn run_next_standby_action(&mut self, hub: HubIx, site: SiteIx) {
        let node = self.hub_node(hub);
        let now = self.boot(node);
        let state = &mut self.hubs[hub.index()];
        if state.core.is_none() {
            return;
        }
        let (runner, prober) = (&mut state.runners[site.index()], &state.probers[site.index()]);
        if runner.head_start_due().is_some_and(|due| due <= now) {
            if !self.stage.node(node).lag.is_zero() {
                runner.handle_lateness(now);
            }
            let act = runner.review_head_start(now, &prober.report(now), |_, _| false);
            self.stage.reach.note_if(matches!(act, Some(StandbyAction::BeginHeadStart(_))), State::HeadStart);
            if act == Some(StandbyAction::DropHeadStart) {
                self.check_dropped_head_start(hub, site);
            }
        }
        let state = &mut self.hubs[hub.index()];
        let answering = state.probers[site.index()].answering();
        let Some(act) = state.runners[site.index()].next(now, answering) else { return };
        self.act(hub, site, act);
        let incarnation = self.stage.node(node).incarnation;
        self.stage.after(ms(51), Event::Step { hub, incarnation, site });
    }

    fn act(&mut self, hub: HubIx, site: SiteIx, act: StandbyAction) {
        match &act {
            StandbyAction::Record { camera, .. } => {
                self.stage.log_key_event(|| format!("h{} records {camera}", hub.0))
            }
            StandbyAction::Stop { camera, .. } => {
                self.stage.log_key_event(|| format!("h{} lets go of {camera}", hub.0))
            }
            _ => self.stage.log(|| format!("h{} for {site}: {act:?}", hub.0)),
        }
        match act {
            StandbyAction::Prepare(_) | StandbyAction::BeginHeadStart(_) | StandbyAction::DropHeadStart => {}
            StandbyAction::Record { camera, .. } => {
                self.check_may_store(hub, site, &camera);
                let camera = self.names.camera(site, &camera);
                let ix = self.standby_place(hub, site);
                self.begin_camera(ix, camera);
            }
            StandbyAction::Stop { camera, .. } => {
                let camera = self.names.camera(site, &camera);
                let node = self.hub_node(hub);
                if let Some(ix) = self.place_at(node, site) {
                    self.end_camera(ix, camera);
                }
            }
            StandbyAction::Authority(epoch) => {
                self.stage.reach.note_if(epoch.is_some(), State::StandbyActivated);
                let node = self.hub_node(hub);
                if epoch.is_some() {
                    self.standby_place(hub, site); // sends heartbeats even if it records nothing
                    let incarnation = self.stage.node(node).incarnation;
                    let wait = self.stage.chance.hub.span(ms(100), ms(2_000));
                    self.stage.after(wait, Event::Effect { node, incarnation, site });
                }
            }
        }
    }

    /// A host stores footage only with authority, or where the log has it record beside the site.
    fn check_may_store(&mut self, hub: HubIx, site: SiteIx, camera: &CameraId) {
        let host = &self.names.hosts[hub.index()];
        let is_asked =
            self.hubs[hub.index()].state.site(&self.names.sites[site.index()]).is_some_and(|known| {
                known.authority.delegated_to() == Some(host)
                    || known.spec.tier == StandbyTier::Hot
                    || known.assisted.contains(camera)
            });
        if !is_asked {
            let what = format!("{host} stores footage of {camera} before the quorum has decided");
            self.stage.violate(Invariant::Majority, what);
        }
    }

    /// The place of a site on a machine, if there is one.
    pub fn place_at(&self, node: NodeIx, site: SiteIx) -> Option<PlaceIx> {
        let found = self.places.iter().position(|place| place.node == node && place.site == site)?;
        Some(PlaceIx(u16::try_from(found).unwrap_or(u16::MAX)))
    }

    fn standby_place(&mut self, hub: HubIx, site: SiteIx) -> PlaceIx {
        let node = self.hub_node(hub);
        if let Some(ix) = self.place_at(node, site) {
            return ix;
        }
        let mut archive = Archive::default();
        archive.disk.trouble = (self.stage.node(node).disk_full > 0).then_some(WriteError::Full);
        self.places.push(Place { site, node, archive, snapshot: None, restores: 0, run: None });
        let ix = PlaceIx(u16::try_from(self.places.len() - 1).unwrap_or(u16::MAX));
        self.start_run(ix, &[]);
        ix
    }

    /// Starts recording a camera on a standby, under a new origin if the standby was idle.
    fn begin_camera(&mut self, ix: PlaceIx, camera: usize) {
        let Some(run) = &mut self.places[ix.index()].run else { return };
        if run.streams.iter().all(|stream| !stream.is_wanted) && !run.streams.is_empty() {
            run.origin = wire::OriginId(self.stage.chance.record.id());
        }
        let stream = self.open_stream(ix, camera);
        let Some(run) = &mut self.places[ix.index()].run else { return };
        run.streams[stream].is_wanted = true;
        if run.ready {
            let incarnation = run.incarnation;
            self.stage.after(
                ms(0),
                Event::Connect { place: ix, incarnation, stream: crate::place::recorder::short(stream) },
            );
        }
    }

    fn end_camera(&mut self, ix: PlaceIx, camera: usize) {
        let now = self.stage.now;
        let Some(run) = &mut self.places[ix.index()].run else { return };
        for index in 0..run.streams.len() {
            let Some(run) = &mut self.places[ix.index()].run else { return };
            if run.streams[index].camera == camera && std::mem::take(&mut run.streams[index].is_wanted) {
                self.stream_ends(ix, index, now, GapCause::HandOver);
            }
        }
    }
}
