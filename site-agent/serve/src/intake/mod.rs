//! Takes events from tills, doors and alarm panels.
//!
//! An event's id follows from its idempotency key. So even repeats that two archives have taken without knowing of each other
//! are one event once they meet. If other senders use the same key for other events, their ids differ from the first one's only in
//! the last bits, which follow from the content.

mod fields;
pub(crate) mod http;
pub(crate) mod import;
mod request;
mod writer;

pub(crate) use request::EVENT_BYTES_MAX;
pub use request::{Arrival, Posting};
pub use writer::{EventIntake, IntakePlace};
