//! Drills: simulated failures of sites, measured by what was actually recorded.
//!
//! | module | |
//! |---|---|
//! | `requests` | starting and stopping drills |
//! | `kinds` | the kinds of drills in the API and in the control log |
//! | `timeline` | what happened when, according to the control log (pure) |
//! | `measure` | who recorded when, and a comparison of the frames |
//! | `report` | whether everything happened as expected (pure) |
//! | `steps`, `summary` | a report as consecutive steps; the reports of all sites together (pure) |
//! | `picture` | a report as an SVG picture (pure) |
//! | `store` | reports, kept beside the vault |
//! | `gather` | the reports of all nodes |
//! | `period` | the drills of each site in a period |
//! | `unreported` | drills that ended without a report |
//! | `schedule` | which drill is due (pure) |
//! | `http` | the HTTP API |
//!
//! The node that keeps a site's vault writes the reports of its drills. This module makes no decisions: a
//! simulated failure is handled like a real one, and a drill ends by the control log even if no node follows
//! it.

mod gather;
pub mod http;
mod kinds;
mod measure;
mod period;
mod picture;
mod report;
mod requests;
mod schedule;
mod steps;
mod store;
mod summary;
mod timeline;
mod unreported;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use api::drills::{DrillTimeline, FrameComparison, Report, Span, TakeoverDecision};
use api::status::StandbyModule;
use archive::ArchiveReader;
use cluster::NodeContext;
use cluster::cameras::RecordingSnapshot;
use cluster::relay::Relay;
use control_log::ControlLog;
use decide::control::{ControlCommand, ControlEvent, ControlState, Drill, DrillKind};
use decide::{NodeId, SiteId};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use wire::UnixMicros;

pub use period::{DrillsOfPeriod, PastDrill};
use report::{DrilledCameras, ReportInput};
pub use store::ReportStore;

/// An entry of the control log that was applied while a drill was running.
#[derive(Clone, Debug)]
pub struct DrillUpdate {
    /// When it was applied here, by this node's wall clock.
    pub at: UnixMicros,
    /// The log's state after it.
    pub state: Arc<ControlState>,
    pub events: Arc<[ControlEvent]>,
    /// When this node last heard the recorders of the drilled sites.
    pub last_beats: BTreeMap<SiteId, UnixMicros>,
}

/// Size of the queue of [`DrillUpdate`]s.
pub const DRILL_UPDATES_MAX: usize = 4096;
/// How long to wait for the last footage of the site after a drill: its segment has to be closed and sent.
const FOOTAGE_TIMEOUT: Duration = Duration::from_secs(90);
/// How long the site's footage is awaited once its entries are here. Without it, frames are counted instead of compared.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(15);
/// How often to check whether it has arrived.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Number of attempts to record the result in the control log.
const ATTEMPTS_MAX: u32 = 10;

/// Subfolder of the vault: reports of drills.
const DIR: &str = "drills";

/// Whether the modules of a site are protected, by camera.
type ModuleProtection = dyn Fn(&SiteId) -> BTreeMap<String, Vec<StandbyModule>> + Send + Sync;
/// Who records each camera now.
type CameraStates = dyn Fn() -> Arc<RecordingSnapshot> + Send + Sync;

/// Starts, follows and reports drills on one node.
#[derive(Clone)]
pub struct DrillService {
    inner: Arc<Inner>,
}

struct Inner {
    node: String,
    me: NodeId,
    log: ControlLog,
    relay: Relay,
    archive: ArchiveReader,
    store: ReportStore,
    /// Drills that have ended and are being measured.
    measured: Mutex<BTreeMap<SiteId, String>>,
    modules: OnceLock<Box<ModuleProtection>>,
    camera_states: OnceLock<Box<CameraStates>>,
}

/// A running drill.
struct ActiveDrill {
    drill: Drill,
    course: DrillTimeline,
    cameras: DrilledCameras,
}

impl DrillService {
    /// Follows drills and starts scheduled ones.
    pub fn start(node: &NodeContext, marks: mpsc::Receiver<DrillUpdate>) -> Self {
        let NodeContext { config, log, relay, vault, workers, .. } = node;
        let inner = Inner {
            node: config.now().hub.name.clone(),
            me: node.me(),
            log: log.clone(),
            relay: relay.clone(),
            archive: vault.archive().read_only(),
            store: ReportStore::new(config.now().vault.dir.join(DIR)),
            measured: Mutex::default(),
            modules: OnceLock::new(),
            camera_states: OnceLock::new(),
        };
        let drills = Self { inner: Arc::new(inner) };
        drills.answer_other_nodes();
        workers.keep_running("drill reports", (drills.clone(), marks), |(drills, marks), _| {
            Box::pin(drills.follow(marks))
        });
        workers.keep_running(
            "drill schedule",
            (drills.clone(), config.clone()),
            |(drills, config), worker| Box::pin(drills.run_schedule(config, worker)),
        );
        workers.keep_running("missing drill reports", drills.clone(), |drills, worker| {
            Box::pin(drills.report_missed(worker))
        });
        drills
    }

    /// Reports name modules from now on. The source exists only after this service.
    pub fn set_module_protection(&self, source: Box<ModuleProtection>) {
        self.inner.modules.get_or_init(|| source);
    }

    /// Reports tell a dead camera from one outside its hours from now on. This source also exists only after this service.
    pub fn set_camera_states(&self, source: Box<CameraStates>) {
        self.inner.camera_states.get_or_init(|| source);
    }

    pub fn store(&self) -> &ReportStore {
        &self.inner.store
    }

    pub fn log(&self) -> &ControlLog {
        &self.inner.log
    }

    async fn follow(&self, marks: &mut mpsc::Receiver<DrillUpdate>) {
        let mut running = BTreeMap::new();
        // Drills that were running before this node was started.
        let known = DrillUpdate {
            at: wire::clock::wall(),
            state: self.inner.log.state(),
            events: Arc::default(),
            last_beats: BTreeMap::new(),
        };
        self.handle_update(&mut running, &known);
        while let Some(mark) = marks.recv().await {
            self.handle_update(&mut running, &mark);
        }
    }

    fn handle_update(&self, running: &mut BTreeMap<SiteId, ActiveDrill>, mark: &DrillUpdate) {
        let goes_on = |name: &SiteId, running: &ActiveDrill| {
            let drill = mark.state.site(name).and_then(|site| site.drill.as_ref());
            drill.is_some_and(|drill| drill.index == running.drill.index)
        };
        let ended: Vec<_> = running.extract_if(.., |name, running| !goes_on(name, running)).collect();
        ended.into_iter().for_each(|ended| self.handle_drill_end(ended, mark));
        // The node that keeps the vault now writes the report.
        running.retain(|name, _| mark.state.site(name).is_some_and(|site| site.vault == Some(self.inner.me)));
        for (name, site) in mark.state.sites().iter().filter(|(_, site)| site.vault == Some(self.inner.me)) {
            let Some(drill) = site.drill.as_deref() else { continue };
            let about = |event: &&ControlEvent| event.site().is_none_or(|of| of == name);
            let known = running.entry(name.clone()).or_insert_with(|| {
                let begins = |event: &ControlEvent| matches!(event, ControlEvent::DrillChanged { drill: Some(of), .. } if of.index == drill.index && !of.failure_over);
                let begins = mark.events.iter().filter(about).any(begins);
                let cameras = self.inner.cameras(name);
                ActiveDrill { course: self.course(drill, begins.then_some(mark.at)), drill: drill.clone(), cameras }
            });
            let last_beat = mark.last_beats.get(name).copied();
            timeline::note_leader_change(&mut known.course, drill, &mark.state);
            mark.events
                .iter()
                .filter(about)
                .for_each(|event| timeline::handle_event(&mut known.course, mark.at, event, last_beat));
            // Events may have been missed.
            timeline::note_drill(&mut known.course, mark.at, Some(drill));
        }
    }

    fn handle_drill_end(&self, (site, mut running): (SiteId, ActiveDrill), mark: &DrillUpdate) {
        let about = |event: &&ControlEvent| event.site() == Some(&site);
        mark.events
            .iter()
            .filter(about)
            .for_each(|event| timeline::handle_event(&mut running.course, mark.at, event, None));
        timeline::note_drill(&mut running.course, mark.at, None);
        timeline::note_leader_change(&mut running.course, &running.drill, &mark.state);
        self.report_on(site, running);
    }

    /// Begins the timeline of a drill. If it did not begin just now, this node has missed a part of it.
    fn course(&self, drill: &Drill, begun: Option<UnixMicros>) -> DrillTimeline {
        let before = || drill.begun.map_or_else(wire::clock::wall, |at| at.time);
        let missed = || format!("{} was not running for the whole drill", self.inner.node);
        DrillTimeline {
            begun_us: begun.unwrap_or_else(before),
            interrupted: begun.is_none().then(missed),
            ..DrillTimeline::default()
        }
    }

    /// Measures an ended drill and reports it, in the background.
    fn report_on(&self, site: SiteId, running: ActiveDrill) {
        self.inner.measured.lock().insert(site.clone(), running.drill.order.id.clone());
        let drills = self.clone();
        tokio::spawn(async move {
            if let Err(error) = drills.finish(&site, running).await {
                tracing::error!(
                    %site, error = wire::text::format_error_chain(&*error),
                    "can't create a failover drill's report"
                );
            }
            drills.inner.measured.lock().remove(&site);
        });
    }

    /// Measures an ended drill and reports it.
    async fn finish(&self, site: &SiteId, running: ActiveDrill) -> anyhow::Result<()> {
        let ended = running.course.ended_us.unwrap_or(running.course.begun_us + running.drill.order.length);
        let within = (running.course.begun_us - Duration::from_secs(5), ended + Duration::from_secs(3));
        let took_over = running.course.verdict == Some(TakeoverDecision::RecorderLost);
        let is_forwarded =
            took_over && running.course.host.as_ref().is_some_and(|host| *host != self.inner.node);
        self.until_settled(site, ended, within, is_forwarded).await;
        let _ = tokio::time::timeout(COMPARISON_TIMEOUT, self.until_arrived(site, (within.0, ended))).await;
        let (inner, of) = (self.inner.clone(), site.clone());
        let (index, report) = tokio::task::spawn_blocking(move || {
            let index = running.drill.index;
            inner.report(&of, running, within).map(|report| (index, report))
        })
        .await??;
        tracing::info!(
            %site, id = report.id, ok = report.ok, problems = ?report.problems,
            "failover drill finished"
        );
        self.record_result(site, index, report.ok).await;
        Ok(())
    }

    /// Waits for the site's entries up to `end`, and for the footage of a standby on another machine, but not longer than
    /// [`FOOTAGE_TIMEOUT`].
    async fn until_settled(&self, site: &SiteId, end: UnixMicros, within: Span, is_forwarded: bool) {
        let here = || {
            if is_forwarded && !measure::is_forwarded(&self.inner.archive, site, (within.0, end)) {
                return false;
            }
            let recorded = measure::recorded(&self.inner.archive, site, within).unwrap_or_default();
            let mut of_site = recorded.values().filter(|recorded| !recorded.site.is_empty()).peekable();
            let any = of_site.peek().is_some();
            any && of_site.all(|recorded| recorded.site.last().is_some_and(|span| span.1 >= end))
        };
        let settled = async {
            while !here() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        if tokio::time::timeout(FOOTAGE_TIMEOUT, settled).await.is_err() {
            tracing::warn!(
                %site,
                "the failover drill's report is incomplete: some of the site's footage has not reached the \
                 hub"
            );
        }
    }

    /// Waits for the rest of the streams that the site is sending.
    async fn until_arrived(&self, site: &SiteId, span: Span) {
        let archive = &self.inner.archive;
        let is_partial = |arrived: Vec<bool>| arrived.contains(&true) && arrived.contains(&false);
        for stream in measure::recorded(archive, site, span).unwrap_or_default().into_keys() {
            while measure::arrived(archive, site, &stream, span).is_ok_and(is_partial) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Records the result in the control log. Retries, since there may be no leader for a moment.
    async fn record_result(&self, site: &SiteId, drill: u64, passed: bool) {
        for _ in 0..ATTEMPTS_MAX {
            let node = Some(self.inner.me);
            let command = ControlCommand::RecordDrillResult { site: site.clone(), drill, passed, node };
            match self.inner.log.propose(command).await {
                Ok(_) => return,
                Err(error) => {
                    tracing::warn!(%site, %error, "can't store the result of a drill in the control log")
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Sites whose drill is being measured here.
    fn under_way(&self) -> BTreeSet<SiteId> {
        self.inner.measured.lock().keys().cloned().collect()
    }
}

impl Inner {
    /// A site's cameras as they are now.
    fn cameras(&self, site: &SiteId) -> DrilledCameras {
        let state = self.log.state();
        let snapshot = self.camera_states.get().map(|latest| latest());
        let reported = || snapshot.iter().filter_map(|snapshot| snapshot.sites.get(site)).flatten();
        let logged = state.site(site).into_iter().flat_map(|site| site.cameras.keys());
        let off_hours = reported().filter(|(_, status)| status.recorded_by.is_not_scheduled());
        DrilledCameras {
            all: logged.chain(reported().map(|(camera, _)| camera)).cloned().collect(),
            off_hours: off_hours.map(|(camera, _)| camera.clone()).collect(),
        }
    }

    /// Creates and stores the report.
    fn report(&self, site: &SiteId, running: ActiveDrill, within: Span) -> anyhow::Result<Report> {
        let ActiveDrill { drill, course, mut cameras } = running;
        cameras.off_hours.extend(self.cameras(site).off_hours);
        // After a restart the log may show a drill again that was already reported.
        if let Some(kept) = self.store.report(&drill.order.id, site).filter(|_| course.interrupted.is_some())
        {
            return Ok(kept);
        }
        let mut recorded = measure::recorded(&self.archive, site, within)?;
        // Until a round is opened, footage of a standby has nothing to do with the drill.
        let doubted = course.suspect_us.unwrap_or(course.begun_us);
        let earlier: BTreeMap<_, _> = recorded
            .iter_mut()
            .filter_map(|(stream, recorded)| {
                Some((stream.clone(), measure::drop_earlier_takeover(recorded, doubted)?))
            })
            .collect();
        let mut compared = BTreeMap::new();
        let mut counted = Vec::new();
        for (stream, spans) in recorded.iter().filter(|_| drill.order.kind == DrillKind::Recorder) {
            let both = measure::extent(&spans.standby).and_then(|whole| measure::shared(whole, within));
            let Some(both) = both else { continue };
            let by_number = measure::count(&self.archive, site, stream, spans)?;
            let frames = if measure::arrived(&self.archive, site, stream, both)?.contains(&false) {
                counted.push(stream.to_string());
                by_number
            } else {
                let by_content =
                    measure::compare(&self.archive, site, stream, within, earlier.get(stream).copied())?;
                // A frame that looks like another one isn't missed by its checksum.
                FrameComparison { lost: by_content.lost.max(by_number.lost), ..by_content }
            };
            compared.insert(stream.clone(), frames);
        }
        let earlier = earlier.into_values().max();
        let facts = ReportInput {
            site,
            node: &self.node,
            drill: &drill,
            course,
            cameras,
            recorded,
            compared,
            earlier,
        };
        let mut report = report::draw_up(facts);
        if !counted.is_empty() {
            let streams = counted.join(", ");
            report.notes.push(format!(
                "the site has not sent all of {streams}, so those frames were counted instead of compared"
            ));
        }
        report.modules = self.modules.get().map(|of_site| of_site(site)).unwrap_or_default();
        for camera in
            report.cameras.iter_mut().filter(|camera| drill.order.shadow && !camera.recorded.site.is_empty())
        {
            let count = |gap| measure::site_frames(&self.archive, site, &camera.stream, gap);
            camera.frames_missing = camera.gap.map(count).transpose()?;
        }
        self.store.save(&report)?;
        Ok(report)
    }
}
