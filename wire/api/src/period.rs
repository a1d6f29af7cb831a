//! Times as the API writes them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::time::rfc3339;
use wire::{TimeRange, UnixMicros};

/// A range of time, in both forms.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Period {
    /// RFC 3339.
    pub from: String,
    pub to: String,
    /// Unix time in microseconds.
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
}

impl Period {
    pub fn new(from: UnixMicros, to: UnixMicros) -> Self {
        Self { from: rfc3339(from), to: rfc3339(to), from_us: from, to_us: to }
    }
}

impl From<TimeRange> for Period {
    fn from(range: TimeRange) -> Self {
        Self::new(range.start, range.end)
    }
}
