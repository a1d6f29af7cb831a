//! Whether what looks for events in a stream works.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::record::EventSource;

/// A module, or the camera's own detection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DetectorStatus {
    pub source: EventSource,
    pub state: DetectorState,
    /// The reason for the state, or empty.
    pub detail: String,
    /// While it has a `tamper` event that lasts: its label, or `tampered with`.
    pub tamper: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DetectorState {
    /// It is starting, or there is no video.
    Waiting,
    Working,
    Failing,
    #[serde(other)]
    Other,
}
