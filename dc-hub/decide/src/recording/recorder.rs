//! The last heartbeat of one recorder, and for how long it is valid.

use std::collections::BTreeMap;
use std::time::Duration;

use wire::OriginId;

use super::OutageCause;
use crate::epoch::Epoch;
use crate::heartbeat::{CameraReport, CameraState, FragmentPosition, Heartbeat};
use crate::ids::{CameraId, PathId};
use crate::time::BootInstant;

/// A heartbeat is valid for at least this long, and a camera counts as recorded for at least this long after
/// new footage.
const PATIENCE_MIN: Duration = Duration::from_secs(5);
/// The longest time that a camera counts as recorded after its last new footage was stored. The recorder may fail just
/// before a heartbeat would have reported that nothing new arrives.
const RECORDED_MAX: Duration = Duration::from_secs(9);
/// The upper limit of both, for sites that configured up to 10 s between heartbeats or fragments.
const PATIENCE_MAX: Duration = Duration::from_secs(25);

/// A recorder of a site on one host.
#[derive(Clone, Debug)]
pub(super) struct Recorder {
    pub(super) at: BootInstant,
    pub(super) origin: OriginId,
    number: u64,
    /// The previous run. Its late heartbeats are ignored.
    previous: Option<OriginId>,
    /// Paths over which the last heartbeat arrived.
    paths: Vec<PathId>,
    rhythm: Intervals,
    cameras: BTreeMap<CameraId, Camera>,
}

/// One camera, as a recorder reports it.
#[derive(Clone, Debug)]
struct Camera {
    reported: BootInstant,
    state: CameraState,
    last: Option<FragmentPosition>,
    /// When a heartbeat last reported new durable footage.
    durable: Option<BootInstant>,
    /// Since when it has been recorded without interruption, in this run.
    recorded: Option<BootInstant>,
    rhythm: Intervals,
}

/// The last intervals between repeated events.
#[derive(Clone, Copy, Debug)]
struct Intervals([Duration; 3]);

impl Default for Intervals {
    fn default() -> Self {
        Self([Duration::from_secs(4); 3])
    }
}

impl Intervals {
    fn add(&mut self, gap: Duration) {
        self.0 = [gap, self.0[0], self.0[1]];
    }

    /// One or two long intervals are ignored.
    fn usual(self) -> Duration {
        self.0.into_iter().min().unwrap_or_default()
    }

    /// How long to wait for the next event.
    fn timeout(self) -> Duration {
        (2 * self.usual()).clamp(PATIENCE_MIN, PATIENCE_MAX)
    }

    /// The age that is assumed for an event that happened at some time during a silence. It leaves time for the next one.
    fn unseen_age(self) -> Duration {
        self.timeout().saturating_sub(self.usual() * 5 / 4).min(self.usual())
    }
}

/// How a heartbeat relates to the one before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Arrival {
    /// It is the next one, and in time. Only then does its interval say how often new footage arrives.
    Steady,
    /// Some were missed, or it is of a new run.
    Soon,
    AfterSilence,
}

impl Recorder {
    /// A recorder that is heard for the first time.
    pub(super) fn new(now: BootInstant, path: Option<&PathId>, beat: &Heartbeat) -> Self {
        let mut recorder = Self {
            at: now,
            origin: beat.origin,
            number: beat.number,
            previous: None,
            paths: path.cloned().into_iter().collect(),
            rhythm: Intervals::default(),
            cameras: BTreeMap::new(),
        };
        recorder.update_cameras(now, beat, Arrival::AfterSilence);
        recorder
    }

    /// Older heartbeats than the last one are ignored.
    pub(super) fn handle_heartbeat(&mut self, now: BootInstant, path: Option<&PathId>, beat: &Heartbeat) {
        let same_run = beat.origin == self.origin;
        if same_run && beat.number == self.number {
            self.paths.extend(path.filter(|path| !self.paths.contains(path)).cloned());
        }
        let late = self.previous == Some(beat.origin) && now.since(self.at) < self.rhythm.timeout();
        if late || (same_run && beat.number <= self.number) {
            return;
        }
        let is_next = same_run && beat.number == self.number + 1;
        let arrival = match (self.is_heard(now, BootInstant(0)), is_next) {
            (true, true) => Arrival::Steady,
            (true, false) => Arrival::Soon,
            (false, _) => Arrival::AfterSilence,
        };
        if is_next {
            self.rhythm.add(now.since(self.at));
        }
        if !same_run {
            self.previous = Some(self.origin);
            self.cameras.values_mut().for_each(|camera| (camera.last, camera.recorded) = (None, None));
        }
        (self.at, self.origin, self.number) = (now, beat.origin, beat.number);
        // Heartbeats arrive by the thousand, mostly over the same path as before.
        if self.paths.len() != 1 || self.paths.first() != path {
            self.paths = path.cloned().into_iter().collect();
        }
        self.update_cameras(now, beat, arrival);
    }

    fn update_cameras(&mut self, now: BootInstant, beat: &Heartbeat, arrival: Arrival) {
        for reported in &beat.cameras {
            match self.cameras.get_mut(&reported.camera) {
                Some(known) => known.update(now, reported, arrival),
                None => drop(self.cameras.insert(reported.camera.clone(), Camera::new(now, reported))),
            }
        }
        if self.cameras.len() > beat.cameras.len() {
            self.cameras.retain(|_, known| known.reported == now);
        }
    }

    /// Whether its last heartbeat arrived directly, and no longer ago than this.
    pub(super) fn recently_heard_directly(&self, now: BootInstant, moment: Duration) -> bool {
        !self.paths.is_empty() && now.since(self.at) < moment
    }

    /// Its last heartbeat, for another node.
    pub(super) fn last_heartbeat(&self) -> Heartbeat {
        let camera = |(id, camera): (&CameraId, &Camera)| CameraReport {
            camera: id.clone(),
            state: camera.state,
            durable: camera.last,
            keyframes: 0,
        };
        Heartbeat {
            origin: self.origin,
            number: self.number,
            epoch: Epoch::default(),
            applied_index: 0,
            cameras: self.cameras.iter().map(camera).collect(),
        }
    }

    /// Whether its last heartbeat is still valid. Silence is counted from `since` at the earliest.
    pub(super) fn is_heard(&self, now: BootInstant, since: BootInstant) -> bool {
        now.since(self.at.max(since)) < self.rhythm.timeout()
    }

    /// How long its silence must last to count: `least`, or longer if its heartbeats are far apart.
    pub(super) fn silence_timeout(&self, least: Duration) -> Duration {
        match self.rhythm.timeout() {
            PATIENCE_MIN => least,
            longer => longer.max(least),
        }
    }

    /// Whether the last heartbeat arrived over this path.
    pub(super) fn arrived_over(&self, path: &PathId) -> bool {
        self.paths.contains(path)
    }

    /// The cameras that it reports.
    pub(super) fn cameras(&self) -> impl Iterator<Item = &CameraId> {
        self.cameras.keys()
    }

    /// When a heartbeat last reported new durable footage of this camera.
    pub(super) fn last_durable_at(&self, camera: &CameraId) -> Option<BootInstant> {
        self.cameras.get(camera)?.durable
    }

    /// Since when it has recorded this camera without interruption.
    pub(super) fn recorded_since(&self, camera: &CameraId) -> Option<BootInstant> {
        self.cameras.get(camera)?.recorded
    }

    /// Why it doesn't record this camera, by its last heartbeat; `None` if it does.
    pub(super) fn not_recording_cause(&self, camera: &CameraId) -> Option<OutageCause> {
        self.cameras
            .get(camera)
            .map_or(Some(OutageCause::NotScheduled), |camera| camera.not_recording_cause(self.at))
    }

    pub(super) fn is_idle(&self, camera: &CameraId) -> bool {
        self.cameras.get(camera).is_some_and(|camera| camera.state == CameraState::Idle)
    }

    /// Whether new footage of this camera was stored recently. The time is counted from `since` at the earliest.
    pub(super) fn has_recent_footage(&self, camera: &CameraId, now: BootInstant, since: BootInstant) -> bool {
        let known = self.cameras.get(camera);
        known.and_then(|known| Some((known, known.durable?))).is_some_and(|(known, durable)| {
            let timeout = known.rhythm.timeout().max(self.rhythm.timeout());
            now.since(durable.max(since)) < timeout.max(RECORDED_MAX)
        })
    }
}

impl Camera {
    fn new(now: BootInstant, reported: &CameraReport) -> Self {
        Self {
            reported: now,
            state: reported.state,
            last: reported.durable,
            // A recorder that is heard for the first time may have been recording for long.
            durable: reported.is_recorded().then_some(now),
            recorded: reported.is_recorded().then_some(now),
            rhythm: Intervals::default(),
        }
    }

    fn update(&mut self, now: BootInstant, reported: &CameraReport, arrival: Arrival) {
        if reported.durable > self.last {
            if let Some(before) = self.durable.filter(|_| arrival == Arrival::Steady) {
                self.rhythm.add(now.since(before));
            }
            // The camera may have stopped during the silence.
            self.durable = match arrival {
                Arrival::AfterSilence => Some(self.reported.max(now - self.rhythm.unseen_age())),
                Arrival::Steady | Arrival::Soon => Some(now),
            };
        }
        (self.reported, self.state, self.last) = (now, reported.state, reported.durable);
        self.recorded =
            if self.not_recording_cause(now).is_none() { self.recorded.or(Some(now)) } else { None };
    }

    /// `at` is the time of the report.
    fn not_recording_cause(&self, at: BootInstant) -> Option<OutageCause> {
        match self.state {
            CameraState::Recording if self.last.is_none() => Some(OutageCause::Connecting),
            CameraState::Recording => {
                let moves = self.durable.is_some_and(|durable| at.since(durable) < self.rhythm.timeout());
                (!moves).then_some(OutageCause::Stalled)
            }
            CameraState::Down => Some(OutageCause::CameraDown),
            CameraState::Refused => Some(OutageCause::CameraRefused),
            CameraState::DiskFull => Some(OutageCause::DiskFull),
            CameraState::DiskFailed => Some(OutageCause::DiskFailed),
            CameraState::Idle => Some(OutageCause::NotScheduled),
        }
    }
}
