//! Comparing the object store with the index.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

/// Damaged objects that one verification describes. It counts all.
pub const FINDINGS_MAX: usize = 200;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct NewVerification {
    /// Null: all sites, and the keys.
    pub site: Option<String>,
    /// How much is read besides the listings, from 0 to 100. Null: about 1 GB.
    pub sample_percent: Option<f64>,
    /// Treat packs as lost even if a site lacks more than 200 at once.
    pub accept_loss: bool,
    /// How long to wait for repairs, at most a day. Null: 300.
    pub patience_s: Option<u64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct VerificationList {
    /// The last one that each running node was asked for, newest first.
    pub verifications: Vec<Verification>,
    /// Full nodes that didn't answer.
    pub nodes_down: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Verification {
    pub id: String,
    /// The node that does it.
    pub node: String,
    pub site: Option<String>,
    pub stage: VerificationStage,
    #[schema(value_type = i64)]
    pub began_us: UnixMicros,
    pub sample_percent: f64,
    pub sites: u64,
    pub sites_done: u64,
    /// Packs, index objects and keys that were compared with a listing.
    pub objects: u64,
    /// Of these, how many were read, and their size.
    pub read_objects: u64,
    pub read_bytes: u64,
    /// Objects that are missing or damaged, unless an earlier verification has repaired them.
    pub found: u64,
    /// Of these, how many have all their content in the store again.
    pub repaired: u64,
    /// The others.
    pub lost: u64,
    /// Packs that were lost and are whole again.
    pub returned: u64,
    /// Packs that no index object names, such as those of an interrupted upload.
    pub unnamed: u64,
    /// The first 200, those that are lost first.
    pub findings: Vec<StoreFinding>,
    /// Why something couldn't be checked.
    pub errors: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum VerificationStage {
    #[default]
    Checking,
    /// It waits for copies from nodes and sites.
    Repairing,
    #[serde(other)]
    Ended,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoreFinding {
    /// Its name in the store. Empty if it isn't known.
    pub object: String,
    pub site: Option<String>,
    /// What is wrong, and what can be done.
    pub detail: String,
    pub is_repaired: bool,
    /// The footage that is still lacking.
    pub footage: Option<LackingFootage>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LackingFootage {
    pub camera: String,
    /// Such as `till-1/main`.
    pub stream: String,
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    pub segments: u64,
}

impl Verification {
    /// Whether everything was checked, and is intact or repaired.
    pub fn is_ok(&self) -> bool {
        self.stage == VerificationStage::Ended && self.lost == 0 && self.errors.is_empty()
    }
}
