//! Finding, trying and changing cameras.
//!
//! Searches and findings also travel between hub and site in this form; see `docs/protocol.md`, "Cameras".

mod bodies;
mod findings;
mod password;
mod views;

pub use bodies::*;
pub use findings::*;
pub use password::*;
pub use views::*;
