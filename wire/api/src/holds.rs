//! Footage that must not be deleted.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{SiteId, UnixMicros};

use crate::fetches::Amount;
use crate::status::SingleCopyPeriod;

/// Footage that must not be deleted.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct HoldList {
    pub holds: Vec<HoldView>,
    /// The `cursor` of the next page.
    pub next: Option<String>,
}

/// A hold as the API shows it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HoldView {
    /// Its number.
    pub hold: u64,
    #[schema(value_type = String)]
    pub site: SiteId,
    /// Ids of cameras. Empty: all cameras of the site.
    pub cameras: Vec<String>,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// When it ends by itself.
    #[schema(value_type = i64)]
    pub until_us: UnixMicros,
    pub reason: String,
    /// Who placed it.
    pub by: String,
    #[schema(value_type = i64)]
    pub placed_us: UnixMicros,
    /// `pending`: the hub keeps the footage, the site has not confirmed. `confirmed`. `releasing`: released, and the site has not
    /// confirmed that. `lost`: in place of `confirmed`, if some or all of its footage is lost with a disk or a node.
    #[schema(value_type = String)]
    pub state: HoldState,
    #[schema(value_type = Option<i64>)]
    pub confirmed_us: Option<UnixMicros>,
    #[schema(value_type = Option<i64>)]
    pub released_us: Option<UnixMicros>,
    pub released_by: Option<String>,
    /// Whether its end has passed.
    pub over: bool,
    pub detail: String,
    /// Set if the only known copy of some of its footage is on the disk of one hub node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub single_copy: Option<SingleCopyPeriod>,
    /// With an object store: footage before these times was approved for deletion before the hold was placed, and may still go. By
    /// camera; `*` stands for all others. Absent if the hold is certain of all that exists.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, i64>)]
    pub certain_from_us: BTreeMap<String, UnixMicros>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HoldState {
    Pending,
    Confirmed,
    Releasing,
    Lost,
    /// Of a later release.
    #[serde(other)]
    Unknown,
}

/// Which footage to keep, until when, and why.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewHold {
    /// Ids of cameras. Empty: all cameras of the site.
    #[serde(default)]
    pub cameras: BTreeSet<String>,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// When the hold ends by itself.
    #[schema(value_type = i64)]
    pub until_us: UnixMicros,
    #[schema(max_length = 200)]
    pub reason: String,
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PlacedHold {
    /// Its number. `null` for a dry run.
    pub hold: Option<u64>,
    #[schema(value_type = String)]
    pub site: SiteId,
    /// What happened, or would happen.
    #[serde(default)]
    #[schema(required = true)]
    pub message: String,
    /// The footage that it covers, by stream.
    pub found: BTreeMap<String, Covered>,
    /// With an object store: footage before these times was approved for deletion before the hold was placed, and may still go. By
    /// camera; `*` stands for all others. Absent if the hold is certain of all that exists.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, i64>)]
    pub certain_from_us: BTreeMap<String, UnixMicros>,
}

/// How much footage of a stream a hold covers.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Covered {
    /// Segments and bytes at the hub.
    pub at_hub: Amount,
    /// At the site, by what it has reported.
    pub at_site: Amount,
    /// At neither any more.
    pub gone: Amount,
    /// Seconds of the range by state or cause of the gap, for ranges up to 31 days.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds: Option<BTreeMap<String, f64>>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReleaseHold {
    /// The operator's name. Only whoever has the daemon's own token may choose it.
    #[serde(default)]
    pub by: String,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReleasedHold {
    pub hold: u64,
    #[schema(value_type = String)]
    pub site: SiteId,
    /// The entry of the control log. `null` for a dry run.
    pub index: Option<u64>,
    #[serde(default)]
    #[schema(required = true)]
    pub message: String,
}
