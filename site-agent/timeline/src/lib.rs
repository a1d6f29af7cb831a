//! Reads archives and explains them: what was recorded when, and why not. It changes nothing.

mod borders;
mod condensed;
pub mod coverage;
#[cfg(test)]
mod disk_tests;
mod doubted;
mod facts;
#[cfg(test)]
mod origin_tests;
pub mod others;
mod overview;
mod recorders;
pub mod runs;
mod timeline;
mod writer;

pub use doubted::MisdatedFootage;
pub use facts::TimelineContext;
use facts::{Detail, FactsQuery, StreamFacts};
pub use overview::{Overview, overview, recorded_periods};
pub use recorders::RunFootage;
pub use timeline::{Timeline, condensed_history, timeline};
