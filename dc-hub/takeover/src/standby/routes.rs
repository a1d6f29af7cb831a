//! All ways to the cameras of one site, and the one that each camera uses.
//!
//! Every route is probed and tried all the time, so the choice is made before it is needed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use cluster::config::address_map::own_address_advice;
use decide::control::{RecordingLoad, SiteRecord};
use decide::evidence::{CameraProbeResult, CameraProbeResults};
use decide::standby::streams::{select_streams, standby_readiness};
use decide::standby::{
    CameraReachability, StandbyReadiness, StreamRole, StreamTestOutcome, UnprotectedReason,
};
use decide::{BootInstant, CameraId, PathId, SiteId};
use recorder::probe::{self, StreamTestRecord};
use recorder::recording::camera::{CameraDevice, FailedLoginLimit};
use recorder::settings::{Camera, StandbyConfig};
use wire::StreamId;

use super::protection::{CameraProtection, trial};
use super::route::Route;
use super::route_choice::{RouteCandidate, RouteChoice, RouteId};
use super::{StandbyHostOptions, boot, site_spec};
use crate::gateways::{GatewayDialer, GatewayLink};

pub(super) struct SiteRoutes {
    options: StandbyHostOptions,
    site: SiteId,
    routes: BTreeMap<RouteId, Route>,
    /// The line that each gateway uses.
    lines: BTreeMap<RouteId, PathId>,
    /// The streams that gateways let through.
    listed: BTreeSet<StreamId>,
    choices: BTreeMap<CameraId, RouteChoice>,
    /// The answer of each camera on its chosen route.
    answering: BTreeMap<CameraId, CameraProbeResult>,
    accepted: Option<Arc<StandbyConfig>>,
    is_changed: bool,
    is_cut_simulated: bool,
}

impl SiteRoutes {
    pub(super) fn new(options: StandbyHostOptions, site: SiteId) -> Self {
        let direct = Route::new(prober(&options, &site, &options.path), options.load.clone());
        Self {
            options,
            site,
            routes: BTreeMap::from([(RouteId::Direct, direct)]),
            lines: BTreeMap::new(),
            listed: BTreeSet::new(),
            choices: BTreeMap::new(),
            answering: BTreeMap::new(),
            accepted: None,
            is_changed: false,
            is_cut_simulated: false,
        }
    }

    /// Applies the site's configuration if it has changed.
    pub(super) fn configure(&mut self) {
        let Some(accepted) = self.options.accepted.of(&self.site) else { return };
        if self.accepted.as_ref().is_some_and(|known| Arc::ptr_eq(known, &accepted)) {
            return;
        }
        for (id, route) in &mut self.routes {
            configure_route(&self.options, &accepted, id, route);
        }
        let ids = accepted.cameras.iter().filter_map(|camera| site_spec::camera_id(&self.site, &camera.id));
        self.choices =
            ids.map(|id| self.choices.remove_entry(&id).unwrap_or((id, RouteChoice::default()))).collect();
        (self.accepted, self.is_changed) = (Some(accepted), true);
        self.choose_all();
    }

    /// Keeps one route for each of these gateways.
    pub(super) fn set_gateways(&mut self, links: &[Arc<GatewayLink>]) {
        let line =
            |link: &Arc<GatewayLink>| (RouteId::Gateway(link.certificate.name.clone()), link.line.clone());
        let lines: BTreeMap<_, _> = links.iter().map(line).collect();
        let listed =
            if links.is_empty() { BTreeSet::new() } else { self.options.gateways.listed_streams(&self.site) };
        if lines == self.lines && listed == self.listed {
            return;
        }
        self.routes.retain(|id, _| *id == RouteId::Direct || lines.contains_key(id));
        for (id, line) in &lines {
            let mut prober = prober(&self.options, &self.site, line).through_gateway();
            prober.simulate_path_failure(self.is_cut_simulated);
            // Trials keep their schedule, or a gateway could cause logins at will by renaming its line.
            let route = self
                .routes
                .entry(id.clone())
                .or_insert_with(|| Route::new(prober.clone(), self.options.load.clone()));
            if self.lines.get(id) != Some(line) {
                route.prober = prober;
            }
            if let Some(accepted) = &self.accepted {
                configure_route(&self.options, accepted, id, route);
            }
        }
        (self.lines, self.listed, self.is_changed) = (lines, listed, true);
    }

    pub(super) fn simulate_path_failure(&mut self, is_cut: bool) {
        if std::mem::replace(&mut self.is_cut_simulated, is_cut) != is_cut {
            self.routes.values_mut().for_each(|route| route.prober.simulate_path_failure(is_cut));
            self.choose_all();
        }
    }

    /// Returns when to call it again at the latest.
    pub(super) fn set_calm(&mut self, is_calm: bool, stalled: &[CameraId]) -> Option<BootInstant> {
        self.routes.values_mut().filter_map(|route| route.set_calm(is_calm, stalled)).min()
    }

    /// A heartbeat of the site's recorder has come, which reports nothing new of the `stalled` cameras.
    pub(super) fn handle_heartbeat(&mut self, stalled: &[CameraId]) {
        let mut has_changed = false;
        for route in self.routes.values_mut() {
            has_changed |= route.handle_heartbeat(stalled);
        }
        if has_changed {
            self.choose_all();
        }
    }

    pub(super) fn handle_overdue_heartbeat(&mut self) {
        self.routes.values_mut().for_each(|route| route.full_devices.handle_overdue_heartbeat());
    }

    /// The devices of these cameras, on every route.
    pub(super) fn devices_of<'a>(&'a self, cameras: &'a [CameraId]) -> impl Iterator<Item = CameraDevice> {
        self.routes.values().flat_map(|route| cameras.iter().filter_map(|id| route.camera(id)?.device()))
    }

    /// The cameras whose devices had no connection to spare when the site's recorder was last heard.
    pub(super) fn scarce_cameras(&self) -> Vec<CameraId> {
        self.routes.values().flat_map(|route| route.full_devices.scarce()).cloned().collect()
    }

    /// Tries to log in to the cameras that answer no probe, on every route. `budget` gives the budget of failed logins, or `None`
    /// for a camera that isn't wanted.
    pub(super) fn search(&mut self, budget: impl Fn(&CameraId) -> Option<FailedLoginLimit>) {
        let silent =
            self.choices.keys().filter(|id| !self.answering.contains_key(*id) && !self.is_cut_simulated);
        let wanted = silent.filter_map(|id| Some((id.clone(), budget(id)?))).collect();
        self.routes.values_mut().for_each(|route| route.search(&wanted));
    }

    /// The cameras whose devices turn a search away.
    pub(super) fn turned_away(&self) -> Vec<CameraId> {
        self.routes.values().flat_map(Route::turned_away).cloned().collect()
    }

    /// From now on only probes say which cameras answer.
    pub(super) fn end_searches(&mut self) {
        let mut had_found = false;
        for route in self.routes.values_mut() {
            had_found |= route.end_searches();
        }
        if had_found {
            self.choose_all();
        }
    }

    /// Waits until a camera's answer changes, or with `any_answer` until one answers. Returns the camera if it has just become
    /// reachable. Cancel safe.
    pub(super) async fn wait_for_probes(&mut self, any_answer: bool) -> Option<CameraId> {
        let camera = std::future::poll_fn(|cx| {
            self.routes
                .values_mut()
                .map(|route| route.poll_answer(cx, any_answer))
                .find(Poll::is_ready)
                .unwrap_or(Poll::Pending)
        })
        .await;
        let was_answering = self.answering.contains_key(&camera);
        self.choose(&camera);
        (!was_answering && self.answering.contains_key(&camera)).then_some(camera)
    }

    /// Reconsiders all choices. `frames` has the frame count of each camera that is being recorded.
    pub(super) fn handle_progress(&mut self, frames: &BTreeMap<CameraId, u64>) {
        self.routes.values_mut().for_each(Route::collect_trials);
        for (camera, choice) in &mut self.choices {
            choice.handle_progress(boot(), frames.get(camera).copied());
        }
        self.choose_all();
    }

    /// The site's configuration with each camera on its chosen route, if it has changed since the last call.
    pub(super) fn take_changed_config(&mut self) -> Option<StandbyConfig> {
        let accepted = self.accepted.as_deref().filter(|_| std::mem::take(&mut self.is_changed))?;
        let on_route =
            |id| self.route_of(id).and_then(|route| route.camera(id)).or(accepted.camera(id.local()));
        let cameras = self.choices.keys().filter_map(on_route).cloned().collect();
        Some(StandbyConfig { cameras, ..accepted.clone() })
    }

    pub(super) fn answering(&self) -> &BTreeMap<CameraId, CameraProbeResult> {
        &self.answering
    }

    /// The longest round trip of the routes that cameras use.
    pub(super) fn round_trip(&self) -> Duration {
        self.in_use().map(|route| route.round_trips.base()).max().unwrap_or_default()
    }

    /// Whether probes queue on a route that cameras use.
    pub(super) fn is_congested(&self) -> bool {
        self.in_use().any(|route| route.round_trips.is_congested(boot()))
    }

    /// The routes on which cameras are reached, or were until all fell silent.
    fn in_use(&self) -> impl Iterator<Item = &Route> {
        let counts = |camera: &CameraId| self.answering.is_empty() || self.answering.contains_key(camera);
        let is_chosen = move |id: &RouteId| {
            self.choices.iter().any(|(camera, choice)| choice.current() == id && counts(camera))
        };
        self.routes.iter().filter(move |(id, _)| is_chosen(id)).map(|(_, route)| route)
    }

    pub(super) fn gateway_of(&self, camera: &CameraId) -> Option<&str> {
        match self.choices.get(camera)?.current() {
            id @ RouteId::Gateway(name) if self.routes.contains_key(id) => Some(name),
            _ => None,
        }
    }

    /// The report for the voters. Its times are those of a single route: two that took turns prove no unbroken
    /// line. The direct route comes first, since no gateway can forge its answers.
    pub(super) fn report(&self) -> Option<CameraProbeResults> {
        let reports = self.routes.values().map(|route| route.prober.report(boot()));
        let mut best = reports.max_by_key(|report| {
            (
                report.any_camera_answers(),
                !report.through_gateway,
                report.path == self.options.path,
                report.path_up_for,
            )
        })?;
        if best.any_camera_answers() && *best.cameras != self.answering {
            Arc::make_mut(&mut best.cameras).extend(self.answering.clone());
        }
        Some(best)
    }

    /// Starts trial connections that are due, to the streams that would be recorded now. Those `refused` at the site come last: a channel
    /// that an NVR refuses is told from a wrong password only once the password has worked for another.
    pub(super) fn start_trials(&mut self, site: &SiteRecord, refused: &[CameraId]) {
        let mut streams = Vec::from_iter(self.selected_streams(site));
        streams.sort_by_key(|(id, _)| refused.contains(id));
        for (id, role) in streams {
            self.routes.values_mut().for_each(|route| route.start_trial(&id, role));
        }
    }

    pub(super) fn protection(
        &self,
        site: &SiteRecord,
        budget: RecordingLoad,
    ) -> BTreeMap<CameraId, CameraProtection> {
        let (selected, is_overloaded) = (self.selected_streams(site), self.options.load.is_overloaded());
        let found = standby_readiness(&site.cameras, &self.answering, budget, |camera, role| {
            self.last_trial(camera, role).map(trial)
        });
        let describe = |(camera, mut protection): (CameraId, StandbyReadiness)| {
            if self.choices.contains_key(&camera)
                && self.routes.values().all(|route| route.camera(&camera).is_none())
            {
                protection = StandbyReadiness::Unprotected(UnprotectedReason::AddressNotAllowed);
            } else if protection == StandbyReadiness::Protected && self.lacks_main_stream(&camera) {
                protection = StandbyReadiness::SubStreamOnly;
            }
            let tried =
                self.last_trial(&camera, selected.get(&camera).copied().unwrap_or(StreamRole::Main)).cloned();
            let gateway = self.gateway_of(&camera).map(str::to_owned);
            let is_refused =
                protection == StandbyReadiness::Unprotected(UnprotectedReason::AddressNotAllowed);
            let failure = is_refused.then(|| self.own_address_of(&camera)).flatten().map(own_address_advice);
            (
                camera,
                CameraProtection { failure, ..CameraProtection::new(protection, tried, gateway) }
                    .excused(is_overloaded),
            )
        };
        found.into_iter().map(describe).collect()
    }

    /// The address of a refused camera, if it is refused only for being this machine's.
    fn own_address_of(&self, id: &CameraId) -> Option<IpAddr> {
        let camera = self.accepted.as_ref()?.camera(id.local())?;
        let mut hosts = camera.streams.iter().filter_map(|stream| stream.url.host_str());
        hosts.find_map(|host| camera.addresses.refused_as_own(host))
    }

    pub(super) fn trial_outcome(&self, camera: &CameraId, role: StreamRole) -> Option<StreamTestOutcome> {
        self.last_trial(camera, role).map(trial)
    }

    fn lacks_main_stream(&self, id: &CameraId) -> bool {
        let first_stream = |camera: Option<&Camera>| Some(camera?.streams.first()?.id.clone());
        first_stream(self.route_of(id).and_then(|route| route.camera(id)))
            != first_stream(self.accepted.as_ref().and_then(|accepted| accepted.camera(id.local())))
    }

    fn selected_streams(&self, site: &SiteRecord) -> BTreeMap<CameraId, StreamRole> {
        let budget = site.spec.standby_budget();
        let selected = select_streams(&site.cameras, &self.answering, budget.rate).selected;
        selected.into_iter().take(budget.streams.try_into().unwrap_or(usize::MAX)).collect()
    }

    fn last_trial(&self, camera: &CameraId, role: StreamRole) -> Option<&StreamTestRecord> {
        let route = self.route_of(camera)?;
        route.trials.last_result(site_spec::stream(route.camera(camera)?, role)?)
    }

    fn route_of(&self, camera: &CameraId) -> Option<&Route> {
        self.routes.get(self.choices.get(camera)?.current())
    }

    fn choose_all(&mut self) {
        self.answering.clear();
        let cameras: Vec<_> = self.choices.keys().cloned().collect();
        cameras.iter().for_each(|camera| self.choose(camera));
    }

    fn choose(&mut self, camera: &CameraId) {
        let Some(choice) = self.choices.get_mut(camera) else { return };
        let candidates = self.routes.iter().filter_map(|(id, route)| {
            Some(RouteCandidate {
                id,
                answers: route.answer(camera).is_some(),
                trial_failed: route.has_failed_trial(route.camera(camera)?),
                is_backup_line: self.lines.get(id).is_some_and(|line| *line != self.options.path),
            })
        });
        if choice.update(boot(), &candidates.collect::<Vec<_>>()) {
            tracing::debug!(%camera, route = ?choice.current(), "chose another route to the camera");
            self.is_changed = true;
        }
        match self.route_of(camera).and_then(|route| route.answer(camera)) {
            Some(answer) => self.answering.insert(camera.clone(), answer),
            None => self.answering.remove(camera),
        };
    }
}

fn prober(options: &StandbyHostOptions, site: &SiteId, line: &PathId) -> CameraReachability {
    CameraReachability::new(
        site.clone(),
        options.host.clone(),
        line.clone(),
        probe::INTERVAL + probe::TIMEOUT,
    )
}

fn configure_route(options: &StandbyHostOptions, accepted: &StandbyConfig, id: &RouteId, route: &mut Route) {
    let RouteId::Gateway(name) = id else { return route.configure(accepted, None) };
    if let Some(unmapped) = options.accepted.unmapped(&accepted.site) {
        let dialer = GatewayDialer::new(options.gateways.clone(), &accepted.site, name);
        let (mut config, listed) =
            (Arc::unwrap_or_clone(unmapped), options.gateways.listed_streams(&accepted.site));
        for camera in &mut config.cameras {
            // A camera without any listed stream is left to the dialer: the gateway may have another list.
            if camera.streams.iter().any(|stream| listed.contains(&stream.id)) {
                camera.streams.retain(|stream| listed.contains(&stream.id));
            }
        }
        route.configure(&config, Some(Arc::new(dialer)));
    }
}
