//! The results of a drill at all its sites.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

use super::{DrillKind, Report, if_known};

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DrillList {
    /// The latest first, at most 100.
    pub drills: Vec<DrillSummary>,
    /// The `cursor` of the next page.
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DrillDetails {
    #[serde(flatten)]
    pub summary: DrillSummary,
    /// Sites at which it is still running.
    #[schema(value_type = Vec<String>)]
    pub running: Vec<SiteId>,
    /// Sites whose recordings are being compared.
    #[schema(value_type = Vec<String>)]
    pub measured: Vec<SiteId>,
    pub reports: Vec<SiteDrill>,
}

/// Figures cover the sites that you may see and whose reports are on this node.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct DrillSummary {
    pub id: String,
    /// Null while a result is missing and no site has failed.
    pub ok: Option<bool>,
    /// `recorder`, `wan` or `site`.
    #[schema(value_type = Option<String>)]
    #[serde(default, deserialize_with = "if_known")]
    pub kind: Option<DrillKind>,
    pub shadow: Option<bool>,
    pub by: Option<String>,
    #[schema(value_type = Option<i64>)]
    pub begun_us: Option<UnixMicros>,
    /// Whether each site passed.
    pub sites: BTreeMap<String, Option<bool>>,
    pub elsewhere: BTreeMap<String, RemoteReport>,
    pub cameras: usize,
    pub detect_ms: Option<Spread>,
    pub decide_ms: Option<Spread>,
    pub record_ms: Option<Spread>,
    pub failback_ms: Option<Spread>,
    pub gap_ms: Option<Spread>,
    pub frames_compared: u64,
    pub frames_lost: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Spread {
    pub p50: u64,
    pub p99: u64,
    pub max: u64,
}

/// A drilled site whose report is on another node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RemoteReport {
    /// The node that has or will have the report.
    pub node: Option<String>,
    /// Whether it passed, if that is known.
    pub ok: Option<bool>,
    /// Whether the leader changed during the drill.
    pub interrupted: bool,
    /// Whether the node failed to report the drill.
    #[serde(rename = "untold")]
    pub unreported: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SiteDrill {
    #[serde(flatten)]
    pub report: Report,
    /// In order. Steps that didn't happen are left out.
    #[serde(default)]
    #[schema(required = true)]
    pub steps: Vec<DrillStep>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DrillStep {
    pub name: DrillStepName,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    pub text: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DrillStepName {
    Detect,
    Agree,
    Record,
    Failback,
    /// Of a later release.
    #[serde(other, skip_serializing)]
    Unknown,
}
