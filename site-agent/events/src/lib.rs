//! Turns what detectors observe into ledger entries.
//!
//! It knows neither cameras nor modules.

mod detectors;
mod records;
mod tracker;
mod writer;

pub use detectors::Detectors;
pub use records::records_of;
pub use tracker::{EVENTS_A_MINUTE_MAX, Now, OPEN_EVENTS_MAX, Observation, RECORD_EVERY, Tracker};
pub use writer::{EventWriter, now};
