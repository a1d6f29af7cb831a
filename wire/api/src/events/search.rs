//! Searches for events, and their marks on a timeline.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::record::{EventDetails, EventId, EventSource};
use crate::period::Period;

/// An event, put together from its records.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TypedEvent {
    pub site: String,
    pub camera: String,
    pub id: EventId,
    pub source: EventSource,
    /// RFC 3339.
    pub start: String,
    pub end: String,
    #[schema(value_type = i64)]
    pub start_us: UnixMicros,
    /// Of an event that goes on: how far it is known.
    #[schema(value_type = i64)]
    pub end_us: UnixMicros,
    pub ongoing: bool,
    /// The moment to look at: the first in the range of time, and in the area, that were searched. Of a visit: when most moved.
    #[schema(value_type = i64)]
    pub match_us: UnixMicros,
    #[serde(flatten)]
    pub details: EventDetails,
}

/// A page of the events that match a search.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct EventPage {
    #[serde(flatten)]
    pub range: Period,
    pub events: Vec<TypedEvent>,
    /// Pass it as `after` for the next page. Null on the last one.
    pub next: Option<String>,
    /// Where there may be further events that can't be seen now, for example `shop-1: on hub-1, which is down`.
    pub elsewhere: Vec<String>,
    /// The events are cut into visits, as was asked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub visits: bool,
}

/// When the cameras of a site had events.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct EventMarks {
    #[serde(flatten)]
    pub range: Period,
    pub cameras: Vec<CameraMarks>,
    /// Where there may be further events that can't be seen now.
    pub elsewhere: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CameraMarks {
    pub camera: String,
    /// In order of time. Events that are closer than a step are one mark.
    pub marks: Vec<EventMark>,
    /// If they were asked for and anything has moved: for each step of the range, how much of the area has, in percent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, value_type = Vec<u32>)]
    pub amounts: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EventMark {
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// It has an event of another kind than `motion`.
    pub alarm: bool,
}
