//! Whether people are told about problems.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::problem::Silence;

/// Of a node that has alert rules, a ping or a morning report.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct NodeAlerts {
    /// Equal at nodes that are configured alike.
    pub digest: String,
    /// Of the ping, and of writing to the control log.
    pub failures: Vec<AlertFailure>,
    /// Why the morning report wasn't sent.
    pub report_failure: Option<String>,
    /// Where browsers reach this node, for the links in messages.
    pub url: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertFailure {
    /// What fails, as a sentence that stays the same.
    pub what: String,
    pub why: String,
    #[schema(value_type = i64)]
    pub since_us: UnixMicros,
}

/// What the control log says. Clients see it in the problems.
#[derive(Clone, Debug, Default)]
pub struct HubAlerts {
    pub failures: Vec<AlertFailure>,
    /// By the id of a problem.
    pub silenced: BTreeMap<String, Silence>,
}
