//! The parts of an export that no recorder of the site has recorded itself.
//!
//! They follow from the origins and entries in the proof, so they can't be removed from it, and its format is the same.

use std::fmt;

use serde::Serialize;
use wire::time::rfc3339;
use wire::{OriginKind, UnixMicros};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OtherSource {
    Card,
    Partner,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct SourcedPeriod {
    pub from_us: i64,
    pub to_us: i64,
    pub source: OtherSource,
    /// For a card: by how much its times may be wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_error_us: Option<u32>,
}

impl SourcedPeriod {
    /// `None` for a site's or a standby's recording.
    pub fn of(kind: OriginKind, (from_us, to_us): (i64, i64), time_error_us: u32) -> Option<Self> {
        let (source, time_error_us) = match kind {
            OriginKind::Recorder => return None,
            OriginKind::Partner => (OtherSource::Partner, None),
            OriginKind::Card => (OtherSource::Card, Some(time_error_us)),
        };
        Some(Self { from_us, to_us, source, time_error_us })
    }

    /// Appends it, or extends the last period if it continues that.
    pub fn add_to(self, periods: &mut Vec<Self>) {
        match periods.last_mut() {
            Some(last) if last.source == self.source && self.from_us <= last.to_us => {
                (last.from_us, last.to_us) = (last.from_us.min(self.from_us), last.to_us.max(self.to_us));
                last.time_error_us = last.time_error_us.max(self.time_error_us);
            }
            _ => periods.push(self),
        }
    }
}

impl fmt::Display for SourcedPeriod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let source = match self.source {
            OtherSource::Card => "from the camera's card",
            OtherSource::Partner => "from the partner",
        };
        write!(f, "{} to {}: {source}", rfc3339(UnixMicros(self.from_us)), rfc3339(UnixMicros(self.to_us)))?;
        match self.time_error_us {
            Some(error) => write!(f, ", times within {} s", f64::from(error.div_ceil(1000)) / 1000.0),
            None => Ok(()),
        }
    }
}
