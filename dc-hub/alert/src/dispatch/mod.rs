//! Which message goes to whom next, and when. Pure: the caller makes the attempts, and tells how they ended.

mod pacing;
mod progress;
#[cfg(test)]
mod tests;

pub use pacing::{Pacing, Turn};
pub use progress::{Attempt, KeptProgress, Progress, Step, Waiting};
