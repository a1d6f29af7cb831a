//! The hub: receives the footage of many sites, stores it and serves it.
//!
//! This is its top floor, over the crates `cluster`, `custody`, `takeover`, `fleet` and `people`. Each module uses only those
//! listed before it.
//!
//! | module | holds |
//! |---|---|
//! | [`ingest`] | sites' connections, joining, holds |
//! | [`overview`] | the same view of the hub at every node |
//! | `report` | how well each site was recorded, and the daily mail about it |
//! | [`api`] | the hub's routes and status |
//! | [`node`] | set-up, start, reload and stop |

// The futures that reach the object store are nested deeper than the default allows.
#![recursion_limit = "256"]

pub mod api;
pub mod ingest;
pub mod node;
pub mod overview;
mod report;
