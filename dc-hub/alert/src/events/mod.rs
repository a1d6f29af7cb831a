//! Alerts about what cameras have seen.

mod filter;
mod hours;
mod queue;

pub use filter::EventFilter;
pub use hours::Hours;
pub use queue::{EventNews, EventQueue, LastTold};
