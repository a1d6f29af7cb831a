//! The status of a site, from its own agent.

use std::collections::BTreeMap;

use catalog::settings::SettingsReport;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{UnixMicros, proto};

use super::archive::ArchiveStatus;
use super::backlog::{PredictedFootageLoss, RestoreProgress, UnstoredFootage};
use super::line::UplinkLine;
use super::problem::Problem;
use super::process::{CertificateStatus, Worker};
use super::recording::SiteRecording;
use super::stream::StreamFindings;
use super::transport::Transport;
use crate::pairs::Pair;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AgentStatus {
    pub site: String,
    pub name: String,
    pub software: String,
    /// The commit that it was built from, with `-dirty` if the sources were changed. Null if that isn't known.
    pub commit: Option<String>,
    /// Identifies the current run.
    pub origin: String,
    pub problems: Vec<Problem>,
    pub archive: ArchiveStatus,
    pub holds: AgentHolds,
    /// The configured address.
    pub hub: Option<String>,
    pub uplink: Uplink,
    /// What its line carries. Null while it isn't connected.
    #[serde(default)]
    pub line: Option<super::SiteLine>,
    pub certificates: Vec<CertificateStatus>,
    /// Policies of the streams that are not replicated live.
    pub replicate: BTreeMap<String, String>,
    /// By hub node.
    pub voters: Option<BTreeMap<String, HeartbeatRoute>>,
    /// Contains only this site.
    pub recording: BTreeMap<String, SiteRecording>,
    pub clock: Option<MachineClock>,
    pub streams: BTreeMap<String, RecordedStream>,
    pub hosted: Vec<HostedSite>,
    /// Those of which it is the site, or the partner.
    #[serde(default)]
    pub pairs: Vec<Pair>,
    /// With which another site encrypts for this machine as its partner: what `pair.partner_key` takes there.
    #[serde(default)]
    pub partner_key: Option<String>,
    /// What has become of the settings from the hub. Null if it has sent none.
    #[serde(default)]
    pub settings: Option<SettingsReport>,
    /// The shortest of the hub's limits on the age that the site still delays.
    #[serde(default)]
    pub waiting_keep_s: Option<u64>,
    /// Absent if it has never been asked to encrypt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<super::SiteEncryption>,
    /// Null before the first forecast.
    pub forecast: Option<Vec<PredictedFootageLoss>>,
    pub workers: Vec<Worker>,
}

/// The holds that a site has received from its hub.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct AgentHolds {
    /// The hub has sent its list at least once.
    pub told: bool,
    pub revision: u64,
    /// The list is safely on disk.
    pub confirmed: bool,
    pub holds: Vec<AgentHold>,
    /// Holds from before the hub's control log was restored. They still apply.
    pub left_of_other_histories: Vec<AgentHold>,
    /// Why the list can't be read or stored.
    pub trouble: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AgentHold {
    pub id: u64,
    /// Empty: all cameras.
    pub cameras: Vec<String>,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    #[schema(value_type = i64)]
    pub until_us: UnixMicros,
    pub reason: String,
}

impl From<proto::Hold> for AgentHold {
    fn from(proto::Hold { id, cameras, from_us, to_us, until_us, reason }: proto::Hold) -> Self {
        let [from_us, to_us, until_us] = [from_us, to_us, until_us].map(UnixMicros);
        Self { id, cameras, from_us, to_us, until_us, reason }
    }
}

impl From<AgentHold> for proto::Hold {
    fn from(AgentHold { id, cameras, from_us, to_us, until_us, reason }: AgentHold) -> Self {
        Self { id, cameras, from_us: from_us.0, to_us: to_us.0, until_us: until_us.0, reason }
    }
}

/// The connection to the hub. Counters begin at the agent's start.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Uplink {
    pub connected: bool,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    pub hub: String,
    /// The name of the network path.
    pub path: String,
    /// All network paths, in order of preference.
    #[serde(default)]
    pub lines: Vec<UplinkLine>,
    /// Null while it is disconnected.
    pub transport: Option<Transport>,
    /// Why it is disconnected.
    pub detail: String,
    pub connects: u64,
    /// Entries that the hub hasn't acknowledged.
    pub unacked: u64,
    /// Those of them that a hub node has, and acknowledges once they are in the hub's object store.
    #[serde(default)]
    pub received: u64,
    /// Their footage, measured every 15 s. Null if there is none.
    #[serde(default)]
    pub unstored: Option<UnstoredFootage>,
    /// Since when some of it waits for the store. Null unless that is much longer than usual.
    #[serde(default)]
    #[schema(value_type = Option<i64>)]
    pub store_overdue_since_us: Option<UnixMicros>,
    pub live_parts: u64,
    pub live_bytes: u64,
    pub backlog_parts: u64,
    pub backlog_bytes: u64,
    /// Of the last 30 to 60 s in which footage was acknowledged.
    pub live_lag_ms: LiveLag,
    #[serde(default)]
    pub live_lag_since_start_ms: LiveLag,
    pub line: Option<LinkMetrics>,
    pub restore: RestoreProgress,
    /// Ledgers that differ from the hub's copy.
    pub quarantined: Vec<String>,
    /// Always empty.
    #[serde(default)]
    pub withheld: Vec<String>,
    /// Streams that are to be sent around events, and are sent live because no detector works.
    #[serde(default)]
    pub sent_without_detector: Vec<String>,
}

impl Uplink {
    /// Whether the connection uses another line than the preferred one.
    pub fn is_on_second_line(&self) -> bool {
        self.lines.iter().skip(1).any(|line| line.name == self.path)
    }
}

/// Time from a frame's arrival at the site to the hub's acknowledgement.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct LiveLag {
    pub p50: u64,
    pub p99: u64,
    pub max: u64,
    /// Of all fragments since the agent started.
    pub count: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct LinkMetrics {
    /// The congestion controller.
    pub congestion: String,
    /// The controller's state.
    pub phase: String,
    /// The estimated capacity.
    pub rate_bps: u64,
    pub rtt_us: u64,
    pub min_rtt_us: u64,
    pub queue_us: u64,
    pub loss_ppm: u64,
    pub window_bytes: u64,
    pub live_bps_max: Option<u64>,
    pub backlog_bps_max: Option<u64>,
}

/// How heartbeats reach a hub node. Both members are null if they don't.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HeartbeatRoute {
    /// `quic` (over UDP) or `tcp`.
    pub over: Option<String>,
    pub path: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct MachineClock {
    /// How far it is ahead of the hub's. Null until it is measured.
    pub offset_s: Option<f64>,
    pub error_s: Option<f64>,
    /// Recordings get the hub's time.
    pub corrected: bool,
}

/// Counters begin at the agent's start.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RecordedStream {
    /// `connecting`, `recording`, `down`, `refused`, `disk_full` or `disk_failed`.
    pub state: String,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    pub detail: String,
    /// Arrival of the last frame that is synced to disk.
    #[schema(value_type = Option<i64>)]
    pub last_durable_us: Option<UnixMicros>,
    /// As defined by RFC 6381.
    pub codecs: String,
    pub keyframes: u64,
    pub frames: u64,
    pub bytes: u64,
    pub segments: u64,
    pub connects: u64,
    /// How often frames were lost between camera and recorder.
    pub holes: u64,
    /// Frames that were placed by their arrival, because the camera's timestamps contradicted it.
    #[serde(default)]
    pub retimed_frames: u64,
    pub write_errors: u64,
    #[serde(flatten)]
    pub findings: StreamFindings,
}

/// Another site at the same location for which this machine is a standby.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HostedSite {
    pub site: String,
    pub when: String,
    pub recording: bool,
    pub connected: bool,
    pub unacked: u64,
    pub detail: String,
    /// It is recorded because of a pair, not because of a `[[host]]` section.
    #[serde(default)]
    pub is_partner: bool,
    /// Why the partner doesn't record as the pair says, or wouldn't after a restart.
    #[serde(default)]
    pub trouble: Option<String>,
}
