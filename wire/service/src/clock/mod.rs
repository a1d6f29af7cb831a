//! A daemon's time, at a site and at a hub node alike.
//!
//! | module | content |
//! |---|---|
//! | `estimate` | another machine's clock, from its answers |
//! | `discipline`, `hub_clock` | the correction of a machine's wrong clock by the hub's time |
//! | `watch` | the clock guard with its files, which says what may be deleted for its age |

mod discipline;
mod estimate;
mod hub_clock;
mod watch;

pub use estimate::{ClockSyncSample, Estimate};
pub use hub_clock::HubClock;
pub use watch::{ClockWatch, LOOK_EVERY, confirm, note_last_known_time};
