//! Changes of the fleet, and how far they have come.

use std::collections::BTreeMap;

use catalog::settings::SettingException;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

use super::applied::AppliedSetting;
use super::description::{FleetDescription, FleetSettings};
use crate::retention::DoomedFootage;
use crate::status::NextStep;

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ApplyFleet {
    pub fleet: FleetDescription,
    /// Change only the sites that have all of these labels.
    pub only: BTreeMap<String, String>,
    /// Remove the cameras, labels, settings and profiles that `fleet` doesn't mention.
    pub prune: bool,
    /// Without it, a change that would delete footage is refused.
    pub accept_deletion: bool,
    /// The `revision` of the plan that was shown. Refused if the fleet has changed since.
    pub base_revision: Option<u64>,
    /// Only say what would happen.
    pub dry_run: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RollBackFleet {
    /// Return to the fleet as it was after this revision. By default the one before the latest.
    pub to: Option<u64>,
    pub accept_deletion: bool,
    pub base_revision: Option<u64>,
    pub dry_run: bool,
}

/// Replaces the settings that one site has of its own, over those of its profiles.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ChangeSiteSettings {
    pub settings: FleetSettings,
    pub accept_deletion: bool,
    pub dry_run: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FleetPlan {
    /// What happened, or would happen.
    pub message: String,
    /// Of the fleet, after the change if one was made.
    pub revision: u64,
    pub changes: Vec<FleetChange>,
    /// The footage that a shorter retention deletes at the hub, at once.
    pub deleted_at_hub: Vec<DoomedFootage>,
    /// The same at the sites, after their delay, as far as they still have it.
    pub deleted_at_sites: Vec<DoomedFootage>,
    /// Why more may be deleted, and the lines of `fewer_hours`.
    pub unknown: Vec<String>,
    /// The lines of `unknown` that name sites which will record in fewer hours. That deletes nothing, but needs `accept_deletion` too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fewer_hours: Vec<String>,
    /// What stays although it isn't mentioned, what a site will not apply, and what has to wait.
    pub notes: Vec<String>,
    /// Every site whose cameras no standby could record afterwards, as far as the settings tell. Only in a plan for the
    /// whole fleet.
    #[serde(default)]
    #[schema(required)]
    pub unprotected: Vec<UnprotectedSites>,
    /// The names for people of the sites and cameras in this plan that have one, by `SITE` or `SITE/CAMERA`.
    #[serde(default)]
    #[schema(required)]
    pub names: BTreeMap<String, String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnprotectedSites {
    /// The cause, and what helps.
    pub why: String,
    pub sites: Vec<String>,
}

impl FleetPlan {
    /// Whether the plan needs `accept_deletion`.
    pub fn may_delete(&self) -> bool {
        self.may_delete_footage() || !self.fewer_hours.is_empty()
    }

    pub fn may_delete_footage(&self) -> bool {
        !(self.deleted_at_hub.is_empty()
            && self.deleted_at_sites.is_empty()
            && self.unknown_deletions().is_empty())
    }

    /// The reasons why more footage may be deleted than the plan lists.
    pub fn unknown_deletions(&self) -> Vec<String> {
        self.unknown.iter().filter(|why| !self.fewer_hours.contains(why)).cloned().collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FleetChange {
    pub action: ChangeAction,
    pub profile: Option<String>,
    pub site: Option<String>,
    pub camera: Option<String>,
    /// Such as `tier` or `labels.region`. Null if the whole profile, site or camera is added or removed.
    pub key: Option<String>,
    /// Never a password.
    pub before: Option<String>,
    pub after: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ChangeAction {
    Add,
    Change,
    Remove,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct FleetHistory {
    /// Newest first. Each can be rolled back.
    pub revisions: Vec<FleetRevision>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FleetRevision {
    pub revision: u64,
    pub by: String,
    #[schema(value_type = i64)]
    pub at_us: UnixMicros,
    pub message: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct FleetStatus {
    pub revision: u64,
    pub sites: Vec<SiteDelivery>,
    /// By site. A site that needs nothing isn't listed.
    #[serde(default)]
    pub next_steps: BTreeMap<String, NextStep>,
}

/// Whether a site has what the hub has set for it.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteDelivery {
    pub site: String,
    pub state: DeliveryState,
    /// What it waits for, or what it has rejected. May be empty.
    pub detail: String,
    pub exceptions: Vec<SettingException>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryState {
    Applied,
    /// The site is offline, is applying them, or runs a version that takes no settings.
    Waiting,
    NotJoined,
    /// A changed camera didn't work, and keeps its earlier settings.
    Rejected,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SiteSettingsView {
    /// What is set for this site alone.
    pub own: FleetSettings,
    /// Together with its profiles, and with the hub's default for `hub_keep_days_max`.
    pub combined: FleetSettings,
    /// The values that are in force, each with its source. Those of the whole site come first.
    #[serde(default)]
    pub applied: Vec<AppliedSetting>,
    /// The names of the profiles that match its labels.
    pub profiles: Vec<String>,
    pub delivery: SiteDelivery,
    /// The names of the cameras that it gets when it joins, by id.
    #[serde(default)]
    pub planned_cameras: BTreeMap<String, String>,
}
