//! Changes of the fleet.

use std::collections::{BTreeMap, BTreeSet};

use catalog::settings::SettingsReport;
use catalog::{CameraEdit, CatalogChange, Rejection, SiteHours};
use serde::{Deserialize, Serialize};

use super::history::Fingerprint;
use super::record::FleetKey;
use super::settings::{Labels, Profile, SitePlan};
use crate::control::operator::OperatorName;
use crate::control::retention::RetentionRule;
use crate::ids::SiteId;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FleetCommand {
    Change(RevisionPart),
    /// The site has a catalog by now, and the cameras that were held for it go into its queue.
    Release {
        site: SiteId,
        cameras: CameraChanges,
    },
    /// What the site has made of its settings.
    Report {
        site: SiteId,
        report: SettingsReport,
    },
}

/// A revision has as many parts as it takes to keep log entries small. Each is applied completely or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevisionPart {
    /// One more than the revision on which it was planned.
    pub number: u64,
    /// Random, and the same in all parts.
    pub id: u64,
    pub by: OperatorName,
    pub message: String,
    pub is_last: bool,
    /// Only for a fleet that has none.
    pub key: Option<FleetKey>,
    /// Replaces all of them.
    pub profiles: Option<Vec<Profile>>,
    pub sites: Vec<SiteChange>,
    /// If set, the history keeps only what has changed, and no more than this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history_bytes_max: Option<u64>,
    /// The hub's default retention. `None` leaves it as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_rule: Option<RetentionRule>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteChange {
    pub site: SiteId,
    /// `None` forgets a site that hasn't joined, and leaves any other without settings.
    pub plan: Option<SitePlan>,
    /// `None` leaves them as they are.
    pub labels: Option<Labels>,
    /// The hub's retention, likewise.
    pub rule: Option<RetentionRule>,
    pub cameras: CameraChanges,
    /// Where standbys may connect to its cameras. `None` leaves that as it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub camera_networks: Option<Vec<String>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CameraChanges {
    /// Of the cameras that wait for the site's catalog.
    pub held: Vec<CameraEdit>,
    /// For the queue of its catalog.
    pub queued: Vec<CatalogChange>,
    /// Of the passwords that these set, by camera id.
    pub fingerprints: BTreeMap<String, Fingerprint>,
    /// The cameras that nobody has recorded yet, so that their hours need no wait. `None` stands for all that state no hours.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unrecorded: BTreeSet<Option<String>>,
}

impl SiteChange {
    /// Puts into `earlier` the hours of this change that need no wait.
    pub fn narrow_unrecorded(&self, earlier: &mut SiteHours) {
        let Some(plan) = self.plan.as_ref().filter(|_| !self.cameras.unrecorded.is_empty()) else { return };
        let wanted = SiteHours::of(&plan.resolved.site);
        self.cameras.unrecorded.iter().for_each(|camera| earlier.narrow(camera.as_deref(), &wanted));
    }
}

impl CameraChanges {
    pub fn edits(&self) -> impl Iterator<Item = &CameraEdit> {
        self.held.iter().chain(self.queued.iter().flat_map(|change| &change.edits))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum FleetRefusal {
    #[error("somebody else has changed the fleet in the meantime, to revision {0}: look at a new plan")]
    Changed(u64),
    #[error("site {site}: {why}")]
    Cameras { site: SiteId, why: Rejection },
}
