//! What becomes of a node's footage when the node is emptied or lost.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

pub use crate::status::DrainProgress;

/// How many of [`LostFootage`] the message of an answer spells out.
pub const LOSSES_IN_MESSAGE_MAX: usize = 5;

/// The footage of one site that only a lost node had.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostFootage {
    pub site: String,
    pub extent: LossExtent,
    /// Null if only the lost node knew when its footage began.
    #[schema(value_type = Option<i64>)]
    pub from_us: Option<UnixMicros>,
    /// Null if it is unknown.
    #[schema(value_type = Option<i64>)]
    pub until_us: Option<UnixMicros>,
    /// The holds of which the node may have the only copy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<u64>,
    /// Also says what becomes of footage that standbys recorded on the node.
    pub message: String,
}

/// How much is lost of what the site's own recorder recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LossExtent {
    /// The site still has all of it.
    Nothing,
    /// What the node had of the period. The site has what came later.
    Period,
    /// The site is out of service, and sends nothing again.
    Everything,
    /// The site hasn't said what it still has.
    #[serde(other)]
    Unknown,
}
