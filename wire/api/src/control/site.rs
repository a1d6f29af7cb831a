//! What the control log knows about a site.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::authority::{AuthorityState, Epoch, PlannedOutage};
use super::internal::Internal;
use crate::status::SiteRemoval;

/// A site's record in the control log. Times are Unix time in microseconds.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteRecord {
    pub spec: SiteSpec,
    /// Of the site's configuration.
    pub revision: u64,
    /// By `SITE/CAMERA`.
    pub cameras: BTreeMap<String, CameraSpec>,
    pub epoch: Epoch,
    pub life: AuthorityState,
    /// The host that would take over.
    pub placement: Option<String>,
    /// The node that stores its footage.
    pub vault: Option<u64>,
    pub plan: Option<PlannedOutage>,
    /// An operator moved authority, so only an operator returns it.
    pub pinned: bool,
    pub revoked: bool,
    pub removed: Option<SiteRemoval>,
    pub drill: Option<RunningDrill>,
    /// By kind.
    pub drilled: BTreeMap<String, LastDrill>,
    #[schema(value_type = Option<i64>)]
    pub last_good_drill: Option<UnixMicros>,
    /// The drills that the site allows: `all`, `shadow` or `none`.
    pub drills: String,
    pub restore: Option<RestoreApproval>,
    /// When its certificate was issued.
    #[schema(value_type = i64)]
    pub certificate: UnixMicros,
    /// Certificates issued up to this time are revoked.
    #[schema(value_type = Option<i64>)]
    pub revoked_until: Option<UnixMicros>,
    /// Hosts at the same location that may record for it.
    pub neighbours: Vec<String>,
    /// Those of them whose heartbeats are ignored, because no footage arrives.
    pub no_footage_from: Vec<String>,
    #[serde(skip_deserializing)]
    pub round: Internal,
    #[serde(skip_deserializing)]
    pub giving_back: Internal,
    #[serde(skip_deserializing)]
    pub assisted: Internal,
    #[serde(skip_deserializing)]
    pub handed_over: Internal,
    #[serde(skip_deserializing)]
    pub why: Internal,
    #[serde(skip_deserializing)]
    pub holds: Internal,
    #[serde(skip_deserializing)]
    pub holds_revision: u64,
    #[serde(skip_deserializing)]
    pub hosted: Internal,
    #[serde(skip_deserializing)]
    pub log_ins_since: Option<u64>,
    #[serde(skip_deserializing)]
    pub exposed: Internal,
    #[serde(skip_deserializing)]
    pub reserved: Internal,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteSpec {
    pub home: String,
    pub priority: u8,
    pub tier: Tier,
    pub failback: FailbackPolicy,
    /// Bits per second.
    pub uplink: u64,
    /// Standby hosts, the best first.
    pub prefer: Vec<String>,
    #[serde(skip_deserializing)]
    pub streams_max: u32,
}

/// Rates are in bits per second.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct CameraSpec {
    pub priority: u8,
    pub main: u64,
    pub sub: Option<u64>,
    pub single_session: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Length {
    pub secs: u64,
    pub nanos: u32,
}

impl From<Duration> for Length {
    fn from(length: Duration) -> Self {
        Self { secs: length.as_secs(), nanos: length.subsec_nanos() }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum Tier {
    Hot,
    Warm,
    Cold,
    None,
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum FailbackPolicy {
    Automatic {
        stable_min: Length,
    },
    Manual,
    Never,
    #[serde(untagged, skip_serializing)]
    Unknown(IgnoredAny),
}

/// `Scarce`: the camera has no free session while the site records it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum StandbyReadiness {
    Recorded,
    Protected,
    SubStreamOnly,
    Scarce,
    Untried,
    Unprotected(String),
    #[serde(untagged, skip_serializing)]
    Unknown(IgnoredAny),
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DrillOrder {
    pub id: String,
    pub kind: String,
    pub shadow: bool,
    pub length: Length,
    pub by: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RunningDrill {
    pub order: DrillOrder,
    /// The simulated failure has ended.
    pub over: bool,
    #[serde(skip_deserializing)]
    pub index: u64,
    #[serde(skip_deserializing)]
    pub begun: Internal,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LastDrill {
    #[schema(value_type = i64)]
    pub begun: UnixMicros,
    /// Null until it is measured.
    pub good: Option<bool>,
    pub order: Option<DrillOrder>,
    pub interrupted: bool,
    #[serde(skip_deserializing)]
    pub index: u64,
    #[serde(skip_deserializing)]
    pub told_by: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RestoreApproval {
    #[schema(value_type = i64)]
    pub until: UnixMicros,
    pub by: String,
    /// When the certificate was issued for which it is valid.
    #[schema(value_type = i64)]
    pub certificate: UnixMicros,
}
