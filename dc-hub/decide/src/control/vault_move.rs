//! Moves that the hub makes by itself.

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use crate::ids::NodeId;

/// Where one site goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VaultMove {
    pub to: NodeId,
    /// What the former keeper has of the time before this is in the store. 0 if that is unknown.
    pub unstored_since: UnixMicros,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveReason {
    /// The keeper is dead, paused or cut off from the leader.
    Silent,
    DiskFailed,
    /// The keeper hasn't read the store's index, so it can play nothing older.
    NoIndex,
    /// Earlier moves have left the keeper with more streams than another node.
    Balance,
}

impl MoveReason {
    /// Completes the sentence "hub-1 …".
    pub fn description(self) -> &'static str {
        match self {
            Self::Silent => "doesn't answer",
            Self::DiskFailed => "has a disk that has failed or hangs",
            Self::NoIndex => "can't read the store's index",
            Self::Balance => "has more than its share of the streams",
        }
    }
}
