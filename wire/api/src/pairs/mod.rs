//! Pairs: the machine of one site, the partner, records the cameras of another site as well.

mod assess;
#[cfg(test)]
mod tests;
mod view;

use catalog::settings::PartnerSettings;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use assess::PairFacts;
pub use view::{Pair, PairList, PairState, PairTrouble, PairedCamera, PairedCameraState};

/// Replaces a site's partner, and all that was set for the pair.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetPartner {
    pub partner: PartnerSettings,
    /// Only say what would happen.
    #[serde(default)]
    pub dry_run: bool,
}
