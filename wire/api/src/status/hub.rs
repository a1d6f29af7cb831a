//! The status of a hub and its sites, as one of its nodes gives it.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use catalog::settings::SettingException;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::alerting::HubAlerts;
use super::archive::VaultStatus;
use super::backlog::RestoreProgress;
use super::deletion::WaitingDeletion;
use super::gateway::GatewayStatus;
use super::issuers::IssuerStatus;
use super::nodes::HubNode;
use super::problem::Problem;
use super::process::{CertificateStatus, Worker};
use super::recording::{ProtectedCameras, SiteRecording, StandbyCamera};
use super::retention::DifferingRetention;
use super::rollout::Rollout;
use super::stopped_update::StoppedUpdate;
use super::store::StoreSummary;
use super::stream::StreamFindings;
use super::transport::Transport;
use crate::events::DetectorStatus;
use crate::names::SiteNames;
use crate::pairs::Pair;

/// Maps are keyed by site unless stated otherwise.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HubStatus {
    pub name: String,
    pub software: String,
    /// The commit that it was built from, with `-dirty` if the sources were changed. Null if that isn't known.
    pub commit: Option<String>,
    /// The number of voters, in words.
    pub quorum: String,
    pub problems: Vec<Problem>,
    /// Null without a role for all sites.
    pub vault: Option<VaultStatus>,
    /// Null without a role for all sites.
    pub holds: Option<HoldCounts>,
    /// Null without a role for all sites.
    #[serde(default)]
    pub store: Option<StoreSummary>,
    pub control_log: ControlLogHealth,
    #[serde(skip)]
    pub alerts: HubAlerts,
    /// Only problems are made from it, since few callers may know of a request.
    #[serde(skip)]
    pub approvals: super::ApprovalStatus,
    /// All nodes, this one too. Empty without a role for all sites.
    #[serde(default)]
    pub nodes: Vec<HubNode>,
    /// Of all nodes, sites and gateways, the newest first. Empty without a role for all sites.
    #[serde(default)]
    pub versions: Vec<VersionCount>,
    /// The sum over all sites of which it is known. Null without a role for all sites.
    #[serde(default)]
    pub single_copy: Option<SingleCopy>,
    /// Hub nodes that reach this one over TCP, because UDP doesn't get through.
    #[serde(default)]
    pub nodes_over_tcp: Vec<String>,
    /// Only of sites that have any.
    #[serde(default)]
    pub names: BTreeMap<String, SiteNames>,
    /// Sites that have connected to the hub, or should.
    pub sites: BTreeMap<String, SiteLink>,
    /// All sites of the hub.
    pub recording: BTreeMap<String, SiteRecording>,
    pub omitted: Option<OmittedSites>,
    /// How many sites have joined, and what each needs next.
    #[serde(default)]
    pub rollout: Rollout,
    /// What each site's line carries.
    #[serde(default)]
    pub lines: BTreeMap<String, super::SiteLine>,
    /// Policies of the streams that are not replicated live.
    pub replicate: BTreeMap<String, BTreeMap<String, String>>,
    /// Cameras whose standby is up, by `SITE/CAMERA`.
    pub standby_cameras: BTreeMap<String, StandbyCamera>,
    /// Counts all sites that the caller may see, also in a brief status.
    #[serde(default)]
    pub protected_cameras: Option<ProtectedCameras>,
    /// What looks for events in the cameras that a standby records, by `SITE/CAMERA`.
    #[serde(default)]
    pub standby_detectors: BTreeMap<String, Vec<DetectorStatus>>,
    /// Of the cameras that a standby records and that have any, by `SITE/CAMERA`.
    #[serde(default)]
    pub standby_flaws: BTreeMap<String, super::StreamFlaws>,
    /// Only sites that have any.
    #[serde(default)]
    pub gateways: BTreeMap<String, Vec<GatewayStatus>>,
    /// Sorted by site.
    #[serde(default)]
    pub pairs: Vec<Pair>,
    pub new_passwords: BTreeMap<String, ExposedCameraPasswords>,
    /// Sites with neither a gateway nor an address range for their cameras, with the lines to add to the configuration.
    pub unprotected: BTreeMap<String, String>,
    pub standbys: StandbyTransfers,
    pub certificates: Vec<CertificateStatus>,
    #[serde(default)]
    pub issuers: IssuerStatus,
    /// Null if all nodes are configured alike.
    #[serde(default)]
    pub differing_retention: Option<DifferingRetention>,
    /// Null unless sites keep a copy of another default than the present one.
    #[serde(default)]
    pub copied_retention: Option<super::CopiedRetention>,
    /// Changes that will delete something when their wait is over.
    #[serde(default)]
    pub waiting_deletions: Vec<WaitingDeletion>,
    /// This node's `vault.shorten_after_s`, while the control log has no leader to take it.
    #[serde(default)]
    pub unagreed_shorten_after_s: Option<u64>,
    /// Null unless a restore waits for its review, and without a role for all sites.
    #[serde(default)]
    pub review: Option<crate::review::OpenReview>,
    /// The hub's settings that sites delay or refuse. Only sites that have any.
    #[serde(default)]
    pub unapplied_settings: BTreeMap<String, Vec<SettingException>>,
    /// It is no problem, since no footage is at risk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_longer: Vec<super::KeptLonger>,
    /// Until they are cancelled, or a later update includes the site that failed.
    #[serde(default)]
    pub stopped_updates: Vec<StoppedUpdate>,
    /// The limits of the whole hub, and those that a site is beyond. Each node's own are in its report.
    #[serde(default)]
    pub limits: Vec<super::LimitUse>,
    pub removed: BTreeMap<String, SiteRemoval>,
    /// Sites that have footage at the hub, but are not in the control log.
    pub only_footage: Vec<String>,
    pub workers: Vec<Worker>,
}

/// Sites without problems that a brief status leaves out.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct OmittedSites {
    pub sites: usize,
    pub cameras: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HoldCounts {
    pub in_force: u64,
    pub pending: u64,
    pub releasing: u64,
    pub not_confirmed_by: Vec<String>,
    /// Why nothing is deleted.
    pub deletion_suspended: Option<String>,
    /// The holds whose footage is lost, or has only one copy although the hub has a place for a second.
    #[serde(default)]
    pub at_risk: Vec<HoldFinding>,
}

/// What a site's keeper has found out about the footage of a hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HoldFinding {
    pub site: String,
    pub hold: u64,
    /// Some or all of it is lost with a disk or a hub node.
    pub is_lost: bool,
    /// Null unless the only known copy of some of it is on the disk of one hub node.
    pub single_copy: Option<SingleCopyPeriod>,
}

/// The period from the first to the last held footage that has only one copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SingleCopyPeriod {
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ControlLogHealth {
    /// Why this node doesn't take part in the hub.
    pub trouble: Option<String>,
    /// This node neither leads a majority nor reaches a node that does.
    pub no_majority: bool,
    /// Voters that haven't said that they read the log's format, and so get no entries.
    #[serde(default)]
    pub outdated_nodes: Vec<String>,
}

/// Revoked machines that may know a site's camera passwords.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ExposedCameraPasswords {
    pub nodes: Vec<String>,
    /// Passwords introduced after this revision of the site's configuration are safe.
    pub later_than_revision: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteRemoval {
    #[schema(value_type = i64)]
    pub at: UnixMicros,
    pub by: String,
    pub reason: String,
}

/// Footage of standbys on its way to the node that keeps the site's vault.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct StandbyTransfers {
    pub bring: BTreeMap<String, OutgoingTransfer>,
    pub brought: Vec<IncomingTransfer>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct OutgoingTransfer {
    pub to: String,
    pub connected: bool,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    pub detail: String,
    pub unacked: u64,
    pub live_parts: u64,
    pub backlog_parts: u64,
    pub quarantined: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct IncomingTransfer {
    pub host: Option<String>,
    pub site: String,
    pub address: String,
}

/// Complete segments of which there is one copy: an estimate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SingleCopy {
    /// Not sent yet, or configured to stay there.
    pub at_site_bytes: u64,
    /// Deleted at the site, or recorded by a standby.
    pub at_hub_bytes: u64,
}

/// Why a site's footage isn't known to arrive, apart from the site being away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Interruption {
    /// It reaches no node: its keeper is down, or only its heartbeats arrive.
    Stranded,
    /// Its keeper may be receiving it, but doesn't tell the node that answered.
    #[serde(other)]
    NotKnown,
}

/// A site's connection to the node that keeps its footage, and its last heartbeat. Times are 0 if the event never happened.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteLink {
    pub connected: bool,
    /// The node that it uploads to.
    #[serde(default)]
    pub keeper: Option<String>,
    /// Only while it is not connected; `detail` says more.
    #[serde(default)]
    pub interruption: Option<Interruption>,
    /// Set while the hub falls ever further behind its live streams, unless that is because its line is too thin.
    #[serde(default)]
    #[schema(value_type = Option<i64>)]
    pub backlog_grows_since_us: Option<UnixMicros>,
    /// Null while the site, or a node that has footage of it, doesn't tell.
    #[serde(default)]
    pub single_copy: Option<SingleCopy>,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
    pub address: String,
    /// The name of the site's line that carries the connection. Null while it is not connected, or if its keeper doesn't tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Null while it is not connected.
    pub transport: Option<Transport>,
    /// Why it is not connected.
    pub detail: String,
    #[schema(value_type = i64)]
    pub certificate_expires_us: UnixMicros,
    pub software: String,
    /// As it last said. Null if it hasn't been heard since its keeper started.
    #[serde(default)]
    pub version: Option<String>,
    /// A node runs a later version.
    #[serde(default)]
    pub outdated: bool,
    #[schema(value_type = i64)]
    pub last_beat_us: UnixMicros,
    /// The first stream of each camera is its main stream.
    pub cameras: Vec<ReportedStream>,
    /// Display names by camera.
    pub names: BTreeMap<String, String>,
    /// Entries that the hub hasn't acknowledged.
    pub unacked: u64,
    pub live_lag_ms_p50: u32,
    pub live_lag_ms_p99: u32,
    /// Since its keeper started.
    pub bytes_in: u64,
    pub restoring: Option<RestoreProgress>,
    /// Always 0.
    #[serde(default)]
    pub unrestorable_ledgers: u64,
    pub needs_restore_approval: bool,
    /// How far the site's clock is ahead of the hub's.
    pub clock_offset_us: Option<i64>,
    /// Set if two agents run as this site.
    pub twins: Option<Vec<DuplicateAgent>>,
    pub outlook: SiteOutlook,
    /// What it reports about its line, while it is connected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<super::LineLoad>,
    /// What it says is wrong with it. Empty once its heartbeats have stopped for 30 s.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reported_problems: Vec<super::ReportedProblem>,
}

/// How many machines run one version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VersionCount {
    /// Null for the machines whose version isn't known.
    pub version: Option<String>,
    pub outdated: bool,
    pub nodes: usize,
    pub sites: usize,
    pub gateways: usize,
}

/// Estimates and settings that only the site knows. Null until it has reported them.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteOutlook {
    /// How long the site could record without the hub before footage is lost.
    pub storage_days: Option<f64>,
    /// When footage is expected to be deleted before the hub has it.
    #[schema(value_type = Option<i64>)]
    pub first_loss_us: Option<UnixMicros>,
    /// Complete segments that the hub hasn't acknowledged.
    pub backlog_bytes: Option<u64>,
    /// The backlog, and footage that is configured to stay at the site.
    #[serde(default)]
    pub only_at_site_bytes: Option<u64>,
    /// The rest of the site's archive.
    #[serde(default)]
    pub also_at_hub_bytes: Option<u64>,
    /// IANA name, for example `Europe/Berlin`.
    pub time_zone: Option<String>,
    pub listener: Option<SiteListener>,
    /// Only a hub says it.
    #[serde(default)]
    pub updates: Option<crate::updates::UpdateReadiness>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<super::AppliedRetention>,
    /// Only a hub says it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaying_tokens: Option<super::ReplayingTokens>,
}

/// Where a site serves its API and web interface.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteListener {
    #[schema(value_type = String, example = "127.0.0.1:8081")]
    pub address: SocketAddr,
    pub https: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ReportedStream {
    pub stream: String,
    pub state: String,
    pub last_durable_us: i64,
    pub detail: String,
    #[serde(flatten)]
    pub findings: StreamFindings,
    /// It is to be sent around events, and is sent live because no detector works.
    #[serde(default)]
    pub sent_without_detector: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct DuplicateAgent {
    pub origin: String,
    pub address: String,
}
