//! What the hub nodes have agreed on, and the state of their replicas.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::authority::{AuthorityStage, AuthorityState, PlannedOutage, SiteVerdict};
use super::internal::Internal;
use super::site::{Length, RestoreApproval, RunningDrill, StandbyReadiness, Tier};
use crate::status::{ExposedCameraPasswords, SiteRemoval};

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ControlState {
    pub quorum: String,
    pub log: LogStatus,
    pub hosts: BTreeMap<String, HostRecord>,
    pub sites: BTreeMap<String, ControlledSite>,
    pub frozen: Vec<String>,
    pub deletion_suspended: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ControlledSite {
    pub life: AuthorityState,
    pub stage: AuthorityStage,
    pub epoch: String,
    /// The host with authority.
    pub holder: String,
    /// The host that would take over.
    pub placement: Option<String>,
    pub verdict: Option<SiteVerdict>,
    pub tier: Tier,
    pub plan: Option<PlannedOutage>,
    pub drill: Option<RunningDrill>,
    pub pinned: bool,
    pub vault: Option<u64>,
    pub protection: BTreeMap<String, StandbyReadiness>,
    pub new_passwords: Option<ExposedCameraPasswords>,
    /// When its certificate was issued.
    #[serde(default)]
    #[schema(value_type = i64, required)]
    pub certificate_us: UnixMicros,
    /// Certificates issued up to this time are revoked.
    #[schema(value_type = Option<i64>)]
    pub revoked_until_us: Option<UnixMicros>,
    pub restore: Option<RestoreApproval>,
    #[serde(default)]
    #[schema(required)]
    pub revoked: bool,
    pub removed: Option<SiteRemoval>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HostRecord {
    pub spec: HostSpec,
    pub revoked: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HostSpec {
    pub kind: HostKind,
    /// The failure domain.
    pub domain: String,
    pub draining: bool,
    #[serde(skip_deserializing)]
    pub capacity: Internal,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub enum HostKind {
    Node(u64),
    Site(String),
    #[serde(untagged, skip_serializing)]
    Unknown(IgnoredAny),
}

/// The replica of the node that answered.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct LogStatus {
    pub node: u64,
    pub leadership: Leadership,
    pub term: u64,
    pub last: Option<u64>,
    pub applied: Option<u64>,
    /// The format of the log, which a node must read to take part.
    #[serde(default)]
    #[schema(required)]
    pub format: u32,
    pub voters: usize,
    /// The voters are being changed.
    pub changing: bool,
    /// By node id.
    pub members: BTreeMap<String, MemberStatus>,
    pub stopped: Option<String>,
    pub excluded: Option<String>,
    #[serde(skip_deserializing)]
    pub snapshot: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Leadership {
    pub leader: Option<u64>,
    /// Set while this node leads.
    pub own_term: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MemberStatus {
    pub member: Member,
    pub voter: bool,
    /// The newest format of the log that it is known to read.
    #[serde(default)]
    #[schema(required)]
    pub reads_format: u32,
    /// Its last entry. Only the leader knows this and `silent_for`.
    pub has: Option<u64>,
    pub silent_for: Option<Length>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Member {
    /// `Full` or `Witness`.
    pub role: String,
    pub name: String,
    pub address: String,
}

/// Store the whole answer: its other members are the backup.
#[derive(Debug, Deserialize, ToSchema)]
pub struct ControlLogBackup {
    pub version: u32,
    pub node: u64,
    pub members: BTreeMap<String, Member>,
    #[serde(skip_serializing)]
    pub state: BackupContents,
}

/// What a backup tells about itself. The hub sends the control log's own stored form, in which no member is renamed.
#[derive(Debug, Deserialize)]
pub struct BackupContents {
    pub sites: BTreeMap<String, IgnoredAny>,
    pub at: Option<BackupPosition>,
}

#[derive(Debug, Deserialize)]
pub struct BackupPosition {
    pub index: u64,
}
