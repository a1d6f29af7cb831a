//! The nodes of a hub.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::alerting::NodeAlerts;
use super::archive::VaultStatus;
use super::process::{CertificateStatus, Worker};
use super::store::NodeStore;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeList {
    /// By id.
    pub nodes: Vec<HubNode>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HubNode {
    pub name: String,
    pub id: u64,
    /// Where sites and other nodes reach it: `host:port`.
    pub address: String,
    pub role: HubNodeRole,
    /// Its failure domain, if its configuration names one.
    #[serde(default)]
    pub domain: Option<String>,
    /// A new node only follows at first.
    pub voter: bool,
    pub leader: bool,
    pub state: NodeState,
    /// When it started, or when the node that answered lost it.
    #[schema(value_type = Option<i64>)]
    pub since_us: Option<UnixMicros>,
    /// How many sites in service upload to it.
    pub sites_kept: usize,
    /// Its room for standbys. Null for a witness.
    pub standby: Option<HostCapacity>,
    /// It gets no new sites or standbys.
    pub draining: bool,
    /// Another node runs a later version.
    #[serde(default)]
    pub outdated: bool,
    /// Null unless it is `up`: nothing old is shown as the present.
    pub report: Option<NodeReport>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum HubNodeRole {
    #[default]
    Full,
    /// It votes, but keeps no footage.
    Witness,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum NodeState {
    Up,
    /// Dead, paused, or cut off from the node that answered.
    Down,
    /// It is connected, but doesn't report: it is starting, or hangs.
    #[default]
    #[serde(other)]
    Unknown,
}

/// What only a node itself knows. It tells the other nodes every second.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct NodeReport {
    pub version: String,
    /// The commit that it was built from, with `-dirty` if the sources were changed. Null if that isn't known.
    pub commit: Option<String>,
    /// Its disks, and in `storage.days_left` how long they last.
    pub vault: VaultStatus,
    /// Null for a witness, and if neither it nor the hub has a store.
    pub store: Option<NodeStore>,
    /// As it applies there.
    pub retention: NodeRetention,
    /// Only while it is being drained.
    pub drain: Option<DrainProgress>,
    /// Whether it can sign certificates. Null if that isn't known.
    pub has_issuer: Option<bool>,
    /// Why it doesn't take part in the hub.
    pub trouble: Option<String>,
    /// The nodes that don't answer it.
    pub unreachable: Vec<String>,
    /// Set while it can't keep up with its sites' heartbeats and its questions to their cameras.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub overloaded_since_us: Option<UnixMicros>,
    pub failed_workers: Vec<Worker>,
    /// Its own, the authority's and those of the sites that it keeps, if they end soon.
    pub ending_certificates: Vec<CertificateStatus>,
    /// Null unless its configuration has `[acme]`.
    pub public_certificate: Option<super::PublicCertificateStatus>,
    /// Sites whose cameras it may not connect to.
    pub unprotected: Vec<String>,
    /// The parts of ffmpeg's sandbox that are missing.
    pub unconfined_ffmpeg: Option<String>,
    /// Null unless it has alert rules, a ping or a morning report.
    pub alerts: Option<NodeAlerts>,
    /// The nodes whose clocks differ from the time that this one goes by, itself included: by how many seconds each is ahead.
    pub wrong_clocks_s: BTreeMap<String, f64>,
    /// At most 20, those without a copy first.
    pub cases_at_risk: Vec<CaseAtRisk>,
    /// Its own limits that are counted, and any other that it has reached.
    pub limits: Vec<super::LimitUse>,
    /// The connected sites whose audit records it can't collect, or not as fast as they are written.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub late_audit_records: Vec<String>,
}

/// A case whose files are neither in the object store nor on two nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CaseAtRisk {
    pub export: String,
    pub site: String,
    /// Whether a node that is up has all its files.
    pub has_copy: bool,
    /// Empty if this node doesn't know.
    pub why: String,
}

/// What keeps a node from being removed without loss.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DrainProgress {
    /// False if no drain was started, or it was cancelled.
    pub draining: bool,
    /// Sites that it still keeps.
    pub sites_left: u64,
    /// Footage that no other node has acknowledged, approximately.
    pub bytes_left: u64,
    /// All its footage.
    pub bytes_total: u64,
    /// Its cases that are not yet in the object store or on other nodes.
    #[serde(default)]
    pub cases_left: u64,
    /// It can be removed.
    pub done: bool,
    /// What blocks it; empty if nothing does.
    pub waits_for: String,
}

/// Null is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeRetention {
    pub keep_days_max: Option<f64>,
    /// For each camera.
    pub keep_bytes_max: Option<u64>,
    pub keep_days_min: f64,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HostCapacity {
    pub capacity: StandbyLoad,
    pub reserved: StandbyLoad,
    pub at_work: StandbyLoad,
    /// The failure domain.
    pub domain: String,
    pub draining: bool,
    /// If its sites share the room, `reserved` covers so many of them.
    #[serde(default)]
    pub sites_at_once: Option<u32>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct StandbyLoad {
    pub streams: u32,
    pub rate_bps: u64,
}

impl NodeState {
    /// To follow a node's name.
    pub fn description(self) -> &'static str {
        match self {
            Self::Up => "is up",
            Self::Down => "is down",
            Self::Unknown => "doesn't report",
        }
    }
}

/// How many more voters may fail before the hub decides nothing. Negative if too many have. `None` for a hub of one voter.
pub fn failures_tolerated(nodes: &[HubNode]) -> Option<i64> {
    let voters = || nodes.iter().filter(|node| node.voter);
    let votes = |node: &&HubNode| {
        node.state != NodeState::Down && node.report.as_ref().is_none_or(|report| report.trouble.is_none())
    };
    let (all, voting) = (voters().count() as i64, voters().filter(votes).count() as i64);
    (all > 1).then_some(voting - (all / 2 + 1))
}
