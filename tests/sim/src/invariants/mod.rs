//! The invariants, one per file.
//!
//! Some are checked inline, where the relevant state changes. Others inspect the whole world after a crash or at the
//! end of a run.

pub mod acked;
pub mod authority;
pub mod coverage;
pub mod equal;
pub mod isolation;
pub mod majority;
pub mod recording;
pub mod settled;
pub mod status;
pub mod strain;
pub mod takeover;
