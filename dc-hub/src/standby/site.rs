//! The task for one site: probes its cameras, follows the control log, and starts and stops recording.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use decide::authority::AuthorityState;
use decide::control::{ControlState, SiteRecord};
use decide::evidence::CameraProbeResult;
use decide::standby::{Prober, StandbyAction, StandbyReadiness, UnprotectedReason};
use decide::{BootInstant, CameraId, Epoch, SiteId, standby};
use recorder::probe::{self, CameraTester, ProbeAnswer, ProbeResult, ProbeTarget};
use recorder::settings::{Camera, StandbyConfig, Tier};
use recorder::virtual_server::StopReason;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::protection::{CameraProtection, SiteCameras};
use super::recorders::Recorders;
use super::{Shared, boot, site_spec};

/// The interval of reports and heartbeats.
const TICK: Duration = Duration::from_millis(500);
/// A camera that could not be started is tried again after this time.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Size of the queue of answers.
const ANSWER_QUEUE_SIZE: usize = 256;

/// Runs until this host doesn't have to watch the site any more, or until `cancel`.
pub(super) async fn run(
    shared: Arc<Shared>,
    site: SiteId,
    mut states: watch::Receiver<Arc<ControlState>>,
    mut home_beats: watch::Receiver<Option<BootInstant>>,
    cancel: CancellationToken,
) {
    let options = shared.options.clone();
    let mut configs = options.accepted.changes();
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (asked, mut answers) = mpsc::channel(ANSWER_QUEUE_SIZE);
    let host = options.host.clone();
    let path = options.path.clone();
    let mut task = Task {
        runner: standby::StandbyRunner::new(site.clone(), host.clone(), options.runner.clone()),
        prober: Prober::new(site.clone(), host, path, probe::INTERVAL + probe::TIMEOUT),
        recorders: Recorders::new(options, site.clone()),
        shared,
        site,
        accepted: None,
        known_epoch: Epoch::default(),
        failed: BTreeMap::new(),
        asked,
        probes: JoinSet::new(),
        targets: Vec::new(),
        not_allowed: Vec::new(),
        trials: CameraTester::new(),
    };
    task.configured();
    let state = states.borrow_and_update().clone();
    task.applied(&state);
    loop {
        task.run_actions().await;
        let step = task.next_step();
        tokio::select! {
            changed = states.changed() => {
                if changed.is_err() {
                    break;
                }
                let state = states.borrow_and_update().clone();
                task.applied(&state);
                if !state.probes_cameras_of(&task.site, &task.shared.options.host) {
                    break;
                }
            }
            Some((camera, answer)) = answers.recv() => {
                task.prober.handle_answer(boot(), &camera, answer.map(evidence));
            }
            Ok(()) = home_beats.changed() => {
                if let Some(at) = *home_beats.borrow_and_update() {
                    task.runner.handle_home_heartbeat(at);
                }
            }
            Ok(()) = configs.changed() => task.configured(),
            Some(()) = task.trials.finished() => {}
            _ = ticks.tick() => {
                let state = states.borrow().clone();
                task.report(&state);
            }
            () = tokio::time::sleep(step) => {}
            () = cancel.cancelled() => break,
        }
    }
    task.probes.shutdown().await;
    task.recorders.close().await;
}

struct Task {
    shared: Arc<Shared>,
    site: SiteId,
    runner: standby::StandbyRunner,
    prober: Prober,
    recorders: Recorders,
    accepted: Option<Arc<StandbyConfig>>,
    /// The highest epoch that this host knows of.
    known_epoch: Epoch,
    /// Cameras that could not be begun, and when to try again.
    failed: BTreeMap<CameraId, BootInstant>,
    asked: mpsc::Sender<ProbeResult<CameraId>>,
    probes: JoinSet<()>,
    targets: Vec<Arc<ProbeTarget<CameraId>>>,
    /// Cameras that this node may not connect to.
    not_allowed: Vec<CameraId>,
    trials: CameraTester,
}

impl Task {
    /// Applies the control log's present state.
    fn applied(&mut self, state: &ControlState) {
        self.prober.simulate_cut(state.site(&self.site).is_some_and(SiteRecord::hides_cameras));
        for act in self.runner.handle_state(state) {
            match act {
                StandbyAction::Authority(epoch) => self.authority(epoch),
                StandbyAction::Stop { camera, hand_over } => {
                    tracing::info!(%camera, hand_over, "standby stopped recording");
                    let ending = if hand_over { StopReason::HandOver } else { StopReason::Stopped };
                    self.recorders.end(&camera, ending);
                    self.failed.remove(&camera);
                }
                StandbyAction::Prepare(_) | StandbyAction::Record { .. } => {} // these come one by one, from `next`
            }
        }
        self.end_idle_run();
    }

    fn authority(&mut self, epoch: Option<Epoch>) {
        match epoch {
            Some(epoch) => {
                tracing::info!(site = %self.site, %epoch, "standby has taken over");
                self.known_epoch = self.known_epoch.max(epoch);
            }
            None => tracing::info!(site = %self.site, "standby has returned authority to the site"),
        }
        self.configure_recorders();
    }

    fn configure_recorders(&mut self) {
        if let Some(accepted) = &self.accepted {
            self.recorders.configure(accepted, self.runner.authority().is_some());
        }
    }

    /// Ends the run if it has neither authority nor cameras.
    fn end_idle_run(&mut self) {
        if self.runner.authority().is_none() && !self.recorders.any() {
            self.recorders.end_run();
        }
    }

    /// Applies the site's configuration and probes its cameras.
    fn configured(&mut self) {
        self.accepted = self.shared.options.accepted.of(&self.site);
        self.configure_recorders();
        let cameras = self.accepted.iter().flat_map(|accepted| &accepted.cameras);
        let (refused, allowed): (Vec<_>, Vec<_>) = cameras.partition(|camera| is_refused(camera));
        self.not_allowed =
            refused.iter().filter_map(|camera| site_spec::camera_id(&self.site, &camera.id)).collect();
        let targets = allowed.into_iter().filter_map(|camera| target(&self.site, camera));
        let targets: Vec<_> = targets.map(Arc::new).collect();
        if targets == self.targets {
            return;
        }
        for gone in self.targets.iter().filter(|known| !targets.contains(known)) {
            self.prober.handle_answer(boot(), gone.id(), None);
        }
        self.probes = probe::probe_all(&targets, &self.asked);
        self.targets = targets;
    }

    /// Carries out all actions that are due.
    async fn run_actions(&mut self) {
        let now = boot();
        let again: Vec<_> = self.failed.extract_if(.., |_, at| *at <= now).collect();
        for (camera, _) in again {
            self.runner.handle_ended(&camera);
        }
        while let Some(act) = self.runner.next(boot(), self.prober.answering()) {
            match (act, self.accepted.clone()) {
                (StandbyAction::Prepare(camera), Some(accepted)) if accepted.tier != Tier::Cold => {
                    self.recorders.prepare(&accepted, &camera)
                }
                (StandbyAction::Record { camera, stream }, accepted) => {
                    self.record(accepted, camera, stream).await
                }
                _ => {}
            }
        }
    }

    async fn record(
        &mut self,
        accepted: Option<Arc<StandbyConfig>>,
        camera: CameraId,
        stream: standby::StreamRole,
    ) {
        let begun = match &accepted {
            Some(accepted) => self.recorders.record(accepted, &camera, stream).await,
            None => Err(super::recorders::BeginError::Unknown),
        };
        match begun {
            Ok(()) => tracing::info!(%camera, ?stream, "standby is recording"),
            Err(error) => {
                tracing::error!(%camera, %error, "standby can't record");
                self.failed.insert(camera, boot() + RETRY_INTERVAL);
            }
        }
    }

    /// Time until the next action may be due.
    fn next_step(&self) -> Duration {
        let now = boot();
        let paced = self.runner.poll_timeout().filter(|at| *at > now);
        let next = self.failed.values().copied().chain(paced).min();
        next.map_or(TICK, |at| at.since(now).min(TICK))
    }

    /// Sends a report and a heartbeat.
    fn report(&mut self, state: &ControlState) {
        // Items are dropped if the queue is full: newer ones will follow.
        let _ = self.shared.answers.try_send(self.prober.report(boot()));
        if self.runner.authority().is_some()
            && let Some(accepted) = self.accepted.clone()
        {
            self.recorders.server(&accepted);
        }
        let Some(site) = state.site(&self.site) else { return };
        let seen = SiteCameras {
            site,
            accepted: self.accepted.as_deref(),
            answering: self.prober.answering(),
            budget: site.spec.standby_budget(),
        };
        // No trials while cameras may be needed, nor on hosts that only probe.
        if site.authority == AuthorityState::Home
            && site.placement.as_ref() == Some(&self.shared.options.host)
        {
            seen.start_trials(&mut self.trials);
        }
        let mut protection = seen.protection(&self.trials);
        let mut set = |camera: &CameraId, found| {
            let known = CameraProtection { protection: found, tried: None };
            protection.entry(camera.clone()).or_insert(known).protection = found;
        };
        for camera in self.not_allowed.iter().filter(|camera| site.cameras.contains_key(*camera)) {
            set(camera, StandbyReadiness::Unprotected(UnprotectedReason::AddressNotAllowed));
        }
        if let Some(beat) = self.recorders.heartbeat(self.known_epoch, self.runner.applied_index()) {
            let recorded = beat.cameras.iter().filter(|camera| camera.is_recorded());
            recorded.for_each(|camera| set(&camera.camera, StandbyReadiness::Recorded));
            let _ = self.shared.beats.try_send((self.site.clone(), beat));
        }
        if let Some(desk) = self.shared.sites().get_mut(&self.site) {
            desk.protection = protection;
        }
    }
}

fn is_refused(camera: &Camera) -> bool {
    camera
        .streams
        .iter()
        .any(|stream| camera.addresses.certainly_denies(stream.url.host_str().unwrap_or_default()))
}

fn target(site: &SiteId, camera: &Camera) -> Option<ProbeTarget<CameraId>> {
    ProbeTarget::of(site_spec::camera_id(site, &camera.id)?, camera)
}

fn evidence(answer: ProbeAnswer) -> CameraProbeResult {
    match answer {
        ProbeAnswer::Free => CameraProbeResult::Free,
        ProbeAnswer::Busy => CameraProbeResult::Busy,
    }
}
