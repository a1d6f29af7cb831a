//! Failure detection: how long has a recorder been silent, and how long must it be before it counts as
//! failed?
//!
//! There is one [`FailureDetector`] per voter, site and host from which heartbeats are expected. The required
//! silence depends on what is known about the network path. If the site's cameras have answered without
//! interruption over the path of the last heartbeat, a few seconds are enough. After an interruption of that
//! path, the recorder gets time to reconnect. Without any answers of cameras the timeout is longest.
//! Nor does a silence count while this voter is too busy to have heard the recorder, unless its connection was closed.
//! A proof through a gateway (see [`witness`](crate::witness)) ends a silence like a heartbeat does.
//!
//! It must not know about rounds, epochs or other voters.

pub mod correlated;
mod crowd;
mod gateway_lines;
pub mod heartbeat_intervals;
mod path;
mod progress;
mod silence;
pub mod timers;
pub mod voter_health;

pub(crate) use crowd::Crowd;
pub(crate) use path::ReceivedProbeResults;
pub use silence::{Busy, ObservedSilence, SilenceEvidence};
pub use timers::DetectorTimers;
pub use voter_health::{AbstainReason, NodeHealth, VoterHealthTracker};

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use wire::OriginId;

use crate::evidence::CameraProbeResults;
use crate::heartbeat::Heartbeat;
use crate::ids::{CameraId, PathId};
use crate::time::BootInstant;
use gateway_lines::GatewayLines;
use heartbeat_intervals::HeartbeatIntervalHistogram;
use progress::CameraProgress;

/// Ended runs that are remembered, so that their late heartbeats are ignored.
const RUNS_REMEMBERED: usize = 8;

/// What one voter knows about one recorder.
#[derive(Clone, Debug)]
pub struct FailureDetector {
    /// Silence is counted from here at the earliest: the start of watching, or the end of a problem of this
    /// voter itself.
    watching_since: BootInstant,
    last_heartbeat: Option<LastHeartbeat>,
    /// Runs heard before the present one, with the number of the last heartbeat of each.
    ended: VecDeque<(OriginId, u64)>,
    gaps: HeartbeatIntervalHistogram,
    /// A long gap between heartbeats, until it is known whether the path was up meanwhile.
    pending: Option<(BootInstant, BootInstant)>,
    path: Option<ReceivedProbeResults>,
    /// The last report of the host before, which knows more about the beginning of a silence than one that has just begun to ask.
    former_path: Option<ReceivedProbeResults>,
    /// The beginning of a silence, and for how long the path has been up during it, in all.
    up_in_silence: (BootInstant, Duration),
    busy: Busy,
    /// When the present run was last heard again after a silence.
    returned_at: Option<BootInstant>,
    /// The connection of the last run was closed as when its process dies, and nothing was heard since.
    is_closed: bool,
    /// When a camera was last reported to answer the candidate host.
    camera_answered_at: Option<BootInstant>,
    cameras: Vec<CameraProgress>,
    gateways: GatewayLines,
}

#[derive(Clone, Debug)]
struct LastHeartbeat {
    at: BootInstant,
    origin: OriginId,
    number: u64,
    applied_index: u64,
    path: PathId,
    /// Other paths over which the same heartbeat arrived.
    other_paths: Vec<PathId>,
}

impl LastHeartbeat {
    /// Heartbeats are sent over several paths at once, and the recorder may have fallen silent on any of
    /// them.
    fn add_path(&mut self, path: &PathId, number: u64) {
        let known = self.path == *path || self.other_paths.contains(path);
        if number == self.number && !known && self.other_paths.len() < wire::PATHS_MAX {
            self.other_paths.push(path.clone());
        }
    }
}

/// Whether a heartbeat is newer than all before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeartbeatFreshness {
    /// A newer heartbeat was heard before.
    Old,
    New {
        /// Whether it is the first one of its run.
        first: bool,
    },
}

impl FailureDetector {
    pub fn new(now: BootInstant) -> Self {
        Self {
            watching_since: now,
            last_heartbeat: None,
            ended: VecDeque::new(),
            gaps: HeartbeatIntervalHistogram::default(),
            pending: None,
            path: None,
            former_path: None,
            up_in_silence: (now, Duration::ZERO),
            busy: Busy::default(),
            returned_at: None,
            is_closed: false,
            camera_answered_at: None,
            cameras: Vec::new(),
            gateways: GatewayLines::default(),
        }
    }

    pub fn handle_heartbeat(
        &mut self,
        now: BootInstant,
        path: &PathId,
        beat: &Heartbeat,
        timers: &DetectorTimers,
    ) -> HeartbeatFreshness {
        let first = match &mut self.last_heartbeat {
            Some(last) if last.origin == beat.origin && beat.number <= last.number => {
                last.add_path(path, beat.number);
                return HeartbeatFreshness::Old;
            }
            Some(last) => last.origin != beat.origin,
            None => true,
        };
        if first && !self.is_new_run(now, beat, timers) {
            return HeartbeatFreshness::Old;
        }
        self.record_gap(now, first, timers);
        if first {
            self.begin_run(beat.origin);
            self.returned_at = None;
        } else if self.last_heartbeat().is_some_and(|last| now.since(last) >= timers.short_silence_max) {
            self.returned_at = Some(now);
        }
        self.set_last(now, path, beat);
        self.is_closed = false;
        progress::update(&mut self.cameras, now, beat);
        HeartbeatFreshness::New { first }
    }

    /// A standby's host reported which cameras answer.
    pub fn handle_probe_results(&mut self, now: BootInstant, answers: &CameraProbeResults) {
        let view = ReceivedProbeResults::of(now, answers);
        if let Some((from, to)) = self.pending
            && view.observed_until() >= to
        {
            if view.was_up(from, to) {
                self.gaps.add(to.since(from));
            }
            self.pending = None;
        }
        let counted =
            self.path.as_ref().map_or(now, ReceivedProbeResults::observed_until).max(self.silent_since());
        let more = view.observed_until().since(counted).min(answers.path_up_for.unwrap_or_default());
        self.up_in_silence = (self.silent_since(), self.path_up_in_silence() + more);
        if answers.any_camera_answers() {
            self.camera_answered_at = Some(now);
        }
        let Some(former) = self.path.replace(view).filter(|former| former.answers.host != answers.host)
        else {
            return;
        };
        if former.up_since().is_some_and(|begun| begun <= self.silent_since()) {
            self.former_path = Some(former);
        }
    }

    /// A connection of this run was closed without a goodbye.
    pub fn handle_closed(&mut self, origin: OriginId) {
        self.is_closed |= self.origin() == Some(origin);
    }

    pub fn set_busy(&mut self, busy: Busy) {
        self.busy = busy;
    }

    /// Whether a running recorder would have reconnected over a path that has been up for this long.
    pub fn had_time_to_reconnect(&self, now: BootInstant, up_for: Duration, timers: &DetectorTimers) -> bool {
        up_for >= timers.reopen_wait && now >= self.reconnected_by(now, up_for, timers)
    }

    /// A busy host misses its cameras' answers now and then. The wait for a busy voter goes on after such an interruption, since it
    /// would never end if it began anew.
    fn reconnected_by(&self, now: BootInstant, up_for: Duration, timers: &DetectorTimers) -> BootInstant {
        self.excuses().reconnected_by(now - up_for.max(self.path_up_in_silence()), timers)
    }

    fn path_up_in_silence(&self) -> Duration {
        let (began, up_for) = self.up_in_silence;
        if began == self.silent_since() { up_for } else { Duration::ZERO }
    }

    /// Whether it fell silent just after coming back in a crowd. Its first heartbeats don't show that all its connections are up.
    fn is_reconnecting(&self, timers: &DetectorTimers) -> bool {
        let silent = self.silent_since();
        self.returned_at
            .is_some_and(|at| silent.since(at) < timers.reopen_wait && self.excuses().crowd_at >= Some(at))
    }

    fn excuses(&self) -> Busy {
        if self.is_closed { Busy::default() } else { self.busy }
    }

    /// A gateway of the site was heard on its line.
    pub fn handle_gateway_heartbeat(&mut self, now: BootInstant, line: &PathId) {
        self.gateways.handle_heartbeat(now, line);
    }

    /// The recorder has signed the nonce that this voter sent through a gateway at `challenged`.
    pub fn handle_liveness_proof(&mut self, line: &PathId, challenged: BootInstant) {
        self.gateways.handle_liveness_proof(line, challenged);
    }

    /// Whether a recent proof shows that the recorder is running.
    pub fn has_fresh_liveness_proof(&self, now: BootInstant, timers: &DetectorTimers) -> bool {
        self.gateways.last_proof().is_some_and(|at| now.since(at) <= timers.heartbeat_fresh)
    }

    /// The time of the last heartbeat or proof.
    pub fn last_sign_of_life(&self) -> Option<BootInstant> {
        self.last_heartbeat().max(self.gateways.last_proof())
    }

    /// Since when no heartbeat has arrived, whatever gateways relay.
    pub fn without_heartbeat_since(&self) -> BootInstant {
        self.last_heartbeat().map_or(self.watching_since, |at| at.max(self.watching_since))
    }

    /// Silence before `now` doesn't count: this voter itself had a problem.
    pub fn ignore_past_silence(&mut self, now: BootInstant) {
        self.watching_since = now;
        self.pending = None;
    }

    /// So much of the silence before `now` doesn't count: this voter may not have been listening for that long.
    pub fn deduct_from_silence(&mut self, now: BootInstant, length: Duration) {
        self.ignore_past_silence(now.min(self.silent_since() + length));
    }

    /// For how long this voter has heard nothing.
    pub fn silent_for(&self, now: BootInstant) -> Duration {
        now.since(self.silent_since())
    }

    /// When the last heartbeat arrived.
    pub fn last_heartbeat(&self) -> Option<BootInstant> {
        self.last_heartbeat.as_ref().map(|last| last.at)
    }

    /// Whether the last heartbeat arrived over this path, possibly among others.
    pub fn arrived_over(&self, path: &PathId) -> bool {
        self.last_heartbeat.as_ref().is_some_and(|last| last.path == *path || last.other_paths.contains(path))
    }

    /// The run that sent the last heartbeat.
    pub fn origin(&self) -> Option<OriginId> {
        self.last_heartbeat.as_ref().map(|last| last.origin)
    }

    /// The last control log entry that the sender's host has applied.
    pub fn applied_index(&self) -> u64 {
        self.last_heartbeat.as_ref().map_or(0, |last| last.applied_index)
    }

    /// Whether the last heartbeat is recent enough to count the recorder as running.
    pub fn is_fresh(&self, now: BootInstant, timers: &DetectorTimers) -> bool {
        self.last_heartbeat().is_some_and(|at| now.since(at) <= timers.heartbeat_fresh)
    }

    /// The observed silence, if it is long enough to count the recorder as failed.
    pub fn observed_silence(&self, now: BootInstant, timers: &DetectorTimers) -> Option<ObservedSilence> {
        let quiet = silence::observe(self, now, timers);
        (quiet.silent_for >= quiet.required).then_some(quiet)
    }

    /// When to call [`FailureDetector::observed_silence`] again, if nothing happens before.
    pub fn next_check(&self, now: BootInstant, timers: &DetectorTimers) -> BootInstant {
        let first = self.silent_since() + timers.short_silence_timeout(self.gaps.p999());
        let last = self.silent_since() + timers.long_silence;
        match now {
            _ if now < first => first,
            _ if now < last => last.min(now + timers.recheck_interval),
            _ => now + 10 * timers.recheck_interval,
        }
    }

    /// The candidate host's last report, if it is recent and a camera answered.
    pub fn answers(&self, now: BootInstant, timers: &DetectorTimers) -> Option<&CameraProbeResults> {
        let view = self.path.as_ref()?;
        (view.is_fresh(now, timers) && view.answers.any_camera_answers()).then_some(&view.answers)
    }

    /// Whether a successful camera probe was reported at most `time` ago.
    pub fn camera_answered_within(&self, now: BootInstant, time: Duration) -> bool {
        self.camera_answered_at.is_some_and(|at| now.since(at) <= time)
    }

    /// Cameras of which nothing new becomes durable although they answer the candidate host. Empty while no
    /// heartbeats are heard.
    pub fn stalled(&self, now: BootInstant, timers: &DetectorTimers) -> BTreeSet<CameraId> {
        let Some(answers) = self.answers(now, timers).filter(|_| self.is_fresh(now, timers)) else {
            return BTreeSet::new();
        };
        let answering = |camera: &&CameraId| answers.cameras.contains_key(*camera);
        self.cameras_without_progress(now, timers.stalled_after).filter(answering).cloned().collect()
    }

    /// Cameras of which nothing new has become durable for longer than this, whatever the cause.
    pub fn cameras_without_progress(
        &self,
        now: BootInstant,
        longer_than: Duration,
    ) -> impl Iterator<Item = &CameraId> {
        let stalled = self.cameras.iter().filter(move |camera| camera.is_stalled(now, longer_than));
        stalled.map(|camera| &camera.camera)
    }

    /// Cameras that are being recorded, with the number of committed keyframes.
    pub fn recording(&self) -> impl Iterator<Item = (&CameraId, u64)> {
        self.cameras
            .iter()
            .filter(|camera| camera.is_recording())
            .map(|camera| (&camera.camera, camera.keyframes))
    }

    /// Cameras that aren't supposed to be recorded now, such as those outside their hours.
    pub fn idle(&self) -> impl Iterator<Item = &CameraId> {
        self.cameras.iter().filter(|camera| camera.is_idle()).map(|camera| &camera.camera)
    }

    /// The 99.9th percentile of the gaps between heartbeats while the path was up.
    pub fn gap_p999(&self) -> Duration {
        self.gaps.p999()
    }

    fn silent_since(&self) -> BootInstant {
        self.last_sign_of_life().map_or(self.watching_since, |at| at.max(self.watching_since))
    }

    /// Records the gap that ends now. A long one counts only if the path was up meanwhile, which the next
    /// report tells.
    fn record_gap(&mut self, now: BootInstant, first: bool, timers: &DetectorTimers) {
        let Some(last) = self.last_heartbeat().filter(|at| !first && *at >= self.watching_since) else {
            return;
        };
        let gap = now.since(last);
        if gap <= timers.plain_gap_max {
            self.gaps.add(gap);
        } else if gap < timers.long_silence {
            self.pending = Some((last, now));
        }
    }

    /// Runs have no order, so a late heartbeat of an earlier run looks like a restart. A run that was wrongly
    /// considered ended is accepted again once the run that seemed to replace it is silent.
    fn is_new_run(&self, now: BootInstant, beat: &Heartbeat, timers: &DetectorTimers) -> bool {
        match self.ended.iter().find(|(origin, _)| *origin == beat.origin) {
            None => true,
            Some((_, number)) => beat.number > *number && !self.is_fresh(now, timers),
        }
    }

    fn begin_run(&mut self, origin: OriginId) {
        self.ended.retain(|(ended, _)| *ended != origin);
        if let Some(last) = &self.last_heartbeat {
            self.ended.push_back((last.origin, last.number));
            if self.ended.len() > RUNS_REMEMBERED {
                self.ended.pop_front();
            }
        }
        self.cameras.clear();
    }

    fn set_last(&mut self, now: BootInstant, path: &PathId, beat: &Heartbeat) {
        match &mut self.last_heartbeat {
            Some(last) if last.path == *path => {
                (last.at, last.origin, last.number, last.applied_index) =
                    (now, beat.origin, beat.number, beat.applied_index);
                last.other_paths.clear();
            }
            last => {
                *last = Some(LastHeartbeat {
                    at: now,
                    origin: beat.origin,
                    number: beat.number,
                    applied_index: beat.applied_index,
                    path: path.clone(),
                    other_paths: Vec::new(),
                });
            }
        }
    }
}

#[cfg(test)]
mod tests;
