//! When a standby opens a site's cameras before the quorum has decided, to keep their frames in memory.
//!
//! Nothing here lets it store them: only what the control log asks of the host does.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::streams::StreamRole;
use crate::evidence::CameraProbeResults;
use crate::ids::CameraId;
use crate::time::BootInstant;

pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
const SUSPICIOUS_SILENCE: Duration = Duration::from_millis(750);
/// The longest silence that a host blames on its own lateness. A recorder that has only its TLS connection left is heard sooner.
const LATE_SILENCE_MAX: Duration = Duration::from_secs(3);
/// The suspicious silence at a host that has asked for fewer heartbeats, or holds footage back. Those that are stuck behind footage go
/// over TLS after a second.
const SLOWED_SILENCE: Duration = Duration::from_secs(2);
/// For this long after a host was late, recorders may still be making up for the connections that they have lost.
const LATENESS_LINGERS: Duration = Duration::from_secs(12);
/// A head start for a mere silence begins within this time after that has become suspicious. A longer one is either decided
/// already, or a cut line.
const BEGIN_WITHIN: Duration = Duration::from_millis(3_250);
/// Long enough for a decision during which the leader dies, and for one that needs the long silence.
const LENGTH_MAX: Duration = Duration::from_secs(20);
/// A late node waits for up to 5 minutes before it votes.
const LATE_LENGTH_MAX: Duration = Duration::from_secs(300).saturating_add(LENGTH_MAX);
const HOUR: Duration = Duration::from_secs(3600);
const FALSE_STARTS_PER_HOUR_MAX: usize = 12;
/// With one more of [`LENGTH_MAX`], that is less than 1 % of an hour for mere silences, and as much again for better reasons. At a
/// late node one can last 9 %.
const FALSE_TIME_PER_HOUR_MAX: Duration = Duration::from_secs(15);
/// A late host's false starts are its own, and don't count against the limits above. After this many within
/// [`EXCUSED_PERIOD`], it begins none for a mere silence. Those from before it was late count here too, since a
/// host at its limit loses heartbeats before it notices.
const EXCUSED_MAX: usize = 2;
const EXCUSED_PERIOD: Duration = Duration::from_secs(600);

/// Why a recorder may be lost, from the weakest reason to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Suspicion {
    Silence,
    /// It is silent here, and a node has voted that it is.
    Vote,
    /// Its process has ended, so it sends nothing over the site's line.
    ConnectionClosed,
}

#[derive(Clone, Debug)]
struct Running {
    since: BootInstant,
    until: BootInstant,
    reason: Suspicion,
    /// Those that aren't recorded yet.
    cameras: BTreeMap<CameraId, StreamRole>,
    /// Another host has asked for it, and has counted it.
    is_spare: bool,
}

#[derive(Clone, Copy, Debug)]
struct FalseStart {
    ended: BootInstant,
    length: Duration,
    reason: Suspicion,
}

#[derive(Clone, Debug, Default)]
pub(super) struct HeadStart {
    running: Option<Running>,
    /// A connection was closed since the last heartbeat, so nobody else has the cameras' frames.
    is_closed: bool,
    has_vote: bool,
    /// The strongest suspicion that has had its turn since the last heartbeat. Only a stronger one begins another head start.
    spent: Option<Suspicion>,
    false_starts: VecDeque<FalseStart>,
    /// When those ended that the host's own lateness explains.
    excused: VecDeque<BootInstant>,
    /// When the host was last behind with its work.
    late_at: Option<BootInstant>,
    /// When it last slowed heartbeats down.
    slowed_at: Option<BootInstant>,
    heard_at: Option<BootInstant>,
    /// When a heartbeat last ended a suspicious silence.
    returned_at: Option<BootInstant>,
}

impl HeadStart {
    /// Returns whether it was running.
    pub(super) fn handle_heartbeat(&mut self, now: BootInstant) -> bool {
        self.false_starts.retain(|start| now.since(start.ended) < HOUR);
        self.excused.retain(|ended| now.since(*ended) < EXCUSED_PERIOD);
        let was_running = self.give_up(now);
        if self.heard_at.replace(now).is_some_and(|before| now.since(before) >= SUSPICIOUS_SILENCE) {
            self.returned_at = Some(now);
        }
        (self.is_closed, self.spent) = (false, None);
        was_running
    }

    pub(super) fn handle_lateness(&mut self, late_at: BootInstant) {
        self.late_at = self.late_at.max(Some(late_at));
        if let Some(Running { since, until, .. }) = &mut self.running {
            *until = (late_at + LENGTH_MAX).min(*since + LATE_LENGTH_MAX).max(*until);
        }
        self.handle_undecided(late_at);
    }

    pub(super) fn expect_slow_heartbeats(&mut self, at: BootInstant) {
        self.slowed_at = Some(at);
    }

    /// The quorum couldn't have decided yet at this time. Frames that a dead recorder lacks are kept for as long as that goes on.
    pub(super) fn handle_undecided(&mut self, at: BootInstant) {
        if let Some(running) = self.running.as_mut().filter(|running| self.is_closed || running.is_spare) {
            running.until = (at + LENGTH_MAX).max(running.until);
        }
    }

    pub(super) fn handle_connection_closed(&mut self) {
        self.is_closed = true;
    }

    /// Whether a node has voted in the open round that the recorder is silent.
    pub(super) fn set_vote(&mut self, has_vote: bool) {
        self.has_vote = has_vote;
    }

    /// Returns whether it was running.
    pub(super) fn give_up(&mut self, now: BootInstant) -> bool {
        let Some(Running { since, reason, is_spare, .. }) = self.end() else { return false };
        if is_spare {
            return true;
        }
        if self.lateness_around(since).is_some() && self.excused.len() < EXCUSED_MAX {
            self.excused.push_back(now);
        } else {
            self.false_starts.push_back(FalseStart { ended: now, length: now.since(since), reason });
        }
        true
    }

    fn end(&mut self) -> Option<Running> {
        self.spent = self.spent.max(Some(self.strongest()));
        self.running.take()
    }

    fn strongest(&self) -> Suspicion {
        match (self.is_closed, self.has_vote) {
            (true, _) => Suspicion::ConnectionClosed,
            (false, true) => Suspicion::Vote,
            (false, false) => Suspicion::Silence,
        }
    }

    /// The suspicion that has its turn, and when the recorder was last heard.
    fn waiting(&self) -> Option<(Suspicion, BootInstant)> {
        let reason = self.strongest();
        (self.running.is_none() && Some(reason) > self.spent).then_some((reason, self.heard_at?))
    }

    /// From when it may have to begin or end.
    pub(super) fn due(&self) -> Option<BootInstant> {
        if let Some(running) = &self.running {
            return Some(running.until);
        }
        match self.waiting().filter(|(reason, heard)| self.is_allowed(*reason, *heard))? {
            (Suspicion::ConnectionClosed, heard) => Some(heard),
            (_, heard) => Some(self.suspicious_at(heard)),
        }
    }

    pub(super) fn is_overdue(&self, now: BootInstant) -> bool {
        match self.waiting() {
            Some((Suspicion::Silence, heard)) => now.since(self.suspicious_at(heard)) > BEGIN_WITHIN,
            _ => self.running.as_ref().is_some_and(|running| now >= running.until),
        }
    }

    /// Whether the host's own lateness may be all that keeps it from hearing the recorder.
    pub(super) fn is_silence_excused(&self, now: BootInstant) -> bool {
        let Some((Suspicion::Silence, heard)) = self.waiting() else { return false };
        let suspicious_at = self.suspicious_at(heard);
        suspicious_at > heard + SUSPICIOUS_SILENCE && now < suspicious_at
    }

    /// `None` unless it should begin now.
    pub(super) fn suspicion(&self, now: BootInstant, probes: &CameraProbeResults) -> Option<Suspicion> {
        let (reason, heard) = self.waiting().filter(|(reason, heard)| self.is_allowed(*reason, *heard))?;
        if reason == Suspicion::ConnectionClosed {
            return Some(reason);
        }
        // A line that was cut silences the cameras, too, and one that has just come back hasn't carried a heartbeat yet.
        let suspicious_at = self.suspicious_at(heard);
        let beat_due = suspicious_at - (SUSPICIOUS_SILENCE - HEARTBEAT_INTERVAL);
        let answered = now - probes.age;
        let line_held = answered > beat_due && answered - probes.path_up_for? <= heard;
        (line_held && now >= suspicious_at).then_some(reason)
    }

    /// False starts for a mere silence don't use up the allowance for better reasons.
    fn is_allowed(&self, reason: Suspicion, heard: BootInstant) -> bool {
        let is_mere = reason == Suspicion::Silence;
        let counted =
            || self.false_starts.iter().filter(|start| is_mere || start.reason != Suspicion::Silence);
        let wasted: Duration = counted().map(|start| start.length).sum();
        let is_used_up = counted().count() >= FALSE_STARTS_PER_HOUR_MAX || wasted >= FALSE_TIME_PER_HOUR_MAX;
        let recent = counted().filter(|start| heard.since(start.ended) < EXCUSED_PERIOD);
        let distrusts_silence =
            self.excused.len() + recent.count() >= EXCUSED_MAX && self.lateness_around(heard).is_some();
        !(is_used_up || is_mere && distrusts_silence)
    }

    /// When the silence after the heartbeat at `heard` becomes suspicious. A late host first has to catch up, and it gives a
    /// recorder that has only just returned the time to connect for good.
    fn suspicious_at(&self, heard: BootInstant) -> BootInstant {
        let is_slowed = self.slowed_at.is_some_and(|at| heard.since(at) < LATENESS_LINGERS);
        let usual = heard + if is_slowed { SLOWED_SILENCE } else { SUSPICIOUS_SILENCE };
        let latest = heard + LATE_SILENCE_MAX;
        let has_just_returned = self.returned_at.is_some_and(|at| heard.since(at) < LATENESS_LINGERS);
        match self.lateness_around(heard) {
            None => usual,
            Some(_) if has_just_returned => latest,
            Some(late_at) => (late_at + SUSPICIOUS_SILENCE).clamp(usual, latest),
        }
    }

    /// When the host was last late, if that was shortly before `time`, or since.
    fn lateness_around(&self, time: BootInstant) -> Option<BootInstant> {
        self.late_at.filter(|late_at| time.since(*late_at) < LATENESS_LINGERS)
    }

    pub(super) fn begin(
        &mut self,
        now: BootInstant,
        cameras: BTreeMap<CameraId, StreamRole>,
        is_spare: bool,
    ) {
        let reason = self.strongest();
        self.running = Some(Running { since: now, until: now + LENGTH_MAX, reason, cameras, is_spare });
    }

    /// A spare one is asked for only after a closed connection.
    pub(super) fn is_spare(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.is_spare)
    }

    pub(super) fn cameras(&self) -> impl Iterator<Item = (&CameraId, StreamRole)> {
        self.running.iter().flat_map(|running| &running.cameras).map(|(camera, stream)| (camera, *stream))
    }

    /// Gives a camera of the running head start another stream.
    pub(super) fn replace(&mut self, camera: &CameraId, stream: StreamRole) {
        if let Some(Running { cameras, .. }) = &mut self.running {
            cameras.insert(camera.clone(), stream);
        }
    }

    /// The camera is recorded from now on. Returns whether it had a head start.
    pub(super) fn hand_on(&mut self, camera: &CameraId) -> bool {
        let Some(Running { cameras, .. }) = &mut self.running else { return false };
        let had = cameras.remove(camera).is_some();
        if cameras.is_empty() {
            self.end();
        }
        had
    }
}
