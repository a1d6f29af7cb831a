//! When a command was applied.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::epoch::Term;

/// The position of a command in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// Increases with every command.
    pub index: u64,
    /// The term of the leader that proposed it.
    pub term: Term,
    /// That leader's wall clock. It may be wrong, so no safety check depends on it.
    pub time: UnixMicros,
}
