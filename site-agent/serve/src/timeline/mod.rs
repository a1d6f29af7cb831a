//! Routes for what is recorded and what is missing.

pub(crate) mod bars;
pub(crate) mod coverage;
pub(crate) mod events;
mod events_in_sight;
pub(crate) mod gaps;
mod sources;
pub(crate) mod strips;
pub(crate) mod survey;
pub(crate) mod typed_events;
