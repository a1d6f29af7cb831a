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
    /// What release 1928378e reads.
    pub const FIRST: Self = Self(1);
    /// Accounts are bound to users of an OpenID provider, and their names can be any email address.
    pub const BOUND_ACCOUNTS: Self = Self(2);
    /// Cameras that were set up through the API have a transport.
    pub const CAMERA_TRANSPORTS: Self = Self(2);
    /// Several nodes act as one hub: vaults move, and the log says which nodes have a site's footage.
    pub const ONE_HUB: Self = Self(3);
    /// The hub has an object store: its keys, the moves that it allows, and what is deleted from it.
    pub const OBJECT_STORE: Self = Self(4);
    /// A lost object store can be replaced by an empty one.
    pub const STORE_REPLACEMENT: Self = Self(11);
    /// The hub keeps the settings of its sites, and what it has told people about problems.
    pub const FLEET: Self = Self(5);
    /// Typed events: settings for motion, and streams whose footage is sent around events.
    pub const EVENTS: Self = Self(6);
    /// Sites have partners. Nodes that read it also tell the ledgers of partners and of cameras' cards from others.
    pub const PAIRS: Self = Self(7);
    /// `multicast` is a transport of cameras.
    pub const MULTICAST: Self = Self(8);
    /// Nodes prune their index. In an object store, index objects may stand for pruned entries, and summaries for whole days.
    pub const PRUNING: Self = Self(8);
    /// Changes that destroy something wait.
    pub const WAITS: Self = Self(9);
    /// Cases and their links belong to the hub.
    pub const CASES: Self = Self(9);
    /// The next sender of alerts knows what the attempts of the last one have left open.
    pub const DELIVERY_PROGRESS: Self = Self(9);
    /// The sites of a host may share its room for standbys.
    pub const SHARED_ROOM: Self = Self(9);
    /// In that room, a lower priority gives way to a higher one.
    pub const ROOM_BY_PRIORITY: Self = Self(10);
    /// The fleet's history is limited in bytes, and keeps only what has changed.
    pub const SHORT_HISTORY: Self = Self(9);
    /// The fleet sets a camera's `motion_sensitivity`, `metadata`, `card`, `sub_rate_mbit`, `quirks` and `streams`.
    pub const CAMERA_TUNING: Self = Self(9);
    /// The fleet sets a site's camera networks, and a site that is only planned may have some.
    pub const FLEET_NETWORKS: Self = Self(9);
    /// Nodes that read it take a snapshot in pieces.
    pub const SNAPSHOT_PIECES: Self = Self(9);
    /// No earlier release can open a node that has this format, so its vault's index may be compressed.
    pub const COMPRESSED_INDEX: Self = Self(9);
    /// Accounts and tokens are told apart from earlier ones of their names.
    pub const ORIGINS: Self = Self(9);
    /// Accounts have a second factor, and nodes can require one.
    pub const SECOND_FACTORS: Self = Self(9);
    /// Sites are updated through the hub.
    pub const UPDATES: Self = Self(9);
    /// A recorder can announce that it stops for an update.
    pub const UPDATE_NOTICE: Self = Self(9);
    /// A shorter retention of a site or its partner waits at the hub too.
    pub const SITE_WAITS: Self = Self(10);
    /// No case ends for its age while the resumption of deletion waits.
    pub const DELETION_PERMIT: Self = Self(10);
    /// A restored log says so until a person has reviewed it.
    pub const REVIEWS: Self = Self(10);
    /// The log knows which footage is lost with a site's disk or with a node.
    pub const LOSSES: Self = Self(10);
    /// Roles have limits, there are auditors, and recordings may need an approval.
    pub const LIMITED_ROLES: Self = Self(10);
    /// Cameras have hours of recording.
    pub const HOURS: Self = Self(10);
    /// Sites encrypt their footage.
    pub const ENCRYPTION: Self = Self(10);
    /// The fleet states the rate of a site's line, and operators accept lines that are too thin.
    pub const LINES: Self = Self(11);
    /// The profile for all sites sets the hub's default retention, instead of giving each site a copy.
    pub const INHERITED_RETENTION: Self = Self(11);
    /// The hours of cameras that nobody has recorded yet need no wait.
    pub const NEW_CAMERAS: Self = Self(11);
    /// A request for approval keeps its footage.
    pub const REQUEST_HOLDS: Self = Self(11);
    /// The second node that probes a site's cameras is in another failure domain than the first. Nodes that read it also know what
    /// the others have, so that sites can leave a failed keeper in a hub without an object store.
    pub const DOMAINS: Self = Self(11);
    /// Index objects in the object store are compressed.
    pub const COMPRESSED_OBJECTS: Self = Self(11);
    /// Guards acknowledge alarms.
    pub const ALARMS: Self = Self(11);
    /// The maker of a case shares it with colleagues.
    pub const SHARED_CASES: Self = Self(11);
    pub const NEWEST: Self = Self::LINES;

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
