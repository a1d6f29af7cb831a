//! The built-in module: finds movement, and a camera that is covered, turned away or frozen.
//!
//! Only `program`, `relay` and `decoder` do input and output.

mod decoder;
mod movement;
mod picture;
mod program;
mod relay;
mod repeats;
mod settings;
mod state;
mod tamper;
#[cfg(test)]
mod tests;
mod view;
mod watcher;

pub use program::run;
pub use relay::relay;
pub use settings::{Sensitivity, Settings};
pub use state::State;
