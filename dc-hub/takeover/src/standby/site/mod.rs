//! The task for one site: probes its cameras, follows the control log, and starts and stops recording.

mod devices;
mod line;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::peers::report_or_drop;
use decide::authority::AuthorityState;
use decide::control::{ControlState, SiteRecord};
use decide::standby::{
    self, DisturbanceWatch, StandbyAction, StandbyReadiness, StreamRole, StreamTestOutcome,
};
use decide::{BootInstant, CameraId, Epoch, SiteId};
use recorder::recording::virtual_server::StopReason;
use recorder::settings::{StandbyConfig, Tier};
use tokio::sync::{Notify, watch};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::cards::{SiteCards, Takeover};
use super::modules::SiteModuleRuns;
use super::recorders::Recorders;
use super::routes::SiteRoutes;
use super::uplink_governor::UplinkGovernor;
use super::{AheadStreams, RecorderSigns, Shared, boot};

/// The interval of reports and heartbeats.
const TICK: Duration = Duration::from_millis(500);
/// A site at which nothing has changed for this long has its routes and its protection reviewed only this often.
const CALM_REVIEW_INTERVAL: Duration = Duration::from_secs(2);
/// After this time without a heartbeat all cameras are probed, so that their answers are there when a head start may begin.
const HEARTBEAT_OVERDUE: Duration = Duration::from_millis(600);
/// A camera that could not be started is tried again after this time.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Runs the standby of one site, until this host doesn't have to watch the site any more, or until `cancel`.
pub(super) async fn run(
    shared: Arc<Shared>,
    site: SiteId,
    (states, news): (watch::Receiver<Arc<ControlState>>, Arc<Notify>),
    mut signs: watch::Receiver<RecorderSigns>,
    cancel: CancellationToken,
) {
    let options = shared.options.clone();
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut task = SiteTask {
        runner: standby::StandbyRunner::new(site.clone(), options.host.clone(), options.runner.clone()),
        routes: SiteRoutes::new(options.clone(), site.clone()),
        modules: SiteModuleRuns::new(options.modules.clone(), site.clone()),
        cards: SiteCards::new(options.archive.clone(), options.live.clone()),
        recorders: Recorders::new(options, site.clone()),
        shared,
        site,
        accepted: None,
        known_epoch: Epoch::default(),
        retry_at: BTreeMap::new(),
        governor: UplinkGovernor::default(),
        delivered_video: Duration::ZERO,
        stalled: Vec::new(),
        last_heartbeat: None,
        is_closed: false,
        is_at_rest: false,
        is_backup_prober: false,
        changed_at: boot(),
        reviewed_at: BootInstant(0),
        head_start_reviewed_at: BootInstant(0),
        disturbances: DisturbanceWatch::default(),
    };
    task.routes.configure();
    task.modules.review();
    task.handle_applied(&Arc::clone(&states.borrow()));
    loop {
        task.follow_routes();
        task.run_actions().await;
        task.follow_delays();
        task.review_head_start();
        task.follow_modules();
        let step = task.set_probe_pace().min(task.next_step()).min(task.modules.next_step());
        // A head start that is due, and hasn't begun, waits for a camera's answer.
        let awaits_answer =
            task.runner.head_start_due().is_some_and(|due| due <= task.head_start_reviewed_at);
        tokio::select! {
            () = news.notified() => {
                task.changed_at = boot();
                let state = states.borrow().clone();
                task.routes.configure();
                task.handle_applied(&state);
                if !state.probes_cameras_of(&task.site, &task.shared.options.host) {
                    break;
                }
            }
            reachable = task.routes.wait_for_probes(awaits_answer) => {
                task.changed_at = boot();
                if let Some(camera) = reachable.filter(|camera| task.routes.gateway_of(camera).is_some()) {
                    task.recorders.connect_now(&camera);
                }
            }
            Ok(()) = signs.changed() => {
                let signs = signs.borrow_and_update().clone();
                task.handle_signs(signs);
            }
            _ = ticks.tick() => {
                let state = states.borrow().clone();
                task.routes.configure();
                task.handle_applied(&state);
                task.tick(&state).await;
            }
            () = tokio::time::sleep(step) => {}
            () = cancel.cancelled() => break,
        }
    }
    drop(task.routes);
    task.cards.close().await;
    task.recorders.close().await;
}

/// The state of one site's standby on this host. Its `runner` decides what to record, and the task carries that out.
struct SiteTask {
    shared: Arc<Shared>,
    site: SiteId,
    runner: standby::StandbyRunner,
    routes: SiteRoutes,
    recorders: Recorders,
    cards: SiteCards,
    modules: SiteModuleRuns,
    /// The site's configuration for its standby, with each camera on its chosen route.
    accepted: Option<Arc<StandbyConfig>>,
    /// The highest epoch that this host knows of.
    known_epoch: Epoch,
    /// The cameras whose recording could not be started, each with the time of the next attempt.
    retry_at: BTreeMap<CameraId, BootInstant>,
    governor: UplinkGovernor,
    /// How much video the open streams had delivered at the last review.
    delivered_video: Duration,
    /// The cameras of which the site's recorder reports nothing new.
    stalled: Vec<CameraId>,
    /// When the last heartbeat of the site's own recorder arrived.
    last_heartbeat: Option<BootInstant>,
    /// A connection of the site's recorder was closed since its last heartbeat.
    is_closed: bool,
    /// The control log asks for no recording, and has no doubt about the recorder.
    is_at_rest: bool,
    /// This host only probes the cameras, in case the standby's host fails too.
    is_backup_prober: bool,
    /// When the site was last not calm, or something about its cameras changed. A site is calm while it is at rest and its recorder
    /// is heard.
    changed_at: BootInstant,
    /// When the site's routes and protection were last reviewed.
    reviewed_at: BootInstant,
    head_start_reviewed_at: BootInstant,
    disturbances: DisturbanceWatch,
}

impl SiteTask {
    /// Does the periodic work: sends the probes' results, and reviews routes, line and protection if that is due.
    async fn tick(&mut self, state: &ControlState) {
        let mut links = self.shared.options.gateways.of_site(&self.site);
        links.retain(|link| state.gateway_revocation(&link.certificate).is_none());
        self.routes.set_gateways(&links);
        self.replace_crashed_run().await;
        let now = boot();
        let is_due = self.recorders.is_recording()
            || self.recorders.has_head_start()
            || now.since(self.changed_at) < CALM_REVIEW_INTERVAL
            || now.since(self.reviewed_at) >= CALM_REVIEW_INTERVAL;
        if is_due {
            self.routes.handle_progress(&self.recorders.frames());
            self.follow_routes();
            self.fit_line(state, &links).await;
            self.make_room_for_recordings();
        }
        self.modules.review();
        if let Some(report) = self.routes.report() {
            report_or_drop(&self.shared.answers, report);
        }
        if is_due {
            self.reviewed_at = now;
            self.report(state);
        }
        self.follow_cards();
    }

    /// Applies the control log's present state.
    fn handle_applied(&mut self, state: &ControlState) {
        self.routes.simulate_path_failure(
            state.site(&self.site).is_some_and(SiteRecord::simulates_unreachable_cameras),
        );
        self.is_at_rest = state.site(&self.site).is_some_and(|site| {
            site.authority == AuthorityState::Home
                && site.planned_outage.is_none()
                && site.drill.is_none()
                && site.assisted.is_empty()
        });
        self.is_backup_prober = state.backup_prober(&self.site) == Some(&self.shared.options.host);
        for action in self.runner.handle_state(state) {
            match action {
                StandbyAction::Authority(epoch) => self.handle_authority_change(epoch),
                StandbyAction::Stop { camera, hand_over } => {
                    tracing::info!(%camera, hand_over, "standby stopped recording");
                    let reason = if hand_over { StopReason::HandOver } else { StopReason::Stopped };
                    self.recorders.end(&camera, reason);
                    self.retry_at.remove(&camera);
                }
                _ => {} // the others don't follow from the log alone
            }
        }
        self.end_idle_run();
    }

    /// Acts on what this node has heard of the site's own recorder and from other nodes. That may begin or drop a head start.
    fn handle_signs(&mut self, signs: RecorderSigns) {
        self.follow_delays();
        self.make_room_for_standby(&signs);
        if let Some((at, lost)) = signs.heartbeat.clone().filter(|(at, _)| self.last_heartbeat != Some(*at)) {
            self.make_room_for_site(&signs);
            self.last_heartbeat = Some(at);
            let action = self.runner.handle_site_recorder_heartbeat(at);
            self.follow_head_start(action);
            for camera in self.disturbances.handle_heartbeat(at, lost) {
                self.shared.options.head_starts.note_disturbed(camera);
            }
        }
        self.stalled = signs.stalled;
        self.is_closed = signs.closed_at.is_some();
        if self.is_closed {
            self.runner.handle_connection_closed();
        }
        if let (Some(mut streams), Some(accepted)) = (signs.spare, &self.accepted) {
            let scarce = self.routes.scarce_cameras();
            streams.retain(|camera, stream| {
                !scarce.contains(camera) && self.recorders.may_start_ahead(accepted, camera, *stream)
            });
            let action = self.runner.begin_spare_head_start(boot(), streams);
            self.follow_head_start(action);
        }
        let action = signs.proved_at.and_then(|at| self.runner.handle_liveness_proof(boot(), at));
        self.follow_head_start(action);
    }

    /// Tells the runner when this host was last late, held footage back, or had no leader. Those delay heartbeats or a verdict.
    fn follow_delays(&mut self) {
        if let Some(late_at) = self.shared.options.load.late_at() {
            self.runner.handle_lateness(late_at);
        }
        let load = &self.shared.options.load;
        if let Some(at) = load.keeps_being_late().then(boot).or(load.held_back_at()) {
            self.runner.expect_slow_heartbeats(at);
        }
        if let Some(at) = *self.shared.leaderless_at.lock() {
            self.runner.handle_leaderless(at);
        }
    }

    /// Tells the routes whether the site is calm, which sets how often they probe its cameras. Returns the time until it has to be
    /// called again.
    fn set_probe_pace(&mut self) -> Duration {
        let now = boot();
        let overdue =
            self.last_heartbeat.map(|heard| heard + HEARTBEAT_OVERDUE).filter(|overdue| now < *overdue);
        let is_heard = !self.is_closed && (overdue.is_some() || self.runner.is_silence_excused(now));
        self.review_devices(is_heard);
        let is_calm = self.is_at_rest && is_heard;
        if !is_calm {
            self.changed_at = now;
        }
        let due = self.routes.set_calm(is_calm, &self.stalled).into_iter().chain(overdue).min();
        due.map_or(TICK, |due| due.since(now))
    }

    /// Asks the backup prober to keep a head start too, of the streams whose login is known to work. It asks only once the recorder's
    /// connection was closed: while the recorder may still run, neither the line nor the cameras are known to have room for that.
    fn ask_for_spare_head_start(&self) {
        let mut streams: AheadStreams = self.runner.spare_streams();
        streams.retain(|camera, stream| {
            self.routes.trial_outcome(camera, *stream) == Some(StreamTestOutcome::Succeeded)
        });
        if self.is_closed && !streams.is_empty() {
            report_or_drop(&self.shared.head_starts, (self.site.clone(), streams));
        }
    }

    /// Lets the runner begin or drop the head start, if that decision is due.
    fn review_head_start(&mut self) {
        let now = boot();
        self.head_start_reviewed_at = now;
        if self.runner.head_start_due().is_none_or(|due| due > now) {
            return;
        }
        let Some(probes) = self.routes.report() else { return };
        let is_left_out = |camera: &CameraId, stream| {
            let trials = [StreamRole::Main, stream].map(|tried| self.routes.trial_outcome(camera, tried));
            trials.contains(&Some(StreamTestOutcome::NoSession))
                || self
                    .accepted
                    .as_ref()
                    .is_none_or(|accepted| !self.recorders.may_start_ahead(accepted, camera, stream))
        };
        let action = self.runner.review_head_start(now, &probes, is_left_out);
        if matches!(action, Some(StandbyAction::BeginHeadStart(_))) {
            self.ask_for_spare_head_start();
        }
        self.follow_head_start(action);
    }

    /// Carries out `action` if it begins or drops the head start.
    fn follow_head_start(&mut self, action: Option<StandbyAction>) {
        match (action, &self.accepted) {
            (Some(StandbyAction::BeginHeadStart(cameras)), Some(accepted)) => {
                tracing::info!(site = %self.site, cameras = cameras.len(), "the site's recorder may be lost: standby keeps its cameras' frames in memory");
                self.recorders.begin_head_start(accepted, cameras, self.runner.has_spare_head_start());
            }
            (Some(StandbyAction::DropHeadStart), _) => {
                tracing::info!(site = %self.site, "no takeover: standby has dropped the frames in its memory");
                self.disturbances.handle_false_start(boot(), self.recorders.drop_head_start());
            }
            _ => {}
        }
    }

    /// Reconfigures the recorders after this host has got authority under `epoch`, or has lost it if that is `None`.
    fn handle_authority_change(&mut self, epoch: Option<Epoch>) {
        match epoch {
            Some(epoch) => {
                tracing::info!(site = %self.site, %epoch, "standby has taken over from the site's recorder");
                self.known_epoch = self.known_epoch.max(epoch);
            }
            None => {
                tracing::info!(site = %self.site, "standby on this node is no longer active for the site")
            }
        }
        self.configure_recorders();
    }

    fn configure_recorders(&mut self) {
        if let Some(accepted) = &self.accepted {
            self.recorders.configure(accepted, self.runner.authority().is_some());
        }
    }

    /// Ends the run of this host's recorder if it has neither authority nor cameras.
    fn end_idle_run(&mut self) {
        if self.runner.authority().is_none() && !self.recorders.is_recording() {
            self.recorders.end_run();
        }
    }

    /// Records the same streams in a new run, if the present one has to be replaced after a panic.
    async fn replace_crashed_run(&mut self) {
        if !self.recorders.end_crashed_run() {
            return;
        }
        let streams: Vec<_> =
            self.runner.recording().map(|(camera, stream)| (camera.clone(), stream)).collect();
        for (camera, stream) in streams {
            self.record(self.accepted.clone(), camera, stream).await;
        }
    }

    /// Applies changes of the site's configuration and of routes to the recordings.
    fn follow_routes(&mut self) {
        if let Some(config) = self.routes.take_changed_config() {
            for camera in self.recorders.cameras_without_stream(&config) {
                self.recorders.end(&camera, StopReason::Stopped);
                self.runner.handle_ended(&camera);
            }
            self.accepted = Some(Arc::new(config));
            self.changed_at = boot();
            self.configure_recorders();
        }
    }

    /// Passes the state of the takeover on to the part that reads the cameras' memory cards.
    fn follow_cards(&mut self) {
        self.cards.update(Takeover {
            config: self.accepted.as_ref(),
            has_authority: self.runner.authority().is_some(),
            statuses: self.recorders.statuses(),
            home_beat: self.last_heartbeat,
        });
    }

    /// Updates the modules that analyse the recorded cameras, and passes any change on to the recorders.
    fn follow_modules(&mut self) {
        let Some(accepted) = &self.accepted else { return };
        let has_authority = self.runner.authority().is_some();
        if let Some(analyses) =
            self.modules.update(accepted, self.recorders.recorded_cameras(), has_authority)
        {
            self.recorders.set_analyses(accepted, analyses);
        }
    }

    /// Carries out all actions that are due.
    async fn run_actions(&mut self) {
        let now = boot();
        let due_retries: Vec<_> = self.retry_at.extract_if(.., |_, at| *at <= now).collect();
        for (camera, _) in due_retries {
            self.runner.handle_ended(&camera);
        }
        while let Some(action) = self.runner.next(boot(), self.routes.answering()) {
            match (action, self.accepted.clone()) {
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

    /// Starts to record a camera, and schedules another attempt if that fails.
    async fn record(&mut self, accepted: Option<Arc<StandbyConfig>>, camera: CameraId, stream: StreamRole) {
        let begun = match &accepted {
            Some(accepted) => self.recorders.record(accepted, &camera, stream).await,
            None => Err(super::recorders::BeginError::Unknown),
        };
        match begun {
            Ok(()) => tracing::info!(%camera, ?stream, "standby is recording"),
            Err(error) => {
                tracing::error!(%camera, %error, "standby can't record");
                self.retry_at.insert(camera, boot() + RETRY_INTERVAL);
            }
        }
    }

    /// Returns the time until the next action may be due, which is at most [`TICK`].
    fn next_step(&self) -> Duration {
        let now = boot();
        let paced = self.runner.poll_timeout().filter(|at| *at > now);
        let head_start = self.runner.head_start_due().filter(|due| *due > self.head_start_reviewed_at);
        let next = self.retry_at.values().copied().chain(paced).chain(head_start).min();
        next.map_or(TICK, |at| at.since(now).min(TICK))
    }

    /// Publishes how the cameras are protected, sends the heartbeat of this host's recorder, and starts the trial connections that
    /// are due.
    fn report(&mut self, state: &ControlState) {
        if self.runner.authority().is_some()
            && let Some(accepted) = self.accepted.clone()
        {
            self.recorders.server(&accepted);
        }
        let Some(site) = state.site(&self.site) else { return };
        // No trial connections are made while cameras may be needed, nor on hosts that only probe.
        if site.authority == AuthorityState::Home
            && site.placement.as_ref() == Some(&self.shared.options.host)
            && !self.shared.options.load.is_late()
        {
            self.routes.start_trials(site, &self.recorders.refused_at_site);
        }
        // Only a hot standby records beside a recorder that works.
        let is_hot = self.accepted.as_ref().is_some_and(|accepted| accepted.tier == Tier::Hot);
        let stands_in = !is_hot || self.runner.authority().is_some();
        self.recorders.set_stands_in(|camera| stands_in || site.assisted.contains(camera));
        let mut protection = self.routes.protection(site, self.budget(site));
        for (camera, known) in &mut protection {
            let found = self.recorders.findings(camera);
            (known.detectors, known.flaws) = (found.detectors, found.flaws);
            known.frame_loss = found.frame_loss;
            known.failure = known.failure.take().or_else(|| self.recorders.failure(camera));
            known.modules = Some(self.modules.protection(camera.local()));
        }
        if let Some(beat) = self.recorders.heartbeat(self.known_epoch, self.runner.applied_index()) {
            let streams = BTreeMap::from_iter(self.runner.recording());
            for report in beat.cameras.iter().filter(|report| report.is_recorded()) {
                let Some(known) = protection.get_mut(&report.camera) else { continue };
                known.protection = match streams.get(&report.camera) == Some(&StreamRole::Sub) {
                    true => StandbyReadiness::SubStreamOnly,
                    false => StandbyReadiness::Recorded,
                };
            }
            report_or_drop(&self.shared.beats, (self.site.clone(), beat));
        }
        if let Some(handle) = self.shared.sites.lock().get_mut(&self.site) {
            handle.protection = protection;
        }
    }
}
