//! Events that tills, doors and alarm panels send.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::record::{EventDetails, check_kind};
use super::search::TypedEvent;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct NewEvent {
    #[serde(flatten)]
    pub details: EventDetails,
    /// RFC 3339, Unix time, a time at the site such as `2026-11-22 14:05:30`, or `-5s`. Without it, the time of arrival.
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
    /// The reasons why some of `fields` were left out of the event. There are at most 16.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub warnings: Vec<String>,
}

/// A kind as people type it: `Door Open` is `door_open`.
pub fn read_kind(typed: &str) -> Result<String, String> {
    let words: Vec<_> = input::pasted::line(typed).split_whitespace().collect();
    let kind = words.join("_").to_ascii_lowercase();
    match check_kind(&kind) {
        Ok(()) => Ok(kind),
        Err(_) => Err(format!(
            "`{}` can't be a kind: write 1 to {} of the letters a to z, digits, spaces, `_`, `-` and `.`",
            wire::text::excerpt(typed),
            super::record::KIND_BYTES_MAX
        )),
    }
}
