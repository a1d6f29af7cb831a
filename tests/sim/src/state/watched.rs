//! What the observer has seen, for the invariant checks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use decide::control::{CommandRefusal, ControlEvent, Membership};
use decide::recording::RecordedBy;
use decide::{Epoch, HostId, NodeId, SiteId};

use crate::time::Time;

/// A status error and when it began.
type WrongSince = (Error, Time);

#[derive(Debug, Default)]
pub struct Observations {
    /// The result of each entry on the first node that applied it.
    pub applied: Vec<Result<Vec<ControlEvent>, CommandRefusal>>,
    /// The host that was granted each epoch.
    pub given: BTreeMap<(SiteId, Epoch), HostId>,
    /// The highest epoch of each site.
    pub highest: BTreeMap<SiteId, Epoch>,
    /// Each site's latest round, reconstructed from the log.
    pub rounds: BTreeMap<SiteId, Round>,
    /// The membership, reconstructed from the log.
    pub membership: Membership,
    /// Current and former voters.
    pub voted: BTreeSet<NodeId>,
    /// The last effect that each site's fence accepted.
    pub accepted: Vec<Option<(Epoch, HostId)>>,
    /// Time of death of the recorders that have a pending takeover deadline.
    pub deaths: BTreeMap<SiteId, Time>,
    /// Latencies of the takeovers that had a deadline.
    pub takeovers: Vec<Duration>,
    /// Activation time of each site whose standby currently has authority.
    pub left_home: BTreeMap<SiteId, Time>,
    /// Each site's latest activation time, kept after failback.
    pub last_left: BTreeMap<SiteId, Time>,
    /// How often authority moved from a site to a standby.
    pub activations: u64,
    /// Activations while the site's recorder was running.
    pub needless: u64,
    /// Current status errors, by hub node, site and camera.
    pub wrong: Vec<Vec<Vec<Option<WrongSince>>>>,
    /// Cached camera status, by hub node and site. `None` while the node is unresponsive.
    pub reported: Vec<Vec<Option<BTreeMap<usize, RecordedBy>>>>,
    /// Counts of reported camera statuses.
    pub answers: StatusCounts,
}

/// A voting round, reconstructed from the log.
#[derive(Clone, Debug)]
pub struct Round {
    /// Log index of the entry that opened the round.
    pub index: u64,
    pub term: u64,
    /// Nodes that voted Silent.
    pub silent: BTreeSet<NodeId>,
    /// Whether any node voted Heard.
    pub heard: bool,
    /// True until a Heard vote closes the round.
    pub open: bool,
}

/// The ways in which a status can be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Error {
    /// Reported as recorded, but it isn't.
    NobodyRecords,
    /// Reported as not recorded, but it is.
    SomebodyRecords,
    /// Attributed to the wrong recorder.
    AnotherRecords,
    /// Reported as unknown although the site's recorder is reachable.
    SiteIsHeard,
}

/// How often each recording status was reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StatusCounts {
    pub by_site: u64,
    pub by_standby: u64,
    pub no: u64,
    pub unknown: u64,
}

impl StatusCounts {
    pub fn add(&mut self, other: &Self) {
        self.by_site += other.by_site;
        self.by_standby += other.by_standby;
        self.no += other.no;
        self.unknown += other.unknown;
    }
}
