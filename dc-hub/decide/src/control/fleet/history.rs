//! What each revision of the fleet has replaced.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use catalog::{CameraSettings, SealedPassword};
use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::settings::{Labels, Profile, SitePlan};
use crate::control::operator::OperatorName;
use crate::control::retention::RetentionRule;
use crate::ids::SiteId;

pub const REVISIONS_MAX: usize = 20;
/// Sites and cameras in all revisions together. The latest revision stays even if it has more.
pub const HISTORY_ITEMS_MAX: usize = 100_000;

/// The same in bytes, for a [part](super::RevisionPart::history_bytes_max) that asks for it.
pub const HISTORY_BYTES_MAX: u64 = 6 << 20;
/// About the size of a site's settings, or of a camera's among them, as JSON.
const SETTINGS_BYTES: usize = 400;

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
    /// The hub's default retention before it, if it changed that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_rule: Option<RetentionRule>,
}

/// A site before a revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedSite {
    /// `None` if it had none.
    pub plan: Option<SitePlan>,
    /// The plan wasn't changed, and is left out.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_plan_kept: bool,
    /// `None` if they weren't changed.
    pub labels: Option<Labels>,
    /// The hub's retention, likewise.
    pub rule: Option<RetentionRule>,
    /// Likewise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub camera_networks: Option<Vec<String>>,
    /// Only those that were changed; `None` if one was added.
    pub cameras: BTreeMap<String, Option<CameraSettings>>,
    /// In place of an entry in `cameras`, if nothing but the password was changed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub passwords: BTreeMap<String, SealedPassword>,
    pub fingerprints: BTreeMap<String, Fingerprint>,
}

impl Revision {
    fn items(&self) -> usize {
        let settings = |plan: &SitePlan| plan.resolved.site.cameras.len();
        self.sites.values().map(|site| 1 + site.cameras.len() + site.plan.as_ref().map_or(0, settings)).sum()
    }

    /// About its size as JSON. Nodes must agree on it, so the formula never changes.
    pub fn bytes(&self) -> u64 {
        let of_site = |site: &Arc<ReplacedSite>| {
            let plan = site.plan.as_ref().map_or(0, |plan| 2 + plan.resolved.site.cameras.len());
            let cameras =
                site.cameras.values().map(|camera| camera.as_ref().map_or(20, CameraSettings::bytes));
            let passwords = site.passwords.values().map(|password| 20 + password.0.len());
            let networks = site.camera_networks.iter().flatten().map(|range| 3 + range.len());
            100 + plan * SETTINGS_BYTES
                + cameras.chain(passwords).chain(networks).sum::<usize>()
                + 40 * site.fingerprints.len()
        };
        let profiles = self.profiles.as_ref().map_or(0, |profiles| profiles.len() * SETTINGS_BYTES);
        (profiles + self.sites.values().map(of_site).sum::<usize>()) as u64
    }

    /// Drops the oldest revisions that are beyond the limits.
    pub(in crate::control) fn trim(history: &mut VecDeque<Arc<Self>>, bytes_max: Option<u64>) {
        let mut items: usize = history.iter().map(|revision| revision.items()).sum();
        while history.len() > REVISIONS_MAX || (history.len() > 1 && items > HISTORY_ITEMS_MAX) {
            items -= history.pop_front().map_or(0, |oldest| oldest.items());
        }
        let Some(bytes_max) = bytes_max else { return };
        let mut bytes: u64 = history.iter().map(|revision| revision.bytes()).sum();
        while history.len() > 1 && bytes > bytes_max {
            bytes -= history.pop_front().map_or(0, |oldest| oldest.bytes());
        }
    }
}
