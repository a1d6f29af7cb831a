//! Events of a stream, reported by its camera or a recorder.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;
use wire::{OriginId, Seq, UnixMicros};

use crate::period::Period;

/// Events in a range of time.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Events {
    #[serde(flatten)]
    pub range: Period,
    pub events: Vec<Event>,
    /// Whether there are more. Continue with the time of the last one as `from`.
    pub more: bool,
    /// Where there may be further events that can't be seen now, for example `on hub-1, which is down`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elsewhere: Option<String>,
}

/// Something that a camera or a recorder has noticed.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Event {
    /// RFC 3339.
    pub at: String,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    pub kind: String,
    pub content_type: String,
    #[schema(value_type = String)]
    pub origin: OriginId,
    #[schema(value_type = u64)]
    pub seq: Seq,
    #[serde(flatten)]
    pub body: Body,
}

/// The content of an event, in one of three forms.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Body {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub json: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// What is no text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base64: Option<String>,
}
