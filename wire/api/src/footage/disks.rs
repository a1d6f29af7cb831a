//! The disks of an archive, and what a site has found when re-reading them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::SiteId;

use crate::status::Disk;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct DiskList {
    pub disks: Vec<Disk>,
}

/// A disk that is lost for good.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct LostDisk {
    /// Its folder or number.
    pub disk: String,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct WrittenOffDisk {
    pub dir: String,
    pub number: u32,
    /// Segments of which this archive has no other copy.
    pub segments: u64,
    /// What happened, or would happen.
    #[serde(default)]
    #[schema(required = true)]
    pub message: String,
}

/// What a site has found when re-reading its archive.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteScrub {
    #[schema(value_type = String)]
    pub site: SiteId,
    // Not a flattened `ScrubTotals`, which would change the shape of the released schema.
    pub read_segments: u64,
    pub read_bytes: u64,
    pub bad: u64,
    pub missing: u64,
    pub failing: u64,
    pub repaired: u64,
    pub given_up: u64,
    /// Damaged segments that it still wants from the hub.
    pub wanted: u64,
    /// Whether a pass was asked for and hasn't ended.
    pub asked: bool,
    pub pass_segments: u64,
    pub pass_bytes: u64,
}
