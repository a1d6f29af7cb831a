//! The values in the stream of changes that every daemon has. They leave out what changes every second.

use std::collections::BTreeMap;

use serde::Serialize;
use wire::SiteId;

use crate::footage::{CameraCounts, SiteState};
use crate::status::{ProblemKind, Severity};

#[derive(Debug, Serialize)]
pub struct ChangedSite {
    pub site: SiteId,
    pub state: SiteState,
    pub description: String,
    pub cameras: CameraCounts,
    pub labels: BTreeMap<String, String>,
}

#[derive(Debug, Serialize)]
pub struct ChangedCamera {
    pub site: SiteId,
    pub camera: String,
    pub name: String,
    /// Of its first stream.
    pub state: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct ChangedProblem {
    pub kind: ProblemKind,
    pub severity: Severity,
    pub site: Option<String>,
    pub camera: Option<String>,
    /// The id of its silence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silenced: Option<u64>,
}
