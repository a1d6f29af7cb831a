//! Starting and stopping a drill.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::SiteId;

use super::DrillKind;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DrillRequest {
    /// Empty: all sites that you may operate.
    #[serde(default)]
    #[schema(value_type = Vec<String>)]
    pub sites: Vec<SiteId>,
    /// `recorder`, `wan` or `site`.
    #[schema(value_type = String)]
    pub kind: DrillKind,
    /// Only simulate the failure at the hub.
    #[serde(default)]
    pub shadow: bool,
    pub length_s: u64,
    #[serde(default)]
    pub by: String,
    /// Accept that nobody records a site that is really disconnected.
    #[serde(default)]
    pub accept_loss: bool,
    /// Only report what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DrillOutcome {
    /// Identifies the drill and its reports.
    pub id: String,
    /// Whether it began (or would begin) at every site.
    pub ok: bool,
    #[schema(value_type = BTreeMap<String, SiteOutcome>)]
    pub sites: BTreeMap<SiteId, SiteOutcome>,
}

/// The result at one site.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteOutcome {
    /// Whether it began.
    pub ok: bool,
    /// What happens, or why it didn't begin.
    #[serde(default)]
    #[schema(required = true)]
    pub message: String,
    /// The node that will write the report.
    pub vault: Option<String>,
    /// Whether that is this node.
    pub here: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct StopDrill {
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct StoppedDrill {
    pub id: String,
    /// `stopped`, or why not.
    #[schema(value_type = BTreeMap<String, String>)]
    pub sites: BTreeMap<SiteId, String>,
}
