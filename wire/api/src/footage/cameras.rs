//! Cameras with a summary of their footage.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::SiteId;

use crate::status::StreamFindings;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CameraList {
    pub cameras: Vec<Camera>,
    /// The `cursor` of the next page.
    pub next: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Camera {
    #[schema(value_type = String)]
    pub site: SiteId,
    pub camera: String,
    /// What people call it.
    pub name: String,
    /// The state of its first stream.
    pub state: String,
    pub streams: Vec<Stream>,
    #[serde(flatten)]
    pub footage: Footage,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Stream {
    /// For example `main`.
    pub stream: String,
    /// `connecting`, `recording`, `down`, `refused`, `disk_full`, `disk_failed`, `unknown` or `not configured`.
    pub state: String,
    pub detail: String,
    /// Whether and when it is sent to the hub: `live`, `scheduled`, `events`, `on_demand` or `never`.
    pub replicate: String,
    #[serde(flatten)]
    pub findings: StreamFindings,
    #[serde(flatten)]
    pub footage: Footage,
}

/// The footage in the archive; at a hub, in the vaults of all nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Footage {
    /// The first and the last instant of which the records speak: RFC 3339.
    pub first: Option<String>,
    pub last: Option<String>,
    pub bytes: u64,
}
