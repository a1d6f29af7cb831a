//! What each revision of the fleet has replaced.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use catalog::CameraSettings;
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::settings::{Labels, Profile, SitePlan};
use crate::control::operator::OperatorName;
use crate::control::retention::RetentionRule;
use crate::ids::SiteId;

pub const REVISIONS_MAX: usize = 20;
/// Sites and cameras in all revisions together. The latest revision stays even if it has more.
pub const HISTORY_ITEMS_MAX: usize = 100_000;

/// Tells whether a password is the one in a sealed value, to whoever has the fleet's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint(pub String);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    pub number: u64,
    /// Tells its parts from those of a rival with the same number.
    pub id: u64,
    pub by: OperatorName,
    pub at: UnixMicros,
    pub message: String,
    /// Whether its last part has arrived.
    pub is_complete: bool,
    /// The profiles before it, if it changed them.
    pub profiles: Option<Arc<Vec<Profile>>>,
    pub sites: BTreeMap<SiteId, Arc<ReplacedSite>>,
}

/// A site before a revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedSite {
    /// `None` if it had none.
    pub plan: Option<SitePlan>,
    /// `None` if they weren't changed.
    pub labels: Option<Labels>,
    /// The hub's retention, likewise.
    pub rule: Option<RetentionRule>,
    /// Only those that were changed; `None` if one was added.
    pub cameras: BTreeMap<String, Option<CameraSettings>>,
    pub fingerprints: BTreeMap<String, Fingerprint>,
}

impl Revision {
    fn items(&self) -> usize {
        let settings = |plan: &SitePlan| plan.resolved.site.cameras.len();
        self.sites.values().map(|site| 1 + site.cameras.len() + site.plan.as_ref().map_or(0, settings)).sum()
    }

    /// Drops the oldest revisions that are beyond the limits.
    pub(in crate::control) fn trim(history: &mut VecDeque<Arc<Self>>) {
        let mut items: usize = history.iter().map(|revision| revision.items()).sum();
        while history.len() > REVISIONS_MAX || (history.len() > 1 && items > HISTORY_ITEMS_MAX) {
            items -= history.pop_front().map_or(0, |oldest| oldest.items());
        }
    }
}
