//! Every request and answer of the HTTP API.
//!
//! The daemons fill these types and the command line reads them; the OpenAPI description and the browser's types are generated
//! from them. A member that the manual shows stays, and a new one has a default, since the last release's daemons lack it.
//! This crate does no I/O, and knows neither the control log nor an archive.

pub mod accounts;
pub mod alarms;
pub mod alerts;
pub mod audit;
pub mod cameras;
pub mod changes;
pub mod control;
pub mod defaults;
pub mod deletions;
pub mod drills;
pub mod encryption;
pub mod error;
pub mod events;
pub mod fetches;
pub mod fleet;
pub mod footage;
pub mod holds;
pub mod joining;
pub mod live;
pub mod names;
mod outcome;
pub mod pairs;
pub mod period;
pub mod report;
pub mod retention;
pub mod review;
pub mod rtsp;
pub mod spreadsheet;
pub mod status;
pub mod store;
pub mod support;
pub mod updates;

pub use outcome::Outcome;
