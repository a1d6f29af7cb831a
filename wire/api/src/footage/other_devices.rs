//! Footage that another device has sent from a camera's address.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::text::excerpt;
use wire::{TimeRange, UnixMicros, proto};

/// A time whose pictures are not from the device that was known as the camera. Unix time in microseconds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct OtherDevicePeriod {
    #[schema(value_type = i64)]
    pub from_us: UnixMicros,
    #[schema(value_type = i64)]
    pub to_us: UnixMicros,
    /// Manufacturer and serial number of the camera.
    pub expected: String,
    /// Those of the device that has sent the pictures; `none` if it names no serial number.
    pub found: String,
}

impl OtherDevicePeriod {
    pub fn of(other: &proto::OtherDevice, from_us: UnixMicros, to_us: UnixMicros) -> Self {
        Self { from_us, to_us, expected: excerpt(&other.expected), found: excerpt(&other.found) }
    }

    /// In order and cut to the range. Periods of the same devices that touch become one.
    pub fn joined(mut periods: Vec<Self>, range: TimeRange) -> Vec<Self> {
        for one in &mut periods {
            one.from_us = one.from_us.max(range.start);
            one.to_us = one.to_us.min(range.end);
        }
        periods.retain(|one| one.from_us < one.to_us);
        periods.sort();
        periods.dedup_by(|next, last| {
            let continues =
                (&next.expected, &next.found) == (&last.expected, &last.found) && next.from_us <= last.to_us;
            if continues {
                last.to_us = last.to_us.max(next.to_us);
            }
            continues
        });
        periods
    }
}
