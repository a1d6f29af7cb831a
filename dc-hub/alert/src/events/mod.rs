//! Alerts about what cameras have seen.

mod alarm_queue;
mod filter;
mod queue;

pub use alarm_queue::{AlarmQueue, AlarmRule, first_event};
pub use filter::EventFilter;
pub use queue::{EventNews, EventQueue, LastTold};
