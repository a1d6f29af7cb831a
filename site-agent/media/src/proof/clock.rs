//! The parts of an export whose times are wrong or may be, because the recorder's clock hadn't been compared with the hub's.

use serde::{Deserialize, Serialize};
use wire::time::ClockOffset;
use wire::{OriginId, UnixMicros};

/// Footage that was recorded by one setting of an unchecked clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredClock {
    /// As stored, like all other times of footage.
    pub from_us: i64,
    pub to_us: i64,
    /// The run that has recorded it.
    pub origin: OriginId,
    pub state: ClockFinding,
    /// If measured, when it was recorded. If unknown, the times between which that was, as far as known.
    pub true_from_us: Option<i64>,
    pub true_to_us: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClockFinding {
    /// The hub hasn't confirmed the time yet.
    Unchecked,
    /// The clock was wrong, and it is known by how much.
    Measured,
    /// The machine was switched off before it heard the hub.
    Unknown,
}

impl DeclaredClock {
    /// It continues the stored period. `show` writes a time.
    pub fn describe(&self, show: impl Fn(UnixMicros) -> String) -> String {
        const UNKNOWN: &str =
            "TRUE TIME UNKNOWN: the recorder was switched off before its clock was compared with the hub's";
        let at = |us: i64| show(UnixMicros(us));
        match (self.state, self.true_from_us, self.true_to_us) {
            (ClockFinding::Unchecked, ..) => {
                "dated by the recorder's own clock, which has not been compared with the hub's yet".to_owned()
            }
            (ClockFinding::Measured, Some(from), Some(to)) => format!(
                "WRONG CLOCK: it was {}, so the true time is {} to {}",
                ClockOffset(self.from_us.saturating_sub(from)),
                at(from),
                at(to)
            ),
            (_, Some(after), Some(before)) => {
                format!("{UNKNOWN}; recorded between {} and {}", at(after), at(before))
            }
            (_, None, Some(before)) => format!("{UNKNOWN}; recorded before {}", at(before)),
            (_, _, None) => UNKNOWN.to_owned(),
        }
    }
}
