//! Who has authority over a site's recording, and what the hub thinks of its recorder.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::internal::Internal;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Epoch {
    /// Counts the changes of authority.
    pub n: u64,
    pub generation: LogGeneration,
}

/// A history of the control log. Restoring a backup begins a new one.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LogGeneration {
    pub count: u64,
    #[serde(skip_deserializing)]
    pub salt: u64,
}

/// Who has authority over a site's recording.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum AuthorityState {
    Home,
    /// The hub nodes are checking whether the site's recorder is silent.
    Suspect,
    Standby {
        epoch: Epoch,
        host: String,
        mode: StandbyMode,
    },
    /// The site's recorder is back; the standby keeps recording.
    Healing {
        epoch: Epoch,
        host: String,
    },
    Failback {
        epoch: Epoch,
        host: String,
    },
    #[serde(untagged, skip_serializing)]
    Unknown(IgnoredAny),
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum StandbyMode {
    Armed,
    Recording,
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum AuthorityStage {
    Home,
    Suspect,
    Armed,
    Recording,
    Healing,
    Failback,
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum PlannedOutage {
    Maintenance {
        #[schema(value_type = i64)]
        until: UnixMicros,
        by: String,
    },
    /// The recorder announced a shutdown or a restart.
    Bye {
        origin: String,
        #[serde(skip_deserializing)]
        bye: Internal,
    },
    #[serde(untagged, skip_serializing)]
    Unknown(IgnoredAny),
}

/// `Gray`: the recorder runs, but misses cameras that answer. `Isolated`: it answers only through a gateway.
/// `Open`: not decided yet.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum SiteVerdict {
    Planned,
    Abstain,
    Well,
    PathFault,
    Isolated,
    Gray,
    RecorderLost,
    Dark,
    Open,
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct VerdictReport {
    pub line: SiteVerdict,
    /// Its members are internal and may change.
    #[schema(value_type = Object)]
    pub facts: VerdictFacts,
    #[serde(skip_deserializing)]
    pub site: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct VerdictFacts {
    /// The host of the recorder with authority.
    pub holder: String,
    pub planned_outage: Internal,
    pub abstain_reason: Internal,
    pub heard_by: Internal,
    pub stalled: Internal,
    pub round: Internal,
    pub votes: Internal,
    pub tallies: Internal,
    pub answers: Internal,
    pub voters_had_time: bool,
    pub candidate_silent: bool,
    pub path_settled: bool,
    pub long_silence: bool,
}
