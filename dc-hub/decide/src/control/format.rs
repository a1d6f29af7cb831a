//! Versions of the control log. `docs/design/control-log.md` says how to add a format.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A set of commands, fields and values. Each format includes the earlier ones. One that this program doesn't know
/// can't be deserialized, so that it never acts on half of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct LogFormat(u32);

#[derive(Debug, thiserror::Error)]
#[error("the control log has format {0}, this version reads up to {newest}: update this program", newest = LogFormat::NEWEST)]
pub struct UnknownLogFormat(u32);

impl LogFormat {
    /// Of a log that has never been raised.
    pub const FIRST: Self = Self(1);
    /// Every member reads this format, and a leader raises its log to it before any other command.
    pub const BASELINE: Self = Self(11);
    /// A site's losses name the runs that a snapshot has cut short.
    pub const CUT_RUNS: Self = Self(12);
    /// A node says how many sites it can watch.
    pub const WATCHED_SITES: Self = Self(12);
    /// The newest that this program reads.
    pub const NEWEST: Self = Self::CUT_RUNS;

    // Entries are replayed by the rules of the format that the log had then. These formats have changed a rule.

    /// A site that is only planned may have camera networks.
    pub const FLEET_NETWORKS: Self = Self(9);
    /// A shorter retention of a site or its partner waits at the hub too.
    pub const SITE_WAITS: Self = Self(10);
    /// No case ends for its age while the resumption of deletion waits.
    pub const DELETION_PERMIT: Self = Self(10);
    /// A request for approval keeps its footage.
    pub const REQUEST_HOLDS: Self = Self(11);
    /// The second node that probes a site's cameras is in another failure domain than the first.
    pub const DOMAINS: Self = Self(11);

    pub fn is_first(&self) -> bool {
        *self == Self::FIRST
    }

    /// The newest format that both this program and one that reads up to `theirs` know.
    pub fn shared_with(theirs: u32) -> Self {
        Self(theirs).clamp(Self::FIRST, Self::NEWEST)
    }
}

impl Default for LogFormat {
    fn default() -> Self {
        Self::FIRST
    }
}

impl TryFrom<u32> for LogFormat {
    type Error = UnknownLogFormat;

    fn try_from(number: u32) -> Result<Self, UnknownLogFormat> {
        Some(Self::shared_with(number)).filter(|known| known.0 == number).ok_or(UnknownLogFormat(number))
    }
}

impl From<LogFormat> for u32 {
    fn from(format: LogFormat) -> Self {
        format.0
    }
}

impl fmt::Display for LogFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
