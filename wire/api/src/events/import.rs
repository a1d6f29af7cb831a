//! Events that an operator imports in bulk, such as those of a till's journal.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::posted::NewEvent;

/// The most events in one request. With all their fields, they stay within the values that an ordinary body may have.
pub const IMPORTED_EVENTS_MAX: usize = 400;

/// A part of an import.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EventImport {
    /// Up to 400 events.
    #[schema(max_items = 400)]
    pub events: Vec<KeyedEvent>,
}

/// An event with the key that makes it count once.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct KeyedEvent {
    /// The same as the `Idempotency-Key` of an event that is posted alone.
    #[schema(max_length = 255)]
    pub key: String,
    pub event: NewEvent,
}

/// What became of the events of one request.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ImportedEvents {
    pub added: usize,
    /// The number of events that an earlier request has added.
    pub repeated: usize,
    pub refused: Vec<RefusedEvent>,
}

/// An event that wasn't taken, as for its age. It keeps no other out.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RefusedEvent {
    /// Its place in the request, from 0.
    pub index: usize,
    pub detail: String,
}
