//! When the footage was recorded that a node has of a site.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

/// A period that contains all of some footage. It may be wider than the footage, and have gaps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FootagePeriod {
    pub from: UnixMicros,
    /// `None` while it is still growing.
    pub until: Option<UnixMicros>,
}

impl FootagePeriod {
    /// Everything up to `until`: all that is known of a former keeper before it has looked at its archive.
    pub fn all_before(until: UnixMicros) -> Self {
        Self { from: UnixMicros(0), until: Some(until) }
    }

    /// Whether the start is a guess, as in [`Self::all_before`].
    pub fn has_unknown_start(&self) -> bool {
        self.from == UnixMicros(0)
    }

    pub fn contains(&self, other: &Self) -> bool {
        let end = |period: &Self| period.until.unwrap_or(UnixMicros::MAX);
        self.from <= other.from && end(other) <= end(self)
    }
}
