//! Footage that neither the site's recorder nor a standby has recorded.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::{OriginId, OriginKind};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FootageSource {
    /// Fetched afterwards from the camera's memory card.
    Card,
    /// Recorded by the other machine of a pair.
    Partner,
}

impl FootageSource {
    pub fn of(origin: OriginId) -> Option<Self> {
        match origin.kind() {
            OriginKind::Recorder => None,
            OriginKind::Partner => Some(Self::Partner),
            OriginKind::Card => Some(Self::Card),
        }
    }

    pub fn description(self) -> &'static str {
        match self {
            Self::Card => "from the camera's card",
            Self::Partner => "from the partner",
        }
    }
}
