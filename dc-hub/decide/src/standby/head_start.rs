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
/// A head start begins within this time after a silence has become suspicious. A longer silence is either decided already, or a
/// cut line.
const BEGIN_WITHIN: Duration = Duration::from_millis(3_250);
/// Long enough for a decision during which the leader dies, and for one that needs the long silence.
const LENGTH_MAX: Duration = Duration::from_secs(20);
/// A late node waits for up to 5 minutes before it votes.
const LATE_LENGTH_MAX: Duration = Duration::from_secs(300).saturating_add(LENGTH_MAX);
const HOUR: Duration = Duration::from_secs(3600);
const FALSE_STARTS_PER_HOUR_MAX: usize = 12;
/// With one more of [`LENGTH_MAX`], that is less than 1 % of an hour. At a late node it can be 9 %.
const FALSE_TIME_PER_HOUR_MAX: Duration = Duration::from_secs(15);
/// A late host's false starts are its own, and don't count against the limits above. After this many within
/// [`EXCUSED_PERIOD`], it begins a head start only for a closed connection. Those from before it was late count here too, since a
/// host at its limit loses heartbeats before it notices.
const EXCUSED_MAX: usize = 2;
const EXCUSED_PERIOD: Duration = Duration::from_secs(600);

/// Why a recorder may be lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Suspicion {
    /// Its process has ended, so it sends nothing over the site's line.
    ConnectionClosed,
    Silence,
}

#[derive(Clone, Debug, Default)]
enum Phase {
    /// Until the next heartbeat. One silence gets one head start.
    #[default]
    Spent,
    Listening {
        heard: BootInstant,
        is_closed: bool,
    },
    Running {
        since: BootInstant,
        until: BootInstant,
        /// Those that aren't recorded yet.
        cameras: BTreeMap<CameraId, StreamRole>,
        /// Another host has asked for it, and has counted it.
        is_spare: bool,
        /// The recorder's process has ended, so nobody else has these frames.
        is_closed: bool,
    },
}

#[derive(Clone, Debug, Default)]
pub(super) struct HeadStart {
    phase: Phase,
    /// When each ended, and how long it had lasted.
    false_starts: VecDeque<(BootInstant, Duration)>,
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
        self.false_starts.retain(|(ended, _)| now.since(*ended) < HOUR);
        self.excused.retain(|ended| now.since(*ended) < EXCUSED_PERIOD);
        let was_running = self.give_up(now);
        if self.heard_at.replace(now).is_some_and(|before| now.since(before) >= SUSPICIOUS_SILENCE) {
            self.returned_at = Some(now);
        }
        self.phase = Phase::Listening { heard: now, is_closed: false };
        was_running
    }

    pub(super) fn handle_lateness(&mut self, late_at: BootInstant) {
        self.late_at = self.late_at.max(Some(late_at));
        if let Phase::Running { since, until, .. } = &mut self.phase {
            *until = (late_at + LENGTH_MAX).min(*since + LATE_LENGTH_MAX).max(*until);
        }
        self.handle_undecided(late_at);
    }

    pub(super) fn expect_slow_heartbeats(&mut self, at: BootInstant) {
        self.slowed_at = Some(at);
    }

    /// The quorum couldn't have decided yet at this time. Frames that a dead recorder lacks are kept for as long as that goes on.
    pub(super) fn handle_undecided(&mut self, at: BootInstant) {
        if let Phase::Running { until, is_closed: true, .. } = &mut self.phase {
            *until = (at + LENGTH_MAX).max(*until);
        }
    }

    pub(super) fn handle_connection_closed(&mut self) {
        if let Phase::Listening { is_closed, .. } | Phase::Running { is_closed, .. } = &mut self.phase {
            *is_closed = true;
        }
    }

    /// Returns whether it was running.
    pub(super) fn give_up(&mut self, now: BootInstant) -> bool {
        let Phase::Running { since, is_spare, .. } = std::mem::take(&mut self.phase) else { return false };
        if is_spare {
            return true;
        }
        if self.lateness_around(since).is_some() && self.excused.len() < EXCUSED_MAX {
            self.excused.push_back(now);
        } else {
            self.false_starts.push_back((now, now.since(since)));
        }
        true
    }

    /// From when it may have to begin or end.
    pub(super) fn due(&self) -> Option<BootInstant> {
        match self.phase {
            Phase::Spent => None,
            Phase::Listening { heard, is_closed } if !self.is_allowed(heard, is_closed) => None,
            Phase::Listening { heard, is_closed: true } => Some(heard),
            Phase::Listening { heard, is_closed: false } => Some(self.suspicious_at(heard)),
            Phase::Running { until, .. } => Some(until),
        }
    }

    pub(super) fn is_overdue(&self, now: BootInstant) -> bool {
        match self.phase {
            Phase::Spent => false,
            Phase::Listening { heard, .. } => now.since(self.suspicious_at(heard)) > BEGIN_WITHIN,
            Phase::Running { until, .. } => now >= until,
        }
    }

    /// Whether the host's own lateness may be all that keeps it from hearing the recorder.
    pub(super) fn is_silence_excused(&self, now: BootInstant) -> bool {
        let Phase::Listening { heard, is_closed: false } = self.phase else { return false };
        let suspicious_at = self.suspicious_at(heard);
        suspicious_at > heard + SUSPICIOUS_SILENCE && now < suspicious_at
    }

    /// `None` unless it should begin now.
    pub(super) fn suspicion(&self, now: BootInstant, probes: &CameraProbeResults) -> Option<Suspicion> {
        let Phase::Listening { heard, is_closed } = self.phase else { return None };
        if !self.is_allowed(heard, is_closed) {
            return None;
        }
        if is_closed {
            return Some(Suspicion::ConnectionClosed);
        }
        // A line that was cut silences the cameras, too, and one that has just come back hasn't carried a heartbeat yet.
        let suspicious_at = self.suspicious_at(heard);
        let beat_due = suspicious_at - (SUSPICIOUS_SILENCE - HEARTBEAT_INTERVAL);
        let answered = now - probes.age;
        let line_held = answered > beat_due && answered - probes.path_up_for? <= heard;
        (line_held && now >= suspicious_at).then_some(Suspicion::Silence)
    }

    fn is_allowed(&self, heard: BootInstant, is_closed: bool) -> bool {
        let wasted: Duration = self.false_starts.iter().map(|(_, length)| *length).sum();
        let is_used_up =
            self.false_starts.len() >= FALSE_STARTS_PER_HOUR_MAX || wasted >= FALSE_TIME_PER_HOUR_MAX;
        let recent = self.false_starts.iter().filter(|(ended, _)| heard.since(*ended) < EXCUSED_PERIOD);
        let distrusts_silence =
            self.excused.len() + recent.count() >= EXCUSED_MAX && self.lateness_around(heard).is_some();
        !is_used_up && (is_closed || !distrusts_silence)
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
        // A spare one is asked for only after a closed connection.
        let is_closed = is_spare || matches!(self.phase, Phase::Listening { is_closed: true, .. });
        self.phase = Phase::Running { since: now, until: now + LENGTH_MAX, cameras, is_spare, is_closed };
    }

    pub(super) fn is_spare(&self) -> bool {
        matches!(self.phase, Phase::Running { is_spare: true, .. })
    }

    pub(super) fn cameras(&self) -> impl Iterator<Item = (&CameraId, StreamRole)> {
        let running = match &self.phase {
            Phase::Running { cameras, .. } => Some(cameras),
            _ => None,
        };
        running.into_iter().flatten().map(|(camera, stream)| (camera, *stream))
    }

    /// Gives a camera of the running head start another stream.
    pub(super) fn replace(&mut self, camera: &CameraId, stream: StreamRole) {
        if let Phase::Running { cameras, .. } = &mut self.phase {
            cameras.insert(camera.clone(), stream);
        }
    }

    /// The camera is recorded from now on. Returns whether it had a head start.
    pub(super) fn hand_on(&mut self, camera: &CameraId) -> bool {
        let Phase::Running { cameras, .. } = &mut self.phase else { return false };
        let had = cameras.remove(camera).is_some();
        if cameras.is_empty() {
            self.phase = Phase::Spent;
        }
        had
    }
}
