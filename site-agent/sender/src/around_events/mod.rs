//! `replicate = "events"`: which footage a site owes its hub.
//!
//! It follows from the events in the archive and from the times without a detector. Only those times are saved; the rest is
//! worked out at each start. So it doesn't matter when or by which way an event arrives.

mod owed;
mod rule;
#[cfg(test)]
mod tests;
mod tracker;
mod unwatched;

pub use owed::OwedFootage;
pub(crate) use rule::Period;
pub use rule::{EventRule, MARGIN};
pub(crate) use tracker::{EventRules, Tracker};
pub use unwatched::Detection;
pub(crate) use unwatched::Now;
