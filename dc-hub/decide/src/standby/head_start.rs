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
/// A head start begins within this time after the last heartbeat. A longer silence is either decided already, or a cut line.
const BEGIN_WITHIN: Duration = Duration::from_secs(4);
/// Long enough for a decision during which the leader dies, and for one that needs the long silence.
const LENGTH_MAX: Duration = Duration::from_secs(20);
/// A late node waits for up to 5 minutes before it votes.
const LATE_LENGTH_MAX: Duration = Duration::from_secs(300).saturating_add(LENGTH_MAX);
const HOUR: Duration = Duration::from_secs(3600);
const FALSE_STARTS_PER_HOUR_MAX: usize = 12;
/// With one more of [`LENGTH_MAX`], that is less than 1 % of an hour. At a late node it can be 9 %.
const FALSE_TIME_PER_HOUR_MAX: Duration = Duration::from_secs(15);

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
    },
}

#[derive(Clone, Debug, Default)]
pub(super) struct HeadStart {
    phase: Phase,
    /// When each ended, and how long it had lasted.
    false_starts: VecDeque<(BootInstant, Duration)>,
}

impl HeadStart {
    /// Returns whether it was running.
    pub(super) fn handle_heartbeat(&mut self, now: BootInstant) -> bool {
        let was_running = self.give_up(now);
        self.phase = Phase::Listening { heard: now, is_closed: false };
        was_running
    }

    pub(super) fn handle_lateness(&mut self, late_at: BootInstant) {
        if let Phase::Running { since, until, .. } = &mut self.phase {
            *until = (late_at + LENGTH_MAX).clamp(*until, *since + LATE_LENGTH_MAX);
        }
    }

    pub(super) fn handle_connection_closed(&mut self) {
        if let Phase::Listening { is_closed, .. } = &mut self.phase {
            *is_closed = true;
        }
    }

    /// Returns whether it was running.
    pub(super) fn give_up(&mut self, now: BootInstant) -> bool {
        let Phase::Running { since, is_spare, .. } = std::mem::take(&mut self.phase) else { return false };
        self.false_starts.extend((!is_spare).then_some((now, now.since(since))));
        true
    }

    /// From when it may have to begin or end.
    pub(super) fn due(&self) -> Option<BootInstant> {
        match self.phase {
            Phase::Spent => None,
            Phase::Listening { heard, is_closed: true } => Some(heard),
            Phase::Listening { heard, is_closed: false } => Some(heard + SUSPICIOUS_SILENCE),
            Phase::Running { until, .. } => Some(until),
        }
    }

    pub(super) fn is_overdue(&self, now: BootInstant) -> bool {
        match self.phase {
            Phase::Spent => false,
            Phase::Listening { heard, .. } => now.since(heard) > BEGIN_WITHIN,
            Phase::Running { until, .. } => now >= until,
        }
    }

    /// `None` unless it should begin now.
    pub(super) fn suspicion(&mut self, now: BootInstant, probes: &CameraProbeResults) -> Option<Suspicion> {
        let Phase::Listening { heard, is_closed } = self.phase else { return None };
        self.false_starts.retain(|(ended, _)| now.since(*ended) < HOUR);
        let wasted: Duration = self.false_starts.iter().map(|(_, length)| *length).sum();
        if self.false_starts.len() >= FALSE_STARTS_PER_HOUR_MAX || wasted >= FALSE_TIME_PER_HOUR_MAX {
            return None;
        }
        if is_closed {
            return Some(Suspicion::ConnectionClosed);
        }
        // A line that was cut silences the cameras, too, and one that has just come back hasn't carried a heartbeat yet.
        let answered = now - probes.age;
        let line_held = answered > heard + HEARTBEAT_INTERVAL && answered - probes.path_up_for? <= heard;
        (line_held && now.since(heard) >= SUSPICIOUS_SILENCE).then_some(Suspicion::Silence)
    }

    pub(super) fn begin(
        &mut self,
        now: BootInstant,
        cameras: BTreeMap<CameraId, StreamRole>,
        is_spare: bool,
    ) {
        self.phase = Phase::Running { since: now, until: now + LENGTH_MAX, cameras, is_spare };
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
