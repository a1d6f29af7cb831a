//! Decides what a host does for one site: which cameras it prepares, records and releases.
//!
//! It follows the control log as far as its host has applied it, and the cameras as its prober sees them. It
//! begins cameras one after the other by priority, within the site's uplink; begins none while the site's own
//! recorder heartbeats, but those that this one could not get; and stops what the log no longer asks for.

mod line;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::head_start::{HEARTBEAT_INTERVAL, HeadStart};
use super::streams::{StreamRole, cheapest, select_streams, smallest_of_all, stream_rate};
use crate::authority::{AuthorityState, StandbyMode};
use crate::control::spec::standby_uplink_budget;
use crate::control::{
    BitsPerSecond, CameraHandoverState, CameraSpec, ConfigVersion, ControlState, RecordingLoad, SiteRecord,
    StandbyTier,
};
use crate::epoch::Epoch;
use crate::evidence::{CameraProbeResult, CameraProbeResults};
use crate::ids::{CameraId, HostId, SiteId};
use crate::mutant::{BugInjection, Mutant};
use crate::time::BootInstant;
pub use line::{LineDemand, OpenStream};

/// Timing of a standby.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StandbyRunnerSettings {
    /// Time between the starts of two cameras.
    pub start_interval: Duration,
    /// While the last heartbeat of the site's own recorder is younger than this, it counts as running.
    pub heartbeat_fresh: Duration,
}

impl Default for StandbyRunnerSettings {
    fn default() -> Self {
        Self { start_interval: Duration::from_millis(50), heartbeat_fresh: Duration::from_millis(1_500) }
    }
}

/// What the caller has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StandbyAction {
    /// Connect to the camera, but don't start the stream.
    Prepare(CameraId),
    /// Open all these streams at once and keep their frames in memory. `Record` stores them.
    BeginHeadStart(BTreeMap<CameraId, StreamRole>),
    /// Close those of them that aren't recorded, and drop their frames.
    DropHeadStart,
    Record {
        camera: CameraId,
        stream: StreamRole,
    },
    /// Stop recording, or let go of what was prepared.
    Stop {
        camera: CameraId,
        /// The camera is released so that the site's own recorder can use it. Recorded as the cause of the
        /// gap.
        hand_over: bool,
    },
    /// The host has authority under this epoch, or (`None`) has lost it.
    Authority(Option<Epoch>),
}

/// The standby of one site on one host.
#[derive(Clone, Debug)]
pub struct StandbyRunner {
    site: SiteId,
    host: HostId,
    settings: StandbyRunnerSettings,
    task: StandbyTask,
    config: ConfigVersion,
    cameras: BTreeMap<CameraId, CameraSpec>,
    uplink: BitsPerSecond,
    /// What the line was found to carry. It replaces the budget that follows from the control log.
    found_budget: Option<BitsPerSecond>,
    /// The load that is reserved for the site on this host. The standby plans within it.
    reserved: RecordingLoad,
    /// Cameras that were released to the site or taken back while this host has authority.
    handed_over: BTreeMap<CameraId, CameraHandoverState>,
    authority: Option<Epoch>,
    last_home_heartbeat: Option<BootInstant>,
    cameras_in_use: BTreeMap<CameraId, CameraUse>,
    last_start: Option<BootInstant>,
    applied_index: u64,
    head_start: HeadStart,
    /// Whether this host would take over from a recorder that is expected to run.
    may_start_ahead: bool,
    /// Whether it would if the host that should were lost too.
    is_spare: bool,
    /// Whether the nodes are being asked about the site's own recorder.
    is_suspect: bool,
    rules: BugInjection,
}

/// What the control log asks of this host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum StandbyTask {
    #[default]
    Nothing,
    Prepare,
    /// Record these cameras in parallel to the site's own recorder.
    Assist(BTreeSet<CameraId>),
    /// Record all cameras in parallel to the site's own recorder.
    RecordAlongside,
    /// Record all cameras. Starts no further ones while the site's own recorder is heard.
    RecordUnlessHomeIsBack,
    /// Keep recording, except cameras with a single session, which the site needs.
    KeepRecording,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CameraUse {
    Prepared,
    Recorded(StreamRole),
}

impl StandbyRunner {
    pub fn new(site: SiteId, host: HostId, settings: StandbyRunnerSettings) -> Self {
        Self {
            site,
            host,
            settings,
            task: StandbyTask::Nothing,
            config: ConfigVersion::default(),
            cameras: BTreeMap::new(),
            uplink: BitsPerSecond(0),
            found_budget: None,
            reserved: RecordingLoad::default(),
            handed_over: BTreeMap::new(),
            authority: None,
            last_home_heartbeat: None,
            cameras_in_use: BTreeMap::new(),
            last_start: None,
            applied_index: 0,
            head_start: HeadStart::default(),
            may_start_ahead: false,
            is_spare: false,
            is_suspect: false,
            rules: BugInjection::default(),
        }
    }

    #[must_use]
    pub fn with_injected_bug(self, rules: BugInjection) -> Self {
        Self { rules, ..self }
    }

    /// Takes in the control log's state, as applied by this host.
    pub fn handle_state(&mut self, state: &ControlState) -> Vec<StandbyAction> {
        self.applied_index = state.at().map_or(0, |at| at.index);
        let site = state.site(&self.site).filter(|site| !site.revoked);
        self.task = site.map_or(StandbyTask::Nothing, |site| task_for(site, &self.host));
        let expected = site.filter(|site| {
            site.spec.tier == StandbyTier::Warm
                && site.planned_outage.is_none()
                && matches!(site.authority, AuthorityState::Home | AuthorityState::Suspect)
        });
        self.may_start_ahead = expected.is_some_and(|site| site.placement.as_ref() == Some(&self.host));
        self.is_spare = expected.is_some()
            && !self.may_start_ahead
            && state.backup_prober(&self.site) == Some(&self.host);
        self.is_suspect = site.is_some_and(|site| site.authority == AuthorityState::Suspect);
        let round = site.and_then(|site| site.round.as_ref().filter(|round| round.holder == site.spec.home));
        self.head_start.set_vote(round.is_some_and(|round| !round.silent.is_empty()));
        if let Some(site) = site {
            if self.config != site.config_version() {
                self.config = site.config_version();
                self.cameras.clone_from(&site.cameras);
            }
            self.uplink = site.spec.uplink;
            self.reserved = site.reserved_on(&self.host);
        }
        let authority =
            site.filter(|site| site.authority.delegated_to() == Some(&self.host)).map(|site| site.epoch);
        let handed_over = site.filter(|_| authority.is_some()).map(|site| &site.handed_over);
        self.handed_over = handed_over.cloned().unwrap_or_default();
        let mut acts = Vec::new();
        if self.authority != authority {
            self.authority = authority;
            acts.push(StandbyAction::Authority(authority));
        }
        acts.extend(self.stop_unwanted());
        acts
    }

    /// The site's own recorder was heard.
    pub fn handle_site_recorder_heartbeat(&mut self, now: BootInstant) -> Option<StandbyAction> {
        self.last_home_heartbeat = Some(now);
        self.head_start.handle_heartbeat(now).then_some(StandbyAction::DropHeadStart)
    }

    /// The site's own recorder has shown through a gateway that it still ran when it was `challenged`.
    pub fn handle_liveness_proof(
        &mut self,
        now: BootInstant,
        challenged: BootInstant,
    ) -> Option<StandbyAction> {
        // Proofs also arrive between heartbeats, and must not take the head start from the next silence.
        let was_silent = self.last_home_heartbeat.is_none_or(|heard| challenged > heard + HEARTBEAT_INTERVAL);
        (was_silent && self.head_start.give_up(now)).then_some(StandbyAction::DropHeadStart)
    }

    /// A connection of the site's own recorder was closed as when its process dies.
    pub fn handle_connection_closed(&mut self) {
        self.head_start.handle_connection_closed();
    }

    /// From when [`Self::review_head_start`] has to be called, and again after each answer of a camera, until this changes.
    pub fn head_start_due(&self) -> Option<BootInstant> {
        if self.is_ahead_in_vain() {
            return Some(BootInstant(0));
        }
        self.head_start.due().filter(|_| self.may_start_ahead || self.is_ahead())
    }

    /// This host was behind with its work. That delays heartbeats and the verdict, so a head start begins later and lasts longer.
    pub fn handle_lateness(&mut self, late_at: BootInstant) {
        self.head_start.handle_lateness(late_at);
    }

    /// At that time this host asked for fewer heartbeats, or held footage back, behind which they may wait.
    pub fn expect_slow_heartbeats(&mut self, at: BootInstant) {
        self.head_start.expect_slow_heartbeats(at);
    }

    /// This host knew of no leader at that time, so no verdict could have reached it.
    pub fn handle_leaderless(&mut self, at: BootInstant) {
        self.head_start.handle_undecided(at);
    }

    /// Whether a silence of the site's own recorder may be this host's own.
    pub fn is_silence_excused(&self, now: BootInstant) -> bool {
        self.head_start.is_silence_excused(now)
    }

    /// Begins or drops the head start. Streams that `is_left_out` are opened only with authority.
    pub fn review_head_start(
        &mut self,
        now: BootInstant,
        probes: &CameraProbeResults,
        is_left_out: impl Fn(&CameraId, StreamRole) -> bool,
    ) -> Option<StandbyAction> {
        if self.is_suspect {
            self.head_start.handle_undecided(now);
        }
        if self.head_start.is_overdue(now) || self.is_ahead_in_vain() {
            return self.head_start.give_up(now).then_some(StandbyAction::DropHeadStart);
        }
        let suspicion = self.head_start.suspicion(now, probes).filter(|_| self.may_start_ahead)?;
        let mut cameras = BTreeMap::new();
        for (camera, selected) in self.selection(&probes.cameras, None, self.head_start_budget(suspicion)) {
            let Some(spec) = self.cameras.get(&camera) else { continue };
            let has_session =
                !spec.single_session && probes.cameras.get(&camera) == Some(&CameraProbeResult::Free);
            let stream =
                [selected, cheapest(spec).0].into_iter().find(|stream| !is_left_out(&camera, *stream));
            cameras.extend(stream.filter(|_| has_session).map(|stream| (camera, stream)));
        }
        (!cameras.is_empty()).then(|| {
            self.head_start.begin(now, cameras.clone(), false);
            StandbyAction::BeginHeadStart(cameras)
        })
    }

    /// The streams of the head start that the line can carry a second time, while the recorder sends nothing.
    pub fn spare_streams(&self) -> BTreeMap<CameraId, StreamRole> {
        let rate =
            |(camera, stream)| self.cameras.get(camera).map_or(u64::MAX, |spec| stream_rate(spec, stream));
        let taken = self.head_start.cameras().map(rate).fold(0, u64::saturating_add);
        let mut room = standby_uplink_budget(self.uplink).0.saturating_sub(taken);
        let fits = |one: &_| room.checked_sub(rate(*one)).map(|left| room = left).is_some();
        self.head_start.cameras().filter(fits).map(|(camera, stream)| (camera.clone(), stream)).collect()
    }

    /// The site's standby has begun a head start, which would be lost with its host. This one keeps the same frames until
    /// a host has authority.
    pub fn begin_spare_head_start(
        &mut self,
        now: BootInstant,
        cameras: BTreeMap<CameraId, StreamRole>,
    ) -> Option<StandbyAction> {
        (self.is_spare && !self.is_ahead() && !cameras.is_empty()).then(|| {
            self.head_start.begin(now, cameras.clone(), true);
            StandbyAction::BeginHeadStart(cameras)
        })
    }

    pub fn has_spare_head_start(&self) -> bool {
        self.head_start.is_spare()
    }

    fn is_ahead_in_vain(&self) -> bool {
        self.is_ahead()
            && !(self.is_spare && self.head_start.is_spare())
            && !self.may_start_ahead
            && self.authority.is_none()
            && self.task != StandbyTask::Prepare
    }

    fn is_ahead(&self) -> bool {
        self.head_start.cameras().next().is_some()
    }

    /// Recording this camera has ended or failed. It may be started again.
    pub fn handle_ended(&mut self, camera: &CameraId) {
        self.cameras_in_use.remove(camera);
    }

    /// The next action, if there is one now. Call it again at [`Self::poll_timeout`] and whenever an answer
    /// changed.
    pub fn next(
        &mut self,
        now: BootInstant,
        answering: &BTreeMap<CameraId, CameraProbeResult>,
    ) -> Option<StandbyAction> {
        if self.last_start.is_some_and(|begun| now < begun + self.settings.start_interval) {
            return None;
        }
        let act = self.choose(now, answering)?;
        let (camera, doing) = match &act {
            StandbyAction::Prepare(camera) => (camera.clone(), CameraUse::Prepared),
            StandbyAction::Record { camera, stream } => (camera.clone(), CameraUse::Recorded(*stream)),
            _ => return None,
        };
        // A stream that is open already puts no new load on the line, so the next needn't wait.
        self.last_start = if self.head_start.hand_on(&camera) { None } else { Some(now) };
        self.cameras_in_use.insert(camera, doing);
        Some(act)
    }

    /// When the next camera may be started.
    pub fn poll_timeout(&self) -> Option<BootInstant> {
        self.last_start.map(|begun| begun + self.settings.start_interval)
    }

    /// The streams being recorded.
    pub fn recording(&self) -> impl Iterator<Item = (&CameraId, StreamRole)> {
        self.cameras_in_use.iter().filter_map(|(camera, doing)| match doing {
            CameraUse::Recorded(stream) => Some((camera, *stream)),
            CameraUse::Prepared => None,
        })
    }

    /// The last log entry that was taken into account, for this host's heartbeats.
    pub fn applied_index(&self) -> u64 {
        self.applied_index
    }

    /// The epoch under which this host has authority.
    pub fn authority(&self) -> Option<Epoch> {
        self.authority
    }

    fn choose(
        &self,
        now: BootInstant,
        answering: &BTreeMap<CameraId, CameraProbeResult>,
    ) -> Option<StandbyAction> {
        if self.rules.injects(Mutant::StoreBeforeQuorum) && self.is_ahead() {
            return self.choose_among(answering, None);
        }
        match &self.task {
            StandbyTask::Nothing => None,
            StandbyTask::Prepare => {
                let idle = answering.keys().find(|camera| {
                    !self.cameras_in_use.contains_key(*camera)
                        && self.cameras.contains_key(*camera)
                        && self.head_start.cameras().all(|(open, _)| open != *camera)
                })?;
                Some(StandbyAction::Prepare(idle.clone()))
            }
            StandbyTask::Assist(cameras) => self.choose_among(answering, Some(cameras)),
            StandbyTask::RecordAlongside => self.choose_among(answering, None),
            StandbyTask::RecordUnlessHomeIsBack if !self.home_is_fresh(now) => {
                self.choose_among(answering, None)
            }
            StandbyTask::RecordUnlessHomeIsBack | StandbyTask::KeepRecording => {
                let taken_back =
                    self.handed_over.iter().filter(|(_, how)| **how == CameraHandoverState::TakenBack);
                self.choose_among(answering, Some(&taken_back.map(|(camera, _)| camera.clone()).collect()))
            }
        }
    }

    /// The next camera to record: one with a head start, or else one that fits into the remaining budget. A host with
    /// authority records one camera whatever the budget.
    fn choose_among(
        &self,
        answering: &BTreeMap<CameraId, CameraProbeResult>,
        only: Option<&BTreeSet<CameraId>>,
    ) -> Option<StandbyAction> {
        let is_wanted = |camera: &CameraId| {
            only.is_none_or(|only| only.contains(camera))
                && self.cameras.contains_key(camera)
                && !is_released_to_site(&self.handed_over, camera)
        };
        let open = self.head_start.cameras().find(|(camera, _)| is_wanted(camera));
        let open = open.map(|(camera, stream)| (camera.clone(), stream));
        let fitting = || self.selection(answering, only, self.budget()).into_iter().next();
        let is_idle =
            self.authority.is_some() && self.reserved.streams > 0 && self.recording().next().is_none();
        let unrecorded = self
            .cameras
            .iter()
            .filter(|(camera, _)| is_idle && is_wanted(camera) && answering.contains_key(*camera));
        let (camera, stream) = open.or_else(fitting).or_else(|| smallest_of_all(unrecorded))?;
        Some(StandbyAction::Record { camera, stream })
    }

    /// The further cameras that fit into the remaining budget, in the order in which to start them.
    fn selection(
        &self,
        answering: &BTreeMap<CameraId, CameraProbeResult>,
        only: Option<&BTreeSet<CameraId>>,
        budget: BitsPerSecond,
    ) -> Vec<(CameraId, StreamRole)> {
        let recorded: BTreeMap<&CameraId, StreamRole> = self.recording().collect();
        let places =
            usize::try_from(self.reserved.streams).unwrap_or(usize::MAX).saturating_sub(recorded.len());
        let is_free = |camera: &CameraId| {
            !recorded.contains_key(camera) && !is_released_to_site(&self.handed_over, camera)
        };
        let specs = self.cameras.iter().filter(|(camera, _)| is_free(camera));
        let wanted = specs.filter(|(camera, _)| only.is_none_or(|only| only.contains(*camera)));
        let wanted = wanted.map(|(camera, spec)| (camera.clone(), *spec)).collect();
        let rates = recorded
            .iter()
            .filter_map(|(camera, stream)| Some(stream_rate(self.cameras.get(*camera)?, *stream)));
        // Rates come from the site's configuration and may be arbitrarily high.
        let spent = rates.fold(0, u64::saturating_add);
        let left = BitsPerSecond(budget.0.saturating_sub(spent));
        select_streams(&wanted, answering, left).selected.into_iter().take(places).collect()
    }

    fn home_is_fresh(&self, now: BootInstant) -> bool {
        self.last_home_heartbeat.is_some_and(|at| now.since(at) <= self.settings.heartbeat_fresh)
    }

    fn stop_unwanted(&mut self) -> Vec<StandbyAction> {
        let (assigned, cameras, handed_over) = (&self.task, &self.cameras, &self.handed_over);
        let mut stopped = Vec::new();
        self.cameras_in_use.retain(|camera, doing| {
            let let_go = is_released_to_site(handed_over, camera);
            let keep = !let_go && is_still_needed(assigned, cameras.get(camera), camera, *doing);
            if !keep {
                let hand_over = let_go || *assigned == StandbyTask::KeepRecording;
                stopped.push(StandbyAction::Stop { camera: camera.clone(), hand_over });
            }
            keep
        });
        stopped
    }
}

/// What the log asks of `host` for this site.
fn task_for(site: &SiteRecord, host: &HostId) -> StandbyTask {
    let here = site.authority.standby_host() == Some(host);
    match &site.authority {
        // The takeover was planned or requested, so the site's own recorder may still be running.
        AuthorityState::Standby { mode: StandbyMode::Recording, .. } | AuthorityState::Healing { .. }
            if here && (site.planned_outage.is_some() || site.pinned) =>
        {
            StandbyTask::RecordAlongside
        }
        AuthorityState::Standby { mode: StandbyMode::Recording, .. } | AuthorityState::Healing { .. }
            if here =>
        {
            StandbyTask::RecordUnlessHomeIsBack
        }
        AuthorityState::Failback { .. } if here => StandbyTask::KeepRecording,
        _ if site.placement.as_ref() != Some(host) || site.is_taken_over() => StandbyTask::Nothing,
        _ if site.spec.tier == StandbyTier::Hot => StandbyTask::RecordAlongside,
        _ if !site.assisted.is_empty() => StandbyTask::Assist(site.assisted.clone()),
        AuthorityState::Suspect | AuthorityState::Standby { mode: StandbyMode::Armed, .. } => {
            StandbyTask::Prepare
        }
        _ => StandbyTask::Nothing,
    }
}

/// Whether the camera is released to the site although the standby has authority.
fn is_released_to_site(handed_over: &BTreeMap<CameraId, CameraHandoverState>, camera: &CameraId) -> bool {
    handed_over.get(camera) == Some(&CameraHandoverState::ReleasedToSite)
}

fn is_still_needed(
    assigned: &StandbyTask,
    spec: Option<&CameraSpec>,
    camera: &CameraId,
    doing: CameraUse,
) -> bool {
    let Some(spec) = spec else { return false };
    let recorded = matches!(doing, CameraUse::Recorded(_));
    match assigned {
        StandbyTask::Nothing => false,
        StandbyTask::Prepare => !recorded,
        StandbyTask::Assist(cameras) => cameras.contains(camera),
        StandbyTask::RecordAlongside | StandbyTask::RecordUnlessHomeIsBack => true,
        StandbyTask::KeepRecording => recorded && !spec.single_session,
    }
}
