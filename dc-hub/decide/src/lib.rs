//! Decides which host has authority over each site's recorder. Pure: it does no I/O and reads no clock.
//!
//! The caller passes in what happened (`handle_*`, with `now` on the machine's boot clock) and carries out
//! the returned actions (`poll_output`, `poll_timeout`). There is no async and no logging, and the only
//! randomness is a seed, so the hub and the simulator run the same code. `docs/design/quorum.md` explains the
//! goals and the timers.
//!
//! Start reading at [`control`]: its `apply` checks every command. [`quorum`] proposes those commands,
//! [`detector`] decides when a silent recorder counts as failed, and [`standby`] decides what a standby
//! records. [`moves`] gives the sites of a lost node to others, and [`footage_pace`] slows footage down at a node that is late.
//!
//! It must not know how cameras are spoken to, how commands travel, or how the log reaches consensus.

pub mod authority;
pub mod control;
pub mod detector;
pub mod epoch;
pub mod evidence;
pub mod expiry;
pub mod fence;
pub mod footage_pace;
pub mod heartbeat;
pub mod ids;
pub mod moves;
pub mod mutant;
pub mod quorum;
pub mod recording;
pub mod standby;
pub mod time;
pub mod witness;

pub use epoch::{Epoch, Term, VoteRound};
pub use ids::{CameraId, HostId, NodeId, PathId, SiteId};
pub use mutant::{BugInjection, Mutant};
pub use time::BootInstant;

#[cfg(test)]
mod fixtures;
