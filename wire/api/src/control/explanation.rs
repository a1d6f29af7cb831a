//! Who records a site's cameras, and what that was decided on.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::authority::VerdictReport;
use super::internal::Internal;
use super::site::{SiteRecord, StandbyReadiness};
use crate::names::SiteNames;
use crate::status::{GatewayStatus, SiteRecording, StandbyCamera};

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteExplanation {
    pub site: String,
    /// What led to the current state, oldest first.
    pub evidence: Vec<EvidenceStep>,
    pub recording: SiteRecording,
    pub known: SiteRecord,
    /// Many sites went silent at once, so no standby is armed automatically.
    pub frozen: bool,
    pub verdict: Option<CurrentVerdict>,
    /// The gateways that this node hears, as witnesses of the recorder.
    pub witnesses: Vec<GatewayTestimony>,
    /// Machines at the same location, by host.
    pub beside: BTreeMap<String, ColocatedRecording>,
    /// By `SITE/CAMERA`. Empty while the standby's node doesn't report.
    pub protection: BTreeMap<String, StandbyReadiness>,
    /// The same, with reasons.
    pub standby_cameras: BTreeMap<String, StandbyCamera>,
    #[serde(deserialize_with = "readable_gateways")]
    pub gateways: Vec<GatewayStatus>,
    /// The site has no gateway, and the standby can't reach some of its cameras.
    pub needs_gateway: bool,
    /// Recent entries of the control log about this site.
    pub decided: Vec<Decision>,
    pub quorum: String,
    #[serde(default)]
    pub names: SiteNames,
    /// Why each host that could be the site's next standby is not. Empty if it has one, or needs none.
    #[serde(default)]
    pub no_standby: BTreeMap<String, String>,
    /// What its line carries. Null for a site that is out of service.
    #[serde(default)]
    pub line: Option<crate::status::SiteLine>,
}

/// A state that only a later release knows must not hide the rest of the explanation.
fn readable_gateways<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<GatewayStatus>, D::Error> {
    Ok(Vec::deserialize(serde_json::Value::deserialize(deserializer)?).unwrap_or_default())
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CurrentVerdict {
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    pub telling: VerdictReport,
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EvidenceStep {
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    pub text: String,
    /// Whether this is the decision that led to the present state.
    pub is_decision: bool,
}

impl EvidenceStep {
    pub fn new(at_us: UnixMicros, text: impl Into<String>) -> Self {
        Self { at_us, text: text.into(), is_decision: false }
    }

    pub fn decision(at_us: UnixMicros, text: impl Into<String>) -> Self {
        Self { is_decision: true, ..Self::new(at_us, text) }
    }
}

/// A recent change of the control log's state.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Decision {
    /// The entry of the log.
    pub index: u64,
    /// When it was applied here, by this node's wall clock.
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    #[schema(value_type = Value)]
    pub event: Internal,
}

/// What a gateway that this node hears finds at the recorder's address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GatewayTestimony {
    pub gateway: String,
    /// The line that the gateway says it uses.
    pub line: String,
    pub recorder: RecorderResponse,
}

/// `signs`: the recorder is running. `machine_only`: its machine answers, which delays no takeover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RecorderResponse {
    Signs,
    MachineOnly,
    Silent,
    #[serde(other, skip_serializing)]
    Unknown,
}

/// What a host records for another site at its location, by its last heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ColocatedRecording {
    /// Number of cameras that it is configured to record.
    pub cameras: usize,
    pub recording: usize,
    /// The oldest of the times of the last durable frames of these cameras.
    #[schema(value_type = i64)]
    pub last_durable_us: UnixMicros,
    /// When the heartbeat arrived, by the hub's clock.
    #[schema(value_type = i64)]
    pub heard_us: UnixMicros,
    /// It records because of a pair, not because of a `[[host]]` section.
    #[serde(default)]
    pub is_partner: bool,
}
