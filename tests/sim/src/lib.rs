//! A deterministic simulator that runs the real cores in virtual time.
//!
//! A run of the main world is fully determined by its seed. [`world::World`] holds its [`state`] and handles each [`event::Event`].
//! [`model`] simulates the environment, [`place`] and [`vault`] drive the real replication sessions, [`fault`] plans
//! failures and [`inject`] applies them. [`invariants`] are checked against the ground truth in [`oracle`].
//! [`object_store`] is a second world, in which a hub with a store runs its real jobs.
//! See `docs/design/testing.md` for what is modelled.

pub mod chance;
pub mod conn;
pub mod content;
pub mod control;
pub mod dispatch;
pub mod ending;
pub mod event;
pub mod fault;
pub mod indices;
pub mod inject;
pub mod invariants;
pub mod message;
pub mod model;
pub mod mutant;
pub mod node;
pub mod object_store;
pub mod oracle;
pub mod params;
pub mod place;
pub mod process;
pub mod queue;
pub mod reach;
pub mod run;
pub mod scenario;
pub mod stage;
pub mod start;
pub mod state;
pub mod story;
pub mod streams;
pub mod time;
pub mod trace;
pub mod vault;
pub mod violation;
pub mod watched;
pub mod world;
