//! One way to a site's cameras, with its own probes and trial connections.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use cluster::load::NodeLoad;
use decide::evidence::CameraProbeResult;
use decide::standby::{CameraReachability, StreamRole, StreamTestOutcome};
use decide::{BootInstant, CameraId};
use futures::FutureExt;
use recorder::probe::{
    self, CameraTester, IsLate, Pace, ProbeAnswer, ProbeOutcome, ProbeResult, ProbeTarget,
};
use recorder::recording::camera::{
    AllowedAddresses, CameraSessionOptions, FailedLoginLimit, OnvifClient, StreamObserver, TunnelDialer,
    until_described,
};
use recorder::settings::{Camera, StandbyConfig};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use super::full_devices::FullDevices;
use super::protection::trial;
use super::round_trips::RoundTrips;
use super::{boot, site_spec};

const ANSWER_QUEUE_SIZE: usize = 256;
/// If the one camera that is asked often has died, the others must answer before the path counts as interrupted. So they
/// are asked once its answer is this late.
const SENTINEL_OVERDUE: Duration = Duration::from_millis(200);

/// An attempt to log in to a camera that answers no probe. It ends when it has succeeded.
struct Search {
    task: AbortOnDropHandle<()>,
    observer: Arc<StreamObserver>,
}

pub(super) struct Route {
    pub(super) prober: CameraReachability,
    pub(super) trials: CameraTester,
    pub(super) round_trips: RoundTrips,
    pub(super) full_devices: FullDevices,
    /// There are searches only during a takeover.
    searches: BTreeMap<CameraId, Search>,
    /// The cameras whose search has succeeded. They count as answering.
    found: BTreeSet<CameraId>,
    /// The cameras as they are reached on this route, without those that this node may not connect to.
    cameras: BTreeMap<CameraId, Camera>,
    targets: Vec<Arc<ProbeTarget<CameraId>>>,
    probes: JoinSet<()>,
    answers: mpsc::Receiver<ProbeResult<CameraId>>,
    pace: watch::Sender<Pace<CameraId>>,
    /// When the one camera that is asked often in calm times has last answered.
    sentinel_heard: BootInstant,
    /// It is the likeliest to answer when the line is back.
    last_sentinel: Option<CameraId>,
    load: NodeLoad,
}

impl Route {
    pub(super) fn new(prober: CameraReachability, load: NodeLoad) -> Self {
        Self {
            prober,
            trials: CameraTester::new(),
            round_trips: RoundTrips::default(),
            full_devices: FullDevices::default(),
            searches: BTreeMap::new(),
            found: BTreeSet::new(),
            cameras: BTreeMap::new(),
            targets: Vec::new(),
            probes: JoinSet::new(),
            answers: mpsc::channel(1).1,
            pace: watch::Sender::default(),
            sentinel_heard: BootInstant(0),
            last_sentinel: None,
            load,
        }
    }

    /// Probes these cameras from now on, through `tunnels` if given.
    pub(super) fn configure(&mut self, config: &StandbyConfig, tunnels: Option<Arc<dyn TunnelDialer>>) {
        let on_route = |camera: &Camera| {
            let camera = tunnels.as_ref().map_or_else(|| camera.clone(), |dialer| tunneled(camera, dialer));
            is_allowed(&camera).then_some((site_spec::camera_id(&config.site, &camera.id)?, camera))
        };
        self.cameras = config.cameras.iter().filter_map(on_route).collect();
        self.searches.clear();
        self.found.retain(|id| self.cameras.contains_key(id));
        let targets = ProbeTarget::of_all(self.cameras.iter().map(|(id, camera)| (id.clone(), camera)));
        if targets == self.targets {
            return;
        }
        for known in &self.targets {
            let stays = |id: &CameraId| targets.iter().any(|new| new.ids().contains(id) && new.is_at(known));
            for gone in known.ids().iter().filter(|id| !stays(id)) {
                self.prober.handle_answer(boot(), gone, None);
                self.full_devices.forget(gone);
            }
        }
        let (results, answers) = mpsc::channel(ANSWER_QUEUE_SIZE);
        let load = self.load.clone();
        let is_late: IsLate = Arc::new(move || load.is_late());
        self.probes = probe::spawn_camera_probes(&targets, &results, &self.pace, &is_late);
        (self.answers, self.targets, self.last_sentinel) = (answers, targets, None);
    }

    /// Returns when to call it again at the latest.
    pub(super) fn set_calm(&mut self, is_calm: bool, stalled: &[CameraId]) -> Option<BootInstant> {
        let (now, late_at) = (boot(), self.load.late_at());
        self.prober.set_late_at(late_at);
        // A camera is asked again only when it has answered.
        let round_trip = self.round_trips.base();
        self.prober.set_break_after((probe::INTERVAL + probe::TIMEOUT).max(round_trip + probe::TIMEOUT / 2));
        let overdue = self.sentinel_heard.max(late_at.unwrap_or_default())
            + probe::INTERVAL.max(round_trip)
            + SENTINEL_OVERDUE;
        let sentinel = self.sentinel().filter(|_| is_calm && now < overdue);
        let is_line_down = self.prober.answering().is_empty();
        let pace = match (sentinel, &self.last_sentinel) {
            (Some(sentinel), _) => Pace::Calm { sentinel: sentinel.clone(), stalled: stalled.to_vec() },
            (None, Some(last)) if is_line_down => Pace::LineDown(last.clone()),
            (None, _) => Pace::Urgent,
        };
        if *self.pace.borrow() != pace {
            self.pace.send_replace(pace);
        }
        sentinel.map(|_| overdue)
    }

    /// A heartbeat of the site's recorder has come. Returns whether it has changed a camera's answer.
    pub(super) fn handle_heartbeat(&mut self, stalled: &[CameraId]) -> bool {
        self.full_devices.handle_heartbeat(stalled);
        let mut has_changed = false;
        for (camera, answer) in self.full_devices.stand_ins() {
            has_changed |= self.prober.answering().get(camera) != Some(answer);
            self.prober.handle_answer(boot(), camera, Some(*answer));
        }
        if self.sentinel().is_some_and(|camera| self.full_devices.stand_ins().contains_key(camera)) {
            self.sentinel_heard = boot();
        }
        has_changed
    }

    /// The camera that is asked often in calm times. It is one that really answers, if there is any.
    fn sentinel(&self) -> Option<&CameraId> {
        let mut answering = self.prober.answering().keys();
        let real = answering.clone().find(|camera| !self.full_devices.stand_ins().contains_key(*camera));
        real.or_else(|| answering.next())
    }

    /// Tries to log in to these cameras, each with its budget of failed logins, and to no others.
    pub(super) fn search(&mut self, wanted: &BTreeMap<CameraId, FailedLoginLimit>) {
        self.searches.retain(|id, _| wanted.contains_key(id));
        for (id, budget) in wanted {
            let Some(camera) = self.cameras.get(id).filter(|_| !self.searches.contains_key(id)) else {
                continue;
            };
            let Some(stream) = camera.streams.first() else { continue };
            let options = CameraSessionOptions {
                devices: Arc::new(camera.devices.with_budget(*budget)),
                ..CameraSessionOptions::of(camera, stream)
            };
            let observer = options.observer.clone();
            let task = AbortOnDropHandle::new(tokio::spawn(until_described(options)));
            self.searches.insert(id.clone(), Search { task, observer });
        }
    }

    pub(super) fn turned_away(&self) -> impl Iterator<Item = &CameraId> {
        self.searches.iter().filter(|(_, search)| search.observer.is_turned_away()).map(|(id, _)| id)
    }

    /// Ends the searches. Returns whether any camera has answered only because of them.
    pub(super) fn end_searches(&mut self) -> bool {
        self.searches.clear();
        !std::mem::take(&mut self.found).is_empty()
    }

    pub(super) fn camera(&self, id: &CameraId) -> Option<&Camera> {
        self.cameras.get(id)
    }

    pub(super) fn answer(&self, id: &CameraId) -> Option<CameraProbeResult> {
        self.prober
            .answering()
            .get(id)
            .copied()
            .or(self.found.contains(id).then_some(CameraProbeResult::Free))
    }

    pub(super) fn has_failed_trial(&self, camera: &Camera) -> bool {
        let results = camera.streams.iter().filter_map(|stream| self.trials.last_result(stream));
        results
            .max_by_key(|result| result.at)
            .is_some_and(|result| matches!(trial(result), StreamTestOutcome::Failed(_)))
    }

    /// Takes in the results of probes. Ready with a camera whose answer has changed, or with `any_answer` one that has answered.
    pub(super) fn poll_answer(&mut self, cx: &mut Context<'_>, any_answer: bool) -> Poll<CameraId> {
        if let Some((camera, _)) =
            self.searches.extract_if(.., |_, search| search.task.poll_unpin(cx).is_ready()).next()
        {
            self.found.insert(camera.clone());
            return Poll::Ready(camera);
        }
        while let Poll::Ready(Some((camera, outcome))) = self.answers.poll_recv(cx) {
            let before = self.answer(&camera);
            if let ProbeOutcome::Answered(_, took) = outcome {
                self.round_trips.add(boot(), &camera, took);
                self.found.remove(&camera);
            }
            if self.full_devices.stands_in_for(&camera, outcome, before) {
                continue;
            }
            self.prober.set_late_at(self.load.late_at());
            self.prober.handle_answer(boot(), &camera, outcome.answer().map(evidence));
            if self.sentinel() == Some(&camera) {
                (self.sentinel_heard, self.last_sentinel) = (boot(), Some(camera.clone()));
            }
            if self.answer(&camera) != before || (any_answer && outcome.answer().is_some()) {
                return Poll::Ready(camera);
            }
        }
        Poll::Pending
    }

    /// Starts a trial connection if the camera answers, has room for it, and one is due.
    pub(super) fn start_trial(&mut self, id: &CameraId, role: StreamRole) {
        if let (Some(_), Some(camera)) = (self.answer(id), self.cameras.get(id))
            && !self.full_devices.stand_ins().contains_key(id)
            && let Some(stream) = site_spec::stream(camera, role)
        {
            self.trials.start_test_if_due(camera, stream);
        }
    }

    pub(super) fn collect_trials(&mut self) {
        while self.trials.finished().now_or_never().flatten().is_some() {}
    }
}

fn tunneled(camera: &Camera, dialer: &Arc<dyn TunnelDialer>) -> Camera {
    let onvif = camera.onvif.as_ref().filter(|onvif| onvif.passes_gateways());
    Camera {
        addresses: AllowedAddresses::Tunneled(dialer.clone()),
        card: camera.card && onvif.is_some(),
        // What one gateway claims about the camera must not be remembered for other routes.
        onvif: onvif.map(|onvif| Arc::new(OnvifClient::new(onvif.service().clone()))),
        ..camera.clone()
    }
}

fn is_allowed(camera: &Camera) -> bool {
    let mut hosts = camera.streams.iter().map(|stream| stream.url.host_str().unwrap_or_default());
    !hosts.any(|host| camera.addresses.certainly_denies(host))
}

fn evidence(answer: ProbeAnswer) -> CameraProbeResult {
    match answer {
        ProbeAnswer::Free => CameraProbeResult::Free,
        ProbeAnswer::Busy => CameraProbeResult::Busy,
    }
}
