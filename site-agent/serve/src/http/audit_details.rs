//! How handlers add to the audit log.

use wire::{SiteId, TimeRange, UnixMicros};

/// What a handler adds to the record of a request, as an extension of its response.
#[derive(Clone, Debug, Default)]
pub struct AuditDetails {
    /// The sender of the request, if not signed in.
    pub who: Option<String>,
    /// The site and the camera that it is about, if the path doesn't name them.
    pub site: Option<SiteId>,
    pub camera: Option<String>,
    /// A human-readable description.
    pub detail: String,
    /// The footage in the response. Live pictures begin and end at the same time.
    pub footage: Option<TimeRange>,
    /// The footage that the response lists, if it is a playlist.
    pub listed: Option<TimeRange>,
    /// The response's cameras and their times, if it has several.
    pub parts: Vec<(String, TimeRange)>,
}

/// Returns cameras and their times as an audit record stores them.
pub(crate) fn recorded_parts(parts: Vec<(String, TimeRange)>) -> Vec<(String, (UnixMicros, UnixMicros))> {
    parts.into_iter().map(|(camera, time)| (camera, time.into())).collect()
}

impl AuditDetails {
    pub fn of_footage(from: UnixMicros, to: UnixMicros) -> Self {
        Self { footage: Some(TimeRange::new(from, to)), ..Self::default() }
    }

    pub fn new(detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..Self::default() }
    }
}
