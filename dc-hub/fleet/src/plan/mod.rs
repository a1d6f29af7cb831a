//! Changes many sites at once, from one description. See `docs/design/fleet.md`.
//!
//! A planner reads the control log's state and fills a `Draft`: the plan for people, and the entries that carry it out. Only
//! [`http`], `changes`, `newcomers` and `release` do input or output.

mod applied;
mod at_sites;
mod cameras;
pub mod changes;
mod default_age;
pub mod deletion;
mod delivery;
mod described;
mod draft;
mod findings;
pub mod http;
mod names;
pub mod newcomers;
mod old_sites;
mod partners;
mod passwords;
mod present;
mod protection;
mod release;
mod roll_back;
mod settings;
pub mod steps;
mod streams;
#[cfg(test)]
mod tests;
mod unasked;
mod unrecorded;
