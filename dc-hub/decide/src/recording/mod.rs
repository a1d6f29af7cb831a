//! Who records each camera now, since when, and if nobody does, why. Used by `holdfast status`, `holdfast
//! why` and the metrics.
//!
//! [`RecordingTracker`] uses the heartbeats of all recorders and the reports of hosts about cameras. A heartbeat is
//! valid for seconds only. When a site's recorder is silent, its cameras count as not recorded if the network
//! connection to the site is known to work: because cameras answer a host, or because the recorder's machine
//! closed its connection. Otherwise the recorder may still be recording, and the state is unknown.
//!
//! It has no influence on authority, and a host with authority may not be recording.

mod recorder;
mod site;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use wire::OriginId;

use crate::control::ControlState;
use crate::detector::{Busy, DetectorTimers};
use crate::evidence::CameraProbeResults;
use crate::heartbeat::Heartbeat;
use crate::ids::{CameraId, HostId, NodeId, PathId, SiteId};
use crate::time::BootInstant;
use recorder::Recorder;
use site::SiteRecorders;

/// Who records a camera.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraStatus {
    /// Who records it now.
    pub recorded_by: RecordedBy,
    /// If recorded: since when by this recorder. If not recorded: since footage last became durable. If
    /// unknown: since the last heartbeat of the site's recorder. If there was none: since this node has known of the camera.
    pub since: BootInstant,
    /// When a heartbeat of any recorder last reported new durable footage.
    pub last_durable: Option<BootInstant>,
}

/// Who records a camera.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordedBy {
    /// The site's own recorder, and possibly others.
    Site,
    /// A standby on this host.
    Standby(HostId),
    Nobody(NotRecordedReason),
    /// No standby records it, but the site's own recorder may.
    Unknown(NotRecordedReason),
}

impl RecordedBy {
    /// Outside the camera's hours of recording.
    pub fn is_not_scheduled(&self) -> bool {
        matches!(self, Self::Nobody(why) if why.cause == OutageCause::NotScheduled)
    }
}

/// Why a camera is not recorded, or not known to be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotRecordedReason {
    /// The problem of the site's own recorder or of the camera.
    pub cause: OutageCause,
    /// Why no standby records it.
    pub standby: NoStandbyReason,
}

impl NotRecordedReason {
    /// A standby has taken over and could record the camera.
    pub fn is_at_standby(&self) -> bool {
        matches!(self.standby, NoStandbyReason::NotRecording(_))
    }
}

/// Why the site's own recorder doesn't record a camera, or isn't known to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error, Serialize, Deserialize)]
pub enum OutageCause {
    /// The site can't be reached. The only cause of [`RecordedBy::Unknown`].
    #[error("the site can't be reached: its network, its power or its recorder may be down")]
    NoContact,
    /// The recorder is silent although the network connection to the site works.
    #[error("the site's recorder is down")]
    HostDown,
    #[error("the site's recorder was stopped")]
    Stopped,
    /// The site or its certificate was revoked.
    #[error("the site's recorder is revoked")]
    Revoked,
    /// The recorder has recorded nothing of the camera yet.
    #[error("the site's recorder is connecting to the camera")]
    Connecting,
    #[error("the camera does not answer, or gives no video")]
    CameraDown,
    /// The camera refused the connection.
    #[error("the camera refuses the site's recorder")]
    CameraRefused,
    /// The site's disk is full.
    #[error("the site's disk is full")]
    DiskFull,
    #[error("the site's disk is failing")]
    DiskFailed,
    /// The recorder reports that it is recording, but nothing new becomes durable. Only the recorder knows whether that is
    /// due to the camera or to the disk.
    #[error("no new footage is being recorded")]
    Stalled,
    /// The camera is not to be recorded now.
    #[error("it is not scheduled to be recorded")]
    NotScheduled,
}

impl OutageCause {
    /// A stable name for programs. The same as for a gap with this cause, if there is one.
    pub fn name(self) -> &'static str {
        match self {
            Self::NoContact => "no_contact",
            Self::HostDown => "host_down",
            Self::Stopped => "stopped",
            Self::Revoked => "revoked",
            Self::Connecting => "connecting",
            Self::CameraDown => "camera_down",
            Self::CameraRefused => "camera_refused",
            Self::DiskFull => "disk_full",
            Self::DiskFailed => "disk_failed",
            Self::Stalled => "stalled",
            Self::NotScheduled => "not_scheduled",
        }
    }

    /// Whether the recorder itself reported the problem and may have sent details.
    pub fn is_reported(self) -> bool {
        !matches!(self, Self::NoContact | Self::HostDown | Self::Stopped | Self::Revoked)
    }
}

/// Why no standby records a camera.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum NoStandbyReason {
    /// The site is revoked.
    #[error("the site is revoked")]
    Revoked,
    #[error("the site is configured without a standby (standby.tier = \"none\")")]
    TierNone,
    /// Each host is down, being drained or without room.
    #[error("no hub node is available as its standby")]
    NoPlace,
    #[error("its standby {0} has given its room to a site of higher priority")]
    GaveWay(HostId),
    /// The standby's host is not heard.
    #[error("its standby {0} can't be reached")]
    HostSilent(HostId),
    /// The camera doesn't answer the standby's host.
    #[error("its standby {0} gets no answer from the camera, or may not ask it")]
    CameraSilent(HostId),
    /// The standby is connected to the camera, but records nothing.
    #[error("its standby {0} gets no video from the camera")]
    Failing(HostId),
    /// The standby has authority, but has not started recording.
    #[error("its standby {0} has taken over but is not recording it")]
    NotRecording(HostId),
    /// The standby doesn't have authority.
    #[error("its standby {0} has not taken over")]
    NotActive(HostId),
}

/// The recording state of all cameras, as known by one hub node.
#[derive(Clone, Debug)]
pub struct RecordingTracker {
    me: NodeId,
    timers: DetectorTimers,
    sites: BTreeMap<SiteId, SiteRecorders>,
    /// Silence before this doesn't count: this node itself had a problem.
    since: BootInstant,
    busy: Busy,
}

impl RecordingTracker {
    /// Begins at `now`, having heard nothing.
    pub fn new(me: NodeId, timers: DetectorTimers, now: BootInstant) -> Self {
        Self { me, timers, sites: BTreeMap::new(), since: now, busy: Busy::default() }
    }

    /// A heartbeat of any recorder of `site`, with or without authority, also in a drill. There is no `path` if another
    /// node heard it.
    pub fn handle_heartbeat(
        &mut self,
        now: BootInstant,
        site: &SiteId,
        host: &HostId,
        path: Option<&PathId>,
        beat: &Heartbeat,
    ) {
        self.site(site).handle_heartbeat(now, host, path, beat);
    }

    /// The site's own recorder has proven through a gateway that it ran at `at` or later.
    pub fn handle_liveness_proof(&mut self, site: &SiteId, at: BootInstant) {
        self.site(site).handle_liveness_proof(at);
    }

    /// A host reported which of a site's cameras answer.
    pub fn handle_probe_results(&mut self, now: BootInstant, answers: &CameraProbeResults) {
        self.site(&answers.site).handle_probe_results(now, answers);
    }

    /// A run of the site's own recorder has ended: announced, or because its machine closed the connection. A
    /// later heartbeat of the run revokes this.
    pub fn handle_ended(&mut self, now: BootInstant, site: &SiteId, origin: OriginId, announced: bool) {
        self.site(site).handle_ended(now, origin, announced);
    }

    /// The ids of all cameras of a site, including those that are not in the control log because no standby
    /// may record them.
    pub fn handle_cameras(&mut self, site: &SiteId, cameras: BTreeSet<CameraId>) {
        self.site(site).set_cameras(cameras);
    }

    /// Sites whose own recorder this node doesn't hear. Sent to the other nodes about once a second; they
    /// answer with [`RecordingTracker::recently_heard_directly`].
    pub fn silent_sites(&self, now: BootInstant, state: &ControlState) -> Vec<SiteId> {
        let sites = state.sites().iter().filter(|(_, site)| !site.revoked);
        let silent = sites.filter(|(name, site)| self.home(now, name, &site.spec.home).is_none());
        silent.map(|(name, _)| name.clone()).collect()
    }

    /// The last heartbeat of a site's own recorder, if this node has just heard it, for nodes that don't hear
    /// it. They handle it without a path.
    pub fn recently_heard_directly(
        &self,
        now: BootInstant,
        state: &ControlState,
        name: &SiteId,
    ) -> Option<Heartbeat> {
        self.home(now, name, &state.site(name)?.spec.home).map(Recorder::last_heartbeat)
    }

    /// Another node doesn't hear the own recorders of these sites. A recorder only counts as down if a
    /// majority doesn't hear it.
    pub fn handle_silence_report(&mut self, now: BootInstant, by: NodeId, sites: &[SiteId]) {
        sites.iter().for_each(|site| self.site(site).handle_silence_report(now, by));
    }

    fn home(&self, now: BootInstant, name: &SiteId, host: &HostId) -> Option<&Recorder> {
        self.sites.get(name)?.recently_heard_directly(now, host)
    }

    /// Silence before `now` doesn't count: this node itself had a problem.
    pub fn ignore_past_silence(&mut self, now: BootInstant) {
        self.since = now;
    }

    /// A recorder that this node may be too busy to hear is unknown, and not down.
    pub fn set_busy(&mut self, busy: Busy) {
        self.busy = busy;
    }

    /// The state of all cameras of a site. Call it about once a second: it remembers times from one call to
    /// the next.
    pub fn cameras(
        &mut self,
        now: BootInstant,
        state: &ControlState,
        name: &SiteId,
    ) -> &BTreeMap<CameraId, CameraStatus> {
        let site = self.sites.entry(name.clone()).or_default();
        site.update((now, self.since), (self.me, &self.timers, self.busy), state, name)
    }

    fn site(&mut self, site: &SiteId) -> &mut SiteRecorders {
        self.sites.entry(site.clone()).or_default()
    }
}
