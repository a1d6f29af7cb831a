//! Alerts about what cameras have seen.

mod filter;
mod queue;

pub use filter::EventFilter;
pub use queue::{EventNews, EventQueue, LastTold};
