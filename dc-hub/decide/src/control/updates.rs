//! Updates of sites: which packages go to which sites, whose turn it is, and what has come of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::operator::OperatorName;
use crate::ids::SiteId;

/// Each keeps its packages on the nodes' disks.
pub const OPEN_UPDATES_MAX: usize = 8;
/// Open ones included. The oldest that is over is forgotten.
pub const UPDATES_KEPT: usize = 20;

/// Counts from 1.
pub type UpdateId = u64;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateRegistry {
    pub(super) updates: BTreeMap<UpdateId, Arc<UpdateRecord>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateSpec {
    pub version: String,
    /// One for each architecture.
    pub packages: Vec<PackageSpec>,
    /// How its sites were chosen, in words.
    pub chosen: String,
    pub at_once: u32,
    pub by: OperatorName,
    /// Tells it from every other update, also from those of a log that was lost.
    pub asked: UnixMicros,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackageSpec {
    pub architecture: String,
    /// In hex.
    pub sha256: String,
    pub bytes: u64,
    /// The text of its `.minisig` file. Only sites can check it.
    pub signature: String,
}

/// Each of its sites is in exactly one of `waiting`, `installing` and `results`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateRecord {
    pub spec: Arc<UpdateSpec>,
    pub waiting: BTreeSet<SiteId>,
    /// The sites whose turn it is, with the log index at which that began.
    pub installing: BTreeMap<SiteId, u64>,
    pub results: BTreeMap<SiteId, SiteResult>,
    /// A site has installed it successfully. Until then, only one site at a time does.
    pub is_proven: bool,
    pub stopped: Option<UpdateStop>,
    pub cancelled_by: Option<OperatorName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteResult {
    pub outcome: SiteOutcome,
    pub detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteOutcome {
    Updated,
    WentBack,
    /// The only one that can still change: the site may return and say what has happened.
    Vanished,
    Refused,
    TooOld,
    NoKey,
    NotPackaged,
    NoPackage,
    Skipped,
}

/// The first failure of a site during its turn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateStop {
    pub site: SiteId,
    pub why: String,
    pub at: UnixMicros,
}

/// Each may be applied twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpdateCommand {
    /// Earlier updates give up those of its sites that still wait in them.
    Begin {
        spec: UpdateSpec,
        sites: BTreeSet<SiteId>,
    },
    /// Refused while anything [hinders](super::ControlState::update_hindrance) the site.
    GiveTurn {
        id: UpdateId,
        site: SiteId,
    },
    /// The site hasn't begun to install, and waits again.
    ReturnTurn {
        id: UpdateId,
        site: SiteId,
    },
    /// The site keeps its turn while it goes back.
    Stop {
        id: UpdateId,
        site: SiteId,
        why: String,
    },
    /// A failure during the site's turn stops the update.
    Conclude {
        id: UpdateId,
        site: SiteId,
        result: SiteResult,
    },
    Cancel {
        id: UpdateId,
        by: OperatorName,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum UpdateRefusal {
    #[error(
        "{OPEN_UPDATES_MAX} updates are running already: cancel one. `holdfast update --list` shows them"
    )]
    TooMany,
    #[error("there is no update {0}; the hub remembers the last {UPDATES_KEPT}")]
    Unknown(UpdateId),
    #[error("update {0} is over already")]
    Over(UpdateId),
    #[error("it isn't the turn of site {0}")]
    NotItsTurn(SiteId),
}

impl UpdateRecord {
    /// Whether sites may still download and begin to install.
    pub fn is_running(&self) -> bool {
        self.stopped.is_none()
            && self.cancelled_by.is_none()
            && !(self.waiting.is_empty() && self.installing.is_empty())
    }

    /// Sites that are installing finish, whatever becomes of the update.
    pub fn is_open(&self) -> bool {
        self.is_running() || !self.installing.is_empty()
    }

    pub fn may_be_cancelled(&self) -> bool {
        self.is_running() || (self.stopped.is_some() && self.cancelled_by.is_none())
    }

    pub fn has_vanished(&self, site: &SiteId) -> bool {
        self.results.get(site).is_some_and(|result| result.outcome == SiteOutcome::Vanished)
    }

    fn includes(&self, site: &SiteId) -> bool {
        self.waiting.contains(site) || self.installing.contains_key(site) || self.results.contains_key(site)
    }
}

impl UpdateRegistry {
    pub fn is_empty(&self) -> bool {
        self.updates.is_empty()
    }

    /// The oldest first.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = (UpdateId, &Arc<UpdateRecord>)> {
        self.updates.iter().map(|(id, update)| (*id, update))
    }

    pub fn get(&self, id: UpdateId) -> Result<&Arc<UpdateRecord>, UpdateRefusal> {
        self.updates.get(&id).ok_or(UpdateRefusal::Unknown(id))
    }

    pub fn id_of(&self, spec: &UpdateSpec) -> Option<UpdateId> {
        self.all().find(|(_, update)| *update.spec == *spec).map(|(id, _)| id)
    }

    /// The update that a site has to be asked about. One that it may have begun to install comes before a later one.
    pub fn of_site(&self, site: &SiteId) -> Option<(UpdateId, &Arc<UpdateRecord>)> {
        self.all().find(|(_, update)| {
            update.installing.contains_key(site)
                || update.has_vanished(site)
                || (update.is_running() && update.waiting.contains(site))
        })
    }

    /// The stops that nobody has dealt with, by cancelling the update or by beginning another one for that site.
    pub fn open_stops(&self) -> impl Iterator<Item = (UpdateId, &UpdateSpec, &UpdateStop)> {
        self.all().filter_map(|(id, update)| {
            let stop = update.stopped.as_ref().filter(|_| update.cancelled_by.is_none())?;
            let is_retried = self.updates.range(id + 1..).any(|(_, later)| later.includes(&stop.site));
            (!is_retried).then_some((id, &*update.spec, stop))
        })
    }

    /// The hashes of the packages that sites may still download.
    pub fn needed_packages(&self) -> BTreeSet<&str> {
        let running = self.updates.values().filter(|update| update.is_running());
        running.flat_map(|update| &update.spec.packages).map(|package| package.sha256.as_str()).collect()
    }
}
