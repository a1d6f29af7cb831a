//! Events that tills, doors and alarm panels send.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::record::EventDetails;
use super::search::TypedEvent;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct NewEvent {
    #[serde(flatten)]
    pub details: EventDetails,
    /// RFC 3339. Without it, the time of arrival.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// Without it, the start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PostedEvent {
    pub event: TypedEvent,
    /// An earlier request had the same `Idempotency-Key`, so nothing was added.
    pub repeated: bool,
}
