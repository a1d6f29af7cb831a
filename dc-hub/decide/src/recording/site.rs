//! Derives who records each camera of one site.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use wire::OriginId;

use super::recorder::Recorder;
use super::{CameraStatus, NoStandbyReason, NotRecordedReason, OutageCause, RecordedBy};
use crate::control::{ControlState, Membership, SiteRecord, StandbyTier};
use crate::detector::{Busy, DetectorTimers, ReceivedProbeResults};
use crate::evidence::CameraProbeResults;
use crate::heartbeat::Heartbeat;
use crate::ids::{CameraId, HostId, NodeId, PathId, SiteId};
use crate::time::BootInstant;

/// After a run has ended, heartbeats of it may still arrive for this long.
const LATE_HEARTBEATS: Duration = Duration::from_millis(1_500);
/// How long another node's report that it hears nothing is valid. It is repeated every second.
const UNHEARD_VALIDITY: Duration = Duration::from_secs(3);

/// Everything known about the recorders of one site.
#[derive(Clone, Debug, Default)]
pub(super) struct SiteRecorders {
    by_host: BTreeMap<HostId, Recorder>,
    /// The last report of each host about the cameras.
    views: BTreeMap<HostId, ReceivedProbeResults>,
    /// When a camera last answered any host.
    answered: Option<BootInstant>,
    /// When the site's own recorder last proved through a gateway that it was running.
    last_proof: BootInstant,
    ended: Option<EndedRun>,
    /// When each other node last reported that it doesn't hear the site's own recorder.
    unheard_by: BTreeMap<NodeId, BootInstant>,
    /// The ids of the site's cameras, used until its recorder is heard.
    reported_cameras: BTreeSet<CameraId>,
    cameras: BTreeMap<CameraId, CameraStatus>,
    /// When this node first knew of each camera. The camera may not have existed before, so no outage is dated earlier.
    known_since: BTreeMap<CameraId, BootInstant>,
}

/// The end of a run of the site's own recorder.
#[derive(Clone, Copy, Debug)]
struct EndedRun {
    origin: OriginId,
    at: BootInstant,
    announced: bool,
}

impl EndedRun {
    /// Whether nothing was heard of that recorder since. After a goodbye it may keep running until a standby
    /// has taken over.
    fn is_last_of(&self, recorder: &Recorder) -> bool {
        recorder.origin == self.origin && (self.announced || recorder.at < self.at + LATE_HEARTBEATS)
    }
}

/// The state of the site's own recorder.
enum HomeRecorder<'a> {
    Heard(&'a Recorder),
    /// It doesn't record.
    Down(OutageCause),
    /// It is silent, but may be recording.
    Unheard,
}

/// Everything that the state of the site's cameras depends on.
struct SiteView<'a> {
    now: BootInstant,
    /// Silence is counted from here at the earliest.
    since: BootInstant,
    timers: &'a DetectorTimers,
    busy: Busy,
    me: NodeId,
    membership: &'a Membership,
    site: &'a SiteRecord,
}

impl SiteRecorders {
    pub(super) fn handle_heartbeat(
        &mut self,
        now: BootInstant,
        host: &HostId,
        path: Option<&PathId>,
        beat: &Heartbeat,
    ) {
        match self.by_host.get_mut(host) {
            Some(recorder) => recorder.handle_heartbeat(now, path, beat),
            None => drop(self.by_host.insert(host.clone(), Recorder::new(now, path, beat))),
        }
    }

    pub(super) fn handle_liveness_proof(&mut self, at: BootInstant) {
        self.last_proof = self.last_proof.max(at);
    }

    pub(super) fn handle_probe_results(&mut self, now: BootInstant, answers: &CameraProbeResults) {
        let view = ReceivedProbeResults::of(now, answers);
        if answers.any_camera_answers() {
            self.answered = Some(now);
        }
        match self.views.get_mut(&answers.host) {
            Some(known) => *known = view,
            None => drop(self.views.insert(answers.host.clone(), view)),
        }
    }

    /// If the last heartbeat is old, the connection may have been closed by something in between.
    pub(super) fn handle_ended(&mut self, now: BootInstant, origin: OriginId, announced: bool) {
        let is_it = |recorder: &Recorder| recorder.origin == origin && recorder.is_heard(now, BootInstant(0));
        let heard = || self.by_host.values().any(is_it);
        // An announced end is followed by the end of the connection.
        let said_so = self.ended.is_some_and(|ended| ended.origin == origin && ended.announced);
        if announced || heard() && !said_so {
            self.ended = Some(EndedRun { origin, at: now, announced });
        }
    }

    /// The recorder on this host, if this node has just heard it directly.
    pub(super) fn recently_heard_directly(&self, now: BootInstant, host: &HostId) -> Option<&Recorder> {
        self.by_host.get(host).filter(|recorder| recorder.recently_heard_directly(now, LATE_HEARTBEATS))
    }

    pub(super) fn set_cameras(&mut self, cameras: BTreeSet<CameraId>) {
        self.reported_cameras = cameras;
    }

    pub(super) fn handle_silence_report(&mut self, now: BootInstant, by: NodeId) {
        self.unheard_by.insert(by, now);
    }

    /// Updates the state of all cameras.
    pub(super) fn update(
        &mut self,
        (now, since): (BootInstant, BootInstant),
        (me, timers, busy): (NodeId, &DetectorTimers, Busy),
        state: &ControlState,
        name: &SiteId,
    ) -> &BTreeMap<CameraId, CameraStatus> {
        let Some(site) = state.site(name) else {
            self.cameras.clear();
            return &self.cameras;
        };
        let look = SiteView { now, since, timers, busy, me, membership: state.membership(), site };
        let home = self.home(&look);
        let status = |camera: &CameraId| (camera.clone(), self.status(&look, &home, camera));
        let cameras = match self.by_host.get(&site.spec.home) {
            Some(recorder) => recorder.cameras().map(status).collect(),
            None if self.reported_cameras.is_empty() => site.cameras.keys().map(status).collect(),
            None => self.reported_cameras.iter().map(status).collect(),
        };
        self.cameras = cameras;
        if !self.known_since.keys().eq(self.cameras.keys()) {
            let known_since =
                |camera: &CameraId| (camera.clone(), *self.known_since.get(camera).unwrap_or(&now));
            self.known_since = self.cameras.keys().map(known_since).collect();
        }
        &self.cameras
    }

    fn status(&self, look: &SiteView<'_>, home: &HomeRecorder<'_>, camera: &CameraId) -> CameraStatus {
        let before = self.cameras.get(camera);
        let recorded_by = self.recorded(look, home, camera);
        let durable = self.by_host.values().filter_map(|recorder| recorder.last_durable_at(camera)).max();
        let last_durable = durable.max(before.and_then(|before| before.last_durable));
        let home = self.by_host.get(&look.site.spec.home);
        let since = match &recorded_by {
            RecordedBy::Site => home.and_then(|home| home.recorded_since(camera)),
            RecordedBy::Standby(host) => self.by_host.get(host).and_then(|host| host.recorded_since(camera)),
            RecordedBy::Nobody(_) => last_durable,
            RecordedBy::Unknown(_) => home.map(|home| home.at),
        };
        let since = since.or_else(|| self.known_since.get(camera).copied()).unwrap_or(look.now);
        CameraStatus { recorded_by, since, last_durable }
    }

    fn recorded(&self, look: &SiteView<'_>, home: &HomeRecorder<'_>, camera: &CameraId) -> RecordedBy {
        let trouble = match home {
            HomeRecorder::Heard(recorder) => match recorder.not_recording_cause(camera) {
                None if recorder.has_recent_footage(camera, look.now, look.since) => return RecordedBy::Site,
                None => None,
                Some(trouble) => Some(trouble),
            },
            HomeRecorder::Down(cause) => Some(*cause),
            HomeRecorder::Unheard => None,
        };
        if let Some(host) = self.standby_that_records(look, camera) {
            return RecordedBy::Standby(host.clone());
        }
        let standby = self.why_no_standby(look, camera);
        // With authority, and without another recorder to give way to, a standby pauses only for the camera's hours.
        let is_paused = |host| {
            self.by_host
                .get(host)
                .is_some_and(|one| one.is_heard(look.now, look.since) && one.is_idle(camera))
        };
        let trouble = match (home, &standby) {
            (HomeRecorder::Down(_), NoStandbyReason::NotRecording(host)) if is_paused(host) => {
                Some(OutageCause::NotScheduled)
            }
            _ => trouble,
        };
        match trouble {
            Some(cause) => RecordedBy::Nobody(NotRecordedReason { cause, standby }),
            None => RecordedBy::Unknown(NotRecordedReason { cause: OutageCause::NoContact, standby }),
        }
    }

    /// A standby that records the camera, preferably the one with authority.
    fn standby_that_records(&self, look: &SiteView<'_>, camera: &CameraId) -> Option<&HostId> {
        let site = look.site;
        let counts = |host: &HostId| *host != site.spec.home && !site.hosts_without_footage.contains(host);
        let records = |(host, recorder): &(&HostId, &Recorder)| {
            counts(host)
                && recorder.is_heard(look.now, look.since)
                && recorder.not_recording_cause(camera).is_none()
                && recorder.has_recent_footage(camera, look.now, look.since)
        };
        let recording = self.by_host.iter().filter(records).map(|(host, _)| host);
        recording.min_by_key(|host| site.authority.delegated_to() != Some(host))
    }

    fn why_no_standby(&self, look: &SiteView<'_>, camera: &CameraId) -> NoStandbyReason {
        let site = look.site;
        let Some(host) = site
            .authority
            .standby_host()
            .or(site.candidate())
            .filter(|_| site.spec.tier != StandbyTier::None)
        else {
            return match (site.spec.tier, &site.gave_way) {
                _ if site.revoked => NoStandbyReason::Revoked,
                (StandbyTier::None, _) => NoStandbyReason::TierNone,
                (_, Some(gave_way)) => NoStandbyReason::GaveWay(gave_way.host.clone()),
                _ => NoStandbyReason::NoPlace,
            };
        };
        let recorder = self.by_host.get(host).filter(|recorder| recorder.is_heard(look.now, look.since));
        let trouble = recorder.and_then(|recorder| recorder.not_recording_cause(camera));
        let view = self.views.get(host).filter(|view| view.is_fresh(look.now, look.timers));
        let host = host.clone();
        match (trouble, view) {
            _ if site.revoked => NoStandbyReason::Revoked,
            (_, None) if recorder.is_none() => NoStandbyReason::HostSilent(host),
            (_, Some(view)) if !view.answers.cameras.contains_key(camera) => {
                NoStandbyReason::CameraSilent(host)
            }
            (Some(trouble), _) if trouble != OutageCause::NotScheduled => NoStandbyReason::Failing(host),
            _ if site.authority.delegated_to() == Some(&host) => NoStandbyReason::NotRecording(host),
            _ => NoStandbyReason::NotActive(host),
        }
    }

    /// Whether the cameras answered at `at` or later, but don't answer any more. A recorder that ended may
    /// have been restarted since without being heard.
    fn line_broke_after(&self, at: BootInstant, now: BootInstant) -> bool {
        self.answered.is_some_and(|answered| answered >= at && now.since(answered) > LATE_HEARTBEATS)
    }

    /// Whether the recorder is known to be down since its run ended.
    fn is_over(
        &self,
        look: &SiteView<'_>,
        ended: EndedRun,
        recorder: Option<&Recorder>,
        silent_since: BootInstant,
    ) -> bool {
        recorder.is_none_or(|recorder| ended.is_last_of(recorder))
            && look.now.since(silent_since.max(ended.at)) >= silence_timeout(recorder, LATE_HEARTBEATS)
            && !self.line_broke_after(ended.at, look.now)
    }

    /// Other nodes may hear a recorder that this node doesn't.
    fn is_silent_to_majority(&self, look: &SiteView<'_>) -> bool {
        let others = self.unheard_by.iter().filter(|(_, at)| look.now.since(**at) < UNHEARD_VALIDITY);
        look.membership.is_majority(&others.map(|(node, _)| *node).chain([look.me]).collect())
    }

    /// The state of the site's own recorder.
    fn home(&self, look: &SiteView<'_>) -> HomeRecorder<'_> {
        let SiteView { now, since, site, .. } = *look;
        if !site.trusts(site.certificate) {
            return HomeRecorder::Down(OutageCause::Revoked);
        }
        let recorder = self.by_host.get(&site.spec.home);
        let silent_since = recorder.map_or(since, |recorder| recorder.at.max(since)).max(self.last_proof);
        let accused =
            || self.views.values().any(|view| answers_prove_loss(look, view, recorder, silent_since));
        match self.ended.filter(|ended| self.is_over(look, *ended, recorder, silent_since)) {
            Some(ended) if ended.announced => return HomeRecorder::Down(OutageCause::Stopped),
            Some(_) if self.is_silent_to_majority(look) => return HomeRecorder::Down(OutageCause::HostDown),
            None if accused() && self.is_silent_to_majority(look) => {
                return HomeRecorder::Down(OutageCause::HostDown);
            }
            _ => {}
        }
        match recorder {
            Some(recorder) if recorder.is_heard(now, since) => HomeRecorder::Heard(recorder),
            _ => HomeRecorder::Unheard,
        }
    }
}

/// Whether a host's report about cameras proves that the site's recorder is down: the network connection has
/// worked since before the recorder fell silent, or for long enough to reconnect.
fn answers_prove_loss(
    look: &SiteView<'_>,
    view: &ReceivedProbeResults,
    recorder: Option<&Recorder>,
    silent_since: BootInstant,
) -> bool {
    let (now, timers) = (look.now, look.timers);
    let Some(begun) =
        view.up_since().filter(|_| view.is_fresh(now, timers) && view.answers.any_camera_answers())
    else {
        return false;
    };
    let same_path = recorder.is_some_and(|recorder| recorder.arrived_over(&view.answers.path));
    if same_path && begun <= silent_since {
        let wait = silence_timeout(recorder, timers.short_silence_max);
        return now.since(silent_since) >= wait
            && now >= look.busy.heard_by(silent_since, timers)
            && view.observed_until() >= silent_since + timers.required_path_uptime(timers.short_silence_max);
    }
    let open = begun.max(silent_since);
    now.since(open) >= silence_timeout(recorder, timers.reopen_wait)
        && now >= look.busy.reconnected_by(open, timers)
}

fn silence_timeout(recorder: Option<&Recorder>, least: Duration) -> Duration {
    recorder.map_or(least, |recorder| recorder.silence_timeout(least))
}
