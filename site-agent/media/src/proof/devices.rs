//! The parts of an export that another device has sent from the camera's address.
//!
//! They follow from the entries in the proof, so they can't be removed from it, and its format is the same.

use serde::Serialize;
use wire::proto::Segment;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OtherDevicePart {
    pub from_us: i64,
    pub to_us: i64,
    /// Manufacturer and serial number of the device that was known as the camera.
    pub expected: String,
    pub found: String,
}

/// Adds the time that an export has of this segment, or extends the last part if it continues that.
pub(super) fn note(parts: &mut Vec<OtherDevicePart>, segment: &Segment, (from_us, to_us): (i64, i64)) {
    let Some(other) = &segment.other_device else { return };
    match parts.last_mut() {
        Some(last)
            if (&last.expected, &last.found) == (&other.expected, &other.found) && from_us <= last.to_us =>
        {
            (last.from_us, last.to_us) = (last.from_us.min(from_us), last.to_us.max(to_us));
        }
        _ => parts.push(OtherDevicePart {
            from_us,
            to_us,
            expected: other.expected.clone(),
            found: other.found.clone(),
        }),
    }
}
