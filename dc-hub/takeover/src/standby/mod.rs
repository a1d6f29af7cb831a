//! Runs standbys on this node: records sites whose own recorder has failed.
//!
//! It probes the cameras of every site whose standby host is this node, reports the results to all voters,
//! and starts and stops recording as decided by [`decide::standby::StandbyRunner`].
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | `cards` | fills the seconds of a takeover from the cameras' cards | how a card is read |
//! | `config_store` | stores the configurations that sites sent | who uses them |
//! | `facts` | the part of a configuration that goes to the control log | addresses, passwords |
//! | `head_starts` | what the head starts of all sites share | when one begins |
//! | `modules` | runs the cameras' modules, and exchanges their states | what a state means |
//! | `overlap` | how long a replaced stream goes on (pure) | why it is replaced |
//! | `protection` | whether each camera could be recorded by the standby | |
//! | `recorders` | records the cameras of one site | why |
//! | `route`, `routes` | the ways to a site's cameras: direct, and through each gateway | what is recorded |
//! | `full_devices` | the answers of cameras whose devices have no connection for a probe (pure) | |
//! | `route_choice` | which of them a camera uses (pure) | |
//! | `uplink_governor` | how much of the site's line the streams may take (pure) | which streams |
//! | `round_trips` | a route's round trip, and whether it has a queue (pure) | |
//! | `stalled_cameras` | which cameras need frequent probes (pure) | |
//! | `signs` | what this node has last noticed of a site's recorder (pure) | |
//! | `site` | one site's task | other sites |
//!
//! No call blocks, and all outputs go through bounded queues. Each site has its own task, so that problems of
//! one site don't affect others.

mod cards;
mod config_store;
mod full_devices;
mod head_starts;
mod modules;
mod overlap;
pub mod protection;
mod recorders;
mod round_trips;
mod route;
mod route_choice;
mod routes;
mod signs;
mod site;
mod site_spec;
mod stalled_cameras;
mod uplink_governor;

use std::collections::BTreeMap;
use std::sync::Arc;

use archive::Archive;
use archive::live::LiveSegments;
use cluster::boot;
use cluster::load::NodeLoad;
use decide::control::{BitsPerSecond, ControlState, SiteRecord};
use decide::evidence::{CameraProbeResult, CameraProbeResults};
use decide::heartbeat::{CameraState, Heartbeat};
use decide::standby::{LostCameras, StandbyRunnerSettings, StreamRole};
use decide::{BootInstant, CameraId, HostId, PathId, SiteId};
use parking_lot::Mutex;
use service::workers::{Task, Worker, Workers};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinSet;

use crate::gateways::Gateways;
pub use config_store::{StandbyConfigStore, StandbyConfigStoreError};
pub use head_starts::HeadStarts;
pub use modules::StandbyModules;
pub use protection::CameraProtection;
use signs::RecorderSigns;
pub use site_spec::SiteStandbySpec;
use stalled_cameras::StalledCameras;

/// Everything that a [`StandbyHost`] needs.
#[derive(Clone)]
pub struct StandbyHostOptions {
    /// This host in the control log.
    pub host: HostId,
    /// The name of the path to the sites' cameras, for reports.
    pub path: PathId,
    pub archive: Archive,
    /// For live viewers.
    pub live: Arc<LiveSegments>,
    /// The configurations of sites.
    pub accepted: Arc<StandbyConfigStore>,
    pub gateways: Arc<Gateways>,
    pub runner: StandbyRunnerSettings,
    pub modules: Arc<StandbyModules>,
    pub head_starts: Arc<HeadStarts>,
    pub load: NodeLoad,
    /// Returns the present `standby.uplink_mbit`.
    pub configured_uplink: Arc<dyn Fn() -> BitsPerSecond + Send + Sync>,
}

/// The streams of a head start.
pub type AheadStreams = BTreeMap<CameraId, StreamRole>;

/// Messages for all voters.
pub struct StandbyReportReceivers {
    /// Reports about cameras, after every round of probes.
    pub answers: mpsc::Receiver<CameraProbeResults>,
    /// Heartbeats of standbys on this node.
    pub heartbeats: mpsc::Receiver<(SiteId, Heartbeat)>,
    /// For the second node that probes the site's cameras.
    pub head_starts: mpsc::Receiver<(SiteId, AheadStreams)>,
}

/// The standbys on this node.
pub struct StandbyHost {
    states: watch::Sender<Arc<ControlState>>,
    shared: Arc<Shared>,
    task: Task,
}

/// State shared by the sites' tasks.
struct Shared {
    options: StandbyHostOptions,
    answers: mpsc::Sender<CameraProbeResults>,
    beats: mpsc::Sender<(SiteId, Heartbeat)>,
    head_starts: mpsc::Sender<(SiteId, AheadStreams)>,
    sites: Mutex<BTreeMap<SiteId, SiteHandle>>,
    /// When this node last knew of no leader.
    leaderless_at: Mutex<Option<BootInstant>>,
}

/// Data exchanged with the task of one site.
struct SiteHandle {
    /// The control log has changed something about the site. Other entries wake no task, since there are thousands of both.
    news: Arc<Notify>,
    signs: watch::Sender<RecorderSigns>,
    stalled: StalledCameras,
    protection: BTreeMap<CameraId, CameraProtection>,
    /// The cameras whose devices turn this node's recordings away.
    turned_away: Vec<CameraId>,
}

impl StandbyHost {
    /// Starts without any standbys.
    pub fn start(options: StandbyHostOptions, workers: &Workers) -> (Self, StandbyReportReceivers) {
        let (answers, answers_out) = mpsc::channel(wire::limits::WAITING_REPORTS.max);
        let (beats, beats_out) = mpsc::channel(wire::limits::WAITING_REPORTS.max);
        let (head_starts, head_starts_out) = mpsc::channel(wire::limits::WAITING_REPORTS.max);
        let (states, followed) = watch::channel(Arc::<ControlState>::default());
        let shared = Arc::new(Shared {
            options,
            answers,
            beats,
            head_starts,
            sites: Mutex::default(),
            leaderless_at: Mutex::default(),
        });
        let task = workers.spawn_graceful("standbys", |worker| supervise(shared.clone(), followed, worker));
        (
            Self { states, shared, task },
            StandbyReportReceivers {
                answers: answers_out,
                heartbeats: beats_out,
                head_starts: head_starts_out,
            },
        )
    }

    /// Takes in the control log's state, as applied by this node.
    pub fn handle_state(&self, state: Arc<ControlState>) {
        self.states.send_replace(state);
    }

    /// This node hears from no leader, so no verdict can reach it.
    pub fn handle_leaderless(&self) {
        *self.shared.leaderless_at.lock() = Some(boot());
    }

    /// This node has received a heartbeat of the site's own recorder.
    pub fn handle_site_recorder_heartbeat(
        &self,
        site: &SiteId,
        heartbeat: &Heartbeat,
        turned_away: &[CameraId],
    ) {
        let refused = heartbeat.cameras.iter().filter(|report| report.state == CameraState::Refused);
        let recorded = heartbeat.cameras.iter().filter(|report| report.is_recorded());
        let late_at = self.shared.options.load.late_at();
        if let Some(handle) = self.shared.sites.lock().get_mut(site)
            && !handle.signs.borrow().is_outdated(boot(), heartbeat, late_at)
        {
            handle.signs.send_replace(RecorderSigns {
                newest: Some((heartbeat.origin, heartbeat.number)),
                heartbeat: Some((boot(), LostCameras::of(heartbeat))),
                stalled: handle.stalled.update(boot(), &heartbeat.cameras),
                refused: refused.map(|report| report.camera.clone()).collect(),
                recorded: recorded.map(|report| report.camera.clone()).collect(),
                turned_away: turned_away.to_vec(),
                ..RecorderSigns::default()
            });
        }
    }

    /// Another node has reported which of a site's cameras answer it. If it is the site's standby, it may lack the others because
    /// of this node's probes.
    pub fn handle_answers_of_other_node(&self, site: &SiteRecord, answers: &CameraProbeResults) {
        let is_lacking = |camera: &&CameraId| answers.cameras.get(*camera) != Some(&CameraProbeResult::Free);
        if site.candidate() == Some(&answers.host) {
            let lacking: Vec<CameraId> = site.cameras.keys().filter(is_lacking).cloned().collect();
            self.handle_need_of_other_node(&answers.site, &lacking);
        }
    }

    /// The site's standby on another node gets no connection to these cameras.
    pub fn handle_need_of_other_node(&self, site: &SiteId, cameras: &[CameraId]) {
        if !cameras.is_empty() {
            self.note_signs(site, |signs| signs.needed_elsewhere = Some((boot(), cameras.to_vec())));
        }
    }

    /// The cameras that this node tries to record for a site, and whose devices turn it away.
    pub fn turned_away(&self, site: &SiteId) -> Vec<CameraId> {
        self.shared.sites.lock().get(site).map(|handle| handle.turned_away.clone()).unwrap_or_default()
    }

    /// A connection of the site's own recorder was closed as when its process dies.
    pub fn handle_connection_closed(&self, site: &SiteId) {
        self.note_signs(site, |signs| (signs.closed_at, signs.proved_at) = (Some(boot()), None));
    }

    /// The site's own recorder has shown through a gateway that it still ran when it was `challenged`.
    pub fn handle_liveness_proof(&self, site: &SiteId, challenged: BootInstant) {
        self.note_signs(site, |signs| {
            signs.proved_at = Some(challenged).filter(|at| Some(*at) > signs.closed_at)
        });
    }

    /// The site's standby, which is on another node, has begun a head start. A node that keeps being late keeps no spare one,
    /// since that would delay its own.
    pub fn handle_head_start(&self, site: &SiteId, streams: AheadStreams) {
        if !self.shared.options.load.keeps_being_late() {
            self.note_signs(site, |signs| signs.spare = Some(streams));
        }
    }

    fn note_signs(&self, site: &SiteId, change: impl FnOnce(&mut RecorderSigns)) {
        if let Some(handle) = self.shared.sites.lock().get(site) {
            handle.signs.send_modify(change);
        }
    }

    /// Whether this node could record each camera if the site's own recorder failed now.
    pub fn protection(&self) -> BTreeMap<CameraId, CameraProtection> {
        self.shared.sites.lock().values().flat_map(|desk| desk.protection.clone()).collect()
    }

    /// Stops all standbys. Everything recorded is committed when this returns.
    pub async fn stop(self) {
        self.task.stop().await;
    }
}

/// Runs one task for each site that this node watches. It refuses none, since the control log relies on it.
async fn supervise(shared: Arc<Shared>, mut states: watch::Receiver<Arc<ControlState>>, worker: Worker) {
    let cancel = worker.stop_token();
    let (mut tasks, mut earlier, mut ended_site) = (JoinSet::new(), Arc::<ControlState>::default(), None);
    loop {
        let state = states.borrow_and_update().clone();
        let changed = match state.has_nodes_of(&earlier) {
            true => state.sites_changed_since(&earlier),
            false => state.sites().keys().collect(),
        };
        for site in changed.into_iter().chain(ended_site.take().as_ref()) {
            let mut sites = shared.sites.lock();
            if let Some(running) = sites.get(site) {
                running.news.notify_one();
                continue;
            }
            if !state.probes_cameras_of(site, &shared.options.host) {
                continue;
            }
            let ((signs, noticed), news) =
                (watch::channel(RecorderSigns::default()), Arc::<Notify>::default());
            sites.insert(
                site.clone(),
                SiteHandle {
                    news: news.clone(),
                    signs,
                    stalled: StalledCameras::default(),
                    protection: BTreeMap::new(),
                    turned_away: Vec::new(),
                },
            );
            drop(sites);
            let (shared, site, states) = (shared.clone(), site.clone(), states.clone());
            let cancel = cancel.clone();
            let worker = worker.clone();
            tasks.spawn(async move {
                let running =
                    site::run(shared.clone(), site.clone(), (states, news), noticed, cancel.clone());
                if let Err(error) = tokio::spawn(running).await {
                    if let Some(handle) = shared.sites.lock().get_mut(&site) {
                        handle.protection.clear();
                    }
                    let pause = worker.note_crash(format!("the standby of site {site} has stopped: {error}"));
                    cancel.run_until_cancelled(tokio::time::sleep(pause)).await;
                }
                site
            });
        }
        earlier = state;
        tokio::select! {
            changed = states.changed() => if changed.is_err() { break },
            Some(ended) = tasks.join_next() => {
                if let Ok(site) = ended {
                    shared.sites.lock().remove(&site);
                    ended_site = Some(site); // it may be wanted again by now
                }
            }
            () = cancel.cancelled() => break,
        }
    }
    cancel.cancel();
    while tasks.join_next().await.is_some() {}
}
