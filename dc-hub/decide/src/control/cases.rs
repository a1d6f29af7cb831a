//! The hub's cases: what is in them, their links, and where their files are. `docs/design/cases.md` gives the reasons.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use access::SecretHash;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::operator::OperatorName;
use crate::ids::{NodeId, SiteId};

/// How long a case without links is kept.
pub const KEPT: Duration = Duration::from_secs(7 * 24 * 3600);
pub const CASES_MAX: usize = 500;
/// Of one case, also those that have ended.
pub const LINKS_MAX: usize = 20;
/// A video and its viewing copy for each camera, and the report.
pub const FILES_MAX: usize = 65;
pub const DESCRIPTION_BYTES_MAX: usize = 64 << 10;
/// Of all cases together, since every snapshot and backup has them.
pub const DESCRIPTIONS_BYTES_MAX: usize = 16 << 20;

/// The id of the case's export.
pub type CaseId = String;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseRegistry {
    pub(super) cases: BTreeMap<CaseId, Arc<CaseRecord>>,
    /// Cases that have ended, and may still have objects in the store.
    pub(super) discarded: BTreeSet<CaseId>,
    /// Counts the changes that a backup must have at once.
    pub(super) revision: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseRecord {
    pub site: SiteId,
    /// The export as the API shows it, without its links, as JSON. No decision depends on it.
    pub description: Arc<str>,
    pub files: Vec<CaseFile>,
    pub links: Vec<LinkRecord>,
    /// When its week began. `None` if it was made while the clock was in doubt, until a node knows the time.
    pub kept_from: Option<UnixMicros>,
    /// Its files count towards this node's limit for exports.
    pub made_by: NodeId,
    /// The nodes that have all its files. Some may have been removed since.
    pub holders: BTreeSet<NodeId>,
    /// The object store has all its files.
    pub is_stored: bool,
    /// It was just made, and its first copy hasn't been tried yet.
    pub is_new: bool,
    /// It goes when the wait for that is over. Meanwhile its links don't work.
    pub is_deleted: bool,
    /// Whether its maker's colleagues can open it. `None` while that is as its description says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_shared: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseFile {
    pub name: String,
    pub bytes: u64,
    /// In hex.
    pub sha256: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkRecord {
    pub number: u32,
    pub hash: SecretHash,
    pub recipient: String,
    pub by: OperatorName,
    /// Tells `by` from others of that name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by_created: Option<UnixMicros>,
    pub created: UnixMicros,
    pub until: UnixMicros,
    pub withdrawn: Option<UnixMicros>,
    /// It keeps its case although it is withdrawn: the wait for that isn't over, or was cancelled.
    pub keeps_case: bool,
    /// A trusted time has passed `until`, so no clock opens it again.
    pub has_ended: bool,
    /// By the node that served them, so that a count can be told twice.
    pub uses: BTreeMap<NodeId, u32>,
    pub last_used: Option<UnixMicros>,
}

/// Where files of a case can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    Node(NodeId),
    Store,
}

/// All uses of a link that one node has served.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkUses {
    pub case: CaseId,
    pub link: u32,
    pub uses: u32,
    pub last: UnixMicros,
}

/// Each may be applied twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CaseCommand {
    /// A case that is known gains only links and withdrawals.
    Add {
        id: CaseId,
        case: CaseRecord,
    },
    /// The link gets the next number.
    AddLink {
        id: CaseId,
        link: LinkRecord,
    },
    Withdraw {
        id: CaseId,
        link: u32,
        by: OperatorName,
    },
    Delete {
        id: CaseId,
        by: OperatorName,
    },
    Count {
        node: NodeId,
        links: Vec<LinkUses>,
    },
    /// An attempt to copy the files has ended, with a complete copy in `to` or with none.
    Copied {
        id: CaseId,
        to: Option<Place>,
    },
    /// A file is missing or damaged there.
    Lost {
        id: CaseId,
        at: Place,
    },
    /// The store has no object of these discarded cases any more.
    Purged {
        ids: BTreeSet<CaseId>,
    },
    /// Ends the links and cases whose time is over. Only [`ControlState::ageing_of_cases`](super::ControlState::ageing_of_cases) makes it.
    #[non_exhaustive]
    Age {
        now: UnixMicros,
    },
    Share {
        id: CaseId,
        is_shared: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum CaseRefusal {
    #[error("the hub keeps {CASES_MAX} cases, or 16 MiB of their descriptions, already: delete some")]
    TooMany,
    #[error(
        "a case has at most {FILES_MAX} files with plain names, {LINKS_MAX} links and 64 KiB of description"
    )]
    Invalid,
    #[error("a case has at most {LINKS_MAX} links")]
    TooManyLinks,
    #[error("there is no such case or link any more")]
    Unknown,
}

impl LinkRecord {
    /// Until when it keeps its case.
    pub(super) fn end(&self) -> UnixMicros {
        self.withdrawn.filter(|_| !self.keeps_case).map_or(self.until, |withdrawn| withdrawn.min(self.until))
    }
}

impl CaseRecord {
    /// Without files or links.
    pub fn new(site: SiteId, made_by: NodeId, holders: BTreeSet<NodeId>) -> Self {
        Self {
            site,
            description: Arc::default(),
            files: Vec::new(),
            links: Vec::new(),
            kept_from: None,
            made_by,
            holders,
            is_stored: false,
            is_new: false,
            is_deleted: false,
            is_shared: None,
        }
    }

    /// `None` while its week hasn't begun.
    pub fn kept_until(&self) -> Option<UnixMicros> {
        Some(self.links.iter().map(LinkRecord::end).fold(self.kept_from? + KEPT, Ord::max))
    }

    pub fn bytes(&self) -> u64 {
        self.files.iter().fold(0, |sum, file| sum.saturating_add(file.bytes))
    }

    pub(super) fn is_over(&self, now: UnixMicros) -> bool {
        self.kept_until().is_some_and(|until| until < now)
    }

    pub(super) fn has_aged(&self, now: UnixMicros) -> bool {
        self.kept_from.is_none() || self.links.iter().any(|link| !link.has_ended && link.until <= now)
    }
}

impl CaseRegistry {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn all(&self) -> &BTreeMap<CaseId, Arc<CaseRecord>> {
        &self.cases
    }

    pub fn get(&self, id: &str) -> Option<&Arc<CaseRecord>> {
        self.cases.get(id)
    }

    pub fn discarded(&self) -> &BTreeSet<CaseId> {
        &self.discarded
    }

    /// The same as long as only the uses of links change.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    pub fn link(&self, hash: SecretHash) -> Option<(&CaseId, &LinkRecord)> {
        self.cases.iter().find_map(|(id, case)| Some((id, case.links.iter().find(|link| link.hash == hash)?)))
    }

    /// Whether a case of any size can be added besides so many that are being made.
    pub fn check_room(&self, unfinished: usize) -> Result<(), CaseRefusal> {
        let bytes: usize = self.cases.values().map(|case| case.description.len()).sum();
        let fits = self.cases.len() + unfinished < CASES_MAX
            && bytes + (unfinished + 1) * DESCRIPTION_BYTES_MAX <= DESCRIPTIONS_BYTES_MAX;
        fits.then_some(()).ok_or(CaseRefusal::TooMany)
    }
}
